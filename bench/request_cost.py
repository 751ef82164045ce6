#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What a replicated write and flush cost, in terms that carry over to other machines: CPU time in
each process, flushes of the disk, and awaited round trips. The volume is replica 3 with `group
virt`, reached over TCP.

The costs include delayed work, but not the kernel's own threads. fio's start is subtracted. Round
trips are the latency over a slow link, divided by that link's round-trip time."""
import argparse
import os
import time
from pathlib import Path
from typing import Any

import images
import latency
import systems
from gluster_bench.target import FioOptions

import harness  # isort: skip (systems extends the path)

DELAY_MS, SLOW_REQUESTS, DELAYED_WORK_S = 100, 15, 2
FLUSHES_FIELD = 15      # of a block device's statistics
LOADS: dict[str, FioOptions] = {
    "write 4 KiB": {"rw": "randwrite", "bs": 4096},
    "write 4 KiB and flush": {"rw": "randwrite", "bs": 4096, "fdatasync": 1},
    "sequential write 1 MiB": {"rw": "write", "bs": images.MIB},
}


def cpu_us(pid: int) -> float:
    """The clock is that of clock_getcpuclockid(3), which includes threads that have ended."""
    return time.clock_gettime(~pid << 3 | 2) * 1e6


def counters(site: images.Site, pids: list[int]) -> list[float]:
    times, device = os.times(), os.stat(site.disk).st_dev
    disk = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_bytes().split()
    return [(times.children_user + times.children_system) * 1e6, *map(cpu_us, pids),
            int(disk[FLUSHES_FIELD])]


def cost(site: images.Site, pids: list[int], image: images.Image, job: FioOptions,
         count: int) -> list[float]:
    before = counters(site, pids)
    report, = image.fio({**job, "number_ios": count})
    site.test.require(report["write"]["total_ios"] == count, f"fio makes {count} writes")
    time.sleep(DELAYED_WORK_S)
    return [after - earlier for after, earlier in zip(counters(site, pids), before)]


def round_trips(site: images.Site, image: images.Image, job: FioOptions) -> str:
    """Medians within the second block. A large write would measure TCP's window instead."""
    if job["bs"] == images.MIB:
        return ""
    with latency.delayed(site.pool, DELAY_MS):
        report, = image.fio({**job, "number_ios": SLOW_REQUESTS, "rw": "write",
                             "offset": 64 * images.MIB, "size": images.MIB})
    waits = [report["write"]["clat_ns"], *[report["sync"]["lat_ns"]] * ("fdatasync" in job)]
    return f"{sum(wait['percentile']['50.000000'] for wait in waits) / 1e6 / DELAY_MS:.1f}"


def measure(site: images.Site, volume: Any) -> None:
    fuse = site.through_fuse("FUSE", site.pool.client).fill()
    pids = [site.mounts[0].pid, *(brick.server.pids(brick.dir)[0] for brick in volume.bricks)]
    time.sleep(DELAYED_WORK_S)
    for image in fuse, site.through_gfapi("libgfapi", fuse):
        start = cost(site, pids, image, LOADS["write 4 KiB"], 1)
        for name, job in LOADS.items():
            count = site.mib if job["bs"] == images.MIB else site.test.args.requests
            *cpu, flushes = (max(total - fixed, 0) / (count - 1) for total, fixed in
                             zip(cost(site, pids, image, job, count), start))
            print(f"| {name}, {image.name} |", *(f"{us:.0f} |" for us in cpu),
                  f"{flushes:.2f} | {round_trips(site, image, job)} |", flush=True)


def story(test: Any) -> None:
    with test.step("set up", systems.LIMIT_S):
        test.require(test.args.size >= 128 and test.args.requests > 1,
                     "the minimum is --size 128 --requests 2")
        site = images.Site(test, test.args.size, images=3)
        latency.add_taps(test)
    for system in test.args.system or ("mortar", "glusterfs"):
        with test.step(system, systems.LIMIT_S), site.volume(system, 3, test.args.set) as volume:
            print(f"\n| {system}, for each request | fio, us | Mount, us | Brick 1, us | "
                  "Brick 2, us | Brick 3, us | Disk flushes | Round trips |\n" + "|---" * 8 + "|")
            measure(site, volume)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--size", type=int, default=1024, metavar="MIB", help="of the image")
    parser.add_argument("--requests", type=int, default=10000, help="of each load of 4 KiB")
    parser.add_argument("--system", action="append", choices=("mortar", "glusterfs"))
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
