#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of the previous release is upgraded one server at a time, with heals in progress, while
that release's clients run the chaos test's workloads. Nothing is lost, and new clients agree.

The release is built from git history once, and kept in $MORTAR_RELEASES under its commit.
"""
import contextlib
import fcntl
import os
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", folder) for folder in ("chaos", "lib", "gfapi")]
import cluster
import harness
import healing
import history
import rounds

RELEASE = "aea6b48e"    # 0.9
KINDS = ("replica", "dispersed", "sharded")
GIT = ["git", "-c", "safe.directory=*", "-C", os.path.join(HERE, "..", "..")]
CACHE = os.path.abspath(os.environ.get("MORTAR_RELEASES") or "/var/cache/mortar/releases")
BUILD_LIMIT_S = 3000
QUICK_BUILD = ["-Doptimization=g", "-Ddebug=false", "-Dtests=false", "-Dwerror=false"]
PAUSE_S, SYNCED_PER_PHASE = 0.3, 60


def build_release(test, commit=RELEASE):
    """Returns its build directory, or None without the history."""
    found = test.run([*GIT, "rev-parse", "--verify", "--quiet", commit + "^{commit}"], ok=None)
    if found.status != 0:
        return None
    source = f"{CACHE}/{found.text.strip()}"
    os.makedirs(CACHE, exist_ok=True)
    with open(source + ".lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # other parts use it too
        if not os.path.exists(source + "/complete"):
            shutil.rmtree(source, ignore_errors=True)   # a crash may have left empty files
            os.mkdir(source)
            test.run([*GIT, "archive", "-o", source + "/source.tar", commit])
            test.run(["tar", "-xf", "source.tar"], cwd=source)
            test.run(["meson", "setup", "build", "--prefix=/usr", *QUICK_BUILD], cwd=source,
                     limit=BUILD_LIMIT_S)
            test.run(["ninja", "-C", source + "/build", "demo"], limit=BUILD_LIMIT_S)
            test.run(["sync", "--file-system", source], limit=BUILD_LIMIT_S)
            harness.write_text(source + "/complete", "")
    return source + "/build"


@contextlib.contextmanager
def programs_from(build):
    """For whatever is started meanwhile."""
    own = harness.build_dir()
    os.environ["MORTAR_BUILD"] = build
    try:
        yield
    finally:
        os.environ["MORTAR_BUILD"] = own


def await_work(volumes):
    """Until the old clients of each volume have synced some more changes."""
    def synced(volume):
        return sum(op.synced for op in history.load(volume.dir))

    for volume, goal in [(volume, synced(volume) + SYNCED_PER_PHASE) for volume in volumes]:
        volume.await_true(lambda: synced(volume) >= goal, lambda: "the clients make no progress")


def await_healed(volumes):
    """As an administrator would between two servers."""
    for volume in volumes:
        volume.settle()
        rounds.tell(volume.clients, "start")


def leave_heals_pending(test, volumes, pool):
    """One brick has missed changes, and another is new and empty."""
    replica, *_ = volumes
    for volume in volumes:
        volume.command("heal", "disable")
    bricks = replica.layout().sets[0]
    test.require(replica.command("replace-brick", bricks[2].name,
                                 replica.new_brick(pool[3]).name, "commit", "force"),
                 "the old release replaces a brick")
    bricks[2].server.kill()
    await_work(volumes)
    bricks[2].server.start()
    for volume in volumes:
        test.check(any(healing.unfinished(brick) for bricks in volume.layout().sets
                       for brick in bricks), f"{volume.kind} needs heal")


def upgrade(test, volumes, server):
    server.kill()
    await_work(volumes)
    server.start()
    test.check(os.path.samefile(f"/proc/{server.glusterd.pid}/exe",
                                cluster.program("ours", "glusterd")), "it runs this release")


def main(test):
    with test.step("build the earlier release", limit=2 * BUILD_LIMIT_S):
        release = test.args.release_build or build_release(test)
    if test.failed:
        return
    if not release:
        test.skip(f"commit {RELEASE} is not in this checkout's git history")
        return
    with test.step("the earlier release", limit=600), programs_from(release):
        machines = rounds.Machines(test, can_limp=False)
        volumes = [rounds.Round(machines, kind, test.seed, PAUSE_S) for kind in KINDS]
        for volume in volumes:
            volume.begin(["fuse", "gfapi"])
        await_work(volumes)
        leave_heals_pending(test, volumes, machines.pool)
    # The first two have the bricks that need heal, which goes on in a mixed pool.
    for index in (3, 2, 0, 1, 4):
        server = machines.pool[index]
        with test.step(f"upgrade {server.name}", limit=900):
            upgrade(test, volumes, server)
            if index == 3:
                continue
            for volume in volumes:
                volume.await_true(lambda: volume.command("heal", "enable"),
                                  lambda: "the mixed pool takes no command")
            await_healed(volumes)
    for volume in volumes:
        with test.step(f"check {volume.kind}", limit=900):
            volume.clients.append(rounds.Client(volume, "fuse", machines.hosts[2]).launch())
            rounds.tell(volume.clients[-1:], "start")
            await_work([volume])
            volume.settle()
            volume.survey()
            volume.check_replicas()
            volume.check_history()
            volume.end(keeps_evidence=test.failed)
    test.equal(list(machines.crashes()), [], "daemons that crashed")


def add_arguments(parser):
    parser.add_argument("--release-build", help="an existing build directory of that release")


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
