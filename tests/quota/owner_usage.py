#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Usage by user and group is what `find` adds up, whatever happens to the files and the bricks."""
import contextlib
import os
import re

import quotas
from owners import ANN, BOB, CAT, GUESTS, STAFF, Volume, acting_as
from quotas import KIB, MIB, refuses, write

import cluster
import harness
import power

TRASH = {"features.trash": "on"}
VOLUMES = (("replica 3 arbiter 1", {**quotas.SHARDED, **TRASH}),
           ("disperse 3 redundancy 1", {**quotas.SHARDED, **TRASH}), ("2 x replica 3", TRASH),
           ("disperse 3 redundancy 1", TRASH))


def existing_files_are_counted(_, volume):
    os.mkdir(volume.root + "/shared", 0o777)
    os.chown(volume.root + "/shared", CAT, STAFF)
    os.chmod(volume.root + "/shared", 0o2777)
    for uid in ANN, BOB:
        with acting_as(uid):
            os.makedirs(f"{volume.root}/{uid}/sub")
            for number in range(8):
                write(f"{volume.root}/{uid}/sub/{number}", (1 + number) * 20 * KIB)
            write(f"{volume.root}/shared/{uid}", 64 * KIB)
    volume.quota("enable")
    volume.check_owners("after enable")


def the_charge_follows_the_owner(_, volume):
    os.chdir(volume.root)
    with acting_as(ANN, ANN, [GUESTS]):
        write("large", 9 * MIB)
        os.symlink("large", "symlink")
        os.mkfifo("fifo")
        os.mkdir("shared/below")
        os.link(f"{ANN}/sub/0", f"{BOB}/link")
        os.rename(f"{ANN}/sub/1", f"{BOB}/sub/1")
        os.chown("large", -1, GUESTS)
    volume.check_owners("after links and renames")
    for path in "large", "symlink", f"{BOB}/link", f"{ANN}/sub":
        os.chown(path, CAT, STAFF, follow_symlinks=False)
    with open("given", "wb", buffering=0) as file:      # as tar does
        file.write(b"q" * 8 * KIB)
        os.fchown(file.fileno(), BOB, GUESTS)
    os.truncate("large", 8 * MIB + 64 * KIB)
    os.rename(f"{BOB}/sub", "shared/sub")
    volume.gluster("set", "storage.owner-uid", str(BOB))
    volume.check_owners("after chown")


def the_trash_counts_for_nobody(test, volume):
    before = volume.used("user", ANN)
    test.run(["rm", "-r", str(ANN), "large"])
    volume.check_owners("with files in the trash")
    volume.gluster("trash", "restore", f"/{ANN}")
    volume.gluster("trash", "purge")
    volume.check_owners("after a restore from it")
    test.equal(volume.used("user", ANN), before, "the usage is as before")


def heal_is_never_refused(test, volume):
    volume.gluster("heal", "disable")
    volume.gluster("reset-brick", volume.bricks[0].name, "start")
    with acting_as(BOB):
        os.mkdir("missed")
        write("missed/file", 5 * MIB)
    os.chown(f"{ANN}/sub/2", BOB, GUESTS)
    os.unlink(f"{ANN}/sub/3")
    volume.gluster("trash", "purge")
    for kind in "user", "group":
        volume.quota("limit-usage", kind, "default", "1KB")
        volume.quota("limit-objects", kind, "default", 1)
    volume.gluster("start", "force")
    volume.await_bricks(volume.bricks)
    volume.check_owners("with a stale brick")
    volume.gluster("heal", "enable")
    test.await_true(lambda: volume.pool[0].try_gluster("volume", "heal", volume.name)
                    and volume.is_healed(), "heal ends, although everybody is at the limit")
    volume.check_owners("after heal")
    volume.check_no_owner_drift()


def rebalance_is_never_refused(test, volume):
    bricks = [disk.brick(volume.name + "-added") for disk in volume.disks]
    volume.gluster("add-brick", *(brick.name for brick in bricks), "force")
    volume.bricks += bricks
    volume.await_bricks(bricks)
    volume.gluster("remove-brick", *(brick.name for brick in volume.bricks[:3]), "start")
    status = ("remove-brick", *(brick.name for brick in volume.bricks[:3]), "status")
    test.await_true(lambda: "in progress" not in volume.gluster(*status), "the migration ends")
    volume.check_owners("after a migration")
    volume.gluster(*status[:-1], "commit")
    del volume.bricks[:3]
    volume.check_owners("without the first set")
    volume.check_no_owner_drift()


def moved_files_hold_no_space(test, volume):
    """Their sources are unlinked, but open."""
    owner, bricks = 61099, [disk.brick(volume.name + "-wider") for disk in volume.disks]
    volume.quota("limit-usage", "user", owner, "13MB")
    with contextlib.ExitStack() as stack:
        for number in range(12):
            with acting_as(owner):
                write(f"{volume.root}/open-{number}", MIB)
            stack.enter_context(open(f"{volume.root}/open-{number}", "rb")).read(1)
        volume.gluster("add-brick", *(brick.name for brick in bricks), "force")
        volume.bricks += bricks
        volume.await_bricks(bricks)
        volume.gluster("rebalance", "start", "force")
        test.await_true(lambda: "in progress" not in volume.gluster("rebalance", "status"),
                        "the rebalance ends")
        with acting_as(owner):
            test.check(not refuses(write, volume.root + "/after", 64 * KIB, os.O_SYNC),
                       "what fits is not refused")


def recounts(volume):
    volume.gluster("statedump")
    dumps = "".join(server.run(["sh", "-c", "cat /run/gluster/*dump*; rm /run/gluster/*dump*"]).text
                    for server in volume.pool.servers)
    return set(map(int, re.findall(r"\brecounts=(\d+)", dumps)))


def restart(volume, meanwhile):
    os.chdir("/")
    volume.mount.umount()
    volume.gluster("stop")
    meanwhile()
    volume.gluster("start")
    volume.mount.mount()
    volume.await_bricks(volume.bricks)
    os.chdir(volume.root)


def a_clean_stop_keeps_the_counters(test, volume):
    restart(volume, lambda: None)
    volume.check_owners("after a restart")
    test.equal(recounts(volume), {0}, "nothing was counted")


def a_restored_snapshot_is_counted(_, volume):
    volume.pool[0].gluster("snapshot", "create", volume.name + "s", volume.name, "no-timestamp")
    os.chown("missed/file", 0, 0)
    restart(volume, lambda: volume.pool[0].gluster("snapshot", "restore", volume.name + "s"))
    volume.check_owners("after the restore of a snapshot")


def a_power_cut_is_counted(test, volume):
    for kind in "user", "group":
        volume.quota("remove-objects", kind, "default")
        volume.quota("limit-usage", kind, "default", "20MB")
    with acting_as(CAT):
        write("synced", MIB, os.O_SYNC)
        write("unsynced", MIB)
    os.chown("given", ANN, ANN)
    power.cut(volume.disks)
    power.restore(volume.disks)
    os.chdir("/")
    volume.mount.remount()
    test.await_true(lambda: volume.pool[0].try_gluster("volume", "heal", volume.name).status == 0
                    and volume.is_healed(), "heal ends")
    volume.check_owners("after a power cut")
    with acting_as(CAT):
        is_refused = refuses(write, volume.root + "/more", 20 * MIB)
    test.check(is_refused, "the limit holds")


class OnDisks(cluster.Cluster):
    def __init__(self, test):
        super().__init__(test, 3)
        self.disks = [power.Disk(server, 512) for server in self.servers]

    def create(self, name, volume_type="distribute 1", options=None, bricks=None):
        bricks = [self.disks[index % 3].brick(f"{name}-{index}")
                  for index in range(cluster.layout(volume_type)[1])]
        return super().create(name, volume_type, options, bricks)


def main(test):
    pool = OnDisks(test)
    for number, (volume_type, options) in enumerate(VOLUMES[:test.number(2, len(VOLUMES))]):
        volume = Volume(pool, f"v{number}", volume_type, options, enable=False)
        volume.disks = pool.disks
        for case in (existing_files_are_counted, the_charge_follows_the_owner,
                     the_trash_counts_for_nobody, heal_is_never_refused,
                     rebalance_is_never_refused, a_clean_stop_keeps_the_counters,
                     a_restored_snapshot_is_counted, a_power_cut_is_counted,
                     moved_files_hold_no_space):
            with test.step(f"{volume_type}: {case.__name__.replace('_', ' ')}", limit=300):
                case(test, volume)
        volume.end()


if __name__ == "__main__":
    harness.main(main, __doc__)
