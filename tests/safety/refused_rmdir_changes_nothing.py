#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Three servers restart in turn without waiting for heal. A file is synced in a directory that one
brick still has empty. rmdir is refused, and the file stays."""
import errno
import os

import stage
import harness
import healing


def scenario(test, site):
    def stop(index, returning=None):
        bricks[index].server.kill()
        if returning is not None:
            bricks[returning].server.start()
        site.await_reach(mount, bricks[:index] + bricks[index + 1:])

    bricks = site.pool.new_bricks(3, site.pool.servers[1:])
    site.pool.create("v", "replica 3", bricks=bricks)
    site.pool[0].gluster("volume", "set", "v", "cluster.self-heal-daemon", "off")
    mount = site.mount()
    site.await_reach(mount, bricks)
    os.makedirs(mount + "/p/d")
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the directories are clean")
    stop(0)
    healing.write(mount + "/p/other", b"")
    stop(1, returning=0)
    stage.write_synced(mount + "/p/d/f", b"precious")
    stop(2, returning=1)
    test.equal(harness.errno_of(os.rmdir, mount + "/p/d"), errno.ENOTEMPTY, "rmdir")
    bricks[2].server.start()
    site.await_reach(mount, bricks)
    site.pool[0].gluster("volume", "set", "v", "cluster.self-heal-daemon", "on")
    site.await_healed()
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "nothing is parked")
    test.equal([stage.contents(root + "/p/d/f") for root in (site.mount(),
                                                             *(one.dir for one in bricks))],
               [b"precious"] * 4, "a new mount and the bricks")


stage.main(scenario, __doc__, servers=4)
