# SPDX-License-Identifier: LGPL-2.1-or-later
# Translators over a real storage/posix.
brick_stack = static_library('brick-stack', 'stack.c', dependencies: [cmocka, xlators])
foreach name : ['arbiters', 'indices', 'landfill', 'notices', 'restores', 'shard', 'xdata']
    test('brick/' + name, executable('unit-brick-' + name, name + '.c', link_with: brick_stack,
            dependencies: [cmocka, xlators]),
        suite: ['unit', 'brick'], timeout: 300)
endforeach
test('brick/clocks', executable('unit-brick-clocks', 'clocks.c', link_with: brick_stack,
        link_args: '-Wl,--wrap=env_wallclock,--wrap=boot_id_get,--wrap=env_syncfs',
        dependencies: [cmocka, xlators]),
    suite: ['unit', 'brick'], timeout: 300)
