# SPDX-License-Identifier: LGPL-2.1-or-later
subdir('unit')
subdir('unit' / 'brick')
subdir('unit' / 'posix')
foreach folder : ['posix', 'tools', 'sim', 'mgmt', 'rdma']
    if fs.exists(folder / 'meson.build')
        subdir(folder)
    endif
endforeach
subdir('fuzz')
