#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A takes a lock while a server is down, and is cut off. The server returns. B takes the lock,
writes and syncs. When A is back, its write fails and never replaces B's."""
import fcntl
import os

import stage
import harness
import power


def write_synced(fd, data):
    os.pwrite(fd, data, 0)
    os.fsync(fd)


def scenario(test, site):
    bricks, host = site.pool.create("v", "replica 3").bricks, site.client_host()
    first, second = site.mount(host), site.mount()
    site.await_reach(second, bricks)
    stage.write_synced(second + "/f", b"0")
    site.await_healed()
    site.pool[2].kill()
    site.await_reach(first, bricks[:2])
    loser = os.open(first + "/f", os.O_RDWR)
    fcntl.lockf(loser, fcntl.LOCK_EX)
    power.set_link(host, False)
    site.pool[2].start()
    site.await_reach(second, bricks)
    with open(second + "/f", "r+b", buffering=0) as holder:
        fcntl.lockf(holder, fcntl.LOCK_EX)
        write_synced(holder.fileno(), b"B")
        site.await_healed()
        power.set_link(host, True)
        site.await_reach(first, bricks)
        test.check(harness.errno_of(write_synced, loser, b"A"), "the former holder's write fails")
        harness.errno_of(os.close, loser)
        site.await_healed()
        test.equal([stage.contents(root + "/f") for root in (site.mount(),
                                                             *(one.dir for one in bricks))],
                   [b"B"] * 4, "a new mount and the bricks")


stage.main(scenario, __doc__, servers=3)
