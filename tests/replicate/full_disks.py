#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One full brick causes no error. When all are full, writes fail with ENOSPC, synced data stays
intact and deleting works."""
import concurrent.futures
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


def a_second_brick_fails(volume, disk):
    """The full brick cannot create what it has missed. ESTALE would say that it was deleted."""
    test, root = volume.test, volume.dir
    with volume.outage(0):
        os.mkdir(root + "/missed")
        write_synced(root + "/missed/file", b"data")
        disk.fill()
    fd = os.open(root + "/missed/file", os.O_RDWR | os.O_SYNC)
    with volume.outage(1), concurrent.futures.ThreadPoolExecutor(4) as threads:
        errors = threads.map(lambda call: harness.errno_of(*call), [
            (os.pwrite, fd, b"more", 0), (os.fchmod, fd, 0o600), (os.mkdir, root + "/missed/new"),
            (os.rename, root + "/old", root + "/missed/old")])
        test.equal(list(errors), [errno.ENOTCONN] * 4, "the errors of changes")
    os.close(fd)
    disk.empty()
    test.equal(healing.read(root + "/missed/file"), b"data", "the file after the outage")
    volume.command("heal")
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
    with test.step("a second brick fails", LIMIT_S):
        a_second_brick_fails(volume, all_disks[0])
    for count in (2, 3):
        with test.step(f"{count} bricks are full", LIMIT_S):
            bricks_are_full(volume, all_disks[:count], data)


if __name__ == "__main__":
    harness.main(run, __doc__, lambda parser: parser.add_argument("--volume", default="replica 3"))
