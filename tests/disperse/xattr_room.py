#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One brick has no room for an xattr. The file or directory stays usable, and heals later."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import power
from healing import read, write


def main(test):
    pool = cluster.Cluster(test, servers=1)
    disk, small = power.Disk(pool[0], 320), pool[0].dir + "/small"
    image = test.fresh_dir("ext4") + "/image"
    os.mkdir(small)
    test.run(["mkfs.ext4", "-q", "-b", "1024", image, "32M"])
    test.run(["mount", "-o", "loop", image, small])
    pool.create("v", "disperse 3 redundancy 1", None,
                [disk.brick("a"), cluster.Brick(pool[0], small + "/b"), disk.brick("c")])
    first, second = pool.mount("v").dir, pool.mount("v").dir

    def is_healed():
        pool[0].try_gluster("volume", "heal", "v")
        return pool[0].gluster("volume", "heal", "v", "info").count("entries: 0") == 3

    with test.step("it does not fit", limit=120):
        os.mkdir(first + "/dir")
        write(first + "/file", b"old")
        for name in "/dir", "/file":
            os.setxattr(first + name, "user.large", bytes(2000))
        for name in "/dir/new", "/file":
            write(second + name, b"new")
            test.equal(read(first + name), b"new", name)
    with test.step("it is removed", limit=120):
        for name in "/dir", "/file":
            test.equal(os.getxattr(second + name, "user.large"), bytes(2000), "the xattr")
            os.removexattr(second + name, "user.large")
        test.await_true(lambda: is_healed() and os.path.exists(small + "/b/dir/new"),
                        "the brick is healed", pause_s=1)


if __name__ == "__main__":
    harness.main(main, __doc__)
