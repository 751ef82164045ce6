# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients compete for the space under a quota limit. It is idle in rounds without quota."""
import errno
import math
import os

import workloads

MIB = 1 << 20
LIMIT_FILES = 4         # of 1 MiB
PIECE = b"q" * (MIB // 4)


class Fillers(workloads.Workload):
    """The synced files that nobody has begun to delete never exceed the limit by over 1 MiB."""
    name, pause = "fillers", 2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.is_limited = os.path.exists(f"{self.recorder.folder}/{self.name}")

    def fill(self):
        """Returns whether the file was stored."""
        path = f"{self.name}/{next(self.values)}"
        with self.operation("fill", path=path, is_full=False) as op:
            try:
                with self.access.opened(path, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
                    for offset in range(0, MIB, len(PIECE)):
                        self.access.pwrite(file, PIECE, offset)
                    self.access.fsync(file)
                self.access.sync_directory(self.name)
                op.done = op.synced = True
            except OSError as error:
                if error.errno != errno.EDQUOT:
                    raise
                op.is_full = True
        if not op.synced:
            self.remove(path)
        return op.synced

    def remove(self, path):
        with self.operation("remove", path=path) as op:
            try:
                self.access.unlink(path)
            except FileNotFoundError:
                pass
            op.done = True

    def step(self):
        if not self.is_limited or self.fill() or self.random.randrange(2):
            return
        names = []
        with self.operation("list"):
            names = sorted(self.access.list(self.name))
        if names:
            self.remove(f"{self.name}/{self.random.choice(names)}")

    def survey(self):
        for _ in range(LIMIT_FILES + 2 if self.is_limited else 0):
            if not self.fill():
                break

    @classmethod
    def check(cls, ops):
        removed = {op.path: op.start for op in reversed(ops) if op.kind == "remove"}
        fills = [op for op in ops if op.kind == "fill"]
        stored = [op for op in fills if op.synced]
        for op in stored:
            count = sum(other.end <= op.end < removed.get(other.path, math.inf) for other in stored)
            if count > LIMIT_FILES + 1:
                yield f"{count} MiB are stored under a limit of {LIMIT_FILES} MiB after {op}"
        if fills and not any(op.is_full for op in fills):
            yield "the limit was never reached"
