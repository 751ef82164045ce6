# SPDX-License-Identifier: LGPL-2.1-or-later
# A brick on a scratch directory. crash.c counts the brick's changes of its disk at env's door.
wrapped = []
foreach call : ['mkdirat', 'mknodat', 'symlinkat', 'linkat', 'unlinkat', 'renameat2', 'fchownat',
                'fsetxattr', 'setxattr', 'setxattr_at', 'fremovexattr', 'removexattr', 'ftruncate',
                'pwritev', 'writev_file', 'fsync']
    wrapped += '-Wl,--wrap=env_' + call
endforeach

foreach name, link_args : {'operations': ['-Wl,--wrap=env_project', '-Wl,--wrap=env_linkat'],
                           'races': [], 'holders': [], 'copies': [], 'crash': wrapped, 'ranges': [],
                           'read_streams': [],
                           'unlinking': ['-Wl,--wrap=env_fstatat'],
                           'times': ['-Wl,--wrap=env_setxattr', '-Wl,--wrap=env_setxattr_at']}
    program = executable('unit-posix-' + name, name + '.c', 'support.c',
        dependencies: [cmocka, xlators, graph, fop, rpc, core, libxxhash],
        link_args: link_args)
    test('posix/' + name, program, suite: ['unit', 'posix'], timeout: 300,
        priority: name == 'operations' ? 1 : 0)
endforeach
