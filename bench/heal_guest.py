#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What self-heal costs a guest, and how fast an idle pool heals, on replica 3 with `group virt`.

The guest is fio with 200 direct writes of 4 KiB a second. It runs on a healthy volume, during the
heal after an outage, and while an emptied brick is filled. Each of the last two lasts from the
command until the indexes are empty. With --base, the two builds take turns."""
import argparse
import collections
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

GROUP = Path(__file__).resolve().parent.parent / "packaging/groups/virt"
LIMIT_S, HEALTHY_S, OUTAGE_S = 3600, 5, 5
GUEST = ["fio", "--name=guest", "--output-format=json", "--direct=1", "--ioengine=libaio",
         "--rw=randwrite", "--bs=4k", "--rate_iops=200", "--randrepeat=0", "--time_based",
         "--thread", f"--runtime={LIMIT_S}"]


def timed(work: Callable[[], None]) -> float:
    start = time.monotonic()
    work()
    return time.monotonic() - start


def with_guest(volume: Any, title: str, work: Callable[[], None]) -> dict[str, float]:
    with subprocess.Popen([*GUEST, f"--filename={volume.dir}/image"], stdout=subprocess.PIPE,
                          text=True) as guest:
        time.sleep(1)
        try:
            seconds = timed(work)
        finally:
            guest.send_signal(signal.SIGINT)
            text = guest.communicate()[0]
    writes = json.loads(text[text.index("{"):])["jobs"][0]["write"]
    return {f"{title}: seconds": seconds, f"{title}: writes a second": writes["iops"],
            f"{title}: 99th percentile, ms": writes["clat_ns"]["percentile"]["99.000000"] / 1e6}


def await_healed(volume: Any) -> None:
    volume.await_clients()
    volume.await_daemon()
    volume.command("heal")
    while "Number of entries: 0\n" * len(volume.bricks) != "".join(
            line + "\n" for line in volume.command("heal", "info").splitlines()
            if line.startswith("Number")) or healing.standing_of(volume.bricks[-1]) != "filled":
        time.sleep(0.25)


def stop_brick(volume: Any) -> None:
    volume.command("reset-brick", volume.bricks[-1].name, "start")


def start_brick(volume: Any) -> None:
    volume.command("start", "force")
    await_healed(volume)


def empty_brick(volume: Any) -> None:
    stop_brick(volume)
    shutil.rmtree(volume.bricks[-1].dir)
    os.mkdir(volume.bricks[-1].dir)
    os.sync()


def fill_brick(volume: Any) -> None:
    name = volume.bricks[-1].name
    volume.command("reset-brick", name, name, "commit", "force")
    await_healed(volume)


def measure(test: Any, pool: Any) -> dict[str, float]:
    pool.restart_as("ours")
    options = dict(line.split("=", 1) for line in GROUP.read_text().split())
    volume = healing.Replicas(pool, "v", "replica 3", options)
    test.run(["dd", "if=/dev/urandom", f"of={volume.dir}/image", "bs=1M", "iflag=fullblock",
              f"count={test.args.image_mib}", "oflag=direct", "conv=fsync"], limit=LIMIT_S)
    rows = with_guest(volume, "healthy", lambda: time.sleep(HEALTHY_S))
    stop_brick(volume)
    with_guest(volume, "", lambda: time.sleep(OUTAGE_S))
    rows |= with_guest(volume, "after an outage", lambda: start_brick(volume))
    empty_brick(volume)
    rows |= with_guest(volume, "filling", lambda: fill_brick(volume))
    empty_brick(volume)
    rows["filling without a guest: seconds"] = timed(lambda: fill_brick(volume))
    volume.stop()
    for brick in volume.bricks:
        shutil.rmtree(brick.dir)
    return rows


def main(test: Any) -> None:
    builds = [harness.build_dir(), *map(os.path.abspath, test.args.base)]
    rows: dict[str, dict[str, list[float]]] = collections.defaultdict(dict)
    with test.step("heal", limit=LIMIT_S):
        pool = cluster.Cluster(test, probe=False)
        for build in builds * test.args.rounds:
            os.environ["MORTAR_BUILD"] = build
            for title, value in measure(test, pool).items():
                rows[title].setdefault(build, []).append(value)
    print("| Median (range) | This build |" + " Base |" * len(test.args.base))
    for title, row in rows.items():
        print(f"| {title} |", *(f"{statistics.median(values):.1f} ({min(values):.1f} to "
                                f"{max(values):.1f}) |" for values in row.values()))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--image-mib", type=int, default=1024)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--base", nargs=1, default=[], help="the build directory of another commit")


harness.main(main, __doc__, add_arguments)
