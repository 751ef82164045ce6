# SPDX-License-Identifier: LGPL-2.1-or-later
graph_gen = custom_target('graph-gen',
    input: ['../fop/gen.py', '../fop/fops.def'],
    output: ['fop_call.h', 'fop_call.c', 'fop_fanout.h'],
    command: [python, '@INPUT0@', '@INPUT1@', '@OUTDIR@', 'graph'])
graph_sources = files(
    'bypass.c',
    'cache_policy.c',
    'client_label.c',
    'dump.c',
    'empty.c',
    'fanout.c',
    'footprint.c',
    'gate.c',
    'halt.c',
    'handover/codec.c',
    'inode.c',
    'inode_lru.c',
    'lineage.c',
    'losses.c',
    'latency.c',
    'leases/held_lease.c',
    'leases/lease_io.c',
    'leases/lease_table.c',
    'meta.c',
    'oplist.c',
    'set_id.c',
    'statedump.c',
    'subdir.c',
    'topology.c',
    'volfile.c',
    'written.c',
    'xattr.c',
    'xlator.c',
)
graph_lib = static_library('graph', graph_sources, graph_gen,
    include_directories: src,
    dependencies: [fop, jansson])
graph = declare_dependency(link_with: graph_lib, sources: [graph_gen[0], graph_gen[2]],
    include_directories: src, dependencies: [fop, jansson])
# For who has a page of metrics, of his own graph or of others'.
graph_page = declare_dependency(link_with: static_library('graph-page', 'page.c',
    include_directories: src, dependencies: [core, metrics, jansson]), dependencies: [metrics, jansson])
