#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks without a free block, not even for their undo logs: changes fail with ENOSPC, files stay
readable, and truncating or deleting one frees its space."""
import errno
import os

import support
from support import LIMIT_S, MIB, filled

import cluster  # isort: skip
import harness
import healing
import power

BLOCK = 128 * 1024


def write_synced(path, data, offset):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        while data:
            done = os.pwrite(fd, data, offset)
            data, offset = data[done:], offset + done
        os.fsync(fd)
    finally:
        os.close(fd)


def check_reads(volume, name, data, what):
    for mount in volume.mounts:
        volume.test.check(healing.read(f"{mount.dir}/{name}") == data, what)


def a_file_fills_the_volume(volume, free):
    test, path = volume.test, volume.dir + "/large"
    block, blocks = test.random.randbytes(BLOCK), 0
    with open(path, "wb", buffering=0) as file:
        while not (error := harness.errno_of(os.pwrite, file.fileno(), block, blocks * BLOCK)):
            blocks += 1
        test.equal(error, errno.ENOSPC, "the write that finds no space")
        os.fsync(file.fileno())
    with filled(volume.bricks):
        check_reads(volume, "large", block * blocks, "all that was acknowledged is read")
        free(path)
    write_synced(volume.dir + "/after", block * 8, 0)
    check_reads(volume, "after", block * 8, "the space is free again")
    volume.await_healed()


def changes_fail_whole(volume, count):
    test, path = volume.test, volume.dir + "/kept"
    data = test.random.randbytes(3 * BLOCK)
    write_synced(path, data, 0)
    volume.await_healed()
    with filled(volume.bricks[:count]):
        for offset in 100, len(data):
            test.equal(harness.errno_of(write_synced, path, b"x" * BLOCK, offset), errno.ENOSPC,
                       f"a write at {offset} with {count} full bricks")
            check_reads(volume, "kept", data, "it has changed nothing")
    volume.check_rebuilt(volume.dir, support.tree(volume.dir), [0, 1])


def an_interrupted_write_is_recovered(volume):
    test, data = volume.test, volume.test.random.randbytes(BLOCK)
    for records in range(29, 33):       # the log ends around the end of a block
        writer = volume.pool.mount(volume.name)
        fd = os.open(f"{writer.dir}/{records}", os.O_WRONLY | os.O_CREAT)
        for offset in range(0, 2048 * records, 2048):
            os.write(fd, data[offset:offset + 2048])
        writer.kill9()
        harness.errno_of(os.close, fd)
        test.run(["umount", "--lazy", writer.dir])
        with filled(volume.bricks):
            check_reads(volume, str(records), data[:2048 * records], "what a dead client wrote")
    volume.await_healed()


def a_full_brick_is_left_behind(volume):
    data = volume.test.random.randbytes(5 * BLOCK)
    with filled(volume.bricks[:2]):
        write_synced(volume.dir + "/kept", data, 0)
        check_reads(volume, "kept", data, "a write with two full bricks")
    volume.check_rebuilt(volume.dir, support.tree(volume.dir), [0, 1])


def full_disks_lose_power(pool):
    """XFS needs free blocks even to set a mark."""
    test, disks = pool.test, [power.Disk(server, 300) for server in pool.servers]
    volume = support.Dispersed(pool, "xfs", 2, 1, {"performance.write-behind": "off"},
                               bricks=[disk.brick("b") for disk in disks])
    data = test.random.randbytes(3 * BLOCK)
    for name in "read", "truncated", "deleted":
        write_synced(f"{volume.dir}/{name}", data, 0)
    volume.await_healed()
    volume.mounts.pop().umount()
    with filled(volume.bricks):
        power.cut(disks, disks)
        power.restore(disks)
        root = volume.mount("ours")
        check_reads(volume, "read", data, "a file is read")
        test.equal(harness.errno_of(os.truncate, root + "/truncated", 0), 0, "one is truncated")
        test.equal(harness.errno_of(os.unlink, root + "/deleted"), 0, "one is deleted")


def run(test):
    pool = cluster.Cluster(test)
    bricks = [support.small_brick(pool[index % 3], index, 16 * MIB) for index in range(6)]
    volume = support.Dispersed(pool, "v", 4, 2, {"storage.reserve": "0",
                                                 "performance.write-behind": "off"}, bricks=bricks)
    volume.mount("ours")
    for title, free in ("truncated", lambda path: os.truncate(path, 777)), ("deleted", os.unlink):
        with test.step(f"a file fills the volume and is {title}", LIMIT_S):
            a_file_fills_the_volume(volume, free)
    for count in 3, 6:
        with test.step(f"{count} bricks are full", LIMIT_S):
            changes_fail_whole(volume, count)
    with test.step("a writer dies and the bricks fill up", LIMIT_S):
        an_interrupted_write_is_recovered(volume)
    with test.step("two bricks are full", LIMIT_S):
        a_full_brick_is_left_behind(volume)
    volume.stop()
    with test.step("full XFS disks lose power", LIMIT_S):
        full_disks_lose_power(pool)


if __name__ == "__main__":
    harness.main(run, __doc__)
