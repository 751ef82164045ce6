# SPDX-License-Identifier: LGPL-2.1-or-later
# libFuzzer targets (meson setup -Dfuzz=true with CC=clang-22): fuzz-NAME, from NAME.c; tests/fuzz/run.py
# runs one on its corpus/NAME. In other builds the same targets only replay their corpus.
if get_option('fuzz')
    fuzz_main = declare_dependency(link_args: '-fsanitize=fuzzer')
else
    fuzz_main = declare_dependency(link_with: static_library('replay', '../tools/fuzz_replay.c'))
endif
fuzz_targets = {
    'access': [mgmt, graph, fop, rpc, core],
    'age_log': [core],
    'allocation': [fop, rpc, core],
    'block_numbers': [fop, rpc, core],
    'bulk': [xlators, graph, fop, rpc, core],
    'cache_lease': [fop, rpc, core],
    'capture_log': [xlators, graph, fop, rpc, core],
    'change': [mgmt, rpc, core],
    'changed_names': [xlators, graph, fop, rpc, core],
    'cli_names': [cli_names],
    'command': [rpc, core],
    'compound': [xlators, graph, fop, rpc, core],
    'content': [fop, rpc, core],
    'dict': [rpc, core],
    'dict_legacy': [rpc, core],
    'distribute': [xlators],
    'du': [mgmt, graph, fop, rpc, core],
    'floating': [mgmt, graph, fop, rpc, core],
    'definition': [mgmt, graph, fop, rpc, core],
    'fop_args': [sample, graph, fop, rpc, core],
    'fop_reply': [sample, graph, fop, rpc, core],
    'handover': [xlators, graph, fop, rpc, core],
    'handshake_request': [mgmt],
    'lease_message': [fop, core],
    'mgmt_messages': [mgmt, rpc, core],
    'monitoring': [mgmt, rpc, core],
    'move_reply': [mgmt, graph, fop, rpc, core],
    'peer': [mgmt, rpc, core],
    'placement': [mgmt, graph, fop, rpc, core],
    'nfs': [nfs],
    'quarantine': [fop, rpc, core],
    'georep': [georep],
    'georep_import': [mgmt, graph, fop, rpc, core],
    'journal': [fop, rpc, core],
    'quota': [xlators, graph, fop, rpc, core],
    'range_record': [xlators, graph, fop, rpc, core],
    'rdma_frame': [rpc, core],
    'retention': [xlators, graph, fop, rpc, core],
    'rpc_record': [graph, fop, rpc, core],
    'secure': [mgmt, graph, fop, rpc, core],
    'shard_layout': [xlators, graph, fop, rpc, core],
    'sideline': [mgmt, graph, fop, rpc, core],
    'snapshot_record': [mgmt, graph, fop, rpc, core],
    'standing': [fop, rpc, core],
    'store': [mgmt, rpc, core],
    'sums_anchor': [xlators, graph, fop, rpc, core],
    'trash': [fop, rpc, core],
    'undo_log': [xlators, graph, fop, rpc, core],
    'upcall': [xlators, graph, fop, rpc, core],
    'vhost_message': [vhost_device],
    'vhost_ring': [vhost_device],
    'volgen': [mgmt, graph, fop, rpc, core],
    'volfile': [graph, fop, rpc, core],
    'wide_ranges': [fop, rpc, core],
}

foreach name, needs : fuzz_targets
    executable('fuzz-' + name, name + '.c', dependencies: [needs, fuzz_main],
        build_by_default: false)
endforeach

# What the commands use is a double.
executable('fuzz-commands', 'commands.c', '..' / 'unit' / 'mgmt' / 'commands_doubles.c',
    link_args: '-Wl,--allow-multiple-definition',
    dependencies: [mgmt, graph, fop, rpc, core, fuzz_main], build_by_default: false)
