#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount process dies while one of its threads waits in the kernel for a page that an unanswered
read has locked. The process must end, and the mount's users must get errors."""
import contextlib
import ctypes
import errno
import fcntl
import glob
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor, wait

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import volfiles

LIMIT_S = 20
MNT_FORCE, MNT_DETACH = 1, 2
SLOW_READS = ("V-slow", "debug/delay-gen",
              {"delay-percentage": "100%", "delay-duration": "60000000", "enable": "READ"})


def read(path):
    with contextlib.suppress(OSError), open(path, encoding="ascii") as file:
        return file.read()
    return ""


def is_invalidating(mount):
    return any("(forget) D" in read(path) for path in glob.glob(f"/proc/{mount.pid}/task/*/stat"))


def guards():
    return [path for path in glob.glob("/proc/[0-9]*/cmdline") if "fuse-guard" in read(path)]


def start_mount(test, brick):
    rows = volfiles.client_rows("plain", harness.ADDRESS, brick.port, brick.subvolume)
    rows.insert(1, SLOW_READS)
    return test.mount("ours", volfile=volfiles.rendered(rows, {}))


def users_get_errors(test, brick, number):
    mount, other = start_mount(test, brick), start_mount(test, brick)
    fd = os.open(mount.dir + "/file", os.O_RDWR)
    with ThreadPoolExecutor() as threads:
        calls = [threads.submit(os.pread, fd, 1, 0)]

        def lock_until_stuck():
            """A lock that is granted after another mount's write drops the file's pages."""
            while not calls[0].done():
                writer = os.open(other.dir + "/file", os.O_WRONLY | os.O_SYNC)
                os.write(writer, b"new")
                os.close(writer)
                fcntl.lockf(fd, fcntl.LOCK_EX)
                fcntl.lockf(fd, fcntl.LOCK_UN)

        calls.append(threads.submit(lock_until_stuck))
        test.await_true(lambda: is_invalidating(mount), "a thread waits", LIMIT_S)
        mount.expected = {-number}
        mount.signal(number)
        test.check(not wait(calls, LIMIT_S).not_done, "the calls return")
        # After a failure this ends the hang. A child process would hang in closing the file.
        ctypes.CDLL(None).umount2(mount.dir.encode(), MNT_FORCE | MNT_DETACH)
    test.check(calls[0].exception().errno in (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO),
               "the read fails")
    with contextlib.suppress(OSError):
        os.close(fd)
    mount.await_end()
    other.umount()
    test.await_true(lambda: not guards(), "no process is left", LIMIT_S)


def story(test):
    brick = test.brick("ours")
    with test.step("a clean end leaves no process", limit=60):
        mount = start_mount(test, brick)
        harness.write_text(mount.dir + "/file", "text")
        test.equal(len(guards()), 1, "guards of a running mount")
        mount.umount()
        test.equal(guards(), [], "guards after its end")
    for number in signal.SIGKILL, signal.SIGABRT, signal.SIGSEGV:
        with test.step(f"users get errors after {number.name}", limit=120):
            users_get_errors(test, brick, number)


if __name__ == "__main__":
    harness.main(story, __doc__)
