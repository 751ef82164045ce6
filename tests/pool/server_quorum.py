#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With cluster.server-quorum-type server, bricks run only where enough of the pool is reachable."""
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import pools

BRICKS = {}


def pids(volume):
    return [brick.server.pids(brick.dir) for brick in BRICKS[volume]]


def await_running(test, expected, what):
    test.await_true(lambda: [bool(one) for one in pids("v")] == expected, what)


def minority_stops_its_bricks(test, pool):
    s1, s2, s3 = pool.servers
    for name in "v", "plain":
        BRICKS[name] = pool.create(name, "replica 3").bricks
    test.equal(s1.gluster("volume", "set", "v", "cluster.server-quorum-type", "server"),
               "volume set: success\n", "the reply")
    pools.refused(s1, "volume set v cluster.server-quorum-type on", "server")
    before, plain = pids("v"), pids("plain")
    pool.cut(s3, [s1, s2])
    await_running(test, [True, True, False], "the isolated server stops its brick")
    test.equal((pids("v")[:2], pids("plain")), (before[:2], plain), "all other bricks")
    pools.refused(s3, "volume start v force", "Quorum not met. Volume operation not allowed.")
    for server, status in (s1, "meets"), (s3, "does_not_meet"):
        server.gluster("get-state", "odir", server.dir, "file", "state")
        test.check(f"quorum_status: {status}\n" in pathlib.Path(server.dir, "state").read_text(),
                   f"get-state on {server.name}")
    pathlib.Path(pool.mount("v").dir, "f").write_text("data")


def bricks_wait_for_quorum_after_a_boot(test, pool):
    s3 = pool[2]
    s3.kill()
    s3.start()
    test.await_true(lambda: pools.online(s3, "plain") == 1, "other volumes start")
    test.equal(pids("v")[2], [], "the brick's processes")
    pool.reconnect()
    await_running(test, [True] * 3, "the brick starts by itself")
    pools.await_whole(pool.servers)


def ratio_raises_the_bar(test, pool):
    s1, _, s3 = pool.servers
    s1.gluster("volume", "set", "all", "cluster.server-quorum-ratio", "67%")
    s3.kill()
    await_running(test, [False] * 3, "two of three are too few")
    s1.gluster("volume", "set", "all", "cluster.server-quorum-ratio", "66")
    await_running(test, [True, True, False], "two of three are enough")


def survivor_serves(test, pool):
    s1, s2, _ = pool.servers
    s2.kill()
    s1.kill()
    s1.start()
    s1.gluster("pool", "survive", "without", "s2", "s3")
    await_running(test, [True, False, False], "pool survive starts the brick")


def main(test):
    pools.run_steps(test, cluster.Cluster(test, servers=3), [
        minority_stops_its_bricks, bricks_wait_for_quorum_after_a_boot, ratio_raises_the_bar,
        survivor_serves])


if __name__ == "__main__":
    harness.main(main, __doc__)
