#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The everyday or cluster table of gluster-bench for Mortar, GlusterFS and MooseFS, with default options.

The client and each server have their own network namespace. MooseFS has its master on the first
server and keeps as many copies as the volume; it is left out if it is not installed."""
import argparse
import collections
import contextlib
import os
import re
import shutil
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
from gluster_bench import everyday, two_mounts  # noqa: E402
from gluster_bench.target import Target  # noqa: E402

SYSTEMS = {"mortar": "ours", "glusterfs": "genuine", "moosefs": ""}
VOLUMES = ("distribute 1", "replica 3")
LIMIT_S = 900
Rates = dict[str, float]


@contextlib.contextmanager
def gluster_mount(test: Any, pool: Any, kind: str, volume_type: str) -> Iterator[list[str]]:
    servers = pool.servers[:cluster.layout(volume_type)[1]]
    for server in servers:
        test.run(["find", server.work, "-mindepth", "1", "-delete"])
        server.start(kind)
    for server in servers[1:]:
        pool.probe(server)
    pool.create("v", volume_type, dict(pair.split("=", 1) for pair in test.args.set))
    if test.args.requests:
        pool[0].gluster("volume", "profile", "v", "start")
    mounts = [pool.mount("v", kind) for _ in range(1 + test.args.cluster)]
    yield [mount.dir for mount in mounts]
    for mount in mounts:
        mount.umount()


def start_moosefs_daemon(server: Any, program: str, **settings: str) -> None:
    home = Path(server.dir, program)
    home.mkdir()
    (home / "metadata.mfs").write_text("MFSM NEW")
    (home / "exports").write_text("* / rw,alldirs,admin,maproot=0:0\n")
    (home / "chunks").mkdir()
    (home / "disks").write_text(f"{home}/chunks\n")
    settings |= {"WORKING_USER": "root", "WORKING_GROUP": "root", "DATA_PATH": str(home),
                 "EXPORTS_FILENAME": f"{home}/exports", "HDD_CONF_FILENAME": f"{home}/disks"}
    (home / "config").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
    subprocess.run([*server.prefix, program, "-c", f"{home}/config", "start"], check=True,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


@contextlib.contextmanager
def moosefs_mount(test: Any, pool: Any, volume_type: str) -> Iterator[list[str]]:
    copies = re.search(r"replica (\d+)", volume_type)
    start_moosefs_daemon(pool[0], "mfsmaster")
    for server in pool.servers[:cluster.layout(volume_type)[1]]:
        start_moosefs_daemon(server, "mfschunkserver", MASTER_HOST=pool[0].name)
    directories = [test.fresh_dir("moosefs") for _ in range(1 + test.args.cluster)]
    for directory in directories:
        subprocess.run(["mfsmount", directory, "-H", pool[0].name], check=True,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    goal = copies[1] if copies else "1"
    test.run(["mfssetgoal", goal, directory])

    def has_all_copies() -> bool:
        Path(directory, "probe").unlink(missing_ok=True)
        Path(directory, "probe").write_bytes(b"x")
        return f"copy {goal}:" in test.run(["mfsfileinfo", directory + "/probe"]).text

    test.require(harness.wait_for(has_all_copies, 120)[0], "the chunk servers are ready")
    yield directories
    test.run(["umount", *directories])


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
            for task in process.glob("task/*/schedstat") if role else ():
                used[role] += int(task.read_text().split()[0])
    return used


def operations(pool: Any) -> str:
    """What the bricks have executed since the last call. A compound counts as its parts."""
    counts: collections.Counter[str] = collections.Counter()
    profile = pool[0].gluster("volume", "profile", "v", "info", "incremental")
    for count, name in re.findall(r" [nu]s +(\d+) +([A-Z]+)$", profile, re.MULTILINE):
        counts[name] += int(count)
    return ", ".join(f"{name} {count}" for name, count in counts.most_common())


def tasks(args: argparse.Namespace, target: Target) -> Iterator[tuple[str, float, str]]:
    if args.cluster:
        return two_mounts.measure(target, args.files // 2, args.mib)
    return everyday.measure(target, args.files, args.mib, args.rows or everyday.GROUPS)


def measure(test: Any, pool: Any, system: str, volume_type: str) -> Rates:
    kind, rates = SYSTEMS[system], {}
    with (gluster_mount(test, pool, kind, volume_type) if kind else
          moosefs_mount(test, pool, volume_type)) as directories:
        segments, cpu_ns = segments_sent(), cpu_time_ns()
        target = Target(system, directories[0], "", other=directories[-1])
        for name, rate, unit in tasks(test.args, target):
            rates[f"{name} ({unit})"] = rate
            if test.args.requests and kind:
                used = ", ".join(f"{role} {ns / 1e6:.0f} ms"
                                 for role, ns in sorted((cpu_time_ns() - cpu_ns).items()))
                print(f"{system}, {name}: {segments_sent() - segments} TCP segments; CPU: {used}\n"
                      f"    {operations(pool)}", flush=True)
                segments, cpu_ns = segments_sent(), cpu_time_ns()
    for server in pool.servers:
        server.kill()
        test.run(["find", server.dir, "-mindepth", "1", "-delete"], limit=LIMIT_S)
    return rates


def measure_in_turns(test: Any, pool: Any, systems: list[str],
                     volume_type: str) -> dict[str, Rates]:
    """Each system's median rates. The systems alternate, so a slow spell affects them alike."""
    rounds = [{name: measure(test, pool, name, volume_type) for name in systems}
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
    systems = test.args.system or [name for name, kind in SYSTEMS.items()
                                   if kind or shutil.which("mfsmaster")]
    volume_types = test.args.volume or VOLUMES
    pool = cluster.Cluster(test, servers=0)
    count = max(cluster.layout(volume_type)[1] for volume_type in volume_types)
    pool.servers += [cluster.Server(pool, number + 1, "ours") for number in range(count)]
    for volume_type in volume_types:
        with test.step(volume_type, LIMIT_S * len(systems) * test.args.repeat):
            show(volume_type, measure_in_turns(test, pool, systems, volume_type))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--system", action="append", choices=SYSTEMS,
                        help="ratios are of the first to the others")
    parser.add_argument("--volume", action="append", help='volume type, such as "replica 3"')
    parser.add_argument("--cluster", action="store_true", help="the table for two mounts")
    parser.add_argument("--rows", action="append", choices=everyday.GROUPS, help="a group of rows")
    parser.add_argument("--requests", action="store_true",
                        help="show each row's requests and CPU time; turns the data cache off")
    parser.add_argument("--repeat", type=int, default=1, choices=range(1, 10), metavar="N",
                        help="report the medians of N runs, at most 9")
    parser.add_argument("--files", type=int, default=3000, help="number of small files")
    parser.add_argument("--mib", type=int, default=512, help="size of the large file")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
