#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A volume with redundancy has checksums unless its owner declines them, and health says what they
have found and how far they have got."""
import os
import pathlib

import rot
from rot import BLOCK, flip, read, write
from two_faults import small_disk

import clinic as clinics
import harness

DATA = bytes(range(256)) * (3 * BLOCK // 256)


def state_of(clinic, volume):
    row, = [one for one in clinic.report()["volumes"] if one["name"] == volume.name]
    return row.get("bitrot")


def await_protected(clinic, volume):
    volume.await_true(lambda: (state_of(clinic, volume) or {}).get("protectedPercent") == 100,
                      "all files are protected")


def has_checksums(brick, name):
    return rot.ANCHOR in os.listxattr(f"{brick.dir}/{name}")


def damage_is_caught_and_its_disk_named(test, clinic, layout):
    volume = rot.Volume(clinic, layout.split()[0], layout)
    write(volume.root + "/file", DATA)
    test.equal(state_of(clinic, volume)["protectedPercent"], 100, "a new volume")
    for brick in volume.bricks:
        flip(brick.dir + "/file", 9 + volume.bricks.index(brick) * rot.PAGE)
    test.check(read(volume.root + "/file") == DATA, "a file whose every copy is damaged somewhere")
    volume.await_repaired()
    last = volume.bricks[-1]
    last.kill()
    finding = clinic.see("DISK_RETURNS_DAMAGE", "degraded", last.name, "1 bad block")
    clinic.await_report(lambda report: "BRICK_DOWN" not in clinics.codes_of(report), "all bricks")
    clinic.cure(finding)
    volume.delete()


def a_replica_is_checked(test, clinic):
    damage_is_caught_and_its_disk_named(test, clinic, "replica 3")


def a_fragment_is_checked(test, clinic):
    damage_is_caught_and_its_disk_named(test, clinic, "disperse 3 redundancy 1")


def the_other_volumes_of_a_bad_disk_are_scrubbed(test, clinic):
    met, other = (rot.Volume(clinic, name, "replica 3") for name in ("met", "other"))
    for volume in met, other:
        write(volume.root + "/file", DATA)
    for volume, bricks in (other, other.bricks[:1]), (met, met.bricks):
        for brick in bricks:
            flip(brick.dir + "/file", 9 + volume.bricks.index(brick) * rot.PAGE)
    test.check(read(met.root + "/file") == DATA, "a read meets the damage")
    other.await_true(lambda: read(other.bricks[0].dir + "/file") == DATA, "nobody reads the other")
    clinic.see("DISK_RETURNS_DAMAGE", "degraded", other.bricks[0].name, "1 bad block")
    for volume in met, other:
        volume.delete()


def a_disk_that_returns_damage_is_scrubbed_before_it_is_the_only_copy(test, clinic):
    volume = rot.Volume(clinic, "last", "replica 3 arbiter 1")
    write(volume.root + "/file", DATA)
    for brick in volume.bricks[:2]:
        flip(brick.dir + "/file", 9 + volume.bricks.index(brick) * rot.PAGE)
    test.check(read(volume.root + "/file") == DATA, "the file")
    volume.await_repaired()
    new, = clinic.pool.new_bricks(1, [volume.bricks[1].server])
    done = clinic.here.try_gluster("volume", "replace-brick", "last", volume.bricks[1].name,
                                   new.name, "commit", "force")
    test.check(done.status != 0 and "scrub" in done.text, f"a refusal: {done.text}")
    volume.delete()


def a_clone_keeps_the_checksums_of_its_snapshot(test, clinic):
    disk = small_disk(clinic)
    volume = rot.Volume(clinic, "origin", "disperse 3 redundancy 1",
                        bricks=[disk.brick(f"origin{index}") for index in range(3)])
    write(volume.root + "/file", DATA)
    for words in ["create", "kept", "origin", "no-timestamp"], ["activate", "kept"]:
        clinic.here.gluster("snapshot", *words)
    for index, path in enumerate(sorted(pathlib.Path(disk.dir).rglob("file"))):
        flip(str(path), 9 + index * rot.PAGE)
    clinic.here.gluster("snapshot", "clone", "twin", "kept")
    clinic.here.gluster("volume", "start", "twin")
    mount = clinic.pool.mount("twin")
    test.check(read(mount.dir + "/file") == DATA, "the clone's file")
    clinic.delete("twin", mount)
    clinic.here.gluster("snapshot", "delete", "kept")
    volume.delete()


def glusterfs_sees_nothing_until_it_is_enabled(test, clinic):
    volume = rot.Volume(clinic, "stored", "replica 3")
    write(volume.root + "/file", DATA)
    brick = pathlib.Path(volume.bricks[0].dir)
    tables = set(brick.glob(".glusterfs/mortar/bitrot.*"))
    stored = clinic.here.run(["sh", "-c", "cat /var/lib/glusterd/vols/stored/*.vol"]).text
    test.check("bitrot" not in volume.gluster("info") and "bitrot on" not in stored, "no option")
    test.equal(volume.gluster("get", "features.bitrot").split()[-1], "on", "what is in force")
    volume.gluster("bitrot", "enable")
    volume.gluster("reset", "features.bitrot", "force")
    test.check(tables and set(brick.glob(".glusterfs/mortar/bitrot.*")) == tables,
               "enabling and resetting keep the checksums")
    volume.delete()


def they_come_and_go_with_redundancy(test, clinic):
    volume = rot.Volume(clinic, "grown", "distribute 1")
    write(volume.root + "/old", DATA)
    test.check(not has_checksums(volume.bricks[0], "old"), "one brick has none")
    added = [brick.name for brick in clinic.pool.new_bricks(2, clinic.pool.servers[1:])]
    volume.gluster("add-brick", "replica", "3", *added, "force")
    await_protected(clinic, volume)
    test.check(has_checksums(volume.bricks[0], "old"), "its file gets them with the replicas")
    clinic.await_healthy()
    volume.gluster("remove-brick", "replica", "1", *added, "force")
    test.equal(state_of(clinic, volume), None, "they end with the last copy")
    volume.delete()


def an_older_volume_is_converted_unless_declined(test, clinic):
    older, declined = (rot.Volume(clinic, name, "replica 3") for name in ("older", "declined"))
    for volume in older, declined:
        volume.gluster("bitrot", "disable")
        write(volume.root + "/file", DATA)
    clinic.pool[2].glusterd.stop()
    older.gluster("reset", "features.bitrot", "force")      # as an earlier release has left it
    clinic.see("CHECKSUMS_PENDING", None, "older", "no checksums yet")
    clinic.pool[2].start()
    await_protected(clinic, older)
    test.equal([has_checksums(brick, "file") for brick in older.bricks + declined.bricks],
               [True] * 3 + [False] * 3, "the copies that have checksums")
    for volume in older, declined:
        volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_replica_is_checked, a_fragment_is_checked, glusterfs_sees_nothing_until_it_is_enabled,
        they_come_and_go_with_redundancy, an_older_volume_is_converted_unless_declined,
        a_disk_that_returns_damage_is_scrubbed_before_it_is_the_only_copy,
        a_clone_keeps_the_checksums_of_its_snapshot, the_other_volumes_of_a_bad_disk_are_scrubbed,
    ]), __doc__, clinics.add_arguments)
