#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Reads of a dispersed file at rest do not each ask for its attributes, and still see changes."""
import os
import re

import support

READS = 200


def await_cached(test, volume, reader):
    def stats_since_last_time():
        profile = volume.server.gluster("volume", "profile", volume.name, "info", "incremental")
        return sum(map(int, re.findall(r"(\d+) +FSTAT$", profile, re.M)))

    def is_cached():
        stats_since_last_time()
        for _ in range(READS):
            os.pread(reader.fileno(), 1, 0)
        return stats_since_last_time() < READS

    test.await_true(is_cached, "reads share their attributes", support.LIMIT_S)


def cached_attributes_follow_changes(test, volume):
    path, other = (volume.mount().path / "f" for _ in range(2))
    volume.server.gluster("volume", "profile", volume.name, "start")
    other.write_bytes(b"first")
    with open(path, "rb", 0) as reader:
        for changed, mode, data, expected in ((other, "r+b", b"F", b"First"),
                                              (other, "ab", b"!", b"First!"),
                                              (other, "wb", b"new", b"new"),
                                              (path, "ab", b"er", b"newer")):
            await_cached(test, volume, reader)
            with open(changed, mode) as writer:
                writer.write(data)
            test.equal(os.fstat(reader.fileno()).st_size, len(expected), "the size")
            test.equal(os.pread(reader.fileno(), 100, 0), expected, "the data")


support.main([cached_attributes_follow_changes], __doc__)
