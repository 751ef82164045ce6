#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A disk that fails in another way than with wrong bytes costs no block that is still good."""
import errno
import os

import rot
from rot import BLOCK, flip, read, write
from two_faults import SIZE, outcome_of, small_disk

import clinic as clinics
import harness

UNREADABLE = "user.unreadable"


def a_passing_read_error_costs_no_block(test, clinic):
    server = clinic.here
    server.glusterd.stop()
    server.glusterd.env["LD_PRELOAD"] = test.tool("failing-read.so")
    server.start()
    clinic.await_healthy()
    brick = small_disk(clinic).brick("flaky")
    volume = rot.Volume(clinic, "flaky", "distribute 1", {"performance.write-behind": "off"},
                        [brick]).enable()
    files = volume.put(large=SIZE, small=900)
    for name, data in files.items():
        path = f"{volume.root}/{name}"
        os.setxattr(f"{brick.dir}/{name}", UNREADABLE, b"")
        volume.scrub()
        test.equal(volume.count("Error count"), 1, f"{name} is listed")
        for change in lambda path: write(path, b"new", 9), lambda path: os.truncate(path, 500):
            data = outcome_of(data, change, path)
        os.removexattr(f"{brick.dir}/{name}", UNREADABLE)
        test.check(not harness.errno_of(read, path) and read(path) == data, f"{name} is back")
        volume.await_repaired()
    os.setxattr(brick.dir + "/large", UNREADABLE, b"")
    write(volume.root + "/large", b"w" * BLOCK)
    os.removexattr(brick.dir + "/large", UNREADABLE)
    test.check(read(volume.root + "/large", 0, BLOCK) == b"w" * BLOCK, "a whole block is taken")
    volume.delete()


def space_past_the_end_is_no_bad_block(test, clinic):
    """After these steps, XFS of some kernels fails a direct read of the whole last block."""
    volume = rot.Volume(clinic, "reserved", "distribute 1", {"performance.write-behind": "off"},
                        [small_disk(clinic).brick("reserved")]).enable()
    volume.put(file=148154)
    with open(volume.root + "/file", "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"w" * BLOCK, 70078)
        os.posix_fallocate(file.fileno(), 122722, BLOCK)
        volume.await_signed()
        volume.scrub()
        test.equal(volume.count("Error count"), 0, "damaged files")
    volume.delete()


def a_read_only_disk_is_read_and_checked(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("rescued")
    volume = rot.Volume(clinic, "rescued", "distribute 1", bricks=[brick]).enable()
    files = volume.put(large=SIZE, small=900, rotten=SIZE, written=SIZE, grown=BLOCK)
    os.truncate(brick.dir + "/grown", SIZE)
    del files["grown"]
    volume.gluster("bitrot", "signing-time", "600")
    write(volume.root + "/written", b"new")
    files["written"] = b"new" + files["written"][3:]
    flip(brick.dir + "/rotten", 9)
    del files["rotten"]
    volume.gluster("set", "storage.health-check-interval", "0")
    volume.gluster("stop")
    test.run(["mount", "-o", "remount,ro", disk.dir])
    volume.gluster("start")
    volume.remount()
    for name, data in files.items():
        path = f"{volume.root}/{name}"
        test.check(not harness.errno_of(read, path) and read(path) == data, name)
    test.equal(harness.errno_of(read, volume.root + "/rotten", 0, 9), errno.EIO, "the rot")
    with open(volume.root + "/grown", "rb", buffering=0) as grown:
        test.equal(grown.seek(0, os.SEEK_END), BLOCK, "a wrong size")
    test.run(["mount", "-o", "remount,rw", disk.dir])
    for name in "large", "written":
        write(f"{volume.root}/{name}", b"later", BLOCK)
        test.check(read(f"{volume.root}/{name}", BLOCK, 9) ==
                   b"later" + files[name][BLOCK + 5:BLOCK + 9], f"{name} takes writes again")
    volume.delete()


def rot_that_cannot_be_recorded_keeps_the_good_brick(test, clinic):
    disk = small_disk(clinic)
    frozen, good = disk.brick("frozen"), *clinic.pool.new_bricks(1)
    volume = rot.Volume(clinic, "frozen", "replica 2", {"storage.health-check-interval": "0"},
                        [frozen, good]).enable()
    files = volume.put(file=SIZE)
    flip(frozen.dir + "/file", BLOCK)
    volume.gluster("stop")
    test.run(["mount", "-o", "remount,ro", disk.dir])
    volume.gluster("start")
    volume.scrub()
    test.equal(volume.count("Error count"), 1, "damaged files")
    result = clinic.here.try_gluster("volume", "remove-brick", "frozen", "replica", "1", good.name,
                                     "force")
    test.check(result.status != 0 and "bad blocks" in result.text, result.text)
    test.run(["mount", "-o", "remount,rw", disk.dir])
    volume.await_true(lambda: read(frozen.dir + "/file") == files["file"], "it is repaired")
    volume.remount()
    volume.end_with(files)


def a_refused_cut_leaves_a_sharded_file_writable(test, clinic):
    volume = rot.Volume(clinic, "sharded", "distribute 1", {
        "features.shard": "on", "performance.write-behind": "off"}).enable()
    data, path = volume.put(file=SIZE)["file"], volume.root + "/file"
    flip(volume.bricks[0].dir + "/file", 2 * BLOCK)
    test.equal(harness.errno_of(os.truncate, path, 2 * BLOCK + 9), errno.EIO, "the cut")
    write(path, b"n" * BLOCK, 2 * BLOCK)
    volume.end_with({"file": data[:2 * BLOCK] + b"n" * BLOCK + data[3 * BLOCK:]})


def a_block_among_lost_ones_is_repaired(test, clinic):
    volume = rot.Volume(clinic, "mostly", "replica 2").enable()
    lost = 12
    data = volume.put(file=(lost + 1) * BLOCK)["file"]
    volume.gluster("heal", "disable")
    for brick in volume.bricks:
        for block in range(lost):
            flip(brick.dir + "/file", block * BLOCK)
    copy = volume.bricks[0].dir + "/file"
    flip(copy, lost * BLOCK)
    volume.scrub()
    volume.gluster("heal", "enable")
    volume.await_true(lambda: volume.gluster("heal") and  # a sweep picks it one time in three
                      read(copy, lost * BLOCK) == data[lost * BLOCK:], "the last block")
    os.unlink(volume.root + "/file")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_read_only_disk_is_read_and_checked, a_block_among_lost_ones_is_repaired,
        rot_that_cannot_be_recorded_keeps_the_good_brick,
        a_refused_cut_leaves_a_sharded_file_writable, space_past_the_end_is_no_bad_block,
        a_passing_read_error_costs_no_block]), __doc__, clinics.add_arguments)
