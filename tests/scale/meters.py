# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks that count their reads, and the CPU time and peak memory of a pool's processes."""
import contextlib
import os
import pathlib
import re
import threading

import cluster


def cpu_seconds():
    """Of all processes of the test, also those that have ended. Kernel threads do not count."""
    ticks = 0
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, stat.read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


class Disk:
    """XFS in a sparse file, with one brick."""

    def __init__(self, server, mib):
        self.test, self.mib, self.earlier_reads = server.test, mib, 0
        home = self.test.fresh_dir("disk")
        self.image, self.dir = home + "/image", f"{server.dir}/{os.path.basename(home)}"
        self.brick = cluster.Brick(server, self.dir + "/brick")
        os.mkdir(self.dir)
        self.mount(is_new=True)
        self.earlier_reads -= self.reads()

    def reads(self):
        device = os.stat(self.dir).st_dev
        figures = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        return self.earlier_reads + int(figures.read_text(encoding="ascii").split()[0])

    def used_mib(self):
        return os.stat(self.image).st_blocks / 2048

    def mount(self, is_new):
        if is_new:
            pathlib.Path(self.image).unlink(missing_ok=True)
            self.test.run(["mkfs.xfs", "-q", "-d", f"file,name={self.image},size={self.mib}m"])
        self.test.run(["mount", "-o", "loop", self.image, self.dir])

    def remount(self, is_new=False):
        """Empties its cache. The count goes on, although the loop device may be another."""
        reads = self.reads()
        cluster.unmount_disk(self.test, self.dir)
        self.mount(is_new)
        self.earlier_reads += reads - self.reads()

    def remove(self):
        cluster.unmount_disk(self.test, self.dir)
        os.unlink(self.image)


class PeakMemory:
    """Of the largest process, within a `with`. It looks every second, because some end early."""

    def __init__(self, pool):
        self.pool, self.mib, self.must_stop = pool, 0, threading.Event()
        self.thread = threading.Thread(target=self.watch)

    def processes(self):
        return [pathlib.Path(f"/proc/{pid}") for server in self.pool.servers
                for pid in server.pids()]

    def look(self):
        for process in self.processes():
            with contextlib.suppress(OSError):
                if peak := re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text()):
                    self.mib = max(self.mib, int(peak[1]) >> 10)

    def watch(self):
        while not self.must_stop.wait(1):
            self.look()

    def __enter__(self):
        for process in self.processes():
            with contextlib.suppress(OSError):
                (process / "clear_refs").write_text("5")     # resets the peak
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.must_stop.set()
        self.thread.join()
        self.look()
