#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount that has listed many files gets no recalls for new ones until it has seen them."""
import os

import support

LISTED = 5000       # they take 2% of the buckets
CREATED = 600


def sizes(directory):
    return [entry.stat().st_size for entry in os.scandir(directory)]


def append(directory):
    for number in range(CREATED):
        with open(directory / str(number), "ab") as file:
            file.write(b"x")


def only_those_who_know_a_file_get_its_recalls(test, volume):
    writer, reader = volume.mount(), volume.mount()
    (writer.path / "old").mkdir()
    (writer.path / "private/new").mkdir(parents=True)
    for number in range(LISTED):
        os.mknod(writer.path / "old" / str(number))
    test.equal(len(sizes(reader.path / "old")), LISTED, "the listing")

    def recalls_of(work):
        before = support.counter(reader, "cache-recalls")
        work(writer.path / "private/new")
        return support.counter(reader, "cache-recalls") - before

    # The directory itself may share a bucket with a listed file.
    test.await_true(lambda: recalls_of(os.utime) == 0, "the reader has no lease on the directory")
    test.equal(recalls_of(append), 0, f"recalls for {CREATED} new files")
    test.equal(sizes(reader.path / "private/new"), [1] * CREATED, "the reader finds them")
    append(writer.path / "private/new")
    test.equal(sizes(reader.path / "private/new"), [2] * CREATED, "and sees their next change")


if __name__ == "__main__":
    support.main([only_those_who_know_a_file_get_its_recalls], __doc__)
