#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The journal, bitrot detection and geo-replication are refused while a server or a brick runs
release 0.2, which would ignore them."""
import os
import sys

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "safety")]
import backup
import clinic as clinics
import harness
import rolling_upgrade

COMMANDS = ["set v changelog.changelog on", "bitrot v enable",
            "geo-replication v s2::copy create force"]


def check_refusals(test, clinic, text):
    before = clinic.here.gluster("volume", "info", "v")
    results = [clinic.here.try_gluster("volume", *words.split()) for words in COMMANDS]
    for result in *results, backup.glusterfind(clinic.here, "create", "s", "v", ok=None):
        test.check(result.status != 0 and text in result.text, result.text)
    test.equal(clinic.here.gluster("volume", "info", "v"), before, "nothing has changed")


def main(test):
    with test.step("build the earlier release", limit=2 * rolling_upgrade.BUILD_LIMIT_S):
        release = test.args.release_build or rolling_upgrade.build_release(test)
    if test.failed:
        return
    if not release:
        test.skip(f"commit {rolling_upgrade.RELEASE} is not in this checkout's git history")
        return
    installation = clinics.Installation(test, release)
    clinic = clinics.Clinic(test)
    with test.step("old servers", limit=300):
        clinic.create("v", "replica 3")
        installation.upgrade()
        os.environ["MORTAR_BUILD"] = installation.own
        clinics.restart_glusterd(clinic.here)
        clinic.see("SERVER_OUTDATED", "open", "s2")
        clinic.see("SERVER_OUTDATED", "open", "s3")
        check_refusals(test, clinic, "runs an earlier version of Mortar. Upgrade all servers")
    with test.step("old bricks", limit=300):
        for server in clinic.pool.servers[1:]:
            clinics.restart_glusterd(server)
        clinic.await_report(lambda report: clinics.status_of(report) == "open" and
                            "SERVER_OUTDATED" not in clinics.codes_of(report),
                            "the servers are upgraded")
        check_refusals(test, clinic, "still runs an earlier version of Mortar. Restart it")
    with test.step("after a restart", limit=300):
        for verb in "stop", "start":
            clinic.here.gluster("volume", verb, "v")
        for words in COMMANDS:
            clinic.here.gluster("volume", *words.split())
        backup.glusterfind(clinic.here, "create", "s", "v")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--release-build", help=f"an existing build directory of {rolling_upgrade.RELEASE}"))
