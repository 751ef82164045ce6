#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What everyday work costs a client, against the counts in expected.tsv: the round trips that the
application waits for, and the requests and KiB for all bricks, delayed work included.

    tests/costs/table.py --record [--only 'replica/|dispersed/']    stores the present counts
    tests/costs/outliers.py                                         compares the stored ones"""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parent / "lib"))
import cluster
import distance
import expected
import frontends
import harness
import nfs
import selection
import volumes
import workloads

DELAY_MS, LIMIT_S = 2, 600
OWNER, USER, GROUP = 1001, 1002, 2000
LAYOUTS = {
    "single": "distribute 1", "distributed": "distribute 3", "replica": "replica 3",
    "arbiter": "replica 3 arbiter 1", "2x3": "2 x replica 3", "sharded": "replica 3",
    "dispersed": "disperse 6 redundancy 2",
}
OPTIONS = {
    "sharded": {"features.shard": "on"}, "nfs": nfs.EXPORTED, "trash": {"features.trash": "on"},
    "squashed": {"server.root-squash": "on"},
}
USERS = {"member": [USER, USER, GROUP], "squashed": [USER, USER, GROUP], "acl": [USER, USER]}
# layout/frontend/variant. Keys cannot be taken back from a pool, so they come last.
SETUPS = [f"{layout}/{frontend}/root" for layout in LAYOUTS for frontend in frontends.FRONTENDS] + [
    f"{layout}/{frontend}/{variant}"
    for frontend, variant in (("libgfapi", "member"), ("nfs", "member"), *(
        ("fuse", one) for one in ("member", "acl", "squashed", "quota", "trash", "keys")))
    for layout in ("replica", "dispersed")]


class Setup:
    """A new volume, and an application on the far host. It ends with `cleanup`."""

    def __init__(self, pool, far, name, cleanup):
        self.test, self.pool, self.far, self.cleanup = pool.test, pool, far, cleanup
        self.layout, self.frontend, self.variant = name.split("/")
        self.volume = name.replace("/", "-")
        self.bricks = len(self.create_volume().bricks)
        other = self.plant()
        self.pid, mount = self.start_client()
        self.application = subprocess.Popen(
            [*far.host.prefix, sys.executable, frontends.__file__, json.dumps({
                "frontend": self.frontend, "volume": self.volume, "server": pool[0].address,
                "mount": mount, "library": volumes.library("ours"), "top": "project",
                "other": str(other), "user": USERS.get(self.variant, [0, 0])})],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        cleanup.enter_context(self.application)
        self.test.require(self.application.stdout.readline(), "the application starts")
        self.test.await_true(lambda: self.dump()["connected"] == self.bricks, "the bricks")

    def gluster(self, command, *words):
        return self.pool[0].gluster("volume", command, self.volume, *words)

    def create_volume(self):
        # Whether payloads take the bulk connection depends on the speed of the link.
        options = {"network.bulk-connection": "off", **OPTIONS.get(self.layout, {}),
                   **OPTIONS.get(self.frontend, {}), **OPTIONS.get(self.variant, {})}
        volume = self.pool.create(self.volume, LAYOUTS[self.layout], options)
        self.cleanup.callback(self.gluster, "stop", "force")
        if self.variant == "keys":
            self.pool.admit_all(self.volume, [self.pool[0], self.far.host])
        return volume

    def plant(self):
        """Returns the project directory on another mount, which has nothing left to do."""
        mount = self.pool.mount(self.volume, on=self.pool[0], args=["--acl", "--no-root-squash"])
        self.cleanup.callback(mount.umount)
        top = pathlib.Path(mount.dir, "project")
        top.mkdir(0o700)
        os.chown(top, OWNER, GROUP)
        top.chmod(0o2770)
        if self.variant == "acl":
            self.test.run(["setfacl", "-m", f"u:{USER}:rwx,d:u:{USER}:rwx", str(top)])
        umask = os.umask(0o007)
        workloads.plant(top)
        os.umask(umask)
        if self.variant == "quota":
            self.gluster("quota", "enable")
            self.gluster("quota", "limit-usage", "/project", "1GB")
        self.test.await_true(lambda: not counts_in(mount.statedump())["bursts"], "the bursts end")
        return top

    def start_client(self):
        """Returns the process that talks to the bricks, unless that is the application."""
        if self.frontend == "fuse":
            mount = self.pool.mount(self.volume, on=self.far.host,
                                    args=["--acl"] if self.variant == "acl" else [])
            self.cleanup.callback(mount.umount)
            return mount.pid, mount.dir
        if self.frontend == "nfs":
            return self.start_nfs_server(), None
        return None, None

    def start_nfs_server(self):
        """The far host joins the pool, without bricks."""
        host = self.far.host
        if not host.glusterd.is_running():
            self.pool.probe(host.start())
        self.test.await_true(lambda: nfs.status(nfs.mount, host.name, "/" + self.volume) == 0
                             if nfs.server_pid(host) else False, "the NFS server")
        return nfs.server_pid(host)

    def tell(self, line):
        self.application.stdin.write(line.encode() + b"\n")
        self.test.require(self.application.stdout.readline(), line + " succeeds")

    def dump(self):
        folder, pid = pathlib.Path(self.far.host.run_dir, "gluster"), self.pid
        if pid:
            os.kill(pid, signal.SIGUSR1)
        else:
            self.tell("statedump")
        found, paths = harness.wait_for(lambda: list(folder.glob("*.dump.*[0-9]")), LIMIT_S)
        self.test.require(found, "a statedump appears")
        counts = counts_in(paths[0].read_text(errors="replace"))
        paths[0].unlink()
        return counts

    def dump_at_rest(self):
        """Bursts end by themselves, and the NFS server closes idle files."""
        before = {}

        def is_at_rest():
            now = self.dump()
            is_same = now["msgs_sent"] == before.get("msgs_sent")
            before.update(now)
            return is_same and not now["bursts"] and not now["open-files"]

        self.test.await_true(is_at_rest, "the delayed work ends", pause_s=0.1)
        return before

    def measure(self, names):
        """Yields each workload's name and cost."""
        before = self.dump_at_rest()
        for name in names:
            needs = workloads.WORKLOADS[name][1]
            if needs and not hasattr(frontends.FRONTENDS[self.frontend], needs):
                continue
            trips = self.far.trips()
            self.tell(name)
            trips, after = self.far.trips() - trips, self.dump_at_rest()
            spent = {key: after[key] - before[key] for key in after}
            size = spent["total_bytes_read"] + spent["total_bytes_written"]
            yield name, expected.Cost(trips, spent["msgs_sent"], round(size / 1024))
            before = after


def counts_in(statedump):
    return {key: sum(map(int, re.findall(rf"(?m)^{key} ?= ?(\d+)$", statedump))) for key in (
        "connected", "bursts", "open-files", "msgs_sent", "total_bytes_read",
        "total_bytes_written")}


def compare(test, what, cost, stored, bricks):
    """Timers add a few requests to each brick on a busy machine, and a round trip for each."""
    test.check(cost.requests <= 1.2 * stored.requests + 4 * bricks and
               cost.kib <= 1.2 * stored.kib + 4 * bricks and cost.trips <= 2 * stored.trips + 10,
               f"{what}: {cost} against {stored}")
    test.timed(cost.trips <= 1.2 * stored.trips + 4, f"{what}: {cost} against {stored}")
    if 2 * cost.requests + 4 * bricks < stored.requests:
        print(f"# {what} has become cheaper: keep that with --record")


def story(test):
    pool, stored = cluster.Cluster(test, 1), expected.read()
    far = distance.FarHost(pool, DELAY_MS)
    names = [name for name in workloads.WORKLOADS if test.args.workloads.takes(name)]
    test.require(not test.args.workloads.unmatched, "--workloads names workloads")
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", pool[0].dir])
    for name in filter(test.args.only.takes, SETUPS):
        costs = {}
        with test.step(name, LIMIT_S), contextlib.ExitStack() as cleanup:
            setup = Setup(pool, far, name, cleanup)
            costs = {(name, workload): cost for workload, cost in setup.measure(names)}
            test.check(all(map(any, zip(*costs.values()))), "each meter has counted")
        if test.args.record:
            expected.update(costs, SETUPS, list(workloads.WORKLOADS))
            continue
        for key, cost in costs.items():
            test.require(key in stored, f"{key} is in expected.tsv: add it with --record")
            compare(test, ", ".join(key), cost, stored[key], setup.bricks)


def add_arguments(parser):
    selection.add_argument(parser)
    parser.add_argument("--workloads", type=selection.Selection, default="", metavar="A|B",
                        help="likewise for the workloads; later ones depend on earlier ones")
    parser.add_argument("--record", action="store_true", help="store the counts in expected.tsv")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
