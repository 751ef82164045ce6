#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Shrinking and deleting a thin image removes exactly its blocks, with the same number of requests
beside few and beside many blocks of other images. Bricks list /.shard in the first case, and look
the names up in the second."""
import os
import re
import sys
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

BLOCK = 4 << 20
NUMBERS = (1, 2, 3, 700, 1100)


def blocks_of(volume):
    return [sorted(name for name in os.listdir(brick.dir + "/.shard") if name[0] != ".")
            for brick in volume.bricks]


def requests(volume):
    return sum(map(int, re.findall(r"(\d+) +(?:READDIRP?|UNLINK)$",
                                   volume.command("profile", "info", "cumulative"), re.MULTILINE)))


def shrink_and_delete(test, volume, count):
    path = f"{volume.dir}/image{count}"
    with open(path, "wb", 0) as image:
        image.truncate((NUMBERS[-1] + 1) * BLOCK)
        for number in NUMBERS:
            os.pwrite(image.fileno(), b"data", number * BLOCK)
        os.fsync(image.fileno())
    own = str(uuid.UUID(bytes=os.getxattr(f"{volume.bricks[0].dir}/image{count}", "trusted.gfid")))
    for brick in volume.bricks:
        for number in range(count):
            os.mknod(f"{brick.dir}/.shard/{uuid.UUID(int=count)}.{number + 1}")
    others = [name for name in blocks_of(volume)[0] if not name.startswith(own)]
    before = requests(volume)
    os.truncate(path, 2 * BLOCK + 4)
    test.equal(requests(volume) - before, 3 * 3, "one request for each copy of a removed block")
    test.check(blocks_of(volume) == [sorted([*others, own + ".1", own + ".2"])] * 3,
               "only the blocks past the end are gone")
    os.truncate(path, NUMBERS[-1] * BLOCK)
    os.unlink(path)
    test.await_true(lambda: blocks_of(volume) == [others] * 3, "the rest goes with the image")


def main(test):
    with test.step("set up", 120):
        volume = healing.Replicas(cluster.Cluster(test, 1), "v", "replica 3", {
            "features.shard": "on", "features.shard-block-size": "4MB",
            "cluster.self-heal-daemon": "off"})
        volume.command("profile", "start")
    for count in 300, 3000:
        with test.step(f"beside {count} blocks", 300):
            shrink_and_delete(test, volume, count)


if __name__ == "__main__":
    harness.main(main, __doc__)
