#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A snapshot keeps the checksums, so neither it, its clone nor a restore serves a bad block."""
import concurrent.futures
import errno
import glob
import os

import rot
from rot import BLOCK, flip, read, write

import clinic as clinics
import harness
import power


def take_snapshot(volume, name):
    """Returns the directories of its bricks."""
    here = volume.clinic.here
    here.gluster("snapshot", "create", name, volume.name, "no-timestamp", "force")
    here.gluster("snapshot", "activate", name)
    pattern = "/.mortar-snapshots/*/brick"
    return sorted({path for brick in volume.bricks
                   for path in glob.glob(os.path.dirname(brick.dir) + pattern)
                   if os.path.exists(f"{path}/{name}")})


def restore(volume, name):
    volume.mount.umount()
    volume.gluster("stop")
    volume.clinic.here.gluster("snapshot", "restore", name)
    volume.gluster("start")
    volume.mount = volume.clinic.pool.mount(volume.name, args=rot.UNCACHED)
    volume.root = volume.mount.dir


def damage_stays_visible(test, clinic):
    volume = rot.Volume(clinic, "d", "distribute 1").enable()
    files = volume.put(one=1, known=2 * BLOCK, small=9, unseen=2 * BLOCK, later=2 * BLOCK,
                       changed=2 * BLOCK, grown=BLOCK)
    for name in "known", "small", "unseen":
        flip(f"{volume.bricks[0].dir}/{name}", 5)
    for name in "known", "small":
        test.equal(harness.errno_of(read, f"{volume.root}/{name}"), errno.EIO, "at first")
    volume.gluster("bitrot", "signing-time", "3600")
    for name in "changed", "unseen":
        write(f"{volume.root}/{name}", b"new", BLOCK)
        files[name] = files[name][:BLOCK] + b"new" + files[name][BLOCK + 3:]
    copy, = take_snapshot(volume, "one")
    flip(copy + "/later", 5)
    os.truncate(copy + "/grown", 3 * BLOCK)
    write(volume.root + "/changed", b"after the snapshot")

    def check(root, what):
        for name in "known", "small", "unseen", "later":
            test.equal(harness.errno_of(read, f"{root}/{name}", 0, 9), errno.EIO, f"{what}: {name}")
            test.equal(read(f"{root}/{name}", BLOCK), files[name][BLOCK:], "its other block")
        test.equal(read(root + "/grown"), files["grown"], f"{what}: a file that has grown")
        test.equal(read(root + "/changed"), files["changed"], f"{what}: a good file")

    clinic.here.gluster("snapshot", "clone", "twin", "one")
    clinic.here.gluster("volume", "start", "twin")
    for name in "twin", "snaps/one/d":
        mount = clinic.pool.mount(name, args=rot.UNCACHED)
        check(mount.dir, name)
        mount.umount()
    restore(volume, "one")
    test.equal(volume.count("Error count"), 5, "the damage is listed at once")
    check(volume.root, "the restored volume")
    for verb in "disable", "enable":
        volume.gluster("bitrot", verb)
    test.equal(len(read(volume.root + "/known")), 2 * BLOCK, "disable discards the checksums")


def replicas_repair_it_after_a_restore(test, clinic):
    volume = rot.Volume(clinic, "r", "replica 3").enable()
    files = volume.put(two=2 * BLOCK)
    copies = take_snapshot(volume, "two")
    clinic.here.gluster("snapshot", "deactivate", "two")
    for copy in copies[:2]:
        flip(copy + "/two", BLOCK)
    restore(volume, "two")
    test.equal(read(volume.root + "/two"), files["two"], "a read")
    volume.scrub()
    volume.await_repaired()
    test.equal({read(brick.dir + "/two") for brick in volume.bricks}, {files["two"]}, "the bricks")


def health_names_the_disk_of_a_damaged_snapshot(test, clinic):
    volume = rot.Volume(clinic, "h", "replica 3").enable()
    files = volume.put(four=3 * BLOCK)
    for number, copy in enumerate(take_snapshot(volume, "four")):
        flip(copy + "/four", number * BLOCK)
    mount = clinic.pool.mount("snaps/four/h", args=rot.UNCACHED)
    test.equal(read(mount.dir + "/four"), files["four"], "the other copies have each block")
    mount.umount()
    finding = clinic.see("SNAPSHOT_DAMAGE", None, text="of snapshot four")
    clinic.run_fix(finding)
    clinic.await_gone(finding)


def known_damage_of_a_fragment_stays_known(test, clinic):
    volume = rot.Volume(clinic, "x", "disperse 3 redundancy 1").enable()
    files = volume.put(three=4 * BLOCK, a=9, b=9, c=4 * BLOCK)
    volume.gluster("heal", "disable")
    for brick, name in zip(volume.bricks, "abc"):
        flip(f"{brick.dir}/{name}", 1)
    volume.scrub()
    clinic.here.gluster("snapshot", "create", "three", "x", "no-timestamp", "force")
    restore(volume, "three")
    test.equal({name: read(f"{volume.root}/{name}") for name in files}, files, "the reads")
    test.equal(volume.count("Error count"), 3, "the damage is listed")
    volume.gluster("heal", "enable")
    volume.await_repaired()


def a_write_during_the_copy_takes_no_checksums_from_it(test, clinic):
    disk = power.Disk(clinic.here, 320)
    brick = disk.brick("busy")
    volume = rot.Volume(clinic, "b", "distribute 1", {"performance.write-behind": "off"},
                        [brick]).enable()
    for number in range(3000):  # so that the copy takes a while
        os.mkdir(f"{volume.root}/d{number}")
    files = volume.put(**{f"d{number * 10}/f": 2 * BLOCK for number in range(300)})
    for name in files:
        flip(f"{brick.dir}/{name}", 5)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        taking = threads.submit(clinic.here.gluster, "snapshot", "create", "busy", "b",
                                "no-timestamp")
        for name in files:
            write(f"{volume.root}/{name}", b"n" * BLOCK)
        taking.result()
    clinic.here.gluster("snapshot", "activate", "busy")
    mount = clinic.pool.mount("snaps/busy/b", args=rot.UNCACHED)
    paths = [f"{mount.dir}/{name}" for name in files]
    outcomes = {harness.errno_of(read, path, 0, 9) or read(path, 0, 9) for path in paths}
    test.equal(outcomes - {errno.EIO, b"n" * 9}, set(), "what is neither new nor an error")
    mount.umount()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        damage_stays_visible, replicas_repair_it_after_a_restore,
        health_names_the_disk_of_a_damaged_snapshot, known_damage_of_a_fragment_stays_known,
        a_write_during_the_copy_takes_no_checksums_from_it]), __doc__, clinics.add_arguments)
