#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterfind does not take a brick that was emptied by hand for one that never had files."""
import os
import pathlib

import commands
from backups import empty_by_hand, next_second
from commands import check_incomplete, cluster, harness


def begin(site, volume, volume_type="distribute 1"):
    bricks = site.pool.create(volume, volume_type).bricks
    site.says(f"create s {volume}", 0, f"Session s created with volume {volume}")
    return bricks


def grow(site, volume, volume_type):
    """Adds a set, and creates files on it."""
    bricks = site.pool.new_bricks(cluster.layout(volume_type)[1])
    site.pool[0].gluster("volume", "add-brick", volume, *(b.name for b in bricks), "force")
    mount = site.pool.mount(volume)
    os.mkdir(mount.dir + "/dir")
    for number in range(30):
        pathlib.Path(mount.dir, f"dir/{number}").touch()
    mount.umount()
    site.test.require(os.listdir(bricks[0].dir + "/dir"), "the new set has files")
    return bricks


def a_query_misses_the_only_brick(test, site):
    for volume, keeps_xattrs in ("disk", False), ("files", True):
        bricks = begin(site, volume)
        since = next_second()
        mount = site.pool.mount(volume)
        pathlib.Path(mount.dir, "lost").touch()
        mount.umount()
        query = f"query {volume} {site.out} --since-time"
        test.equal(site.lines(f"{query} {since}"), ["NEW lost"], "before the loss")
        empty_by_hand(site.pool[0], volume, bricks, keeps_xattrs)
        check_incomplete(site, f"{query} {since}", "does not reach back")
        test.equal(site.lines(f"{query} {next_second()}"), [], "since the loss")


def a_new_set_is_read_from_its_start(test, site):
    begin(site, "kept", "replica 3")
    grow(site, "kept", "replica 3")
    for verb in "stop", "start":
        site.pool[0].gluster("volume", verb, "kept")
    test.equal([line for line in site.lines(f"pre s kept {site.out}") if "NEW dir/" in line],
               sorted(f"NEW dir/{number}" for number in range(30)), "also after a restart")


def a_new_set_that_was_emptied_is_missed(_test, site):
    for volume, volume_type, keeps_xattrs in (("replicas", "replica 3", False),
                                              ("fragments", "disperse 3 redundancy 1", False),
                                              ("single", "distribute 1", True)):
        begin(site, volume, volume_type)
        empty_by_hand(site.pool[0], volume, grow(site, volume, volume_type), keeps_xattrs)
        check_incomplete(site, f"pre s {volume} {site.out}", "does not reach back")


def main(test):
    site = commands.Site(test)
    for case in (a_query_misses_the_only_brick, a_new_set_is_read_from_its_start,
                 a_new_set_that_was_emptied_is_missed):
        with test.step(case.__name__.replace("_", " "), limit=120):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
