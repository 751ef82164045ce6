#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A QEMU guest that verifies its disk runs on each server of a replica 3 volume in turn. After
each live migration, the server that it left is powered off, started again and healed."""
import contextlib
import filecmp
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import machine
import migration
import volumes

LIMIT_S = 300


def await_heal(test, server):
    def is_healed():
        listing = server.try_gluster("volume", "heal", "vms", "info").text
        return re.findall(r"Number of entries: (\S+)", listing) == ["0"] * 3

    test.await_true(is_healed, "the volume heals", LIMIT_S)


def tour(test, pool, stack):
    boots = machine.Root(test, machine.DISKS, ["mkfs.ext4", "e2fsck"], migration.SCRIPT).boots()

    def start(server, *arguments):
        drive = machine.drive(f"gluster://{server.name}/vms/disk", "raw", "none")
        return stack.enter_context(machine.Guest(test, [*boots, *drive, *arguments],
                                                 test.scratch + "/console", migration.MEMORY,
                                                 server.prefix))

    guest = start(pool[0])
    migration.goes_on(test, guest)
    for old, new in zip(pool.servers, [*pool.servers[1:], pool[0]]):
        source, guest = guest, start(new, "-incoming", "defer")
        migration.move(test, migration.MEMORY_FIRST, source, guest)
        migration.goes_on(test, guest)
        old.power_off()
        migration.goes_on(test, guest)
        old.start()
        await_heal(test, new)
    migration.goes_on(test, guest)
    guest.type("enough")
    test.require(guest.await_end(LIMIT_S), "the guest shuts down")
    test.equal(guest.said(), ["its disk is clean"], "the guest's verdict")


def story(test):
    if not machine.can_run(test):
        return
    pool = cluster.Cluster(test)
    volume = pool.create("vms", "replica 3")
    test.run(["qemu-img", "create", "-q", "gluster://s1/vms/disk", str(migration.DISK_SIZE)],
             env=volumes.environment())
    with test.step("migrations and power-offs", 6 * LIMIT_S), contextlib.ExitStack() as stack:
        tour(test, pool, stack)
        await_heal(test, pool[0])
        first, *others = (brick.dir + "/disk" for brick in volume.bricks)
        test.check(all(filecmp.cmp(first, other, False) for other in others), "identical replicas")


harness.main(story, __doc__, leases=True)
