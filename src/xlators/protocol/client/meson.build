# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files('cache.c', 'cache_change.c', 'cache_data.c', 'cache_lease.c',
    'cache_list.c', 'cache_stat.c', 'cache_store.c', 'cache_xattr.c',
    'call.c', 'client.c', 'connect.c', 'epoch.c', 'expiry.c',
    'idle.c', 'judge.c', 'known_locks.c',
    'leased_io.c',
    'left_lock.c',
    'locks.c', 'names.c', 'rdma.c', 'remote_fd.c', 'same_host.c', 'unsynced.c', 'upcall.c')
