#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Self-heal of one brick of a replica 3 volume, beside GlusterFS: time, traffic and memory.

Each side has its own servers, client and heal daemon, and heal-timeout 5. The clock runs from
enabling the daemon until the indexes are empty. Traffic is what passes the link of the healed
brick's server, in both directions and with all headers. The full size, which takes many minutes,
is --files 20000 --image-mib 10240."""
import argparse
import os
import re
import shutil
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

MIB = 1 << 20
FILES_PER_DIRECTORY = 500
LIMIT_S = 3600


def traffic(server: Any) -> int:
    table = Path(f"/proc/{server.holder.pid}/net/dev").read_text()
    fields = table.split("eth0:")[1].split()
    return int(fields[0]) + int(fields[8])


def daemon_peak_mib(pool: Any) -> float:
    pids = [pid for server in pool.servers for pid in server.pids("glustershd")]
    status = "".join(Path(f"/proc/{pid}/status").read_text() for pid in pids)
    return max(map(int, re.findall(r"VmHWM:\s+(\d+)", status))) / 1024


def write_files(test: Any, root: str) -> int:
    for number in range(test.args.files):
        folder = Path(f"{root}/d{number // FILES_PER_DIRECTORY}")
        if number % FILES_PER_DIRECTORY == 0:
            folder.mkdir()
        (folder / str(number)).write_bytes(os.urandom(4096))
    return int(test.args.files) * 4096


def change_image(test: Any, root: str) -> int:
    extent: int = test.args.extent_kib * 1024
    extents: int = test.args.image_mib * MIB // extent
    with open(root + "/image", "r+b", buffering=0) as image:
        for index in test.random.sample(range(extents), extents // 100):
            os.pwrite(image.fileno(), os.urandom(extent), index * extent)
        os.fsync(image.fileno())
    return extents // 100 * extent


def measure(test: Any, volume: Any, title: str, workload: Callable[[Any, str], int]) -> None:
    source, sink = volume.bricks[0], volume.bricks[-1]
    volume.await_healed()
    volume.command("heal", "disable")
    with volume.outage(-1):
        changed = workload(test, volume.dir)
    time.sleep(2)  # the client's delayed post-ops
    before, start = traffic(sink.server), time.monotonic()
    volume.command("heal", "enable")
    while any(map(healing.unfinished, volume.bricks)):
        time.sleep(0.1)
    seconds, moved = time.monotonic() - start, traffic(sink.server) - before
    test.run(["diff", "-rq", "-x", ".glusterfs*", source.dir, sink.dir], limit=LIMIT_S)
    print(f"{'Mortar' if volume.pool.kind == 'ours' else 'GlusterFS':10}{title:30}{seconds:7.1f} s"
          f"{moved / MIB:9.1f} MiB moved ({moved / changed:.2f}x the change),"
          f" daemon {daemon_peak_mib(volume.pool):.0f} MiB", flush=True)


def run_side(test: Any, pool: Any, kind: str) -> None:
    pool.restart_as(kind)
    volume = healing.Replicas(pool, kind, "replica 3", {"cluster.heal-timeout": "5"}, kind)
    with open(volume.dir + "/image", "wb") as image:
        for _ in range(test.args.image_mib):
            image.write(os.urandom(MIB))
    measure(test, volume, f"{test.args.image_mib} MiB image, 1% changed", change_image)
    os.unlink(volume.dir + "/image")
    measure(test, volume, f"{test.args.files} files of 4 KiB", write_files)
    volume.stop()
    for brick in volume.bricks:
        shutil.rmtree(brick.dir)


def main(test: Any) -> None:
    with test.step("heal", limit=LIMIT_S):
        pool = cluster.Cluster(test, probe=False)
        for kind in test.args.sides:
            run_side(test, pool, kind)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--files", type=int, default=500)
    parser.add_argument("--image-mib", type=int, default=512)
    parser.add_argument("--extent-kib", type=int, default=64, help="the size of each change")
    parser.add_argument("--sides", nargs="+", choices=harness.KINDS, default=harness.KINDS)


harness.main(main, __doc__, add_arguments)
