#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One brick of three is restored from an old backup during reset-brick. The other two win."""
import glob
import os
import shutil

import stage
import healing

OLD = {"shorter": b"old old old", "same": b"old", "longer": b"old", "deleted": b"old"}
NEW = {"shorter": b"new", "same": b"new", "longer": b"new new", "created": b"new"}


def scenario(test, site):
    def files_in(root):
        return {os.path.basename(path): stage.contents(path) for path in glob.glob(root + "/d/*")}

    def fill(files):
        for name, data in files.items():
            stage.write_synced(f"{mount.dir}/d/{name}", data)
        site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the files are clean")

    bricks = site.pool.create("v", "replica 3").bricks
    mount, restored = site.pool.mount("v"), bricks[0]
    site.await_reach(mount.dir, bricks)
    os.mkdir(mount.dir + "/d")
    fill(OLD)
    test.run(["cp", "-a", restored.dir, restored.dir + ".backup"])
    os.unlink(mount.dir + "/d/deleted")
    fill(NEW)
    mount.umount()
    site.command("reset-brick", restored, "start")
    site.await_true(lambda: not restored.server.pids(restored.dir), "the brick stops")
    shutil.rmtree(restored.dir)
    os.rename(restored.dir + ".backup", restored.dir)
    site.command("reset-brick", restored, restored, "commit", "force")
    site.await_healed()
    site.command("heal", "full")
    site.await_true(lambda: files_in(restored.dir) == files_in(bricks[1].dir), "the bricks agree")
    site.await_healed()
    for root in (site.mount(), *(one.dir for one in bricks)):
        test.equal(files_in(root), NEW, f"the files in {root}")


stage.main(scenario, __doc__, servers=1)
