#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Subdirectory mounts find their files, also after add-brick without a rebalance."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing


def work(test, top):
    names = sorted(f"d{number}" for number in range(8))
    for name in names:
        os.mkdir(f"{top}/{name}")
        healing.write(f"{top}/{name}/new", name.encode())
        os.rename(f"{top}/{name}/new", f"{top}/{name}/file")
    test.equal(sorted(os.listdir(top)), names, "the names")
    test.equal([healing.read(f"{top}/{name}/file").decode() for name in names], names, "the data")
    test.run(["rm", "-r", *names], cwd=top)


def grow(test, pool, name, volume_type):
    count = len(pool.create(name, volume_type).bricks)
    whole = pool.mount(name)
    for claim in ("mounted", "later"):
        os.makedirs(f"{whole.dir}/claims/{claim}")
    whole.umount()
    part = pool.mount(name, args=["--subdir-mount=/claims/mounted"])
    added = pool.new_bricks(count)
    pool[0].gluster("volume", "add-brick", name, *(one.name for one in added), "force")
    test.await_true(lambda: work(test, part.dir) or all(
        os.path.isdir(one.dir + "/claims/mounted") for one in added), "the new bricks are used")
    work(test, part.dir)
    work(test, pool.mount(name, args=["--subdir-mount=/claims/later"]).dir)


def a_listing_hides_no_file(test, pool):
    """It includes "..", whose layout and other xattrs must not pass for the top directory's."""
    pool.create("listed", "distribute 3")
    whole, names = pool.mount("listed").dir, [f"f{number}" for number in range(12)]
    for top in "abc":
        os.mkdir(f"{whole}/{top}")
        for name in names:
            healing.write(f"{whole}/{top}/{name}", b"")
        part = pool.mount("listed", args=["--subdir-mount=/" + top, "--entry-timeout=0",
                                          "--attribute-timeout=0"]).dir
        test.equal([name for name in names * 2 if name not in os.listdir(part)
                    or not os.path.exists(f"{part}/{name}")], [], "missing files")


def main(test):
    pool = cluster.Cluster(test, 1)
    with test.step("a listing hides no file", 300):
        a_listing_hides_no_file(test, pool)
    for number, volume_type in enumerate(["distribute 1", "replica 3", "disperse 3 redundancy 1"]):
        with test.step(volume_type, 300):
            grow(test, pool, f"v{number}", volume_type)


harness.main(main, __doc__, leases=True)
