#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After a punch that fails half way, the mount's pages show what the bricks have."""
import ctypes
import glob
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

BLOCK, PUNCH = 4 << 20, 3


def story(test):
    pool = cluster.Cluster(test, servers=1)
    os.mkdir(disk := pool.dir + "/disk")
    test.run(["mount", "-t", "tmpfs", "-o", "size=64M", "none", disk])
    pool.create("v", "distribute 1", {"features.shard": "on", "features.shard-block-size": "4MB"},
                [cluster.Brick(pool[0], disk + "/brick")])
    path = pool.mount("v").dir + "/file"
    with open(path, "wb") as file:
        file.write(b"x" * (BLOCK + 4096))
        os.fsync(file.fileno())
    with test.step("the second block refuses", limit=300), open(path, "r+b", buffering=0) as file:
        test.equal(file.read()[BLOCK - 4:BLOCK], b"xxxx", "before")
        os.pwrite(file.fileno(), b"a change of its own explains any new mtime", 0)
        os.fsync(file.fileno())
        block, = glob.glob(disk + "/brick/.shard/*.1")
        test.run(["chattr", "+i", block])
        test.equal(ctypes.CDLL(None).fallocate64(file.fileno(), PUNCH, ctypes.c_int64(BLOCK - 4096),
                                                 ctypes.c_int64(8192)), -1, "the punch")
        test.run(["chattr", "-i", block])
        with open(disk + "/brick/file", "rb") as stored:
            test.equal(os.pread(stored.fileno(), 4, BLOCK - 4), bytes(4), "the first block")
        test.await_true(lambda: os.pread(file.fileno(), 4, BLOCK - 4) == bytes(4), "the pages")


if __name__ == "__main__":
    harness.main(story, __doc__)
