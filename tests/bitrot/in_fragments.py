#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A change to a bad block of a fragment goes ahead, and the other fragments repair it."""
import concurrent.futures
import os
import subprocess

import rot
from rot import BLOCK, append, flip, punch, write

import clinic as clinics
import harness
import nlm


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


def every_change_is_repaired_to_full_redundancy(test, clinic):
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
        volume.scrub()
        volume.await_repaired()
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
    volume.scrub()
    volume.await_repaired()
    check_without(volume, volume.bricks[2:], files)
    volume.bring_back(volume.bricks[2])
    volume.end_with(files)


def a_whole_change_replaces_a_lost_block(_test, clinic):
    volume = dispersed(clinic, "lost", 2, 1)
    cases = {"whole": changes(2 * BLOCK)["whole"],
             "emptied": (4, lambda path: os.truncate(path, 0)),
             "cut-off": (4, lambda path: os.truncate(path, 777)),
             "last": (4, lambda path: write(path, b"n" * 5120, 8 * BLOCK))}
    files = volume.put(**dict.fromkeys(cases, 8 * BLOCK + 5000))
    for file, (block, change) in cases.items():
        for brick in volume.bricks[:2]:
            flip(f"{brick.dir}/{file}", block * BLOCK + 9)
        change(f"{volume.root}/{file}")
        files[file] = rot.changed(files[file], change)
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


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        every_change_is_repaired_to_full_redundancy, parallel_writers_share_a_bad_block,
        a_whole_change_replaces_a_lost_block, a_replaced_end_can_be_continued,
        a_stream_of_writes_replaces_a_lost_block,
    ]), __doc__, clinics.add_arguments)
