#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Compares this build with another on small and large files: speed, and the daemons' CPU time.

BASE is a commit, which is built below this build's directory, or a directory that is built already.
Both run side by side, and take turns at each row, because a machine's speed drifts. Each figure is
the median of the rounds."""
import argparse
import collections
import contextlib
import copy
import itertools
import os
import statistics
import time
from pathlib import Path
from typing import Any, Iterator, Sequence
from unittest import mock

import everyday_table
import small_files
import systems
from gluster_bench.target import Target

import cluster  # isort: skip (systems extends the path)
import harness  # isort: skip
import shaping  # isort: skip

SOURCE = Path(__file__).resolve().parent.parent
GIT = ["git", "-c", f"safe.directory={SOURCE}", "-C", str(SOURCE)]
BUILD_LIMIT_S = 3600
SHAPED_MBIT, SHAPED_ROW = 400, "write MiB, shaped"
Samples = dict[str, list[float]]


def base_build(test: Any, base: str) -> str:
    for directory in (Path(base), Path(base, "build")):
        if base and (directory / "src/mgmt/glusterd").is_file():
            return str(directory.resolve())
    found = test.run([*GIT, "rev-parse", "-q", "--verify", "--end-of-options", base + "^{commit}"],
                     ok=None)
    if found.status != 0:
        raise harness.Failed(f'BASE must be a commit or a built directory, not "{base}"')
    commit = found.text.strip()
    source = Path(harness.build_dir(), "bench-base", commit)
    print(f"building {commit:.12} in {source}", flush=True)
    if not (source / "build/build.ninja").exists():
        source.mkdir(parents=True, exist_ok=True)
        test.run([*GIT, "archive", "-o", f"{source}/source.tar", commit])
        test.run(["tar", "-xf", "source.tar"], cwd=source)
        test.run(["meson", "setup", "build", "--prefix=/usr", "-Dwerror=false"], cwd=source,
                 limit=BUILD_LIMIT_S)
    test.run(["ninja", "-C", f"{source}/build", "demo"], limit=BUILD_LIMIT_S)
    return f"{source}/build"


def streams(pool: Any, mounts: list[str]) -> Iterator[tuple[str, float, str]]:
    """The third mount is on a server. It writes last, over links of limited speed."""
    def rate(mib: int, *words: str) -> float:
        began = time.monotonic()
        pool.test.run(["dd", "bs=1M", f"count={mib}", *words], limit=systems.LIMIT_S)
        return mib / (time.monotonic() - began)

    yield "write MiB", rate(256, "if=/dev/zero", f"of={mounts[0]}/large", "conv=fsync"), ""
    yield "read MiB", rate(256, f"if={mounts[1]}/large", "of=/dev/null"), ""
    shaping.limit(pool.servers, SHAPED_MBIT)
    shaped = rate(64, "if=/dev/zero", f"of={mounts[2]}/shaped", "conv=fsync")
    shaping.limit(pool.servers, None)
    yield SHAPED_ROW, shaped, ""


class Side:
    def __init__(self, build: str) -> None:
        self.build = build
        self.rates: Samples = collections.defaultdict(list)
        self.cpu_ms: Samples = collections.defaultdict(list)

    def start(self, pool: Any, stack: contextlib.ExitStack) -> Iterator[small_files.Row]:
        """Returns the rows, each of which runs when it is fetched."""
        args = pool.test.args
        with mock.patch.dict(os.environ, MORTAR_BUILD=self.build):
            mounts = stack.enter_context(systems.mounted(pool, "mortar", args.volume,
                                                         [pool.client, pool.client, pool[0]]))
        target = Target("mortar", mounts[0], "", other=mounts[1])
        return itertools.chain(small_files.measure(target, args.files), streams(pool, mounts))

    def measure_next(self, rows: Iterator[small_files.Row]) -> bool:
        """Returns whether a row was left. The other side's daemons are idle meanwhile."""
        before_ns = everyday_table.cpu_time_ns().total()
        row = next(rows, None)
        if row:
            self.rates[row[0]].append(row[1])
            self.cpu_ms[row[0]].append((everyday_table.cpu_time_ns().total() - before_ns) / 1e6)
        return row is not None


def new_pools(test: Any) -> tuple[Any, Any]:
    """Two groups of servers on one network."""
    first = systems.new_pool(test, [test.args.volume])
    second = copy.copy(first)
    second.servers = [cluster.Server(first, len(first.servers) + number + 1, "ours")
                      for number in range(len(first.servers))]
    return first, second


def run_round(sides: Sequence[Side], pools: Sequence[Any]) -> None:
    with contextlib.ExitStack() as stack:
        turns = [(side, side.start(pool, stack)) for side, pool in zip(sides, pools)]
        while all(side.measure_next(rows) for side, rows in turns):
            pass


def medians(this: list[float], base: list[float]) -> tuple[float, float, float]:
    """Of each side, and of the rounds' ratios."""
    return (statistics.median(this), statistics.median(base),
            statistics.median(one / other for one, other in zip(this, base, strict=True)))


def show(this: Side, base: Side) -> None:
    print(f"\n{'':20}{'operations per second':>27}{'CPU time of the row, ms':>27}")
    print(f"{'':20}" + f"{'this':>9}{'base':>9}{'ratio':>9}" * 2)
    speeds, costs = [], []
    for name in this.rates:
        speed = medians(this.rates[name], base.rates[name])
        cost = medians(this.cpu_ms[name], base.cpu_ms[name])
        speeds.append(speed[2])
        costs.append(cost[2])
        print(f"{name:20}" + ("{:9.0f}{:9.0f}{:9.2f}" * 2).format(*speed, *cost))
    print(f"{'mean, unshaped':20}{statistics.geometric_mean(speeds[:-1]):27.2f}"
          f"{statistics.geometric_mean(costs[:-1]):27.2f}", flush=True)


def run(test: Any) -> None:
    args = test.args
    this, base = Side(harness.build_dir()), Side(base_build(test, args.base))
    pools = new_pools(test)
    began, rounds = time.monotonic(), 0
    with test.step("measure", args.seconds + systems.LIMIT_S), contextlib.ExitStack() as stack:
        for pool in pools if args.hard_disks else ():
            stack.enter_context(systems.hard_disks(pool))
        while rounds == 0 or (time.monotonic() - began) * (1 + 1 / rounds) < args.seconds:
            run_round((this, base) if rounds % 2 else (base, this), pools)
            rounds += 1
            print(f"round {rounds} ends after {time.monotonic() - began:.0f} s", flush=True)
        show(this, base)


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("base", metavar="BASE")
    parser.add_argument("--volume", default="replica 3", help="volume type")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--files", type=positive, default=500, help="files for each row")
    parser.add_argument("--seconds", type=positive, default=280,
                        help="no further round begins that would end later")
    parser.add_argument("--hard-disks", action="store_true",
                        help="bricks are in memory, and each sync takes 8 ms")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
