# SPDX-License-Identifier: LGPL-2.1-or-later
# A library of its own, so that only the daemon links it and libtirpc.
find_program('rpcgen')
nfs_protocol = custom_target('nfs-protocol', input: 'protocol.x',
    output: ['protocol.h', 'protocol.c'],
    command: [find_program('generate'), '@INPUT@', '@OUTPUT0@', '@OUTPUT1@'])
nfs_needs = [xlators, graph, fop, rpc, core, dependency('libtirpc', include_type: 'system')]
nfs_lib = static_library('nfs',
    'acl.c',
    'attr.c',
    'callout.c',
    'codec.c',
    'create.c',
    'data.c',
    'dir.c',
    'entry.c',
    'exports.c',
    'files.c',
    'filesystem.c',
    'handle.c',
    'line_file.c',
    'locks.c',
    'monitor.c',
    'mount.c',
    'nfs3.c',
    'nlm.c',
    'ranges.c',
    'reply_cache.c',
    'request.c',
    'rpcbind.c',
    'rules.c',
    'server.c',
    'subgraph.c',
    'sync.c',
    'transport.c',
    'waiters.c',
    nfs_protocol,
    dependencies: nfs_needs)
nfs = declare_dependency(link_with: nfs_lib, sources: nfs_protocol[0], dependencies: nfs_needs)
