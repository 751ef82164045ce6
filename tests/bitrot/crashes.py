#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change that is interrupted or fails gets no rot signed, and is not taken for rot."""
import errno
import glob
import os

import rot
from rot import BLOCK, flip, read, write
from two_faults import brick_on, filled, small_disk

import clinic as clinics
import harness
import power

BLOCKS = 80


def table_of(brick, name):
    gfid = os.getxattr(f"{brick.dir}/{name}", "trusted.gfid").hex()
    table, = glob.glob(f"{brick.dir}/.glusterfs/mortar/bitrot.*/??/{gfid[:8]}-*")
    return table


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


def a_power_cut_neither_invents_nor_hides_damage(test, clinic):
    """Without another copy, only damage that is unknown and in a file being written is lost."""
    disk = small_disk(clinic)
    brick = disk.brick("cut")
    volume = rot.Volume(clinic, "cut", "distribute 1", {"performance.write-behind": "off"},
                        [brick]).enable()
    files = volume.put(image=4 * BLOCK, small=BLOCK, idle=2 * BLOCK)
    volume.gluster("bitrot", "signing-time", "600")
    for name, block in ("image", 3), ("idle", 1):
        flip(f"{brick.dir}/{name}", block * BLOCK + 9)
    test.equal(harness.errno_of(read, volume.root + "/image"), errno.EIO, "known damage")
    test.run(["sync", "-f", disk.dir])
    new = b"n" * 4 * BLOCK
    write(volume.root + "/image", new[:BLOCK])  # its checksums are not synced with it
    for name, block in ("image", 1), ("small", 0):
        with open(f"{volume.root}/{name}", "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), new[:BLOCK], block * BLOCK)
    disk.shut_down(commits_journal=True)
    brick.kill()
    disk.remount()
    volume.gluster("bitrot", "signing-time", "1")
    resume(volume)
    found = {name: describe_blocks(f"{volume.root}/{name}", o=data, n=new)
             for name, data in files.items()}
    test.check(found["image"] in ("nooE", "nnoE") and found["small"] in "on", str(found))
    test.equal(found["idle"], "oE", "a file that was not being written")
    volume.delete()


def synced_writes_with_stale_checksums_are_read(test, clinic):
    """All bricks lose power, and one has damage beside the writes."""
    disk = small_disk(clinic)
    for name, layout in ("three", "replica 3"), ("coded", "disperse 3 redundancy 1"):
        bricks = [disk.brick(f"{name}{index}") for index in range(3)]
        volume = rot.Volume(clinic, name, layout, bricks=bricks).enable()
        data = volume.put(file=8 * BLOCK)["file"]
        volume.gluster("bitrot", "signing-time", "600")
        volume.gluster("heal", "disable")
        flip(bricks[0].dir + "/file", 3 * BLOCK)
        test.run(["sync", "-f", disk.dir])
        write(volume.root + "/file", b"n" * 2 * BLOCK, 9)
        files = {"file": data[:9] + b"n" * 2 * BLOCK + data[2 * BLOCK + 9:]}
        volume.mount.umount()
        power.cut([disk], [disk])
        power.restore([disk])
        volume.mount.mount()
        volume.await_true(lambda: rot.contents_or_errno(volume.root + "/file") == files["file"],
                          "it is read before any repair")
        test.equal(volume.count("Error count"), 3, "bricks with stale checksums")
        test.check("BITROT_DAMAGE" not in clinics.codes_of(clinic.report()), "doubt is no damage")
        volume.gluster("heal", "enable")
        volume.end_with(files)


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
                   [1, errno.ENOSPC], "the changes")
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


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_power_cut_neither_invents_nor_hides_damage, synced_writes_with_stale_checksums_are_read,
        a_zero_fill_that_runs_out_of_room_is_no_damage,
        a_failed_change_leaves_a_bad_block_repairable, a_removal_keeps_the_other_checksums,
    ]), __doc__, clinics.add_arguments)
