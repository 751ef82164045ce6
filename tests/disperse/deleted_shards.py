#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A deleted, sharded file keeps its blocks for as long as any mount has it open."""
import os
import time

import support
from support import LIMIT_S, MIB

import cluster  # isort: skip
import harness
import healing


def blocks(volume):
    return [name for name in os.listdir(volume.bricks[0].dir + "/.shard") if name[0] != "."]


def await_sweep(volume, mount):
    """Until that mount has examined every deleted file. Each deletion starts such a pass, and the
    first pass is over when the second has freed a block."""
    for _ in range(2):
        before = set(blocks(volume))
        healing.write(mount + "/probe", b"p" * (4 * MIB + 1))
        os.unlink(mount + "/probe")
        volume.await_true(lambda: set(blocks(volume)) <= before, "a closed file is freed")


def check_survives(volume, meanwhile):
    data = volume.test.random.randbytes(5 * MIB)
    healing.write(volume.dir + "/file", data)
    volume.await_healed()
    with open(volume.dir + "/file", "r+b", buffering=0) as file:
        meanwhile(file, data)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        volume.test.equal(len(blocks(volume)), 1, "blocks of the open file")
        volume.test.check(os.pread(file.fileno(), 6 * MIB, 0) == data, "its data")
    volume.await_true(lambda: not blocks(volume), "the block is freed after the close")


def run(test):
    def write_while_deleted(file, data):
        for step in range(60):
            os.pwrite(file.fileno(), data[:4096], 0)
            os.fsync(file.fileno())
            if step == 1:
                os.unlink(other + "/file")
            time.sleep(0.05)

    def delete_in_an_outage(file, data):
        os.pwrite(file.fileno(), data[:4096], 0)
        os.fsync(file.fileno())
        volume.bricks[2].server.kill()
        os.unlink(other + "/file")
        volume.bricks[2].server.start()
        volume.await_clients()
        await_sweep(volume, other)

    volume = support.Dispersed(cluster.Cluster(test), "v", 2, 1,
                               {"features.shard": "on", "features.shard-block-size": "4MB"})
    other = volume.mount("ours")
    for case in (write_while_deleted, delete_in_an_outage) * test.number(1, 3):
        with test.step(case.__name__.replace("_", " "), LIMIT_S):
            check_survives(volume, case)


if __name__ == "__main__":
    harness.main(run, __doc__)
