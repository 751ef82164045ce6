# SPDX-License-Identifier: LGPL-2.1-or-later
# Whole graphs in one process on the simulator.
sim_trace = executable('sim-trace', 'trace.c', dependencies: [cmocka, xlators])
sim_cluster = executable('sim-cluster', 'cluster.c', 'history.c', 'world.c', dependencies: [xlators])
test('sim/cluster', sim_cluster, args: ['1', '100'], suite: 'sim', timeout: 300)
sim_sweep = executable('sim-sweep', 'sweep.c', 'history.c', 'world.c', dependencies: [xlators])
foreach bug : ['replay', 'lock', 'fsync']
    test('sim/finds-' + bug, sim_cluster, args: ['1', '2000', bug], suite: 'sim', timeout: 300)
endforeach
test('sim/sweep', sim_sweep, args: ['19'], suite: 'sim', timeout: 300)
sim_names = executable('sim-names', 'names.c', 'world.c', dependencies: [xlators])
test('sim/names', sim_names, args: ['1', '6'], suite: 'sim', timeout: 300)
test('sim/names-sweep', sim_names, args: ['sweep', '7'], suite: 'sim', timeout: 300)
executable('sim-shard', 'shard.c', 'world.c', dependencies: [xlators])
sim_hosts = executable('sim-hosts', 'hosts.c', 'world.c', dependencies: [cmocka, xlators])
test('sim/hosts', sim_hosts, suite: 'sim', timeout: 300)
test('sim/trace', sim_trace, suite: 'sim', timeout: 120)
sim_promises = executable('sim-promises', 'promises.c', 'world.c', dependencies: [xlators])
test('sim/promises', sim_promises, suite: 'sim', timeout: 120)
sim_write_behind = executable('sim-write-behind', 'write_behind.c', 'world.c',
    dependencies: [xlators])
test('sim/write-behind', sim_write_behind, args: ['1', '40'], suite: 'sim', timeout: 300)
executable('sim-pool-log', 'pool_log.c', dependencies: [cmocka, mgmt])
subdir('replicate')
subdir('distribute')
subdir('cache')
subdir('linux')
subdir('stack')
