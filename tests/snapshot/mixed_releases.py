#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What release 0.8 would ignore is refused until the pool is upgraded."""
import os
import sys

import support

import harness

sys.path.append(os.path.join(support.SOURCE, "tests", "safety"))
import rolling_upgrade


def upgrade(site, index):
    site.pool[index].kill()
    site.pool[index].start()
    site.await_pool()


def main(test):
    with test.step("build the earlier release", limit=2 * rolling_upgrade.BUILD_LIMIT_S):
        release = test.args.release_build or rolling_upgrade.build_release(test)
    if test.failed or not release:
        test.skip(f"commit {rolling_upgrade.RELEASE} is not available")
        return
    with test.step("the earlier release", limit=120), rolling_upgrade.programs_from(release):
        site = support.Site(test, 3)
        site.volume("v", "distribute 3")
        site.take("early", "v")
    with test.step("a mixed pool", limit=120):
        for index in 0, 1:
            upgrade(site, index)
        for line in "snapshot hold early", "snapshot hold early force":
            site.refuses(line, "runs an earlier release, which would ignore the hold")
        site.refuses("volume set v storage.reservation 10MB", "would ignore the reservation")
        test.check("N/A" in site.snapshot("status", "early").split("Frees")[1][:8], "no figure")
        site.refuses("snapshot diff early", "runs an earlier release. Upgrade and restart it")
        for line in "read-only v user +5 on force", "set v features.read-only-users 5":
            site.refuses("volume " + line, "earlier release, which would ignore the setting")
        site.refuses("volume du v owner +5", "runs an earlier release. Upgrade and restart it")
        test.check("runs an earlier release" in site.here.try_gluster("volume", "locks", "v").text,
                   "locks says what it may lack")
    with test.step("an upgraded pool", limit=120):
        upgrade(site, 2)
        site.snapshot("hold", "early")
        site.here.gluster("volume", "read-only", "v", "user", "+5", "on")
        site.here.gluster("volume", "set", "v", "storage.reservation", "10MB")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("--release-build"))
