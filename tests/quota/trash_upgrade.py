#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Release 0.8 charged owners for the trash. The counters that its bricks save are not trusted."""
import os
import sys

import quotas
from owners import ANN, Volume, acting_as
from quotas import MIB, write

import cluster
import harness

sys.path.insert(1, os.path.join(quotas.HERE, "..", "safety"))
import rolling_upgrade


def main(test):
    with test.step("release 0.8", limit=rolling_upgrade.BUILD_LIMIT_S):
        release = rolling_upgrade.build_release(test, "79797e96")
        if not release:
            test.skip("the git history is missing")
            return
        with rolling_upgrade.programs_from(release):
            pool = cluster.Cluster(test, 1)
            volume = Volume(pool, "one", "distribute 1", {"features.trash": "on"})
            with acting_as(ANN):
                write(volume.root + "/kept", MIB)
                write(volume.root + "/deleted", 2 * MIB)
                os.unlink(volume.root + "/deleted")
            test.await_true(lambda: volume.listed("user") and volume.used("user", ANN) == 3 * MIB,
                            "the trash counts")
            volume.mount.umount()
            volume.gluster("stop")
    with test.step("after the upgrade", limit=300):
        pool[0].kill()
        pool[0].start()
        volume.gluster("start")
        test.await_true(lambda: volume.listed("user"), "the usage is exact")
        test.equal(volume.listed("user")[ANN], (MIB, 1), "only the kept file counts")


harness.main(main, __doc__)
