#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of the previous release is upgraded one server at a time, while its clients run the
chaos test's workloads. Its dispersed volume has snapshots, quota, bitrot detection, a glusterfind
session and a secondary. Each of them works in the mixed pool and keeps its stored state."""
import contextlib
import os
import time

from rolling_upgrade import BUILD_LIMIT_S, PAUSE_S, await_healed, await_work, build_release
from rolling_upgrade import RELEASE, programs_from
import harness
import healing
import rounds
import services
import snapshots
import usage

KIND = "dispersed-quota-services"
LIMIT_S = 1500


def take_snapshot(volume, name):
    start = time.monotonic()
    volume.pool[0].gluster("snapshot", "create", name, volume.volume, "no-timestamp")
    volume.snapshots[name] = (start, time.monotonic())


def programs_on(server):
    """Of glusterd and the daemons that it has started."""
    programs = set()
    for pid in [server.glusterd.pid, *server.pids("--volfile-id")]:
        with contextlib.suppress(FileNotFoundError):
            programs.add(os.readlink(f"/proc/{pid}/exe"))
    return programs


def check_release(test, server, build):
    test.equal(programs_on(server), {os.path.realpath(f"{build}/src/mgmt/{name}")
                                     for name in ("glusterd", "glusterfsd")},
               "the programs on " + server.name)


def upgrade_server(test, volume, server, build):
    server.kill()
    await_work([volume])
    with programs_from(build):
        server.start()
    await_healed([volume])
    check_release(test, server, build)
    await_work([volume])
    take_snapshot(volume, "after-" + server.name)
    volume.session.checkpoint()


def upgrade_secondary(test, volume, build):
    site = volume.pool.site
    site.stop_listening(site.server)
    site.server.kill()
    with programs_from(build):
        site.server.start()
        site.listen(site.server)
    volume.session.checkpoint()
    check_release(test, site.server, build)


def write_archive(volume):
    """A file that keeps the checksums of the earlier release, because nobody changes it."""
    data = volume.test.random.randbytes(healing.MIB)
    healing.write(volume.clients[0].mount.dir + "/archive", data)
    volume.settle()
    volume.await_true(lambda: "Signing" not in volume.command("bitrot", "scrub", "status"),
                      lambda: "the checksums are not completed")
    rounds.tell(volume.clients, "start")
    return data


def limits(volume):
    return {row["path"]: row["hardLimit"] for row in usage.quota(volume, "list")["limits"]}


def check_quota(test, volume, old_limits):
    def counts_every_file():
        root = volume.clients[-1].mount.dir
        return all(not row["provisional"] and row["files"] == len({
            os.lstat(f"{folder}/{name}").st_ino
            for folder, _, names in os.walk(root + row["path"]) for name in names
        }) for row in usage.quota(volume, "list")["limits"])

    test.equal(limits(volume), old_limits, "the limits")
    volume.await_true(counts_every_file, lambda: f"wrong usage: {usage.quota(volume, 'list')}")
    usage.check_recount(volume)


def upgrade_and_check(test, release, build):
    # Commands run on the first server, which is upgraded last.
    with programs_from(release):
        machines = rounds.Machines(test, can_limp=False)
        rounds.VOLUMES[KIND] = rounds.VOLUMES["dispersed"]
        volume, pool = rounds.Round(machines, KIND, test.seed, PAUSE_S), machines.pool
        volume.begin(["fuse", "gfapi"])
        archive = write_archive(volume)
        await_work([volume])
        take_snapshot(volume, "before")
        volume.session.checkpoint()
        old_limits = limits(volume)
        check_release(test, pool[0], release)
        for server in reversed(pool.servers[1:]):
            print("upgrading " + server.name, flush=True)
            upgrade_server(test, volume, server, build)
            if server is pool[2]:
                upgrade_secondary(test, volume, build)
    upgrade_server(test, volume, pool[0], build)

    volume.clients.append(rounds.Client(volume, "fuse", machines.hosts[2]).launch())
    rounds.tell(volume.clients[-1:], "start")
    await_work([volume])
    volume.settle()
    volume.survey()
    volume.check_replicas()
    check_quota(test, volume, old_limits)
    services.check(volume)
    test.check(healing.read(volume.clients[-1].mount.dir + "/archive") == archive, "the archive")
    snapshots.check(volume)
    volume.check_history()
    volume.end(keeps_evidence=test.failed)
    test.equal(list(machines.crashes()), [], "daemons that crashed")


def main(test):
    with test.step("build the earlier release", limit=2 * BUILD_LIMIT_S):
        release = test.args.release_build or build_release(test)
    if test.failed:
        return
    if not release:
        test.skip(f"commit {RELEASE} is not in this checkout's git history")
        return
    with test.step("the upgrade", limit=LIMIT_S):
        upgrade_and_check(test, release, harness.build_dir())


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--release-build", help=f"an existing build directory of {RELEASE}"))
