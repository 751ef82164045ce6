#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Holes of any length are protected, though they take no room in a table."""
import errno
import os

import rot
from crashes import table_of
from rot import BLOCK, flip, read, write
from two_faults import small_disk

import clinic as clinics
import harness

TIB = 1 << 40
SIZE = 15 * TIB


def make_sparse(volume, *names):
    for name in names:
        write(f"{volume.root}/{name}", b"data")
        os.truncate(f"{volume.root}/{name}", SIZE)
    volume.await_signed()


def bytes_anywhere_in_a_hole_are_damage(test, clinic):
    offsets = [200 << 20, TIB + 9, 7 * TIB, SIZE - BLOCK]
    for name, layout in ("bare", "distribute 1"), ("mirror", "replica 2"):
        volume = rot.Volume(clinic, name, layout).enable()
        make_sparse(volume, "file")
        path, copy = volume.root + "/file", volume.bricks[0].dir + "/file"
        for offset in offsets:
            write(copy, b"garbage", offset)
        test.equal([harness.errno_of(read, path, offset, 7) or read(path, offset, 7)
                    for offset in offsets[:2]], [errno.EIO if name == "bare" else bytes(7)] * 2,
                   f"{name}: the reads")
        volume.scrub()
        if name == "bare":
            test.equal(volume.count("Error count"), 1, "damaged files")
            os.truncate(path, BLOCK)
        volume.await_repaired()
        test.equal([offset for offset in offsets if any(read(copy, offset, 7))], [], "wrong bytes")
        volume.delete()


def changes_in_a_hole_are_no_damage(test, clinic):
    volume = rot.Volume(clinic, "changed", "distribute 1").enable()
    make_sparse(volume, "file")
    path, data = volume.root + "/file", volume.random.randbytes(40 * BLOCK)
    for _ in range(test.number(3, 12)):
        offset = volume.random.randrange(SIZE - len(data))
        write(path, data, offset)
        if volume.random.randrange(2):
            volume.await_signed()
        test.check(read(path, offset, len(data)) == data, "written data")
        rot.punch(path, offset + 9, TIB)
        test.equal(read(path, offset, 99), data[:9] + bytes(90), "punched data")
        os.truncate(path, offset + 5)
        write(path, data, offset + BLOCK)
        os.truncate(path, SIZE)
        volume.await_signed()
        volume.scrub()
        test.equal(volume.count("Error count"), 0, "damaged files")
    write(volume.bricks[0].dir + "/file", b"garbage", 99 * BLOCK)
    test.equal(harness.errno_of(read, path, 99 * BLOCK, 9), errno.EIO, "the holes are still signed")
    volume.delete()


def a_table_stays_small_whatever_happens_to_holes(test, clinic):
    volume = rot.Volume(clinic, "vast", "distribute 1",
                        bricks=[small_disk(clinic).brick("vast")]).enable()
    path, brick, last = volume.root + "/file", volume.bricks[0], 5 << 60

    def fill():
        for offset in 0, 250 * TIB, last:
            write(path, b"data", offset)
        volume.await_signed()

    fill()
    flip(brick.dir + "/file", last)
    test.equal(harness.errno_of(read, path, last, 4), errno.EIO, "rot at 5 EiB")
    os.truncate(path, 0)
    fill()
    rot.punch(path, 1 << 30, 299 * TIB)
    volume.await_signed()
    volume.scrub()
    test.equal((volume.count("Error count"), read(path, 250 * TIB, 4)), (0, bytes(4)), "the end")
    test.check(os.stat(table_of(brick, "file")).st_blocks * 512 < 1 << 20, "the table is small")
    volume.delete()


def programs_that_skip_holes_are_not_misled(test, clinic):
    volume = rot.Volume(clinic, "lost", "distribute 1").enable()
    volume.put(punched=8 * BLOCK, cut=8 * BLOCK)
    rot.punch(volume.bricks[0].dir + "/punched", 0, 8 * BLOCK)
    os.truncate(volume.bricks[0].dir + "/cut", 0)
    volume.remount()
    test.equal([os.stat(f"{volume.root}/{name}").st_blocks > 0 for name in ("punched", "cut")],
               [True, True], "tar reads only files that use blocks")
    volume.delete()

    volume = rot.Volume(clinic, "stray", "replica 2").enable()
    for name in "01":
        write(f"{volume.root}/{name}", b"data", 16 * BLOCK)
    volume.await_signed()
    volume.gluster("heal", "disable")
    for name, brick in enumerate(volume.bricks):
        write(f"{brick.dir}/{name}", b"stray")
        with open(f"{volume.root}/{name}", "rb", buffering=0) as file:
            test.check(file.seek(0, os.SEEK_DATA) in (0, 16 * BLOCK), f"the data of {name}")
        test.equal(read(f"{volume.root}/{name}"), bytes(16 * BLOCK) + b"data", f"all of {name}")
    volume.delete()


def a_cut_through_terabytes_of_holes_is_repaired(test, clinic):
    volume = rot.Volume(clinic, "cut", "replica 2").enable()
    write(volume.root + "/file", b"middle", 5 * TIB)
    make_sparse(volume, "file")
    copy = volume.bricks[0].dir + "/file"
    os.truncate(copy, BLOCK)
    volume.scrub()
    volume.await_repaired()
    test.equal((os.stat(copy).st_size, read(copy, 5 * TIB, 6)), (SIZE, b"middle"), "the copy")
    volume.delete()


def a_zeroed_table_lets_no_stale_hole_win(test, clinic):
    volume = rot.Volume(clinic, "zeroed", "replica 2").enable()
    current, stale = volume.bricks
    write(volume.root + "/file", b"data")
    os.truncate(volume.root + "/file", 1 << 30)
    volume.await_signed()
    clinics.unplug_disk(stale)
    write(volume.root + "/file", b"only copy", 64 * BLOCK)
    volume.await_true(lambda: "Signing:" not in volume.status(), "it is signed")
    write(table_of(current, "file"), bytes(512), 64 * BLOCK // 1024)
    volume.scrub()
    test.equal(volume.count("Error count"), 1, "damaged files")
    volume.bring_back(stale)
    for _ in range(3):
        clinic.here.try_gluster("volume", "heal", "zeroed")
        volume.scrub()
    test.equal(read(current.dir + "/file", 64 * BLOCK, 9), b"only copy", "the data")
    os.unlink(volume.root + "/file")
    volume.delete()


def the_quarantine_checks_holes_without_reading_them(test, clinic):
    volume = rot.Volume(clinic, "aside", "replica 3").enable()
    make_sparse(volume, "good", "rotten")
    away = volume.bricks[1]
    flip(away.dir + "/rotten", 9 * TIB)
    clinics.unplug_disk(away)
    for name in "good", "rotten":
        os.unlink(f"{volume.root}/{name}")
    volume.bring_back(away)
    volume.await_true(lambda: os.listdir(away.dir) == [".glusterfs"], "the files are set aside")
    result = clinic.here.try_gluster("volume", "heal", "aside", "quarantine", "restore", "/")
    test.equal((result.status, result.text.count("Input/output error")), (1, 1), result.text)
    volume.remount()
    test.equal({name: os.stat(f"{volume.root}/{name}").st_size for name in os.listdir(volume.root)},
               {"good": SIZE}, "the files that are back")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        bytes_anywhere_in_a_hole_are_damage, changes_in_a_hole_are_no_damage,
        a_table_stays_small_whatever_happens_to_holes, programs_that_skip_holes_are_not_misled,
        a_cut_through_terabytes_of_holes_is_repaired, a_zeroed_table_lets_no_stale_hole_win,
        the_quarantine_checks_holes_without_reading_them]), __doc__, clinics.add_arguments)
