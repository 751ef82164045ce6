# SPDX-License-Identifier: LGPL-2.1-or-later
"""XFS disks that take a fixed time for each request, and many at once. With `mb_per_s` each also
has one head, whose seeks take `seek_ms`. Their bytes are in memory.

    disks = disk_latency.Disks(test, pool.dir)
    with disks.file_system() as folder, disks.latency(4) as counters: ...
"""
import contextlib
import ctypes
import mmap
import os
import subprocess
from pathlib import Path

import healing

DISK_MIB, MEMORY_MIB = 64 << 10, 4 << 10


class Control(ctypes.Structure):
    """As in tools/slow_disk.c."""
    _fields_ = [(name, ctypes.c_uint64)
                for name in ("delay_ns", "reading", "reading_peak", "flushes", "bytes_per_s",
                             "seek_ns")]


def drop_pages(*tops):
    """Of the clean files below them."""
    for path in (path for top in tops for path in healing.paths_in(top)):
        if "/.glusterfs" not in path and os.path.isfile(path):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Disks:
    """All have the same latency, which is 0 outside `latency`."""

    def __init__(self, test, home, mb_per_s=0, seek_ms=0):
        self.test, self.home, self.count = test, home, 0
        self.mb_per_s = mb_per_s
        path = os.path.join(home, "control")
        with open(path, "w+b") as file:
            file.truncate(ctypes.sizeof(Control))
            self.control = Control.from_buffer(mmap.mmap(file.fileno(), 0))
        self.control_path = path
        self.control.seek_ns = round(seek_ms * 1e6)

    @contextlib.contextmanager
    def latency(self, ms):
        """Yields the counters of all disks, which start from 0."""
        self.control.reading_peak = self.control.flushes = 0
        self.control.delay_ns = round(ms * 1e6)
        self.control.bytes_per_s = round(self.mb_per_s * 1e6)
        try:
            yield self.control
        finally:
            self.control.delay_ns = self.control.bytes_per_s = 0

    @contextlib.contextmanager
    def device(self):
        self.count += 1
        memory, served = (f"{self.home}/{name}{self.count}" for name in ("memory", "served"))
        with contextlib.ExitStack() as stack:
            self.test.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={MEMORY_MIB}m", "disk",
                           memory])
            stack.callback(self.test.run, ["umount", "--lazy", memory])
            self.test.run(["truncate", "-s", f"{DISK_MIB}M", memory + "/image"])
            os.mkdir(served)
            with subprocess.Popen(["setsid", "--fork", self.test.tool("slow-disk"), served,
                                   memory + "/image", self.control_path],
                                  stdout=subprocess.PIPE) as disk:
                self.test.require(disk.stdout.readline(), "the disk starts")
            stack.callback(self.test.run, ["umount", "--lazy", served])
            device = self.test.run(["losetup", "--direct-io=on", "--find", "--show",
                                    served + "/image"]).text.strip()
            stack.callback(self.test.run, ["losetup", "--detach", device])
            if self.control.seek_ns:    # Linux sorts and merges the requests for a hard disk
                scheduler = Path("/sys/block", os.path.basename(device), "queue/scheduler")
                scheduler.write_text("mq-deadline")
                stack.callback(scheduler.write_text, "none")
            yield device

    @contextlib.contextmanager
    def file_system(self):
        with self.device() as device:
            folder = f"{self.home}/disk{self.count}"
            self.test.run(["mkfs.xfs", "-qK", device])
            self.test.run(["mount", "--mkdir", device, folder])
            try:
                yield folder
            finally:
                self.test.run(["umount", folder])
