#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Checksums that a crash has left stale fail no read and no move, and still hide no damage."""
import os

import rot
from rot import BLOCK, PAGE, flip, read, write
from two_faults import small_disk

import clinic as clinics
import harness
import power


def stale_volume(clinic, name, layout, damaged=None):
    """All servers have lost power after synced overwrites. One disk has spoiled one of those."""
    disk = small_disk(clinic)
    bricks = [disk.brick(f"{name}{index}") for index in range(3)]
    volume = rot.Volume(clinic, name, layout, bricks=bricks).enable()
    volume.put(file=8 * BLOCK)
    volume.gluster("bitrot", "signing-time", "600")
    clinic.test.run(["sync", "-f", disk.dir])
    data = volume.random.randbytes(8 * BLOCK)
    write(volume.root + "/file", data)
    volume.mount.umount()
    volume.await_true(lambda: not any(
        any(os.getxattr(brick.dir + "/file", "trusted.afr.dirty")) for brick in bricks), "no marks")
    if damaged is not None:
        flip(bricks[damaged].dir + "/file", BLOCK + PAGE)
        write(bricks[damaged].dir + "/file", b"")
    power.cut([disk], [disk])
    return volume, disk, data


def glusterfs_reads(test, volume, data):
    mount = volume.clinic.pool.mount(volume.name, "genuine", args=rot.UNCACHED)
    test.equal(rot.contents_or_errno(mount.dir + "/file"), data, "what GlusterFS's client reads")
    volume.clinic.delete(volume.name, mount)


def glusterfs_reads_past_a_damaged_replica(test, clinic):
    for damaged in range(test.number(check=1, soak=3)):
        volume, disk, data = stale_volume(clinic, f"three{damaged}", "replica 3", damaged)
        power.restore([disk])
        volume.gluster("set", "cluster.read-subvolume-index", str(damaged))
        volume.await_true(lambda: all(brick.pids() for brick in volume.bricks), "the bricks run")
        glusterfs_reads(test, volume, data)


def the_repair_of_a_doubtful_block_is_counted(test, clinic):
    volume, disk, data = stale_volume(clinic, "counted", "replica 3", damaged=1)
    power.restore([disk])
    volume.await_true(lambda: read(volume.bricks[1].dir + "/file") == data, "the copy is repaired")
    volume.await_repaired()
    test.equal(volume.count("epaired blocks"), 1, "repaired blocks")
    clinic.delete("counted")


def glusterfs_reads_the_last_data_brick(test, clinic):
    volume, disk, data = stale_volume(clinic, "judged", "replica 3 arbiter 1")
    disk.remount()
    os.rename(volume.bricks[1].dir, volume.bricks[1].dir + ".away")
    power.restore([disk])
    volume.await_true(lambda: volume.bricks[0].pids() and volume.bricks[2].pids(), "two bricks run")
    volume.await_true(lambda: "BLOCKS_IN_DOUBT" in clinic.here.try_gluster("health", "--json").text,
                      "health reports the doubt")
    glusterfs_reads(test, volume, data)


def a_drain_moves_the_file(test, clinic):
    volume, disk, data = stale_volume(clinic, "drained", "replica 3", damaged=0)
    power.restore([disk])
    volume.await_true(lambda: all(brick.pids() for brick in volume.bricks), "the bricks run")
    new = [disk.brick(f"new{index}") for index in range(3)]
    old = [one.name for one in volume.bricks]
    volume.await_true(lambda: not clinic.here.try_gluster(
        "volume", "add-brick", "drained", *(one.name for one in new), "force").status, "add-brick")
    volume.gluster("remove-brick", *old, "start")
    volume.await_true(lambda: "in progress" not in volume.gluster("remove-brick", *old, "status"),
                      "the drain ends")
    test.check("completed" in volume.gluster("remove-brick", *old, "status"), "it is complete")
    test.equal([read(brick.dir + "/file") for brick in new], [data] * 3, "the new copies")
    clinic.delete("drained")


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 1).run_cases([
        glusterfs_reads_past_a_damaged_replica, glusterfs_reads_the_last_data_brick,
        the_repair_of_a_doubtful_block_is_counted, a_drain_moves_the_file,
    ]), __doc__, clinics.add_arguments)
