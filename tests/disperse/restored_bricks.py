#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks that go back in time never take files with them, unless an administrator says so."""
import errno
import os
import shutil
import sys

import support
from support import LIMIT_S

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicate"))
import cluster  # isort: skip
import disks
import harness
import healing
import loop_mount

NAMES = "empty", "a/b/file", "large"


class Site:
    """2+1 on disks that can be rolled back to a time before all files but `still` changed."""

    def __init__(self, pool, name, is_staggered=False):
        self.test = pool.test
        self.disks = [disks.Disk(server, 48) for server in pool.servers]
        self.volume = support.Dispersed(pool, name, 2, 1, {"storage.reserve": "0"},
                                        bricks=[disk.brick for disk in self.disks])
        self.bricks = self.volume.bricks
        os.makedirs(self.volume.dir + "/a/b")
        healing.write(self.volume.dir + "/still", b"still")
        self.old = self.store(0, 5000, 300_000)
        for index in range(3):
            self.save(index, "old")
            if is_staggered and index == 0:
                healing.write(self.volume.dir + "/still", b"still")
                self.volume.await_healed()
                self.volume.await_true(lambda: self.stamps(2)[1] > self.disks[0].stamp,
                                       "the first copy is older than the others")
        for number in range(3):     # each raises the version of the directory
            healing.write(f"{self.volume.dir}/a/b/brief{number}", b"")
            os.unlink(f"{self.volume.dir}/a/b/brief{number}")
            self.volume.await_healed()
        self.new = self.store(700, 9000, 300_000)
        self.volume.await_true(self.stamps_are_recorded, "the bricks know each other's stamps")

    def store(self, *sizes):
        files = {name: self.test.random.randbytes(size) for name, size in zip(NAMES, sizes)}
        for name, data in files.items():
            healing.write(f"{self.volume.dir}/{name}", data)
        self.volume.await_healed()
        return files

    def stamps(self, index):
        """Its own, and the floors of the two that follow it."""
        path = self.bricks[index].dir + "/.glusterfs/mortar/standing"
        record = healing.read(path) if os.path.exists(path) else bytes(256)
        return [int.from_bytes(record[at:at + 8]) for at in (32, 52, 72)]

    def save(self, index, label):
        self.volume.await_true(lambda: self.stamps(index)[0], "the brick has a stamp")
        disk = self.disks[index]
        with loop_mount.frozen(disk.dir):
            shutil.copy(disk.image, f"{disk.image}.{label}")
            disk.stamp = self.stamps(index)[0]

    def stamps_are_recorded(self):
        return all(floor > self.disks[(witness + step) % 3].stamp for witness in range(3)
                   for step, floor in enumerate(self.stamps(witness)[1:], 1))

    def swap_disks(self, indexes, label):
        """What they had is kept as 'latest'."""
        self.volume.stop()
        self.volume.mounts.clear()
        for disk in (self.disks[index] for index in indexes):
            cluster.unmount_disk(self.test, disk.dir)
            shutil.copy(disk.image, disk.image + ".next")
            shutil.copy(f"{disk.image}.{label}", disk.image)
            os.rename(disk.image + ".next", disk.image + ".latest")
            disk.mount()
        self.volume.command("start")
        self.volume.dir = self.volume.mount("ours")

    def read(self, name):
        try:
            return healing.read(f"{self.volume.dir}/{name}")
        except OSError as error:
            return errno.errorcode[error.errno]

    def check(self, expected, what):
        self.test.equal([name for name in NAMES if self.read(name) != expected[name]], [], what)

    def await_split(self):
        self.volume.await_true(
            lambda: self.volume.command("heal", "info", "split-brain").count("split-brain: 3") >= 2,
            "the changed files are listed for the restored bricks")


FAILING = dict.fromkeys(NAMES, "EIO")


def one_restored_brick_is_checked_before_it_counts(pool):
    site = Site(pool, "one")
    volume = site.volume
    volume.command("heal", "disable")
    site.swap_disks([0], "old")
    new, = pool.new_bricks(1)
    volume.await_daemon()
    volume.refuses(f"replace-brick {site.bricks[1].name} {new.name} commit force", "restored")
    pool.test.equal({entry.name: entry.stat().st_size for entry in os.scandir(volume.dir)
                     if entry.is_file()}, {"empty": 700, "large": 300_000, "still": 5},
                    "the sizes in a listing")
    volume.command("heal", "enable")
    volume.await_true(lambda: support.marks(site.bricks[0]) == support.marks(site.bricks[1]),
                      "self-heal finds the stale files by itself")
    volume.await_healed()
    site.volume.await_checked()
    with volume.without([2]):
        site.check(site.new, "the files, read from the restored brick")
    volume.stop()


def two_restored_bricks_fail_until_the_old_state_is_chosen(pool):
    site = Site(pool, "two")
    volume, source = site.volume, f"heal split-brain source-brick {site.bricks[0].name}"
    site.swap_disks([0, 1], "old")
    site.check(FAILING, "the changed files")
    pool.test.equal(site.read("still"), b"still", "a file that has not changed")
    site.await_split()
    volume.await_true(lambda: "source-brick" in pool[0].try_gluster("health").text,
                      "health says what to do")
    site.volume.await_checked()
    site.bricks[2].server.kill()
    pool.test.equal({site.read(name) for name in NAMES} - {"EIO", "ENOTCONN"}, set(),
                    "without the brick that has the new state")
    site.bricks[2].server.start()
    volume.await_clients()
    volume.await_daemon()
    volume.refuses(f"heal split-brain source-brick {site.bricks[2].name} /large", "Too few bricks")
    new, = pool.new_bricks(1)
    volume.refuses(f"replace-brick {site.bricks[1].name} {new.name} commit force", "lack changes")
    volume.refuses(source + " /still", "not in split-brain")
    volume.refuses(source + " /missing", "Lookup failed")
    volume.command(*source.split(), "/large")
    site.check({**FAILING, "large": site.old["large"]}, "after the choice for one file")
    volume.command(*source.split())
    volume.await_healed()
    with volume.without([0]):
        site.check(site.old, "after the choice for all")
    volume.stop()


def the_original_disk_brings_the_files_back(pool):
    site = Site(pool, "back")
    site.swap_disks([0, 1], "old")
    site.await_split()
    site.swap_disks([1], "latest")
    site.check(site.new, "with one of the original disks")
    site.volume.await_healed()
    site.volume.await_checked()
    with site.volume.without([2]):
        site.check(site.new, "read from the brick that was old")
    site.volume.stop()


def a_disk_of_an_abandoned_history_is_stale(pool, is_staggered=False):
    site = Site(pool, "fork" + "ed" * is_staggered, is_staggered)
    site.swap_disks([0, 1, 2], "old")
    site.check(site.old, "after all bricks were restored")
    healing.write(site.volume.dir + "/a/b/later", b"later")
    files = site.store(700, 9000, 300_000)
    site.volume.await_true(site.stamps_are_recorded, "the new history has its floors")
    site.swap_disks([0], "latest")
    site.volume.await_true(lambda: os.path.exists(site.bricks[0].dir + "/a/b/later"),
                           "the disk gets the names of the new history")
    pool.test.equal([name for name in NAMES if site.read(name) not in (files[name], "EIO")], [],
                    "files that mix both histories")
    site.volume.command("set", "features.shard", "on")
    site.volume.refuses(f"heal split-brain source-brick {site.bricks[1].name}", "shards")
    site.volume.stop()


def so_it_is_if_its_copy_was_older_than_the_others(pool):
    a_disk_of_an_abandoned_history_is_stale(pool, is_staggered=True)


def restored_bricks_do_not_serve_without_their_witness(pool):
    site = Site(pool, "away")
    site.volume.command("heal", "disable")
    site.swap_disks([0, 1], "old")
    site.volume.await_true(lambda: all(healing.read(
        brick.dir + "/.glusterfs/mortar/standing")[22] & 4 for brick in site.bricks[:2]),
                           "both are known to be restored")
    site.volume.await_daemon()
    site.bricks[2].server.kill()
    pool.test.equal(site.read("empty"), "ENOTCONN", "a file that was empty")
    site.bricks[2].server.start()
    site.volume.stop()


def restored_bricks_deny_no_name(pool):
    site = Site(pool, "denied")
    healing.write(site.volume.dir + "/a/new", b"new")
    site.volume.await_healed()
    site.volume.command("heal", "disable")
    site.swap_disks([0, 1], "old")
    pool.test.check(site.read("a/new") in ("EIO", "ENOTCONN", "ESTALE"), site.read("a/new"))
    site.volume.stop()


def a_brick_from_before_a_snapshot_restore_is_refused(pool):
    volume = support.Dispersed(pool, "snap", 2, 1)
    folder = volume.bricks[0].dir
    healing.write(volume.dir + "/file", b"first")
    pool[0].gluster("snapshot", "create", "first", "snap", "no-timestamp", "force")
    healing.write(volume.dir + "/file", b"abandoned")
    volume.stop()
    volume.mounts.clear()
    pool.test.run(["cp", "-a", folder, folder + ".backup"])
    pool[0].gluster("snapshot", "restore", "first")
    volume.command("start")
    pool.test.equal(healing.read(volume.mount("ours") + "/file"), b"first", "after the restore")
    volume.stop()
    shutil.rmtree(folder)
    os.rename(folder + ".backup", folder)
    volume.command("heal", "accept-brick", volume.bricks[0].name)
    volume.refuses("start", "before a snapshot")


def run(test):
    pool = cluster.Cluster(test)
    for case in (one_restored_brick_is_checked_before_it_counts,
                 two_restored_bricks_fail_until_the_old_state_is_chosen,
                 the_original_disk_brings_the_files_back, a_disk_of_an_abandoned_history_is_stale,
                 so_it_is_if_its_copy_was_older_than_the_others,
                 restored_bricks_do_not_serve_without_their_witness, restored_bricks_deny_no_name,
                 a_brick_from_before_a_snapshot_restore_is_refused):
        with test.step(case.__name__.replace("_", " "), LIMIT_S):
            case(pool)


if __name__ == "__main__":
    harness.main(run, __doc__)
