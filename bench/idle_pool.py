#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Counts the context switches and CPU time of three servers whose replicated volumes are idle."""
import argparse
import contextlib
import os
import pathlib
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import harness

SETTLE_S = 75   # heal daemons rest after a minute


def kind_of(pid: int) -> str:
    words = pathlib.Path(f"/proc/{pid}/cmdline").read_text(encoding="utf-8")
    return ("bricks" if "--brick-name" in words else
            "heal daemons" if "glustershd" in words else "glusterd")


def switches(pids: list[int]) -> dict[pathlib.Path, int]:
    """For each thread."""
    counts = {}
    for pid in pids:
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"):
            with contextlib.suppress(OSError):      # an idle worker has ended
                counts[path] = int(path.read_bytes().split()[2])
    return counts


def cpu_seconds(pids: list[int]) -> float:
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def main(test: harness.Test) -> None:
    pool, seconds = cluster.Cluster(test), test.args.seconds
    for number in range(test.args.volumes):
        with test.step(f"volume {number}", 120):
            pool.create(f"v{number}", "replica 3")
    with test.step("idle", SETTLE_S + seconds + 60):
        time.sleep(SETTLE_S)
        pids = [pid for server in pool.servers for pid in server.pids()]
        groups = {kind: [pid for pid in pids if kind_of(pid) == kind]
                  for kind in ("bricks", "heal daemons", "glusterd")} | {"all": pids}
        before = switches(pids)
        used = {kind: cpu_seconds(group) for kind, group in groups.items()}
        time.sleep(seconds)
        print("| Processes | Count | Context switches a second | Share of a core |")
        for kind, group in groups.items():
            count = sum(now - before.get(thread, 0) for thread, now in switches(group).items())
            print(f"| {kind} | {len(group)} | {count / seconds:,.0f} | "
                  f"{(cpu_seconds(group) - used[kind]) / seconds:.1%} |", flush=True)
        test.await_true(lambda: pool[0].try_gluster("health").status == 0, "the pool is healthy",
                        30, 1)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--volumes", type=int, default=61)
    parser.add_argument("--seconds", type=int, default=120)


harness.main(main, __doc__, add_arguments)
