#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Entries expire by size, by age and for space, and deleting frees a full volume or quota."""
import os

import bins
import cluster
import harness

FILL = "dd if=/dev/zero of=%s bs=64K conv=fsync"


def await_paths(test, volume, expected, what):
    harness.comes_true(lambda: volume.paths() == expected, pause_s=1)
    test.equal(volume.paths(), expected, what)


def story(test):
    pool = cluster.Cluster(test, servers=1)
    v = bins.Volume(pool, "v", options={"features.trash-max-size": "0"},
                    bricks=[bins.small_disk(test, pool, "disk", 64)])
    with test.step("by size", limit=300):
        v.shell(f"for name in c a b; do {FILL % '$name'} count=32; rm $name; done")
        v.command("set", "features.trash-max-size", "5MB")
        await_paths(test, v, ["/a", "/b"], "the oldest goes")
        v.command("set", "features.trash-max-size", "0")
    with test.step("a full volume", limit=300):
        test.check("No space" in v.shell(FILL % "filler", ok=(1,)), "it is full")
        test.await_true(lambda: "/a" not in v.paths(), "the trash gives way", pause_s=1)
        v.shell(FILL % "rest", ok=(1,))
        v.shell("rm filler")
        test.await_true(lambda: os.statvfs(v.dir).f_bavail > os.statvfs(v.dir).f_blocks / 2,
                        "a removal frees its space")
        v.shell("rm -f rest; mkdir limited")
        v.command("trash", "purge")
    with test.step("a full quota", limit=300):
        v.command("quota", "enable")
        for path in "/limited", "/":
            v.command("quota", "limit-usage", path, "4MB")
            top = v.mount("ours") + path
            test.check("quota" in v.shell(FILL % "filler", top=top, ok=(1,)), path + " is full")
            v.shell(f"rm filler; {FILL % 'next'} count=16", top=top)
            test.equal(v.paths(), ["/limited/filler"] * (path != "/"), "kept if there is space")
            v.command("trash", "purge")
    with test.step("by age", limit=300):
        v.shell("rm -r limited")
        test.equal(v.paths(), ["/limited", "/limited/next"], "kept at first")
        v.command("set", "features.trash-max-age", "1s")
        test.await_true(lambda: not os.listdir(v.dir + "/.trashcan/0"), "the batches expire")


harness.main(story, __doc__)
