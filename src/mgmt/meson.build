# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources = []
foreach floor : ['base', 'config', 'volgen', 'store', 'pool', 'process', 'command', 'volume',
                 'health', 'main']
    subdir(floor)
endforeach
foreach feature : ['access', 'bitrot', 'console', 'events', 'floating', 'georep', 'jobs',
                   'journal', 'placement', 'quota', 'recovery', 'restart', 'secure', 'slow',
                   'snapshots', 'top', 'trash',
                   'du', 'space']
    subdir('features' / feature)
endforeach
options_table = custom_target('options-table',
    input: ['config/options.py', 'config/options.def'],
    output: 'options_table.h',
    command: [find_program('python3'), '@INPUT0@', '@INPUT1@', '@OUTPUT@'])
group_files = files(
    '../../packaging/groups/virt',
    '../../packaging/groups/distributed-virt',
    '../../packaging/groups/gluster-block',
    '../../packaging/groups/db-workload',
    '../../packaging/groups/metadata-cache',
    '../../packaging/groups/nl-cache',
    '../../packaging/groups/samba')
groups_table = custom_target('groups-table',
    input: ['config/groups.py', group_files],
    output: 'groups_table.h',
    command: [find_program('python3'), '@INPUT@', '@OUTPUT@'])
unsupported_table = custom_target('unsupported-table',
    input: '../../scripts/gluster-migration-check',
    output: 'unsupported_table.h',
    capture: true,
    command: ['sed', '-n', '/^unsafe /{s///; s/ /", "/; s/.*/{ "&" },/p}', '@INPUT@'])
mgmt_lib = static_library('mgmt', mgmt_sources, options_table, groups_table, unsupported_table,
    include_directories: src,
    dependencies: [core, graph_page, rpc, fop, brick, graph, libraft, libuv, libxxhash])
mgmt = declare_dependency(link_with: mgmt_lib, include_directories: src,
    dependencies: [xlators, core, graph_page, rpc, fop, graph, libraft, libuv, libxxhash])
glusterd = executable('glusterd', 'main/main.c', commit,
    include_directories: src,
    dependencies: mgmt,
    install: true, install_dir: get_option('sbindir'))
# glusterd runs the glusterfsd and glusterfs that are beside it.
glusterfsd_beside = custom_target('glusterfsd-beside', input: glusterfsd, output: 'glusterfsd',
    depends: custom_target('glusterfs-beside', input: glusterfsd, output: 'glusterfs',
        command: ['ln', '-sf', '../daemon/glusterfsd', '@OUTPUT@']),
    command: ['ln', '-sf', '../daemon/glusterfsd', '@OUTPUT@'], build_by_default: true)
gluster_restore_beside = custom_target('gluster-restore-beside', input: gluster_restore,
    output: 'gluster-restore', command: ['ln', '-sf', '../restore/gluster-restore', '@OUTPUT@'],
    build_by_default: true)
