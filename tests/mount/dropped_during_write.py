#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A process sees its own write, also if others drop the pages and read them again meanwhile."""
import fcntl
import mmap
import os
import signal
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

SIZE = 1 << 16


def lock(path, fd):
    fcntl.lockf(fd, fcntl.LOCK_SH, 1, SIZE)


def reopen(path, fd):
    os.close(os.open(path, os.O_RDONLY))


def stat(path, fd):
    os.fstat(fd)


def drop_and_read(path, drop):
    if pid := os.fork():
        return pid
    fd = os.open(path, os.O_RDWR)
    mapping = mmap.mmap(fd, SIZE)
    while True:
        drop(path, fd)
        mapping[:]
        os.sched_yield()


def race(test, path, drop):
    healing.write(path, bytes(SIZE))
    others, stale = [drop_and_read(path, drop) for _ in range(3)], {"read": 0, "load": 0}
    with open(path, "r+b", buffering=0) as file, mmap.mmap(file.fileno(), SIZE) as mapping:
        for _ in range(test.number(300, 6000)):
            data = test.random.randbytes(test.random.randrange(1, SIZE))
            os.pwrite(file.fileno(), data, 0)
            if test.random.random() < 0.5:
                stale["read"] += os.pread(file.fileno(), len(data), 0) != data
            else:
                stale["load"] += mapping[:len(data)] != data
    for pid in others:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    test.equal(stale, {"read": 0, "load": 0}, "stale results")


def main(test):
    pool, volume = cluster.from_arguments(test)
    mount = pool.mount(volume.name)
    for drop in (lock, reopen, stat):
        with test.step(drop.__name__, 900):
            race(test, f"{mount.dir}/{drop.__name__}", drop)


harness.main(main, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3"))
