# SPDX-License-Identifier: LGPL-2.1-or-later
project('mortar', 'c',
    version: run_command('sed', '-n', 's/^#define MORTAR_VERSION "\\(.*\\)"$/\\1/p',
        files('src/core/version.h'), check: true).stdout().strip(),
    license: 'LGPL-2.1-or-later',
    meson_version: '>=1.0.0',
    default_options: [
        'c_std=gnu2x', # C23, as meson 1.0 calls it
        'warning_level=2', 'werror=true', 'buildtype=debugoptimized',
        'b_pie=true',
        'b_ndebug=false', # assertions stay on, in release builds too
    ])

cc = meson.get_compiler('c')
oldest_compilers = {'gcc': '16', 'clang': '22'}
if cc.get_id() not in oldest_compilers or cc.version().version_compare(
        '<' + oldest_compilers[cc.get_id()])
    error('Mortar needs GCC 16 or clang 22, not @0@ @1@. Name one in CC, for example: CC=clang-22'
        .format(cc.get_id(), cc.version()))
endif
fs = import('fs')

add_project_arguments('-D_GNU_SOURCE', '-D_FILE_OFFSET_BITS=64', language: 'c')
# Without a probe: one fails silently if the environment's CFLAGS are meant for another compiler.
add_project_arguments(
    '-Wshadow', '-Wvla',
    '-fno-strict-aliasing', '-fno-omit-frame-pointer',
    '-fno-semantic-interposition', # nobody replaces our functions: they may be inlined
    '-fstack-clash-protection', # so that a fiber's overflow meets its guard pages
    '-fstack-protector-strong',
    language: 'c')
add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')
# glibc's checks need the optimizer, and hide accesses from the sanitizers.
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
    add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', language: 'c')
endif
if cc.get_id() == 'gcc'
    add_project_arguments('-Wno-error=maybe-uninitialized',
        '-fzero-init-padding-bits=all', # or {0} would clear only the first member of a union
        language: 'c')
endif
if cc.get_id() == 'clang' # only GCC's warnings stop a build
    add_project_arguments('-Wno-error', language: 'c')
endif
if get_option('optimization') == '0'
    add_project_arguments('-DCHECK_NOWAIT', language: 'c')
endif
if get_option('optimization') == 'g' # GCC then fails on xxhash's forced inlining
    add_project_arguments('-DXXH_NO_INLINE_HINTS=1', language: 'c')
endif
if get_option('fuzz')
    add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# What distributions have, and we do not write again (DESIGN section 15).
threads = dependency('threads')
libm = cc.find_library('m')
liburing = dependency('liburing', version: '>=2.3')
boost_context = cc.find_library('boost_context')
libxxhash = dependency('libxxhash')
libacl = cc.find_library('acl')
libmnl = dependency('libmnl')
zlib = dependency('zlib')
libcrypto = dependency('libcrypto')
libssl = dependency('libssl', version: '>=3.0')
jansson = dependency('jansson', version: '>=2.13')
libxml2 = dependency('libxml-2.0')
libedit = dependency('libedit')
ncurses = dependency('ncursesw')
libmicrohttpd = dependency('libmicrohttpd')
# Static where possible, so that the packages install on a Debian 12 without backports.
# Only the tested release: later ones change who frees the entries of an event.
libraft = declare_dependency(dependencies: [dependency('raft', version: '==0.22.1', static: true),
    dependency('libuv'), dependency('liblz4')])
libuv = dependency('libuv')
libibverbs = dependency('libibverbs', required: get_option('rdma'))
librdmacm = dependency('librdmacm', required: get_option('rdma'))
has_rdma = libibverbs.found() and librdmacm.found()
cmocka = dependency('cmocka', required: get_option('tests'))

src = include_directories('src')

# One static library a folder; a folder knows the ones before it. Each has its list of files.
foreach folder : ['core', 'rpc', 'fop', 'brick', 'graph', 'job', 'cluster', 'xlators', 'volume',
                  'api', 'nbd', 'vhost', 'restore', 'journal', 'find', 'georep', 'daemon', 'mgmt', 'cli',
                  'join']
    if fs.exists('src' / folder / 'meson.build')
        subdir('src' / folder)
    endif
endforeach

subdir('scripts')
subdir('packaging')
subdir('docs')
subdir('bench')
if get_option('tests')
    subdir('tests')
endif
