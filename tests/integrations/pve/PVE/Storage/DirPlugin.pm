# SPDX-License-Identifier: LGPL-2.1-or-later
# A stand-in for Proxmox's directory storage. It also defines the properties of the other types.
package PVE::Storage::DirPlugin;

use v5.36;

use File::Path qw(make_path);

use parent qw(PVE::Storage::Plugin);

sub type ($class) {
    return 'dir';
}

sub properties ($class) {
    my @glusterfs = PVE::Storage::APIVER() < 12 ? qw(volume server2 transport) : ();
    return { map { $_ => {} } qw(path content is_mountpoint preallocation server), @glusterfs };
}

sub options ($class) {
    my @optional = qw(content is_mountpoint preallocation);
    return { path => { fixed => 1 }, map { $_ => { optional => 1 } } @optional };
}

sub activate_storage ($class, $storeid, $scfg, $cache) {
    make_path("$scfg->{path}/$_") for qw(images dump template/iso);
    return;
}

1;
