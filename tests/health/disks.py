#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks that were repaired, moved, filled or frozen: the pool recovers, or says what to do."""
import errno
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
from healing import MIB, read, write

DISPERSED = "disperse 3 redundancy 1"


def loop_brick(clinic, index, kind, mib):
    disk, = clinic.pool.new_bricks(1, [clinic.pool[index]])
    os.mkdir(disk.dir)
    clinic.test.run(["sh", "-ec", f"truncate -s {mib}M $0.img; mkfs.{kind} -q $0.img; "
                     "mount -o loop $0.img $0", disk.dir])
    return cluster.Brick(disk.server, disk.dir + "/brick")


def a_stray_link_does_not_stop_heal(test, clinic):
    for layout in "replica 3", DISPERSED:
        brick = clinic.create("v", layout).bricks[0]
        mount = clinic.pool.mount("v")
        for name in "deleted", "kept":
            write(f"{mount.dir}/{name}", b"data")
        clinic.await_healthy()
        clinic.here.gluster("volume", "reset-brick", "v", brick.name, "start")
        os.unlink(mount.dir + "/deleted")
        os.link(brick.dir + "/deleted", brick.dir + ".stray")
        clinic.here.gluster("volume", "reset-brick", "v", brick.name, brick.name, "commit", "force")
        test.await_true(lambda: not os.path.exists(brick.dir + "/deleted"), "the name is removed")
        clinic.await_report(lambda r: r["status"] == "healthy"
                            and r["volumes"][0]["redundancy"] == 1, "the brick counts again")
        test.equal(read(mount.dir + "/kept"), b"data", "the other file")
        clinic.delete("v", mount)


def a_failed_fallocate_takes_no_hidden_space(test, clinic):
    for layout, kind, disks_mib, flags in (
            (DISPERSED, "ext4", (64, 64, 700), ["-l", "1G"]),
            ("replica 3", "ext4", (64, 64, 64), ["-l", "1G", "--keep-size"]),
            ("distribute 1", "xfs", (10240,), ["-l", "20G"])):
        bricks = [loop_brick(clinic, index, kind, mib) for index, mib in enumerate(disks_mib)]
        clinic.create("v", layout, bricks=bricks)
        mount = clinic.pool.mount("v")
        write(mount.dir + "/file", b"data")
        result = test.run(["fallocate", *flags, mount.dir + "/file"], ok=(1,))
        test.check(os.strerror(errno.ENOSPC) in result.text, result.text)
        test.equal([os.stat(brick.dir + "/file").st_blocks * 512 // MIB for brick in bricks],
                   [0] * len(bricks), f"MiB that the file has on {layout}")
        test.equal(read(mount.dir + "/file"), b"data", "its contents")
        clinic.await_healthy()
        clinic.delete("v", mount)


def a_dispersed_volume_with_checksums_is_moved(test, clinic):
    bricks, gluster = clinic.create("v", DISPERSED).bricks, clinic.here.gluster
    gluster("volume", "bitrot", "v", "enable")
    mount = clinic.pool.mount("v")
    write(mount.dir + "/file", b"data")
    mount.umount()
    gluster("volume", "stop", "v")
    for brick in bricks:
        test.run(["sh", "-ec", "mv $0 $0.old; cp -a $0.old $0", brick.dir])
    for words, advice in ((["start", "v"], "accept-brick"),
                          (["heal", "v", "accept-brick", bricks[0].name], "bitrot v disable")):
        text = clinic.here.try_gluster("volume", *words).text
        test.check(advice in text, text)
    gluster("volume", "bitrot", "v", "disable")
    for brick in bricks:
        gluster("volume", "heal", "v", "accept-brick", brick.name)
    gluster("volume", "start", "v")
    gluster("volume", "bitrot", "v", "enable")
    clinic.await_healthy()
    mount = clinic.pool.mount("v")
    test.equal(read(mount.dir + "/file"), b"data", "the file")
    clinic.delete("v", mount)


CASES = [a_stray_link_does_not_stop_heal, a_failed_fallocate_takes_no_hidden_space,
         a_dispersed_volume_with_checksums_is_moved]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases(CASES), __doc__, clinics.add_arguments)
