#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Streams, dispersed volumes, NFS and self-heal on disks with latency, as a share of the speed of
the same work on one local disk. For a heal, that is a local copy of the changes from disk to disk.

Each brick has its own disk, and the client is another host. Reads come from the disks."""
import argparse
import contextlib
import os
import random
import re
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import slow_disks
from gluster_bench.target import FioOptions, Target, VolumePath
from slow_disks import Seconds, seconds_of

import cluster  # isort: skip (slow_disks extends the path)
import disk_latency  # isort: skip
import harness  # isort: skip
import healing  # isort: skip
import nfs  # isort: skip

LIMIT_S, MIB = 3600, 1 << 20
FILE_MIB, FRAMES, FRAME_MIB, SMALL_FILES, CHANGES = 256, 32, 8, 400, 1000
LAYOUTS = {"replica 3": "replica 3", "4+2": "disperse 6 redundancy 2"}
STREAMS = {
    "record a stream": f"dd if=/dev/zero of=new bs=1M count={FILE_MIB} conv=fsync; rm new",
    "play a stream": "dd if=file of=/dev/null bs=1M",
    "play frames": "cat frame* >/dev/null",
}
SMALL_READS, SMALL_WRITES = "read 4 KiB at depth 16", "overwrite 4 KiB at depth 16"
LOADS: dict[str, FioOptions] = {
    SMALL_READS: {"rw": "randread", "bs": "4k", "iodepth": 16, "number_ios": 1024},
    SMALL_WRITES: {"rw": "randwrite", "bs": "4k", "iodepth": 16, "number_ios": 1024,
                   "end_fsync": 1},
    "read 1 MiB at depth 4": {"rw": "read", "bs": "1m", "iodepth": 4},
    "write a new file, 1 MiB at depth 4": {"rw": "write", "bs": "1m", "iodepth": 4,
                                           "filename": "new", "end_fsync": 1},
}

Rows = Iterator[tuple[str, float]]


def milliseconds_of(target: Target, load: FioOptions) -> float:
    report, = target.fio({"filename": "file", "size": FILE_MIB * MIB,
                          "direct": int(not target.remote), **load})
    return float(report["job_runtime"])


def write_synced(path: str, data: bytes, offsets: list[int]) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    for offset in offsets:
        os.pwrite(fd, data, offset)
    os.fsync(fd)
    os.close(fd)


def add_large_file(folder: str) -> None:
    write_synced(folder + "/large", os.urandom(MIB), [n * MIB for n in range(FILE_MIB)])


def change_ranges(folder: str) -> None:
    write_synced(folder + "/file", os.urandom(4096),
                 random.sample(range(0, FILE_MIB * MIB, 128 << 10), CHANGES))


def add_small_files(folder: str) -> None:
    os.mkdir(folder + "/small")
    for number in range(SMALL_FILES):
        Path(folder, "small", str(number)).write_bytes(os.urandom(4096))


# What a brick misses, and the local copy that it is compared with. Without one, it is compared
# with as many reads and writes at depth 16.
HEALS: dict[str, tuple[Callable[[str], None], str]] = {
    "heal a new large file": (add_large_file, "cat large >$0/large"),
    "heal scattered changes": (change_ranges, ""),
    "heal small files": (add_small_files, "cp -r small $0"),
}


class Site:
    def __init__(self, test: Any, stack: contextlib.ExitStack) -> None:
        self.test, self.stack, self.pool = test, stack, cluster.Cluster(test, 3)
        self.disks = disk_latency.Disks(test, self.pool.dir, test.args.mb_per_s, test.args.seek_ms)
        self.folders = [stack.enter_context(self.disks.file_system()) for _ in range(6)]
        for server in self.pool.servers:
            stack.callback(server.kill)
        nfs.start_rpcbind(self.pool[0])

    def volume(self, name: str, volume_type: str) -> Any:
        bricks = [cluster.Brick(self.pool[n % 3], f"{self.folders[n]}/{name}")
                  for n in range(cluster.layout(volume_type)[1])]
        volume = healing.Replicas(self.pool, name, volume_type, nfs.EXPORTED | dict(
            pair.split("=", 1) for pair in self.test.args.set), bricks=bricks)
        volume.mounts.pop().umount()    # it has no timeouts
        volume.mounts.append(self.pool.mount(name))
        self.stack.callback(volume.mounts[0].umount)
        volume.dir = volume.mounts[0].dir
        return volume

    def populate(self, folder: str) -> None:
        write_synced(folder + "/file", os.urandom(MIB), [n * MIB for n in range(FILE_MIB)])
        for number in range(FRAMES):
            write_synced(f"{folder}/frame{number}", os.urandom(FRAME_MIB * MIB), [0])

    def drop_pages(self, *mounts: str) -> None:
        """Only those of this benchmark's files."""
        for folder in self.folders:
            self.test.run(["sync", "-f", folder])
        disk_latency.drop_pages(*self.folders, *mounts)

    def takes(self, row: str) -> bool:
        return bool(re.search(self.test.args.only, row))

    def run_loads(self, target: Target, ms: float) -> Rows:
        for row in filter(self.takes, [*({} if target.remote else STREAMS), *LOADS]):
            self.drop_pages(target.directory)
            with self.disks.latency(ms):
                if row in STREAMS:
                    yield row, seconds_of(target.run, ["sh", "-ec", STREAMS[row]])
                else:
                    yield row, milliseconds_of(target, LOADS[row]) / 1000
            Path(target.directory, "new").unlink(missing_ok=True)

    def run_copies(self, local: Target, ms: float) -> Rows:
        folder = local.directory
        for row in filter(self.takes, HEALS):
            change, copy = HEALS[row]
            change(folder)
            self.drop_pages()
            with self.disks.latency(ms):
                if copy:
                    yield row, seconds_of(local.run, ["sh", "-ec", copy + "; sync -f $0",
                                                      self.folders[1]])
                else:
                    yield row, sum(milliseconds_of(local, {**LOADS[load], "number_ios": CHANGES})
                                   for load in (SMALL_READS, SMALL_WRITES)) / 1000
            self.test.run(["rm", "-rf", *(f"{top}/{name}" for top in (folder, self.folders[1])
                                          for name in ("large", "small"))])

    def run_heals(self, volume: Any, ms: float) -> Rows:
        for row in filter(self.takes, HEALS):
            volume.await_healed()
            volume.command("heal", "disable")
            with volume.outage(-1):
                HEALS[row][0](volume.dir)
                time.sleep(2)   # the client's delayed post-ops
            volume.await_daemon()
            self.drop_pages()
            with self.disks.latency(ms):
                start = time.monotonic()
                volume.command("heal", "enable")
                while any(map(healing.unfinished, volume.bricks)):
                    time.sleep(0.02)
                yield row, time.monotonic() - start
            self.test.run(["rm", "-rf", volume.dir + "/large", volume.dir + "/small"])


def story(test: Any) -> None:
    with test.step("measure", LIMIT_S), contextlib.ExitStack() as stack:
        site, helpers = Site(test, stack), harness.build_dir() + "/bench"
        local = Target("Local", site.folders[0] + "/local", helpers)
        os.mkdir(local.directory)
        volumes = {title: site.volume(f"v{n}", LAYOUTS[title]) for n, title in enumerate(LAYOUTS)}
        targets = [local, *(Target(title, one.dir, helpers) for title, one in volumes.items())]
        for target in targets:
            site.populate(target.directory)
        targets.append(Target("replica 3, NFS", targets[1].directory, helpers,
                              VolumePath("s1", "v0", ""), preload=("nfs-preload.so",)))
        for ms in test.args.ms or slow_disks.LATENCIES_MS:
            results: dict[str, Seconds] = {target.name: {} for target in targets}
            for target in targets * test.args.rounds:
                rows = list(site.run_loads(target, ms))
                if target is local:
                    rows += site.run_copies(local, ms)
                if target.name in volumes:
                    rows += site.run_heals(volumes[target.name], ms)
                for row, seconds in rows:
                    results[target.name].setdefault(row, []).append(seconds)
            slow_disks.print_table(f"Disks of {ms:g} ms", results.pop("Local"), results)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    slow_disks.add_arguments(parser)


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
