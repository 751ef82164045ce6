#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change that is interrupted or fails gets no rot signed, and is not taken for rot."""
import errno
import glob
import os
import struct

import rot
from rot import BLOCK, flip, read, write
from two_faults import brick_on, filled, small_disk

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


def announce(brick, name, first, end):
    token, = struct.unpack(">Q", read(table_of(brick, name), 0, 8))
    set_pending(brick, name, (first << 33 | end << 1) ^ token & ~1)


def forget_size(path):
    os.setxattr(path, rot.ANCHOR, os.getxattr(path, rot.ANCHOR)[:24])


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
    files = volume.put(**dict.fromkeys(["uncut", "cut", "punched", "flipped"], BLOCKS * BLOCK))
    volume.gluster("stop")
    for name in files:
        flip(f"{brick.dir}/{name}", 9)
    for name in "uncut", "cut":
        announce(brick, name, 2, TO_THE_END)
        forget_size(f"{brick.dir}/{name}")
    announce(brick, "punched", 2, 70)
    set_pending(brick, "flipped", 16)
    flip(brick.dir + "/uncut", 5 * BLOCK)
    os.truncate(brick.dir + "/cut", 2 * BLOCK)
    rot.punch(brick.dir + "/punched", 2 * BLOCK, 3 * BLOCK + 8192)
    flip(brick.dir + "/punched", 70 * BLOCK)
    resume(volume)
    test.equal({name: describe_blocks(f"{volume.root}/{name}", o=data)
                for name, data in files.items()},
               {"uncut": "EooooE" + "o" * 74, "cut": "Eo", "flipped": "E" + "o" * 79,
                "punched": "Eo0000" + "o" * 64 + "E" + "o" * 9}, "the blocks")
    volume.delete()


def a_read_only_disk_shows_an_interrupted_removal(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("frozen")
    volume = rot.Volume(clinic, "frozen", "distribute 1", {"storage.health-check-interval": "0"},
                        [brick]).enable()
    files = volume.put(cut=BLOCKS * BLOCK, punched=BLOCKS * BLOCK)
    volume.gluster("stop")
    announce(brick, "cut", 2, TO_THE_END)
    forget_size(brick.dir + "/cut")
    os.truncate(brick.dir + "/cut", 2 * BLOCK)
    announce(brick, "punched", 2, 70)
    rot.punch(brick.dir + "/punched", 2 * BLOCK, 3 * BLOCK)
    test.run(["mount", "-o", "remount,ro", disk.dir])
    volume.gluster("start")
    volume.remount()
    test.equal({name: describe_blocks(f"{volume.root}/{name}", o=data)
                for name, data in files.items()}, {"cut": "oo", "punched": "oo000" + "o" * 75},
               "the blocks")
    test.run(["mount", "-o", "remount,rw", disk.dir])
    volume.delete()


def a_zero_fill_that_runs_out_of_room_is_no_damage(test, clinic):
    """ext4 stops inside a block."""
    volume = rot.Volume(clinic, "tight", "distribute 1",
                        bricks=[brick_on(clinic, "ext4", "100M")]).enable()
    path, blocks = volume.root + "/file", 1200
    with open(path, "wb", buffering=0) as file:
        for block in range(1, blocks):
            os.pwrite(file.fileno(), b"x" * 8192, block * BLOCK - 4096)
    volume.await_signed()
    test.equal(test.run(["fallocate", "-z", "-l", str(blocks * BLOCK), path], ok=None).status, 1,
               "the zero-fill")
    volume.remount()
    test.check("E" not in describe_blocks(volume.root + "/file"), "all blocks can be read")
    volume.delete()


def a_failed_change_leaves_a_bad_block_repairable(test, clinic):
    disk = small_disk(clinic)
    bricks = [disk.brick("rotten"), *clinic.pool.new_bricks(2)]
    volume = rot.Volume(clinic, "kept", "replica 3 arbiter 1",
                        {"performance.write-behind": "off", "storage.reserve": "10"},
                        bricks).enable()
    files = volume.put(zeroed=8 * BLOCK, written=3 * BLOCK)
    clinics.unplug_disk(bricks[1])
    for name, data in files.items():
        write(f"{volume.root}/{name}", data[-9:], len(data) - 9)
        flip(f"{bricks[0].dir}/{name}", BLOCK)
    with filled(test, disk, 8 << 20):
        volume.await_true(lambda: harness.errno_of(rot.append, volume.root + "/new"), "it is full")
        test.equal([test.run(["fallocate", "-z", "-l", str(4 * BLOCK), volume.root + "/zeroed"],
                             ok=None).status,
                    harness.errno_of(write, volume.root + "/written", bytes(4 * BLOCK))],
                   [1, errno.EIO], "the changes")
    volume.bring_back(bricks[1])
    volume.end_with(files)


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
        a_read_only_disk_shows_an_interrupted_removal,
        a_zero_fill_that_runs_out_of_room_is_no_damage,
        a_failed_change_leaves_a_bad_block_repairable,
        a_removal_keeps_the_other_checksums, tables_that_name_a_run_still_open]), __doc__,
                 clinics.add_arguments)
