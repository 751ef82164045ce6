#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`heal info summary` takes under two seconds when a dead brick has missed a million files, and
that brick can be replaced.

The files and their marks are written directly to the other bricks, which are on tmpfs."""
import os
import re
import sys
import time
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

ENTRIES = 1_000_000
BLAME = bytes([0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0])


def add_backlog(brick, gfids):
    store = brick.dir + "/.glusterfs"
    base = f"{store}/indices/xattrop/xattrop-{uuid.uuid4()}"
    os.mknod(base)
    for folder in {f"{gfid.hex[:2]}/{gfid.hex[2:4]}" for gfid in gfids}:
        os.makedirs(f"{store}/{folder}", exist_ok=True)
    for gfid in gfids:
        name = str(gfid)
        path = f"{brick.dir}/{name}"
        os.mknod(path)
        os.setxattr(path, "trusted.gfid", gfid.bytes)
        os.setxattr(path, "trusted.afr.v-client-2", BLAME)
        os.link(path, f"{store}/{name[:2]}/{name[2:4]}/{name}")
        os.link(base, f"{store}/indices/xattrop/{name}")


def main(test):
    with test.step("set up", limit=900):
        pool = cluster.Cluster(test, 1)
        server, disk = pool[0], pool[0].dir + "/disk"
        os.mkdir(disk)
        test.run(["mount", "-t", "tmpfs", "-o", "size=1g,nr_inodes=0", "disk", disk])
        bricks = [cluster.Brick(server, f"{disk}/b{number}") for number in range(4)]
        pool.create("v", "replica 3", {"cluster.self-heal-daemon": "off"}, bricks[:3])
        server.gluster("volume", "stop", "v")
        gfids = [uuid.UUID(int=test.random.getrandbits(128), version=4) for _ in range(ENTRIES)]
        for brick in bricks[:2]:
            add_backlog(brick, gfids)
        server.gluster("volume", "start", "v")
        server.gluster("volume", "reset-brick", "v", bricks[2].name, "start")
    with test.step("summary", limit=600):
        for attempt in "right after the start", "later":
            began = time.monotonic()
            text = server.gluster("volume", "heal", "v", "info", "summary")
            seconds = time.monotonic() - began
            print(f"  {attempt}: {seconds:.2f} s")
            test.equal(re.findall(r"Total Number of entries: (\S+)", text),
                       [str(ENTRIES)] * 2 + ["-"], "the totals")
        test.timed(seconds < 2, "within two seconds")
    with test.step("replace-brick", limit=900):
        server.run([cluster.program("ours", "gluster"), "volume", "replace-brick", "v",
                    bricks[2].name, bricks[3].name, "commit", "force"], limit=800)
        test.check(bricks[3].name in server.gluster("volume", "info", "v"), "it is replaced")


if __name__ == "__main__":
    harness.main(main, __doc__)
