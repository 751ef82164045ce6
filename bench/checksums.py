#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What checksums cost: replica 3 with them, divided by the same volume after `bitrot disable`.

Each brick has its own XFS disk, in memory or on the model of a hard disk, and the mounts are on a
server. The two volumes take turns. CPU time is that of the mount and the bricks. In memory,
checksums are synced after 2 s in place of 120, so that CPU time and the disks' work include that.
On hard disks, such a sync would fall into every load, so they keep the default. So does --short,
whose many brief turns also suffer less from a machine whose speed drifts."""
import argparse
import contextlib
import dataclasses
import glob
import os
import re
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

import slow_disks

import cluster  # isort: skip (slow_disks extends the path)
import disk_latency  # isort: skip
import harness  # isort: skip

LIMIT_S, SIGNING_S, AFTERMATH_S, SHORT_AFTERMATH_S = 3600, 2, 7, 1.3
IMAGE_MIB, COLD_IMAGE_MIB = 256, 2048
COLD = "checksums not in memory"
COLUMNS = "Time", "CPU", "Disk requests", "Flushes"


@dataclasses.dataclass
class Side:
    test: Any
    root: str
    pids: list[int]
    disks: list[str]

    def counters(self) -> list[float]:
        rows = [[int(word) for word in Path(f"/sys/dev/block/{os.major(device)}:"
                                            f"{os.minor(device)}/stat").read_text().split()]
                for device in (os.stat(disk).st_dev for disk in self.disks)]
        return [sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids),
                sum(row[0] + row[4] for row in rows), sum(row[15] for row in rows)]

    def fio(self, *options: str) -> None:
        self.test.run(["fio", "--name=image", f"--directory={self.root}", "--filename=image",
                       "--direct=1", "--ioengine=libaio", "--randrepeat=0", "--end_fsync=1",
                       "--invalidate=0", *options], limit=LIMIT_S)

    def files(self, count: int, kib: int) -> None:
        folder, data = Path(self.root, str(time.monotonic_ns())), os.urandom(kib << 10)
        folder.mkdir()
        for number in range(count):
            (folder / str(number)).write_bytes(data)

    def synced_files(self, count: int, kib: int) -> None:
        self.files(count, kib)
        self.test.run(["sync", "-f", self.root, *self.disks], limit=LIMIT_S)

    def forget_tables(self) -> None:
        for path in (path for disk in self.disks
                     for path in glob.glob(disk + "/*/.glusterfs/mortar/bitrot.*/*/*.4k")):
            with open(path, "rb") as file:
                os.fsync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def scattered(kind: str, count: int, depth: int) -> Callable[[Side], None]:
    return lambda side: side.fio(f"--rw={kind}", "--bs=4k", f"--iodepth={depth}",
                                 f"--number_ios={count}", "--fdatasync=32")


Loads = dict[str, Callable[[Side], None]]
IMAGE_LOADS: Loads = {
    "a guest writes 4 KiB": scattered("randwrite", 10000, 1),
    "the same at depth 16": scattered("randwrite", 30000, 16),
    "a guest reads 4 KiB": scattered("randread", 20000, 1),
    "writing a stream": lambda side: side.fio("--rw=write", "--bs=1m", "--loops=4"),
    "reading a stream": lambda side: side.fio("--rw=read", "--bs=1m", "--loops=8"),
}
SHORT_IMAGE_LOADS: Loads = dict(zip(IMAGE_LOADS, [
    scattered("randwrite", 1000, 1), scattered("randwrite", 4000, 16),
    scattered("randread", 4000, 1), lambda side: side.fio("--rw=write", "--bs=1m", "--size=128m"),
    lambda side: side.fio("--rw=read", "--bs=1m", "--loops=2")]))
SHORT_FILE_LOADS: Loads = {
    "new files of 4 KiB": lambda side: side.files(300, 4),
    "new files of 300 KiB": lambda side: side.files(80, 300),
}
FILE_LOADS: Loads = {
    "new files of 4 KiB": lambda side: side.files(3000, 4),
    "new files of 300 KiB": lambda side: side.files(300, 300),
}
HARD_DISK_LOADS: Loads = {
    "a guest reads 4 KiB": scattered("randread", 100, 1),
    "a guest writes 4 KiB": scattered("randwrite", 100, 1),
    "it reads, " + COLD: scattered("randread", 100, 1),
    "it writes, " + COLD: scattered("randwrite", 100, 1),
}
HARD_DISK_FILE_LOADS: Loads = {
    "new files of 4 KiB": lambda side: side.synced_files(1000, 4),
    "new files of 300 KiB": lambda side: side.synced_files(300, 300),
}


def side_of(pool: Any, name: str, disks: list[str], options: dict[str, str]) -> Side:
    volume = pool.create(name, "replica 3", options, [
        cluster.Brick(server, f"{disk}/{name}") for server, disk in zip(pool.servers, disks)])
    if name.endswith("off"):
        pool[0].gluster("volume", "bitrot", name, "disable")
    elif not pool.test.args.hard_disks and not pool.test.args.short:
        pool[0].gluster("volume", "bitrot", name, "signing-time", str(SIGNING_S))
    mount = pool.mount(name, on=pool[0])
    pids = [pid for brick in volume.bricks for pid in brick.server.pids(brick.dir)]
    return Side(pool.test, mount.dir, [mount.pid, *pids], disks)


def settle(test: Any) -> None:
    time.sleep(SHORT_AFTERMATH_S if test.args.short else AFTERMATH_S)


def measure(sides: list[Side], load: Callable[[Side], None], turn: int,
            is_cold: bool) -> list[list[float]]:
    for side in sides if is_cold else []:
        side.forget_tables()
    before = [side.counters() for side in sides]
    seconds = {n: slow_disks.seconds_of(load, sides[n]) for n in (turn % 2, 1 - turn % 2)}
    settle(sides[0].test)
    return [[seconds[n], *(now - then for now, then in zip(side.counters(), before[n]))]
            for n, side in enumerate(sides)]


def compare(test: Any, sides: list[Side], loads: Loads) -> None:
    for row, load in loads.items():
        if not re.search(test.args.only, row):
            continue
        settle(test)
        rounds = [measure(sides, load, turn, COLD in row) for turn in range(test.args.rounds)]
        cells = (statistics.median(on[n] / off[n] if off[n] else float("nan") for on, off in rounds)
                 for n in range(len(COLUMNS)))
        print(f"| {row} | " + " | ".join(f"{cell:.2f}" for cell in cells) + " |",
              flush=True)
        if test.args.counts:
            print(*(" ".join(f"{value:.4g}" for value in side) for one in rounds for side in one),
                  sep="\n")


def memory_disk(test: Any, home: str) -> str:
    memory, disk = test.fresh_dir("memory"), tempfile.mkdtemp(dir=home)
    test.run(["mount", "-t", "tmpfs", "-o", "size=2g", "disk", memory])
    test.run(["mkfs.xfs", "-q", "-d", f"file,name={memory}/image,size=2g"])
    test.run(["mount", "-o", "loop", memory + "/image", disk])
    return disk


def story(test: Any) -> None:
    pool = cluster.Cluster(test, servers=3)
    model = disk_latency.Disks(test, pool.dir, mb_per_s=180, seek_ms=8)
    is_hard, states = test.args.hard_disks, ("on", "off")
    image_loads, file_loads = ((HARD_DISK_LOADS, HARD_DISK_FILE_LOADS) if is_hard
                               else (SHORT_IMAGE_LOADS, SHORT_FILE_LOADS) if test.args.short
                               else (IMAGE_LOADS, FILE_LOADS))
    with test.step("measure", LIMIT_S), contextlib.ExitStack() as stack:
        disks = {state: [stack.enter_context(model.file_system()) if is_hard
                         else memory_disk(test, pool.dir) for _ in pool.servers]
                 for state in states}
        for server in pool.servers:
            stack.callback(server.kill)
        virt = slow_disks.virt_options() | {"features.shard-block-size": "64GB"}
        images = [side_of(pool, "images-" + state, disks[state], virt) for state in states]
        for side in images:
            side.fio("--rw=write", "--bs=4m", f"--size={COLD_IMAGE_MIB if is_hard else IMAGE_MIB}m")
            stack.enter_context(open(side.root + "/image", "r+b"))      # as a guest keeps it
        print(f"\n| With checksums | {' | '.join(COLUMNS)} |\n" + "|---" * 5 + "|")
        with model.latency(0):
            compare(test, images, image_loads)
        homes = [side_of(pool, "files-" + state, disks[state], {}) for state in states]
        with model.latency(0):
            compare(test, homes, file_loads)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--hard-disks", action="store_true", help="180 MB/s, and 8 ms for a seek")
    parser.add_argument("--short", action="store_true", help="in memory, with default options")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--only", default="", metavar="REGEX", help="of the rows")
    parser.add_argument("--counts", action="store_true", help="also each round's own figures")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
