#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A guest that has gone on without a frozen disk is not stopped again by self-heal."""
import functools
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing
import loop_mount
import power
import steady

SWEEPS_S = 12


@functools.cache
def disks_of(clinic):
    return [power.Disk(server, 320) for server in clinic.pool.servers]


def a_guest_goes_on_during_a_freeze(test, clinic):
    disks = disks_of(clinic)
    bricks = clinic.create("v", "replica 3", None, [disk.brick("b") for disk in disks]).bricks
    clinic.await_healthy()
    mount = clinic.pool.mount("v")
    with steady.running(steady.commits(mount.dir + "/image")) as done:
        test.await_true(lambda: done[0] > 5, "the guest runs")
        with loop_mount.frozen(disks[2].dir):
            test.await_true(lambda: b"is far behind" in healing.read(mount.log), "it is left out")
            time.sleep(SWEEPS_S)
            wanted = done[0] + 20
            test.await_true(lambda: done[0] > wanted, "the guest goes on")
    clinic.await_healthy()
    test.equal({healing.read(brick.dir + "/image") for brick in bricks},
               {healing.read(mount.dir + "/image")}, "the copies")
    clinic.delete("v", mount)


def a_slow_brick_that_quorum_needs_stays(test, clinic):
    """Two bricks have replied, but one of them is gone by the time that the third is late."""
    disks = disks_of(clinic)
    bricks = clinic.create("w", "replica 3", None, [disk.brick("w") for disk in disks]).bricks
    clinic.await_healthy()
    mount = clinic.pool.mount("w")
    with steady.running(steady.commits(mount.dir + "/image")) as done:
        test.await_true(lambda: done[0] > 5, "the guest runs")
        with loop_mount.frozen(disks[2].dir):
            time.sleep(2)
            bricks[1].kill()
            time.sleep(5)
            test.check(b"is far behind" not in healing.read(mount.log), "it is awaited")
        wanted = done[0] + 20
        test.await_true(lambda: done[0] > wanted, "the guest goes on")
    clinic.delete("w", mount)


CASES = [a_guest_goes_on_during_a_freeze, a_slow_brick_that_quorum_needs_stays]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases(CASES), __doc__, clinics.add_arguments)
