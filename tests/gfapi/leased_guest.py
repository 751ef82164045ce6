#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A QEMU guest on a server of a `group virt` volume reads its local replica through leases, and
never reads stale data: through live migration, the death and heal of that brick, a rebalance and
a snapshot."""
import contextlib
import os
import re
import shutil
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/distribute")
import tasks

import cluster
import harness
import healing
import machine
import migration
import volumes

LIMIT_S = 600
BLOCKS, BLOCK_PAGES, PAGES, PAGE = 6, 1024, 256, 4096
# Each round changes one page of each block, so a missed write stays visible for many rounds.
SCRIPT = f"""
round=0
blocks=$(seq 0 {BLOCK_PAGES} {BLOCKS * BLOCK_PAGES - 1})
truncate -s {PAGES * PAGE} $blocks
while true; do
    round=$((round + 1)) page=$((round % {PAGES}))
    for at in $blocks; do
        dd if=/dev/vda iflag=direct bs=16k skip=$((at / 4)) count={PAGES // 4} | cmp - $at ||
            say "$at differs"
        printf %{PAGE}d $round >page
        dd if=page of=$at bs=4k seek=$page conv=notrunc
        dd if=page of=/dev/vda oflag=direct bs=4k seek=$((at + page)) conv=fsync || say "no write"
    done 2>/dev/null
    echo; echo "round $round"
done
"""


class Site:
    def __init__(self, test, stack):
        self.test, self.stack, self.pool = test, stack, cluster.Cluster(test)
        self.gluster = self.pool[2].gluster
        shutil.copytree(TESTS + "/../packaging/groups", self.pool[0].work + "/groups",
                        dirs_exist_ok=True)
        self.volume = self.pool.create("v", "replica 3",
                                       {"group": "virt", "features.shard-block-size": "4MB"})
        test.run(["qemu-img", "create", "-q", "-o", "preallocation=full", "gluster://s1/v/disk",
                  str(BLOCKS * BLOCK_PAGES * PAGE)], env=volumes.environment(), limit=LIMIT_S)
        # A shard of zeros has no table of checksums, and so no lease.
        test.run(["qemu-io", "-f", "raw", "gluster://s1/v/disk",
                  *(f"-cwrite -P 120 {(block + 1) * BLOCK_PAGES * PAGE - PAGE} {PAGE}"
                    for block in range(BLOCKS))], env=volumes.environment(), limit=LIMIT_S)
        self.disks = {host: (self.pool.mount("v", on=host).dir if test.args.mount else
                             f"gluster://{host.name}/v") + "/disk" for host in self.pool[:2]}
        self.boots = machine.Root(test, machine.DISKS, [], SCRIPT).boots()
        self.host = self.pool[0]
        self.guest = self.start()

    def start(self, *arguments):
        drive = machine.drive(self.disks[self.host], "raw", "none")
        return self.stack.enter_context(machine.Guest(
            self.test, [*self.boots, *drive, *arguments], self.test.scratch + "/console",
            migration.MEMORY, self.host.prefix, cpus=1))

    def local_brick(self):
        return next(brick for brick in self.volume.bricks if brick.server is self.host)

    def goes_on(self):
        migration.goes_on(self.test, self.guest)

    def bytes_sent(self):
        status = self.gluster("volume", "status", "v", "clients", "--xml")
        return sum(map(int, re.findall(r"<bytesWrite>(\d+)", status)))

    def bytes_read(self):
        return sum(disk["stats"]["rd_bytes"] for disk in self.guest.ask("query-blockstats"))

    def reads_are_leased(self):
        """Whether the bricks send less than half a block's share of what the guest reads."""
        sent, read = self.bytes_sent(), self.bytes_read()
        self.goes_on()
        read, sent = self.bytes_read() - read, self.bytes_sent() - sent
        print(f"the guest read {read} bytes, and the bricks sent {sent}", flush=True)
        return 0 < sent < read / BLOCKS / 2

    def heal(self):
        self.gluster("volume", "heal", "v", "enable")
        self.test.await_true(
            lambda: set(re.findall(r"entries: (\S+)", self.pool[2].try_gluster(
                "volume", "heal", "v", "info").text)) == {"0"}, "the disk is healed", LIMIT_S)


def live_migration(_test, site):
    site.host = next(host for host in site.disks if host is not site.host)
    source, site.guest = site.guest, site.start("-incoming", "defer")
    migration.move(site.test, migration.MEMORY_FIRST, source, site.guest)


def death_and_heal_of_the_local_brick(test, site):
    site.gluster("volume", "heal", "v", "disable")
    site.host.glusterd.kill9()
    site.local_brick().kill()
    site.goes_on()
    test.check(not site.reads_are_leased(), "other bricks serve the reads")
    site.host.start()
    test.await_true(
        lambda: site.gluster("volume", "status", "v", "clients", "--xml").count(
            f"<hostname>{site.host.address}:") >= 3 * 2, "its clients have all bricks", LIMIT_S)
    test.check(not site.reads_are_leased(), "they still do while the local one is stale")
    site.heal()


def rebalance(_test, site):
    tasks.add_bricks(site.pool, site.volume, 3)
    tasks.Task(site.pool, site.volume).start().wait()


def removal_of_the_first_bricks(test, site):
    """Moves the blocks that the rebalance has left."""
    tasks.Task(site.pool, site.volume, site.volume.bricks[:3]).start().wait().commit()
    test.check(os.path.getsize(site.volume.bricks[0].dir + "/disk") > 0, "the disk has moved")


def snapshot(test, site):
    synced = migration.rounds(site.guest)
    site.gluster("snapshot", "create", "s", "v", "no-timestamp", "force")
    begun = migration.rounds(site.guest) + 1
    site.goes_on()
    site.gluster("snapshot", "activate", "s")
    image, size = healing.read(site.pool.mount("/snaps/s/v").dir + "/disk"), BLOCK_PAGES * PAGE
    newest = [max(map(int, re.findall(rb"\d+", image[at:at + size])))
              for at in range(0, len(image), size)]
    test.check(newest == sorted(newest, reverse=True) and
               max(synced, newest[0] - 1) <= newest[-1] <= newest[0] <= begun,
               f"it shows one moment between rounds {synced} and {begun}: {newest}")


def main(test):
    if not machine.can_run(test):
        return
    with contextlib.ExitStack() as stack:
        with test.step("the guest starts", 2 * LIMIT_S):
            site = Site(test, stack)
            site.goes_on()
            test.await_true(site.reads_are_leased, "its reads are leased", 120)
        for event in (live_migration, death_and_heal_of_the_local_brick, rebalance,
                      removal_of_the_first_bricks, snapshot, live_migration):
            with test.step(event.__name__.replace("_", " "), 2 * LIMIT_S):
                event(test, site)
                test.await_true(site.reads_are_leased, "its reads are leased again", 120)
        with test.step("checksums keep a damaged local replica from the guest", LIMIT_S):
            copy = site.local_brick().dir + "/disk"
            healing.write(copy, bytes(PAGES * PAGE), 0)
            site.goes_on()
            test.await_true(lambda: healing.read(copy)[PAGE:2 * PAGE] != bytes(PAGE), "a repair")
        with test.step("without them the guest notices it", LIMIT_S):
            site.gluster("volume", "bitrot", "v", "disable")
            healing.write(site.local_brick().dir + "/disk", bytes(PAGES * PAGE), 0)
            test.await_true(lambda: "0 differs" in site.guest.said(), "it says so")


def add_arguments(parser):
    parser.add_argument("--mount", action="store_true", help="use FUSE instead of libgfapi")


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments, leases=True)
