#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Compares this build with another on small and large files: speed, and the daemons' CPU time.

BASE is a commit, which is built below this build's directory, or a directory that is built already.
The builds take turns until the time is used, and each figure is the median of the rounds."""
import argparse
import collections
import contextlib
import itertools
import os
import statistics
import time
from pathlib import Path
from typing import Any, Iterator
from unittest import mock

import everyday_table
import small_files
import systems
from gluster_bench.target import Target

import harness  # isort: skip (systems extends the path)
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
    yield SHAPED_ROW, rate(64, "if=/dev/zero", f"of={mounts[2]}/shaped", "conv=fsync"), ""
    shaping.limit(pool.servers, None)


class Side:
    def __init__(self, build: str) -> None:
        self.build = build
        self.rates: Samples = collections.defaultdict(list)
        self.cpu_ms: Samples = collections.defaultdict(list)

    def measure(self, pool: Any, args: argparse.Namespace) -> None:
        with mock.patch.dict(os.environ, MORTAR_BUILD=self.build), \
                systems.mounted(pool, "mortar", args.volume,
                                [pool.client, pool.client, pool[0]]) as mounts:
            target = Target("mortar", mounts[0], "", other=mounts[1])
            before_ns = everyday_table.cpu_time_ns().total()
            for name, rate, _ in itertools.chain(small_files.measure(target, args.files),
                                                 streams(pool, mounts)):
                after_ns = everyday_table.cpu_time_ns().total()
                self.rates[name].append(rate)
                self.cpu_ms[name].append((after_ns - before_ns) / 1e6)
                before_ns = after_ns


def show(this: Side, base: Side) -> None:
    print(f"\n{'':20}{'operations per second':>27}{'CPU time of the row, ms':>27}")
    print(f"{'':20}" + f"{'this':>9}{'base':>9}{'ratio':>9}" * 2)
    speeds, costs = [], []
    for name in this.rates:
        rate, base_rate, cpu, base_cpu = (statistics.median(samples[name]) for samples in (
            this.rates, base.rates, this.cpu_ms, base.cpu_ms))
        speeds.append(rate / base_rate)
        costs.append(cpu / base_cpu)
        print(f"{name:20}{rate:9.0f}{base_rate:9.0f}{speeds[-1]:9.2f}"
              f"{cpu:9.0f}{base_cpu:9.0f}{costs[-1]:9.2f}")
    print(f"{'mean, unshaped':20}{statistics.geometric_mean(speeds[:-1]):27.2f}"
          f"{statistics.geometric_mean(costs[:-1]):27.2f}", flush=True)


def run(test: Any) -> None:
    args = test.args
    this, base = Side(harness.build_dir()), Side(base_build(test, args.base))
    pool = systems.new_pool(test, [args.volume])
    began, rounds = time.monotonic(), 0
    with test.step("measure", args.seconds + systems.LIMIT_S), \
            systems.hard_disks(pool) if args.hard_disks else contextlib.nullcontext():
        while rounds == 0 or (time.monotonic() - began) * (1 + 1 / rounds) < args.seconds:
            for side in (this, base) if rounds % 2 else (base, this):
                side.measure(pool, args)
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
