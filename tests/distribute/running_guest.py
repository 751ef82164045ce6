#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A QEMU guest that verifies its disk runs through add-brick, rebalance and remove-brick.
With --mount its disk is a file of a mount, which QEMU keeps locked."""
import os
import re

import tasks
import cluster
import harness
import machine
import migration
import volumes


def survive_a_server(test, pool, guest):
    def is_healed():
        counts = re.findall(r"entries: (\S+)", pool[0].gluster("volume", "heal", "v", "info"))
        return set(counts) == {"0"}

    pool[-1].kill()
    migration.goes_on(test, guest)
    pool[-1].start()
    test.await_true(is_healed, "the disk is healed while in use", tasks.LIMIT_S)


def story(test):
    if not machine.can_run(test):
        return
    pool, volume = cluster.from_arguments(test)
    old = volume.bricks
    test.run(["qemu-img", "create", "-q", "gluster://s1/v/disk", str(migration.DISK_SIZE)],
             env=volumes.environment())
    boots = machine.Root(test, machine.DISKS, ["mkfs.ext4", "e2fsck"], migration.SCRIPT).boots()
    mounts = [pool.mount("v") for _ in range(2 * test.args.mount)]
    disk = mounts[0].dir + "/disk" if mounts else "gluster://s1/v/disk"
    arguments = [*boots, *machine.drive(disk, "raw", "none")]
    with test.step("the guest runs", 4 * tasks.LIMIT_S), machine.Guest(
            test, arguments, test.scratch + "/console", migration.MEMORY, pool[0].prefix) as guest:
        migration.goes_on(test, guest)
        if test.args.server_dies:
            survive_a_server(test, pool, guest)
        tasks.add_bricks(pool, volume, len(old))
        tasks.Task(pool, volume).start().wait()
        migration.goes_on(test, guest)
        holders = [brick for brick in volume.bricks if os.path.exists(brick.dir + "/disk")]
        removal = tasks.Task(pool, volume, holders).start().wait()
        test.check(int(removal.total("files")) > 0, "the disk has moved")
        removal.commit()
        migration.goes_on(test, guest)
        if mounts:
            rival = test.run(["qemu-io", "-fraw", "-cflush", mounts[1].dir + "/disk"], ok=None)
            test.check('Failed to get "write" lock' in rival.text, "the disk is still locked")
        guest.type("enough")
        test.require(guest.await_end(tasks.LIMIT_S), "the guest shuts down")
        test.equal(guest.said(), ["its disk is clean"], "the guest's verdict")


def add_arguments(parser):
    cluster.add_arguments(parser, "distribute 1")
    parser.add_argument("--mount", action="store_true", help="use FUSE instead of libgfapi")
    parser.add_argument("--server-dies", action="store_true", help="kill a server first")


harness.main(story, __doc__, add_arguments, leases=True)
