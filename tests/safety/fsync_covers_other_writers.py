#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A program on a server rewrites a file, and the server loses power. A program elsewhere reads the
new contents and syncs them. They stay when the server returns with its older, longer copy."""
import stage
import healing
import power


def scenario(test, site):
    disk = power.Disk(site.pool[2])
    bricks = [*site.pool.new_bricks(2), disk.brick("b")]
    site.pool.create("v", "replica 3", bricks=bricks)
    survivor, doomed = site.mount(), site.mount(site.pool[2])
    for mount in (survivor, doomed):
        site.await_reach(mount, bricks)
    stage.write_synced(survivor + "/f", b"old contents, which are longer")
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the file is clean")
    test.run(["sync", "-f", disk.dir])
    healing.write(doomed + "/f", b"new")
    power.cut([disk])
    test.run(["umount", "-l", doomed])
    test.equal(stage.contents(survivor + "/f"), b"new", "what the survivor reads")
    stage.sync(survivor + "/f")
    power.restore([disk])
    site.await_healed()
    test.equal([stage.contents(root + "/f") for root in (site.mount(),
                                                         *(one.dir for one in bricks))],
               [b"new"] * 4, "a new mount and the bricks")


stage.main(scenario, __doc__, servers=3)
