#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Damage together with a full disk or an absent brick loses no good copy."""
import contextlib
import errno
import mmap
import os

import rot
from rot import BLOCK, append, flip, read, write

import clinic as clinics
import cluster
import harness
import power

SIZE = 4 * BLOCK + 5000


@contextlib.contextmanager
def filled(test, disk, spare=0):
    """No block and no inode is left, or only so many bytes."""
    folder = disk.dir + "/filler"
    os.mkdir(folder)
    with open(folder + "/large", "wb", buffering=0) as file:
        for size in 1 << 26, 1 << 20, 4096:
            while not harness.errno_of(os.posix_fallocate, file.fileno(),
                                       os.fstat(file.fileno()).st_size, size):
                pass
    number = 0
    while not harness.errno_of(write, f"{folder}/{number}", b"x"):
        number += 1
    os.truncate(folder + "/large", os.stat(folder + "/large").st_size - spare)
    yield
    test.run(["rm", "-r", folder])


def small_disk(clinic):
    if not hasattr(clinic, "disk"):
        clinic.disk = power.Disk(clinic.here, 320)
    return clinic.disk


def brick_on(clinic, file_system, size, options="loop"):
    image, disk = clinic.test.fresh_dir(file_system) + "/image", f"{clinic.here.dir}/{file_system}"
    os.mkdir(disk)
    for words in (["truncate", "--size=" + size, image], ["mkfs." + file_system, "-q", image],
                  ["mount", "-o", options, image, disk]):
        clinic.test.run(words)
    return cluster.Brick(clinic.here, disk + "/brick")


def a_full_disk_hides_no_damage(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("alone")
    volume = rot.Volume(clinic, "full", "distribute 1", {"storage.reserve": "0"}, [brick]).enable()
    volume.put(written=SIZE, truncated=SIZE, emptied=SIZE, grown=50)
    flip(brick.dir + "/written", 5000)
    flip(brick.dir + "/truncated", 4 * BLOCK + 9)
    os.truncate(brick.dir + "/emptied", 0)
    os.truncate(brick.dir + "/grown", 3 * BLOCK)
    names = "written", "truncated", "emptied", "grown"

    def check_damaged(when):
        volume.remount()
        test.equal([test.run(["cat", f"{volume.root}/{name}"], ok=None).status for name in names],
                   [1, 1, 1, 0], f"cat {when}")
        test.equal(os.stat(volume.root + "/grown").st_size, 50, "the size of the last")
        test.equal(volume.count("Error count"), len(names), f"damaged files {when}")

    with filled(test, disk):
        harness.errno_of(write, volume.root + "/written", b"hello")
        harness.errno_of(os.truncate, volume.root + "/truncated", SIZE - 1000)
        check_damaged("on the full disk")
    volume.await_signed()
    volume.scrub()
    check_damaged("afterwards")
    for name in names:
        os.unlink(f"{volume.root}/{name}")
    volume.delete()


def a_write_that_finds_no_room_keeps_the_checksums(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("reserved")
    volume = rot.Volume(clinic, "reserved", "distribute 1", {"performance.write-behind": "off"},
                        [brick]).enable()
    files = volume.put(rotten=SIZE, good=SIZE)
    flip(brick.dir + "/rotten", BLOCK + 9)
    volume.gluster("set", "storage.reserve", "99")
    volume.await_true(lambda: harness.errno_of(write, volume.root + "/new", b"x"), "it is full")
    test.equal([harness.errno_of(write, f"{volume.root}/{name}", b"n" * 6 * BLOCK)
                for name in files], [errno.ENOSPC] * 2, "writes that cover the files")
    volume.gluster("set", "storage.reserve", "0")
    volume.await_signed()
    test.equal({name: rot.contents_or_errno(f"{volume.root}/{name}") for name in files},
               {"rotten": errno.EIO, "good": files["good"]}, "the files")
    volume.delete()


def a_write_that_stops_halfway_neither_hides_nor_invents_rot(test, clinic):
    """Only the hole in the middle needs room."""
    disk = small_disk(clinic)
    brick = disk.brick("halfway")
    volume = rot.Volume(clinic, "halfway", "distribute 1",
                        {"performance.write-behind": "off", "storage.reserve": "0",
                         "performance.strict-o-direct": "on"}, [brick]).enable()
    names, new = ("rotten", "good"), mmap.mmap(-1, 6 * BLOCK)
    new.write(b"n" * 6 * BLOCK)
    for name in names:
        for offset, size in (0, BLOCK + 8192), (5 * BLOCK + 8192, BLOCK):
            write(f"{volume.root}/{name}", b"o" * size, offset)
    volume.await_signed()
    flip(brick.dir + "/rotten", 5 * BLOCK + 9000)
    with filled(test, disk):
        for name in names:
            fd = os.open(f"{volume.root}/{name}", os.O_WRONLY | os.O_DIRECT)
            test.check(harness.errno_of(os.pwrite, fd, new, 0) or read(
                f"{brick.dir}/{name}", 5 * BLOCK, 1) != b"n", "the write does not reach its end")
            os.close(fd)
    volume.await_signed()
    volume.scrub()
    test.equal([harness.errno_of(read, f"{volume.root}/{name}") for name in names], [errno.EIO, 0],
               "the reads")
    volume.delete()


def a_short_write_into_a_bad_block_leaves_a_good_source(test, clinic):
    """Another replica takes all of it, and the third is away."""
    disk = small_disk(clinic)
    bricks = [disk.brick("short"), *clinic.pool.new_bricks(2)]
    volume = rot.Volume(clinic, "short", "replica 3",
                        {"performance.write-behind": "off", "storage.reserve": "0"},
                        bricks).enable()
    data, path = volume.put(file=BLOCK + 8192)["file"], volume.root + "/file"
    volume.gluster("heal", "disable")
    flip(bricks[0].dir + "/file", BLOCK + 9)
    clinics.unplug_disk(bricks[2])
    write(path, data[:9])  # so that the marks need no room
    with filled(test, disk, spare=BLOCK // 2):
        harness.errno_of(write, path, b"n" * 4 * BLOCK, BLOCK)
    volume.bring_back(bricks[2])
    volume.gluster("heal", "enable")
    volume.await_repaired()
    found = read(path)
    written = len(found) - BLOCK - len(found[BLOCK:].lstrip(b"n"))
    test.check(found == data[:BLOCK] + b"n" * written + data[BLOCK + written:], "the file")
    volume.delete()


def the_quarantine_restores_no_rot(test, clinic):
    volume = rot.Volume(clinic, "aside", "replica 3").enable()
    files = volume.put(good=SIZE, tiny=9, rotten=SIZE, small=9, grown=BLOCK)
    away = volume.bricks[1]
    for name in "rotten", "small":
        flip(f"{away.dir}/{name}", 5)
    os.truncate(away.dir + "/grown", SIZE)
    clinics.unplug_disk(away)
    for name in files:
        os.unlink(f"{volume.root}/{name}")
    volume.bring_back(away)
    volume.await_true(lambda: os.listdir(away.dir) == [".glusterfs"], "the files are set aside")
    volume.scrub()  # it removes the tables of files that are gone
    result = clinic.here.try_gluster("volume", "heal", "aside", "quarantine", "restore", "/")
    test.equal((result.status, result.text.count("Input/output error")), (1, 3), result.text)
    volume.remount()
    test.check({name: read(f"{volume.root}/{name}") for name in os.listdir(volume.root)} ==
               {name: files[name] for name in ("good", "tiny")}, "only the good files are back")
    volume.gluster("heal", "quarantine", "purge", "/")
    test.equal(os.listdir(away.dir + "/.glusterfs/mortar/quarantine"), [], "after the purge")
    volume.delete()


def a_full_btrfs_drops_no_checksums(test, clinic):
    """There even a checksum cannot be overwritten."""
    brick = brick_on(clinic, "btrfs", "300M", "loop,nodatasum")
    disk = os.path.dirname(brick.dir)
    volume = rot.Volume(clinic, "btrfs", "distribute 1", {"storage.reserve": "0"}, [brick]).enable()
    volume.put(file=SIZE)
    flip(brick.dir + "/file", 2 * BLOCK)
    test.run(["sh", "-c", 'for n in 1 2 3; do cat /dev/zero >"$0/z$n"; sync -f "$0"; done; '
              'for n in $(seq 300); do head -c 4096 /dev/zero >"$0/s$n" || break; done', disk],
             ok=None)
    harness.errno_of(write, volume.root + "/file", b"new")
    test.equal(harness.errno_of(read, volume.root + "/file", 2 * BLOCK, 9), errno.EIO, "the rot")
    test.run(["sh", "-c", 'rm "$0"/z? "$0"/s*; sync -f "$0"', disk])
    os.unlink(volume.root + "/file")
    volume.delete()


def a_full_brick_starts_and_signs_later(test, clinic):
    disk = small_disk(clinic)
    brick = disk.brick("late")
    volume = rot.Volume(clinic, "late", "distribute 1", bricks=[brick])
    write(volume.root + "/file", b"data")
    with filled(test, disk):
        volume.enable()
        volume.gluster("stop")
        volume.gluster("start")
        volume.remount()
        test.equal(read(volume.root + "/file"), b"data", "the full brick serves")
    volume.await_signed()
    flip(brick.dir + "/file", 0)
    test.equal(harness.errno_of(read, volume.root + "/file"), errno.EIO, "it has been signed")
    os.unlink(volume.root + "/file")
    volume.delete()


def a_brick_that_was_away_still_repairs(test, clinic):
    """Each of the operations makes the absent brick stale, and leaves the file's end as it is."""
    operations = {"read": read, "resized": lambda path: os.truncate(path, SIZE),
                  "written": lambda path: write(path, b"new")}
    for name, layout in ("pair", "replica 3 arbiter 1"), ("coded", "disperse 3 redundancy 1"):
        volume = rot.Volume(clinic, name, layout, {"performance.write-behind": "off"}).enable()
        damaged, absent, _ = volume.bricks
        if name == "pair":
            cases = [(verb, change) for verb in operations for change in (512, -1000, -3 * BLOCK)]
            cases.append(("append", 512))
        else:
            cases = [(verb, 512) for verb in operations]
        files = volume.put(**{f"{verb}{change}": SIZE for verb, change in cases})
        clinics.unplug_disk(absent)
        for verb, change in cases:
            file = f"{verb}{change}"
            os.truncate(f"{damaged.dir}/{file}", os.stat(f"{damaged.dir}/{file}").st_size + change)
            error = harness.errno_of(operations.get(verb, append), f"{volume.root}/{file}")
            test.check(not error or verb == "read", f"{file} is not refused")
            files[file] = rot.changed(files[file], operations.get(verb, append))
        volume.bring_back(absent)
        volume.end_with(files)


def outcome_of(data, operation, path):
    """What the file must be afterwards, whether the operation is refused or not."""
    return data if harness.errno_of(operation, path) else rot.changed(data, operation)


def a_returning_fragment_supplies_what_the_others_lack(test, clinic):
    size = 8 * BLOCK + 5120
    operations = {"longer": lambda path: os.truncate(path, 12 * BLOCK),
                  "far": lambda path: write(path, bytes(4096), 12 * BLOCK),
                  "elsewhere": lambda path: write(path, b"n" * 4096)}
    for name, data_bricks, redundancy in ("narrow", 2, 1), ("wide", 4, 2):
        layout = f"disperse {data_bricks + redundancy} redundancy {redundancy}"
        volume = rot.Volume(clinic, name, layout, {"performance.write-behind": "off"}).enable()
        files = volume.put(**dict.fromkeys(operations, size))
        clinics.unplug_disk(volume.bricks[-1])
        for file, operation in operations.items():
            for brick in volume.bricks[:redundancy]:
                flip(f"{brick.dir}/{file}", 8 * BLOCK // data_bricks + 9)
            files[file] = outcome_of(files[file], operation, f"{volume.root}/{file}")
        volume.bring_back(volume.bricks[-1])
        volume.scrub()
        volume.end_with(files)


def a_bad_block_outlasts_a_disabled_heal(test, clinic):
    volume = rot.Volume(clinic, "idle", "disperse 3 redundancy 1",
                        {"performance.write-behind": "off"}).enable()
    data = volume.put(file=6 * BLOCK)["file"]
    volume.gluster("heal", "disable")
    volume.remount()
    path = volume.root + "/file"
    flip(volume.bricks[0].dir + "/file", BLOCK + 9)
    data = outcome_of(data, lambda path: write(path, b"n" * 4096, 3 * BLOCK), path)
    volume.await_signed()
    clinics.unplug_disk(volume.bricks[2])
    data = outcome_of(data, append, path)
    volume.bring_back(volume.bricks[2])
    volume.gluster("heal", "enable")
    volume.end_with({"file": data})


def a_change_at_a_damaged_end_leaves_it_repairable(test, clinic):
    def allocate(path, size):
        with open(path, "r+b") as file:
            os.posix_fallocate(file.fileno(), 0, size)

    operations = {"inside": lambda path: allocate(path, 700),
                  "allocated": lambda path: allocate(path, 5 * BLOCK),
                  "longer": lambda path: os.truncate(path, 4 * BLOCK),
                  "written": lambda path: write(path, b"n" * 4096, 3 * BLOCK)}
    volume = rot.Volume(clinic, "ends", "replica 2", {"performance.write-behind": "off"}).enable()
    first, second = volume.bricks
    files = volume.put(**dict.fromkeys(operations, 3 * BLOCK))
    clinics.unplug_disk(first)
    for file, operation in operations.items():
        os.truncate(f"{second.dir}/{file}", 3 * BLOCK + 512)
        files[file] = outcome_of(files[file], operation, f"{volume.root}/{file}")
    volume.bring_back(first)
    volume.await_contents(files)

    files = volume.put(**{"both-" + file: 3 * BLOCK for file in operations})
    volume.gluster("heal", "disable")
    for file, operation in zip(files, operations.values()):
        flip(f"{first.dir}/{file}", BLOCK + 9)
        os.truncate(f"{second.dir}/{file}", 3 * BLOCK + 512)
        for step in operation, lambda path: write(path, b"n" * 4096, BLOCK + 4096):
            files[file] = outcome_of(files[file], step, f"{volume.root}/{file}")
    volume.gluster("heal", "enable")
    volume.scrub()
    volume.end_with(files)


def a_cut_loses_no_unsigned_end(test, clinic):
    volume = rot.Volume(clinic, "log", "replica 2").enable()
    files = volume.put(far=SIZE, near=SIZE)
    volume.gluster("bitrot", "signing-time", "600")
    short = volume.bricks[0].dir
    for name, size in ("far", BLOCK + 9), ("near", 3 * BLOCK + 9):
        write(f"{volume.root}/{name}", b"line", SIZE)
        os.truncate(f"{short}/{name}", size)
    volume.scrub()
    harness.comes_true(lambda: all(read(f"{short}/{name}") == data + b"line"
                                   for name, data in files.items()))
    test.equal([len(read(f"{short}/{name}")) for name in files], [SIZE + 4] * 2, "the sizes")
    volume.delete()


def a_damaged_brick_that_dies_in_a_write_is_repaired(test, clinic):
    volume = rot.Volume(clinic, "dying", "replica 2", {"cluster.post-op-delay-secs": "5"}).enable()
    files = volume.put(file=SIZE)
    damaged = volume.bricks[0]
    flip(damaged.dir + "/file", 9)
    with open(volume.root + "/file", "r+b", buffering=0) as file:
        file.write(b"new")
        os.fsync(file.fileno())
        damaged.kill()
    volume.gluster("start", "force")
    volume.await_contents({"file": b"new" + files["file"][3:]})
    test.equal(read(damaged.dir + "/file", 9, 1), files["file"][9:10], "the damaged byte")
    volume.delete()


def a_restored_file_keeps_its_checksums_in_a_power_cut(test, clinic):
    disk = small_disk(clinic)
    bricks = [disk.brick("cut"), *clinic.pool.new_bricks(1)]
    volume = rot.Volume(clinic, "power", "replica 2", bricks=bricks).enable()
    files = volume.put(file=SIZE)
    copy = bricks[0].dir + "/file"
    os.truncate(copy, 2 * SIZE)
    volume.remount()
    os.stat(volume.root + "/file")  # a scrub would also settle the checksums
    volume.await_true(lambda: os.stat(copy).st_size == SIZE, "the size is restored")
    volume.await_repaired()
    flip(copy, 9)
    test.run(["sync", "-f", copy])
    disk.shut_down(commits_journal=True)
    bricks[0].kill()
    disk.remount()
    volume.gluster("start", "force")
    volume.await_signed()
    volume.scrub()
    volume.await_true(lambda: read(copy) == files["file"], "the later rot is repaired")
    volume.delete()


def what_all_copies_have_gained_is_not_cut(test, clinic):
    volume = rot.Volume(clinic, "edited", "replica 2").enable()
    files = volume.put(everywhere=SIZE, once=SIZE)
    volume.gluster("heal", "disable")
    for brick in volume.bricks:
        append(brick.dir + "/everywhere")
    append(volume.bricks[0].dir + "/once")
    volume.scrub()
    volume.gluster("heal", "enable")
    volume.await_true(lambda: volume.count("Error count") == 2, "the other file is repaired")
    test.equal([read(brick.dir + "/everywhere") == files["everywhere"] + b"line"
                for brick in volume.bricks], [True, True], "the bricks keep the bytes")
    os.unlink(volume.root + "/everywhere")
    volume.delete()


def a_repair_keeps_holes(test, clinic):
    volume = rot.Volume(clinic, "sparse", "replica 2").enable()
    for offset in 0, 40 * BLOCK:
        write(volume.root + "/file", b"data", offset)
    volume.await_signed()
    copy = volume.bricks[0].dir + "/file"
    os.truncate(copy, 1000)
    volume.scrub()
    volume.await_repaired()
    test.check(read(copy) == b"data".ljust(40 * BLOCK, b"\0") + b"data", "the copy")
    test.check(os.stat(copy).st_blocks * 512 < 4 * BLOCK, "its hole")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_full_disk_hides_no_damage, a_write_that_finds_no_room_keeps_the_checksums,
        a_write_that_stops_halfway_neither_hides_nor_invents_rot,
        a_short_write_into_a_bad_block_leaves_a_good_source, the_quarantine_restores_no_rot,
        a_full_btrfs_drops_no_checksums, a_full_brick_starts_and_signs_later,
        a_brick_that_was_away_still_repairs, a_returning_fragment_supplies_what_the_others_lack,
        a_bad_block_outlasts_a_disabled_heal, a_change_at_a_damaged_end_leaves_it_repairable,
        a_cut_loses_no_unsigned_end, a_damaged_brick_that_dies_in_a_write_is_repaired,
        a_restored_file_keeps_its_checksums_in_a_power_cut, what_all_copies_have_gained_is_not_cut,
        a_repair_keeps_holes,
    ]), __doc__, clinics.add_arguments)
