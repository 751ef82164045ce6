#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`heal full` brings back a directory that was deleted from the first brick."""
import os
import shutil

import stage
import healing


def scenario(test, site):
    bricks, mount = site.pool.create("v", "replica 3").bricks, site.pool.mount("v")
    site.await_reach(mount.dir, bricks)
    os.makedirs(mount.dir + "/d/s")
    stage.write_synced(mount.dir + "/d/s/x", b"data")
    mount.umount()
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the files are clean")
    site.await_healed()
    shutil.rmtree(bricks[0].dir + "/d/s")
    site.command("heal", "full")
    site.await_true(lambda: stage.contents(bricks[0].dir + "/d/s/x") == b"data",
                    "the directory is back on the brick")
    test.equal(os.listdir(site.mount() + "/d"), ["s"], "a new mount's listing")


stage.main(scenario, __doc__, servers=1)
