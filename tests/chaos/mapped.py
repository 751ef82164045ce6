# SPDX-License-Identifier: LGPL-2.1-or-later
"""Workloads that use shared mappings. A fault can end such a program with SIGBUS, so each of their
steps runs in a process of its own (mapped_steps.py)."""
import concurrent.futures
import contextlib
import errno
import json
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile

import registers
from workloads import Workload

STEPS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "mapped_steps.py")
WRITERS, MIXED_STEPS = 3, 8
MIXED_WRONG = 1     # an exit status of mixed_io.py


class Launcher:
    """It starts before any file is open, so its children close no descriptor of other workloads."""

    def __init__(self):
        self.process = subprocess.Popen([sys.executable, "-S", STEPS], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)

    def status_of(self, *words):
        print(json.dumps(words), file=self.process.stdin, flush=True)
        return os.waitstatus_to_exitcode(int(self.process.stdout.readline()))

    def run(self, *words):
        if self.status_of(*words):
            raise OSError(errno.EIO, "the step failed")


class Mappings(registers.Blocks):
    """Mounts store through a mapping, under a lock. A key has its own page."""
    name = "mappings"
    keys = [f"f0:{offset}" for offset in (0, 8192, 5 * registers.MIB)]
    pause = 3

    def __init__(self, access, *more):
        super().__init__(access, *more)
        self.launcher = access.can_map and Launcher()

    def prepare(self):
        super().prepare()
        with self.access.opened(self.path("f0")) as file:
            self.access.truncate(file, 6 * registers.MIB)
            self.access.fsync(file)

    def write(self, key):
        if self.launcher:
            with self.operation("write", key=key, value=self.new_value()) as op:
                self.launcher.run("store", self.path(key), key, op.value)
                op.done = op.synced = True


class Mixed(Workload):
    """Short runs of tests/applications/mixed_io.py. One that gets no error reads no wrong data."""
    name = "mixed"
    pause = 20

    def __init__(self, access, *more):
        super().__init__(access, *more)
        self.launcher = access.can_map and Launcher()

    def step(self):
        if not self.launcher:
            return
        seed = next(self.values)
        with self.operation("run", key=f"{self.name}/{seed}") as op, \
                tempfile.TemporaryDirectory() as control, tempfile.NamedTemporaryFile("r") as log:
            self.access.mkdir(op.key)
            status = self.launcher.status_of("mix", log.name, op.key, control, seed, MIXED_STEPS)
            op.value = log.read() if status == MIXED_WRONG else None
            op.done = op.synced = status == 0
            shutil.rmtree(op.key)

    def survey(self):
        """Each run verifies itself."""

    @classmethod
    def check(cls, ops):
        yield from (f"wrong data without any error: {op}" for op in ops if op.value)


class Databases(Workload):
    """SQLite in WAL mode. It needs all of its processes on one host, so each mount has its own."""
    name = "sqlite"
    pause = 4

    def __init__(self, access, *more):
        super().__init__(access, *more)
        self.launchers = [Launcher() for _ in range(WRITERS if access.can_map else 0)]
        self.key = None

    def insert(self, launcher):
        with self.operation("insert", key=self.key, value=next(self.values)) as op:
            launcher.run("insert", f"{self.name}/{self.key}", op.value)
            op.done = op.synced = True

    def step(self):
        if self.key:
            with concurrent.futures.ThreadPoolExecutor() as threads:
                list(threads.map(self.insert, self.launchers))
        elif self.launchers:
            with self.operation("create", key=f"{next(self.values)}.db") as op:
                self.launchers[0].run("create", f"{self.name}/{op.key}")
                self.access.sync_directory(self.name)
                self.key = op.key

    def survey(self):
        """All mounts do this at once, so each opens copies."""
        if not self.launchers:
            return
        with self.operation("read") as op, tempfile.TemporaryDirectory() as local:
            for name in (names := self.access.list(self.name)):
                shutil.copyfile(f"{self.name}/{name}", f"{local}/{name}")
            op.value = {name: rows_of(f"{local}/{name}") for name in names if name.endswith(".db")}
            op.done = True

    @classmethod
    def check(cls, ops):
        inserts = [op for op in ops if op.kind == "insert" and op.synced]
        for read in (op for op in ops if op.kind == "read" and op.done):
            for insert in inserts:
                rows = read.value.get(insert.key, [])
                if isinstance(rows, str):
                    yield f"a database is damaged: {rows} after {insert}"
                elif insert.value not in rows:
                    yield f"a committed row is lost: {insert} {read}"


def rows_of(path):
    """Or what is wrong with the database."""
    try:
        with contextlib.closing(sqlite3.connect(path)) as database:
            verdict, = database.execute("pragma integrity_check").fetchone()
            return [k for k, in database.execute("select k from t")] if verdict == "ok" else verdict
    except sqlite3.Error as error:
        return str(error)
