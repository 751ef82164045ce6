#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A write after a snapshot waits for the clone of one region of a large file, not of all of it, and
the snapshot still shows one instant."""
import fcntl
import glob
import os
import signal
import subprocess

import support

import cluster
import harness

REGION, PAGE = 64 << 20, 4096


def lock_of(path):
    """While the brick copies an inode, changes to those with the same number wait."""
    return os.getxattr(path, "trusted.gfid")[15]


def places(regions):
    """Region 3 is a hole, and the last one is short."""
    return [region * REGION for region in range(regions) if region != 3]


def write_at(path, offsets, text):
    with open(path, "r+b", 0) as file:
        for offset in offsets:
            os.pwrite(file.fileno(), text + str(offset).encode(), offset)


def contents(path, regions):
    with open(path, "rb", 0) as file:
        status = os.fstat(file.fileno())
        return status.st_size, status.st_mtime_ns, [os.pread(file.fileno(), PAGE, region * REGION)
                                                    for region in range(regions + 1)]


def copies(brick):
    return glob.glob(f"{os.path.dirname(brick.dir)}/{support.STORE}/*")


def cloned_regions(brick, original, regions):
    gfid = os.getxattr(original, "trusted.gfid").hex()
    name = "-".join([gfid[:8], gfid[8:12], gfid[12:16], gfid[16:20], gfid[20:]])
    path = f"{copies(brick)[0]}/brick/.glusterfs/{gfid[:2]}/{gfid[2:4]}/{name}"
    return [region for region, page in enumerate(contents(path, regions)[2]) if any(page)]


def make_obstacle(mount, brick, names):
    """A file in the root, which the walk copies before it enters any directory."""
    taken = {lock_of(f"{brick.dir}/{name}") for name in ["", "images", *names]}
    while True:
        os.mknod(mount.dir + "/obstacle")
        if lock_of(brick.dir + "/obstacle") not in taken:
            return brick.dir + "/obstacle"
        os.unlink(mount.dir + "/obstacle")


def check_size(test, site, regions, disk=None):
    """disk: one without reflinks, for a full copy."""
    volume = f"v{regions}"
    brick, = site.volume(volume, "distribute 1", disks=disk and [disk]).bricks
    mount = site.mount(volume)
    names = ["images/" + name for name in ("written", "grown", "cut", "removed", "allocated",
                                           "punched", "untouched")]
    paths = [f"{mount.dir}/{name}" for name in names]
    written, grown, cut, removed, allocated, punched, _ = paths
    os.mkdir(mount.dir + "/images")
    for path in paths:
        os.mknod(path)
        write_at(path, places(regions), b"old")
    expected, pids = [contents(path, regions) for path in paths], brick.pids()
    with open(make_obstacle(mount, brick, names), "rb") as obstacle:
        fcntl.fcntl(obstacle, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        command = subprocess.Popen([*site.here.prefix, cluster.program("ours", "gluster"),
                                    "snapshot", "create", volume, volume, "no-timestamp",
                                    *(["force"] if disk else [])])
        test.await_true(lambda: fcntl.fcntl(obstacle, fcntl.F_GETLEASE) != fcntl.F_WRLCK and
                        "basis" in site.records(volume)[0], "the copy stalls")
        write_at(written, [2 * REGION, 3 * REGION], b"new")
        test.equal(cloned_regions(brick, f"{brick.dir}/{names[0]}", regions), [0, 2],
                   "the regions that two writes have waited for")
        write_at(grown, [regions * REGION], b"new")
        os.truncate(cut, REGION + 1)
        os.unlink(removed)
        test.run(["fallocate", f"--offset={regions * REGION}", f"--length={PAGE}", allocated])
        for region, mode in (1, "--punch-hole"), (2, "--zero-range"):
            test.run(["fallocate", mode, f"--offset={region * REGION}", f"--length={PAGE}",
                      punched])
        test.equal(brick.pids(), pids, "the brick's process")
        brick.kill()
        test.await_true(lambda: not harness.errno_of(os.chmod, written, 0o600), "it serves again")
        write_at(written, [REGION, 2 * REGION], b"newer")
    test.equal(command.wait(), 0, "the snapshot")
    snapshot = site.open(volume, volume)
    for name, before in zip(names, expected):
        test.check(contents(f"{snapshot.dir}/{name}", regions) == before, f"the old {name}")
    snapshot.umount()
    mount.umount()
    site.snapshot("delete", volume)
    test.await_true(lambda: not copies(brick), "its copy is deleted")


def main(test):
    signal.signal(signal.SIGIO, lambda *_: None)    # the kernel asks for the lease
    site = support.Site(test, 1, mib=512)
    for regions in 6, 60:
        with test.step(f"{regions} regions", 600):
            check_size(test, site, regions)
    with test.step("a full copy on ext4", 600):
        check_size(test, site, 7, support.OtherDisk(site.here, "ext4"))


if __name__ == "__main__":
    harness.main(main, __doc__)
