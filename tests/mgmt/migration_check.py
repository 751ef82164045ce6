#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-migration-check on a GlusterFS server, and glusterd's refusal of an unsafe volume."""
import os
import pathlib
import re
import shutil
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, ROOT + "/tests/lib")
import cluster
import harness

CHECK = os.path.realpath(ROOT + "/scripts/gluster-migration-check")


def create(pool, name, volume_type, *option):
    words, count = cluster.layout(volume_type)
    bricks = pool.new_bricks(count)
    pool[0].gluster("volume", "create", name, *words, *(one.name for one in bricks), "force")
    if option:
        pool[0].gluster("volume", "set", name, *option)
    return bricks


def story(test):
    with test.step("the reference lists what the check refuses", limit=60):
        script = pathlib.Path(CHECK).read_text("utf-8")
        page = pathlib.Path(ROOT, "docs/reference/migration.md").read_text("utf-8")
        cells = re.findall(r"(?m)^\| (.*?) \|", page.split("\n## ")[1])
        test.equal(set(re.findall("`(.*?)`", " ".join(cells))),
                   {*re.findall(r"(?m)^(?:unsafe|missing) (\S+)", script), "user.xlator.*",
                    "features.worm-file-level"}, "the same options")
    with test.step("supported volumes pass", limit=300):
        pool = cluster.Cluster(test, servers=1, kind="genuine")
        server = pool[0]
        create(pool, "images", "replica 3", "features.shard", "on", "features.trash", "Off")
        test.equal(server.run([CHECK], ok=None).status, 0, "a sharded replica 3")
        test.equal(test.run([CHECK, server.dir], ok=None).status, 2, "a wrong directory fails")
    with test.step("losses that need no action are noted", limit=300):
        server.gluster("volume", "set", "all", "cluster.brick-multiplex", "on")
        harness.write_text(server.work + "/hooks/1/start/post/S30samba-start.sh", "")
        text = server.run([CHECK]).text
        for word in "brick-multiplex", "hook scripts", "file locks":
            test.check(word in text, f"{word} in\n{text}")
    with test.step("quota is no obstacle", limit=300):
        copy = shutil.copytree(server.work, test.scratch + "/with-quota")
        with open(copy + "/vols/images/info", "a", encoding="utf-8") as info:
            info.write("features.quota=on\n")
        test.check("upgrade clients first" in test.run([CHECK, copy]).text, "the note")
    with test.step("retention is one only with shards", limit=300):
        with open(copy + "/vols/images/info", "a", encoding="utf-8") as info:
            info.write("features.worm-file-level=on\n")
        test.check("retention of sharded" in test.run([CHECK, copy], ok=(1,)).text, "the finding")
    with test.step("a snapshot is no obstacle", limit=300):
        copy = shutil.copytree(server.work, test.scratch + "/with-snapshot")
        os.makedirs(copy + "/snaps/monday")     # making one needs thin LVM
        test.check("Note: snapshot monday" in test.run([CHECK, copy]).text, "the note")
    with test.step("a dispersed volume is no obstacle", limit=300):
        create(pool, "coded", "disperse 3")
        test.check("Note: volume coded: move all servers" in server.run([CHECK]).text, "the note")
    with test.step("unsupported ones are listed", limit=300):
        brick, = create(pool, "cloud", "distribute 1", "features.cloudsync", "enable")
        text = server.run([CHECK], ok=(1,)).text
        test.equal([line for line in text.splitlines() if line.startswith(" ")], [
            "  volume cloud: files kept in another store (features.cloudsync=enable)",
        ], "each finding names its volume")
        test.check("install glusterfs-server" in text and "libgfapi0" in text,
                   "the way back is given")
    with test.step("an unsafe volume does not start", limit=300):
        server.kill()
        server.start("ours")
        text = server.try_gluster("volume", "start", "cloud", ok=(1,)).text
        test.check("files kept in another store" in text and "install glusterfs-server" in text,
                   "the reason and the way back are given\n" + text)
        test.equal(server.pids(brick.dir), [], "no brick runs")
        server.gluster("volume", "start", "images")


if __name__ == "__main__":
    harness.main(story, __doc__)
