#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mounts on the servers list a directory in one order, although each one's disk has another."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

NAMES = [f"sample{number}" for number in range(30)]


def story(test):
    pool = cluster.Cluster(test, 3)
    for server in pool.servers:     # ext4 hashes names with a seed of its own
        image = test.fresh_dir("disk") + "/image"
        test.run(["mkfs.ext4", "-q", image, "64M"])
        test.run(["mount", "-o", "loop", image, server.dir])
    for name, layout in ("copies", "replica 3"), ("fragments", "disperse 3 redundancy 1"):
        with test.step(layout, 300):
            bricks = pool.create(name, layout).bricks
            mounts = [pool.mount(name, on=host) for host in (pool.client, *pool.servers)]
            for mount in mounts:
                test.await_true(lambda at=mount.dir: harness.bricks_connected(at) == 3, "bricks")
            os.mkdir(mounts[0].dir + "/set")
            for sample in NAMES:
                os.mknod(f"{mounts[0].dir}/set/{sample}")
            mounts.pop(0).umount()
            on_disks, on_hosts = ({tuple(os.listdir(place.dir + "/set")) for place in places}
                                  for places in (bricks, mounts))
            test.equal((len(on_disks), len(on_hosts)), (3, 1), "orders on the disks and the hosts")
            test.equal(sorted(on_hosts.pop()), sorted(NAMES), "the names")


if __name__ == "__main__":
    harness.main(story, __doc__, leases=True)
