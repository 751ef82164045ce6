#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""In a pool that has this release and the previous one, servers of both take the commands for
which the previous one asks the others what they can do. A conversion waits for the last brick."""
import os
import pathlib
import sys

import rolling_upgrade

import harness

sys.path.insert(0, os.path.join(rolling_upgrade.HERE, "..", "snapshot"))
import support

WAITS = "volume v gets no checksums while the pool runs Mortar "


def commands_work(test, site, server):
    for line in ("snapshot hold early", "snapshot release early", "snapshot diff early",
                 "volume set v storage.reservation 10MB", "volume reset v storage.reservation",
                 "volume read-only v user +5 on", "volume read-only v user +5 off",
                 "volume du v owner +5", "volume locks v"):
        result = server.try_gluster(*line.split())
        test.check(result.status == 0 and "earlier release" not in result.text,
                   f"{server.name}: {line}: {result.text}")


def await_log(test, site, text):
    test.await_true(lambda: any(text in pathlib.Path(server.glusterd.log).read_text()
                                for server in site.pool.servers), text, 180)


def main(test):
    with test.step("build the earlier release", limit=2 * rolling_upgrade.BUILD_LIMIT_S):
        release = test.args.release_build or rolling_upgrade.build_release(test)
    if test.failed or not release:
        test.skip(f"commit {rolling_upgrade.RELEASE} is not available")
        return
    with test.step("the earlier release", limit=120), rolling_upgrade.programs_from(release):
        site = support.Site(test, 3)
        site.volume("v", "replica 3")
        site.take("early", "v")
        site.here.gluster("volume", "bitrot", "v", "disable")
    with test.step("a mixed pool", limit=300):
        site.pool[0].kill()
        site.pool[0].start()
        site.await_pool()
        for server in site.pool.servers[:2]:
            commands_work(test, site, server)
    with test.step("new servers with old bricks", limit=300):
        for server in site.pool.servers[1:]:
            server.glusterd.stop()
            server.start()
        site.await_pool()
        site.here.gluster("volume", "reset", "v", "features.bitrot", "force")
        await_log(test, site, WAITS)
    with test.step("an upgraded pool", limit=300):
        for server in site.pool.servers[1:]:
            server.kill()
            server.start()
        await_log(test, site, "volume v gets checksums in the background")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("--release-build"))
