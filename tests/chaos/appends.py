# SPDX-License-Identifier: LGPL-2.1-or-later
"""A workload in which all clients append to the same files."""
import os

from workloads import RECORD_SIZE, Workload, record, value_of

READ_SIZE = 1 << 17


class Appends(Workload):
    name = "appends"
    keys = [f"f{number}" for number in range(6)]

    def prepare(self):
        for key in self.keys:
            self.create(f"{self.name}/{key}")

    def append(self, key):
        with self.operation("append", key=key, value=next(self.values)) as op, \
                self.access.opened(f"{self.name}/{key}", os.O_WRONLY | os.O_APPEND) as file:
            self.access.append(file, record(key, op.value))
            op.done = True
            if self.random.random() < 0.7:
                self.access.fsync(file)
                op.synced = True

    def read(self, key):
        with self.operation("read", key=key) as op, \
                self.access.opened(f"{self.name}/{key}", os.O_RDONLY) as file:
            data = b""
            while more := self.access.pread(file, READ_SIZE, len(data)):
                data += more
            op.done = True
            op.value = [value_of(key, data[at:at + RECORD_SIZE])
                        for at in range(0, len(data), RECORD_SIZE)]

    def step(self):
        appends = "append" not in self.access.lacks and self.random.random() < 0.75
        (self.append if appends else self.read)(self.random.choice(self.keys))

    def survey(self):
        for key in self.keys:
            self.read(key)

    @classmethod
    def check(cls, ops):
        for key in cls.keys:
            appends = {op.value: op for op in ops if op.key == key and op.kind == "append"}
            for op in ops:
                if op.key == key and op.is_refused and op.error == "ENOENT":
                    yield f"a file that nobody removed is missing: {op}"
                elif op.key == key and op.kind == "read" and op.done:
                    yield from check_read(op, appends)


def check_read(read, appends):
    """A power cut may leave zeros in place of an unsynced record."""
    seen, latest = set(), None
    for value in filter(None, read.value):
        append = appends.get(value)
        if not append or append.start > read.end:
            yield f"a record that nobody appended: {value} in {read}"
            continue
        if value in seen:
            yield f"an append was applied twice: {append} {read}"
        elif append.is_refused:
            yield f"a refused append took effect: {append} {read}"
        elif latest and append.synced and append.end < latest.start:
            yield f"appends are out of order: {append} follows {latest} in {read}"
        seen.add(value)
        latest = latest if latest and latest.start > append.start else append
    for value, append in appends.items():
        if append.synced and append.end < read.start and value not in seen:
            yield f"a synced append is lost: {append} {read}"
