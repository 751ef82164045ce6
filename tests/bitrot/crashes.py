#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change that is interrupted or fails gets no rot signed, and is not taken for rot."""
import errno
import glob
import os
import struct

import rot
from rot import BLOCK, flip, read, write
from two_faults import small_disk

import clinic as clinics
import harness

BLOCKS = 80
TO_THE_END = 0xffffffff


def table_of(brick, name):
    gfid = os.getxattr(f"{brick.dir}/{name}", "trusted.gfid").hex()
    table, = glob.glob(f"{brick.dir}/.glusterfs/mortar/bitrot.*/??/{gfid[:8]}-*")
    return table


def set_pending(brick, name, value):
    write(table_of(brick, name), struct.pack(">Q", value), 8)


def describe_blocks(path, **versions):
    """A letter for each block: the version that it has, 0 for zeros, E for EIO, or ? for none."""
    def letter(offset):
        if harness.errno_of(read, path, offset, BLOCK) == errno.EIO:
            return "E"
        data = read(path, offset, BLOCK)
        known = [key for key, whole in versions.items() if whole[offset:offset + BLOCK] == data]
        return known[0] if known else "?" if any(data) else "0"

    return "".join(letter(offset) for offset in range(0, os.stat(path).st_size, BLOCK))


def resume(volume):
    volume.gluster("start", "force")
    volume.remount()
    volume.await_signed()
    volume.scrub()


def a_power_cut_in_a_write_signs_no_rot(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("cut")
    volume = rot.Volume(clinic, "cut", "distribute 1", {"performance.write-behind": "off"},
                        [brick]).enable()
    files = volume.put(image=4 * BLOCK, small=BLOCK)
    volume.gluster("bitrot", "signing-time", "600")
    for name, block in ("image", 0), ("image", 3), ("small", 0):
        flip(f"{brick.dir}/{name}", block * BLOCK + 9)
    test.run(["sync", "-f", disk.dir])
    new = b"n" * 4 * BLOCK
    for name, block in ("image", 0), ("image", 1), ("small", 0):
        with open(f"{volume.root}/{name}", "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), new[:BLOCK], block * BLOCK)
    disk.shut_down(commits_journal=True)
    brick.kill()
    disk.remount()
    volume.gluster("bitrot", "signing-time", "1")
    resume(volume)
    found = {name: describe_blocks(f"{volume.root}/{name}", o=data, n=new)
             for name, data in files.items()}
    test.check(found["image"] in ("nooE", "nnoE", "EooE", "EnoE"), str(found))
    test.check(found["small"] in "nE", str(found))
    volume.delete()


def an_interrupted_removal_is_finished(test, clinic):
    """The files and tables are as a crash leaves them before, in and after the operation."""
    volume = rot.Volume(clinic, "removed", "distribute 1").enable()
    brick = volume.bricks[0]
    files = volume.put(**dict.fromkeys(["uncut", "cut", "punched"], BLOCKS * BLOCK))
    volume.gluster("stop")
    for name in files:
        copy = f"{brick.dir}/{name}"
        flip(copy, 9)
        set_pending(brick, name, 2 << 33 | (70 if name == "punched" else TO_THE_END) << 1)
        if name != "punched":
            os.setxattr(copy, rot.ANCHOR, os.getxattr(copy, rot.ANCHOR)[:24])
    flip(brick.dir + "/uncut", 5 * BLOCK)
    os.truncate(brick.dir + "/cut", 2 * BLOCK)
    rot.punch(brick.dir + "/punched", 2 * BLOCK, 3 * BLOCK + 8192)
    flip(brick.dir + "/punched", 70 * BLOCK)
    resume(volume)
    test.equal({name: describe_blocks(f"{volume.root}/{name}", o=data)
                for name, data in files.items()},
               {"uncut": "EooooE" + "o" * 74, "cut": "Eo",
                "punched": "Eo0000" + "o" * 64 + "E" + "o" * 9}, "the blocks")
    volume.delete()


def a_removal_keeps_the_other_checksums(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("failed")
    volume = rot.Volume(clinic, "failed", "distribute 1", bricks=[brick]).enable()
    files = volume.put(**dict.fromkeys(["failed", "zeroed", "punched", "cut"], BLOCKS * BLOCK))
    for name in files:
        for block in 0, 20:
            flip(f"{brick.dir}/{name}", block * BLOCK)

    def empty(name, flag):
        return test.run(["fallocate", flag, "-o", str(BLOCK), "-l", str(70 * BLOCK),
                         f"{volume.root}/{name}"], ok=None).status

    test.equal([empty("zeroed", "-z"), empty("punched", "-p")], [0, 0], "with room")
    os.truncate(volume.root + "/cut", 2 * BLOCK)
    volume.gluster("set", "storage.reserve", "99")
    volume.await_true(lambda: harness.errno_of(write, volume.root + "/new", b"x"), "it is full")
    test.equal(empty("failed", "-z"), 1, "without")
    volume.gluster("set", "storage.reserve", "0")
    resume(volume)
    emptied = "E" + "0" * 70 + "o" * 9
    test.equal({name: describe_blocks(f"{volume.root}/{name}", o=data)
                for name, data in files.items()},
               {"failed": "E" + "o" * 19 + "E" + "o" * 59, "zeroed": emptied, "punched": emptied,
                "cut": "Eo"}, "the blocks")
    volume.delete()


def tables_that_name_a_run_still_open(test, clinic):
    """After a crash, such a table may have checksums of data that has been overwritten."""
    volume = rot.Volume(clinic, "earlier", "distribute 1").enable()
    brick = volume.bricks[0]
    files = volume.put(stopped=2 * BLOCK, crashed=2 * BLOCK)
    volume.gluster("stop")
    progress, = glob.glob(brick.dir + "/.glusterfs/mortar/bitrot.*/progress")
    run, = struct.unpack(">Q", read(progress, 0, 8))
    set_pending(brick, "stopped", run)
    set_pending(brick, "crashed", run ^ 2)
    for name in files:
        write(f"{brick.dir}/{name}", b"n" * BLOCK)
    resume(volume)
    test.equal([describe_blocks(f"{volume.root}/{name}", o=data, n=b"n" * BLOCK)
                for name, data in files.items()], ["Eo", "no"], "the blocks")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_power_cut_in_a_write_signs_no_rot, an_interrupted_removal_is_finished,
        a_removal_keeps_the_other_checksums, tables_that_name_a_run_still_open]), __doc__,
                 clinics.add_arguments)
