#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A copy that is wrong but matches its own checksums loses to the others."""
import glob
import os
import shutil
import struct
import uuid

import rot
from rot import ANCHOR, BLOCK, PAGE, flip, read, write

import clinic as clinics
import harness

FAR = 300 << 20     # beyond the digests of one request


def copy_of(brick, name):
    """A function that puts the file and its checksums back as they are now."""
    path = f"{brick.dir}/{name}"
    gfid = uuid.UUID(bytes=os.getxattr(path, "trusted.gfid"))
    tables = glob.glob(f"{brick.dir}/.glusterfs/mortar/bitrot.*/*/{gfid}.4k")
    contents, anchor = {one: read(one) for one in (path, *tables)}, os.getxattr(path, ANCHOR)

    def put_back():
        for one, data in contents.items():
            write(one, data)
        os.setxattr(path, ANCHOR, anchor)
    return put_back


def await_compared(volume):
    def is_comparing(brick):
        return any(struct.unpack(">Q", read(progress, 112, 8))[0] for progress in
                   glob.glob(brick.dir + "/.glusterfs/mortar/bitrot.*/progress"))

    volume.await_true(lambda: not any(map(is_comparing, volume.bricks)), "all is compared")


def await_copy(volume, brick, name, data, offset=0):
    volume.await_true(lambda: read(f"{brick.dir}/{name}", offset, len(data)) == data,
                      f"{name} is repaired on {brick.name}")


def lose_writes(volume, losers):
    """Each file's first page is overwritten, but not on that brick. Returns what was written."""
    put_back = [copy_of(brick, name) for name, brick in losers.items()]
    page = volume.random.randbytes(PAGE)
    for name in losers:
        write(f"{volume.root}/{name}", page)
    volume.await_signed()
    volume.gluster("stop")
    for step in put_back:
        step()
    volume.gluster("start")
    volume.remount()
    return page


def a_write_that_is_lost_with_its_sum_is_outvoted(test, clinic):
    volume = rot.Volume(clinic, "r", "replica 3").enable()
    volume.put(small=PAGE, large=3 * BLOCK + 5, untouched=2 * BLOCK)
    losers = {"small": volume.bricks[0], "large": volume.bricks[1]}
    page = lose_writes(volume, losers)
    volume.scrub()
    for name, brick in losers.items():
        await_copy(volume, brick, name, page)
    await_compared(volume)
    test.equal([volume.count("Error count"), volume.count("epaired blocks")], [0, 2],
               "damaged files and repaired blocks")
    volume.delete()


def two_copies_that_differ_are_reported_and_kept(test, clinic):
    volume = rot.Volume(clinic, "a", "replica 3 arbiter 1").enable()
    old = volume.put(file=PAGE)["file"]
    page = lose_writes(volume, {"file": volume.bricks[0]})
    volume.scrub()
    finding = clinic.see("COPIES_DIFFER", "degraded", text="/file")
    volume.scrub()
    await_compared(volume)
    clinic.see("COPIES_DIFFER", "degraded", text="/file")
    test.equal([read(brick.dir + "/file") for brick in volume.bricks[:2]], [old, page], "both")
    write(volume.root + "/file", page)
    volume.await_signed()
    clinic.cure(finding)
    volume.delete()


def damage_from_before_the_conversion_is_outvoted(test, clinic):
    for name, kind, share in ("c", "replica 3", 1), ("d", "disperse 6 redundancy 2", 4):
        volume = rot.Volume(clinic, name, kind)
        volume.gluster("bitrot", "disable")
        write(volume.root + "/file", volume.random.randbytes(4 * PAGE))
        write(volume.root + "/file", volume.random.randbytes(8 * PAGE + 9), FAR)
        victims = [(brick, offset, read(brick.dir + "/file", offset, PAGE))
                   for brick, offset in zip(volume.bricks, (0, FAR // share + PAGE))]
        volume.remount()
        for brick, offset, _ in victims:
            flip(brick.dir + "/file", offset + 7)
        volume.enable()
        for brick, offset, data in victims:
            await_copy(volume, brick, "file", data, offset)
        await_compared(volume)
        test.equal(volume.count("epaired blocks"), 2, "repaired blocks")
        volume.delete()


def a_copied_brick_gets_checksums_again(test, clinic):
    volume = rot.Volume(clinic, "m", "disperse 6 redundancy 2").enable()
    files = volume.put(small=5000, large=9 * BLOCK)
    brick = volume.bricks[1]
    fragments = {name: read(f"{brick.dir}/{name}") for name in files}
    volume.gluster("stop")
    test.run(["cp", "-a", brick.dir, brick.dir + ".copy"])
    shutil.rmtree(brick.dir)
    os.rename(brick.dir + ".copy", brick.dir)
    for name in files:
        flip(f"{brick.dir}/{name}", 3)
    volume.gluster("heal", "accept-brick", brick.name)
    volume.gluster("start")
    volume.remount()
    for name, data in fragments.items():
        await_copy(volume, brick, name, data)
    volume.await_signed()
    flip(brick.dir + "/large", BLOCK)
    volume.scrub()
    await_copy(volume, brick, "large", fragments["large"])
    volume.end_with(files)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_write_that_is_lost_with_its_sum_is_outvoted, two_copies_that_differ_are_reported_and_kept,
        damage_from_before_the_conversion_is_outvoted, a_copied_brick_gets_checksums_again,
    ]), __doc__, clinics.add_arguments)
