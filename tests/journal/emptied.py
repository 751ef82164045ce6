#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterfind does not trust a journal that lacks what happened to the volume's files."""
import os
import pathlib
import signal

import commands
from backups import empty_by_hand, next_second
from commands import check_incomplete, cluster, harness

import power


def begin(site, volume, volume_type="distribute 1"):
    bricks = site.pool.create(volume, volume_type).bricks
    site.says(f"create s {volume}", 0, f"Session s created with volume {volume}")
    return bricks


def grow(site, volume, volume_type):
    """Adds a set, and creates files on it."""
    bricks = site.pool.new_bricks(cluster.layout(volume_type)[1])
    site.pool[0].gluster("volume", "add-brick", volume, *(b.name for b in bricks), "force")
    mount = site.pool.mount(volume)
    os.mkdir(mount.dir + "/dir")
    for number in range(30):
        pathlib.Path(mount.dir, f"dir/{number}").touch()
    mount.umount()
    site.test.require(os.listdir(bricks[0].dir + "/dir"), "the new set has files")
    return bricks


def a_query_misses_the_only_brick(test, site):
    for volume, keeps_xattrs in ("disk", False), ("files", True):
        bricks = begin(site, volume)
        since = next_second()
        mount = site.pool.mount(volume)
        pathlib.Path(mount.dir, "lost").touch()
        mount.umount()
        query = f"query {volume} {site.out} --since-time"
        test.equal(site.lines(f"{query} {since}"), ["NEW lost"], "before the loss")
        empty_by_hand(site.pool[0], volume, bricks, keeps_xattrs)
        check_incomplete(site, f"{query} {since}", "does not reach back")
        test.equal(site.lines(f"{query} {next_second()}"), [], "since the loss")


def a_new_set_is_read_from_its_start(test, site):
    begin(site, "kept", "replica 3")
    grow(site, "kept", "replica 3")
    for verb in "stop", "start":
        site.pool[0].gluster("volume", verb, "kept")
    test.equal([line for line in site.lines(f"pre s kept {site.out}") if "NEW dir/" in line],
               sorted(f"NEW dir/{number}" for number in range(30)), "also after a restart")


def a_new_set_that_was_emptied_is_missed(_test, site):
    for volume, volume_type, keeps_xattrs in (("replicas", "replica 3", False),
                                              ("fragments", "disperse 3 redundancy 1", False),
                                              ("single", "distribute 1", True)):
        begin(site, volume, volume_type)
        empty_by_hand(site.pool[0], volume, grow(site, volume, volume_type), keeps_xattrs)
        check_incomplete(site, f"pre s {volume} {site.out}", "does not reach back")


def files_deleted_beside_the_journal_are_missed(_test, site):
    brick, = begin(site, "wiped")
    mount = site.pool.mount("wiped")
    pathlib.Path(mount.dir, "lost").touch()
    mount.umount()
    site.pool[0].gluster("volume", "stop", "wiped")
    os.unlink(brick.dir + "/lost")
    site.pool[0].gluster("volume", "start", "wiped", "force")
    check_incomplete(site, f"pre s wiped {site.out}", "does not reach back")


def a_restore_in_place_is_noticed(test, site):
    for volume, tool in ("cp", ["cp", "-a"]), ("rsync", ["rsync", "-aHX", "--inplace", "--delete"]):
        brick, = begin(site, volume)
        saved = test.fresh_dir("saved")
        for text in "old", "newer":
            since = next_second()
            mount = site.pool.mount(volume)
            pathlib.Path(mount.dir, "file").write_text(text)
            mount.umount()
            site.pool[0].gluster("volume", "stop", volume)
            source, target = (brick.dir, saved) if text == "old" else (saved, brick.dir)
            test.run([*tool, source + "/.", target])
            site.pool[0].gluster("volume", "start", volume, "force")
            if text == "old":
                test.equal(site.lines(f"pre s {volume} {site.out}"), ["NEW file"], "after a copy")
        check_incomplete(site, f"query {volume} {site.out} --since-time {since}",
                         "does not reach back")


def changes_after_a_read_only_start_are_missed(test, site):
    server, disk = site.pool[0], site.disk
    brick = disk.brick("b")
    site.pool.create("frozen", "distribute 1", {"storage.health-check-interval": "0"}, [brick])
    site.says("create s frozen", 0, "Session s created with volume frozen")
    server.gluster("volume", "stop", "frozen")
    test.run(["mount", "-o", "remount,ro", disk.dir])
    server.gluster("volume", "start", "frozen")
    mount, (pid,) = site.pool.mount("frozen"), server.pids(brick.dir)
    test.run(["mount", "-o", "remount,rw", disk.dir])
    pathlib.Path(mount.dir, "new").touch()
    os.kill(pid, signal.SIGKILL)
    mount.umount()
    for verb in "stop", "start":
        server.gluster("volume", verb, "frozen")
    check_incomplete(site, f"pre s frozen {site.out}", "does not reach back")
    server.gluster("volume", "stop", "frozen")


def check_rollback(test, site, volume, step, flags=""):
    """The backup takes that step between the disk's snapshot and its rollback."""
    server, disk = site.pool[0], site.disk
    site.pool.create(volume, "distribute 1", None, [disk.brick(volume)])
    site.says(f"create s {volume}", 0, f"Session s created with volume {volume}")
    site.lines(f"pre s {volume} {site.out}")
    for source, target in (disk.image, disk.image + ".old"), (disk.image + ".old", disk.image):
        server.gluster("volume", "stop", volume)
        cluster.unmount_disk(test, disk.dir)
        test.run(["cp", "--sparse=always", source, target])
        disk.mount()
        server.gluster("volume", "start", volume)
        if source == disk.image:
            mount = site.pool.mount(volume)
            pathlib.Path(mount.dir, "later").touch()
            mount.umount()
            step()
    check_incomplete(site, f"pre s {volume} {site.out}{flags}", "does not reach back")
    server.gluster("volume", "stop", volume)


def a_rollback_behind_the_backup_is_noticed(test, site):
    again = " --regenerate-outfile"
    check_rollback(test, site, "rolled",
                   lambda: site.says("post s rolled", 0, "Session s with volume rolled updated"))
    check_rollback(test, site, "unposted", lambda: site.lines(f"pre s unposted {site.out}{again}"),
                   again)


def lose_journal(server, volume, brick):
    server.gluster("volume", "stop", volume)
    server.run(["find", brick.dir + "/.glusterfs/mortar", "-path", "*/journal.*", "-delete"])
    server.gluster("volume", "start", volume)


def await_filled(test, server, volume):
    test.await_true(lambda: "Not filled" not in server.gluster("volume", "heal", volume, "info"),
                    "the new replicas are filled", 60)


def new_replicas_do_not_stand_in_for_the_filled_one(test, site):
    server = site.pool[0]
    for volume, is_filled_since in ("filling", False), ("filled", True):
        first, *others = begin(site, volume, "replica 3")
        mount = site.pool.mount(volume)
        pathlib.Path(mount.dir, "gone").touch()
        mount.umount()
        server.gluster("volume", "heal", volume, "disable")
        empty_by_hand(server, volume, others)
        site.lines(f"pre s {volume} {site.out} --full")
        site.says(f"post s {volume}", 0, f"Session s with volume {volume} updated")
        since = next_second()
        mount = site.pool.mount(volume)
        os.unlink(mount.dir + "/gone")
        mount.umount()
        if is_filled_since:
            server.gluster("volume", "heal", volume, "enable")
            await_filled(test, server, volume)
        lose_journal(server, volume, first)
        for words in "pre s {0} {1}", "query {0} {1} --since-time {2}":
            check_incomplete(site, words.format(volume, site.out, since),
                             first.name + " does not reach back")
    site.lines(f"pre s filled {site.out} --full")
    site.says("post s filled", 0, "Session s with volume filled updated")
    lose_journal(server, "filled", first)
    test.equal(site.lines(f"pre s filled {site.out}"), [], "once filled, they do")


def main(test):
    site = commands.Site(test)
    site.disk = power.Disk(site.pool[0], 320)
    for case in (a_query_misses_the_only_brick, a_new_set_is_read_from_its_start,
                 a_new_set_that_was_emptied_is_missed, files_deleted_beside_the_journal_are_missed,
                 a_restore_in_place_is_noticed, new_replicas_do_not_stand_in_for_the_filled_one,
                 changes_after_a_read_only_start_are_missed,
                 a_rollback_behind_the_backup_is_noticed):
        with test.step(case.__name__.replace("_", " "), limit=120):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
