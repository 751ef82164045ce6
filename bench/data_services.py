#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Measures what quota costs, how fast it recounts, a snapshot's pause, and the clone of an image.

Three servers have one XFS loop disk each, which lies in memory."""
import argparse
import functools
import json
import os
import pathlib
import re
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "snapshot"))
import support  # type: ignore[import]
import cluster
import harness

GIB = 1 << 30
BATCH_FILES, FILE_BYTES = 100, 4096
EXTENT_BYTES = 64 << 20


def cpu_seconds(pids: list[int]) -> float:
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def brick_pids(volume: cluster.Volume) -> list[int]:
    return [pid for brick in volume.bricks for pid in brick.server.pids(brick.dir)]


def timed(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def creates(test: harness.Test, site: support.Site) -> None:
    """Batches alternate between two volumes, and each pair gives a ratio."""
    sides = []
    for name in "plain", "limited":
        volume, mount = site.volume(name, "replica 3"), site.pool.mount(name)
        os.makedirs(mount.dir + "/outer/inner")
        sides.append((mount.dir + "/outer/inner", [mount.pid, *brick_pids(volume)]))
    site.here.gluster("volume", "quota", "limited", "enable")
    for path in "/outer", "/outer/inner":
        site.here.gluster("volume", "quota", "limited", "limit-usage", path, "1TB")
    cpu: list[list[float]] = [[], []]
    wall: list[list[float]] = [[], []]
    for batch in range(test.args.batches):
        for side in (0, 1) if batch % 2 else (1, 0):
            root, pids = sides[side]
            os.mkdir(f"{root}/{batch}")
            began, before = time.monotonic(), cpu_seconds(pids)
            for number in range(BATCH_FILES):
                pathlib.Path(f"{root}/{batch}/{number}").write_bytes(bytes(FILE_BYTES))
            wall[side].append(time.monotonic() - began)
            cpu[side].append(cpu_seconds(pids) - before)
    for what, (plain, limited) in ("CPU time", cpu), ("time", wall):
        low, median, high = statistics.quantiles(
            [100 * (one / other - 1) for one, other in zip(limited, plain)], n=4)
        print(f"create, {what}: {statistics.median(plain) / BATCH_FILES * 1e6:.0f} us a file; "
              f"with quota {median:+.1f}% (quartiles {low:+.1f}, {high:+.1f})")


def many_files(test: harness.Test, site: support.Site) -> None:
    volume = site.volume("many", "distribute 1")
    root, count = site.pool.mount("many").dir, 0
    for goal in test.args.files // 10, test.args.files:
        for count in range(count + 1, goal + 1):
            if count % 1000 == 1:
                os.mkdir(f"{root}/{(count - 1) // 1000}")
            os.mknod(f"{root}/{(count - 1) // 1000}/{count}")
        seconds = timed(lambda: site.take("one", "many"))
        print(f"snapshot of {count} files: pause {site.records('many')[0]['pause-us'] / 1000:.1f} "
              f"ms, command {seconds:.1f} s")
        site.snapshot("delete", "one")
    site.here.gluster("volume", "quota", "many", "enable")
    site.here.gluster("volume", "quota", "many", "limit-usage", "/", "1TB")
    site.here.gluster("volume", "stop", "many")
    site.here.gluster("volume", "start", "many")
    site.here.gluster("volume", "quota", "many", "verify")
    seconds = timed(lambda: site.here.gluster("volume", "quota", "many", "verify"))
    row = json.loads(site.here.gluster("volume", "quota", "many", "list", "--json"))["limits"][0]
    test.equal(row["files"], count, "the files that are counted")
    status = pathlib.Path(f"/proc/{brick_pids(volume)[0]}/status").read_text(encoding="ascii")
    peak_mib = int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024
    print(f"verify: {count / seconds:.0f} files a second; the brick peaks at {peak_mib:.0f} MiB")


def image(test: harness.Test, site: support.Site) -> None:
    """The disks hold less than 10 GiB, so the image repeats one extent, which it shares."""
    for name, options in ("whole", {}), ("sharded", {"features.shard": "on"}):
        site.volume(name, "replica 3", options)
        root = site.pool.mount(name).dir
        support.write_synced(root + "/extent", os.urandom(EXTENT_BYTES))
        with open(root + "/extent", "rb") as source, open(root + "/image", "wb") as target:
            for offset in range(10 * GIB // EXTENT_BYTES):
                done = 0
                while done < EXTENT_BYTES:
                    done += os.copy_file_range(source.fileno(), target.fileno(), EXTENT_BYTES,
                                               done, offset * EXTENT_BYTES + done)
            os.fsync(target.fileno())
        seconds = timed(functools.partial(test.run, ["cp", root + "/image", root + "/copy"]))
        test.equal(os.path.getsize(root + "/copy"), 10 * GIB, "the copy's size")
        print(f"cp of a 10 GiB image without holes, {name}: {seconds:.2f} s")


PARTS = {"creates": creates, "many-files": many_files, "image": image}


def main(test: harness.Test) -> None:
    site = support.Site(test, mib=2048)
    for name in test.args.part or PARTS:
        with test.step(name, limit=900):
            PARTS[name](test, site)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--part", action="append", choices=PARTS, help="default: all")
    parser.add_argument("--batches", type=int, default=60, help=f"of {BATCH_FILES} creates")
    parser.add_argument("--files", type=int, default=100000)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
