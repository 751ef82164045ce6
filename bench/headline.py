#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The headline tables and chart: direct I/O on a VM image by a client on a server, relative to a
local file on the same XFS file system.

Mortar and GlusterFS serve replica 3 with the options of Mortar's `group virt`, and one brick with
the defaults. Ceph RBD keeps three copies; it needs the packages ceph-mon and ceph-osd. Unless
MORTAR_TEST_DIR is on XFS, a loop device is used, which takes ten times --size plus 11 GiB.
All targets of a table, and the local file, take turns in each round."""
import argparse
import contextlib
import shutil
import statistics
from functools import partial
from pathlib import Path
from typing import Any

import bar_chart
import images
from gluster_bench import runner, suites
from gluster_bench.target import FioOptions, Target

import harness  # isort: skip (images extends the path)

LIMIT_S = 3600
SYSTEMS = ("mortar", "glusterfs", "ceph")
TITLES = {3: "Three copies", 1: "One brick"}
LOCAL, NO_PASSTHROUGH, CEPH = "Local", "FUSE, no passthrough", "Ceph RBD"
COLORS = {"FUSE": "#08519c", NO_PASSTHROUGH: "#9ecae1", "libgfapi": "#4292c6",
          "GlusterFS FUSE": "#d94801", "GlusterFS libgfapi": "#fdae6b", CEPH: "#737373"}

Rates = dict[str, list[float]]      # by load, for each round


def loads(verb: str, size: int) -> dict[str, list[FioOptions]]:
    part = size // len(suites.AIO_DEPTHS)
    return {f"random {verb} 4 KiB, depth 8": [{"rw": "rand" + verb, "bs": "4k", "iodepth": 8}],
            f"{verb} 128 KiB, 4 queues": [
                {"rw": verb, "bs": "128k", "iodepth": depth, "offset": index * part, "size": part}
                for index, depth in enumerate(suites.AIO_DEPTHS)],
            f"{verb} 1 MiB, 1 job": [{"rw": verb, "bs": "1m"}]}


def run_load(disk: str, name: str, jobs: list[FioOptions], settings: suites.Settings,
             target: Target) -> suites.Rows:
    """The previous run may have left data in a brick's page cache. The ramp covers taking over
    the previous client's locks."""
    target.run(["sync", "-f", disk])
    reports = target.fio(*({**job, **suites.duration(settings), "ramp_time": "100ms",
                            "randrepeat": 0} for job in jobs))
    return {name: suites.Sample(sum(suites.sample_of(report).rate for report in reports))}


def measure(site: images.Site, targets: list[Target]) -> dict[str, Rates]:
    args = site.test.args
    cases: list[suites.Case] = [partial(run_load, site.disk, *load) for verb in ("read", "write")
                                for load in loads(verb, site.mib * images.MIB).items()]
    table, = runner.run([suites.Suite("headline", "", cases)], targets,
                        suites.Settings(site.mib, args.seconds, args.rounds))
    site.test.require(not table.errors, f"every run succeeds: {table.errors}")
    return {target: {load: [sample.rate for sample in row[target].values()]
                     for load, row in table.rows.items()} for target in table.columns}


def start(site: images.Site, system: str, copies: int, stack: contextlib.ExitStack) -> list[Target]:
    if system == "ceph":
        return [stack.enter_context(site.ceph(CEPH)).fill()]
    stack.enter_context(site.volume(system, copies, site.test.args.set))
    maker = "" if system == "mortar" else "GlusterFS "
    fuse = site.through_fuse(maker + "FUSE", site.pool[0]).fill()
    plain = [site.through_fuse(NO_PASSTHROUGH, site.pool[0], "--kernel-passthrough=off")
             ] if (system, copies) == ("mortar", 1) else []
    return [fuse, *plain, site.through_gfapi(maker + "libgfapi", fuse)]


def spread(values: list[float], digits: int) -> str:
    return (f"{statistics.median(values):.{digits}f} "
            f"({min(values):.{digits}f} to {max(values):.{digits}f})")


def relative(rates: Rates, local: Rates) -> Rates:
    ratios = {load: [rate / base for rate, base in zip(rounds, local[load], strict=True)]
              for load, rounds in rates.items()}
    return ratios | {"geometric mean": [*map(statistics.geometric_mean, zip(*ratios.values()))]}


def print_table(title: str, local: Rates, ratios: dict[str, Rates]) -> None:
    print(f"\n| {title} | {' | '.join(local)} | geometric mean |")
    print("|---" * (len(local) + 2) + "|")
    print(f"| {LOCAL}, MB/s | {' | '.join(spread(rounds, 0) for rounds in local.values())} | |")
    for target, row in ratios.items():
        print(f"| {target} | {' | '.join(spread(rounds, 3) for rounds in row.values())} |",
              flush=True)


def report(site: images.Site, tables: dict[str, dict[str, Rates]]) -> None:
    args = site.test.args
    print(f"\nMedians and ranges of {args.rounds} rounds of {args.seconds:g} s, with images of "
          f"{site.mib} MiB on {site.storage}.")
    if CEPH in tables.get(TITLES[3], {}):
        print("\nCeph makes every write durable, which the others do at a flush. Sharing a few "
              "cores with the client also hurts it more.")
    args.chart.parent.mkdir(exist_ok=True)
    args.chart.write_text(bar_chart.draw(
        "Direct I/O on a server, relative to one local file (all copies share its disk)",
        {title: {load: {target: statistics.median(row[load]) for target, row in table.items()}
                 for verb in ("read", "write") for load in loads(verb, 0)}
         for title, table in tables.items()}, COLORS))


def story(test: Any) -> None:
    args = test.args
    tables: dict[str, dict[str, Rates]] = {}
    plan = [(copies, system) for copies in args.copies or TITLES
            for system in args.system or SYSTEMS if (copies, system) != (1, "ceph")]
    with test.step("set up", LIMIT_S):
        test.require(plan, "Ceph is measured only with three copies")
        test.require(args.size >= 4 and args.rounds >= 1 and args.seconds >= 0.01,
                     "the minimum is --size 4 --rounds 1 --seconds 0.01")
        test.require((3, "ceph") not in plan or shutil.which("ceph-osd"),
                     "ceph-mon and ceph-osd are installed; or choose with --system")
        site = images.Site(test, args.size, images=7, has_ceph=(3, "ceph") in plan)
        file = site.image(LOCAL, site.disk, site.pool.client).fill()
    for copies in dict(plan):
        with test.step(TITLES[copies], LIMIT_S), contextlib.ExitStack() as stack:
            rates = measure(site, [file, *(target for count, system in plan if count == copies
                                           for target in start(site, system, copies, stack))])
            local = rates.pop(LOCAL)
            tables[TITLES[copies]] = {target: relative(own, local) for target, own in rates.items()}
            print_table(TITLES[copies], local, tables[TITLES[copies]])
    report(site, tables)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--size", type=int, default=4096, metavar="MIB", help="of each image")
    parser.add_argument("--seconds", type=float, default=3, help="length of each run")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--system", action="append", choices=SYSTEMS, help="default: all")
    parser.add_argument("--copies", action="append", type=int, choices=TITLES, help="default: both")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--chart", type=Path, default=images.ROOT / "build/headline.svg")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
