#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A file is closed unsynced, and its set loses quorum because a brick restarts. Nothing is lost, so
fsync succeeds later, also while another brick is down."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing


def main(test):
    with test.step("a restart while another brick is down", 300):
        volume = healing.Replicas(cluster.Cluster(test, 1), "v", "replica 3",
                                  {"cluster.post-op-delay-secs": "5"})
        with volume.outage(1):
            healing.write(volume.dir + "/file", bytes(70_000))
            brick = volume.bricks[2]
            cluster.kill(brick.server.pids(brick.dir))
        volume.check_healed()
    with test.step("fsync without the first brick", 300), volume.outage(0), \
            open(volume.dir + "/file", "r+b", 0) as file:
        file.write(b"x")
        test.equal(harness.errno_of(os.fsync, file.fileno()), 0, "fsync")


if __name__ == "__main__":
    harness.main(main, __doc__)
