# SPDX-License-Identifier: LGPL-2.1-or-later
# What parses the input of the front end and the guest. It needs no volume.
vhost_device = declare_dependency(dependencies: core,
    link_with: static_library('vhost-device',
        'blk.c', 'device.c', 'inflight.c', 'memory.c', 'message.c', 'virtqueue.c',
        dependencies: core))

# It contains libgfapi, whose exported calls cannot complete on the caller's thread.
executable('gluster-vhost-user-blk',
    'arguments.c', 'disk.c', 'flusher.c', 'image.c', 'main.c', 'reboots.c', 'server.c', 'session.c',
    api_io_queue, api_headers, commit,
    objects: gfapi_lib.extract_all_objects(recursive: false),
    link_args: '-Wl,--version-script=' + api_map.full_path(),
    link_depends: api_map,
    dependencies: [vhost_device, volume, xlators, graph, fop, rpc, core, libacl, libxxhash],
    install: true)
