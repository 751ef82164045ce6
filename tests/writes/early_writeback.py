#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick starts to write a stream to its disk before any sync."""
import ctypes
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

CACHESTAT, MIB, FILE_MIB = 451, 1 << 20, 32
LIMIT_S = 15    # the kernel would write by itself after 30 s


def dirty_mib(path):
    """None before Linux 6.5."""
    whole, counts = (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
    with open(path, "rb") as file:
        is_known = ctypes.CDLL(None).syscall(CACHESTAT, file.fileno(), whole, counts, 0) == 0
    return counts[1] * os.sysconf("SC_PAGE_SIZE") / MIB if is_known else None


def story(test):
    pool = cluster.Cluster(test, 1)
    stored = pool.create("v").bricks[0].dir + "/file"
    with open(pool.mount("v").dir + "/file", "wb", buffering=0) as file:
        if dirty_mib(stored) is None:
            test.skip("no cachestat")
            return
        for _ in range(FILE_MIB):
            file.write(b"x" * MIB)
        test.await_true(lambda: os.stat(stored).st_size == FILE_MIB * MIB, "the writes arrive")
        test.check(harness.comes_true(lambda: dirty_mib(stored) < FILE_MIB / 2, LIMIT_S),
                   "most of the stream is written back")


if __name__ == "__main__":
    harness.main(story, __doc__)
