#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Checksums add no wait: for a sync when a file has been idle, for the journal, or for seeks."""
import glob
import os
import re

import rot
from rot import BLOCK, PAGE, append, write

import clinic as clinics
import harness
import power


def rewrite(path):
    with open(path, "wb") as file:
        file.write(b"new" * BLOCK)


CHANGES = {
    "overwritten": lambda path: write(path, b"x" * PAGE, PAGE),
    "appended": append,
    "rewritten": rewrite,
    "grown": lambda path: os.truncate(path, 1 << 24),
}


def dumped(volume, key):
    """The sum over the bricks."""
    volume.gluster("statedump")
    counts = []
    for entry in (one for server in volume.clinic.pool
                  for one in os.scandir(server.run_dir + "/gluster")):
        if ".dump." in entry.name:
            counts += re.findall(key.encode() + rb"=(\d+)", rot.read(entry.path))
            os.unlink(entry.path)
    volume.test.equal(len(counts), len(volume.bricks), "bricks that count")
    return sum(map(int, counts))


def waits(volume):
    return dumped(volume, "changes-that-synced")


def check_changes(test, volume):
    sizes = {f"{name}{size}": size for name in CHANGES for size in (3 * PAGE + 5, 16 * BLOCK + 5)}
    volume.put(**sizes)
    volume.gluster("bitrot", "signing-time", "120")
    for name in sizes:
        before = waits(volume)
        CHANGES[name.rstrip("0123456789")](f"{volume.root}/{name}")
        write(f"{volume.root}/{name}", b"")
        test.equal(waits(volume) - before, 0, f"changes to {name} that have waited")
    volume.delete()


def replicas(test, clinic):
    check_changes(test, rot.Volume(clinic, "r", "replica 3").enable())


def fragments(test, clinic):
    check_changes(test, rot.Volume(clinic, "d", "disperse 3").enable())


def a_stream_through_an_image(test, clinic):
    volume = rot.Volume(clinic, "i", "replica 3", {
        "features.shard": "on", "features.shard-block-size": "4MB"}).enable()
    volume.put(image=24 << 20)
    volume.gluster("bitrot", "signing-time", "120")
    volume.remount()
    before = waits(volume)
    with open(volume.root + "/image", "r+b", buffering=0) as image:
        for _ in range(24):
            image.write(b"x" * (1 << 20))
            os.fsync(image.fileno())
    test.equal(waits(volume) - before, 0, "changes that have waited")
    volume.delete()


def a_single_brick_must_wait(test, clinic):
    volume = rot.Volume(clinic, "s", "distribute 1").enable()
    volume.put(file=BLOCK)
    before = waits(volume)
    for offset in 0, PAGE:
        write(volume.root + "/file", b"x", offset)
    test.check(waits(volume) > before, "its first change is counted")
    volume.delete()


def a_syncfs_does_not_sync_each_file_again(test, clinic):
    volume = rot.Volume(clinic, "m", "replica 3").enable()
    volume.put(**{f"file{number}": PAGE for number in range(100)})
    volume.await_true(lambda: not any(
        any(os.getxattr(entry.path, "trusted.afr.dirty")) for brick in volume.bricks
        for entry in os.scandir(brick.dir) if entry.is_file()), "the bursts end")
    volume.gluster("profile", "start")
    test.run(["sync", "-f", volume.root])
    test.equal(re.findall(r"(\d+) +FSYNC$", volume.gluster("profile", "info"), re.M), [], "FSYNCs")
    volume.delete()


def tables_on_xfs_keep_their_times_and_are_read_ahead(test, clinic):
    disk = power.Disk(clinic.here, 320)
    volume = rot.Volume(clinic, "x", "distribute 1", bricks=[disk.brick("x")]).enable()
    image, mib = volume.root + "/image", 1 << 20
    write(image, b"x" * 160 * mib)
    volume.await_signed()
    table, = glob.glob(disk.dir + "/x/.glusterfs/mortar/bitrot.*/*/*.4k")
    before, sums = os.stat(table).st_mtime_ns, rot.read(table)
    write(image, b"y" * PAGE, 100 * mib)
    test.check(rot.read(table) != sums, "the table has changed")
    test.equal(os.stat(table).st_mtime_ns, before, "its mtime")
    volume.await_signed()
    with open(table, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def cached_kib():
        return int(test.run(["fincore", "-bno", "RES", table]).text) >> 10

    test.equal(cached_kib(), 0, "KiB of the table in memory")
    test.equal(rot.read(image, 32 * mib, PAGE), b"x" * PAGE, "a block")
    volume.await_true(lambda: cached_kib() >= 128, "the rest of the table is read")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        replicas, fragments, a_stream_through_an_image, a_single_brick_must_wait,
        a_syncfs_does_not_sync_each_file_again, tables_on_xfs_keep_their_times_and_are_read_ahead,
    ]), __doc__, clinics.add_arguments)
