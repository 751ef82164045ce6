#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One full brick causes no error. When all are full, writes fail with ENOSPC, synced data stays
intact and deleting works."""
import errno
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import disks  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

LIMIT_S, MIB = 240, 1 << 20


def write_synced(path, data):
    with open(path, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def one_brick_is_full(volume, disk, data):
    write_synced(volume.dir + "/old", b"old")
    disk.fill()
    for name in ("old", "new", "victim"):
        write_synced(f"{volume.dir}/{name}", data)
    os.mkdir(volume.dir + "/directory")
    other = volume.mount("ours")
    for name in ("old", "new"):
        volume.test.check(healing.read(f"{other}/{name}") == data, f"another mount reads {name}")
    volume.test.check(healing.read(disk.brick.dir + "/old") != data, "the full brick is stale")
    disk.empty()
    volume.check_healed()


def bricks_are_full(volume, full, data):
    test = volume.test
    write_synced(volume.dir + "/victim", data)
    write_synced(volume.dir + "/grows", b"")
    for disk in full:
        disk.fill()
    for name in ("grows", "refused"):
        test.equal(harness.errno_of(write_synced, f"{volume.dir}/{name}", data), errno.ENOSPC,
                   f"the error of writing {name}")
    test.equal(os.statvfs(volume.dir).f_bavail // 256, 0, "free MiB")
    test.check(healing.read(volume.dir + "/new") == data, "synced data is intact")
    test.equal(harness.errno_of(os.unlink, volume.dir + "/victim"), 0, "the error of unlink")
    for disk in full:
        disk.empty()
    volume.await_true(lambda: not harness.errno_of(write_synced, volume.dir + "/grows", data),
                      "writing works again")
    volume.check_healed()


def run(test):
    data = test.random.randbytes(3 * MIB)
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        all_disks = [disks.Disk(server, 64) for server in pool.servers]
        volume = healing.Replicas(pool, "v", test.args.volume, {"cluster.heal-timeout": "5"},
                                  bricks=[disk.brick for disk in all_disks])
    with test.step("one brick is full", LIMIT_S):
        one_brick_is_full(volume, all_disks[0], data)
    for count in (2, 3):
        with test.step(f"{count} bricks are full", LIMIT_S):
            bricks_are_full(volume, all_disks[:count], data)


if __name__ == "__main__":
    harness.main(run, __doc__, lambda parser: parser.add_argument("--volume", default="replica 3"))
