#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of release 0.7 with a directory's limit is upgraded. Limits for users wait for its last
server, and then hold for that release's clients too."""
import os
import sys

import quotas
from owner_limits import old_clients_do_not_slip_past
from owners import ANN, Volume, acting_as
from quotas import KIB, MIB, refuses, write

import cluster
import harness

sys.path.insert(1, os.path.join(quotas.HERE, "..", "safety"))
import rolling_upgrade


def old_mount(volume, release):
    with rolling_upgrade.programs_from(release):
        return volume.pool.mount(volume.name)


def upgrade(server, volumes):
    """Its bricks stop cleanly, so they save their counters."""
    server.glusterd.stop()
    pids = [pid for volume in volumes for brick in volume.bricks if brick.server is server
            for pid in brick.pids()]
    server.run(["kill", *map(str, pids)])
    server.test.await_true(lambda: not set(pids) & set(server.pids()), "the bricks stop")
    server.kill()
    server.start()


def try_limit(volume):
    return volume.pool[0].try_gluster("volume", "quota", volume.name, "limit-usage", "user",
                                      str(ANN), "2MB")


def main(test):
    with test.step("release 0.7", limit=rolling_upgrade.BUILD_LIMIT_S):
        release = rolling_upgrade.build_release(test, rolling_upgrade.RELEASES["0.7"])
        if not release:
            return test.skip("the git history is missing")
        with rolling_upgrade.programs_from(release):
            pool = cluster.Cluster(test, 3)
            volumes = [Volume(pool, "one", "replica 3"), Volume(pool, "parts", "distribute 3")]
            for volume in volumes:
                with acting_as(ANN):
                    os.mkdir(volume.root + "/d")
                    write(volume.root + "/d/file", 512 * KIB)
                volume.limited("/d", "1MB")
                volume.check_usage("/d")
    with test.step("a mixed pool", limit=300):
        upgrade(pool[0], volumes)
        for volume in volumes:
            volume.await_bricks(volume.bricks)
            test.await_true(lambda volume=volume: "Upgrade all servers" in try_limit(volume).text,
                            "a user's limit is refused")
            listing = pool[0].try_gluster("volume", "quota", volume.name, "list", "user")
            test.check(listing.status and "earlier version" in listing.text, listing.text)
            volume.check_usage("/d")
            volume.check_no_drift()
            test.check(refuses(write, volume.root + "/d/more", MIB), "the directory's limit holds")
            os.unlink(volume.root + "/d/more")
    with test.step("the upgraded pool", limit=300):
        for server in pool.servers[1:]:
            upgrade(server, volumes)
        for volume in volumes:
            volume.await_bricks(volume.bricks)
            volume.check_usage("/d")
            volume.check_owners("of the earlier release's files")
            test.await_true(lambda volume=volume: try_limit(volume).status == 0, "it is accepted")
            with acting_as(ANN):
                is_refused = refuses(write, volume.root + "/d/file", 3 * MIB, os.O_SYNC)
            test.check(is_refused, "a mount from before the upgrade is refused")
            write(volume.root + "/unlimited", 3 * MIB)
            volume.mount.umount()
            volume.mount = pool.mount(volume.name)
            volume.root = volume.mount.dir
            old_clients_do_not_slip_past(test, volume, old_mount(volume, release),
                                         volume.name == "parts")
    with test.step("a server that goes back", limit=300):
        pool[2].kill()
        with rolling_upgrade.programs_from(release):
            pool[2].start()
        test.await_true(lambda: "earlier version" in pool[0].try_gluster(
            "volume", "quota", "one", "list", "user").text, "its brick answers")
        test.check("QUOTA_OLD_BRICK" in pool[0].try_gluster("health", "--json").text, "health")
        test.check("Upgrade all servers" in try_limit(volumes[0]).text, "limits are refused again")
    return None


if __name__ == "__main__":
    harness.main(main, __doc__)
