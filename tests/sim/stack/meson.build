# SPDX-License-Identifier: LGPL-2.1-or-later
# The layers of glusterd that servers.c replaces, and what trace.c watches.
stack_wraps = []
foreach name : ['bricks_ask', 'bricks_kick', 'bricks_state', 'bricks_wait', 'peers_call',
                'peers_catch_up', 'peers_state', 'pool_await', 'pool_commit', 'pool_get',
                'services_ask', 'services_wait', 'fop_call']
    stack_wraps += '-Wl,--wrap=' + name
endforeach
executable('sim-stack',
    'admin.c',
    'clients.c',
    'compare.c',
    'disks.c',
    'faults.c',
    'files.c',
    'history.c',
    'hosts.c',
    'journal.c',
    'main.c',
    'names.c',
    'objects.c',
    'plugins.c',
    'program.c',
    'quota.c',
    'scenarios/bricks.c',
    'scenarios/locks.c',
    'scenarios/names.c',
    'scenarios/shards.c',
    'scenarios/steps.c',
    'servers.c',
    'snapshots.c',
    'survey.c',
    'trace.c',
    'upkeep.c',
    'verify.c',
    'workload.c',
    '../world.c',
    link_args: stack_wraps,
    dependencies: [mgmt, journal, volume])
