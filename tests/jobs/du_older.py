#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume du` refuses a volume with a brick of release 0.7, and works on the pool's others."""
import sys

import usage

sys.path.append(usage.TESTS + "/safety")
import cluster
import harness
import rolling_upgrade


def story(test):
    build = test.args.release_build or rolling_upgrade.build_release(
        test, rolling_upgrade.RELEASES["0.7"])
    if not build:
        test.skip("no git history")
        return
    pool = cluster.Cluster(test, 1)
    with test.step("a mixed pool", limit=120):
        with rolling_upgrade.programs_from(build):
            older = pool.add_server()
        pool.probe(older)
        mixed = usage.Volume(pool, "mixed", "distribute 2")
        mixed.refuses("du", f"Brick {mixed.bricks[1].name} runs an earlier version")
        result = older.try_gluster("volume", "du", "mixed")
        test.check(result.status != 0 and "unknown command" in result.text, result.text)
        own = usage.Volume(pool, "own", "distribute 1", bricks=pool.new_bricks(1, [pool[0]]))
        own.check_exact("a volume on the newer server")


harness.main(story, __doc__, lambda parser: parser.add_argument(
    "--release-build", help="an existing build directory of that release"))
