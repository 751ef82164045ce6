# SPDX-License-Identifier: LGPL-2.1-or-later
snapshot_restore_sources = files('client.c', 'snapshot/contents.c', 'snapshot/place.c',
    'snapshot/restore.c')
# It contains libgfapi, so that a server needs neither Mortar's library nor GlusterFS's.
gluster_restore = executable('gluster-restore', 'checksums.c', 'main.c',
    snapshot_restore_sources, api_headers,
    objects: gfapi_lib.extract_all_objects(recursive: false),
    include_directories: src,
    link_args: '-Wl,--version-script=' + api_map.full_path(),
    link_depends: api_map,
    dependencies: [volume, xlators, graph, fop, rpc, core, libacl],
    install: true, install_dir: get_option('sbindir'))
