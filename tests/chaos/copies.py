# SPDX-License-Identifier: LGPL-2.1-or-later
"""A workload in which each client copies small trees without syncing, and then syncs them."""
import os

from workloads import RECORD_SIZE, Workload, record, value_of

DIRECTORIES, FILES = ("", "/a", "/a/b"), ("/f0", "/f1")


class Copies(Workload):
    name = "copies"
    pause = 4

    def step(self):
        with self.operation("copy", value=next(self.values)) as op:
            top = f"{self.name}/{op.value}"
            for directory in DIRECTORIES:
                self.access.mkdir(top + directory)
                for path in (top + directory + name for name in FILES):
                    with self.access.opened(path + "~", os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
                        self.access.pwrite(file, record(path, op.value), 0)
                    self.access.rename(path + "~", path)
            op.done = True
            for directory in DIRECTORIES:
                for name in FILES:
                    with self.access.opened(top + directory + name) as file:
                        self.access.fsync(file)
                self.access.sync_directory(top + directory)
            self.access.sync_directory(self.name)
            op.synced = True

    def is_whole(self, tree):
        for path in (f"{self.name}/{tree}{one}{name}" for one in DIRECTORIES for name in FILES):
            try:
                with self.access.opened(path, os.O_RDONLY) as file:
                    if value_of(path, self.access.pread(file, RECORD_SIZE, 0)) != tree:
                        return False
            except FileNotFoundError:
                return False
        return True

    def survey(self):
        with self.operation("survey") as op:
            op.value = list(filter(self.is_whole, map(int, self.access.list(self.name))))
            op.done = True

    @classmethod
    def check(cls, ops):
        for survey in (op for op in ops if op.kind == "survey" and op.done):
            yield from (f"a synced tree is damaged: {op}" for op in ops
                        if op.synced and op.value not in survey.value)
