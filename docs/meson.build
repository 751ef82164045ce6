# SPDX-License-Identifier: LGPL-2.1-or-later
install_man('man/gluster.8', 'man/glusterd.8', 'man/glusterfs.8', 'man/glusterfsd.8',
    'man/mount.glusterfs.8', 'man/gluster-bench.1', 'man/nbdkit-gluster-plugin.1')
install_man('man/gluster-migration-check.8', 'man/gluster-restore.8', 'man/glusterfind.8')
install_data('gluster.rng', install_dir: get_option('datadir') / 'glusterfs')
install_subdir('schema', install_dir: get_option('datadir') / 'glusterfs')
install_subdir('guide', install_dir: get_option('datadir') / 'doc' / 'mortar')
install_subdir('reference', install_dir: get_option('datadir') / 'doc' / 'mortar')
install_data('bench.md', 'releases.md', 'scale.md',
    install_dir: get_option('datadir') / 'doc' / 'mortar')
install_man('man/gluster-daemons.8', 'man/gluster-join.8', 'man/gluster-vhost-user-blk.1')
