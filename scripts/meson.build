# SPDX-License-Identifier: LGPL-2.1-or-later
# mount(8) looks for helpers in /sbin only, which is /usr/sbin where these are one.
configure_file(
    input: 'mount.glusterfs',
    output: 'mount.glusterfs',
    configuration: { 'SBINDIR': get_option('prefix') / get_option('sbindir') },
    install: true,
    install_dir: get_option('sbindir'),
    install_mode: 'rwxr-xr-x')
install_data('gluster-daemons', 'gluster-migration-check', 'umount.fuse.glusterfs',
    install_dir: get_option('sbindir'))
# A remount without an fstab line goes by the type in the mount table.
install_symlink('mount.fuse.glusterfs', pointing_to: 'mount.glusterfs',
    install_dir: get_option('sbindir'))
