#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterd on hosts that are not ideal: with slow disks, with a parent that ignores SIGCHLD, and
with an RDMA card that it does not support."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

ATTEMPTS = 3    # a command gives up after a fixed time, which a busy machine may exceed


def restart(server, prefix=(), **env):
    server.glusterd.stop()
    server.glusterd.env.update(env)
    usual, server.prefix = server.prefix, [*server.prefix, *prefix]
    server.start()
    server.prefix = usual


def bricks_start_although_sigchld_is_ignored(test, pool):
    restart(pool[0], ["env", "--ignore-signal=CHLD"])
    pool.create("v")
    test.equal(os.listdir(pool.mount("v").dir), [], "the volume serves")


def slow_disks_take_changes(test, pool):
    flags = [f"{server.dir}/slow" for server in pool.servers]
    for server, flag in zip(pool.servers, flags):
        restart(server, LD_PRELOAD=test.tool("slow-sync.so"), MORTAR_SLOW_SYNC=flag)

    def takes(value):
        return any(pool[0].try_gluster("volume", "set", "v", "network.ping-timeout",
                                       str(value)).status == 0 for _ in range(ATTEMPTS))

    test.require(takes(10), "a change with fast disks")
    for number, flag in enumerate(flags):
        harness.write_text(flag, "")
        if number > 0:
            test.check(takes(10 + number), f"a change with {number + 1} slow disks of 3")
    for flag in flags:
        os.unlink(flag)


def iwarp_is_named(test, pool):
    if not os.path.exists(harness.build_dir() + "/tests/tools/like-iwarp.so"):
        test.skip("this build has no RDMA")
        return
    restart(pool[0], LD_PRELOAD=test.tool("like-iwarp.so"))
    result = pool[0].try_gluster("volume", "create", "r", "transport", "rdma",
                                 pool.new_bricks(1)[0].name, "force")
    test.check(result.status != 0 and "iWARP" in result.text, "the refusal: " + result.text)


def scenario(test):
    pool = cluster.Cluster(test, 3)
    for check in (bricks_start_although_sigchld_is_ignored, slow_disks_take_changes,
                  iwarp_is_named):
        with test.step(check.__name__, limit=400):
            check(test, pool)


harness.main(scenario, __doc__)
