#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After a failed direct write, Linux truncates the file to the size that it has cached. That must
not take another client's data."""
import errno
import fcntl
import mmap
import os
import pathlib
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

PAGE = 4096


def append(fd):
    os.write(fd, b"y" * PAGE)
    os.fsync(fd)


def a_write_that_never_arrives_takes_nothing(test, path, other, stored):
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    append(other)
    unreadable = mmap.mmap(-1, PAGE, prot=0)
    test.equal(harness.errno_of(os.pwrite, fd, unreadable, 1 << 20), errno.EFAULT, "the write")
    test.equal(stored.stat().st_size, 2 * PAGE, "the size")
    os.close(fd)


def a_descriptor_that_is_made_direct_later_takes_nothing(test, path, other, stored):
    fd = os.open(path, os.O_RDWR)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
    unreadable = mmap.mmap(-1, PAGE, prot=0)
    rounds = test.number(50, 500)
    for _ in range(rounds):
        append(other)
        harness.errno_of(os.pwrite, fd, unreadable, 1 << 30)
    test.equal(stored.stat().st_size, (1 + rounds) * PAGE, "the size")
    os.close(fd)


def a_program_can_truncate_after_a_failed_write(test, path, other, stored):
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    append(other)
    test.equal(harness.errno_of(os.pwrite, fd, mmap.mmap(-1, PAGE), (1 << 20) + 1), errno.EINVAL,
               "the write")
    test.equal(stored.read_bytes(), b"y" * 2 * PAGE, "the contents")
    test.equal(harness.errno_of(os.pwrite, fd, mmap.mmap(-1, PAGE), 1), errno.EINVAL, "another")
    os.ftruncate(fd, 100)
    test.equal(stored.stat().st_size, 100, "the size after the program's truncate")
    os.close(fd)


def failing_rings_take_nothing_from_an_appender(test, path, other, stored):
    """The disk refuses these unaligned writes."""
    count = 1
    for _ in range(test.number(5, 50)):
        with subprocess.Popen(["fio", "--name=ring", "--ioengine=io_uring", "--direct=1",
                               "--rw=write", "--bs=100", "--offset=1g", "--size=1000",
                               "--iodepth=4", "--create_on_open=1", "--fallocate=none",
                               "--continue_on_error=all", "--loops=50", "--filename=" + path],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as fio:
            while fio.poll() is None:
                append(other)
                count += 1
            test.check(b"Invalid argument" in fio.stdout.read(), "the writes fail")
    test.equal(stored.stat().st_size, count * PAGE, "the size")


class ContainedMount(harness.Mount):
    """It cannot see the processes that use it."""

    def spawn(self, argv):
        program, self.program = self.program, "unshare"
        super().spawn(["--pid", "--fork", "--kill-child", program, *argv])
        self.program = program


def a_hidden_caller_takes_nothing(test, path, other, stored):
    fd = os.open(path, os.O_RDWR)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
    unreadable = mmap.mmap(-1, PAGE, prot=0)
    for _ in range(3):
        append(other)
        test.equal(harness.errno_of(os.pwrite, fd, unreadable, 1 << 20), errno.EFAULT, "the write")
    test.equal(stored.stat().st_size, 4 * PAGE, "the size")
    os.ftruncate(fd, 100)
    test.equal(stored.stat().st_size, 100, "the size after the program's truncate")
    os.close(fd)


def a_hidden_caller_takes_nothing_from_an_empty_file(test, path, other, stored):
    """Linux's truncate to 0 looks like the commonest one of programs."""
    fd = os.open(path, os.O_RDWR)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
    append(other)
    test.equal(harness.errno_of(os.pwrite, fd, mmap.mmap(-1, PAGE, prot=0), 1 << 20), errno.EFAULT,
               "the write")
    test.equal(stored.stat().st_size, PAGE, "the size")
    os.close(fd)


def story(test):
    brick = test.brick("ours")
    appending = test.mount("ours", brick, name="appending")
    for name, args in ("default", []), ("uncached", ["--direct-io-mode=disable"]):
        mount = test.mount("ours", brick, name=name, extra_args=args)
        for case in (a_write_that_never_arrives_takes_nothing,
                     a_descriptor_that_is_made_direct_later_takes_nothing,
                     a_program_can_truncate_after_a_failed_write,
                     failing_rings_take_nothing_from_an_appender):
            with test.step(f"{name}: {case.__name__.replace('_', ' ')}", limit=300):
                file = f"{name}-{case.__name__}"
                other = os.open(f"{appending.dir}/{file}", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
                append(other)
                case(test, f"{mount.dir}/{file}", other, pathlib.Path(brick.dir, file))
                os.close(other)
    with test.step("a hidden caller takes nothing", limit=300):
        mount = ContainedMount(test, "ours", brick, name="contained").mount()
        other = os.open(appending.dir + "/hidden", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        append(other)
        a_hidden_caller_takes_nothing(test, mount.dir + "/hidden", other,
                                      pathlib.Path(brick.dir, "hidden"))
        os.close(other)
        other = os.open(appending.dir + "/empty", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        a_hidden_caller_takes_nothing_from_an_empty_file(test, mount.dir + "/empty", other,
                                                         pathlib.Path(brick.dir, "empty"))
        os.close(other)
        mount.umount()


if __name__ == "__main__":
    harness.main(story, __doc__)
