#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A byte at the last offset that the bricks' file system has is read, healed, repaired, and kept by
a snapshot. Nothing may round it up beyond that limit."""
import errno
import os

import stage
import cluster
import harness

OFFSETS = {"xfs": (1 << 50, (1 << 63) - 4097, (1 << 63) - 2), "ext4": ((1 << 44) - 4097,)}


def put(path, offset, byte):
    fd = os.open(path, os.O_CREAT | os.O_WRONLY)
    try:
        os.pwrite(fd, byte, offset)
        os.fsync(fd)
    finally:
        os.close(fd)


def get(path, offset):
    fd = os.open(path, os.O_RDONLY)
    try:
        return os.pread(fd, 1, offset)
    finally:
        os.close(fd)


def rot(path, offset):
    before = os.stat(path)
    put(path, offset, b"x")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def brick_on(test, site, kind, name):
    path = f"{site.pool.dir}/{kind}-{name}"
    os.mkdir(path)
    test.run(["truncate", "-s", "320M", path + ".image"])
    test.run([f"mkfs.{kind}", "-q", *["-b4096"] * (kind == "ext4"), path + ".image"])
    test.run(["mount", "-o", "loop", path + ".image", path])
    return cluster.Brick(site.pool[0], path + "/brick")


def check_bytes(test, kind, top, what):
    test.equal([get(f"{top}/{offset}", offset) for offset in OFFSETS[kind]],
               [b"a"] * len(OFFSETS[kind]), f"{kind}: {what}")


def on_file_system(test, site, kind):
    def is_scrubbed():
        status = site.command("bitrot", "scrub", "status")
        return "(Idle)" in status and "Scrubber pending" not in status

    gluster = site.pool[0].gluster
    bricks = site.pool.create("v", "replica 3",
                              bricks=[brick_on(test, site, kind, name) for name in "abc"]).bricks
    site.await_reach(root := site.mount(), bricks)
    site.command("reset-brick", bricks[2], "start")
    for offset in OFFSETS[kind]:
        put(f"{root}/{offset}", offset, b"a")
    if kind == "ext4":
        test.equal(harness.errno_of(put, root + "/beyond", 1 << 44, b"a"), errno.EFBIG, "beyond it")
    site.command("start", "force")
    check_bytes(test, kind, site.mount(), "another mount")
    site.await_healed()
    check_bytes(test, kind, bricks[2].dir, "the healed copy")
    site.command("bitrot", "scrub", "ondemand")
    site.await_true(is_scrubbed, "the scrub ends")
    test.check("Error count: 0" in site.command("bitrot", "scrub", "status"), "and finds nothing")
    for offset in OFFSETS[kind]:
        rot(f"{bricks[0].dir}/{offset}", offset)
    site.command("bitrot", "scrub", "ondemand")
    site.await_true(lambda: all(get(f"{bricks[0].dir}/{offset}", offset) == b"a"
                                for offset in OFFSETS[kind]), "damage there is repaired")
    gluster("snapshot", "create", kind, "v", "no-timestamp", "force")
    for offset in OFFSETS[kind]:
        put(f"{root}/{offset}", offset, b"b")
    gluster("snapshot", "restore", kind, "/", "force")
    check_bytes(test, kind, site.mount(), "after a restore")
    gluster("snapshot", "delete", "all")
    for verb in "stop", "delete":
        site.command(verb)


def scenario(test, site):
    for kind in OFFSETS:
        on_file_system(test, site, kind)


stage.main(scenario, __doc__, servers=1)
