#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One replica becomes three. Before the copy is done the old brick is cut off, and a client tries
to create a file. No old file is lost."""
import glob
import os

import stage
import harness
import healing
import power

DIRECTORIES, FILES = 10, 60


def scenario(test, site):
    old, *new = site.pool.new_bricks(3, site.pool.servers[::-1])
    site.pool.create("v", bricks=[old])
    mount = site.mount()
    for directory in range(DIRECTORIES):
        os.mkdir(f"{mount}/d{directory}")
        for file in range(FILES):
            healing.write(f"{mount}/d{directory}/f{file}", b"precious")
    test.run(["sync", "-f", old.dir])
    site.command("add-brick", "replica", "3", *new, "force")
    site.await_true(lambda: b"cluster/replicate" in healing.read(
        mount + "/.meta/graphs/active/volfile"), "the mount has the new graph")
    power.set_link(old.server, False)
    error = harness.errno_of(stage.write_synced, mount + "/new", b"new")
    power.set_link(old.server, True)
    site.await_healed()
    for root in (site.mount(), old.dir, *(brick.dir for brick in new)):
        test.equal([stage.contents(path) for path in glob.glob(root + "/d*/f*")].count(b"precious"),
                   DIRECTORIES * FILES, f"old files in {root}")
        test.check(error or stage.contents(root + "/new") == b"new", "an acknowledged new file")


stage.main(scenario, __doc__, servers=3)
