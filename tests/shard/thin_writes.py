#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Writes into the holes of an image run in parallel, and its disk usage stays exact."""
import glob
import os
import pathlib
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE + "/../lib", HERE + "/../writes"]
import cluster
import harness
import healing
import power
from fast_paths import IMAGES, MIB, brick_counter

BLOCK, BLOCKS, GROUP = 4 * MIB, 6, 4711
MEMBER = ["setpriv", "--reuid=4712", "--regid=4712", f"--groups={GROUP}"]
LAYOUTS = {"replicas": ("replica 3", 1), "arbiter": ("replica 3 arbiter 1", 1),
           "fragments": ("disperse 3 redundancy 1", 2)}


def fill_holes(test, image, seed):
    """Writes a quarter of the image as a member of its group, and reads that back."""
    test.run([*MEMBER, "fio", "--name=guest", f"--filename={image}", f"--size={BLOCKS * BLOCK}",
              f"--number_ios={BLOCKS * BLOCK // 4 // 8192}", "--rw=randwrite", "--bs=8k",
              "--iodepth=32", "--direct=1", "--ioengine=libaio", "--verify=crc32c",
              "--verify_state_save=0", f"--randseed={seed}", "--fallocate=none", "--end_fsync=1"],
             limit=300, cwd="/")


def check_usage(test, volume, fragments, when):
    root = volume.bricks[0].dir
    stored = fragments * sum(os.stat(path).st_blocks
                             for path in [root + "/image", *glob.glob(root + "/.shard/*")])
    counted = os.stat(volume.dir + "/image").st_blocks
    # No write reports the page of a block's xattrs, nor those that writeback adds for its extents.
    test.check(0 <= stored - counted <= 24 * fragments * BLOCKS,
               f"{when}, du has {counted} of {stored} sectors")


def check_layout(test, pool, name):
    layout, fragments = LAYOUTS[name]
    volume = healing.Replicas(pool, name, layout, IMAGES)
    image = volume.dir + "/image"
    with open(image, "wb") as file:
        file.truncate(BLOCKS * BLOCK)
    os.chown(image, 0, GROUP)
    os.chmod(image, 0o660)
    fill_holes(test, image, 1)
    test.equal([os.stat(path).st_size for path in glob.glob(volume.bricks[0].dir + "/.shard/*")],
               [BLOCK // fragments] * (BLOCKS - 1), "the lengths of the new blocks")
    test.check(brick_counter(test, volume, "parallel_sparse_writes") > 0, "parallel writes")
    check_usage(test, volume, fragments, "after the first writes")
    test.run(["fallocate", "--punch-hole", f"--offset={BLOCK // 2}", f"--length={3 * BLOCK}",
              image])
    fill_holes(test, image, 2)
    check_usage(test, volume, fragments, "after a discard and more writes")
    expected = pathlib.Path(image).read_bytes()
    volume.mounts.append(pool.mount(name, "genuine"))
    test.check(pathlib.Path(volume.mounts[-1].dir, "image").read_bytes() == expected,
               "GlusterFS reads the same")
    volume.await_healed()
    volume.stop()


def check_growth_on_xfs(test, pool):
    """XFS allocates beyond the end of a growing file, and frees that by itself."""
    disk = power.Disk(pool[0], 320)
    pool.create("xfs", "distribute 1",
                {"features.shard": "on", "features.shard-block-size": "64GB"}, [disk.brick("xfs")])
    mount = pool.mount("xfs")
    image = mount.dir + "/image"
    test.run(["truncate", "-s", "100M", image])
    for at in 100, 200:
        test.run(["dd", "if=/dev/zero", f"of={image}", "bs=1M", "count=9", f"seek={at}",
                  "conv=notrunc,fsync"])
    mount.umount()
    pool[0].gluster("volume", "stop", "xfs")
    disk.remount()
    stored = os.stat(disk.dir + "/xfs/image").st_blocks
    pool[0].gluster("volume", "start", "xfs")
    mount = pool.mount("xfs")
    counted = os.stat(mount.dir + "/image").st_blocks
    test.check(abs(stored - counted) <= 24, f"du has {counted} of {stored} sectors")
    mount.umount()
    pool[0].gluster("volume", "stop", "xfs")


def check_block_sizes(test, pool):
    key = "features.shard-block-size"
    for name, layout, options, expected in (
            ("full", "replica 3", {}, "64GB"),
            ("chosen", "replica 3", {key: "4MB"}, "4MB"),
            ("sharded", "replica 3", {"features.shard": "on"}, "64MB"),
            ("judged", "replica 3 arbiter 1", {}, "64MB"),
            ("coded", "disperse 3 redundancy 1", {}, "64MB")):
        pool.create(name, layout, options)
        pool[0].gluster("volume", "set", name, "group", "virt")
        test.check(expected in pool[0].gluster("volume", "get", name, key).split(),
                   f"volume {name} has blocks of {expected}")
        pool[0].gluster("volume", "stop", name)


def sized_bricks(test, pool, name, sizes):
    """Each on a disk of its own, which holds next to nothing."""
    bricks = []
    for number, size in enumerate(sizes):
        disk = f"{pool[number % 3].dir}/{name}{number}"
        test.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={size}", "disk", disk])
        bricks.append(cluster.Brick(pool[number % 3], disk + "/brick"))
    return bricks


def check_blocks_of_several_sets(test, pool):
    def block_size(name):
        return pool[0].gluster("volume", "get", name, "features.shard-block-size").split()[-1]

    for name, smallest, expected in (("tiny", "800m", "64MB"), ("short", "1023g", "32GB"),
                                     ("large", "1t", "64GB")):
        bricks = sized_bricks(test, pool, name, ["2t"] * 4 + [smallest, "2t"])
        pool[0].gluster("volume", "create", name, "replica", "3", *(one.name for one in bricks))
        pool[0].gluster("volume", "set", name, "group", "virt")
        test.equal(block_size(name), expected, f"the blocks for a brick of {smallest}")
    bricks = [one.name for one in sized_bricks(test, pool, "grown", ["100g"] * 6)]
    pool[0].gluster("volume", "create", "grown", "replica", "3", *bricks[:3])
    pool[0].gluster("volume", "set", "grown", "group", "virt")
    test.equal(block_size("grown"), "64GB", "the blocks of one set")
    test.check("is now 4GB" in pool[0].gluster("volume", "add-brick", "grown", *bricks[3:]),
               "add-brick says that it has changed them")
    test.equal(block_size("grown"), "4GB", "the blocks of two sets")


def main(test):
    pool = cluster.Cluster(test)
    with test.step("the blocks that group virt chooses", 600):
        check_block_sizes(test, pool)
        check_blocks_of_several_sets(test, pool)
    with test.step("an image that grows on XFS", 600):
        check_growth_on_xfs(test, pool)
    for name in LAYOUTS:
        with test.step(name, 600):
            check_layout(test, pool, name)


if __name__ == "__main__":
    harness.main(main, __doc__)
