# SPDX-License-Identifier: LGPL-2.1-or-later
executable('sim-distribute', 'lockers.c', 'sweep.c', 'volume.c', 'writers.c', '../world.c',
    dependencies: [xlators])
