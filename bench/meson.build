# SPDX-License-Identifier: LGPL-2.1-or-later
# What the measurements need besides the product; see server_cpu.py and gfapi.py.
executable('read_depth', 'read_depth.c')
executable('bare_server', 'bare_server.c', dependencies: [liburing])
executable('bare_pair', 'bare_pair.c')
executable('bare_replicas', 'bare_replicas.c')
shared_module('slow-syncs', 'slow_syncs.c', name_prefix: '')

bench_dir = get_option('libexecdir') / 'gluster-bench'
fio_preload = shared_module('fio-preload', 'huge_buffers.c', 'no_pauses.c', name_prefix: '',
    install: true, install_dir: bench_dir)
nfs_preload = shared_module('nfs-preload', 'nfs_preload.c', name_prefix: '',
    dependencies: dependency('libnfs'), install: true, install_dir: bench_dir)
install_subdir('gluster_bench', install_dir: bench_dir, exclude_directories: '__pycache__')
install_data('gluster-bench', install_dir: bench_dir, install_mode: 'rwxr-xr-x')
install_symlink('gluster-bench', install_dir: get_option('bindir'),
    pointing_to: get_option('prefix') / bench_dir / 'gluster-bench')

# Without what only tests need: a newcomer waits for it.
alias_target('demo', glusterfs, glusterfsd_beside, glusterd, gluster, gfapi_lib, fio_preload,
    nfs_preload, gluster_restore_beside, glusterfind, gluster_join)
