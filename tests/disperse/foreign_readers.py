#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's client reads all of a file that Mortar's has closed without a sync."""
import pathlib

import support
from support import LIMIT_S

import cluster  # isort: skip
import harness


def run(test):
    volume = support.Dispersed(cluster.Cluster(test), "v", 2, 1)
    older = volume.pool.mount("v", "genuine")
    with test.step("write, close and read", LIMIT_S):
        for number in range(test.number(10, 200)):
            data = test.random.randbytes(test.random.randrange(1, 300000))
            pathlib.Path(volume.dir, str(number)).write_bytes(data)
            test.check(pathlib.Path(older.dir, str(number)).read_bytes() == data, "the contents")
    with test.step("truncate, close and read", LIMIT_S):
        for size in range(1000, 1005):
            with open(f"{volume.dir}/sized{size}", "wb") as file:
                file.truncate(size)
            test.equal(len(pathlib.Path(older.dir, f"sized{size}").read_bytes()), size, "the size")


if __name__ == "__main__":
    harness.main(run, __doc__)
