#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks that are mounted again on a kernel that reuses mount IDs, and ext4 without a journal."""
import errno
import os
import pathlib
import struct
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic
import cluster
import harness
import selection

APPEND_BEGUN, APPEND_SLOT_BYTES = 1, 64
# XFS and ext4 are recognized through sysfs, all others as btrfs is.
FILE_SYSTEMS = "xfs", "ext4", "btrfs"


class Disk:
    def __init__(self, server, name, mkfs):
        self.test, self.dir = server.test, f"{server.dir}/{name}"
        self.image = self.test.fresh_dir("image") + "/image"
        self.test.run(["mount", "-t", "tmpfs", "-o", "size=324m", "image",
                       os.path.dirname(self.image)])
        with open(self.image, "wb") as image:
            image.truncate(320 << 20)
        self.test.run([*mkfs.split(), "-q", self.image])
        self.test.run(["mount", "--mkdir", "-o", "loop", self.image, self.dir])
        self.brick = cluster.Brick(server, self.dir + "/brick")

    def mount_again(self):
        cluster.unmount_disk(self.test, self.dir)
        self.test.run(["mount", "-o", "loop", self.image, self.dir])


def restart(server, mounts, meanwhile=lambda: None):
    server.kill()
    meanwhile()
    server.start()
    for mount in mounts:
        server.test.await_true(lambda mount=mount: not harness.errno_of(os.statvfs, mount.dir),
                               "the brick is back")


def fsync_fails_only_after_a_new_mount(test, site):
    disks = [Disk(site.here, kind, "mkfs." + kind) for kind in FILE_SYSTEMS]
    for kind, disk in zip(FILE_SYSTEMS, disks):
        site.create(kind, "distribute 1", {"performance.write-behind": "off"}, [disk.brick])
    mounts = [site.pool.mount(kind) for kind in FILE_SYSTEMS]
    fds = [os.open(mount.dir + "/f", os.O_WRONLY | os.O_CREAT) for mount in mounts]
    for what, meanwhile, error in (
            ("a kill", lambda: None, 0),
            ("a new mount", lambda: [disk.mount_again() for disk in disks], errno.EIO),
            ("another kill", lambda: None, 0)):
        for fd in fds:
            os.write(fd, b"data")
        restart(site.here, mounts, meanwhile)
        for kind, fd in zip(FILE_SYSTEMS, fds):
            test.equal(harness.errno_of(os.fsync, fd), error, f"fsync on {kind} after {what}")
    for kind, fd, mount in zip(FILE_SYSTEMS, fds, mounts):
        os.close(fd)
        site.delete(kind, mount)


def a_stale_append_journal_cuts_no_file(test, site):
    """The journal is not synced, so a disk that was shut down may show an append as unfinished."""
    disk = Disk(site.here, "appends", "mkfs.xfs")
    site.create("appends", "distribute 1", bricks=[disk.brick])
    mount, stored = site.pool.mount("appends"), pathlib.Path(disk.brick.dir, "f")

    def plant_append(remounts):
        record = struct.pack("=16s16sQQiI8x", uuid.uuid4().bytes,
                             os.getxattr(stored, "trusted.gfid"), 1, 4, 100, APPEND_BEGUN)
        with open(disk.brick.dir + "/.glusterfs/mortar/appends", "r+b") as journal:
            os.pwrite(journal.fileno(), record, APPEND_SLOT_BYTES)
        if remounts:
            disk.mount_again()

    test.run(["dd", f"of={mount.dir}/f", "conv=fsync"], input=b"one\ntwo\n")
    restart(site.here, [mount], lambda: plant_append(remounts=True))
    test.equal(stored.read_bytes(), b"one\ntwo\n", "after a new mount")
    restart(site.here, [mount], lambda: plant_append(remounts=False))
    test.equal(stored.read_bytes(), b"one\n", "after a kill, the partial append is removed")
    site.delete("appends", mount)


def the_index_is_synced_without_a_journal(test, site):
    disk = Disk(site.here, "plain", "mkfs.ext4 -b 4096 -I 512 -O ^has_journal")
    journalled = Disk(site.here, "journalled", "mkfs.ext4")
    site.create("plain", "replica 3", {"performance.write-behind": "off"},
                [disk.brick, journalled.brick, *site.pool.new_bricks(1)])
    site.see("EXT4_WITHOUT_JOURNAL", "healthy", text=disk.brick.name)
    test.equal(clinic.codes_of(site.reports[-1]).count("EXT4_WITHOUT_JOURNAL"), 1, "findings")
    mount = site.pool.mount("plain")
    test.run(["dd", f"of={mount.dir}/f", "conv=fsync"], input=b"old")
    name = str(uuid.UUID(bytes=os.getxattr(disk.brick.dir + "/f", "trusted.gfid")))
    index = "/brick/.glusterfs/indices/dirty"
    test.await_true(lambda: name not in os.listdir(disk.dir + index), "the file is clean")
    test.run(["sync", "-f", disk.dir])
    fd = os.open(mount.dir + "/f", os.O_WRONLY)

    def is_listed_on_disk():
        """The mark stays while the writes go on."""
        os.pwrite(fd, b"new", 0)
        return name in test.run(["debugfs", "-c", "-R", "ls " + index, disk.image]).text

    # The kernel would write the directory by itself after 30 s.
    test.await_true(is_listed_on_disk, "the disk has the index entry of an overwrite", limit_s=15)
    os.close(fd)
    site.delete("plain", mount)


def story(test):
    site = clinic.Clinic(test, servers=1)
    site.here.glusterd.env = {
        **os.environ, "LD_PRELOAD": test.tool("like-old-kernel.so"),
        "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    clinic.restart_glusterd(site.here)
    site.run_cases([fsync_fails_only_after_a_new_mount, a_stale_append_journal_cuts_no_file,
                    the_index_is_synced_without_a_journal])


if __name__ == "__main__":
    harness.main(story, __doc__, selection.add_argument)
