#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What securing a pool costs a client of replica 3, on links of limited speed. An open pool, a
secured one and a grant for one directory take turns. It needs an idle machine.

With MORTAR_TIMED=1, streams must keep 0.95 of their speed, and small files 0.85 on average."""
import argparse
import collections
import os
import statistics
from typing import Any, Iterator

import links
import small_files
import systems
from gluster_bench.target import Target

import cluster  # isort: skip (systems extends the path)
import harness  # isort: skip
import shaping  # isort: skip

GRANTS = {"open": None, "secured": "v", "one directory": "v:/home"}
STREAMS_KEEP, SMALL_FILES_KEEP = 0.95, 0.85


def measure(pool: Any, client: Any, grant: str | None) -> Iterator[tuple[str, float]]:
    test = pool.test
    test.run(["find", client.work, "-mindepth", "1", "-delete"])
    pool.restart_as("ours")
    if grant:
        pool[0].gluster("pool", "secure")
    volume = pool.create("v", "replica 3")
    top = pool.mount("v", on=pool[0])
    os.mkdir(top.dir + "/home")
    if grant:
        client.run([cluster.program("ours", "gluster-join"), "s1",
                    cluster.invite(pool[0], "client", grant)])
    mounts = [pool.mount("v", on=client, args=["--subdir-mount=/home"]) for _ in range(2)]
    site = links.Site(pool, client, test.args.mbit, test.args.seconds)
    site.mounts = [mounts[0].dir, top.dir + "/home"]
    yield from links.client_streams(site)
    target = Target("mortar", mounts[0].dir, "", other=mounts[1].dir)
    yield from (row[:2] for row in small_files.measure(target, test.args.files))
    for mount in *mounts, top:
        mount.umount()
    pool[0].gluster("volume", "stop", "v")
    test.run(["rm", "-r", *(brick.dir for brick in volume.bricks)])


def run(test: Any) -> None:
    pool = systems.new_pool(test, ["replica 3"])
    client = shaping.new_client(pool)
    shaping.use_cubic([client, *pool.servers])
    samples: dict[str, dict[str, list[float]]] = collections.defaultdict(
        lambda: collections.defaultdict(list))
    for _ in range(test.args.turns):
        for mode, grant in GRANTS.items():
            with test.step(mode, systems.LIMIT_S):
                for row, rate in measure(pool, client, grant):
                    samples[row][mode].append(rate)
    print(f"\n| {test.args.mbit} Mbit/s | open: of the link, or per second | secured, relative | "
          "one directory, relative |\n|---|---|---|---|")
    small = []
    for row, rates in samples.items():
        base, *others = (statistics.median(rates[mode]) for mode in GRANTS)
        ratios = [other / base for other in others]
        print(f"| {row} | {base:.2f} | {ratios[0]:.2f} | {ratios[1]:.2f} |")
        if row.startswith("a client"):
            test.timed(min(ratios) >= STREAMS_KEEP, row)
        else:
            small.append(ratios)
    means = [statistics.geometric_mean(column) for column in zip(*small)]
    print(f"| small files, geometric mean | | {means[0]:.2f} | {means[1]:.2f} |", flush=True)
    test.timed(min(means) >= SMALL_FILES_KEEP, "small files")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mbit", type=int, default=400)
    parser.add_argument("--seconds", type=float, default=6, help="of a stream that fills the link")
    parser.add_argument("--files", type=int, default=1000)
    parser.add_argument("--turns", type=int, default=3, help="of each pool; the median counts")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments, leases=True)
