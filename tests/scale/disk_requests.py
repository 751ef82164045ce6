#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Small files cost a cold brick few more disk requests than they cost XFS. On a hard disk, that
number is the speed."""
import os
import pathlib
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import loop_mount
import placing

TIMES_XFS = 3


def create(top):
    for number in range(1000):
        path = pathlib.Path(top, str(number // 100), str(number))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"x" * 16384)


def requests(disk):
    """Freezing writes out all that is dirty."""
    with loop_mount.frozen(disk.dir):
        pass
    device = os.stat(disk.dir).st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return sum(int(counters.read_text().split()[index]) for index in (0, 4))


def main(test):
    pool = cluster.Cluster(test, 1)
    bare, disk = (placing.Disk(pool[0], 600, "xfs") for _ in range(2))
    bricks = [cluster.Brick(pool[0], disk.dir + "/brick"), *pool.new_bricks(2)]
    volume = healing.Replicas(pool, "v", "replica 3", bricks=bricks)
    with test.step("the brick has all directories for handles, as a large one has", 600):
        for number in range(1 << 16):
            os.makedirs(f"{bricks[0].dir}/.glusterfs/{number >> 8:02x}/{number & 255:02x}", 0o700,
                        exist_ok=True)
        create(volume.mount("genuine") + "/old")
        create(bare.dir + "/old")
        volume.mounts.pop().umount()

    def restart():
        volume.mounts.pop().umount()
        volume.command("stop")
        for one in bare, disk:
            cluster.unmount_disk(test, one.dir)
            one.mount()
        volume.command("start")
        volume.await_daemon()
        volume.dir = volume.mount("ours")

    def cost(work, top, where):
        before = requests(where)
        work(top)
        volume.await_healed()
        return requests(where) - before

    for name, work in (("create", lambda top: create(top + "/new")),
                       ("list", lambda top: test.run(["ls", "-lR", top + "/new"])),
                       ("list GlusterFS's", lambda top: test.run(["ls", "-lR", top + "/old"])),
                       ("remove", lambda top: test.run(["rm", "-r", top + "/new"], limit=300))):
        with test.step(name, 600):
            restart()
            floor, ours = cost(work, bare.dir, bare), cost(work, volume.dir, disk)
            print(f"# {name}: {ours} requests, XFS {floor}")
            # Bursts sync as they end, so a slower run of creations writes the journal more often.
            check = test.timed if name == "create" else test.check
            check(ours <= TIMES_XFS * floor, f"{ours} requests against XFS's {floor}")


if __name__ == "__main__":
    harness.main(main, __doc__)
