#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots that release 0.3 has taken are repaired and restored after an upgrade."""
import os
import sys

import support
import clinic as clinics
import harness
import repair

sys.path.append(os.path.join(support.SOURCE, "tests", "safety"))
import rolling_upgrade

RELEASE = "63478d78"


def install(site, installation, build):
    for server in site.pool.servers:
        server.kill()
    installation.upgrade(build)
    for server in site.pool.servers:
        server.start()
    site.await_pool()


def main(test):
    with test.step("build the earlier release", limit=2 * rolling_upgrade.BUILD_LIMIT_S):
        release = test.args.release_build or rolling_upgrade.build_release(test, RELEASE)
    if test.failed:
        return
    if not release:
        test.skip(f"commit {RELEASE} is not in this checkout's git history")
        return
    installation = clinics.Installation(test, release)
    site = repair.Site(test)
    for layout in "replica 3", "replica 3 arbiter 1", "disperse 3 redundancy 1":
        install(site, installation, release)
        with test.step(layout, limit=600), repair.Volume(site, layout) as volume:
            install(site, installation, None)
            volume.command("start", "force")
            volume.await_heal()
            if "arbiter" in layout:  # which data brick is current must be established first
                repair.check_asks(site, "reset-brick", "v", volume.bricks[0].name, "start")
                site.snapshot("repair", "s")
            repair.renew_all_disks(site, volume)
            volume.check_restore()


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--release-build", help=f"an existing build directory of {RELEASE}"))
