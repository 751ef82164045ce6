#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An overwrite's checksums are stored later, and nobody can tell. A full disk refuses no write into
reserved space for their sake."""
import errno
import mmap
import os

import rot
import syncs
from rot import BLOCK, PAGE, read
from two_faults import filled, small_disk

import clinic as clinics
import cluster
import harness

SIZE, TABLE_PAGE = 8 * BLOCK, 1024 * PAGE


class Image:
    def __init__(self, volume, name="image"):
        self.volume, self.name = volume, name
        self.data = bytearray(volume.put(**{name: SIZE})[name])
        volume.gluster("bitrot", "signing-time", "600")

    def overwrite(self, count, afterwards=lambda: None):
        """`afterwards` follows the last write at once. Returns its offset and old bytes."""
        page = mmap.mmap(-1, PAGE)
        fd = os.open(f"{self.volume.root}/{self.name}", os.O_RDWR | os.O_DIRECT)
        with open(fd, "r+b", 0) as file:
            for _ in range(count):
                page[:] = self.volume.random.randbytes(PAGE)
                offset = self.volume.random.randrange(SIZE // PAGE) * PAGE
                os.pwrite(file.fileno(), page, offset)
                old, self.data[offset:offset + PAGE] = self.data[offset:offset + PAGE], page
            afterwards()
        return offset, bytes(old)

    def check(self, what):
        self.volume.test.equal(rot.contents_or_errno(f"{self.volume.root}/{self.name}"),
                               bytes(self.data), what)


def steady_overwrites_leave_their_sums(test, clinic):
    volume = rot.Volume(clinic, "steady", "replica 3")
    image = Image(volume.enable())
    image.overwrite(5)
    before = syncs.dumped(volume, "late-sums")
    image.overwrite(300)
    late = syncs.dumped(volume, "late-sums") - before
    test.timed(late >= 3 * 297, f"{late} of 900 checksums were late")
    test.check(late >= 3 * 150, f"{late} of 900 were, whatever has held up the bricks")
    image.check("the data")
    image.overwrite(20, lambda: volume.gluster("stop"))
    volume.gluster("start")
    volume.remount()
    image.check("the data after a stop")
    volume.scrub()
    test.equal(volume.count("Error count"), 0, "files that a scrub objects to")
    image.overwrite(20, lambda: cluster.kill([pid for one in volume.bricks for pid in one.pids()]))
    volume.gluster("start", "force")
    volume.remount()
    image.check("the data after all bricks were killed")
    test.check("BITROT_DAMAGE" not in clinics.codes_of(clinic.report()), "that is no damage")
    volume.end_with({"image": bytes(image.data)})


def a_lost_overwrite_is_caught(test, clinic):
    volume = rot.Volume(clinic, "lost", "distribute 1")
    image = Image(volume.enable())
    offset, old = image.overwrite(5)
    with open(volume.bricks[0].dir + "/image", "r+b", buffering=0) as backing:
        os.pwrite(backing.fileno(), old, offset)
    test.equal(harness.errno_of(read, volume.root + "/image", offset, PAGE), errno.EIO, "its read")
    volume.delete()


def reserved_space_stays_writable(test, clinic):
    disk = small_disk(clinic)
    volume = rot.Volume(clinic, "reserved", "distribute 1", bricks=[disk.brick("reserved")])
    size, page = 8 * TABLE_PAGE, mmap.mmap(-1, PAGE)
    test.run(["fallocate", "-l", str(size), volume.root + "/converted"])
    volume.enable().await_signed()
    test.run(["fallocate", "-l", str(size), volume.root + "/allocated"])
    test.run(["truncate", "-s", str(size), volume.root + "/zeroed"])
    test.run(["fallocate", "-z", "-l", str(size), volume.root + "/zeroed"])
    volume.await_signed()
    page[:] = b"x" * PAGE
    with filled(test, disk):
        for name in "converted", "allocated", "zeroed":
            with open(os.open(f"{volume.root}/{name}", os.O_RDWR | os.O_DIRECT), "r+b", 0) as file:
                test.equal({harness.errno_of(os.pwrite, file.fileno(), page, offset)
                            for offset in range(PAGE, size, TABLE_PAGE)}, {0}, name + ": errors")
            test.equal(read(f"{volume.root}/{name}", TABLE_PAGE + PAGE, PAGE), page[:], "a block")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 1).run_cases([
        steady_overwrites_leave_their_sums, a_lost_overwrite_is_caught,
        reserved_space_stays_writable,
    ]), __doc__, clinics.add_arguments)
