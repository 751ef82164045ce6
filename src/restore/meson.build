# SPDX-License-Identifier: LGPL-2.1-or-later
# It contains libgfapi, so that a server needs neither Mortar's library nor GlusterFS's.
gluster_restore = executable('gluster-restore', 'checksums.c', 'client.c', 'main.c',
    'snapshot/contents.c', 'snapshot/place.c', 'snapshot/restore.c', api_headers,
    objects: gfapi_lib.extract_all_objects(recursive: false),
    include_directories: src,
    link_args: '-Wl,--version-script=' + api_map.full_path(),
    link_depends: api_map,
    dependencies: [volume, xlators, graph, fop, rpc, core, libacl],
    install: true, install_dir: get_option('sbindir'))
