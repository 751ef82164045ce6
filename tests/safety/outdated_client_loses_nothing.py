#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client is cut off while a replica set is added and the volume is rebalanced. Every append that
it makes afterwards, and that is acknowledged, is in its file."""
import os

import stage
import harness
import healing
import power

NAMES = [f"/d/f{number}" for number in range(40)]


def append_synced(path):
    with open(path, "ab", buffering=0) as file:
        file.write(b"new")
        os.fsync(file.fileno())


def scenario(test, site):
    old, host = site.pool.create("v", "replica 3").bricks, site.client_host()
    mount, outdated = site.mount(), site.mount(host)
    os.mkdir(mount + "/d")
    for name in NAMES:
        stage.write_synced(mount + name, b"old")
        healing.read(outdated + name)
    power.set_link(host, False)
    new = site.pool.new_bricks(3)
    site.command("add-brick", *new, "force")
    site.command("rebalance", "start", "force")
    site.await_true(lambda: site.command("rebalance", "status").count("completed") == 3,
                    "the rebalance ends")
    test.check(os.listdir(new[0].dir + "/d"), "files have moved")
    site.await_true(lambda: harness.errno_of(os.statvfs, outdated), "the client notices the cut")
    power.set_link(host, True)
    site.await_true(lambda: not harness.errno_of(os.listdir, outdated + "/d"), "the client is back")
    acknowledged = [name for name in NAMES if not harness.errno_of(append_synced, outdated + name)]
    site.await_reach(outdated, old + new)
    fresh = site.mount()
    test.check(acknowledged, "some appends succeed")
    test.equal([name for name in acknowledged if stage.contents(fresh + name) != b"oldnew"], [],
               "files that lack their append")
    test.equal(len(os.listdir(fresh + "/d")), len(NAMES), "names in the directory")


stage.main(scenario, __doc__, servers=3)
