#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster top` beside servers, bricks and clients of release 0.7 says what it does not count."""
import loads
from loads import DAEMON, LIMIT_S, await_row, home, running

import cluster
import harness
from rolling_upgrade import BUILD_LIMIT_S, RELEASES, build_release, programs_from


def story(test):
    build = None
    with test.step("build release 0.7", BUILD_LIMIT_S):
        build = build_release(test, RELEASES["0.7"])
    if not build:
        test.skip("the git history has no release 0.7")
        return
    with programs_from(build):
        pool = cluster.Cluster(test)
        volume = pool.create("v", "replica 3")
        mount = pool.mount("v")
    pool[0].kill()
    pool[0].start()
    pool[1].glusterd.kill9()    # its brick goes on
    pool[1].start()
    brick = volume.bricks[1].name
    notes = {f"Brick {brick} is not counted: its process is of a release before 0.8.",
             "Server s3 is not counted: it runs a release before 0.8."}
    with test.step("a partial answer", LIMIT_S), \
            running(loads.making_directories, home(mount, "loop"), DAEMON) as pid:
        await_row(test, pool[0], "the old client's process", first=True, pid=pid, user="daemon",
                  directory="/loop")
        test.await_true(lambda: notes <= set(pool[0].gluster("top").splitlines()),
                        lambda: pool[0].gluster("top"), pause_s=0.5)
    with test.step("an old glusterd refuses", LIMIT_S):
        result = pool[2].try_gluster("top")
        test.check(result.status == 1 and "unknown command 'top'" in result.text, result.text)


harness.main(story, __doc__)
