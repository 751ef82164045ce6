#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A program holds a lock while one replica becomes three. After heal the first brick stops. Nobody
else gets the lock."""
import errno
import fcntl

import stage
import harness


def scenario(test, site):
    old, *new = site.pool.new_bricks(3)
    site.pool.create("v", bricks=[old])
    first, second = site.mount(), site.mount()
    stage.write_synced(first + "/f", b"x")
    with open(first + "/f", "rb") as holder:
        fcntl.flock(holder, fcntl.LOCK_EX)
        site.command("add-brick", "replica", "3", *new, "force")
        site.await_healed()
        for mount in (first, second):
            site.await_reach(mount, [old, *new])
        site.command("reset-brick", old, "start")
        site.await_reach(second, new)
        with open(second + "/f", "rb") as rival:
            test.equal(harness.errno_of(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB),
                       errno.EAGAIN, "a second program's attempt")


stage.main(scenario, __doc__, servers=1)
