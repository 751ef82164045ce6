#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With FUSE over io_uring, waiting requests never use up the entries of their CPU's queue."""
import concurrent.futures
import itertools
import os
import signal

import workers
import harness

URING = "/sys/module/fuse/parameters/enable_uring"
WAITERS = 24    # a queue starts with at most 8 entries


def every_request_reaches_the_mount(test, volume):
    if not os.path.exists(URING):
        test.skip("this kernel has no FUSE over io_uring")
        return
    with open(URING, encoding="ascii") as state:
        before = state.read()
    harness.write_text(URING, "Y")
    try:
        plain, mount = volume.mount(), volume.mount(args=["--fuse-uring"])
    finally:
        harness.write_text(URING, before)
    test.check("transport=dev" in plain.statedump(), "the host's setting alone changes nothing")
    test.require("transport=io_uring" in mount.statedump(), "the mount uses io_uring")
    brick, = volume.server.pids(volume.bricks[0].dir)
    meta, numbers = os.open(mount.path / ".meta", os.O_PATH), itertools.count()

    def look_up(name, dir_fd=None):
        os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
        return os.access(name, os.F_OK, dir_fd=dir_fd)

    def have_arrived():
        """Linux hands over what it has queued only when a request ends. These need no brick, and
        may be queued themselves."""
        probe = threads.submit(look_up, str(next(numbers)), meta)
        return (concurrent.futures.wait([probe], 1).done
                and workers.counter(mount, "requests_running") >= WAITERS)

    with concurrent.futures.ThreadPoolExecutor(2 * WAITERS) as threads:
        os.kill(brick, signal.SIGSTOP)
        try:
            found = threads.map(look_up, [mount.path / str(number) for number in range(WAITERS)])
            test.await_true(have_arrived, "all lookups have arrived", 20)
        finally:
            os.kill(brick, signal.SIGCONT)
        test.check(not any(found), "they end when the brick continues")
    os.close(meta)


workers.main([every_request_reaches_the_mount], __doc__)
