#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Locked files migrate with their locks, there and back, and a lock never has two holders."""
import concurrent.futures
import errno
import fcntl
import os
import struct
import threading

import tasks
import cluster
import harness

FLOCK = "hhqqi"


def set_range(fd, kind, start, command=fcntl.F_OFD_SETLK):
    fcntl.fcntl(fd, command, struct.pack(FLOCK, kind, 0, start, 10, 0))


def range_type(fd, start):
    probe = struct.pack(FLOCK, fcntl.F_WRLCK, 0, start, 10, 0)
    return struct.unpack(FLOCK, fcntl.fcntl(fd, fcntl.F_OFD_GETLK, probe))[0]


def count_under_lock(fd, stop):
    """Adds to the number in the file, and returns how often."""
    count = 0
    while not stop.wait(0.01):
        fcntl.flock(fd, fcntl.LOCK_EX)
        os.pwrite(fd, b"%20d" % (int(os.pread(fd, 20, 0)) + 1), 0)
        fcntl.flock(fd, fcntl.LOCK_UN)
        count += 1
    return count


def holders(volume, name):
    return [brick for brick in volume.bricks if "/" + name in tasks.data_files(brick)]


def move(test, pool, volume, name):
    before = holders(volume, name)
    removal = tasks.Task(pool, volume, before).start().wait()
    test.check(not any(map(tasks.data_files, before)), "the locked files have left their bricks")
    return removal


def check_held(test, rival):
    test.equal([range_type(rival, start) for start in (0, 10, 20, 30)],
               [fcntl.F_WRLCK, fcntl.F_RDLCK, fcntl.F_UNLCK, fcntl.F_WRLCK], "the ranges")
    test.equal(harness.errno_of(fcntl.flock, rival, fcntl.LOCK_SH | fcntl.LOCK_NB), errno.EAGAIN,
               "the flock excludes others")


def story(test):
    pool, volume = cluster.from_arguments(test)
    mounts = [pool.mount("v"), pool.mount("v")]
    harness.write_text(mounts[0].dir + "/counter", "%20d" % 0)
    harness.write_text(mounts[0].dir + "/file", "")
    holder, rival, waiter = (os.open(mounts[i].dir + "/file", os.O_RDWR) for i in (0, 1, 1))
    counters = [os.open(mount.dir + "/counter", os.O_RDWR) for mount in mounts]
    set_range(holder, fcntl.F_WRLCK, 0)
    set_range(holder, fcntl.F_RDLCK, 10)
    fcntl.lockf(holder, fcntl.LOCK_EX, 10, 30)
    fcntl.flock(holder, fcntl.LOCK_EX)
    stop = threading.Event()
    threads = concurrent.futures.ThreadPoolExecutor(3)
    waiting = threads.submit(set_range, waiter, fcntl.F_WRLCK, 0, fcntl.F_OFD_SETLKW)
    counts = [threads.submit(count_under_lock, fd, stop) for fd in counters]
    try:
        tasks.add_bricks(pool, volume, len(volume.bricks))
        removal = None
        for number in range(test.number(check=3, soak=9)):
            with test.step(f"move {number + 1}", 2 * tasks.LIMIT_S):
                if removal:
                    removal.run("stop")
                removal = move(test, pool, volume, "file")
                check_held(test, rival)
                os.pwrite(holder, b"%d" % number, 0)
                os.fsync(holder)
                test.equal(tasks.read(holders(volume, "file")[0].dir + "/file"), b"%d" % number,
                           "the holder writes to the new copy")
        removal.commit()
    finally:
        stop.set()
    total = sum(count.result() for count in counts)
    test.equal(int(tasks.read(mounts[0].dir + "/counter")), total, "increments under a lock")
    with test.step("the new bricks restart", tasks.LIMIT_S):
        pool[0].kill()
        pool[0].start()
        harness.wait_for(lambda: not harness.errno_of(range_type, rival, 0), 60)
        check_held(test, rival)
    test.check(not waiting.done(), "the waiter still waits")
    with test.step("the holder closes the file", tasks.LIMIT_S):
        os.close(holder)
        waiting.result()
        fcntl.flock(rival, fcntl.LOCK_EX)
        test.equal([range_type(rival, start) for start in (0, 10, 30)],
                   [fcntl.F_WRLCK, fcntl.F_UNLCK, fcntl.F_UNLCK], "only the waiter has a range")
    for fd in (rival, waiter, *counters):
        os.close(fd)


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "distribute 1"))
