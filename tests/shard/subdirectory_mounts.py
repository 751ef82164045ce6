#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mounts of subdirectories and of the whole volume share one directory of blocks."""
import glob
import os
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing


def handle_of(path):
    gfid = str(uuid.UUID(bytes=os.getxattr(path, "trusted.gfid")))
    return f"{gfid[:2]}/{gfid[2:4]}/{gfid}"


def move_blocks(brick, folder):
    handle = f"{brick}/.glusterfs/{handle_of(brick + '/.shard')}"
    os.rename(brick + "/.shard", brick + folder + "/.shard")
    os.unlink(handle)
    os.symlink(f"../../{handle_of(brick + folder)}/.shard", handle)


def main(test):
    pool, data = cluster.Cluster(test, 1), test.random.randbytes(9 << 20)
    bricks = pool.create("v", "distribute 2", {"features.shard-block-size": "4MB"}).bricks
    whole = pool.mount("v")
    os.mkdir(whole.dir + "/app")
    whole.umount()
    pool[0].gluster("volume", "set", "v", "features.shard", "on")
    part = pool.mount("v", args=["--subdir-mount=/app"])

    def blocks(folder):
        return sum(len(glob.glob(f"{brick.dir}{folder}/.shard/*")) for brick in bricks)

    def check_files(*names):
        for root in (part.dir, whole.dir + "/app"):
            for name in names:
                test.check(healing.read(f"{root}/{name}") == data, f"{root}/{name} is whole")

    with test.step("files stay unsharded until /.shard exists", 120):
        healing.write(part.dir + "/early", data)
        test.equal((blocks(""), blocks("/app")), (0, 0), "blocks")
    with test.step("each mount reads the other's blocks", 120):
        healing.write(whole.mount().dir + "/app/theirs", data)
        healing.write(part.dir + "/ours", data)
        test.equal((blocks(""), blocks("/app")), (4, 0), "blocks")
        check_files("early", "theirs", "ours")
    with test.step("blocks that an older mount has put into its subdirectory", 120):
        pool[0].gluster("volume", "stop", "v")
        for brick in bricks:
            move_blocks(brick.dir, "/app")
        pool[0].gluster("volume", "start", "v")
        part.remount()
        whole.remount()
        check_files("theirs", "ours")
        test.equal(sorted(os.listdir(whole.dir + "/app")), ["early", "ours", "theirs"], "names")
        healing.write(whole.dir + "/outside", data)
        test.run(["rm", "-rf", whole.dir + "/app"], ok=(1,))
        test.check(healing.read(whole.remount().dir + "/outside") == data, "rm -r spares them")


harness.main(main, __doc__)
