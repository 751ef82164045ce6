#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Linkto files stay out of listings while the replica sets have something to heal."""
import os

import tasks
import cluster
import harness
import healing


def story(test):
    volume = healing.Replicas(cluster.Cluster(test, servers=1), "v", "2 x replica 3")
    names = [f"renamed-{number}" for number in range(20)]
    for name in names:
        harness.write_text(volume.dir + "/new", name)
        os.rename(volume.dir + "/new", f"{volume.dir}/{name}")
    stale = next(name for name in names for brick in volume.bricks[::3]
                 if os.path.exists(path := f"{brick.dir}/{name}")
                 and tasks.is_linkto(path, os.stat(path)))
    names.remove(stale)
    for brick in volume.bricks:  # what a client leaves that dies in the middle of an unlink
        if "/" + stale in tasks.data_files(brick):
            os.unlink(f"{brick.dir}/{stale}")
    with volume.outage(0), volume.outage(3):
        for number in range(10):
            names.append(f"pending-{number}")
            harness.write_text(f"{volume.dir}/{names[-1]}", "text")
        test.equal(sorted(os.listdir(volume.dir)), sorted(names), "the listing")


harness.main(story, __doc__)
