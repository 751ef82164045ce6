# SPDX-License-Identifier: LGPL-2.1-or-later
# Translators: one folder each. The registry (src/graph/registry.c) names them all, so it is linked here.
xlator_sources = files(
    '../graph/edit.c',
    '../graph/graph.c',
    '../graph/registry.c',
    'debug/delay-gen/delay-gen.c',
    'debug/error-gen/error-gen.c',
    'debug/io-stats/busy.c',
    'debug/io-stats/io-stats.c',
    'debug/io-stats/tally.c',
    'debug/sink/sink.c',
    'debug/trace/trace.c',
    'features/access-control/access-control.c',
    'features/access-control/acl.c',
    'features/arbiter/arbiter.c',
    'features/barrier/barrier.c',
    'features/index/changes.c',
    'features/index/index.c',
    'features/index/kind.c',
    'features/index/marks.c',
    'features/index/view.c',
    'features/index/watch.c',
    'features/leases/grants.c',
    'features/leases/leases.c',
    'features/locks/clear.c',
    'features/locks/contention.c',
    'features/locks/counts.c',
    'features/locks/held.c',
    'features/locks/journal.c',
    'features/locks/locks.c',
    'features/locks/posix.c',
    'features/read-only/read-only.c',
    'features/thin-arbiter/thin-arbiter.c',
    'features/upcall/upcall.c',
    'features/utime/utime.c',
    'features/worm/worm.c',
    'performance/io-threads/io-threads.c',
    'protocol/server/answers.c',
    'protocol/server/auth.c',
    'protocol/server/dirty_ranges.c',
    'protocol/server/exports.c',
    'protocol/server/fdtable.c',
    'protocol/server/fence.c',
    'protocol/server/fence_commands.c',
    'protocol/server/handshake.c',
    'protocol/server/later.c',
    'protocol/server/lease_admin.c',
    'protocol/server/lease_grant.c',
    'protocol/server/report.c',
    'protocol/server/same_host.c',
    'protocol/server/serve.c',
    'protocol/server/server.c',
    'protocol/server/session.c',
    'protocol/server/sessions.c',
    'protocol/server/tidings.c',
)
subdir('features/shard')
subdir('storage/posix')
subdir('cluster/replicate')
subdir('cluster/distribute')
subdir('mount/fuse')
subdir('protocol/client')
xlators_lib = static_library('xlators', xlator_sources,
    include_directories: src,
    dependencies: [graph, libxxhash, libacl, zlib, libcrypto, jansson])
xlators = declare_dependency(link_with: xlators_lib, include_directories: src,
    dependencies: [graph, libxxhash, libacl, zlib, libcrypto, jansson])
subdir('nfs/server')
