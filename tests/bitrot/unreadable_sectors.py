#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A sector that the disk cannot read is never taken for a hole, the end of a file or good data, and
no fault makes a brick forget it. btrfs gives such errors for bytes changed in its image."""
import errno
import glob
import mmap
import os
import pathlib
import signal
import struct
import sys
import time

import rot
from rot import flip, read, write

import clinic as clinics
import cluster
import harness

NEEDLE, BEFORE, AFTER = b"this sector will be unreadable", 300000, 3000000
FIRST_READS = {"cluster.read-subvolume-index": "0"}
CHAOS_DIR = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "chaos")
LIBRARY_READER = """
import os, sys
folder, volume, log, piece = sys.argv[1:]
sys.path[1:1] = [folder, folder + "/../lib", folder + "/../gfapi"]
import access
library, offset = access.Gfapi(volume, log, "s1"), 0
file = library.open("file", os.O_RDONLY)
while (count := len(library.pread(file, int(piece), offset))) == int(piece):
    offset += count
print("ends at", offset + count)
"""


class Disk:
    def __init__(self, clinic, name, mkfs=("mkfs.btrfs",), options="loop,commit=3000"):
        self.test, self.options = clinic.test, options
        self.image, self.dir = self.test.fresh_dir(name) + "/image", f"{clinic.here.dir}/{name}"
        self.brick = cluster.Brick(clinic.here, self.dir + "/brick")
        os.mkdir(self.dir)
        self.test.run(["truncate", "--size=300M", self.image])
        self.test.run([*mkfs, "-q", self.image])
        self.mount()

    def mount(self):
        self.test.run(["mount", "-o", self.options, self.image, self.dir])

    def spoil(self, needle=NEEDLE):
        cluster.unmount_disk(self.test, self.dir)
        with open(self.image, "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
            while (offset := image.find(needle)) >= 0:
                image[offset] ^= 1
        self.mount()


def spoiled_volume(clinic, name, replicas, options=None, around=(BEFORE, AFTER)):
    """Returns it and the contents of its file, which the first brick cannot read in one place."""
    disk = Disk(clinic, name)
    volume = rot.Volume(clinic, name, f"replica {replicas}" if replicas > 1 else "distribute 1",
                        options, [disk.brick, *clinic.pool.new_bricks(replicas - 1)])
    data = NEEDLE.join(volume.random.randbytes(count) for count in around)
    write(volume.root + "/file", data)
    volume.mount.umount()
    volume.gluster("stop")
    disk.spoil()
    volume.gluster("start")
    volume.mount.mount()
    clinic.test.equal(harness.errno_of(pathlib.Path(disk.brick.dir, "file").read_bytes), errno.EIO,
                      "the disk's own answer")
    return volume, data


def try_replacing(volume, brick):
    new, = volume.clinic.pool.new_bricks(1)
    return new, volume.clinic.here.try_gluster("volume", "replace-brick", volume.name, brick.name,
                                               new.name, "commit", "force")


def another_replica_is_read(test, clinic):
    for sharded in "off", "on":
        volume, data = spoiled_volume(clinic, "read-" + sharded, 3,
                                      {**FIRST_READS, "features.shard": sharded})
        test.check(pathlib.Path(volume.root, "file").read_bytes() == data, f"shards are {sharded}")
        volume.delete()


def the_only_copy_gives_an_error(test, clinic):
    for sharded in "off", "on":
        volume, _ = spoiled_volume(clinic, "alone-" + sharded, 1, {"features.shard": sharded})
        for where in clinic.pool.client, clinic.here:
            mount = clinic.pool.mount(volume.name, on=where)
            result = where.run(["cp", mount.dir + "/file", "/dev/null"], ok=None)
            test.check("Input/output error" in result.text, f"on {where.name}: {result.text}")
            mount.umount()
        volume.delete()


def read_by_library(volume, piece):
    """On the brick's host, where libgfapi reads the disk itself."""
    return volume.clinic.here.run(
        [sys.executable, "-c", LIBRARY_READER, CHAOS_DIR, volume.name,
         volume.test.fresh_dir("reader") + "/log", str(piece)], ok=None).text


def libgfapi_ends_no_file_early(test, clinic):
    for replicas in 1, 3:
        volume, data = spoiled_volume(clinic, f"library-{replicas}", replicas, FIRST_READS,
                                      (5 * BEFORE, AFTER))
        for piece in 65536, 1 << 22:
            text = read_by_library(volume, piece)
            test.check(f"ends at {len(data)}" in text if replicas > 1 else "Errno 5" in text, text)
        volume.delete()


def a_new_brick_is_filled_from_two_damaged_sources(test, clinic):
    disks = [Disk(clinic, name) for name in ("first", "second")]
    volume = rot.Volume(clinic, "both", "replica 3", None,
                        [*(disk.brick for disk in disks), *clinic.pool.new_bricks(1)])
    needles = NEEDLE, NEEDLE.upper()
    data = b"".join(volume.random.randbytes(BEFORE) + needle for needle in needles) + bytes(AFTER)
    write(volume.root + "/file", data)
    volume.mount.umount()
    volume.gluster("stop")
    for disk, needle in zip(disks, needles):
        disk.spoil(needle)
    volume.gluster("start")
    volume.mount.mount()
    check_new_brick_is_filled(test, volume, data)


def a_new_brick_is_filled_from_the_other_source(test, clinic):
    check_new_brick_is_filled(test, *spoiled_volume(clinic, "filled", 3, FIRST_READS))


def check_new_brick_is_filled(test, volume, data):
    new, result = try_replacing(volume, volume.bricks[2])
    test.require(result.status == 0, result.text)
    volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3
                      and os.path.exists(new.dir + "/file"), "it heals")
    test.check(read(new.dir + "/file") == data, "the new copy")
    volume.delete()


def an_unreadable_last_page_is_healed(test, clinic):
    for before in 20000, 6000000:
        volume, data = spoiled_volume(clinic, f"end-{before}", 3, None, (before, 9))
        with open(volume.root + "/file", "ab") as file:
            file.write(b"more")
        volume.await_true(lambda volume=volume:
                          volume.gluster("heal", "info").count("entries: 0") == 3, "it heals")
        test.check(read(volume.bricks[0].dir + "/file") == data + b"more", "the healed copy")
        volume.delete()


def an_unreadable_sector_is_repaired(test, clinic):
    """btrfs has checksums of its own, so its files get none."""
    volume, data = spoiled_volume(clinic, "sector", 2)
    spoiled, good = volume.bricks
    volume.gluster("heal", "disable")
    volume.enable().scrub()
    test.equal(volume.count("Error count"), 1, "damaged files")
    test.equal([rot.ANCHOR in os.listxattr(brick.dir + "/file") for brick in volume.bricks],
               [False, True], "which copies have checksums")
    result = try_replacing(volume, good)[1]
    test.check(result.status != 0 and "bad blocks" in result.text, result.text)
    volume.gluster("heal", "enable")
    volume.await_repaired()
    test.check(pathlib.Path(spoiled.dir, "file").read_bytes() == data, "the repaired copy")
    volume.end_with({"file": data})


def a_scrub_that_paused_for_days_is_not_recent(test, clinic):
    volume = rot.Volume(clinic, "paused", "replica 2").enable()
    files = volume.put(file=BEFORE)
    volume.gluster("stop")
    progress, = glob.glob(volume.bricks[0].dir + "/.glusterfs/mortar/bitrot.*/progress")
    with open(progress, "r+b") as file:
        file.seek(16)  # is_scrubbing, scrubbed, skipped and began_s
        file.write(struct.pack(">4Q", 1, 0, 0, int(time.time()) - 2 * 86400))
    volume.gluster("start")
    volume.await_true(lambda: "(Idle)" in volume.status(), "the scrub goes on to its end")
    result = try_replacing(volume, volume.bricks[1])[1]
    test.check(result.status != 0 and "scrub" in result.text, result.text)
    volume.scrub()
    result = try_replacing(volume, volume.bricks[1])[1]
    test.check(result.status == 0, result.text)
    volume.remount()
    volume.end_with(files)


def rotten_pair(clinic, disk, name):
    volume = rot.Volume(clinic, name, "replica 2", {"storage.reserve": "0"},
                        [disk.brick, *clinic.pool.new_bricks(1)]).enable()
    volume.put(file=BEFORE)
    volume.gluster("heal", "disable")
    volume.mount.umount()
    flip(disk.brick.dir + "/file", 0)
    clinic.test.run(["sync", "-f", disk.dir])
    return volume


def check_good_brick_stays(volume):
    result = try_replacing(volume, volume.bricks[1])[1]
    volume.test.check(result.status != 0 and "bad blocks" in result.text, result.text)
    volume.clinic.delete(volume.name)


def a_power_cut_erases_no_finding(test, clinic):
    disk = Disk(clinic, "cut", options="loop,commit=3000,nodatasum")
    volume = rotten_pair(clinic, disk, "cut")
    volume.scrub()
    test.run(["cp", disk.image, disk.image + ".cut"])
    volume.gluster("stop")
    cluster.unmount_disk(test, disk.dir)
    disk.image += ".cut"
    disk.mount()
    volume.gluster("start")
    test.equal(volume.count("Error count"), 1, "damaged files")
    clinic.delete(volume.name)


def a_finding_without_an_inode_outlasts_a_restart(_test, clinic):
    disk = Disk(clinic, "inodes", ("mkfs.ext4", "-N", "1000"), "loop")
    volume = rotten_pair(clinic, disk, "inodes")
    number = 0
    while not harness.errno_of(os.mknod, f"{disk.dir}/{number}"):
        number += 1
    volume.scrub()
    volume.gluster("stop")
    for unused in range(number):
        os.unlink(f"{disk.dir}/{unused}")
    volume.gluster("start")
    check_good_brick_stays(volume)


def no_brick_is_reset_without_an_answer(test, clinic):
    volume = rot.Volume(clinic, "silent", "replica 2").enable()
    volume.put(file=BEFORE)
    daemon, = clinic.here.pids("glustershd")
    os.kill(daemon, signal.SIGSTOP)
    result = clinic.here.try_gluster("volume", "reset-brick", "silent", volume.bricks[0].name,
                                     "start")
    os.kill(daemon, signal.SIGCONT)
    test.check(result.status != 0 and "Cannot check" in result.text, result.text)
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        another_replica_is_read, the_only_copy_gives_an_error,
        libgfapi_ends_no_file_early, a_new_brick_is_filled_from_two_damaged_sources,
        a_new_brick_is_filled_from_the_other_source, an_unreadable_sector_is_repaired,
        a_power_cut_erases_no_finding, a_finding_without_an_inode_outlasts_a_restart,
        an_unreadable_last_page_is_healed, no_brick_is_reset_without_an_answer,
        a_scrub_that_paused_for_days_is_not_recent]), __doc__, clinics.add_arguments)
