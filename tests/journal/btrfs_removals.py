#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An fsync on btrfs covers only one inode. Even there, a power cut brings back no file whose blocks
were deleted, or whose removal a reader of the journal has seen."""
import glob
import os
import pathlib
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import clinic as clinics
import cluster
import harness

BLOCK = 4 << 20


class Volume:
    """It has the synced file dir/file, on a disk that commits nothing by itself."""

    def __init__(self, clinic, name, options=None):
        self.clinic, self.test, self.name = clinic, clinic.test, name
        self.image, self.disk = self.test.fresh_dir(name) + "/image", f"{clinic.here.dir}/{name}"
        os.mkdir(self.disk)
        self.test.run(["truncate", "--size=300M", self.image])
        self.test.run(["mkfs.btrfs", "-q", self.image])
        self.test.run(["mount", "-o", "loop,commit=3000", self.image, self.disk])
        self.brick = cluster.Brick(clinic.here, self.disk + "/brick")
        clinic.create(name, "distribute 1", options, [self.brick])
        self.mount = clinic.pool.mount(name)
        os.mkdir(self.mount.dir + "/dir")
        pathlib.Path(self.mount.dir, "dir/file").write_bytes(b"x" * (BLOCK + 9))
        self.test.run(["sync", "-f", self.disk])

    def check_removal_after_a_power_cut(self):
        """A copy of the image has what the file system has sent to its disk."""
        self.test.run(["cp", self.image, self.image + ".cut"])
        self.clinic.delete(self.name, self.mount)
        cluster.unmount_disk(self.test, self.disk)
        self.test.run(["mount", "-o", "loop", self.image + ".cut", self.disk])
        self.test.equal(os.listdir(self.brick.dir + "/dir"), [], "files that are back")
        cluster.unmount_disk(self.test, self.disk)


def a_file_whose_blocks_are_deleted_stays_removed(test, clinic):
    volume = Volume(clinic, "sharded", {"features.shard": "on", "features.shard-block-size": "4MB"})
    os.unlink(volume.mount.dir + "/dir/file")
    test.await_true(lambda: not glob.glob(volume.brick.dir + "/.shard/*") +
                    glob.glob(volume.brick.dir + "/.shard/.remove_me/*"), "the blocks are deleted")
    volume.check_removal_after_a_power_cut()


def a_listed_removal_stays(test, clinic):
    volume, listing = Volume(clinic, "listed"), test.fresh_dir("list") + "/changes"
    backup.glusterfind(clinic.here, "create", "s", "listed")
    test.run(["sync", "-f", volume.disk])
    os.unlink(volume.mount.dir + "/dir/file")
    backup.glusterfind(clinic.here, "pre", "s", "listed", listing)
    test.check("DELETE" in pathlib.Path(listing).read_text(encoding="utf-8"), "it is listed")
    volume.check_removal_after_a_power_cut()


def a_removal_that_cannot_be_synced_is_not_listed(test, clinic):
    volume, listing = Volume(clinic, "unsynced"), test.fresh_dir("list") + "/changes"
    backup.glusterfind(clinic.here, "create", "s", "unsynced")
    os.unlink(volume.mount.dir + "/dir/file")
    journal, = glob.glob(volume.brick.dir + "/.glusterfs/mortar/journal*")
    test.run(["chattr", "+i", journal])  # the commit ends by setting its times
    result = clinic.here.run(["glusterfind", "pre", "s", "unsynced", listing], ok=None)
    test.run(["chattr", "-i", journal])
    test.check(result.status != 0, result.text)
    backup.glusterfind(clinic.here, "pre", "s", "unsynced", listing)
    test.check("DELETE" in pathlib.Path(listing).read_text(encoding="utf-8"), "it is listed later")
    volume.check_removal_after_a_power_cut()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 1).run_cases([
        a_file_whose_blocks_are_deleted_stays_removed, a_listed_removal_stays,
        a_removal_that_cannot_be_synced_is_not_listed]), __doc__, clinics.add_arguments)
