# SPDX-License-Identifier: LGPL-2.1-or-later
# The random differential tester, which tests/interop/c_diff.py and tests/tools/selftest.py run.
executable('fsdiff', 'fsdiff.c', 'fsdiff_ops.c', 'fsdiff_run.c', 'fsdiff_tree.c',
    c_args: '-D_GNU_SOURCE', dependencies: dependency('threads'))

# Runs a program as a hardened host would: for tests/interop/b_confined.py.
executable('confine', 'confine.c', c_args: '-D_GNU_SOURCE')
executable('link-bytes', 'link_bytes.c', dependencies: core)
shared_module('like-zfs', 'like_zfs.c', name_prefix: '', override_options: ['b_sanitize=none'])
shared_module('clock-ahead', 'clock_ahead.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
shared_module('limping-disk', 'limping_disk.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
shared_module('slow-sync', 'slow_sync.c', name_prefix: '', override_options: ['b_sanitize=none'])
shared_module('failing-read', 'failing_read.c', name_prefix: '', c_args: '-D_GNU_SOURCE',
    override_options: ['b_sanitize=none'])
shared_module('failing-clone', 'failing_clone.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
shared_module('like-old-kernel', 'like_old_kernel.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
shared_module('like-large-pages', 'like_large_pages.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
if libibverbs.found()
    shared_module('like-iwarp', 'like_iwarp.c', name_prefix: '',
        override_options: ['b_sanitize=none'])
endif

# For tests/sharing/open_files.py.
executable('growing-mapping', 'growing_mapping.c')

# For tests/lib/disk_latency.py.
executable('slow-disk', 'slow_disk.c', dependencies: threads,
    override_options: ['b_sanitize=none'])

# For tests/costs/guest_io.py.
executable('guest-io', 'guest_io.c', api_headers, include_directories: src, link_with: gfapi_lib,
    dependencies: libacl)
shared_module('under-valgrind', 'under_valgrind.c', name_prefix: '',
    override_options: ['b_sanitize=none'])
