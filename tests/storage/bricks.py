#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What depends on a brick's file system: SELinux labels, unsafe mount options, failing clones, and
the stored usage of sharded files."""
import errno
import itertools
import os
import struct
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[1:1] = [TESTS + "/quota", TESTS + "/snapshot"]
import quotas
import support
from quotas import MIB

import clinic
import harness
import selection

LABEL, STORED = "security.selinux", "trusted.glusterfs.selinux"
OLD, NEW = b"system_u:object_r:etc_t:s0\0", b"system_u:object_r:tmp_t:s0\0"
FILE_SIZE = "trusted.glusterfs.shard.file-size"


def labels_are_stored_as_glusterfs_does(test, site):
    brick, = site.create("labels", "distribute 1").bricks
    for name in LABEL, STORED:
        harness.write_text(f"{brick.dir}/{name}", "")
        os.setxattr(f"{brick.dir}/{name}", name, OLD)
    mount = site.pool.mount("labels", args=["--selinux"])
    for name in LABEL, STORED:
        path = f"{mount.dir}/{name}"
        test.equal(os.getxattr(path, LABEL), OLD, f"a label that is stored as {name}")
        test.equal(harness.errno_of(os.setxattr, path, LABEL, NEW, os.XATTR_CREATE), errno.EEXIST,
                   "it exists")
        os.setxattr(path, LABEL, NEW, os.XATTR_REPLACE)
        test.equal(os.getxattr(path, LABEL), NEW, "the new label")
        test.equal(os.getxattr(f"{brick.dir}/{name}", STORED), NEW, "on the brick")
        test.equal(os.listxattr(path), [LABEL], "the listing")
        os.removexattr(path, LABEL)
        test.equal(harness.errno_of(os.getxattr, path, LABEL), errno.ENODATA, "it is removed")
    os.setxattr(path, LABEL, NEW)
    test.check(LABEL not in os.listxattr(f"{brick.dir}/{STORED}"), "the server's kernel sees none")
    site.delete("labels", mount)


def labels_are_healed(test, site):
    for layout in "replica 3", "disperse 3":
        volume = layout.split()[0] + "-labels"
        bricks, mount = site.create(volume, layout).bricks, site.pool.mount(volume)
        for name in LABEL, STORED:
            harness.write_text(f"{mount.dir}/{name}", "")
        mount.umount()
        site.await_report(lambda report: report["status"] == "healthy", "all have the files")
        for brick, name in itertools.product(bricks, (LABEL, STORED)):
            os.setxattr(f"{brick.dir}/{name}", name, OLD)
        new, = site.pool.new_bricks(1)
        site.here.gluster("volume", "replace-brick", volume, bricks[0].name, new.name, "commit",
                          "force")
        for path in f"{new.dir}/{LABEL}", f"{new.dir}/{STORED}":
            test.await_true(lambda path=path: not harness.errno_of(os.getxattr, path, STORED),
                            f"{path} gets its label")
        site.delete(volume)


def nobarrier_is_reported(test, site):
    disk = support.OtherDisk(site.here, "ext4", 64)
    test.run(["mount", "-o", "remount,nobarrier", disk.dir])
    site.create("unsafe", "distribute 1", bricks=[disk.brick("b")])
    site.cure(site.see("SYNC_IGNORED", "degraded", text="nobarrier"))
    site.delete("unsafe")


def verify_corrects_sharded_files(test, site):
    for index, layout in enumerate(["distribute 2", "2 x replica 3 arbiter 1",
                                    "disperse 3"][:test.number(1, 3)]):
        volume = quotas.Volume(site.pool, f"q{index}", layout, quotas.SHARDED)
        folder = volume.limited("/d", "1GB")
        for name, size, sectors in ("low", 9 * MIB, 3), ("high", MIB, 99999), ("below", MIB, -9999):
            quotas.write(f"{folder}/{name}", size)
            for path in filter(os.path.exists, (f"{one.dir}/d/{name}" for one in volume.bricks)):
                value = os.getxattr(path, FILE_SIZE)
                os.setxattr(path, FILE_SIZE, value[:16] + struct.pack(">q", sectors) + value[24:])
        volume.mount.umount()
        test.equal(volume.json("verify")["shardedFilesCorrected"], 3, layout + ": corrections")
        test.equal(volume.usage("/d")[0], 11 * MIB, "the usage")
        test.equal(volume.json("verify")["shardedFilesCorrected"], 0, "the second time")
        site.delete(volume.name)


def a_failed_clone_is_reported(test, site):
    site.here.glusterd.env = {
        **os.environ, "LD_PRELOAD": test.tool("failing-clone.so"),
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    clinic.restart_glusterd(site.here)
    site.create("v", "distribute 1", bricks=[support.OtherDisk(site.here, "xfs").brick("b")])
    support.write_synced(site.pool.mount("v").dir + "/f", b"data")
    text = site.here.try_gluster("snapshot", "create", "s", "v", ok=(1,)).text
    test.check("has failed to clone a file" in text, "the message: " + text)


def story(test):
    site = clinic.Clinic(test, servers=1)
    for case in (labels_are_stored_as_glusterfs_does, labels_are_healed, nobarrier_is_reported,
                 verify_corrects_sharded_files, a_failed_clone_is_reported):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=300):
                case(test, site)


if __name__ == "__main__":
    harness.main(story, __doc__, selection.add_argument)
