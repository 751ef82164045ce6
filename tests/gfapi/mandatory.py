#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mandatory locks that our library takes on a genuine brick which enforces them, also after that was
started anew."""
import errno
import fcntl
import os
import sys
from ctypes import byref

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import genuine
import glfs
import harness
import volumes

ADVISORY, MANDATORY = 0, 1


def story(test):
    harness.disown_orphans()        # glusterd takes a zombie for a brick that runs
    with test.step("a volume", limit=180):
        volumes.start(test, "genuine", "test")
        genuine.gluster(test, "volume", "stop", "test")
        genuine.gluster(test, "volume", "set", "test", "locks.mandatory-locking", "optimal")
        genuine.gluster(test, "volume", "start", "test")
        api = glfs.Api(volumes.library("ours"))
        holder = api.creat(api.connect("test", harness.ADDRESS), "file", os.O_RDWR, 0o644)
        others = api.connect("test", harness.ADDRESS)

    def other():
        """Without O_NONBLOCK, and so in a file that had to be opened again, a write waits."""
        return api.open(others, "file", os.O_RDWR | os.O_NONBLOCK)

    def lock(kind, start, mode):
        api.file_lock(holder, fcntl.F_SETLK, byref(glfs.Flock(kind, 0, start, 10, 0)), mode)

    def writes(file):
        return [harness.errno_of(api.pwrite, file, b"x", 1, offset, 0, None, None) for offset in (5, 25)]

    def only_the_first_binds():
        test.equal(writes(holder), [0, 0], "the holder writes")
        api.fsync(holder, None, None)   # delayed writes do not show that it has reconnected
        test.equal(writes(other()), [errno.EAGAIN, 0], "another does so where the lock is advisory")

    with test.step("one lock of each kind", limit=60):
        lock(fcntl.F_WRLCK, 0, MANDATORY)
        lock(fcntl.F_WRLCK, 20, ADVISORY)
        only_the_first_binds()
    with test.step("delayed writes pass the holder's lock", limit=60):
        for _ in range(100):
            api.pwrite(holder, b"x", 1, 5, 0, None, None)
        api.fsync(holder, None, None)
    with test.step("the brick is started anew", limit=180):
        (pid, _), = genuine.brick_pids()
        genuine.kill9(pid)
        harness.wait_for(lambda: genuine.gluster(test, "volume", "start", "test", "force")
                         and genuine.brick_pids(), 60)
        only_the_first_binds()
    with test.step("given back", limit=60):
        lock(fcntl.F_UNLCK, 0, MANDATORY)
        test.equal(writes(other()), [0, 0], "everybody writes")


harness.main(story, __doc__)
