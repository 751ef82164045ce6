#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A replica fails under a running guest, or the guest dies with it. The secondary reads the same at
ten times the image's size."""
import contextlib
import os

from pairs import clinics, harness, two_sites
from renames import await_healed
from unseen_losses import bare_pair

import cluster  # isort: skip

MIB = 1 << 20
REGION, STORED = 64 * MIB, 4 * MIB
OPTIONS = {"features.shard": "on", "features.shard-block-size": "64GB"}


def commit(test, fd, turn):
    os.pwrite(fd, test.random.randbytes(4096), REGION + turn * 4096)
    os.fdatasync(fd)


def evict(path):
    with open(path, "rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def replica_fails(test, pair, fd):
    pair.clinic.here.gluster("volume", "reset-brick", pair.name, pair.bricks[2].name, "start")
    commit(test, fd, 2)
    pair.session.checkpoint()
    pair.clinic.here.gluster("volume", "start", pair.name, "force")
    os.close(fd)


def host_crashes(test, pair, fd):
    """The guest starts again on another host."""
    server, mount = pair.bricks[2].server, pair.guest_mount
    commit(test, fd, 2)
    mount.expected = {-9}
    cluster.kill_mounts([mount.pid])
    server.kill()
    with contextlib.suppress(OSError):
        os.close(fd)
    test.run(["umount", "-l", mount.dir])
    fd = os.open(pair.near + "/image", os.O_RDWR | os.O_DIRECT)
    commit(test, fd, 3)
    pair.session.checkpoint()
    server.start()
    os.close(fd)


def measure(test, clinic, fault, regions):
    pair = bare_pair(clinic, f"{fault.__name__}{regions}", ("replica 3", "distribute 1"),
                     {**OPTIONS, "cluster.post-op-delay-secs": "60"})
    with open(pair.near + "/image", "wb", 0) as image:
        image.truncate(regions * REGION)
        for region in range(regions):
            os.pwrite(image.fileno(), test.random.randbytes(STORED), region * REGION)
        os.fsync(image.fileno())
    pair.session.start().checkpoint()
    pair.remount()
    pair.mounts[0].umount()
    pair.mounts = pair.mounts[1:]
    pair.guest_mount = clinic.pool.mount(pair.name)
    fd = os.open(pair.guest_mount.dir + "/image", os.O_RDWR | os.O_DIRECT)
    for turn in range(2):
        commit(test, fd, turn)
        pair.session.checkpoint()
    copy = pair.far_bricks[0].dir + "/image"
    evict(copy)
    fault(test, pair, fd)
    if fault is replica_fails:
        pair.guest_mount.umount()
    await_healed(pair)
    pair.session.checkpoint()
    read = int(test.run(["fincore", "-bno", "RES", copy]).text)
    test.run(["cmp", "-n", str(2 * REGION), pair.near + "/image", pair.far + "/image"])
    pair.end()
    return read


def check_cost(test, clinic, fault):
    for regions in 3, 30:
        read = measure(test, clinic, fault, regions)
        print(f"# {read} bytes of {regions * STORED}")
        test.check(0 < read < 2 * STORED,
                   f"the secondary has read {read} of {regions * STORED} bytes")


def a_failed_replica_costs_the_changed_ranges(test, clinic):
    check_cost(test, clinic, replica_fails)


def a_crashed_host_costs_the_changed_ranges(test, clinic):
    check_cost(test, clinic, host_crashes)


def story(test):
    two_sites(test).run_cases([a_failed_replica_costs_the_changed_ranges,
                               a_crashed_host_costs_the_changed_ranges])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
