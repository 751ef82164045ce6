#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Replicas hide and repair rot, and a bad or outdated block never replaces a good one."""
import errno
import glob
import os

import rot
from rot import BLOCK, flip, read, write

import clinic as clinics
import harness


def check_copies(volume, name, data, count):
    for brick in volume.bricks[:count]:
        volume.test.equal(read(f"{brick.dir}/{name}"), data, f"{name} on {brick.name}")


def await_healed(volume):
    volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3, "it heals")


def each_replica_gets_its_blocks_back(test, clinic):
    volume = rot.Volume(clinic, "r", "replica 3").enable()
    files = volume.put(large=3 * BLOCK, small=77, grown=500, longer=BLOCK + 9, everywhere=BLOCK)
    before = os.stat(volume.root + "/large")
    for index, brick in enumerate(volume.bricks):
        flip(brick.dir + "/large", index * BLOCK)
        flip(brick.dir + "/everywhere", index)
    flip(volume.bricks[0].dir + "/small", 0)
    flip(volume.bricks[1].dir + "/small", 0)
    for name, size in ("grown", 7), ("longer", 2 * BLOCK):
        with open(f"{volume.bricks[2].dir}/{name}", "ab") as file:
            file.write(b"x" * size)
    for name in "large", "small":
        test.equal(b"".join(read(f"{volume.root}/{name}", number * BLOCK, BLOCK)
                            for number in range(3)), files[name], "reads before the repair")
    test.equal(harness.errno_of(read, volume.root + "/everywhere"), errno.EIO, "no good copy")
    volume.scrub()
    volume.await_true(lambda: volume.count("Error count") == 3, "the others are repaired")
    await_healed(volume)
    for name in "large", "small", "grown", "longer":
        check_copies(volume, name, files[name], 3)
    after = os.stat(volume.root + "/large")
    test.equal((after.st_mtime_ns, after.st_ctime_ns), (before.st_mtime_ns, before.st_ctime_ns),
               "a repair is no change")
    os.unlink(volume.root + "/everywhere")

    flip(volume.bricks[0].dir + "/large", 5)
    write(volume.root + "/large", b"written beside rot", 99)
    volume.await_repaired()
    check_copies(volume,
                 "large", files["large"][:99] + b"written beside rot" + files["large"][117:],
                 3)
    volume.delete()


def an_outdated_replica_gives_only_what_still_matches(test, clinic):
    volume = rot.Volume(clinic, "a", "replica 3 arbiter 1").enable()
    old = volume.put(one=2 * BLOCK, other=2 * BLOCK)
    good, outdated, _ = volume.bricks
    clinics.unplug_disk(outdated)
    for name in old:
        write(f"{volume.root}/{name}", b"new")
    volume.await_true(lambda: "Signing" not in volume.status(), "the change is signed")
    flip(good.dir + "/one", BLOCK)
    flip(good.dir + "/other", 9)
    volume.scrub()
    clinics.plug_disk(outdated)
    volume.gluster("start", "force")
    volume.await_true(lambda: {read(brick.dir + "/one") for brick in (good, outdated)}
                      == {b"new" + old["one"][3:]}, "one copy is repaired, and the other healed")
    test.equal(harness.errno_of(read, volume.root + "/other", 0, 3), errno.EIO, "never old data")
    test.equal(read(outdated.dir + "/other"), old["other"], "nor is the bad block copied")
    volume.delete()


def shards_and_migrated_files_are_covered(test, clinic):
    volume = rot.Volume(clinic, "s", "replica 2", {
        "features.shard": "on", "features.shard-block-size": "4MB"}).enable()
    files = volume.put(image=5 << 20, **{f"f{number}": 999 for number in range(8)})
    for name in files:
        flip(f"{volume.bricks[0].dir}/{name}", 0)
    flip(*glob.glob(volume.bricks[1].dir + "/.shard/*.1"), 0)
    volume.gluster("add-brick", *(brick.name for brick in clinic.pool.new_bricks(2)), "force")
    volume.gluster("rebalance", "start", "force")
    volume.await_true(lambda: "in progress" not in volume.gluster("rebalance", "status"), "it ends")
    volume.await_signed()
    volume.scrub()
    volume.await_repaired()
    volume.bricks[1].server.kill()
    for name, data in files.items():
        test.equal(read(f"{volume.root}/{name}"), data, name + " from the first replicas")


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        each_replica_gets_its_blocks_back, an_outdated_replica_gives_only_what_still_matches,
        shards_and_migrated_files_are_covered]), __doc__, clinics.add_arguments)
