# SPDX-License-Identifier: LGPL-2.1-or-later
gluster_join = executable('gluster-join', 'join.c', 'main.c',
    include_directories: src,
    dependencies: [rpc, core],
    install: true, install_dir: get_option('sbindir'))
