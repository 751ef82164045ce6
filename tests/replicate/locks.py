#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A program keeps its locks and its descriptor while bricks are away and replaced."""
import concurrent.futures
import errno
import fcntl
import os
import struct
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402


def check_held(volume, holder, when):
    test = volume.test
    os.pwrite(holder, when.encode(), 0)
    os.fsync(holder)
    with open(volume.mounts[1].dir + "/file", "r+b") as rival:
        test.equal(rival.read(len(when)), when.encode(), "the holder writes " + when)
        test.equal([harness.errno_of(fcntl.flock, rival, fcntl.LOCK_SH | fcntl.LOCK_NB),
                    harness.errno_of(fcntl.lockf, rival, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, 5),
                    harness.errno_of(fcntl.lockf, rival, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, 6)],
                   [errno.EAGAIN, errno.EAGAIN, 0], "the locks exclude others " + when)


def await_relocked(volume, count):
    def has_done_so():
        return healing.read(volume.mounts[0].log).count(b"has the locks of") >= count

    volume.await_healed()
    volume.await_true(has_done_so, "the brick gets the locks")


def replace(volume, index):
    new, = volume.pool.new_bricks(1)
    volume.command("replace-brick", volume.bricks[index].name, new.name, "commit", "force")
    volume.bricks[index] = new
    volume.await_clients()


def set_lock(file, command, kind):
    fcntl.fcntl(file, command, struct.pack("hhqqi4x", kind, 0, 0, 0, 0))


def a_waiter_does_not_block_the_holder(volume):
    """The holder's wait goes on without the first brick, which the next waiter then finds free."""
    with (open(volume.dir + "/queue", "wb+") as first,
          open(volume.mounts[1].dir + "/queue", "rb+") as second,
          open(volume.dir + "/queue", "rb+") as third):
        threads = concurrent.futures.ThreadPoolExecutor()
        set_lock(first, fcntl.F_OFD_SETLK, fcntl.F_WRLCK)
        with volume.outage(0):
            holding = threads.submit(set_lock, second, fcntl.F_OFD_SETLKW, fcntl.F_WRLCK)
            time.sleep(0.5)
        waiting = threads.submit(set_lock, third, fcntl.F_OFD_SETLKW, fcntl.F_WRLCK)
        time.sleep(1)
        set_lock(first, fcntl.F_OFD_SETLK, fcntl.F_UNLCK)
        (winner,), (loser,) = concurrent.futures.wait([holding, waiting],
                                                      return_when="FIRST_COMPLETED")
        holder = second if winner is holding else third
        winner.result()
        time.sleep(0.5)
        for kind in fcntl.F_WRLCK, fcntl.F_RDLCK:
            set_lock(holder, fcntl.F_OFD_SETLKW, kind)
        volume.test.check(not loser.done(), "the other one still waits")
        set_lock(holder, fcntl.F_OFD_SETLK, fcntl.F_UNLCK)
        loser.result()


def story(test):
    volume = healing.Replicas(cluster.Cluster(test, servers=1), "v", "replica 3")
    volume.mount("ours")
    holder = os.open(volume.dir + "/file", os.O_RDWR | os.O_CREAT)
    with test.step("the locks are taken while a brick is down", healing.LIMIT_S):
        with volume.outage(2):
            fcntl.flock(holder, fcntl.LOCK_EX)
            fcntl.lockf(holder, fcntl.LOCK_EX, 1, 5)
        await_relocked(volume, 1)
    for index in range(3):
        with test.step(f"brick {index} is replaced, then another stops", healing.LIMIT_S):
            replace(volume, index)
            await_relocked(volume, 2 + index)
            with volume.outage((index + 1) % 3):
                check_held(volume, holder, f"with brick {index} replaced")
            volume.await_healed()
    with test.step("the holder closes the file", healing.LIMIT_S):
        os.close(holder)
        with open(volume.mounts[1].dir + "/file", "r+b") as rival:
            fcntl.flock(rival, fcntl.LOCK_EX)
            test.equal(harness.errno_of(fcntl.lockf, rival, fcntl.LOCK_EX | fcntl.LOCK_NB), 0,
                       "no brick keeps a lock")
    with test.step("a waiter does not block the holder", healing.LIMIT_S):
        a_waiter_does_not_block_the_holder(volume)


if __name__ == "__main__":
    harness.main(story, __doc__)
