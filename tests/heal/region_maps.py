#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After a power cut of real disks, the heal of an image reads the same at ten times its size.
`sim-stack regions` has the other faults."""
import contextlib
import hashlib
import mmap
import os
import pathlib
import re
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE + "/../lib", HERE + "/../writes"]
import cluster
import harness
import healing
import power
from fast_paths import MIB, brick_counter

REGION, PAGE, STORED = 64 * MIB, 4096, 4 * MIB
MAP, EPOCH = "trusted.mortar.regions", "/.glusterfs/unlink/mortar-served.regions"


def digest(path, regions):
    with open(path, "rb", 0) as file:
        return [hashlib.sha256(os.pread(file.fileno(), STORED, region * REGION)).hexdigest()
                for region in range(regions)]


def bytes_read(brick):
    pid, = brick.pids()
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text())[1])


class Guest(threading.Thread):
    """Counts in the third region until a request fails."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.fd, self.synced = os.open(path, os.O_RDWR | os.O_DIRECT), 0

    def run(self):
        page = mmap.mmap(-1, PAGE)
        with contextlib.suppress(OSError):
            while True:
                page[:8] = (self.synced + 1).to_bytes(8, "big")
                os.pwrite(self.fd, page, 2 * REGION)
                os.fdatasync(self.fd)
                self.synced += 1
                os.pwrite(self.fd, page, 2 * REGION + self.synced % 1000 * PAGE + PAGE)
        with contextlib.suppress(OSError):
            os.close(self.fd)


def fill(test, volume, regions):
    image = volume.dir + "/image"
    healing.write(image, b"")
    os.truncate(image, regions * REGION)
    volume.await_healed()
    for region in range(regions):
        healing.write(image, test.random.randbytes(STORED), region * REGION)
    volume.await_healed()
    test.equal(brick_counter(test, volume, "region_syncs"), 0, "syncs for writes into holes")
    test.check(MAP not in os.listxattr(volume.bricks[0].dir + "/image"), "no map on a clean file")


def check_stamps_rise_in_place(test, brick):
    """A new inode would cost the guest's disk two journal commits. One may be due."""
    path, versions = brick.dir + "/.glusterfs/mortar/standing", {}

    def has_risen():
        with open(path, "rb") as file:
            contents = file.read()
        versions[contents] = contents[:16]     # the file's identity
        return len(versions) > 4

    test.await_true(has_risen, "the standing changes")
    test.check(len(set(versions.values())) < 4, "most versions share an inode")


def check_size(test, pool, disks, regions):
    name = f"v{regions}"
    volume = healing.Replicas(pool, name, "replica 3", {"performance.strict-o-direct": "on"},
                              bricks=[disk.brick(name) for disk in disks])
    volume.command("bitrot", "disable")     # after the cut, each brick would check the whole image
    fill(test, volume, regions)
    volume.stop()   # the bricks forget which regions were busy
    volume.command("start")
    volume.mounts = []
    image = volume.mount("ours") + "/image"
    guest = Guest(image)
    guest.start()
    test.await_true(lambda: guest.synced > 20, "the guest runs")
    test.equal(brick_counter(test, volume, "region_syncs"), 1, "syncs for one cold region")
    test.check(MAP in os.listxattr(volume.bricks[0].dir + "/image"), "the brick has a map")
    test.check(MAP not in os.listxattr(image), "clients do not see it")
    check_stamps_rise_in_place(test, volume.bricks[0])
    power.cut(disks)
    volume.mounts[0].kill9()
    guest.join()
    test.run(["umount", "-l", volume.mounts.pop().dir])
    power.restore(disks)
    volume.await_daemon()
    volume.command("heal")
    volume.await_healed()
    read = max(map(bytes_read, volume.bricks))
    test.check(read < 3 * STORED, f"a brick has read {read} bytes of {regions * STORED}")
    copies = [brick.dir + "/image" for brick in volume.bricks]
    test.check(len({tuple(digest(path, regions)) for path in copies}) == 1, "equal replicas")
    with open(copies[0], "rb", 0) as file:
        counter = int.from_bytes(os.pread(file.fileno(), 8, 2 * REGION), "big")
    test.check(counter - guest.synced in (0, 1), f"{counter} is stored, {guest.synced} was synced")
    volume.command("stop")
    return volume.bricks[0]


def glusterfs_ends_the_epoch(test, pool, brick):
    test.require(os.path.islink(brick.dir + EPOCH), "the brick has an epoch")
    pool.restart_as("genuine")
    os.removexattr(brick.dir, "trusted.glusterfs.volume-id")
    pool[0].gluster("volume", "create", "theirs", brick.name, "force")
    pool[0].gluster("volume", "start", "theirs")
    pool[0].gluster("volume", "stop", "theirs")
    test.check(not os.path.lexists(brick.dir + EPOCH), "GlusterFS has removed it")


def main(test):
    pool = cluster.Cluster(test)
    disks = [power.Disk(server, 512) for server in pool.servers]
    for regions in 4, 40:
        with test.step(f"{regions} regions", 600):
            brick = check_size(test, pool, disks, regions)
    with test.step("GlusterFS serves the brick", 600):
        glusterfs_ends_the_epoch(test, pool, brick)


if __name__ == "__main__":
    harness.main(main, __doc__)
