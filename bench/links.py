#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Three servers and a client on links of limited speed: how much of a link streams get, and how
long small work waits beside them. Speeds are shares of one link. It needs an idle machine.

With MORTAR_TIMED=1, Mortar must meet the bound of each row at 400 Mbit/s."""
import argparse
import collections
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import cephfs
import images
import systems

import harness  # isort: skip (systems extends the path)
import selection  # isort: skip
import shaping  # isort: skip

MIB = 1 << 20
PROGRAMS = {"mortar": "true", "glusterfs": "true", "moosefs": "mfsmaster", "ceph": "ceph-fuse"}
BOUNDS_MBIT = 400
AT_LEAST = {"a client writes": 0.85, "a server writes": 0.85, "a client reads": 0.85,
            "a fast client reads film": 2, "a fast client reads frames": 2,
            "reading with one slow server": 0.8}
AT_MOST = {"ms for a commit beside a stream": 60, "ms to save a file beside a read": 45,
           "ms to save a file beside a write": 45}
Rows = Iterator[tuple[str, float]]


class Site:
    """`mounts` are those of the client and of each server."""

    def __init__(self, pool: Any, client: Any, mbit: int, seconds: float) -> None:
        self.test, self.servers, self.client, self.mbit = pool.test, pool.servers, client, mbit
        self.hosts, self.seconds = [client, *pool.servers], seconds
        self.mib = round(mbit * 1e6 / 8 * seconds / MIB / 12) * 12
        self.mounts: list[str] = []
        shaping.use_cubic(self.hosts)

    def share(self, mib: int, *scripts: str) -> float:
        """Runs the scripts at once. Each moves that much."""
        began = time.monotonic()
        jobs = [subprocess.Popen(["sh", "-ec", script]) for script in scripts]
        self.test.require(not any([job.wait() for job in jobs]), f"{scripts} succeed")
        return mib * MIB * 8 / 1e6 / self.mbit / (time.monotonic() - began)

    def write(self, mib: int, *paths: str) -> float:
        return self.share(mib, *(f"dd if=/dev/zero of={path} bs=1M count={mib} conv=fsync "
                                 "status=none" for path in paths))

    def prepare(self, name: str, count: int, mib: int) -> None:
        """A server that reads none of them writes files, over unlimited links."""
        shaping.limit(self.hosts, None)
        for number in range(count):
            self.write(mib, f"{self.mounts[-1]}/{name}{number:03}")
        time.sleep(3)
        shaping.limit(self.hosts, self.mbit)

    def fio(self, path: str, seconds: float, options: str) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(
            ["fio", "--name=job", "--output-format=json", "--direct=1", "--time_based",
             f"--filename={path}", f"--runtime={round(seconds * 1000)}ms", *options.split()],
            stdout=subprocess.PIPE)

    def beside(self, path: str, way: str, depth: int,
               work: Callable[[], float]) -> tuple[float, float]:
        """Returns the work's result, and the stream's share."""
        stream = self.fio(path, self.seconds / 2 + 3,
                          f"--rw={way} --bs=1m --ioengine=libaio --iodepth={depth}")
        time.sleep(2)
        return work(), report(stream)[way]["bw_bytes"] * 8 / 1e6 / self.mbit


def report(job: "subprocess.Popen[bytes]") -> Any:
    output = job.communicate()[0]
    if job.returncode != 0:
        raise harness.Failed(f"fio fails: {output[:300]!r}")
    return json.loads(output[output.index(b"{"):])["jobs"][0]


def client_streams(site: Site) -> Rows:
    site.prepare("large", 1, site.mib)
    yield "a client writes", site.write(site.mib, site.mounts[0] + "/written")
    yield "a client reads", site.share(site.mib, f"cat {site.mounts[0]}/large000 >/dev/null")


def server_streams(site: Site) -> Rows:
    yield "a server writes", site.write(site.mib, site.mounts[1] + "/served")
    yield "three servers write, each", site.write(site.mib // 2, *(
        f"{mount}/own{number}" for number, mount in enumerate(site.mounts[1:])))


def fast_client(site: Site) -> Rows:
    site.prepare("film", 1, site.mib)
    site.prepare("frame", site.mib // 12, 12)
    shaping.limit([site.client], 4 * site.mbit)
    yield "a fast client reads film", site.share(
        site.mib, f"dd if={site.mounts[0]}/film000 of=/dev/null bs=4M iflag=direct status=none")
    yield "a fast client reads frames", site.share(site.mib,
                                                   f"cat {site.mounts[0]}/frame* >/dev/null")


def slow_server(site: Site) -> Rows:
    site.prepare("part", site.mib // 6, 6)
    shaping.limit(site.servers[-1:], site.mbit // 10)
    yield "reading with one slow server", site.share(site.mib,
                                                     f"cat {site.mounts[0]}/part* >/dev/null")


def busy_mount(site: Site) -> Rows:
    def save_ms() -> float:
        home, times = tempfile.mkdtemp(dir=site.mounts[0]), list[float]()
        while sum(times) < site.seconds / 2:
            began = time.monotonic()
            Path(home, str(len(times))).write_bytes(bytes(4000))
            times.append(time.monotonic() - began)
        return statistics.median(times) * 1000

    site.prepare("backup", 1, site.mib)
    for way in ("read", "write"):
        yield f"ms to save a file beside a {way}", site.beside(site.mounts[0] + "/backup000", way,
                                                               8, save_ms)[0]


def guests(site: Site) -> Rows:
    def commit_ms() -> float:
        job = site.fio(site.mounts[1] + "/image000", site.seconds / 2,
                       "--rw=randwrite --bs=4k --fdatasync=1")
        return float(1000 / report(job)["write"]["iops"])

    site.prepare("image", 2, 128)
    yield "ms for a commit alone", commit_ms()
    yield from zip(("ms for a commit beside a stream", "that stream"),
                   site.beside(site.mounts[1] + "/image001", "write", 16, commit_ms))


def volumes(test: Any, system: str) -> list[tuple[str, str, list[str], list[Callable[..., Rows]]]]:
    """The prefix of its rows, the type, the options and the work of each volume."""
    usual: list[Callable[..., Rows]] = [client_streams, server_streams, busy_mount, slow_server]
    if system not in ("mortar", "glusterfs"):
        return [("", "replica 3", [], [*usual, fast_client, guests])]
    virt = (images.ROOT / "packaging/groups/virt").read_text().split()
    tls = [f"{key}={value}" for key, value in shaping.tls_options(test).items()]
    return [("", "replica 3", [], usual), ("", "replica 3", [], [fast_client]),
            ("", "replica 3", virt, [guests]), ("TLS: ", "replica 3", tls, [client_streams]),
            ("4+2: ", "disperse 6 redundancy 2", [], [client_streams, busy_mount])]


def measure(pool: Any, site: Site, system: str) -> Rows:
    args = pool.test.args
    for prefix, volume_type, args.set, works in volumes(pool.test, system):
        works = [work for work in works if args.only.takes(prefix + work.__name__)]
        if not works:
            continue
        with contextlib.ExitStack() as stack:
            site.mounts = stack.enter_context(
                cephfs.mounted(pool, site.hosts) if system == "ceph" else
                systems.mounted(pool, system, volume_type, site.hosts))
            for work in works:
                shaping.limit(site.hosts, site.mbit)
                yield from ((prefix + name, value) for name, value in work(site))
        os.sync()


def run(test: Any) -> None:
    args = test.args
    names = args.system or [name for name, program in PROGRAMS.items() if shutil.which(program)]
    pool = systems.new_pool(test, ["replica 3"])
    client = shaping.new_client(pool)
    for mbit in args.mbit or [400, 1000]:
        table: dict[str, dict[str, str]] = collections.defaultdict(dict)
        for system in names:
            with test.step(f"{system} at {mbit} Mbit/s", systems.LIMIT_S):
                for row, value in measure(pool, Site(pool, client, mbit, args.seconds), system):
                    table[row][system] = f"{value:.{1 if 'ms ' in row else 2}f}"
                    print(f"  {row}: {table[row][system]}", flush=True)
                    if system == "mortar" and mbit == BOUNDS_MBIT:
                        test.timed(AT_LEAST.get(row, 0) <= value <= AT_MOST.get(row, value), row)
        print(f"\n| {mbit} Mbit/s | {' | '.join(names)} |\n" + "|---" * (len(names) + 1) + "|")
        for row, values in table.items():
            print(f"| {row} | {' | '.join(values.get(name, '') for name in names)} |", flush=True)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--system", action="append", choices=PROGRAMS,
                        help="default: those that are installed")
    parser.add_argument("--mbit", action="append", type=int, help="default: 400 and 1000")
    parser.add_argument("--seconds", type=float, default=6, help="of a stream that fills the link")
    selection.add_argument(parser)


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments, leases=True)
