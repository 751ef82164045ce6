# SPDX-License-Identifier: LGPL-2.1-or-later
# Samples of every operation, made from the table; a graph of one translator over one that records.
sample_gen = custom_target('sample-gen',
    input: ['fop' / 'sample_gen.py', fops_def],
    output: 'sample_gen.c',
    command: [python, '@INPUT0@', '@INPUT1@', '@OUTPUT@'])
sample = declare_dependency(link_with: static_library('sample', 'fop' / 'sample.c', sample_gen,
    include_directories: include_directories('fop'), dependencies: [fop, rpc, core]))
fixture = declare_dependency(link_with: static_library('fixture', 'features' / 'fixture.c',
    dependencies: [cmocka, graph, fop, rpc, core]))
fake_store = declare_dependency(link_with: static_library('fake-store', 'mgmt' / 'fake_store.c',
    dependencies: [mgmt]),
    link_args: '-Wl,--allow-multiple-definition')  # it comes before the real store, and wins

# Unit tests, by folder: the program's name, and what it links against.
unit_tests = {
    'api': [['layout', 'place', 'runtime'], [api_parts, fop, core]],
    'brick': [['block_estimates'], [brick, core]],
    'cli': [['names'], [cli_names]],
    'core': [['auto', 'fiber', 'sync', 'env', 'sim', 'buf', 'dict', 'log', 'option', 'poll',
              'age', 'escape', 'small_file', 'uuid'], [core]],
    'debug': [['delay-gen', 'error-gen', 'io-stats', 'sink', 'trace'],
              [fixture, sample, xlators, graph, fop, rpc, core]],
    'disperse': [['code'], [xlators]],
    'distribute': [['layout'], [xlators]],
    'features': [['access-control', 'barrier', 'index', 'io-threads', 'leases', 'locks', 'name_records',
                  'read-only', 'retention', 'shard', 'trash', 'upcall', 'utime', 'worm'],
                 [fixture, sample, xlators, graph, fop, rpc, core]],
    'fop': [['allocation', 'checksum', 'codec', 'name_hash', 'quota', 'xattr_rules'],
            [sample, graph, fop, rpc, core]],
    'fuse': [['copies', 'packets', 'pages', 'tree'], [xlators, graph, fop, rpc, core]],
    'georep': [['retention', 'xattrs'], [mgmt, georep]],
    'graph': [['change_clock', 'edit', 'fanout', 'graph', 'inode', 'layers', 'locks', 'volfile'],
              [fixture, sample, xlators, graph, fop, rpc, core]],
    'job': [['job'], [job]],
    'server': [['auth', 'fdtable', 'gids', 'serve', 'sessions', 'stages', 'top_records'],
               [fixture, sample, xlators, graph, fop, rpc, core]],
    'mgmt': [['log', 'pool'], [fake_store, mgmt, rpc, core]],
    'nfs': [['server'], [nfs]],
    'rpc': [['command_watch', 'conn', 'dict_wire', 'json_name', 'rdma', 'refusals', 'rpc', 'tls'],
            [rpc, core]],
    'volume': [['manager'], [volume, rpc, core]],
}

# A check runs most unit tests only under ASan, and a release runs all in both builds. Exceptions:
#   optimized   both builds, because some cases measure memory or stacks, or replace malloc
#   heavy       only the plain build, because ASan makes them several times slower
further_suites = {
    'core/buf': 'optimized', 'core/fiber': 'optimized', 'graph/edit': 'optimized',
    'rpc/tls': 'optimized', 'mgmt/pool': 'heavy',
    'mgmt/option_effects': 'heavy', 'mgmt/option_values': 'heavy',
}

foreach folder, tests : unit_tests
    foreach name : tests[0]
        program = executable('unit-' + folder + '-' + name, folder / name + '.c',
            dependencies: [cmocka] + tests[1])
        test(folder + '/' + name, program, timeout: 120,
            suite: ['unit', folder, further_suites.get(folder + '/' + name, [])],
            priority: name == 'rpc' ? 1 : 0)  # tests that mostly wait start first
    endforeach
endforeach

test('core/offload', executable('unit-core-offload', 'core' / 'offload.c',
        dependencies: [cmocka, core]),
    suite: ['unit', 'core'], timeout: 120)
test('core/zero_copy', executable('unit-core-zero_copy', 'core' / 'zero_copy.c',
        dependencies: [cmocka, core]),
    suite: ['unit', 'core'], timeout: 120)
test('rpc/admission', executable('unit-rpc-admission', 'rpc' / 'admission.c',
        link_args: '-Wl,--wrap=env_resolve_listed', dependencies: [cmocka, rpc, core]),
    suite: ['unit', 'rpc'], timeout: 120)
test('server/open_retries', executable('unit-server-open_retries', 'server' / 'open_retries.c',
        link_args: '-Wl,--wrap=stage_next', dependencies: [cmocka, xlators]),
    suite: ['unit', 'server'], timeout: 120)
test('georep/hidden_writes', executable('unit-georep-hidden_writes', 'georep' / 'hidden_writes.c',
        link_args: ['-Wl,--wrap=feed_open_span,--wrap=feed_read,--wrap=feed_judge',
                    '-Wl,--wrap=tree_stat,--wrap=tree_is_sharded'],
        dependencies: [cmocka, georep]),
    suite: ['unit', 'georep'], timeout: 120)

# Records captured from genuine programs; and a genuine brick, where there is one (else skipped: 77).
test('rpc/vectors', executable('unit-rpc-vectors', 'rpc' / 'vectors.c',
        dependencies: [cmocka, xlators, graph, fop, rpc, core]),
    args: meson.current_source_dir() / '..' / 'wire-vectors', suite: ['unit', 'rpc'], timeout: 120)
test('rpc/genuine', executable('unit-rpc-genuine', 'rpc' / 'genuine.c',
        dependencies: [cmocka, xlators, graph, fop, rpc, core]),
    suite: ['unit', 'rpc'], timeout: 180, priority: 1)
test('rpc/client', executable('unit-rpc-client', 'rpc' / 'client.c',
        dependencies: [cmocka, xlators, graph, fop, rpc, core]),
    suite: ['unit', 'rpc'], timeout: 120, priority: 1)
# Kills a process that commits, 100 times; more with MORTAR_ROUNDS=soak.
test('mgmt/crash', executable('unit-mgmt-crash', 'mgmt' / 'crash.c',
        dependencies: [cmocka, mgmt, rpc, core]),
    suite: ['unit', 'mgmt', 'heavy'], timeout: 1200)

# The management daemon's parts.
foreach name : ['access', 'brick_process', 'checks', 'handshake_request', 'health_events',
                'messages', 'planner', 'settings', 'periods', 'top', 'tree_copy', 'verdicts']
    test('mgmt/' + name, executable('unit-mgmt-' + name, 'mgmt' / name + '.c',
            dependencies: [cmocka, mgmt]),
        suite: ['unit', 'mgmt'], timeout: 120)
endforeach

test('mgmt/sideline', executable('unit-mgmt-sideline', 'mgmt' / 'sideline.c', commit,
        dependencies: [cmocka, mgmt, graph, fop, rpc, core]),
    suite: ['unit', 'mgmt'], timeout: 120)

test('mgmt/snapshot_record', executable('unit-mgmt-snapshot_record', 'mgmt' / 'snapshot_record.c',
        dependencies: [cmocka, mgmt, graph, fop, rpc, core]),
    args: meson.project_source_root() / 'tests' / 'fuzz' / 'corpus' / 'snapshot_record',
    suite: ['unit', 'mgmt'], timeout: 120)

# glusterd's commands, over doubles of what they use.
test('mgmt/commands', executable('unit-mgmt-commands', 'mgmt' / 'commands.c',
        'mgmt' / 'commands_doubles.c',
        link_args: '-Wl,--allow-multiple-definition',  # the doubles come first, and win
        dependencies: [cmocka, mgmt, graph, fop, rpc, core]),
    suite: ['unit', 'mgmt'], timeout: 300)

# As it is, without the double that others use for it.
test('mgmt/store', executable('unit-mgmt-store', 'mgmt' / 'store.c',
        dependencies: [cmocka, mgmt, rpc, core]),
    suite: ['unit', 'mgmt', 'heavy'], timeout: 400)

# What glusterd takes, the translators take.
foreach name : ['option_effects', 'option_values', 'volgen', 'volume_option']
    test('mgmt/' + name, executable('unit-mgmt-' + name, 'mgmt' / name + '.c',
            dependencies: [cmocka, mgmt, xlators, graph, fop, rpc, core]),
        suite: ['unit', 'mgmt', further_suites.get('mgmt/' + name, [])], timeout: 120)
endforeach
