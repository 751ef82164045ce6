#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""4 KiB random writes and small files on a replica 3 volume, beside GlusterFS.

Each side has three servers in network namespaces and its own client, over TCP. Durability is equal:
write-behind is off, so a write returns when every brick has it. With remote-dio, as in the virt
option group, bricks write to their page cache; --set network.remote-dio=off measures the disk."""
import argparse
import os
import shutil
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import fio  # noqa: E402
import harness  # noqa: E402
import volumes  # noqa: E402

FILE_MIB, LIMIT_S = 64, 900
OPTIONS = {"performance.write-behind": "off", "network.remote-dio": "on"}


def start_side(test: Any, pool: Any, kind: str) -> Any:
    pool.restart_as(kind)
    options = OPTIONS | dict(pair.split("=", 1) for pair in test.args.set)
    return pool.create(kind, test.args.volume, options)


def files_per_second(directory: str, seconds: int) -> float:
    count, start = 0, time.monotonic()
    while time.monotonic() - start < seconds:
        Path(f"{directory}/{count}").write_bytes(bytes(4096))
        count += 1
    return count / (time.monotonic() - start)


def measure_side(test: Any, pool: Any, kind: str) -> dict[str, float]:
    volume = start_side(test, pool, kind)
    mount = pool.mount(kind, kind)
    path = fio.prepare(mount.dir, FILE_MIB)
    library = fio.WithoutMount(path, "s1", kind, volumes.environment(kind)["LD_LIBRARY_PATH"])
    library.env["LD_PRELOAD"] = test.tool("fio-preload.so")
    rates: dict[str, float] = {}
    for frontend, target in (("FUSE", path), ("libgfapi", library)):
        for depth in (1, 16):
            row = fio.Row("randwrite", "4k", 1, depth=depth if depth > 1 else 0)
            rates[f"{frontend} write, depth {depth}"], _ = fio.measure(target, row, test.args.time)
            test.run(["sync", path])
    rates["FUSE create of a 4 KiB file"] = files_per_second(mount.dir, test.args.time)
    mount.umount()
    for brick in volume.bricks:
        brick.server.kill()
        shutil.rmtree(brick.dir)
    return rates


def run(test: Any) -> None:
    with test.step("measure", LIMIT_S):
        pool = cluster.Cluster(test, probe=False)
        ours, theirs = (measure_side(test, pool, kind) for kind in ("ours", "genuine"))
        print(f"{'operations per second':30}{'Mortar':>10}{'GlusterFS':>11}{'ratio':>8}")
        for name, rate in ours.items():
            print(f"{name:30}{rate:10.0f}{theirs[name]:11.0f}{rate / theirs[name]:8.2f}")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--volume", default="replica 3", help="volume type")
    parser.add_argument("--time", type=int, default=4, help="seconds for each figure")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
