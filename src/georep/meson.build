# SPDX-License-Identifier: LGPL-2.1-or-later
georep_lib = static_library('georep',
    'agent.c',
    'agent_data.c',
    'agent_names.c',
    'files.c',
    'gsyncd.c',
    'link.c',
    'message.c',
    'runner.c',
    'sync.c',
    'sync_data.c',
    'sync_names.c',
    'sync_state.c',
    'sync_walk.c',
    'worker.c',
    include_directories: src,
    dependencies: journal)
georep = declare_dependency(link_with: georep_lib, dependencies: journal)
