#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change that fails in a bad block, or that passes a damaged end, leaves the file repairable."""
import concurrent.futures
import errno
import glob
import mmap
import os

import rot
from rot import BLOCK, append, flip, read, write

import clinic as clinics
import harness
import nlm

WRITE_THROUGH = {"performance.write-behind": "off"}


def a_stale_replica_takes_no_refused_write(test, clinic):
    volume = rot.Volume(clinic, "stale", "replica 3 arbiter 1", WRITE_THROUGH).enable()
    damaged, stale, _ = volume.bricks
    changes = {"written": lambda path: write(path, b"n" * 4096, BLOCK),
               "first": lambda path: write(path, b"new"),
               "truncated": lambda path: os.truncate(path, BLOCK + 4096)}
    files = volume.put(**dict.fromkeys(changes, 4 * BLOCK))
    volume.gluster("heal", "disable")
    clinics.unplug_disk(stale)
    for name, data in files.items():
        flip(f"{damaged.dir}/{name}", 70000 + BLOCK * (name != "first"))
        write(f"{volume.root}/{name}", b"later", 3 * BLOCK)
        files[name] = data[:3 * BLOCK] + b"later" + data[3 * BLOCK + 5:]
    volume.bring_back(stale)
    volume.await_true(lambda: "Status: Connected" in volume.gluster("heal", "info").split(
        stale.name)[1].split("Brick")[0], "the brick is back")
    volume.remount()
    for name, change in changes.items():
        test.equal(harness.errno_of(change, f"{volume.root}/{name}"), errno.EIO, name)
    volume.gluster("heal", "enable")
    volume.end_with(files)


def the_replica_that_took_a_failed_write_stays_current(test, clinic):
    volume = rot.Volume(clinic, "alone", "replica 3", WRITE_THROUGH).enable()
    data, path = volume.put(file=4 * BLOCK)["file"], volume.root + "/file"
    volume.gluster("heal", "disable")
    for brick, block in zip(volume.bricks, (1, 3, 1)):
        flip(brick.dir + "/file", block * BLOCK + 70000)
    for block in 1, 3:
        test.equal(harness.errno_of(write, path, b"new", block * BLOCK), errno.EIO, "a write")
    volume.gluster("heal", "enable")
    volume.end_with({"file": data[:BLOCK] + b"new" + data[BLOCK + 3:]})


def writes_into_different_bad_blocks_at_once_lose_neither(test, clinic):
    """Each replica refuses one write and applies the other, so only one can stay current."""
    volume = rot.Volume(clinic, "both", "replica 3 arbiter 1", WRITE_THROUGH).enable()
    data, path = volume.put(file=3 * BLOCK + 9000)["file"], volume.root + "/file"
    volume.gluster("heal", "disable")
    offsets = BLOCK, 3 * BLOCK
    for brick, offset in zip(volume.bricks, offsets):
        write(brick.dir + "/file", bytes(9000), offset)
    arbiter = volume.bricks[2]
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    new = mmap.mmap(-1, 4096)
    new.write(b"n" * 4096)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        os.pwrite(fd, new, 0)
        with nlm.stopped(arbiter.server.pids(arbiter.dir)):
            writes = [threads.submit(harness.errno_of, os.pwrite, fd, new, at) for at in offsets]
            test.await_true(lambda: all(
                read(brick.dir + "/file", offset, 1) == b"n"
                for brick, offset in zip(volume.bricks[1::-1], offsets)), "applied", 20)
        test.equal(sorted(one.result() for one in writes), [0, errno.EIO], "the writes")
    os.close(fd)
    for offset in 0, *offsets:
        data = data[:offset] + b"n" * 4096 + data[offset + 4096:]
    volume.gluster("heal", "enable")
    volume.end_with({"file": data})


def two_spoiled_copies_make_one_good_block(test, clinic):
    """The stale replica has got a write that the current one has refused."""
    volume = rot.Volume(clinic, "spliced", "replica 3 arbiter 1", WRITE_THROUGH).enable()
    damaged, stale, _ = volume.bricks
    cases = {"before": ([100], 8192, 4096), "after": ([99000], 0, 65536),
             "around": ([100, 99000], 50001, 700)}
    files = volume.put(**dict.fromkeys(cases, 2 * BLOCK))
    clinics.unplug_disk(stale)
    for name, (flips, offset, size) in cases.items():
        write(f"{volume.root}/{name}", files[name][:9])
        for at in flips:
            flip(f"{damaged.dir}/{name}", BLOCK + at)
        volume.await_true(lambda name=name: harness.errno_of(
            read, f"{volume.root}/{name}", BLOCK, 1), "the damage is noticed")
        copy, = glob.glob(f"{stale.dir}*/{name}")
        write(copy, b"n" * size, BLOCK + offset)
        os.removexattr(copy, rot.ANCHOR)
    volume.bring_back(stale)
    volume.end_with(files)


def a_fragment_that_dies_in_a_refused_write_still_repairs(test, clinic):
    volume = rot.Volume(clinic, "dying", "disperse 3 redundancy 1", WRITE_THROUGH).enable()
    slow, damaged, dying = volume.bricks
    data, path = volume.put(file=8 * BLOCK)["file"], volume.root + "/file"
    flip(damaged.dir + "/file", BLOCK + 70000)
    old = read(dying.dir + "/file", BLOCK, BLOCK)
    with open(path, "r+b", buffering=0) as file, concurrent.futures.ThreadPoolExecutor() as threads:
        pids = slow.server.pids(slow.dir)
        file.write(b"n" * 4096)
        with nlm.stopped(pids):
            refused = threads.submit(harness.errno_of, os.pwrite, file.fileno(), b"n" * 4096,
                                     2 * BLOCK)
            test.await_true(lambda: read(dying.dir + "/file", BLOCK, BLOCK) != old,
                            "one brick has applied the write", 20)
            clinics.unplug_disk(dying)
        test.equal(refused.result(), errno.EIO, "the write")
    write(path, b"n" * 4096)
    volume.bring_back(dying)
    volume.end_with({"file": b"n" * 4096 + data[4096:]})


def a_block_that_is_bad_and_outdated_can_be_overwritten(test, clinic):
    volume = rot.Volume(clinic, "lost", "disperse 3 redundancy 1", WRITE_THROUGH).enable()
    data, path = volume.put(file=6 * BLOCK)["file"], volume.root + "/file"
    clinics.unplug_disk(volume.bricks[2])
    write(path, b"o" * 2 * BLOCK)
    volume.await_true(lambda: "Signing:" not in volume.status(), "the new block is signed")
    flip(volume.bricks[0].dir + "/file", 9)
    volume.bring_back(volume.bricks[2])
    write(path, b"n" * 2 * BLOCK)
    volume.end_with({"file": b"n" * 2 * BLOCK + data[2 * BLOCK:]})


def a_hole_does_not_confirm_a_damaged_size(test, clinic):
    volume = rot.Volume(clinic, "holes", "replica 3 arbiter 1", WRITE_THROUGH).enable()
    sizes = {"grown": 310000, "cut": 290000}
    files = volume.put(**dict.fromkeys(sizes, 300000))
    for name, size in sizes.items():
        os.truncate(f"{volume.bricks[0].dir}/{name}", size)
        for change in lambda path: rot.punch(path, 2 * BLOCK, BLOCK), append:
            change(f"{volume.root}/{name}")
            files[name] = rot.changed(files[name], change)
    volume.await_true(lambda: all(read(f"{volume.bricks[0].dir}/{name}") == data
                                  for name, data in files.items()), "the replica is repaired")
    volume.end_with(files)


def a_stale_brick_confirms_a_sparse_end(test, clinic):
    for name, layout in ("pair", "replica 3 arbiter 1"), ("coded", "disperse 3 redundancy 1"):
        volume = rot.Volume(clinic, name, layout).enable()
        damaged, stale, _ = volume.bricks
        changes = {"cut": -512, "grown": 512, "far": -4 * BLOCK}
        for file in changes:
            write(f"{volume.root}/{file}", b"old")
            os.truncate(f"{volume.root}/{file}", 2000000)
        volume.await_signed()
        clinics.unplug_disk(stale)
        for file, change in changes.items():
            write(f"{volume.root}/{file}", b"new")
            os.truncate(f"{damaged.dir}/{file}", os.stat(f"{damaged.dir}/{file}").st_size + change)
        volume.bring_back(stale)
        volume.scrub()
        volume.end_with(dict.fromkeys(changes, b"new".ljust(2000000, b"\0")))


def the_only_source_is_repaired_at_its_new_end(test, clinic):
    """The stale replica has the block, but another size."""
    def allocate(path):
        with open(path, "r+b") as file:
            os.posix_fallocate(file.fileno(), 0, 2 * BLOCK + 9000)

    changes = {"shorter": (1, lambda path: os.truncate(path, 2 * BLOCK)),
               "longer": (2, lambda path: os.truncate(path, 3 * BLOCK)), "allocated": (2, allocate)}
    volume = rot.Volume(clinic, "source", "replica 3 arbiter 1").enable()
    files = volume.put(**dict.fromkeys(changes, 2 * BLOCK + 5000))
    clinics.unplug_disk(volume.bricks[1])
    for name, (block, change) in changes.items():
        flip(f"{volume.bricks[0].dir}/{name}", block * BLOCK + 9)
        change(f"{volume.root}/{name}")
        files[name] = rot.changed(files[name], change)
    volume.bring_back(volume.bricks[1])
    volume.scrub()
    volume.end_with(files)


def a_replica_that_refused_a_write_knows_that_it_is_stale(test, clinic):
    volume = rot.Volume(clinic, "two", "replica 2", WRITE_THROUGH).enable()
    data = volume.put(file=2 * BLOCK)["file"]
    volume.gluster("heal", "disable")
    flip(volume.bricks[0].dir + "/file", 70000)
    write(volume.root + "/file", b"first")
    volume.remount()
    clinics.unplug_disk(volume.bricks[1])
    test.check(harness.errno_of(write, volume.root + "/file", b"again"), "a write is refused")
    volume.bring_back(volume.bricks[1])
    volume.gluster("heal", "enable")
    volume.end_with({"file": b"first" + data[5:]})


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_stale_replica_takes_no_refused_write, the_replica_that_took_a_failed_write_stays_current,
        writes_into_different_bad_blocks_at_once_lose_neither,
        two_spoiled_copies_make_one_good_block,
        a_fragment_that_dies_in_a_refused_write_still_repairs,
        a_block_that_is_bad_and_outdated_can_be_overwritten,
        a_hole_does_not_confirm_a_damaged_size, a_stale_brick_confirms_a_sparse_end,
        the_only_source_is_repaired_at_its_new_end,
        a_replica_that_refused_a_write_knows_that_it_is_stale]), __doc__, clinics.add_arguments)
