#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Synced files are renamed on a volume of two bricks. The power fails when one disk has committed
its journal and the other has not. Each file can be read under its old name or its new one."""
import os

import stage
import power

FILES = 40


def scenario(test, site):
    disks = [power.Disk(server) for server in site.pool.servers]
    bricks = site.pool.create("v", "distribute 2", bricks=[one.brick("b") for one in disks]).bricks
    for committing in disks:
        mount, directory = site.pool.mount("v"), "/" + committing.server.name
        site.await_reach(mount.dir, bricks)
        os.mkdir(mount.dir + directory)
        for number in range(FILES):
            stage.write_synced(f"{mount.dir}{directory}/old{number}", b"precious")
        test.run(["sync", "-f", *(one.dir for one in disks)])
        for number in range(FILES):
            os.rename(f"{mount.dir}{directory}/old{number}", f"{mount.dir}{directory}/new{number}")
        power.cut(disks, [committing])
        mount.kill9()
        test.run(["umount", "-l", mount.dir])
        power.restore(disks)
        site.await_true(lambda: site.pool[0].try_gluster(
            "volume", "start", "v", "force").status == 0, "the bricks start")
        fresh = site.mount()
        site.await_reach(fresh, bricks)
        test.equal([number for number in range(FILES) if b"precious" not in (
            stage.contents(f"{fresh}{directory}/{name}{number}") for name in ("old", "new"))], [],
            "files that have neither name")


stage.main(scenario, __doc__, servers=2)
