# SPDX-License-Identifier: LGPL-2.1-or-later
sim_replicas = static_library('sim-replicas', 'compare.c', 'replicas.c', '../world.c',
    dependencies: [xlators])
sim_faults = executable('sim-replicate-faults', 'faults.c', 'planted.c', 'workload.c',
    link_with: sim_replicas, dependencies: [xlators])
test('sim/replicate-faults', sim_faults, args: ['1', '60'], suite: 'sim', timeout: 600)
test('sim/replicate-scenarios',
    executable('sim-replicate-scenarios', 'scenarios.c', link_with: sim_replicas,
        dependencies: [xlators]),
    suite: 'sim', timeout: 600)
test('sim/replicate-compounds',
    executable('sim-replicate-compounds', 'compounds.c', link_with: sim_replicas,
        dependencies: [xlators]),
    suite: 'sim', timeout: 120)
test('sim/replicate-accept',
    executable('sim-replicate-accept', 'accept.c', link_with: sim_replicas,
        dependencies: [xlators]),
    suite: 'sim', timeout: 120)
test('sim/replicate-turns',
    executable('sim-replicate-turns', 'turns.c', link_with: sim_replicas, dependencies: [xlators]),
    suite: 'sim', timeout: 300)
test('sim/replicate-rules',
    executable('sim-replicate-rules', 'rules.c', link_with: sim_replicas, dependencies: [xlators]),
    suite: 'sim', timeout: 600)
test('sim/replicate-read-errors',
    executable('sim-replicate-read-errors', 'read_errors.c', link_with: sim_replicas,
        dependencies: [xlators]),
    suite: 'sim', timeout: 120)
test('sim/replicate-small-files',
    executable('sim-replicate-small-files', 'small_files.c', link_with: sim_replicas,
        dependencies: [xlators]),
    suite: 'sim', timeout: 300)
executable('sim-replicate-names', 'names.c', link_with: sim_replicas,
    dependencies: [xlators])
test('sim/replicate-costs',
    executable('sim-replicate-costs', 'costs.c', link_with: sim_replicas,
        dependencies: [mgmt, xlators]),
    suite: 'sim', timeout: 300)
