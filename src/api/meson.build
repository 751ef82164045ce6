# SPDX-License-Identifier: LGPL-2.1-or-later
# libgfapi: what it exports, and as which version, stands in api.def alone.
api_gen = files('gen.py')
api_def = files('api.def')
api_headers = []
foreach header : ['glfs.h', 'glfs-handles.h']
    api_headers += custom_target(header,
        input: [api_gen, api_def, header + '.in'],
        output: header,
        command: [python, '@INPUT0@', '@INPUT1@', 'header', '@INPUT2@', '@OUTPUT@'],
        install: true, install_dir: get_option('includedir') / 'glusterfs/api')
endforeach
api_map = custom_target('libgfapi.map',
    input: [api_gen, api_def],
    output: 'libgfapi.map',
    command: [python, '@INPUT0@', '@INPUT1@', 'map', '@OUTPUT@'])
api_bodies = custom_target('api-bodies',
    input: [api_gen, api_def],
    output: 'bodies.c',
    command: [python, '@INPUT0@', '@INPUT1@', 'bodies', '@OUTPUT@'])

api_sources = files(
    'async.c',
    'attr.c',
    'caller.c',
    'data.c',
    'dir.c',
    'file.c',
    'fs.c',
    'given.c',
    'guest.c',
    'hinted.c',
    'image_guard.c',
    'image_lock.c',
    'image_reads.c',
    'io.c',
    'lease.c',
    'leased.c',
    'lock.c',
    'name.c',
    'object.c',
    'place.c',
    'ring.c',
    'runtime.c',
    'tree.c',
    'upcall.c',
    'walk.c',
    'xattr.c')

gfapi_lib = shared_library('gfapi',
    api_sources, api_bodies, api_headers,
    version: '0.0.0',
    include_directories: src,
    c_args: ['-DUSE_POSIX_ACLS=1'],
    # Its threads run as long as the process: it must not be unloaded under them.
    link_args: ['-Wl,--version-script=' + api_map.full_path(), '-Wl,-Bsymbolic-functions',
                '-Wl,-z,nodelete'],
    link_depends: api_map,
    dependencies: [volume, xlators, graph, fop, rpc, core, libacl],
    install: true)

# For programs that contain the library.
api_io_queue = files('io_queue.c')

# For unit tests.
api_parts = declare_dependency(sources: [api_headers], include_directories: src,
    dependencies: graph,
    link_with: static_library('api-parts', 'place.c', 'ring.c', 'runtime.c', api_headers,
        include_directories: src, dependencies: [volume, graph, fop, rpc, core]))

# The version that programs ask for: 7, and then GlusterFS's.
import('pkgconfig').generate(
    name: 'glusterfs-api', filebase: 'glusterfs-api', version: '7.10.3',
    description: 'volumes inside a program',
    libraries: ['-L${libdir}', '-lgfapi', '-lacl'],
    extra_cflags: ['-D_FILE_OFFSET_BITS=64', '-DUSE_POSIX_ACLS=1'])
