# SPDX-License-Identifier: LGPL-2.1-or-later
# For the prefix /usr/local, meson's default is outside the prefix.
state_dir = get_option('localstatedir') == '/var/local' ? 'var' : get_option('localstatedir')
subdir('groups')
subdir('hooks')
# glusterd finds them from its own place.
install_data('snapshot-methods/lvm', 'snapshot-methods/zfs', install_mode: 'rwxr-xr-x',
    install_dir: 'libexec/glusterd-snapshot-methods')
install_data('glusterd.vol', install_dir: get_option('sysconfdir') / 'glusterfs')
install_data('../integrations/kubernetes/mortar-csi-shell',
    install_dir: get_option('libexecdir') / 'mortar')
install_subdir('monitoring', install_dir: get_option('datadir') / 'glusterfs')
foreach unit : ['glusterd.service', 'gluster-bricks.service']
    configure_file(input: unit, output: unit,
        configuration: { 'SBINDIR': get_option('prefix') / get_option('sbindir') },
        install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
endforeach
configure_file(input: 'gluster-vhost-user-blk@.service', output: 'gluster-vhost-user-blk@.service',
    configuration: { 'BINDIR': get_option('prefix') / get_option('bindir'),
                     'QEMU_USER': fs.exists('/etc/debian_version') ? 'libvirt-qemu' : 'qemu' },
    install: true, install_dir: get_option('prefix') / 'lib/systemd/system')
# Named as GlusterFS's: with both files in place logrotate would refuse every log.
install_data('glusterfs-common.logrotate', rename: 'glusterfs-common',
    install_dir: get_option('sysconfdir') / 'logrotate.d')
