# SPDX-License-Identifier: LGPL-2.1-or-later
# Built where nbdkit's headers are (Debian: nbdkit-plugin-dev).
nbdkit = dependency('nbdkit', required: false)
if nbdkit.found()
    # nbdkit finds a plug-in by name only in its own directory, which may be outside our prefix.
    nbdkit_dir = nbdkit.get_variable(pkgconfig: 'plugindir')
    if not nbdkit_dir.startswith(get_option('prefix') / '')
        nbdkit_dir = get_option('libdir') / 'nbdkit/plugins'
    endif
    shared_module('nbdkit-gluster-plugin', 'gluster.c', api_headers,
        name_prefix: '',
        include_directories: src,
        dependencies: nbdkit,
        link_with: gfapi_lib,
        install: true, install_dir: nbdkit_dir)
endif
