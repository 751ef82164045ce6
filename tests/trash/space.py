#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Entries expire by size, by age and for space, and deleting frees a full volume or quota."""
import os
import shutil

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
    with test.step("df counts the trash as free", limit=300):
        def used_mib(top):
            stat = os.statvfs(top)
            return round((stat.f_bavail - empty.f_bavail) * -stat.f_frsize / 2**20)

        empty, other = os.statvfs(v.dir), v.mount("ours")
        v.shell(f"for name in a b c; do {FILL % '$name'} count=64; done")
        for name, left in ("a", 8), ("b", 4):
            os.unlink(f"{v.dir}/{name}")
            test.equal(used_mib(v.dir), left, "at once for who deletes")
        test.await_true(lambda: used_mib(other) == 4, "later for others", pause_s=1)
        test.equal((used_mib(v.dir), v.paths()), (4, ["/a", "/b"]), "nothing counts twice")
        v.command("trash", "restore", "/a")
        v.command("trash", "purge")
        test.await_true(lambda: used_mib(v.dir) == used_mib(other) == 8, "emptied", pause_s=1)
        v.shell("rm a c")
        v.command("trash", "purge")
    with test.step("df no longer counts what was purged or restored", limit=300):
        v.shell(f"for name in old back; do {FILL % '$name'} count=128; rm $name; done")
        v.command("trash", "restore", "/back")
        v.command("trash", "purge")
        v.shell(f"{FILL % 'new'} count=128")
        test.equal(used_mib(v.dir), 16, "at once for who has deleted it")
        v.shell("rm back new")
        v.command("trash", "purge")
    with test.step("df no longer counts what has expired", limit=300):
        first = 0
        for number in range(24):
            while shutil.disk_usage(v.dir).free < 12 << 20 and first < number:
                os.unlink(f"{v.dir}/r{first}")
                first += 1
            v.shell(f"{FILL % f'r{number}'} count=64")
        test.check(number - first >= 6, f"a recorder keeps its files from {first} to {number}")
        v.shell("rm r*")
        v.command("trash", "purge")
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
