# SPDX-License-Identifier: LGPL-2.1-or-later
"""Workloads in which clients overwrite the same values: blocks, sizes, xattrs and whole files."""
import collections
import errno
import math
import os
import time

from workloads import RECORD_SIZE, Workload, record, value_of

MIB = 1 << 20


def check_register(ops):
    """A read returns a value that was written, and none that a durable write had replaced.

    A write is durable once its writer has synced it, or once a reader has read the completed
    write, synced the file and read it again."""
    writes = {op.value: op for op in ops if op.kind == "write"}
    reads = [op for op in ops if op.kind == "read" and op.done]
    durable = [(op, op) for op in writes.values() if op.synced]
    durable += [(write, op) for op in reads if op.synced and (write := writes.get(op.value))
                and not write.error and write.end < op.start]
    for read in reads:
        write = writes.get(read.value)
        if read.value != 0 and (not write or write.start > read.end):
            yield f"a value that nobody wrote: {read}"
        elif write and write.is_refused:
            yield f"a refused write took effect: {write} {read}"
        else:
            ended = getattr(write, "fenced", write.end) if write else -math.inf
            for newer, sync in durable:
                if ended < newer.start and sync.end < read.start:
                    yield (f"synced data is lost: {read} returns {write or 'the initial value'} "
                           f"after {newer}" + ("" if sync is newer else f" and {sync}"))
                    break


class Registers(Workload):
    """A key is a file's name, and perhaps a colon and a place in it."""
    keys = ()
    needs = None            # what an access must not lack
    readers_sync = False

    def path(self, key):
        return f"{self.name}/{key.split(':')[0]}"

    def new_value(self):
        return next(self.values)

    def store(self, file, key, value):
        raise NotImplementedError

    def fetch(self, file, key):
        raise NotImplementedError

    def prepare(self):
        for path in sorted(set(map(self.path, self.keys))):
            self.create(path)

    def write(self, key):
        with self.operation("write", key=key, value=self.new_value()) as op, \
                self.access.opened(self.path(key)) as file:
            self.store(file, key, op.value)
            op.done = True
            if self.random.random() < 0.7:
                self.access.fsync(file)
                op.synced = True

    def read(self, key, syncs=False):
        with self.operation("read", key=key) as op, \
                self.access.opened(self.path(key), os.O_RDONLY) as file:
            op.value = self.fetch(file, key)
            op.done = True
            if syncs:
                self.access.fsync(file)
                op.synced = self.fetch(file, key) == op.value

    def step(self):
        if self.needs in self.access.lacks:
            return
        key = self.random.choice(self.keys)
        if self.random.random() < 0.5:
            self.write(key)
        else:
            self.read(key, self.readers_sync and self.random.random() < 0.5)

    def survey(self):
        for key in () if self.needs in self.access.lacks else self.keys:
            self.read(key)

    @classmethod
    def check(cls, ops):
        by_key = collections.defaultdict(list)
        for op in ops:
            by_key[op.key].append(op)
            if op.is_refused and op.error == "ENOENT" and op.kind == "read":
                yield f"a file that nobody removed is missing: {op}"
        for group in by_key.values():
            yield from check_register(group)


class Blocks(Registers):
    """Sectors of sparse files, far enough apart to lie in several shards."""
    name = "blocks"
    keys = [f"f{file}:{offset}" for file in range(5) for offset in (0, 5 * MIB, 9 * MIB)]
    pause = 0.6
    readers_sync = True

    def store(self, file, key, value):
        self.access.pwrite(file, record(key, value), int(key.split(":")[1]))

    def fetch(self, file, key):
        return value_of(key, self.access.pread(file, RECORD_SIZE, int(key.split(":")[1])))


class Sizes(Registers):
    name = "sizes"
    keys = ["f0", "f1", "f2"]
    pause = 2
    readers_sync = True

    def new_value(self):
        """Distinct, because the factor is prime, and in no order."""
        return next(self.values) * 1_000_003 % (10 * MIB)

    def store(self, file, key, value):
        self.access.truncate(file, value)

    def fetch(self, file, key):
        return self.access.size(file)


class Xattrs(Registers):
    name = "xattrs"
    keys = ["f0:user.a", "f0:user.b", "f1:user.a"]
    needs = "xattr"
    pause = 2

    def store(self, file, key, value):
        self.access.setxattr(self.path(key), key.split(":")[1], record(key, value))

    def fetch(self, file, key):
        try:
            return value_of(key, self.access.getxattr(self.path(key), key.split(":")[1]))
        except OSError as error:
            if error.errno != errno.ENODATA:
                raise
            return 0


class Replacements(Registers):
    """A synced temporary file is renamed over the old one."""
    name = "replacements"
    keys = ["f0", "f1", "f2"]
    pause = 2

    def write(self, key):
        with self.operation("write", key=key, value=self.new_value()) as op:
            temporary = f"{self.name}/new{op.value}"
            self.create(temporary, record(key, op.value))
            self.access.rename(temporary, self.path(key))
            op.done = True
            if self.random.random() < 0.7:
                self.access.sync_directory(self.name)
                op.synced = True

    def fetch(self, file, key):
        return value_of(key, self.access.pread(file, RECORD_SIZE, 0))


class Locks(Blocks):
    """Files that are written only under an fcntl lock. A client that is cut off may lose its lock,
    but from then on its writes must fail and have no effect."""
    name = "locks"
    keys = ["f0:0", "f1:0"]
    needs = "lock"
    pause = 2

    def step(self):
        if self.needs in self.access.lacks:
            return
        key = self.random.choice(self.keys)
        with self.operation("lock", key=key) as hold, self.access.opened(self.path(key)) as file:
            self.access.lock(file, waits=self.random.random() < 0.3)
            hold.done, granted = True, time.monotonic()
            with self.operation("read", key=key) as op:
                op.value = self.fetch(file, key)
                op.done = True
            for _ in range(self.random.choice([1, 2, 6])):
                with self.operation("write", key=key, value=self.new_value(),
                                    granted=granted) as op:
                    self.store(file, key, op.value)
                    op.done = True
                    self.access.fsync(file)
                    op.synced = True
                time.sleep(self.random.random())

    @classmethod
    def check(cls, ops):
        for key in cls.keys:
            writes = [op for op in ops if op.key == key and op.kind == "write"]
            # A lock was held at least from its grant to the start of its last synced write.
            holds = sorted({op.granted: op for op in writes if op.synced}.items())
            for (_, first), (granted, second) in zip(holds, holds[1:]):
                if granted < first.start:
                    yield f"a lock has two holders: {first} {second}"
            for op in writes:
                op.fenced = min([op.end, *(granted for granted, _ in holds
                                           if granted > op.granted)])
        yield from super().check(ops)
