#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A managed volume with shards, quota and a snapshot goes from 3 to 4 to 5 to 4 servers, and then
loses a disk for good, under the workloads of chaos.py. A server is killed during each plan."""
import os
import sys
import time
import types

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "gfapi")]
import chaos
import harness
import placing
import rounds
import snapshots
import usage

DISK_MIB = 1024
LIMIT_S = 1200


class ManagedRound(rounds.Round):
    def create_volume(self):
        self.pool[0].gluster("volume", "create", self.volume, "replica", "3", "auto")
        for key, value in {**rounds.OPTIONS, **rounds.SHARDED}.items():
            self.pool[0].gluster("volume", "set", self.volume, key, value)
        self.pool[0].gluster("volume", "start", self.volume)

    def servers_in_use(self):
        return {brick.server for bricks in self.layout().sets for brick in bricks}

    def run_plan(self, servers, *words):
        self.note(self.pool[0].gluster("pool", *words))
        time.sleep(self.test.random.uniform(0, 3))
        victim = self.test.random.choice(self.pool.servers)
        self.note(f"{victim.name} is killed")
        victim.kill()
        victim.start()
        placing.await_plan(self.pool[0], LIMIT_S / 2)
        self.test.equal(len(self.servers_in_use()), servers, "servers in use")


def resize(round_, disks):
    here = round_.pool[0]
    snapshots.snapshot(types.SimpleNamespace(round=round_, server=here), None)
    round_.test.require(round_.snapshots, "a snapshot is taken")
    for count in 4, 5:
        disks[count - 1].add()
        round_.run_plan(count, "balance")
    round_.run_plan(4, "drain", "s2")
    round_.await_true(round_.is_healed, lambda: "heal does not end before the disk fails")
    disks[3].fail()
    here.gluster("pool", "manage", round_.volume, "repair-after", "5s")
    round_.await_true(lambda: disks[3].server not in round_.servers_in_use(),
                      lambda: "the disk is not replaced: " + here.gluster("pool", "disks"))


def main(test):
    round_ = ManagedRound(rounds.Machines(test), "quota", test.seed, test.args.pause)
    disks = [placing.Disk(server, DISK_MIB, "xfs") for server in round_.pool.servers]
    for disk in disks[:3]:
        disk.add()
    with test.step("3, 4, 5 and 4 servers, and a lost disk", LIMIT_S):
        round_.begin(chaos.CLIENTS)
        time.sleep(5)
        resize(round_, disks)
        round_.settle()
        round_.survey()
        round_.check_replicas()
        usage.check_recount(round_)
        snapshots.check(round_)
        round_.check_history()
        test.equal(list(round_.machines.crashes()), [], "daemons that crashed")
    for client in round_.clients:
        client.kill()


def add_arguments(parser):
    parser.add_argument("--pause", type=float, default=1.5, help="as for chaos.py")
    parser.set_defaults(limit=2 * LIMIT_S)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
