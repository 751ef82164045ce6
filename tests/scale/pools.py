#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What management costs with some volumes, servers, snapshots, quota limits or client keys, and
with ten times as many. Every third volume is dispersed."""
import contextlib
import json
import os
import pathlib
import re
import statistics
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import meters

SIZES = {"volumes": 15, "servers": 3, "snapshots": 10, "limits": 30, "keys": 30}
LIMIT_S, IDLE_S, REPEATS = 1800, 20, 9
COUNTS = ("entry bytes", "idle requests of a brick", "heal daemons at a brick")
TIMES = ("set, CPU ms", "stop and start, CPU ms")
# This visits every item: the files that a change rewrites list all snapshots.
GROWTH_MAX = {("snapshots", "set, CPU ms"): 3}


def proc_text(pid, name):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/{name}").read_text(encoding="utf-8")
    return ""


class Site:
    """Each dimension is a method that grows the pool from `first` to `end`, and returns figures."""

    def __init__(self, test):
        self.test, self.clinic = test, clinics.Clinic(test)
        self.pool, self.here, self.serial = self.clinic.pool, self.clinic.here, 0
        self.mount = None

    def cpu_ms(self, action):
        """The median for the first server's glusterd."""
        def spent():
            return time.clock_gettime((~self.here.glusterd.pid << 3) | 2)  # its CPU clock

        samples = []
        for _ in range(REPEATS):
            before = spent()
            action()
            samples.append(1000 * (spent() - before))
        return round(statistics.median(samples), 1)

    def set_option(self, volume):
        self.serial += 1
        self.here.gluster("volume", "set", volume, "user.serial", str(self.serial))

    def change_figures(self, volume):
        cpu_ms = self.cpu_ms(lambda: self.set_option(volume))
        entries = []
        while not entries:     # the log may just have been compacted
            self.set_option(volume)
            journal = pathlib.Path(self.here.work, "mortar/raft/journal").read_bytes()
            entries = [entry[1] for line in journal.split(b"\n")[:-1]
                       for entry in json.loads(line[17:]).get("entries", [])
                       if "user.serial" in entry[1]]
        return {"entry bytes": len(entries[-1]), "set, CPU ms": cpu_ms}

    def health_seconds(self):
        self.clinic.await_report(lambda report: report["status"] == "healthy", "it is healthy")
        samples = []
        for _ in range(5):
            began = time.monotonic()
            screen = self.clinic.screen()
            samples.append(time.monotonic() - began)
            self.test.timed(screen.startswith("HEALTHY"), screen.splitlines()[0])
        self.test.timed(statistics.median(samples) < 1, "health takes less than a second")
        return round(statistics.median(samples), 2)

    def footprint(self, bricks):
        pids = self.here.pids()
        descriptors = sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids)
        kib = sum(int(size) for pid in pids
                  for size in re.findall(r"^Pss: +(\d+)", proc_text(pid, "smaps_rollup"), re.M))
        self.test.equal(len(pids), bricks + 2, "the bricks, glusterd and one heal daemon")
        self.test.check(descriptors <= 100 * (bricks + 2), f"{descriptors} descriptors")
        return {"processes": len(pids), "descriptors": descriptors, "MiB": kib >> 10}

    def restart_seconds(self):
        """From the start of a killed server until the pool is healthy."""
        self.pool[2].kill()
        began = time.monotonic()
        self.pool[2].start()
        self.test.await_true(lambda: self.clinic.report()["status"] == "healthy",
                             "the server is back", LIMIT_S, 1)
        self.test.timed(time.monotonic() - began < 100, "within 100 s")
        return round(time.monotonic() - began)

    def volumes(self, first, end):
        for number in range(first, end):
            self.pool.create(f"v{number}", "disperse 3" if number % 3 == 1 else "replica 3",
                             bricks=self.bricks_in_memory(3))

        def stop_and_start():
            for verb in "stop", "start":
                self.here.gluster("volume", verb, "v0")

        return {"health, s": self.health_seconds(), **self.footprint(end),
                **self.change_figures("v0"),
                "stop and start, CPU ms": self.cpu_ms(stop_and_start),
                "restart, s": self.restart_seconds()}

    def bricks_in_memory(self, count):
        for server in self.pool.servers:
            if not harness.is_mount_point(server.dir):
                self.test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", server.dir])
        return self.pool.new_bricks(count)

    def servers(self, _, end):
        while len(self.pool.servers) < end:
            self.pool.probe(self.pool.add_server())
        names = [self.pool.create(f"{layout}{end}", f"{end // 3} x {layout} 3",
                                  bricks=self.bricks_in_memory(end)).name
                 for layout in ("replica", "disperse")]
        figures = {"health, s": self.health_seconds(),
                   "entry bytes": self.change_figures(names[0])["entry bytes"]}

        def ask_both(verb, *words):
            return "".join(self.here.gluster("volume", verb, name, *words) for name in names)

        ask_both("profile", "start")
        ask_both("profile", "info", "clear")
        time.sleep(IDLE_S)
        calls = re.findall(r"s +(\d+) +[A-Z_]+$", ask_both("profile", "info", "cumulative"), re.M)
        figures["idle requests of a brick"] = sum(map(int, calls)) // (2 * end)
        figures["heal daemons at a brick"] = max(map(int, re.findall(
            r"Clients connected : (\d+)", ask_both("status", "clients"))))
        for name in names:
            self.clinic.delete(name)
        return figures

    def snapshots(self, first, end):
        if first == 0:
            disks = [meters.Disk(server, 2048) for server in self.pool.servers]
            self.pool.create("v", "replica 3", bricks=[disk.brick for disk in disks])
        for number in range(first, end):
            self.here.gluster("snapshot", "create", f"s{number}", "v")
        return self.change_figures("v")

    def limits(self, first, end):
        if first == 0:
            self.pool.create("v", "disperse 3", bricks=self.bricks_in_memory(3))
            self.here.gluster("volume", "quota", "v", "enable")
            self.mount = self.pool.mount("v")
        for number in range(first, end):
            os.mkdir(f"{self.mount.dir}/{number}")
            self.here.gluster("volume", "quota", "v", "limit-usage", f"/{number}", "1GB")
        return self.change_figures("v")

    def keys(self, first, end):
        if first == 0:
            self.pool.create("v", "replica 3", bricks=self.bricks_in_memory(3))
            self.here.gluster("pool", "secure")
        for number in range(first, end):
            self.here.gluster("client", "add", f"client{number}", "v")
        return self.change_figures("v")


def main(test):
    dimension = test.args.dimension
    grow, size = getattr(Site(test), dimension), test.args.size or SIZES[dimension]
    large_size = size * test.args.factor
    with test.step(f"{size} and {large_size} {dimension}", LIMIT_S):
        small, large = grow(0, size), grow(size, large_size)
        for name, figure in small.items():
            text = f"{name}: {figure} and {large[name]}"
            print("# " + text)
            if name in COUNTS:
                test.check(0 < large[name] <= 2 * figure, text)
            elif name in TIMES:
                test.timed(large[name] <= GROWTH_MAX.get((dimension, name), 2) * figure, text)


def add_arguments(parser):
    parser.add_argument("dimension", choices=SIZES)
    parser.add_argument("--size", type=int, help="the smaller one; for servers, a multiple of 3")
    parser.add_argument("--factor", type=int, default=10)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
