# SPDX-License-Identifier: LGPL-2.1-or-later
"""mixed_io.py DIRECTORY CONTROL SEED STEPS: several processes share files through mappings, locks,
fork, dup, O_APPEND, O_DIRECT and truncate.

Under its lock, each change is also made in CONTROL, a local directory, and each read is compared
with it. Each process also counts in a page that all have mapped, without any lock.

The exit status is 1 for wrong data, or 2 if any operation has failed, the final fsync included."""
import contextlib
import errno
import fcntl
import mmap
import os
import random
import struct
import sys
import traceback

PROCESSES, PAGE, REGION, REGIONS = 4, 4096, 1 << 16, 4
START = (4 << 20) - REGION - PAGE * 5   # so that a region spans two shards
END = START + REGIONS * REGION
FILES = ("ranges", "flocked")
WRONG, FAILED = 1, 2


def status_of(function, *arguments):
    try:
        function(*arguments)
    except Exception as error:
        traceback.print_exc()
        return FAILED if isinstance(error, OSError) else WRONG
    return 0


def spawn(function, *arguments):
    return os.fork() or os._exit(status_of(function, *arguments))


def join(*pids):
    statuses = {os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) for pid in pids}
    if statuses - {0, WRONG}:
        raise OSError(errno.EIO, f"children ended with {statuses}")
    assert WRONG not in statuses, "a child has found wrong data"


def expect_whole(written, length):
    if written != length:
        raise OSError(errno.EIO, f"{written} of {length} bytes were written")


def lock_open_file(fd, start, length, kind=fcntl.F_WRLCK, command=fcntl.F_OFD_SETLKW):
    fcntl.fcntl(fd, command, struct.pack("hhqqi4x", kind, 0, start, length, 0))


class Step:
    """Opens a file, locks a region or the tail, and works there. Any close would drop an fcntl
    lock, so the descriptors stay open until the end."""

    def __init__(self, stack, chance, name, mapping):
        def opened(directory, flags):
            stack.callback(os.close, fd := os.open(f"{directory}/{name}", flags))
            return fd

        self.chance, self.name, self.stack = chance, name, stack
        self.fd, self.direct = opened(TOP, os.O_RDWR), opened(TOP, os.O_RDWR | os.O_DIRECT)
        self.appender = opened(TOP, chance.choice([os.O_WRONLY, os.O_RDWR]) | os.O_APPEND)
        stack.callback(os.close, duplicate := os.dup(self.fd))
        self.writer = chance.choice([self.fd, duplicate, opened(TOP, os.O_WRONLY)])
        self.mapping = chance.choice([mapping, stack.enter_context(mmap.mmap(self.fd, END))])
        self.start = START + chance.randrange(REGIONS + 1) * REGION
        self.lock(duplicate, 0 if self.start == END else REGION)
        self.control = opened(CONTROL, os.O_RDWR)
        lock_open_file(self.control, self.start, 1, command=fcntl.F_OFD_SETLK)  # no second holder

    def lock(self, fd, length):
        if self.name == "flocked":
            fcntl.flock(fd, fcntl.LOCK_EX)
            unlock = fcntl.flock, self.fd, fcntl.LOCK_UN
        elif self.chance.random() < 0.5:
            fcntl.lockf(fd, fcntl.LOCK_EX, length, self.start)
            unlock = fcntl.lockf, self.fd, fcntl.LOCK_UN
        else:
            lock_open_file(fd, self.start, length)
            unlock = lock_open_file, self.fd, 0, 0, fcntl.F_UNLCK
        if self.chance.random() < 0.5:
            self.stack.callback(*unlock)

    def span(self, unit=1):
        first, last = sorted(self.chance.sample(range(0, REGION + 1, unit), 2))
        return self.start + first, last - first

    def new_data(self, offset, length):
        os.pwrite(self.control, data := self.chance.randbytes(length), offset)
        return data

    def compare(self, data, offset, length):
        expected = os.pread(self.control, length, offset)
        if data != expected:
            wrong = [offset + at for at, (a, b) in enumerate(zip(data, expected)) if a != b]
            raise AssertionError(f"{self.name}: {len(data)} of {len(expected)} bytes at {offset}, "
                                 f"wrong from {wrong[:1]} to {wrong[-1:]}")

    def write(self):
        offset, length = self.span()
        expect_whole(os.pwrite(self.writer, self.new_data(offset, length), offset), length)

    def read(self):
        offset, length = self.span()
        self.compare(os.pread(self.fd, length, offset), offset, length)

    def store(self):
        offset, length = self.span()
        self.mapping[offset:offset + length] = self.new_data(offset, length)

    def load(self):
        offset, length = self.span()
        self.compare(self.mapping[offset:offset + length], offset, length)

    def write_direct(self):
        offset, length = self.span(PAGE)
        with mmap.mmap(-1, length) as aligned:
            aligned[:] = self.new_data(offset, length)
            expect_whole(os.pwrite(self.direct, aligned, offset), length)

    def read_direct(self):
        offset, length = self.span(PAGE)
        with mmap.mmap(-1, length) as aligned:
            self.compare(aligned[:os.preadv(self.direct, [aligned], offset)], offset, length)

    def append(self):
        data = self.new_data(os.fstat(self.control).st_size, self.chance.randrange(1, 9000))
        expect_whole(os.write(self.appender, data), len(data))

    def truncate(self):
        size = END + self.chance.randrange(REGION)
        os.ftruncate(self.writer, size)
        os.ftruncate(self.control, size)

    def read_tail(self):
        assert os.fstat(self.fd).st_size == os.fstat(self.control).st_size
        self.compare(os.pread(self.fd, 1 << 20, END), END, 1 << 20)

    def run(self):
        actions = [self.write, self.read] + (
            [self.append, self.truncate, self.read_tail] if self.start == END
            else [self.store, self.load, self.write_direct, self.read_direct])
        chosen = self.chance.choices(actions, k=4)
        try:
            for action in chosen:
                if self.chance.random() < 0.1:
                    join(spawn(action))
                else:
                    action()
        except Exception:
            print("during", *[one.__name__ for one in chosen], file=sys.stderr)
            os.fsync(self.fd)       # fails if the lock was lost
            raise


def work(number):
    chance, mappings = random.Random(f"{SEED} {number}"), {}
    for name in FILES:
        with open(f"{TOP}/{name}", "r+b") as file:
            mappings[name] = mmap.mmap(file.fileno(), END)
    for step in range(int(STEPS)):
        for name, mapping in mappings.items():
            assert struct.unpack_from("q", mapping, 8 * number) == (step,), f"{name} lost a count"
            struct.pack_into("q", mapping, 8 * number, step + 1)
        name = chance.choice(FILES)
        with contextlib.ExitStack() as stack:
            Step(stack, chance, name, mappings[name]).run()


def main():
    with contextlib.ExitStack() as stack:
        for name in FILES:
            file = stack.enter_context(open(f"{TOP}/{name}", "xb"))
            stack.callback(os.fsync, file)
            file.truncate(END)
            with open(f"{CONTROL}/{name}", "xb") as control:
                control.write(struct.pack("q", int(STEPS)) * PROCESSES)
                control.truncate(END)
        join(*[spawn(work, number) for number in range(PROCESSES)])


TOP, CONTROL, SEED, STEPS = sys.argv[1:]
sys.exit(status_of(main))
