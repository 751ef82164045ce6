# SPDX-License-Identifier: LGPL-2.1-or-later
"""The workloads. A suite is a list of cases; a case measures one or more rows on a target."""
import dataclasses
import os
import time
from functools import partial
from typing import Any, Callable

from . import everyday, qemu, two_mounts
from .target import FioOptions, Target

MIB = 1 << 20
AIO_DEPTHS = (4, 32, 8, 16)
PATTERNS = ("read", "write", "readwrite", "randread", "randwrite", "randrw")
# Rows of bonnie++'s CSV: the field of the rate and the field of the worst latency.
BONNIE_FIELDS = {"block write": (11, 39), "rewrite": (13, 40), "block read": (17, 42),
                 "seeks": (19, 43)}


@dataclasses.dataclass(frozen=True)
class Settings:
    size_mib: int = 4096
    seconds: float = 10
    rounds: int = 3
    is_quick: bool = False
    direct: bool = True


@dataclasses.dataclass(frozen=True)
class Sample:
    rate: float
    unit: str = "MB/s"
    iops: float | None = None
    latency_ms: float | None = None


Rows = dict[str, Sample]
Case = Callable[[Settings, Target], Rows]


@dataclasses.dataclass(frozen=True)
class Suite:
    name: str
    title: str
    cases: list[Case]
    programs: tuple[str, ...] = ("fio",)


def sample_of(job: dict[str, Any]) -> Sample:
    sides = job["read"], job["write"]
    requests = max(1, sum(side["total_ios"] for side in sides))
    return Sample(sum(side["bw_bytes"] for side in sides) / 1e6, "MB/s",
                  sum(side["iops"] for side in sides),
                  sum(side["clat_ns"]["mean"] * side["total_ios"] for side in sides)
                  / requests / 1e6)


def data_file(settings: Settings, target: Target, name: str = "data", parts: int = 1) -> FioOptions:
    """Returns the options for a file, which is written in full before its first use."""
    options: FioOptions = {"filename": name, "size": settings.size_mib // parts * MIB,
                           "direct": int(settings.direct)}
    if not os.path.exists(os.path.join(target.directory, name)):
        Target(target.name, target.directory, target.helpers).fio(
            {**options, "rw": "write", "bs": "1m", "end_fsync": 1, "refill_buffers": 1})
    return options


def duration(settings: Settings) -> FioOptions:
    return {"time_based": 1, "runtime": f"{settings.seconds * 1000:.0f}ms"}


def load(pattern: str, block: str, jobs: int = 1, depth: int = 1, name: str = "") -> Case:
    """One pattern on one file, for a fixed time."""
    name = name or f"{pattern} {block}, " + (
        f"depth {depth}" if depth > 1 else f"{jobs} jobs" if jobs > 1 else "1 job")

    def case(settings: Settings, target: Target) -> Rows:
        job = {**data_file(settings, target), **duration(settings), "rw": pattern, "bs": block,
               "numjobs": jobs, "group_reporting": 1}
        if depth > 1:
            job["iodepth"] = depth
        return {name: sample_of(target.fio(job)[0])}

    return case


def aio(pattern: str, settings: Settings, target: Target) -> Rows:
    jobs = target.fio(*({**data_file(settings, target, f"aio-{depth}", len(AIO_DEPTHS)),
                         **duration(settings), "rw": pattern, "bs": "128k", "iodepth": depth}
                        for depth in AIO_DEPTHS))
    rates = [sample_of(job).rate for job in jobs]
    return {f"{pattern} aggrb": Sample(sum(rates)), f"{pattern} minb": Sample(min(rates)),
            f"{pattern} maxb": Sample(max(rates))}


def blocks(block: str, settings: Settings, target: Target) -> Rows:
    """One pass each. The direct write evicts the file from the client's and the server's cache."""
    passes = [("write", 1), ("read", 1)] * settings.direct + [("read", 0), ("write", 0)]
    jobs = target.fio(*({**data_file(settings, target), "rw": pattern, "bs": block,
                         "direct": direct, "end_fsync": 1, "stonewall": 1}
                        for pattern, direct in passes))
    return {f"{pattern} {block}, {'direct' if direct else 'buffered'}": sample_of(job)
            for (pattern, direct), job in zip(passes, jobs)}


def dd(count: int, direct: bool, _: Settings, target: Target) -> Rows:
    began = time.perf_counter()
    target.run(["dd", "if=/dev/zero", "of=dd", "bs=1024k", f"count={count}", "conv=fsync"]
               + ["oflag=direct"] * direct)
    rate = count * MIB / 1e6 / (time.perf_counter() - began)
    os.unlink(os.path.join(target.directory, "dd"))
    return {f"{count} MiB, {'direct' if direct else 'buffered'}": Sample(rate)}


def bonnie(settings: Settings, target: Target) -> Rows:
    fields = target.run(["bonnie++", "-q", "-d", ".", "-s", str(settings.size_mib), "-r", "0",
                         "-n", "0", "-f", "-b", "-m", "bench"]
                        + ["-u", "root"] * (os.geteuid() == 0)).strip().split(",")
    rows = {}
    for name, (rate_field, latency_field) in BONNIE_FIELDS.items():
        if fields[rate_field].startswith("+"):      # too fast for bonnie++ to report
            continue
        rate, latency = float(fields[rate_field]), fields[latency_field]
        number = latency.rstrip("ums")
        latency_ms = float(number) * {"us": 0.001, "ms": 1, "s": 1000}[latency[len(number):]]
        rows[name] = (Sample(rate, "ops/s", None, latency_ms) if name == "seeks" else
                      Sample(rate * 1024 / 1e6, "MB/s", None, latency_ms))
    return rows


def everyday_tasks(settings: Settings, target: Target) -> Rows:
    tasks = everyday.measure(target, 300 if settings.is_quick else 3000,
                             min(512, settings.size_mib))
    return {name: Sample(rate, unit) for name, rate, unit in tasks}


def cluster_tasks(settings: Settings, target: Target) -> Rows:
    tasks = two_mounts.measure(target, 150 if settings.is_quick else 1500,
                               min(512, settings.size_mib))
    return {name: Sample(rate, unit) for name, rate, unit in tasks}


def qemu_load(row: qemu.Row, settings: Settings, target: Target) -> Rows:
    data_file(settings, target)
    return {row.name: Sample(qemu.measure(target.run, row, "data", settings.seconds), "ops/s")}


def catalog(settings: Settings) -> dict[str, Suite]:
    """Every suite, with those that fill the page cache last."""
    step = 2 if settings.is_quick else 1
    small = ("4k", "16k", "64k", "256k", "1024k", "4096k")[::step]
    large = ("256k", "512k", "1m", "2m", "4m", "8m")[::step]
    mode = "direct" if settings.direct else "buffered"
    suites = [
        Suite("aio", f"Asynchronous {mode} I/O: 128 KiB, four files at depths 4 to 32",
              [partial(aio, pattern) for pattern in PATTERNS[:2]]),
        Suite("matrix", f"Pattern by block size: 8 synchronous jobs, {mode}",
              [load(pattern, block, 8, name=f"{pattern} {block}")
               for pattern in PATTERNS for block in small]),
        Suite("qemu", "qemu-img bench: 4 KiB, cache=none",
              [partial(qemu_load, row) for row in qemu.ROWS], ("qemu-img",)),
        Suite("blocks", "One large file, sequential, by block size",
              [partial(blocks, block) for block in large]),
        Suite("dd", "dd bs=1024k to a new file, including fsync",
              [partial(dd, count, direct) for count in (100, 500)[::step]
               for direct in sorted({False, settings.direct})], ("dd",)),
        Suite("bonnie", "bonnie++ -n 0 -f -b, with its worst latencies", [bonnie], ("bonnie++",)),
        Suite("everyday", "Everyday work", [everyday_tasks], ("git", "tar")),
        Suite("cluster", "Work that no cache can answer", [cluster_tasks], ("tar",)),
    ]
    return {suite.name: suite for suite in suites}
