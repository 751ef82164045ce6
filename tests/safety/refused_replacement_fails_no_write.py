#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One brick of a set is down or stale, and the administrator names a healthy one to replace-brick.
The command is refused, and programs that are writing notice nothing."""
import concurrent.futures
import itertools
import os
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


def check_stale_brick(test, site):
    """All bricks are up, so only the search for stale files refuses the command."""
    def write(path):
        with open(path, "r+b", buffering=0) as file:
            errors = set()
            while not must_stop.is_set():
                errors.add(harness.errno_of(os.pwrite, file.fileno(), b"data", 0))
                errors.add(harness.errno_of(os.fsync, file.fileno()))
            return errors

    *bricks, spare = site.pool.new_bricks(4)
    site.pool.create("stale", "disperse 3 redundancy 1", bricks=bricks)
    mount, must_stop, server = site.pool.mount("stale").dir, threading.Event(), site.pool[0]
    paths = [f"{mount}/{number}" for number in range(3)]
    for path in paths:
        stage.write_synced(path, b"old")
    server.gluster("volume", "heal", "stale", "disable")
    server.gluster("volume", "reset-brick", "stale", bricks[2].name, "start")
    for path in paths:
        stage.write_synced(path, b"new")
    server.gluster("volume", "start", "stale", "force")
    site.await_true(lambda: server.gluster("volume", "heal", "stale", "info").count("Connected")
                    == 3, "the brick is back")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writers = [threads.submit(write, path) for path in paths]
        refusals = [server.try_gluster("volume", "replace-brick", "stale", bricks[1].name,
                                       spare.name, "commit", "force") for _ in range(15)]
        must_stop.set()
    test.check(all(one.status != 0 for one in refusals), "a stale brick: every attempt is refused")
    test.equal([writer.result() for writer in writers], [{0}] * 3, "the errors of the writes")


def scenario(test, site):
    check_volume(test, site, "copies", "replica 3")
    check_volume(test, site, "fragments", "disperse 3 redundancy 1")
    check_stale_brick(test, site)


stage.main(scenario, __doc__, servers=3)
