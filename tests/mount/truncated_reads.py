#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Cached reads of a file that another process keeps truncating and filling never return zeros."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

PAGE = 4096


def reopen(path, data):
    with open(path, "wb", buffering=0) as file:
        file.write(data)


def shorten(path, data):
    """At a page boundary: within a page, ext4 too can show the zeros that Linux puts there."""
    with open(path, "r+b", buffering=0) as file:
        file.truncate(PAGE)
        file.write(data)


def rotate(path, data):
    os.truncate(path, 0)
    with open(path, "ab", buffering=0) as file:
        file.write(data[:100])
        file.write(data)


def race(test, path, change, changes):
    """The writer has a low priority, so that it is often late to finish its truncation."""
    reopen(path, b"x" * 2 * PAGE)
    if not (writer := os.fork()):
        os.nice(8)
        for _ in range(changes):
            change(path, b"x" * test.random.randrange(PAGE, 20 * PAGE))
        os._exit(0)
    reads, wrong = 0, []
    while not (ended := os.waitpid(writer, os.WNOHANG))[0]:
        with open(path, "rb", buffering=0) as file:
            for _ in range(4):
                reads += 1
                if 0 in (data := os.pread(file.fileno(), 32 * PAGE, 0)):
                    wrong.append((data.index(0), data.rindex(0) + 1, len(data)))
    test.equal(ended[1], 0, "the writer's status")
    test.check(not wrong, f"{len(wrong)} of {reads} reads have zeros (from, to, size): {wrong[:5]}")


def main(test):
    pool, volume = cluster.from_arguments(test)
    mount = pool.mount(volume.name)
    for change in (reopen, shorten, rotate):
        with test.step(change.__name__, 900):
            race(test, f"{mount.dir}/{change.__name__}", change, test.number(300, 3000))


harness.main(main, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3"))
