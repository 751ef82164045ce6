#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client keeps its bricks on a link so slow that one request outlasts their heartbeats."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import shaping


def main(test):
    pool = cluster.Cluster(test, 1)
    client, source, data = shaping.new_client(pool), pool.dir + "/data", os.urandom(3 << 20)
    healing.write(source, data)
    volume = pool.create("v", "replica 3", {"cluster.relay-writes": "off"})
    mount = pool.mount("v", on=client)
    client.run("tc qdisc replace dev eth0 root tbf rate 4mbit burst 32k latency 400ms".split())
    test.run(["dd", "if=" + source, f"of={mount.dir}/file", "bs=3M", "oflag=direct", "conv=fsync"],
             limit=300)
    test.check(b"disconnected from" not in healing.read(mount.log), "no connection has ended")
    test.check(all(healing.read(brick.dir + "/file") == data for brick in volume.bricks),
               "the bricks have the data")
    mount.umount()


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
