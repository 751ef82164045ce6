#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A sharded copy gets no block of an earlier file, and no damage or lack of room stops it."""
import glob
import os
import pathlib
import shutil
import time
import uuid

from pairs import two_sites
import backups
import clinic as clinics
import harness
from unseen_losses import MIB, ONE_BRICK, bare_pair, compare_all, gfid_of, remove_from_brick

import power

BLOCK = 4 * MIB
LAYOUT = [f"trusted.glusterfs.shard.{key}" for key in ("block-size", "file-size")]


def write_islands(path, random, blocks):
    with open(path, "wb", buffering=0) as file:
        for block in blocks:
            os.pwrite(file.fileno(), random.randbytes(4096), block * BLOCK)


def a_file_that_is_created_again_gets_no_old_block(test, clinic):
    """The secondary has lost the first block of one, and begun to delete the other."""
    pair = bare_pair(clinic, "again", ONE_BRICK, backups.SHARDED)
    brick = pair.far_bricks[0]
    for name in "lost", "deleted", "gone":
        write_islands(f"{pair.near}/{name}", pair.random, [0, *range(20, 41)])
    pair.session.start().checkpoint()
    os.unlink(pair.near + "/gone")  # it leaves the directory of markers
    pair.session.checkpoint()
    pair.session.command("stop")
    test.check(os.stat(pair.far + "/lost").st_size > 0, "a mount knows the old layout")
    pair.site.server.gluster("volume", "set", "again2", "features.shard-block-size", "8MB")
    pair.site.server.gluster("volume", "stop", "again2")
    marker = f"{brick.dir}/.shard/.remove_me/{gfid_of(brick.dir + '/deleted')}"
    harness.write_text(marker, "")
    gfid = uuid.uuid4()
    os.setxattr(marker, "trusted.gfid", gfid.bytes)
    handles = f"{brick.dir}/.glusterfs/{gfid.hex[:2]}/{gfid.hex[2:4]}"
    os.makedirs(handles, exist_ok=True)
    os.link(marker, f"{handles}/{gfid}")
    for key in LAYOUT:
        os.setxattr(marker, key, os.getxattr(brick.dir + "/deleted", key))
    for name in "lost", "deleted":
        remove_from_brick(brick, f"{brick.dir}/{name}")
        test.run(["fallocate", "-p", "-o", str(20 * BLOCK), "-l", str(10 * BLOCK),
                  f"{pair.near}/{name}"])
    pair.site.server.gluster("volume", "start", "again2")
    pair.session.command("start")
    compare_all(pair)
    test.await_true(lambda: not harness.errno_of(os.listdir, pair.far), "it is up")
    pair.check("the copies")
    test.equal(glob.glob(brick.dir + "/.shard/.remove_me/*"), [], "markers")
    pair.end()


def a_vast_sparse_image_delays_nothing(test, clinic):
    """A request for each absent block would outlast the checkpoint's patience."""
    pair = bare_pair(clinic, "vast", ONE_BRICK, backups.SHARDED)
    blocks, size = [0, 5000, 3 << 20], 64 << 40
    write_islands(pair.near + "/image", pair.random, blocks)
    os.truncate(pair.near + "/image", size)
    pair.session.start().checkpoint()
    test.run(["fallocate", "-p", "-o", str(6000 * BLOCK), "-l", str(size), pair.near + "/image"])
    compare_all(pair)
    pair.remount()
    with open(pair.near + "/image", "rb") as near, open(pair.far + "/image", "rb") as far:
        found = [[os.pread(file.fileno(), 4096, block * BLOCK) for block in blocks]
                 for file in (near, far)]
    test.check(found[0] == found[1] and [any(data) for data in found[1]] == [True, True, False],
               "the islands")
    pair.end()


def a_change_inside_a_bad_block_replaces_it(test, clinic):
    for name, layout, options, data_bricks in (("cut", "distribute 1", backups.SHARDED, 1),
                                               ("coded", "disperse 3 redundancy 1", None, 2)):
        pair = bare_pair(clinic, name, ("distribute 1", layout), options)
        for words in ["enable"], ["signing-time", "1"]:
            pair.site.server.gluster("volume", "bitrot", name + "2", *words)
        pathlib.Path(pair.near, "cut").write_bytes(pair.random.randbytes(3000000))
        pathlib.Path(pair.near, "sparse").write_bytes(pair.random.randbytes(100000))
        os.truncate(pair.near + "/sparse", 3 * MIB)
        pair.session.start().checkpoint()
        test.await_true(lambda: "Signing:" not in pair.site.server.gluster(
            "volume", "bitrot", name + "2", "scrub", "status"), "the copies are signed")
        for brick in pair.far_bricks[:data_bricks]:
            for file, offset in ("cut", 1500000), ("sparse", 1000):
                with open(f"{brick.dir}/{file}", "r+b", buffering=0) as copy:
                    os.pwrite(copy.fileno(), b"rot", offset // data_bricks)
        os.truncate(pair.near + "/cut", 1500000)
        with open(pair.near + "/sparse", "r+b", buffering=0) as sparse:
            os.pwrite(sparse.fileno(), b"new", 1000)
        pair.remount()
        pair.check(name)
        pair.end()


def an_incomplete_file_makes_room_for_its_successor(test, clinic):
    pair = bare_pair(clinic, "full")
    disk = power.Disk(pair.site.server, 300)
    pair.site.server.gluster("volume", "create", "small", disk.brick("b").name, "force")
    pair.site.server.gluster("volume", "start", "small")
    with open(disk.dir + "/filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.dir).free - 40 * MIB)
    pair.session = pair.site.session("full", "small").start()
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(60 * MIB))
    pair.session.await_status("No space", "the large file does not fit")
    for number in range(300):
        pathlib.Path(pair.near, str(number)).write_bytes(pair.random.randbytes(20000))
    harness.write_text(pair.near + "/new", "new")
    os.rename(pair.near + "/new", pair.near + "/large")
    copy = pathlib.Path(disk.dir, "b", "large")
    test.check(any(harness.comes_true(lambda: copy.exists() and copy.stat().st_size == 3)
                   for _ in range(3)), "the successor arrives")
    pair.end()


def an_older_writer_does_not_stop_the_secondary(test, clinic):
    pair = bare_pair(clinic, "older", ONE_BRICK, backups.SHARDED)
    brick = pair.far_bricks[0]
    pathlib.Path(pair.near, "image").write_bytes(b"kept")
    pair.session.start().checkpoint()
    pair.session.command("stop")
    pair.site.server.gluster("volume", "stop", "older2")
    with open(brick.dir + "/image", "ab") as base:
        base.write(b"unfinished")
    os.setxattr(brick.dir + "/.glusterfs/mortar", "trusted.mortar.older-writer",
                int(time.time()).to_bytes(8, "big"))
    pair.site.server.gluster("volume", "start", "older2")
    os.truncate(pair.near + "/image", 3 * BLOCK)
    pair.session.command("start")
    pair.session.checkpoint()
    test.await_true(lambda: not harness.errno_of(os.listdir, pair.far), "it is up")
    pair.check("the copy")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([a_file_that_is_created_again_gets_no_old_block,
                      a_vast_sparse_image_delays_nothing, a_change_inside_a_bad_block_replaces_it,
                      an_incomplete_file_makes_room_for_its_successor,
                      an_older_writer_does_not_stop_the_secondary])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
