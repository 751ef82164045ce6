#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An ACL that fills a page works. For a longer one, the mount's log names the ways out."""
import errno
import mmap
import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
from genuine import read

KEY, NO_ID = "system.posix_acl_access", 0xffffffff
ENTRIES_MAX = (mmap.PAGESIZE - 4) // 8


def acl(count):
    users = [(2, 4, 2000 + number) for number in range(count - 4)]
    entries = [(1, 6, NO_ID), *users, (4, 4, NO_ID), (16, 4, NO_ID), (32, 0, NO_ID)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


def story(test):
    pool = cluster.Cluster(test, 1)
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", pool[0].dir])
    brick = pool[0].dir + "/brick"
    os.mkdir(brick)
    for name, count in ("fits", ENTRIES_MAX), ("long", ENTRIES_MAX + 1):
        harness.write_text(f"{brick}/{name}", name)
        os.chown(f"{brick}/{name}", 1000, 1000)
        os.setxattr(f"{brick}/{name}", KEY, acl(count))
    pool[0].gluster("volume", "create", "v", f"{pool[0].name}:{brick}", "force")
    pool[0].gluster("volume", "start", "v")
    mount, without = pool.mount("v"), pool.mount("v", args=["--noacl"])

    test.equal(read(mount.dir + "/fits"), "fits", "a file with the longest ACL")
    test.equal(harness.errno_of(read, mount.dir + "/long"), errno.E2BIG, "one more entry")
    test.await_true(lambda: "a mount with noacl" in read(mount.log), "the log explains it")
    test.equal(read(without.dir + "/long"), "long", "the file through such a mount")
    test.run(["setfattr", "-n", KEY, "-v", "0x" + acl(5).hex(), mount.dir + "/long"])
    test.equal(read(mount.dir + "/long"), "long", "the file with a shorter ACL")


if __name__ == "__main__":
    harness.main(story, __doc__)
