#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A program that ends its use of a volume of any type gets no error, and leaves nothing in use."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import volumes

VOLUMES = [("distribute 2", {}), ("replica 3", {}), ("replica 2 thin-arbiter 1", {}),
           ("2 x replica 3 arbiter 1", {"features.shard": "on"})]


def scenario(test):
    pool, env = cluster.Cluster(test, 1), volumes.environment()
    for number, (volume_type, options) in enumerate(VOLUMES):
        with test.step(volume_type, limit=300):
            pool.create(f"v{number}", volume_type, options)
            url = f"gluster://s1/v{number}/image"
            said = test.run(["qemu-img", "create", "-q", "-f", "raw", url, "200M"], env=env).text
            said += test.run(["qemu-io", "-f", "raw", "-c", "write -q 100M 4k", url], env=env).text
            test.check("still in use" not in said, "no inode is left: " + said)
            pool[0].gluster("volume", "stop", f"v{number}")


harness.main(scenario, __doc__)
