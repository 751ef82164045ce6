#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Backups trust mtimes. An overwrite keeps its new one when all bricks crash, and self-heal gives
the copies of an interrupted change the same one."""
import os
import struct
import time

import stage
import cluster
import harness
import healing

TIMES = "trusted.glusterfs.mdata"


def stored_mtime(brick, name="f"):
    return struct.unpack_from(">Q", os.getxattr(f"{brick.dir}/{name}", TIMES), 25)[0]


def other_changes(test, site, volume, options):
    """Without an fsync, and without a change of size."""
    direct = "dd if=/dev/zero of=direct bs=4k count=1 conv=notrunc oflag=direct"
    changes = {"direct": direct, "punched": "xfs_io -c 'fpunch 0 4k' punched",
               "zeroed": "xfs_io -c 'fzero 0 4k' zeroed"}
    if not options:
        changes["copied"] = "xfs_io -c 'copy_range -l 4k direct' copied"
    bricks = site.pool.create(volume, "replica 3", options).bricks
    root = site.pool.mount(volume).dir
    for name in changes:
        stage.write_synced(f"{root}/{name}", b"x" * 8192)
        os.utime(f"{root}/{name}", (1000, 1000))
    pids = [pid for brick in bricks for pid in brick.server.pids(brick.dir)]
    test.run(["sh", "-ec", "; ".join(changes.values())], cwd=root)
    cluster.kill(pids)
    for name in changes:
        test.check(min(stored_mtime(brick, name) for brick in bricks) > 1000, f"{volume}: {name}")
    site.pool[0].gluster("volume", "start", volume, "force")


def a_reader_gets_the_second_write(test, site, volume, layout):
    """Both come within a second, and another mount reads in between."""
    def put(data):
        with open(writer + "/f", "r+b") as file:
            file.write(data)

    bricks = site.pool.create(volume, layout).bricks
    writer, reader = (site.pool.mount(volume, args=["--attribute-timeout=1"]).dir for _ in "12")
    stage.write_synced(writer + "/f", b"000")
    os.utime(writer + "/f", (1000, 1000))
    pids = [pid for brick in bricks for pid in brick.server.pids(brick.dir)]
    put(b"old")
    time.sleep(0.05)        # a mount keeps no pages of a file that has only just changed
    test.equal(healing.read(reader + "/f"), b"old", f"{volume}: the first write")
    seen = os.stat(reader + "/f").st_mtime_ns
    put(b"new")
    cluster.kill(pids)
    site.pool[0].gluster("volume", "start", volume, "force")
    site.await_true(lambda: not harness.errno_of(healing.read, reader + "/f"), "the bricks run")
    test.equal(healing.read(reader + "/f"), b"new", f"{volume}: the second write")
    test.check(os.stat(reader + "/f").st_mtime_ns != seen, f"{volume}: it has another mtime")


def scenario(test, site):
    bricks, gluster = site.pool.create("v", "replica 3").bricks, site.pool[0].gluster
    site.await_reach(root := site.mount(), bricks)
    stage.write_synced(root + "/f", b"old")
    os.utime(root + "/f", (1000, 1000))
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the file is clean")
    old_times = os.getxattr(bricks[0].dir + "/f", TIMES)
    pids = [pid for brick in bricks for pid in brick.server.pids(brick.dir)]
    healing.write(root + "/f", b"new")
    cluster.kill(pids)
    test.check(min(map(stored_mtime, bricks)) > 1000, "the crash keeps the new mtime")
    gluster("volume", "start", "v", "force")
    site.await_healed()

    gluster("volume", "stop", "v")
    for brick in bricks[:2]:
        os.setxattr(brick.dir + "/f", TIMES, old_times)
    os.setxattr(bricks[2].dir + "/f", "trusted.afr.dirty", struct.pack(">III", 0, 1, 0))
    gluster("volume", "start", "v")
    site.await_true(lambda: site.pool[0].try_gluster("volume", "heal", "v", "full")
                    and min(map(stored_mtime, bricks)) > 1000, "all copies get the later mtime")
    other_changes(test, site, "whole", {})
    other_changes(test, site, "sharded", {"features.shard": "on"})
    a_reader_gets_the_second_write(test, site, "single", "distribute 1")
    a_reader_gets_the_second_write(test, site, "triple", "replica 3")


stage.main(scenario, __doc__, servers=1)
