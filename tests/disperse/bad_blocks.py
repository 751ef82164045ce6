#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Changes to signed fragments, and to those with rotten blocks."""
import errno
import os
import re
import sys

import support
from support import LIMIT_S, MIB

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "bitrot"))
import cluster  # isort: skip
import harness
import rot

BLOCK = 2 * rot.BLOCK       # the bytes of a file in one block of each fragment


def signed_file(volume, name, size, *damage):
    """damage: pairs of a brick and a block."""
    data = bytearray(volume.test.random.randbytes(size))
    rot.write(f"{volume.dir}/{name}", data)
    volume.await_healed()
    volume.await_true(
        lambda: not re.search("Signing:|Note:", volume.command("bitrot", "scrub", "status")),
        "all is signed")
    for index, block in damage:
        rot.flip(f"{volume.bricks[index].dir}/{name}", block * rot.BLOCK + 7)
    return f"{volume.dir}/{name}", data


def scrub(volume):
    """reset-brick refuses to take a set's last redundancy without it."""
    volume.command("bitrot", "scrub", "ondemand")
    volume.await_true(lambda: "(Idle)" in volume.command("bitrot", "scrub", "status"),
                      "the scrub ends")


def overwrite(volume, path, data, offset, size):
    data[offset:offset + size] = volume.test.random.randbytes(size)
    rot.write(path, data[offset:offset + size], offset)


def a_hole_is_punched_across_blocks(volume):
    path, data = signed_file(volume, "punched", 6 * MIB)
    before = [brick.server.pids(brick.dir) for brick in volume.bricks]
    volume.test.run(["fallocate", "--punch-hole", "--offset=4096", f"--length={4 * MIB}", path])
    data[4096:4096 + 4 * MIB] = bytes(4 * MIB)
    volume.test.check(rot.read(path) == data, "the file has the hole")
    volume.test.equal([brick.server.pids(brick.dir) for brick in volume.bricks], before,
                      "no brick has died")


def a_bad_block_leaves_its_fragment_current(volume):
    for size in BLOCK, 1024:
        path, data = signed_file(volume, f"two-{size}", 8 * BLOCK, (0, 0), (1, 5))
        overwrite(volume, path, data, 0, size)
        volume.await_healed()
        volume.test.check(rot.read(path) == data, f"after {size} bytes over one of two bad blocks")
        os.unlink(path)


def a_stale_fragment_supplies_a_block_that_has_not_changed(volume):
    path, data = signed_file(volume, "salvaged", 8 * BLOCK)
    scrub(volume)
    with volume.without([0]):
        overwrite(volume, path, data, 0, BLOCK)
        rot.flip(volume.bricks[1].dir + "/salvaged", 5 * rot.BLOCK)
    volume.await_healed()
    scrub(volume)
    volume.await_true(lambda: "salvaged" not in volume.command("bitrot", "scrub", "status"),
                      "the block is repaired")
    with volume.without([2]):
        volume.test.check(rot.read(path) == data, "the stale brick and the rotten one are whole")
    os.unlink(path)


def a_stale_fragment_supplies_no_block_that_has_changed(volume):
    path, data = signed_file(volume, "changed", 2 * BLOCK)
    scrub(volume)
    stale = rot.read(volume.bricks[0].dir + "/changed")
    with volume.without([0]):
        overwrite(volume, path, data, 0, BLOCK)
        volume.await_true(lambda: "Signing:" not in volume.command("bitrot", "scrub", "status"),
                          "the new block is signed")
        rot.flip(volume.bricks[1].dir + "/changed", 0)
    for _ in range(2):
        volume.command("heal")
        volume.await_true(lambda: "I/O error" in volume.command("heal", "progress"), "it is stuck")
    volume.test.equal(harness.errno_of(rot.read, path, 0, BLOCK), errno.EIO, "the lost block")
    volume.test.check(rot.read(volume.bricks[0].dir + "/changed") == stale,
                      "self-heal has not emptied the stale fragment")
    os.unlink(path)


def a_fragment_that_the_disk_has_cut_is_repaired(volume):
    path, data = signed_file(volume, "cut", 4 * BLOCK + 5000)
    fragment = volume.bricks[0].dir + "/cut"
    whole = rot.read(fragment)
    os.truncate(fragment, rot.BLOCK)
    volume.command("bitrot", "scrub", "ondemand")
    volume.await_true(lambda: rot.read(fragment) == whole, "the fragment is whole again")
    volume.test.check(rot.read(path) == data, "the file")
    os.unlink(path)


def lost_blocks_are_overwritten(volume):
    path, data = signed_file(volume, "lost", 3 * BLOCK + 777, (0, 1), (1, 1), (1, 3), (2, 3))
    overwrite(volume, path, data, BLOCK + 1024, 1024)
    volume.test.equal(harness.errno_of(rot.read, path, BLOCK, BLOCK), errno.EIO, "a lost block")
    overwrite(volume, path, data, 0, len(data))
    volume.test.check(rot.read(path) == data, "the file is good once all of it is new")


def a_rollback_restores_no_rot(volume):
    volume.command("heal", "disable")
    path, data = signed_file(volume, "undone", 2 * BLOCK, (0, 0))
    lost, _ = signed_file(volume, "gone", 2 * BLOCK, (0, 0), (1, 0))
    with support.filled(volume.bricks[1:]):
        volume.test.equal([harness.errno_of(rot.write, target, b"x" * BLOCK)
                           for target in (path, lost)], [errno.ENOSPC] * 2,
                          "writes that only a rotten brick takes")
    volume.test.check(rot.read(path) == data, "it has changed nothing")
    volume.test.equal(harness.errno_of(rot.read, lost), errno.EIO, "the lost block")
    new, = volume.pool.new_bricks(1)
    volume.refuses(f"replace-brick {volume.bricks[2].name} {new.name} commit force", "bad blocks")
    os.unlink(lost)
    volume.command("heal", "enable")
    volume.await_true(lambda: "undone" not in volume.command("bitrot", "scrub", "status"),
                      "the block is repaired")
    volume.await_healed()
    scrub(volume)  # a full brick could not store what it had found
    with volume.without([2]):
        volume.test.check(rot.read(path) == data, "the first two bricks have the data")


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        bricks = [support.small_brick(pool[index], index, 32 * MIB) for index in range(3)]
        volume = support.Dispersed(pool, "v", 2, 1, {"storage.reserve": "0",
                                                     "performance.write-behind": "off"},
                                   bricks=bricks)
        volume.mounts.append(pool.mount("v", args=rot.UNCACHED))
        volume.dir = volume.mounts[-1].dir
        for words in ["enable"], ["signing-time", "1"]:
            volume.command("bitrot", *words)
    for case in (a_hole_is_punched_across_blocks, a_bad_block_leaves_its_fragment_current,
                 a_stale_fragment_supplies_a_block_that_has_not_changed,
                 a_stale_fragment_supplies_no_block_that_has_changed,
                 a_fragment_that_the_disk_has_cut_is_repaired,
                 lost_blocks_are_overwritten, a_rollback_restores_no_rot):
        with test.step(case.__name__.replace("_", " "), LIMIT_S):
            case(volume)


if __name__ == "__main__":
    harness.main(run, __doc__)
