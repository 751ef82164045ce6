# SPDX-License-Identifier: LGPL-2.1-or-later
executable('sim-distribute', 'lockers.c', 'sweep.c', 'volume.c', 'writers.c', '../world.c',
    dependencies: [xlators])
executable('sim-distribute-power', 'power.c', 'volume.c', '../world.c', dependencies: [xlators])
executable('sim-shard-power', 'shard_power.c', 'volume.c', '../world.c', dependencies: [xlators])
executable('sim-replaced-directory', 'replaced_directory.c', 'volume.c', '../world.c',
    dependencies: [xlators])
test('sim/distribute-costs',
    executable('sim-distribute-costs', 'costs.c', 'volume.c', '../world.c',
        dependencies: [xlators]),
    suite: 'sim', timeout: 300)
test('sim/distribute-leftovers',
    executable('sim-distribute-leftovers', 'leftovers.c', 'volume.c', '../world.c',
        dependencies: [xlators]),
    args: ['1', '24'], suite: 'sim', timeout: 300)
test('sim/distribute-late-repair',
    executable('sim-distribute-late-repair', 'late_repair.c', 'volume.c', '../world.c',
        dependencies: [xlators]),
    args: ['1', '40'], suite: 'sim', timeout: 300)
