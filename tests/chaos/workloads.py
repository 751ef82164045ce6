# SPDX-License-Identifier: LGPL-2.1-or-later
"""The base of workloads: what all clients do to the same files, and the rules for the answers."""
import os

RECORD_SIZE = 512


def record(label, value):
    """Data that says where it belongs. It fits one sector, so no power cut may tear it."""
    return (f"{label} {value} ".encode() * RECORD_SIZE)[:RECORD_SIZE]


def value_of(label, data):
    """The value in a record, 0 for a hole or nothing, and otherwise a description of the data."""
    if not data.strip(b"\0"):
        return 0
    words = data.split(b" ")
    if len(words) > 1 and words[1].isdigit() and data == record(label, int(words[1])):
        return int(words[1])
    return f"damaged: {len(data)} bytes, {data[:24]!r}...{data[-24:]!r}"


class Workload:
    """`name` is also its directory. Each client has an instance, which runs in its own thread."""
    name = None
    pause = 1       # between steps, relative to the other workloads

    def __init__(self, access, recorder, random, values):
        """`values` yields positive integers that no other client or thread gets."""
        self.access, self.recorder, self.random, self.values = access, recorder, random, values

    def operation(self, kind, **facts):
        return self.recorder.operation(self.name, kind, **facts)

    def create(self, path, data=b""):
        with self.access.opened(path, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
            if data:
                self.access.pwrite(file, data, 0)
            self.access.fsync(file)

    def prepare(self):
        """Fills the directory. One client does so, before any fault."""

    def step(self):
        """Does a few random operations."""
        raise NotImplementedError

    def survey(self):
        """Reads everything, after all changes and faults have ended."""
        raise NotImplementedError

    @classmethod
    def check(cls, ops):
        """Yields a sentence for each answer that no correct file system gives."""
        raise NotImplementedError
