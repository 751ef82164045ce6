#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A database keeps shared memory in a locked file that it never syncs. One server's power cut does
not disturb it. When all lose power and the memory with it, it gets errors until it has closed."""
import errno
import fcntl
import mmap
import os

import stage
import harness
import power

CUTS_MAX = 6


def lock(fd):
    """A grant writes the mapping back."""
    return harness.errno_of(fcntl.lockf, fd, fcntl.LOCK_SH)


def scenario(test, site):
    disks = [power.Disk(server) for server in site.pool.servers]
    bricks = site.pool.create("v", "replica 3", {"cluster.post-op-delay-secs": "60"},
                              [disk.brick("b") for disk in disks]).bricks
    root = site.mount()
    stage.write_synced(root + "/shm", bytes(4096))
    stage.sync(root)
    site.await_healed()
    old = os.open(root + "/shm", os.O_RDWR)
    memory = mmap.mmap(old, 4096)

    def store_and_cut(value, lost):
        lock(old)
        memory[0] = value
        test.equal(lock(old), 0, "a lock before the power cut")
        power.cut(lost)
        power.restore(lost)
        site.await_reach(root, bricks)

    store_and_cut(1, disks[:1])
    test.equal((lock(old), memory[0]), (0, 1), "the lock and the memory after one server's cut")
    # A delayed sync can come between the store and the cut, which then loses nothing.
    for value in range(2, 2 + CUTS_MAX):
        site.await_healed()
        store_and_cut(value, disks)
        if error := lock(old):
            break
        test.equal(memory[0], value, "the memory, since no error was reported")
    new = os.open(root + "/shm", os.O_RDWR)
    test.equal([error, lock(new)], [errno.EIO] * 2, "locks through an old and a new descriptor")
    # If the kernel wrote the page back during the cut, it repeats the error of that write.
    error = harness.errno_of(os.fsync, old)
    test.check(error in (errno.EIO, errno.ENOTCONN), f"fsync fails: {error}")
    memory.close()
    harness.errno_of(os.close, old)
    test.await_true(lambda: lock(new) == 0, "a lock is granted once the old users are gone")
    os.close(new)


stage.main(scenario, __doc__, servers=3)
