#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change in or beside a bad block, or past a damaged end, leaves the file repairable."""
import errno
import os

import rot
from rot import BLOCK, append, flip, read, write

import clinic as clinics
import harness

WRITE_THROUGH = {"performance.write-behind": "off"}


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


def no_write_is_refused_and_no_replica_becomes_stale(test, clinic):
    volume = rot.Volume(clinic, "each", "replica 3", WRITE_THROUGH).enable()
    data, path = volume.put(file=4 * BLOCK)["file"], volume.root + "/file"
    volume.gluster("heal", "disable")
    for brick, block in zip(volume.bricks, (1, 3, 1)):
        flip(brick.dir + "/file", block * BLOCK + 700)
    for offset in BLOCK, 3 * BLOCK:
        write(path, b"new", offset)
        data = data[:offset] + b"new" + data[offset + 3:]
    test.check(read(path) == data, "one read across the bad blocks of all replicas")
    volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3, "no blame")
    volume.gluster("heal", "enable")
    volume.end_with({"file": data})


def a_stale_replica_undoes_no_write_into_a_bad_block(test, clinic):
    volume = rot.Volume(clinic, "stale", "replica 3 arbiter 1", WRITE_THROUGH).enable()
    damaged, stale, _ = volume.bricks
    files = volume.put(inside=2 * BLOCK, beside=2 * BLOCK)
    clinics.unplug_disk(stale)
    for name, offset in ("inside", 700), ("beside", 5000):
        flip(f"{damaged.dir}/{name}", offset)
        write(f"{volume.root}/{name}", b"new")
    volume.bring_back(stale)
    volume.scrub()
    volume.await_true(lambda: volume.count("Error count") == 1, "the other file is repaired")
    test.equal(harness.errno_of(read, volume.root + "/inside", 0, 3), errno.EIO, "never old data")
    write(volume.root + "/inside", b"n" * rot.PAGE)
    volume.end_with({"inside": b"n" * rot.PAGE + files["inside"][rot.PAGE:],
                     "beside": b"new" + files["beside"][3:]})


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_block_that_is_bad_and_outdated_can_be_overwritten, a_hole_does_not_confirm_a_damaged_size,
        a_stale_brick_confirms_a_sparse_end, the_only_source_is_repaired_at_its_new_end,
        no_write_is_refused_and_no_replica_becomes_stale,
        a_stale_replica_undoes_no_write_into_a_bad_block,
    ]), __doc__, clinics.add_arguments)
