# SPDX-License-Identifier: LGPL-2.1-or-later
# The storage type "mortar" of Proxmox VE: a directory storage that mounts its volume itself.
# Images, snapshots, clones and backups are inherited. Proxmox's daemons run in taint mode and
# must not block, so calls that wait for the servers run in a child process with a time limit.
package PVE::Storage::Custom::MortarPlugin;

use v5.36;

use Cwd qw(realpath);
use Fcntl qw(LOCK_EX LOCK_NB);
use File::Basename qw(basename dirname);
use File::Path qw(make_path);
use List::Util qw(any first min);
use POSIX ();

use parent qw(PVE::Storage::DirPlugin);

use constant {
    API_MAX => 15,
    CONNECT_LIMIT_S => 3,
    STATUS_LIMIT_S => 8,
    MOUNT_LIMIT_S => 25,
};

my %SYNTAX = (
    server => qr/[[:alnum:]:][\w.:-]*/a,
    server2 => qr/[[:alnum:]:][\w.:-]*/a,
    volume => qr{\w[\w-]*(?:/\w[\w.-]*)*}a,
    path => qr{(?:/\w[\w.@-]*)+}a,
);

my %PROPERTIES = (
    volume => { type => 'string', description => 'Name of the Mortar volume.' },
    server2 => {
        type => 'string',
        format => 'pve-storage-server',
        description => 'Server to ask for the volume when the first one is down.',
    },
    transport => {
        type => 'string',
        enum => [qw(tcp rdma unix)],
        description => 'How to reach the bricks.',
    },
);

# Guests on a shared storage migrate without a copy of their disks.
push @PVE::Storage::Plugin::SHARED_STORAGE, 'mortar';

# Returns a setting, checked and untainted.
sub setting ($scfg, $key) {
    my $value = $scfg->{$key} // return;
    my ($checked) = $value =~ /\A($SYNTAX{$key})\z/ or die "invalid $key '$value'\n";
    return $checked;
}

# Returns what the command prints. Dies if it fails, or when the time is up: timeout(1) kills
# itself too, so not even a command that is stuck in the kernel holds up the caller.
sub run ($limit_s, @argv) {
    open my $output, '+>', undef or die "cannot create a temporary file: $!\n";
    my $pid = fork // die "cannot fork: $!\n";
    if (!$pid) {
        local $ENV{LC_ALL} = 'C';
        POSIX::dup2(fileno $output, $_) for 1, 2;
        exec 'timeout', '--signal=KILL', $limit_s, @argv or POSIX::_exit(127);
    }
    waitpid $pid, 0;
    my $status = $?;
    seek $output, 0, 0;
    my $text = join q{ }, map { s/\s+\z//r } readline $output;
    close $output;
    die "no answer within $limit_s s\n" if $status == POSIX::SIGKILL;
    die "$text\n" if $status;
    return $text;
}

sub read_file ($path) {
    open my $file, '<', $path or return q{};
    my $text = do { local $/ = undef; readline $file };
    close $file;
    return $text // q{};
}

# The path as the mount table has it. The mount itself is not touched.
sub mount_point ($scfg) {
    my $path = setting($scfg, 'path');
    my ($parent) = (realpath(dirname($path)) // dirname($path)) =~ m{\A(.*?)/?\z}s;
    return "$parent/" . basename($path);
}

sub is_mounted ($scfg) {
    my ($path, $volume) = (mount_point($scfg), setting($scfg, 'volume'));
    my $mount = first { $_->[1] eq $path }
        reverse map { [split / /] } split /\n/, read_file('/proc/self/mounts');
    return 0 if !$mount;
    return 1 if $mount->[2] eq 'fuse.glusterfs' && $mount->[0] =~ m{:/?\Q$volume\E\z};
    die "$mount->[0] is mounted on $path instead of volume $volume\n";
}

sub client_is_running ($scfg) {
    my $path = mount_point($scfg);
    return any {
        read_file("$_/comm") eq "glusterfs\n" && read_file("$_/cmdline") =~ /\0\Q$path\E\0/
    } glob '/proc/[0-9]*';
}

# Total, available and used bytes.
sub usage ($scfg) {
    my $text = run(STATUS_LIMIT_S, qw(stat -f -c), '%S %b %a %f', mount_point($scfg));
    my ($size, $total, $available, $free) = $text =~ /(\d+)/g;
    return map { $size * $_ } $total, $available, $total - $free;
}

sub accepts_connections ($server) {
    my $connect = 'IO::Socket::IP->new(PeerHost => shift, PeerPort => 24007) or exit 1';
    return eval { run(CONNECT_LIMIT_S, qw(perl -MIO::Socket::IP -e), $connect, $server); 1 };
}

# The servers, with one that answers in front.
sub find_servers ($scfg) {
    my @servers = (setting($scfg, 'server') // 'localhost', setting($scfg, 'server2'));
    my $live = first { accepts_connections($_) } @servers;
    die 'no server answers: ' . join(', ', @servers) . "\n" if !$live;
    return map { /:/ ? "[$_]" : $_ } $live, grep { $_ ne $live } @servers;
}

sub mount_volume ($scfg) {
    my ($server, $backup) = find_servers($scfg);
    make_path(setting($scfg, 'path'));
    my $path = mount_point($scfg);

    # Whenever the volume is not mounted, writes must fail instead of filling the local disk.
    eval { run(STATUS_LIMIT_S, qw(chattr +i), $path); 1 } or warn "cannot protect $path: $@";

    my @options = ('_netdev');
    push @options, "backup-volfile-servers=$backup" if $backup;
    push @options, 'transport=rdma' if ($scfg->{transport} // q{}) eq 'rdma';

    # In a scope of its own the client survives a restart of the calling daemon, and at shutdown
    # it ends after the guests and before the network.
    my @scope = !-d '/run/systemd/system' ? () : qw(systemd-run --scope --quiet --collect
        --property=Before=remote-fs.target --property=After=network.target);

    # An OOM kill must not end the scope, in which the mount recovers. Before 253 it does not.
    my $version = @scope && eval { run(STATUS_LIMIT_S, qw(systemctl show --property=Version)) };
    push @scope, '--property=OOMPolicy=continue' if $version && $version =~ /(\d+)/ && $1 >= 253;
    local $ENV{MORTAR_TIMEOUT_MAX} = MOUNT_LIMIT_S - 10;
    run(MOUNT_LIMIT_S, @scope, qw(mount -t glusterfs -o), join(q{,}, @options),
        "$server:/" . setting($scfg, 'volume'), $path);
    return;
}

# One brick answers statfs, but attributes need a quorum.
sub is_alive ($scfg) {
    my @stat = (qw(stat --cached=never -c %Y), mount_point($scfg));
    return 1 if eval { usage($scfg); run(STATUS_LIMIT_S, @stat); 1 };
    my $error = $@;
    die $error if client_is_running($scfg);    # it reconnects by itself
    return 0;
}

# Proxmox activates a storage from several processes at once. The lock ends with the handle.
sub lock_mount_point ($scfg) {
    my $name = '/run/lock/mortar' . (setting($scfg, 'path') =~ tr{/}{+}r);
    my $due = time + MOUNT_LIMIT_S;
    make_path(dirname($name));
    open my $file, '>>', $name or die "cannot open $name: $!\n";
    while (!flock $file, LOCK_EX | LOCK_NB) {
        die "another process is still mounting it\n" if time > $due;
        sleep 1;
    }
    return $file;
}

sub ensure_mounted ($scfg) {
    return if is_mounted($scfg) && is_alive($scfg);
    my $lock = lock_mount_point($scfg);
    if (is_mounted($scfg)) {
        return if is_alive($scfg);
        run(STATUS_LIMIT_S, qw(umount --lazy --no-canonicalize), mount_point($scfg));
    }
    mount_volume($scfg);
    return;
}

# Proxmox refuses a plug-in that claims a newer API than its own, and warns about an older one.
sub api (@) {
    return min(PVE::Storage::APIVER(), API_MAX);
}

sub type (@) {
    return 'mortar';
}

# All types share one set of properties, and a second definition stops Proxmox's daemons.
# Version 8 has ours in its type "glusterfs".
sub properties ($class, @) {
    state %asking;    # another plug-in may be asking us in the same way
    return {} if $asking{$class};
    local $asking{$class} = 1;
    my %missing = %PROPERTIES;
    for my $type (PVE::Storage::Plugin->lookup_types()->@*) {
        delete @missing{ keys PVE::Storage::Plugin->lookup($type)->properties()->%* };
    }
    return \%missing;
}

sub options ($class, @) {
    my %options = $class->SUPER::options()->%*;
    delete $options{is_mountpoint};
    $options{$_} = { optional => 1 } for qw(server server2 transport);
    $options{volume} = { fixed => 1 };
    return \%options;
}

sub check_config ($class, $storeid, $config, $create, @rest) {
    $config->{path} ||= "/mnt/pve/$storeid" if $create;

    # Preallocated metadata creates so many shards that enlarging a disk would time out.
    $config->{preallocation} //= 'off' if $create;
    $config->{path} =~ s{(?<=.)/+\z}{} if $config->{path};
    setting($config, $_) for sort keys %SYNTAX;
    return $class->SUPER::check_config($storeid, $config, $create, @rest);
}

sub status ($class, $storeid, $scfg, @) {
    my @usage = eval { is_mounted($scfg) ? usage($scfg) : () };
    return @usage ? (@usage, 1) : ();
}

sub activate_storage ($class, $storeid, $scfg, @rest) {
    eval { ensure_mounted($scfg); 1 } or die "storage '$storeid' is not online: $@";
    return $class->SUPER::activate_storage($storeid, $scfg, @rest);
}

sub deactivate_storage ($class, $storeid, $scfg, @) {
    run(STATUS_LIMIT_S, qw(umount --no-canonicalize), mount_point($scfg)) if is_mounted($scfg);
    return;
}

1;
