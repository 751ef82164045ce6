# SPDX-License-Identifier: LGPL-2.1-or-later
# One program under two names: it acts by the one it is called by.
daemon_sources = files(
    'args.c',
    'control.c',
    'heal_graphs.c',
    'heal_host.c',
    'handover/channel.c',
    'handover/command.c',
    'handover/contacts.c',
    'handover/predecessor.c',
    'handover/recovery.c',
    'handover/successor.c',
    'look_up.c',
    'main.c',
    'metrics.c',
    'recount_shards.c',
    'sync.c',
    'reporter.c',
    'service.c',
    'source.c',
    'throughput.c',
)
glusterfsd = executable('glusterfsd', daemon_sources, commit,
    include_directories: src,
    dependencies: [georep, nfs, volume, xlators, graph, fop, rpc, graph_page, core],
    install: true, install_dir: get_option('sbindir'))
glusterfs = custom_target('glusterfs', input: glusterfsd, output: 'glusterfs',
    command: ['ln', '-sf', 'glusterfsd', '@OUTPUT@'], build_by_default: true)
install_symlink('glusterfs', pointing_to: 'glusterfsd', install_dir: get_option('sbindir'))
