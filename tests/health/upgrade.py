#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of the previous release is upgraded with `pool restart`, while its clients write and
verify. They get no error."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import crew as crews
import harness
import healing
import load

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "safety"))
import rolling_upgrade

VOLUMES = {"sets": "2 x replica 3", "arbiter": "replica 3 arbiter 1"}
WORKERS = [(load.Synced, 0), (load.Synced, 1), (load.Mapped, 0), (load.Names, 1),
           (load.Replacer, 0), (load.Ledger, 0), (load.Ledger, 1), (load.Reader, 1)]


def await_work(crew):
    goals = [count + 3 for count in crew.counts(load.Synced)]
    crew.test.await_true(lambda: crew.watch() or all(
        count >= goal for count, goal in zip(crew.counts(load.Synced), goals)), "the writers work")


def install_packages(test, clinic, installation):
    installation.upgrade()
    clinics.restart_glusterd(clinic.pool[0])
    for server in clinic.pool.servers[1:]:
        finding = clinic.see("SERVER_OUTDATED", "healthy", server.name, "since been replaced")
        test.equal(clinic.reports[-1]["volumes"][0]["redundancy"], 1, "a mixed pool is whole")
        test.await_true(
            lambda: clinic.here.try_gluster("pool", "can-stop", server.name).status == 0,
            "a server of the earlier release may stop")
        clinic.cure(finding, instead=("systemctl restart glusterd", server.name,
                                      lambda server=server: clinics.restart_glusterd(server)))


def main(test):
    with test.step("build the earlier release", limit=2 * rolling_upgrade.BUILD_LIMIT_S):
        release = test.args.release_build or rolling_upgrade.build_release(test)
    if test.failed:
        return
    if not release:
        test.skip(f"commit {rolling_upgrade.RELEASE} is not in this checkout's git history")
        return
    installation = clinics.Installation(test, release)
    clinic, teams, volumes = clinics.Clinic(test), [], []
    with test.step("the earlier release", limit=600):
        for name, volume_type in VOLUMES.items():
            volumes.append(clinic.create(name, volume_type))
            teams.append(crews.Crew(test, [clinic.pool.mount(name).dir for _ in range(2)]))
        lock = clinics.HeldLock(test, *teams[0].roots)
        for crew in teams:
            crew.start(WORKERS)
            await_work(crew)
    with test.step("install the packages", limit=600):
        install_packages(test, clinic, installation)
    with test.step("pool restart", limit=1200):
        test.equal(clinic.see("PROGRAM_OUTDATED", "healthy")["fix"], "gluster pool restart", "fix")
        print(clinic.here.run([f"{clinic.bin}/gluster", "pool", "restart"], limit=1000).text)
        programs = {os.readlink(f"/proc/{pid}/exe") for server in clinic.pool.servers
                    for pid in server.pids("--volfile-id")}
        test.equal(programs, {installation.dir + "/src/mgmt/glusterfsd"}, "what runs now")
        clinic.see("CLIENT_OUTDATED", "healthy", text="an earlier Mortar")
    with test.step("nothing was lost", limit=600):
        for crew in teams:
            await_work(crew)
            crew.end()
        lock.check_and_release()
        bricks = [brick for volume in volumes for brick in volume.bricks]
        test.await_true(lambda: not any(map(healing.unfinished, bricks)), "healed")
        for first in range(0, len(bricks), 3):
            has_data = first < len(volumes[0].bricks)
            copies = {frozenset(healing.snapshot(one, has_data)) for one in bricks[first:first + 3]}
            test.equal(len(copies), 1, "different contents in a set")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--release-build", help=f"an existing build directory of {rolling_upgrade.RELEASE}"))
