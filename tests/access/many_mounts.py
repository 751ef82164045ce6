#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A host has only 1,023 low ports, but 100 mounts of 30 bricks connect from them."""
import os
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import support

MOUNTS, BRICKS = 100, 30


def await_connected(test, mounts, when):
    for mount in mounts:
        test.await_true(lambda path=mount.dir: not harness.errno_of(os.stat, path + "/.meta") and
                        harness.bricks_connected(path) == BRICKS, when, limit_s=300, pause_s=0.5)


def story(test):
    with test.step("mount", limit=1200):
        site = support.Site(test, 1)
        volume = site.create("v", f"distribute {BRICKS}")
        site.gluster("volume allow v " + site.near.address)
        mounts = [site.pool.mount("v", on=site.near) for _ in range(MOUNTS)]
        await_connected(test, mounts, "all mounts reach all bricks")
    with test.step("the bricks restart", limit=1200):
        for brick in volume.bricks:
            brick.kill()
        await_connected(test, mounts, "all connect again")
        for number, mount in enumerate(mounts):
            harness.write_text(f"{mount.dir}/{number}", "written")


if __name__ == "__main__":
    harness.main(story, __doc__)
