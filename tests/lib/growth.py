# SPDX-License-Identifier: LGPL-2.1-or-later
"""Whether daemons grow: reads their memory and descriptors again and again.

    watched = growth.Watched(test, [brick, mount])      # while they have nothing to do
    ...  watched.read()                     # once a second
    watched.judge()

Growth is the median of all slopes between two readings (Theil and Sen), times the time between the
first and the last: more than a quarter of the readings may be anything. The first quarter of the time
is for warming up and does not count; all the rest has to be flat, and the second half by itself.

Payload buffers are judged by themselves, since they are no measure of a leak while the load lasts.
Their memory goes back to the kernel by the MiB, when all of one was idle for a while; what was
touched once stays until then. So it creeps up to the most that were ever in use at once: in four
minutes of g_all.py those of a mount went from 0.9 to 3.8 MiB, while all its other memory was flat,
and were back at 1 MiB ten seconds after the load. So they may grow by more than the rest, though not
without end; and after the load no more may be in use than before it, nor have memory for nothing.

A brick's heap grows until it keeps 4096 files at hand, by some 3 MiB. That takes minutes, and has to
be over in the first quarter: a soak of a few minutes says that a brick grows.
"""
import contextlib
import os
import re
import stat
import statistics
import time

# What may be added from the first reading that counts to the last. In a run of seconds daemons still
# warm up, and little more than a leak at every operation is found.
GROWTH = {"check": {"memory": 12 << 20, "descriptors": 20, "buffers": 32 << 20},
          "soak": {"memory": 2 << 20, "descriptors": 8, "buffers": 8 << 20}}
UNUSED_BYTES_MIN = 4 << 30  # of address space behind the buffers in each half (core/buf.c)
REST_LIMIT_S = 60           # until the kernel has written what the load left behind
KEPT_BYTES = 1 << 20        # of buffers that nobody uses, after that: their memory goes by the MiB


class Watched:
    """Readings of daemons: {name: [(when, bytes of memory, descriptors, bytes of buffers)]}"""

    def __init__(self, test, daemons):
        self.test, self.daemons = test, daemons
        self.readings = {}
        self.swings = {}        # {(name, kind): how much it rises and falls without any leak}
        self.at_rest = {daemon.name: buffers_in_use(daemon) for daemon in daemons}

    def read(self):
        for daemon in self.daemons:
            if daemon.is_running():
                self.read_one(daemon.name, daemon.pid)

    def read_one(self, name, pid):
        memory, buffers = resident_bytes(pid)
        self.readings.setdefault(name, []).append(
            (time.monotonic(), memory, descriptors(pid), buffers))

    def judge(self):
        allowed = GROWTH[self.test.rounds]
        for name, readings in self.readings.items():
            counted = readings[len(readings) // 4:]
            for what, part in (("after the first quarter", counted),
                               ("in the second half", readings[len(readings) // 2:])):
                self.judge_part(name, what, part, allowed)
        for daemon in self.daemons:
            self.judge_buffers(daemon)

    def judge_part(self, name, what, readings, allowed):
        times = [reading[0] for reading in readings]
        for column, kind in ((1, "memory"), (2, "descriptors"), (3, "buffers")):
            values = [reading[column] for reading in readings]
            growth = slope(times, values) * (times[-1] - times[0])
            limit = allowed[kind] + self.swings.get((name, kind), 0)
            text = "%s: %s %s: %+.0f, from %d to %d, median %d, in %d readings; %d are allowed" % (
                name, kind, what, growth, values[0], values[-1], statistics.median(values),
                len(values), limit)
            print("        " + text, flush=True)
            self.test.check(growth <= limit, text)

    def judge_buffers(self, daemon):
        """The load is over."""
        before = self.at_rest[daemon.name]
        due = time.monotonic() + REST_LIMIT_S
        while (now := buffers_in_use(daemon)) > before and time.monotonic() < due:
            time.sleep(1)
        self.test.check(now <= before, "%s: %d bytes of buffers are in use after the load, %d were "
                        "before it" % (daemon.name, now, before))
        while (kept := resident_bytes(daemon.pid)[1]) > now + KEPT_BYTES and time.monotonic() < due:
            time.sleep(1)
        self.test.check(kept <= now + KEPT_BYTES, "%s: buffers have %d bytes of memory after the "
                        "load, %d are in use" % (daemon.name, kept, now))


def resident_bytes(pid):
    """(all but payload buffers, these)"""
    total, latest = [0, 0], 0
    with open("/proc/%d/smaps" % pid, encoding="utf-8", errors="replace") as lines:
        for line in lines:
            mapping = re.match("([0-9a-f]+)-([0-9a-f]+) ", line)
            if mapping and int(mapping[2], 16) - int(mapping[1], 16) >= UNUSED_BYTES_MIN:
                total = [total[0] - latest, total[1] + latest]
            elif line.startswith("Rss:"):
                latest = int(line.split()[1]) << 10
                total[0] += latest
    return tuple(total)


def buffers_in_use(daemon):
    return int(re.search(r"^\[buffers\]\n(?:.+\n)*?used_bytes=(\d+)$", daemon.statedump(),
                         re.MULTILINE)[1])


def descriptors(pid):
    """Without one for each directory that is there: a brick keeps these at hand, up to a limit, and
    fsdiff makes more of them for minutes."""
    count, directories = 0, set()
    for name in os.listdir("/proc/%d/fd" % pid):
        with contextlib.suppress(FileNotFoundError):        # closed by now
            about = os.stat("/proc/%d/fd/%s" % (pid, name))
            count += 1
            if stat.S_ISDIR(about.st_mode) and about.st_nlink:
                directories.add((about.st_dev, about.st_ino))
    return count - len(directories)


def slope(times, values):
    """Theil and Sen's: the median over all pairs, of at most some hundred readings."""
    step = max(1, len(times) // 300)
    points = list(zip(times, values))[::step]
    slopes = [(b[1] - a[1]) / (b[0] - a[0]) for i, a in enumerate(points) for b in points[i + 1:]
              if b[0] > a[0]]
    return statistics.median(slopes) if slopes else 0.0
