#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots stay usable after bricks are added or removed, and after a server is lost for good."""
import os
import re

import support
import cluster
import harness
import healing
import trees


def filled(test, site, name, layout):
    volume = site.volume(name, layout, disks=site.disks[:3])
    live = site.mount(name)
    trees.fill(live.dir, test.random, 15)
    expected = support.describe(live.dir)
    live.umount()
    return volume, expected


def bricks_of(site, name):
    return re.findall(r"^Brick\d+: (\S+)", site.here.gluster("volume", "info", name), re.MULTILINE)


def check_clone(site, name, snapshot, expected):
    site.snapshot("clone", name, snapshot)
    site.here.gluster("volume", "start", name)
    site.check_mounted(name, expected, "the clone")
    site.here.gluster("volume", "stop", name)


def a_brick_was_added(test, site):
    filled(test, site, "grown", "distribute 1")
    site.take("small", "grown")
    added = site.disks[1].brick("added")
    for path in (f"{site.disks[0].dir}/{support.STORE}{below}" for below in ("", "/brick")):
        site.refuses(f"volume create wrong s1:{path} force", "is for snapshots only")
    site.here.gluster("volume", "add-brick", "grown", added.name, "force")
    live = site.mount("grown")
    os.mkdir(live.dir + "/later")
    live.umount()
    site.here.gluster("volume", "stop", "grown")
    test.check(added.name + " has left the volume" in site.snapshot("restore", "small"),
               "restore names the brick")
    site.refuses(f"volume add-brick grown {added.name} force", "Empty it first")
    test.run(["rm", "-r", added.dir])
    site.here.gluster("volume", "add-brick", "grown", added.name, "force")
    site.here.gluster("volume", "start", "grown")
    live = site.mount("grown")
    test.equal(sorted(os.listdir(live.dir)), ["tree"], "nothing has returned")
    live.umount()
    site.here.gluster("volume", "stop", "grown")


def a_replica_without_a_copy_was_removed(test, site):
    volume, expected = filled(test, site, "shrunk", "2 x replica 3")
    site.here.gluster("volume", "reset-brick", "shrunk", volume.bricks[2].name, "start")
    site.take("partial", "shrunk")
    site.here.gluster("volume", "start", "shrunk", "force")
    site.here.gluster("volume", "remove-brick", "shrunk", "replica", "2", volume.bricks[2].name,
                      volume.bricks[5].name, "force")
    site.restore("partial", "shrunk")
    test.equal(bricks_of(site, "shrunk"), [volume.bricks[index].name for index in (0, 1, 3, 4)],
               "the volume keeps two replicas")
    site.check_mounted("shrunk", expected, "the restored volume")
    test.equal(site.copies(), [], "no copy is left")
    site.here.gluster("volume", "stop", "shrunk")


def a_disk_is_not_mounted(test, site):
    moved = filled(test, site, "bare", "replica 3")[0].bricks[0].dir
    site.take("whole", "bare")
    site.here.gluster("volume", "stop", "bare")
    test.run(["mount", "--bind", moved, moved])
    site.refuses("snapshot restore whole", "is a mount point now")
    cluster.unmount_disk(test, moved)
    disk = site.disks[2]
    cluster.unmount_disk(test, disk.dir)
    site.refuses("snapshot restore whole", "its disk is not mounted")
    test.equal(os.listdir(disk.dir), [], "nothing is put on the mount point")
    site.snapshot("delete", "whole")
    disk.mount()
    site.await_true(lambda: not site.copies(), "the copy is freed when the disk returns")
    site.here.gluster("volume", "delete", "bare")


def a_brick_must_not_contain_snapshots(test, site):
    os.mkdir(site.disks[0].dir + "/outer")
    bricks = [site.disks[0].brick(name) for name in ("outer/inner", "stays")]
    site.pool.create("nest", "replica 2", bricks=bricks)
    site.take("nested", "nest")
    site.here.gluster("volume", "remove-brick", "nest", "replica", "1", bricks[0].name, "force")
    site.refuses(f"volume create wrong s1:{site.disks[0].dir}/outer force", "contain snapshots")
    site.here.gluster("volume", "stop", "nest")
    site.snapshot("delete", "nested")
    site.here.gluster("volume", "delete", "nest")
    test.equal(site.copies(), [], "no copy is left")


def a_server_is_lost(test, site):
    volume, expected = filled(test, site, "v", "replica 3")
    site.take("old", "v")
    site.snapshot("activate", "old")
    site.pool[2].kill()
    site.refuses("snapshot clone early old", "s3")
    successor = site.disks[0].brick("successor")
    site.here.gluster("volume", "replace-brick", "v", volume.bricks[2].name, successor.name,
                      "commit", "force")
    check_clone(site, "three", "old", expected)
    test.equal([name[:2] for name in bricks_of(site, "three")], ["s1", "s2", "s1"], "its servers")
    for name in ("grown", "shrunk"):
        site.here.gluster("volume", "delete", name)
    site.refuses("peer detach s3", "s3")
    site.here.gluster("peer", "detach", "s3", "force")
    site.check_mounted("/snaps/old/v", expected, "the snapshot after the detach")
    site.await_true(lambda: not any(map(healing.unfinished, [*volume.bricks[:2], successor])) and
                    "Number of entries: 0" in site.here.gluster("volume", "heal", "v", "info"),
                    "self-heal ends")
    site.here.gluster("volume", "remove-brick", "v", "replica", "2", successor.name, "force")
    check_clone(site, "two", "old", expected)
    test.equal([name[:2] for name in bricks_of(site, "two")], ["s1", "s2"], "its servers")
    site.restore("old", "v")
    site.check_mounted("v", expected, "the restored volume")


def the_oldest_makes_room(test, site):
    site.snapshot("config", "v", "snap-max-hard-limit", "1")
    site.take("first", "v")
    site.refuses("snapshot create second v no-timestamp", "maximum limit")
    site.snapshot("config", "auto-delete", "enable")
    site.take("second", "v")
    test.equal(site.json("list")["snapshots"], ["second"], "auto-delete at the hard limit")
    site.snapshot("config", "auto-delete", "disable")
    site.snapshot("config", "v", "snap-max-hard-limit", "3")
    site.snapshot("schedule", "v", "often", "every", "1s", "keep", "2")
    site.await_true(lambda: len(site.json("list")["snapshots"]) == 3, "the schedule is full")
    site.here.gluster("volume", "reset-brick", "v", bricks_of(site, "v")[0], "start")
    site.await_true(lambda: b"has failed, and will" in healing.read(site.here.glusterd.log) +
                    healing.read(site.pool[1].glusterd.log), "it fails")
    test.check(len(site.json("list")["snapshots"]) >= 3, "and deletes nothing")


def main(test):
    site = support.Site(test, mib=512)
    rare = [a_disk_is_not_mounted, a_brick_must_not_contain_snapshots][:test.number(0, 2)]
    for case in (a_brick_was_added, a_replica_without_a_copy_was_removed, *rare,
                 a_server_is_lost, the_oldest_makes_room):
        with test.step(case.__name__.replace("_", " "), limit=600):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
