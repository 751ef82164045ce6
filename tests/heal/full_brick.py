#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A full brick renames a directory without space for its new handle. Self-heal needs the handle,
so it returns with the space, without a restart."""
import os
import pathlib
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import placing


def main(test):
    pool = cluster.Cluster(test, 1)
    disk = placing.Disk(pool[0], 320, "xfs")
    bricks = [*pool.new_bricks(2), cluster.Brick(pool[0], disk.dir + "/brick")]
    volume = healing.Replicas(pool, "v", "replica 3", {"storage.reserve": "0"}, bricks=bricks)
    old, new = pathlib.Path(volume.dir, "old"), pathlib.Path(volume.dir, "new")
    with test.step("a directory is renamed on a full disk", 120):
        old.mkdir()
        volume.await_healed()
        gfid = str(uuid.UUID(bytes=os.getxattr(bricks[2].dir + "/old", "trusted.gfid")))
        handle = f"{bricks[2].dir}/.glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
        test.run(["sh", "-c", "mkdir full; cd full; cat /dev/zero > data; sync -f .; n=0; "
                  "while ln -s $(seq -s / 200) $((n += 1)); do :; done; "
                  "while ln -s x $((n += 1)); do :; done; "
                  "while head -c 4096 /dev/zero >> data; do :; done"], cwd=disk.dir)
        old.rename(new)
        test.require(not os.path.lexists(handle), "there was no space for the handle")
        test.check(os.path.isdir(volume.mount("ours") + "/new"), "another mount finds it")
    with test.step("space returns", 120):
        test.run(["rm", "-r", disk.dir + "/full"])
        test.run(["sync", "-f", disk.dir])
        test.await_true(lambda: os.path.isdir(volume.mount("ours") + "/new")
                        and os.path.isdir(handle), "a lookup makes the handle", 20, 2)
        new.rmdir()
        volume.check_healed()


if __name__ == "__main__":
    harness.main(main, __doc__)
