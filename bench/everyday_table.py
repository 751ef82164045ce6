#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The everyday, cluster or small-file table for Mortar, GlusterFS and MooseFS.

The client and each server have their own network namespace."""
import argparse
import collections
import contextlib
import re
import statistics
import time
from pathlib import Path
from typing import Any, Iterator

import small_files
import systems
from gluster_bench import everyday, two_mounts
from gluster_bench.target import Target

import harness  # isort: skip (systems extends the path)

VOLUMES = ["distribute 1", "replica 3"]
Rates = dict[str, float]


def segments_sent() -> int:
    """TCP segments with data that the client host has sent."""
    names, values = Path("/proc/net/netstat").read_text().splitlines()[:2]
    return int(dict(zip(names.split(), values.split()))["TCPOrigDataSent"])


def cpu_time_ns() -> collections.Counter[str]:
    """CPU time of the running daemons, by role."""
    used: collections.Counter[str] = collections.Counter()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            words = (process / "cmdline").read_bytes()
            role = "bricks" if b"--brick-name" in words else "mount" * (b"--volfile-id=v" in words)
            if role:    # the clock of clock_getcpuclockid(3), which includes ended threads
                used[role] += time.clock_gettime_ns(~int(process.name) << 3 | 2)
    return used


def operations(pool: Any) -> str:
    """What the bricks have executed since the last call. A compound counts as its parts."""
    counts: collections.Counter[str] = collections.Counter()
    profile = pool[0].gluster("volume", "profile", "v", "info", "incremental")
    for count, name in re.findall(r" [nu]s +(\d+) +([A-Z]+)$", profile, re.MULTILINE):
        counts[name] += int(count)
    return ", ".join(f"{name} {count}" for name, count in counts.most_common())


def tasks(args: argparse.Namespace, target: Target) -> Iterator[tuple[str, float, str]]:
    if args.small_files:
        return small_files.measure(target, args.files)
    if args.cluster:
        return two_mounts.measure(target, args.files // 2, args.mib)
    return everyday.measure(target, args.files, args.mib, args.rows or everyday.GROUPS)


def measure(test: Any, pool: Any, system: str, volume_type: str) -> Rates:
    shows_requests, rates = test.args.requests and systems.KINDS[system], {}
    hosts = [pool.client] * (1 + (test.args.cluster or test.args.small_files))
    with systems.mounted(pool, system, volume_type, hosts) as directories:
        if shows_requests:
            pool[0].gluster("volume", "profile", "v", "start")
        segments, cpu_ns = segments_sent(), cpu_time_ns()
        target = Target(system, directories[0], "", other=directories[-1])
        for name, rate, unit in tasks(test.args, target):
            rates[f"{name} ({unit})"] = rate
            if shows_requests:
                used = ", ".join(f"{role} {ns / 1e6:.0f} ms"
                                 for role, ns in sorted((cpu_time_ns() - cpu_ns).items()))
                print(f"{system}, {name}: {segments_sent() - segments} TCP segments; CPU: {used}\n"
                      f"    {operations(pool)}", flush=True)
                segments, cpu_ns = segments_sent(), cpu_time_ns()
    return rates


def measure_in_turns(test: Any, pool: Any, names: list[str],
                     volume_type: str) -> dict[str, Rates]:
    """Each system's median rates. The systems alternate, so a slow spell affects them alike."""
    rounds = [{name: measure(test, pool, name, volume_type) for name in names}
              for _ in range(test.args.repeat)]
    return {name: {row: statistics.median(one[name][row] for one in rounds) for row in rates}
            for name, rates in rounds[0].items()}


def show(volume_type: str, table: dict[str, Rates]) -> None:
    first, *others = table
    print(f"\n{volume_type:30}" + "".join(f"{system:>11}" for system in table)
          + "".join(f"{'/ ' + system:>13}" for system in others))
    for row, rate in table[first].items():
        print(f"{row:30}" + "".join(f"{rates[row]:11.0f}" for rates in table.values())
              + "".join(f"{rate / table[system][row]:13.2f}" for system in others))
    means = (statistics.geometric_mean(rate / table[system][row]
                                       for row, rate in table[first].items()) for system in others)
    if others:
        print(f"{'geometric mean':{30 + 11 * len(table)}}"
              + "".join(f"{mean:13.2f}" for mean in means), flush=True)


def run(test: Any) -> None:
    names, volume_types = systems.chosen(test.args), test.args.volume or VOLUMES
    pool = systems.new_pool(test, volume_types)
    with systems.hard_disks(pool) if test.args.hard_disks else contextlib.nullcontext():
        for volume_type in volume_types:
            with test.step(volume_type, systems.LIMIT_S * len(names) * test.args.repeat):
                show(volume_type, measure_in_turns(test, pool, names, volume_type))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    systems.add_arguments(parser)
    table = parser.add_mutually_exclusive_group()
    table.add_argument("--cluster", action="store_true", help="the table for two mounts")
    table.add_argument("--small-files", action="store_true",
                       help="single operations, also from two mounts in turn")
    parser.add_argument("--hard-disks", action="store_true",
                        help="bricks are in memory, and each sync takes 8 ms")
    parser.add_argument("--rows", action="append", choices=everyday.GROUPS, help="a group of rows")
    parser.add_argument("--requests", action="store_true",
                        help="show each row's requests and CPU time; turns the data cache off")
    parser.add_argument("--repeat", type=int, default=1, choices=range(1, 10), metavar="N",
                        help="report the medians of N runs, at most 9")
    parser.add_argument("--files", type=int, default=3000, help="number of small files")
    parser.add_argument("--mib", type=int, default=512, help="size of the large file")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
