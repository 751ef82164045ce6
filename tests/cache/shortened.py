#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mounts that hold a file open while others shorten it read neither old bytes nor zeros.

The races need a reader that is slow to run after a reply, so it has a low priority."""
import contextlib
import fcntl
import os
import subprocess
import sys
import time

import support

CHANGES, SOAK_CHANGES = 1500, 20000
ROTATING_WRITER = """
import os, random, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
while True:
    for _ in range(random.randint(1, 6)):
        os.write(fd, b"x" * random.randint(1, 4000))
    os.ftruncate(fd, random.randrange(os.fstat(fd).st_size))
    time.sleep(random.choice([0, 0, 0.01, 0.05]))
"""
LOCKING_READER = """
import fcntl, os, random, sys, time
fd = os.open(sys.argv[1], os.O_RDONLY)
while True:
    fcntl.flock(fd, fcntl.LOCK_SH)
    if b"\\0" in os.pread(fd, 1 << 20, 0):
        sys.exit(1)
    fcntl.flock(fd, fcntl.LOCK_UN)
    time.sleep(random.choice([0, 0, 0.02]))
"""
RANDOM_READER = """
import os, random, sys, time
fd = os.open(sys.argv[1], os.O_RDONLY)
while True:
    os.pread(fd, 5000, random.randrange(int(sys.argv[2])))
    time.sleep(0.003)
"""


@contextlib.contextmanager
def low_priority():
    os.setpriority(os.PRIO_PROCESS, 0, 10)
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, 0)


def open_on_mounts(volume, count):
    mounts = [volume.mount() for _ in range(count)]
    fds = [os.open(mount.path / "f", os.O_CREAT | os.O_RDWR) for mount in mounts]
    for fd in fds:
        volume.cleanup.callback(os.close, fd)
    return mounts, fds


def start(volume, script, *args):
    process = subprocess.Popen([sys.executable, "-c", script, *map(str, args)])
    volume.cleanup.callback(process.wait)
    volume.cleanup.callback(process.kill)
    return process


def change(test, fd, model, span):
    offset = test.random.randrange(span)
    model += bytes(max(0, offset - len(model)))
    if test.random.random() < 0.5:
        os.ftruncate(fd, offset)
        del model[offset:]
        return
    data = bytes([test.random.randrange(1, 256)]) * test.random.randrange(1, 3000)
    os.pwrite(fd, data, offset)
    os.close(os.dup(fd))
    model[offset:offset + len(data)] = data


def read_in_turns(test, volume, span, changes, has_others=False):
    mounts, fds = open_on_mounts(volume, 3)
    for mount in mounts if has_others else ():
        start(volume, RANDOM_READER, mount.path / "f", span)
    model, wrong = bytearray(), []
    with low_priority():
        for number in range(changes):
            change(test, test.random.choice(fds), model, span)
            if test.random.random() < 0.1:
                time.sleep(test.random.random() * 0.05)
            for fd in test.random.sample(fds, test.random.randint(1, 3)):
                data = os.pread(fd, 2 * span, 0)
                if data != model:
                    wrong.append(f"change {number}: {len(data)} bytes of {len(model)}")
    test.equal(wrong, [], f"wrong reads after {changes} changes")


def changes_of(test):
    return test.number(CHANGES, SOAK_CHANGES)


def a_read_after_a_change_shows_it(test, volume):
    read_in_turns(test, volume, 20000, changes_of(test))


def it_does_so_beside_readers_beyond_the_end(test, volume):
    read_in_turns(test, volume, 60000, changes_of(test), has_others=True)


def a_read_of_several_requests_ends_with_the_file(test, volume):
    read_in_turns(test, volume, 4 << 20, changes_of(test) // 10)


def a_reader_of_a_rotating_log_gets_no_zeros(test, volume):
    (writer, _), (_, fd) = open_on_mounts(volume, 2)
    process = start(volume, ROTATING_WRITER, writer.path / "f")
    sizes, zeros, changes, has_shrunk = [0], 0, changes_of(test), False
    with low_priority():
        while len(sizes) < changes and process.poll() is None:
            data = os.pread(fd, 1 << 20, 0)
            zeros += has_shrunk and b"\0" in data    # the first time, nothing warns the mount
            has_shrunk |= len(data) < sizes[-1]
            if len(data) != sizes[-1]:
                sizes.append(len(data))
    test.equal(process.poll(), None, "the writer runs")
    if test.rounds == "soak":
        test.equal(zeros, 0, f"reads with zeros, beside {len(sizes)} changes")
    else:
        test.expected_failure(zeros, "a read that runs while another mount shortens the file can "
                                     "end in zeros: docs/reference/caching.md")


def readers_under_shared_locks_get_no_zeros(test, volume):
    (_, reader), (fd, _) = open_on_mounts(volume, 2)
    with low_priority():
        readers = [start(volume, LOCKING_READER, reader.path / "f") for _ in range(3)]
    for _ in range(changes_of(test)):
        fcntl.flock(fd, fcntl.LOCK_EX)
        os.ftruncate(fd, 0)
        os.pwrite(fd, b"x" * test.random.choice([18, 3000, 5000, 70000, 300000]), 0)
        fcntl.flock(fd, fcntl.LOCK_UN)
    test.equal([one.poll() for one in readers], [None] * 3, "no reader has seen zeros")


if __name__ == "__main__":
    support.main([a_read_after_a_change_shows_it, it_does_so_beside_readers_beyond_the_end,
                  a_read_of_several_requests_ends_with_the_file,
                  a_reader_of_a_rotating_log_gets_no_zeros,
                  readers_under_shared_locks_get_no_zeros], __doc__)
