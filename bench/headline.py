#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The headline tables and chart: direct I/O by a client on a server, relative to the local disk.

Mortar and GlusterFS each serve one brick with default options, and replica 3 with the options of
Mortar's `group virt`. One brick is also measured without FUSE passthrough, as before Linux 6.9.
Debian's GlusterFS has no NFS server. NFS writes are stable, and NFS reads come from the server's
page cache. For latency, all access methods work at once, each on its own file at a fixed rate,
first on a healthy volume and then while another server's brick is healed."""
import argparse
import dataclasses
import os
import statistics
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import bar_chart
import systems
from gluster_bench import cli, runner, suites
from gluster_bench.target import FioOptions, Target, VolumePath

import harness  # isort: skip (systems extends the path)
import healing  # isort: skip
import nfs  # isort: skip
import volumes  # isort: skip

ROOT = Path(__file__).resolve().parent.parent
DEFAULTS = suites.Settings(size_mib=256, seconds=1, rounds=3)
ONE_BRICK, VM_VOLUME, LOCAL = "One brick", "Replica 3, group virt", "Local"
NO_PASSTHROUGH = "One brick, kernel-passthrough=off"
VOLUME_NAMES = {ONE_BRICK: "one", NO_PASSTHROUGH: "plain", VM_VOLUME: "virt"}
COLORS = {"FUSE": "#08519c", "libgfapi": "#4292c6", "NFS": "#9ecae1",
          "GlusterFS FUSE": "#d94801", "GlusterFS libgfapi": "#fdae6b"}
LATENCY_LOAD = {"rw": "randrw", "bs": "4k", "rate_iops": 200, "time_based": 1, "runtime": 2}


@dataclasses.dataclass
class ServerTarget(Target):
    prefix: tuple[str, ...] = ()

    def run(self, argv: list[str], **env: str) -> str:
        return super().run([*self.prefix, "env", "-C", self.directory, *argv], **env)

    def fio(self, *jobs: FioOptions) -> list[dict[str, Any]]:
        """The ramp covers taking over the previous client's locks, and obtaining leases."""
        return super().fio(*(dict(job, ramp_time="100ms") for job in jobs))


def streams(pattern: str, settings: suites.Settings, target: Target) -> suites.Rows:
    total = suites.aio(pattern, settings, target)[pattern + " aggrb"]
    return {f"{pattern} 128 KiB, 4 queues": total}


def cases(verb: str) -> list[suites.Case]:
    """A guest's eight synchronous jobs reach the volume as one client's queue."""
    return [suites.load("rand" + verb, "4k", depth=8, name=f"random {verb} 4 KiB, depth 8"),
            partial(streams, verb), suites.load(verb, "1m", name=f"{verb} 1 MiB, 1 job")]


def after_sync(case: suites.Case, settings: suites.Settings, target: Target) -> suites.Rows:
    """The previous run may have left data in a brick's page cache."""
    target.run(["sync", "-f", ".."])
    return case(settings, target)


SUITE = suites.Suite("headline", "",
                     [*cases("read"), *(partial(after_sync, case) for case in cases("write"))])


def start(pool: Any, title: str) -> tuple[Any, list[Target]]:
    """Returns a new volume and the ways to reach it."""
    server, is_mortar = pool[0], pool.kind == "ours"
    group = (ROOT / "packaging/groups/virt").read_text().split() if title == VM_VOLUME else []
    options = dict(line.split("=", 1) for line in group + pool.test.args.set)
    volume = healing.Replicas(pool, VOLUME_NAMES[title],
                              "replica 3" if group else "distribute 1",
                              options | (nfs.EXPORTED if is_mortar else {}), pool.kind)
    args = ["--kernel-passthrough=off"] if is_mortar and title == NO_PASSTHROUGH else []
    volume.mounts.append(pool.mount(volume.name, pool.kind, on=server, args=args))
    system = "" if is_mortar else "GlusterFS "
    local = ServerTarget(LOCAL, pool.dir, harness.build_dir() + "/bench",
                         prefix=tuple(server.prefix))
    fuse = dataclasses.replace(local, name=system + "FUSE", directory=volume.mounts[-1].dir)
    api = dataclasses.replace(fuse, name=system + "libgfapi", env=volumes.environment(pool.kind),
                              remote=VolumePath(server.name, volume.name, ""))
    targets: list[Target] = [local, fuse, api]
    if is_mortar:
        nfs.await_program(server, "mountd")
        targets.append(dataclasses.replace(api, name="NFS", preload=("nfs-preload.so",)))
    return volume, targets


def relative_speeds(tables: dict[str, list[runner.Table]]) -> dict[str, bar_chart.Panel]:
    """One baseline serves all volumes, so that a system cannot gain by slowing the local runs."""
    every = [table for own in tables.values() for table in own]
    local = {row: statistics.median(one.rate for table in every
                                    for one in table.samples(row, LOCAL))
             for row in every[0].rows}
    return {title: {row: {LOCAL: rate} | {column: table.median(row, column).rate / rate
                                          for table in own for column in table.columns[1:]}
                    for row, rate in local.items()} for title, own in tables.items()}


def add_latencies(targets: list[Target], settings: suites.Settings, state: str,
                  panel: bar_chart.Panel) -> None:
    def measure(target: Target, depth: int) -> dict[str, Any]:
        file = suites.data_file(settings, target, f"aio-{depth}", len(suites.AIO_DEPTHS))
        return target.fio({**file, **LATENCY_LOAD})[0]

    with ThreadPoolExecutor(len(targets)) as threads:
        for target, job in zip(targets, threads.map(measure, targets, suites.AIO_DEPTHS)):
            for verb in "read", "write":
                panel.setdefault(f"{state}: {verb}", {}).setdefault(
                    target.name, job[verb]["clat_ns"]["percentile"]["99.000000"] / 1e6)


def stored_mib(test: Any, brick: Any) -> int:
    return int(test.run(["du", "-sm", brick.dir], ok=None).text.splitlines()[-1].split()[0])


def start_heal(test: Any, volume: Any) -> int:
    """Returns once data is arriving at the last brick, with the MiB that it will hold."""
    before = stored_mib(test, volume.bricks[-1])
    volume.command("heal", "disable")
    with volume.outage(-1), open(volume.dir + "/missed", "wb", buffering=0) as file:
        file.writelines([os.urandom(suites.MIB)] * test.args.heal_mib)
        os.fsync(file.fileno())
    volume.command("heal", "enable")
    test.await_true(lambda: stored_mib(test, volume.bricks[-1]) > before + 4, "the heal begins")
    return before + int(test.args.heal_mib)


def print_table(title: str, local_unit: str, digits: int, panel: bar_chart.Panel) -> None:
    print(f"\n| {title} | {LOCAL}{local_unit} | {' | '.join(COLORS)} |")
    print("|---" * (len(COLORS) + 2) + "|")
    for row, values in panel.items():
        local = f"{values[LOCAL]:.{digits}f}" if LOCAL in values else ""
        print(f"| {row} | {local} | {' | '.join(f'{values[name]:.2f}' for name in COLORS)} |")


def story(test: Any) -> None:
    settings = cli.settings_of(test.args, DEFAULTS)
    pool = systems.new_pool(test, ["replica 3"])
    tables: dict[str, list[runner.Table]] = {title: [] for title in VOLUME_NAMES}
    latencies: bar_chart.Panel = {}
    for system in "mortar", "glusterfs":
        pool.restart_as(systems.KINDS[system])
        nfs.start_rpcbind(pool[0])
        for title, own in tables.items():
            with test.step(f"{system}: {title}", systems.LIMIT_S):
                volume, targets = start(pool, title)
                own += runner.run([SUITE], targets, settings)
                test.require(not own[-1].errors, f"every run succeeds: {own[-1].errors}")
                add_latencies(targets, settings, title, latencies)
                if title == VM_VOLUME:
                    healed_mib = start_heal(test, volume)
                    add_latencies(targets, settings, "During a heal", latencies)
                    test.check(stored_mib(test, volume.bricks[-1]) < healed_mib,
                               "the heal outlasts the measurement; otherwise raise --heal-mib")
                for mount in volume.mounts:
                    mount.umount()
    for server in pool.servers:
        server.kill()
    speeds = relative_speeds(tables)
    for title, panel in speeds.items():
        means = {name: statistics.geometric_mean(row[name] for row in panel.values())
                 for name in COLORS}
        print_table(title, ", MB/s", 0, panel | {"geometric mean": means})
    print_table("99th percentile of 4 KiB, ms", "", 2, latencies)
    test.args.chart.write_text(bar_chart.draw(
        "Direct I/O on a server, relative to one local file (all replicas share its disk)",
        {title: speeds[title] for title in (ONE_BRICK, VM_VOLUME)}, COLORS))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    cli.add_settings(parser)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--heal-mib", type=int, default=1536, help="what the brick has missed")
    parser.add_argument("--chart", type=Path, default=ROOT / "docs/headline.svg")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
