#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Work that need not wait for a disk one request at a time does not. The first brick's disk has
latency, and counts its flushes and overlapping reads."""
import contextlib
import os
import random
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import disk_latency
import harness
import healing
from healing import MIB

FILE_MIB, CHANGES, LATENCY_MS = 64, 256, 20
AS_MEMBER = ["setpriv", "--reuid=1500", "--regid=1500", "--groups=1600"]


def new_volume(pool, folder, name, volume_type):
    volume = healing.Replicas(pool, name, volume_type, {"cluster.sideline": "off"}
                              if "replica" in volume_type else {},
                              bricks=[cluster.Brick(pool[0], f"{folder}/{name}"),
                                      *pool.new_bricks(2)])
    healing.write(volume.dir + "/file", os.urandom(FILE_MIB * MIB))
    os.chown(volume.dir + "/file", 0, 1600)
    os.chmod(volume.dir + "/file", 0o660)
    pool.test.run(["sync", "-d", volume.dir + "/file"])
    return volume


def overwrites_share_the_syncs_of_the_undo_log(test, volume, disks):
    with disks.latency(LATENCY_MS) as counters:
        test.run([*AS_MEMBER, "fio", "--name=j", "--filename=file", "--rw=randwrite", "--direct=1",
                  "--ioengine=libaio", "--iodepth=16", f"--number_ios={CHANGES}", "--end_fsync=1"],
                 cwd=volume.dir, limit=120)
        test.check(0 < counters.flushes < CHANGES / 2, f"{counters.flushes} flushes")


def a_heal_reads_scattered_changes_together(test, volume, disks, folder):
    """The slow brick is a source of the dispersed volume, and the sink of the replicas."""
    volume.await_healed()
    volume.command("heal", "disable")
    with volume.outage(0 if "replica" in volume.name else -1):
        with open(volume.dir + "/file", "r+b", buffering=0) as file:
            for offset in random.Random(1).sample(range(0, FILE_MIB * MIB, 128 << 10), CHANGES):
                os.pwrite(file.fileno(), os.urandom(4096), offset)
            os.fsync(file.fileno())
    volume.await_daemon()
    test.run(["sync", "-f", folder])
    disk_latency.drop_pages(folder)
    with disks.latency(LATENCY_MS) as counters:
        volume.command("heal", "enable")
        volume.await_healed()
        test.check(counters.reading_peak > 6, f"{counters.reading_peak} reads at once")
    volume.stop()


def main(test):
    pool = cluster.Cluster(test, 1)
    disks = disk_latency.Disks(test, pool.dir)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(disks.file_system())
        stack.callback(pool[0].kill)
        with test.step("overwrites share the syncs of the undo log", 300):
            dispersed = new_volume(pool, folder, "dispersed", "disperse 3")
            overwrites_share_the_syncs_of_the_undo_log(test, dispersed, disks)
        with test.step("a heal reads scattered changes together", 300):
            a_heal_reads_scattered_changes_together(test, dispersed, disks, folder)
            a_heal_reads_scattered_changes_together(
                test, new_volume(pool, folder, "replica", "replica 3"), disks, folder)


if __name__ == "__main__":
    harness.main(main, __doc__)
