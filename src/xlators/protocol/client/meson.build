# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files('call.c', 'client.c', 'connect.c', 'idle.c', 'judge.c', 'leased_io.c',
    'left_lock.c',
    'locks.c', 'names.c', 'rdma.c', 'remote_fd.c', 'same_host.c', 'unsynced.c', 'upcall.c')
