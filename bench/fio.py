# SPDX-License-Identifier: LGPL-2.1-or-later
"""fio, run the same way on every path, and the table of what it measured.

    rows = [Row("randread", "4k", 1), Row("write", "1m", 4)]
    table = Table(rows, ["local", "genuine", "ours"])
    table.run(paths, seconds=4, rounds=3)      # interleaved, so that a slow minute hits all alike
    table.ratio(rows[0], "ours", "local")
"""
import json
import os
import statistics
import subprocess


class Row:
    """One load: fio's rw, block size, jobs, O_DIRECT or page cache. With a depth, that many requests of
    a job are on their way; without, it waits for each."""

    def __init__(self, rw, bs, jobs, direct=True, depth=0):
        self.rw, self.bs, self.jobs, self.direct, self.depth = rw, bs, jobs, direct, depth

    @property
    def name(self):
        return "%s %s, %d job%s%s%s" % (self.rw, self.bs, self.jobs, "" if self.jobs == 1 else "s",
                                        ", depth %d" % self.depth if self.depth else "",
                                        "" if self.direct else ", buffered")


def prepare(directory, mib):
    """The file that all loads use, written whole: no load meets a hole."""
    path = os.path.join(directory, "fio.data")
    with open(path, "wb", buffering=0) as out:
        block = os.urandom(1 << 20)
        for _ in range(mib):
            out.write(block)
        os.fsync(out.fileno())
    return path


class File:
    """What fio uses, by its path."""

    def __init__(self, path, env=None):
        self.path, self.env = path, env

    def engine(self, row):
        return ["--ioengine=" + ("libaio" if row.depth else "psync"), "--filename=" + self.path]


class WithoutMount(File):
    """A file that fio opens through libgfapi; path is where a mount, or the brick, has it."""

    def __init__(self, path, host, volume, libraries):
        super().__init__(path, {**os.environ, "LD_LIBRARY_PATH": libraries})
        self.options = ["--volume=" + volume, "--brick=" + host,
                        "--filename=" + os.path.basename(path)]

    def engine(self, row):
        return ["--ioengine=gfapi" + ("_async" if row.depth else ""), *self.options]


class Exported(File):
    """A file that an NBD server hands on."""

    def __init__(self, path, uri):
        super().__init__(path)
        self.uri = uri

    def engine(self, row):
        return ["--ioengine=nbd", "--uri=" + self.uri]


def measure(target, row, seconds):
    """Operations per second and mean completion latency in microseconds. target: a path, a File, or
    a function that does the same without fio."""
    if callable(target):
        return target(row, seconds)
    file = target if isinstance(target, File) else File(target)
    command = ["fio", "--output-format=json", "--name=x", *file.engine(row), "--rw=" + row.rw,
               "--bs=" + row.bs, "--numjobs=%d" % row.jobs, "--thread",
               "--direct=%d" % row.direct, "--time_based", "--runtime=%d" % seconds,
               "--group_reporting", "--norandommap", "--randrepeat=1", "--fallocate=none",
               "--iodepth=%d" % max(row.depth, 1), "--size=%d" % os.path.getsize(file.path)]
    done = subprocess.run(command, capture_output=True, timeout=seconds + 60, check=False,
                          cwd=os.path.dirname(file.path), env=file.env)
    if done.returncode != 0:
        raise RuntimeError("fio on %s: %s" % (file.path, (done.stderr or done.stdout).decode()[-500:]))
    said = done.stdout.decode()             # gfapi_async begins with a warning
    job = json.JSONDecoder().raw_decode(said[said.index("{"):])[0]["jobs"][0]
    side = job["read"] if "read" in row.rw else job["write"]
    return side["iops"], side["clat_ns"]["mean"] / 1000


class Table:
    def __init__(self, rows, columns):
        self.rows, self.columns = rows, columns
        self.seen = {(row.name, column): [] for row in rows for column in columns}

    def run(self, paths, seconds, rounds, between=None):
        for number in range(rounds):
            for row in self.rows:
                for column in self.columns:
                    self.seen[row.name, column].append(measure(paths[column], row, seconds))
                    if between:
                        between(number, row, column)

    def iops(self, row, column):
        return statistics.median(one[0] for one in self.seen[row.name, column])

    def latency(self, row, column):
        return statistics.median(one[1] for one in self.seen[row.name, column])

    def ratio(self, row, column, base):
        """Median of the rounds' own ratios."""
        return statistics.median(a[0] / b[0] for a, b in zip(self.seen[row.name, column],
                                                             self.seen[row.name, base]))
