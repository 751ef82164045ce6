#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After a punch that fails half way, the mount's pages show what the bricks have."""
import glob
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

BLOCK = 4 << 20


def story(test):
    pool = cluster.Cluster(test, servers=1)
    os.mkdir(disk := pool.dir + "/disk")
    test.run(["mount", "-t", "tmpfs", "-o", "size=64M", "none", disk])
    pool.create("v", "distribute 1", {"features.shard": "on", "features.shard-block-size": "4MB"},
                [cluster.Brick(pool[0], disk + "/brick")])
    path = pool.mount("v").dir + "/file"
    with test.step("the second block refuses", limit=300), open(path, "w+b", buffering=0) as file:
        file.write(b"x" * (BLOCK + 4096))
        os.fsync(file.fileno())
        test.equal(os.pread(file.fileno(), 4, BLOCK - 4), b"xxxx", "before")
        block, = glob.glob(disk + "/brick/.shard/*.1")
        test.run(["chattr", "+i", block])
        test.run(["fallocate", "-p", "-o", str(BLOCK - 4096), "-l", "8192", path], ok=(1,))
        test.run(["chattr", "-i", block])
        with open(disk + "/brick/file", "rb") as stored:
            test.equal(os.pread(stored.fileno(), 4, BLOCK - 4), bytes(4), "the first block")
        test.await_true(lambda: os.pread(file.fileno(), 4, BLOCK - 4) == bytes(4), "the pages")


if __name__ == "__main__":
    harness.main(story, __doc__)
