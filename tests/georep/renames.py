#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""While names change without a pause, comparisons end, and the primary's bricks fail in turn and
are healed. Checkpoints complete, and the secondary ends equal."""
import contextlib
import random
import threading
import time

import pairs

import backups
import clinic as clinics
import harness
import sites
import trees

PAIRS = [("replica 3", "distribute 3"), ("disperse 3 redundancy 1", "replica 3")]


@contextlib.contextmanager
def churning(pair):
    def churn():
        choice = random.Random(pair.random.random())
        while not is_over.wait(0.02):
            backups.shuffle(pair.near, choice, 1)

    is_over, thread = threading.Event(), threading.Thread(target=churn, daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join(sites.LIMIT_S)


def await_healed(pair):
    pair.test.await_true(lambda: time.sleep(0.5) or pair.clinic.here.gluster(
        "volume", "heal", pair.name, "info").count("entries: 0") == 3, "it heals")


def compare(pair):
    pair.session.command("stop")
    pairs.lose_positions(pair)
    began = time.monotonic()
    with churning(pair):
        pair.session.command("start")
        pair.session.await_status("Changelog Crawl", "the comparison ends")
    pair.check("after a comparison")
    pair.test.timed(time.monotonic() - began < 40, "without a stall")


def fail_bricks(pair):
    for brick in pair.random.sample(pair.bricks, 3):
        with churning(pair):
            clinics.unplug_disk(brick)
            time.sleep(2)
            clinics.plug_disk(brick)
            pair.clinic.here.gluster("volume", "start", pair.name, "force")
            time.sleep(2)
        await_healed(pair)
    pair.check("after the heals")


def story(test):
    clinic = pairs.two_sites(test)
    for number, types in enumerate(PAIRS):
        with test.step(" to ".join(types), limit=900):
            pair = pairs.Pair(clinic, f"n{number}x", types)
            pair.session.start()
            for _ in range(test.number(1, 2)):
                compare(pair)
                fail_bricks(pair)
            test.check(len(trees.walk(pair.far)) > 10, "it has files")
            pair.end()


if __name__ == "__main__":
    harness.main(story, __doc__)
