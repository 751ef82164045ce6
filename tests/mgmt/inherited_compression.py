#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A GlusterFS server with compression and multiplexed bricks is taken over. Compressed payloads
of peers that still have GlusterFS's volfiles are never taken for data."""
import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

DATA = b"compressible " * 9000


def story(test):
    with test.step("a brick of GlusterFS compresses", limit=300):
        pool = cluster.Cluster(test, servers=1, kind="genuine")
        server = pool[0]
        server.gluster("volume", "set", "all", "cluster.brick-multiplex", "on")
        brick, = pool.create("v", options={"network.compression": "on",
                                           "performance.write-behind": "off"}).bricks
        compressing = pathlib.Path(server.work, "vols/v/v.tcp-fuse.vol").read_text("utf-8")
        plain = re.match(r"(?s).*?end-volume\n", compressing)[0]
        mount = test.mount("ours", volfile=plain)
        old = pathlib.Path(mount.dir, "old")
        old.write_bytes(DATA)
        mount.remount()
        test.check(harness.errno_of(old.read_bytes) or old.read_bytes() == DATA, "no wrong data")
        mount.umount()
    with test.step("Mortar serves both kinds of clients", limit=300):
        server.kill()
        server.start("ours")
        for kind in "ours", "genuine":
            root = pathlib.Path(pool.mount("v", kind).dir)
            test.equal((root / "old").read_bytes(), DATA, kind + " reads")
            (root / kind).write_bytes(DATA)
            test.equal(pathlib.Path(brick.dir, kind).read_bytes(), DATA, kind + " writes")
        for name, key in ("v", "network.compression"), ("all", "cluster.brick-multiplex"):
            server.gluster("volume", "set", name, key, "off")
            test.check("has no effect" in server.gluster("volume", "set", name, key, "on"), key)
    with test.step("a client that still compresses is refused", limit=300):
        late = pathlib.Path(test.mount("genuine", volfile=compressing).dir, "late")
        test.check(harness.errno_of(late.write_bytes, DATA), "its write fails")
        test.equal(os.path.getsize(brick.dir + "/late"), 0, "and stores nothing")


harness.main(story, __doc__)
