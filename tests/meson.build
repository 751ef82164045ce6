# SPDX-License-Identifier: LGPL-2.1-or-later
# Test cases compile twice as fast at -Og, and their own speed does not matter. Without the
# optimizer's value ranges, some of gcc's checks would raise false alarms.
quick_to_compile = declare_dependency(compile_args: get_option('optimization') == '0' ? [] :
    ['-Og'] + cc.get_supported_arguments('-Wno-format-truncation', '-Wno-format-overflow',
                                        '-Wno-maybe-uninitialized'))
# gold links these large programs in a third of the time.
cmocka = declare_dependency(dependencies: [cmocka, quick_to_compile],
    link_args: get_option('b_sanitize') != 'none' ? [] :
        cc.get_supported_link_arguments('-fuse-ld=gold'))

subdir('unit')
subdir('unit' / 'brick')
subdir('unit' / 'posix')
foreach folder : ['posix', 'tools', 'sim', 'mgmt', 'rdma']
    if fs.exists(folder / 'meson.build')
        subdir(folder)
    endif
endforeach
subdir('fuzz')
