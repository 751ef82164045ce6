# SPDX-License-Identifier: LGPL-2.1-or-later
executable('sim-cache', 'clients.c', 'model.c', 'scenarios.c', link_with: sim_replicas,
    dependencies: [xlators])
