#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One brick of a set is down, and the administrator names a healthy one to replace-brick. The
command is refused, and programs that are writing notice nothing."""
import concurrent.futures
import itertools
import threading

import stage
import harness


def check_volume(test, site, name, volume_type):
    def write():
        numbers = itertools.takewhile(lambda _: not must_stop.is_set(), itertools.count())
        return {harness.errno_of(stage.write_synced, f"{mount}/{number}", b"data")
                for number in numbers}

    *bricks, spare = site.pool.new_bricks(4)
    site.pool.create(name, volume_type, bricks=bricks)
    mount, must_stop = site.pool.mount(name).dir, threading.Event()
    site.pool[0].gluster("volume", "reset-brick", name, bricks[2].name, "start")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        refusals = [site.pool[0].try_gluster("volume", "replace-brick", name, bricks[1].name,
                                             spare.name, "commit", "force") for _ in range(40)]
        must_stop.set()
    test.check(all(one.status != 0 for one in refusals), f"{volume_type}: every attempt is refused")
    test.equal(writer.result(), {0}, f"{volume_type}: the errors of the writes")


def scenario(test, site):
    check_volume(test, site, "copies", "replica 3")
    check_volume(test, site, "fragments", "disperse 3 redundancy 1")


stage.main(scenario, __doc__, servers=3)
