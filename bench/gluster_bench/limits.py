# SPDX-License-Identifier: LGPL-2.1-or-later
"""Streams one file through a mount, and names what limits it: a link, a disk or a processor."""
import contextlib
import dataclasses
import os
import pathlib
import re
import threading
import time

from .suites import MIB, Settings
from .target import BenchError, Target

BUSY = 0.85             # of one thread's time, or of all processors'
SAME_SPEED = 0.8        # of the speed without a disk
LOOK_S = 0.25


@dataclasses.dataclass(frozen=True)
class Stream:
    bytes_per_s: float
    thread_share: float     # of the time, for the mount's busiest thread
    host_share: float       # for this host's processors together
    is_link_full: bool      # as the mount has found it


def mount_point(directory: str) -> pathlib.Path:
    path = pathlib.Path(directory)
    top = next(one for one in (path, *path.parents) if os.path.ismount(one))
    if not (top / ".meta/graphs/active").exists():
        raise BenchError(f"--limits needs a FUSE mount of Mortar, and {top} is none")
    return top


def thread_seconds(top: pathlib.Path) -> dict[pathlib.Path, float]:
    """The CPU time of each thread of the mount's processes."""
    seconds = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            words = (process / "cmdline").read_bytes().split(b"\0")
            if b"glusterfs" in words[0] and os.fsencode(top) in (w.rstrip(b"/") for w in words):
                for path in process.glob("task/*/schedstat"):
                    seconds[path] = int(path.read_text().split()[0]) / 1e9
    if not seconds:
        raise BenchError(f"cannot find the process of {top}: run this as root on its host")
    return seconds


def host_ticks() -> tuple[int, int]:
    """Those in which the processors were idle, and all."""
    ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def is_link_full(top: pathlib.Path, direction: str) -> bool:
    return any(re.search(rf"link-limits-{direction}\s*=\s*1", path.read_text(errors="replace"))
               for path in (top / ".meta/graphs/active").glob("*-client-*/private"))


def stream(target: Target, settings: Settings, access: str) -> Stream:
    top, ended, looks = mount_point(target.directory), threading.Event(), []

    def watch() -> None:
        while not ended.wait(LOOK_S):
            looks.append(is_link_full(top, access + "s"))

    watcher = threading.Thread(target=watch, daemon=True)
    threads, (idle, ticks), began = thread_seconds(top), host_ticks(), time.monotonic()
    watcher.start()
    try:
        job, = target.fio({"filename": "stream", "rw": access, "bs": "1m", "iodepth": 8,
                           "direct": 1, "size": f"{settings.size_mib}m", "time_based": 1,
                           "runtime": f"{max(settings.seconds, 3) * 1000:.0f}ms", "end_fsync": 1})
    finally:
        ended.set()
        watcher.join()
    elapsed, (idle_now, ticks_now) = time.monotonic() - began, host_ticks()
    busiest = max(now - threads.get(path, 0) for path, now in thread_seconds(top).items())
    return Stream(job[access]["bw_bytes"], busiest / elapsed,
                  1 - (idle_now - idle) / max(ticks_now - ticks, 1), 2 * sum(looks) > len(looks))


def limit_of(measured: Stream, without_disk: Stream | None) -> str:
    """`without_disk` is the same stream without the servers' disks, where that can be measured."""
    if measured.thread_share >= BUSY:
        return "a processor: one thread of the mount is busy"
    if measured.is_link_full:
        return "a link: the mount has found one full. `gluster pool check-network` measures them"
    if measured.host_share >= BUSY:
        return "the processors: all of this host's are busy"
    if without_disk and measured.bytes_per_s >= SAME_SPEED * without_disk.bytes_per_s:
        return "a server's processor, or the link's delay: it is no faster without the disks"
    return "a disk: the link and this host have time to spare" + (
        "" if without_disk else ". Check that the servers' processors have too")


def report(target: Target, settings: Settings) -> str:
    """Space that is allocated but not written is read without the disk."""
    with open(os.path.join(target.directory, "stream"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, settings.size_mib * MIB)
    empty = stream(target, settings, "read")
    target.fio({"filename": "stream", "rw": "write", "bs": "1m", "iodepth": 8, "direct": 1,
                "size": f"{settings.size_mib}m", "end_fsync": 1})
    written, read = stream(target, settings, "write"), stream(target, settings, "read")
    rows = [f"{'':18}{'MB/s':>7}{'busiest thread':>16}{'processors':>12}"]
    rows += [f"{name:18}{one.bytes_per_s / 1e6:7.0f}{one.thread_share:16.0%}{one.host_share:12.0%}"
             for name, one in (("write", written), ("read", read), ("read without disk", empty))]
    return "\n".join([*rows, "", "Writes are limited by " + limit_of(written, None) + ".",
                      "Reads are limited by " + limit_of(read, empty) + "."])
