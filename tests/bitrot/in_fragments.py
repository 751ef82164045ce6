#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client that changes a bad block of a dispersed file rebuilds it, without the heal daemon."""
import concurrent.futures
import errno
import os
import subprocess

import rot
from rot import BLOCK, append, flip, punch, read, write

import clinic as clinics
import harness
import nlm

USER = 1234


def changes(block):
    """Name: the damaged block, and a change to a file of 4 blocks and 5000 bytes."""
    return {"inside": (1, lambda path: write(path, b"n" * 4096, block + 8192)),
            "unaligned": (1, lambda path: write(path, b"new", block + 777)),
            "across": (2, lambda path: write(path, b"n" * 8192, 2 * block - 4096)),
            "whole": (1, lambda path: write(path, b"n" * block, block)),
            "punched": (1, lambda path: punch(path, block + 8192, 16384)),
            "appended": (4, append),
            "longer": (4, lambda path: os.truncate(path, 4 * block + 9000)),
            "shorter": (1, lambda path: os.truncate(path, block + 8192)),
            "shorter-unaligned": (1, lambda path: os.truncate(path, block + 777))}


def dispersed(clinic, name, data_bricks, redundancy):
    return rot.Volume(clinic, name, f"disperse {data_bricks + redundancy} redundancy {redundancy}",
                      {"performance.write-behind": "off"}).enable()


def without_heal(clinic):
    return nlm.stopped([pid for server in clinic.pool.servers for pid in server.pids("glustershd")])


def check_without(volume, bricks, files):
    """These bricks also miss a write, so that they cannot stand in for another."""
    for brick in bricks:
        clinics.unplug_disk(brick)
    wrong = [name for name, data in files.items()
             if rot.contents_or_errno(f"{volume.root}/{name}") != data]
    volume.test.equal(wrong, [], volume.name + ": files that are wrong or unreadable")
    for name in files:
        write(f"{volume.root}/{name}", b"later")
        files[name] = b"later" + files[name][5:]


def every_change_leaves_full_redundancy(test, clinic):
    for name, data_bricks, redundancy in ("narrow", 2, 1), ("odd", 3, 1), ("wide", 4, 2):
        volume = dispersed(clinic, name, data_bricks, redundancy)
        cases = changes(data_bricks * BLOCK)
        files = volume.put(**dict.fromkeys(cases, 4 * data_bricks * BLOCK + 5000))
        absent = volume.bricks[-redundancy:]
        with without_heal(clinic):
            for file, (block, change) in cases.items():
                for brick in volume.bricks[:redundancy]:
                    flip(f"{brick.dir}/{file}", block * BLOCK + 9)
                change(f"{volume.root}/{file}")
                files[file] = rot.changed(files[file], change)
            check_without(volume, absent, files)
        volume.bring_back(*absent)
        volume.end_with(files)


def parallel_writers_share_a_bad_block(test, clinic):
    volume = dispersed(clinic, "busy", 2, 1)
    data = bytearray(volume.put(file=4 * BLOCK)["file"])
    pages = {at: volume.random.randbytes(4096) for at in range(0, 4 * BLOCK, 16384)}
    with without_heal(clinic):
        flip(volume.bricks[0].dir + "/file", 5000)
        flip(volume.bricks[1].dir + "/file", BLOCK + 5000)
        with concurrent.futures.ThreadPoolExecutor(16) as threads:
            list(threads.map(lambda at: write(volume.root + "/file", pages[at], at), pages))
        for at, page in pages.items():
            data[at:at + len(page)] = page
        files = {"file": bytes(data)}
        check_without(volume, volume.bricks[2:], files)
    volume.bring_back(volume.bricks[2])
    volume.end_with(files)


def a_squashed_client_rebuilds_its_own_file(test, clinic):
    volume = dispersed(clinic, "squash", 2, 1)
    files = volume.put(file=4 * BLOCK)
    path = volume.root + "/file"
    os.chown(path, USER, USER)
    os.chmod(path, 0o600)
    volume.gluster("set", "server.root-squash", "on")
    volume.await_true(lambda: harness.errno_of(read, path) == errno.EACCES, "root is squashed")
    descriptor = os.open(volume.root, os.O_PATH)
    with without_heal(clinic):
        flip(volume.bricks[0].dir + "/file", 9000)
        subprocess.run(["dd", "of=file", "conv=notrunc,fsync", "status=none"], input=b"new",
                       user=USER, group=USER, cwd=f"/proc/self/fd/{descriptor}", check=True,
                       pass_fds=[descriptor])
    os.close(descriptor)
    test.equal(volume.count("Error count"), 0, "damaged files")
    test.check("Number of entries: 1" not in volume.gluster("heal", "info"), "nothing is stale")
    volume.gluster("set", "server.root-squash", "off")
    volume.end_with({"file": b"new" + files["file"][3:]})


def a_lost_block_takes_only_whole_changes(test, clinic):
    volume = dispersed(clinic, "lost", 2, 1)
    cases = changes(2 * BLOCK)
    cases["emptied"] = 4, lambda path: os.truncate(path, 0)
    cases["cut-off"] = 4, lambda path: os.truncate(path, 777)
    cases["last"] = 4, lambda path: write(path, b"n" * 5120, 8 * BLOCK)
    files = volume.put(**dict.fromkeys(cases, 8 * BLOCK + 5000))
    for file, (block, change) in cases.items():
        copies = [f"{brick.dir}/{file}" for brick in volume.bricks[:2]]
        for copy in copies:
            flip(copy, block * BLOCK + 9)
        if file in ("whole", "emptied", "cut-off", "last"):
            change(f"{volume.root}/{file}")
            files[file] = rot.changed(files[file], change)
            continue
        try:
            change(f"{volume.root}/{file}")
            test.check(False, f"{file}: the change is refused")
        except (OSError, subprocess.CalledProcessError):
            flip(copies[0], block * BLOCK + 9)  # as if a read error had passed
    volume.scrub()
    volume.end_with(files)


def a_replaced_end_can_be_continued(test, clinic):
    volume = dispersed(clinic, "end", 2, 1)
    data = volume.put(file=2 * BLOCK + 5000)["file"][:2 * BLOCK]
    for brick in volume.bricks[:2]:
        flip(brick.dir + "/file", BLOCK + 9)
    with open(volume.root + "/file", "r+b", buffering=0) as file:
        file.seek(2 * BLOCK)
        for piece in b"a" * 5120, b"b" * 1024, b"c" * 9:
            file.write(piece)
            data += piece
        test.check(os.pread(file.fileno(), 4 * BLOCK, 0) == data, "before any sync")
    volume.end_with({"file": data})


def a_stream_of_writes_replaces_a_lost_block(_test, clinic):
    volume = rot.Volume(clinic, "stream", "disperse 3 redundancy 1").enable()
    files = volume.put(**dict.fromkeys("abc", 64 * BLOCK))
    clinics.unplug_disk(volume.bricks[2])
    for number, name in enumerate(files, 1):
        flip(f"{volume.bricks[1].dir}/{name}", 5 * number * BLOCK)
        files[name] = volume.random.randbytes(64 * BLOCK)
        subprocess.run(["dd", f"of={volume.root}/{name}", "bs=1M", "iflag=fullblock",
                        "conv=notrunc,fsync", "status=none"], input=files[name], check=True)
    volume.bring_back(volume.bricks[2])
    volume.end_with(files)


def a_rollback_leaves_a_bad_block_repairable(test, clinic):
    """The write covers one brick's bad block, and ends inside another's."""
    volume = dispersed(clinic, "undone", 2, 1)
    files = volume.put(file=16 * BLOCK)
    clinics.unplug_disk(volume.bricks[2])
    write(volume.root + "/file", files["file"][-9:], 16 * BLOCK - 9)
    flip(volume.bricks[1].dir + "/file", BLOCK + 9)
    flip(volume.bricks[0].dir + "/file", 3 * BLOCK - 9)
    test.equal(harness.errno_of(write, volume.root + "/file", b"n" * (300 << 10), 2 * BLOCK),
               errno.EIO, "the write")
    volume.bring_back(volume.bricks[2])
    volume.end_with(files)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        every_change_leaves_full_redundancy, parallel_writers_share_a_bad_block,
        a_squashed_client_rebuilds_its_own_file, a_lost_block_takes_only_whole_changes,
        a_stream_of_writes_replaces_a_lost_block, a_rollback_leaves_a_bad_block_repairable,
        a_replaced_end_can_be_continued]), __doc__, clinics.add_arguments)
