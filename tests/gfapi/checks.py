#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What libgfapi answers, function by function, on a volume that runs.

    checks.py LIBRARY VOLUME HOST MOUNT [--genuine] [--genuine-brick]

Prints the name of each check, and what was wrong. The volume's features.cache-invalidation is on, and it
is mounted on MOUNT, by our glusterfs.
--genuine: GlusterFS's own library, whose known mistakes are not asked for."""
import concurrent.futures
import ctypes
import errno
import os
import re
import stat
import statistics
import sys
import tempfile
import threading
import time
import traceback
from ctypes import byref, c_void_p

import glfs

MIB = 1 << 20
SLOW_S, FINI_S, GROWTH_MAX_KIB = 2, 0.05, 512
INODE_INVALIDATE, UP_SIZE, UP_RENAME = 1, 8, 0x80
SET_MODE_AND_TIMES, SET_TIMES, UTIME_OMIT = 0x62, 0x60, (1 << 30) - 2
SET_SIZE = 8            # of an object
AT_SYMLINK_NOFOLLOW, AT_REMOVEDIR, AT_EMPTY_PATH = 0x100, 0x200, 0x1000
BASIC_STATS = 0x7ff
CHECKS = []


def check(function):
    CHECKS.append((function, True))
    return function


def check_of_ours(function):
    """What the genuine library does otherwise, or not at all."""
    CHECKS.append((function, False))
    return function


def check_on_our_bricks(function):
    """What takes our library, and genuine bricks refuse."""
    return function if "--genuine-brick" in sys.argv else check_of_ours(function)


def equal(got, expected, what=""):
    if got != expected:
        raise AssertionError("%s: got %.200r, expected %.200r" % (what, got, expected))


def fails(number, function, *arguments):
    try:
        got = function(*arguments)
    except OSError as error:
        equal(errno.errorcode.get(error.errno, error.errno), errno.errorcode[number],
              error.filename or "errno")
        return
    raise AssertionError("no failure: %r; expected %s" % (got, errno.errorcode[number]))


class Scene:
    def __init__(self, api, fs, volume, host, mount, is_ours):
        self.api, self.fs, self.volume, self.host, self.mount = api, fs, volume, host, mount
        self.is_ours = is_ours  # what only ours does right is asked of ours only

    def make(self, path, data=b""):
        fd = self.api.creat(self.fs, path, os.O_RDWR | os.O_TRUNC, 0o644)
        if data:
            equal(self.api.put(fd, data), len(data), "write")
        self.api.close(fd)

    def read(self, path):
        fd = self.api.open(self.fs, path, os.O_RDONLY)
        data = self.api.get(fd, MIB)
        self.api.close(fd)
        return data


# ---------------------------------------------------------------- open files

@check
def files_are_made_written_and_read(s):
    fd = s.api.creat(s.fs, "f1", os.O_RDWR, 0o640)
    equal(s.api.put(fd, b"0123456789"), 10, "write")
    equal(s.api.lseek(fd, 0, os.SEEK_CUR), 10, "offset")
    equal(s.api.lseek(fd, 2, os.SEEK_SET), 2, "lseek")
    equal(s.api.get(fd, 4), b"2345", "read")
    equal(s.api.get(fd, 100), b"6789", "the rest")
    equal(s.api.get(fd, 100), b"", "behind the end")
    equal(s.api.get(fd, 3, 7), b"789", "pread")
    equal(s.api.lseek(fd, 0, os.SEEK_END), 10, "the end")
    if s.is_ours:
        fails(errno.EINVAL, s.api.lseek, fd, -15, os.SEEK_END)
    s.api.close(fd)
    found = s.api.stat_of(s.fs, "/f1")
    equal((stat.S_IMODE(found.mode), found.size, found.nlink), (0o640, 10, 1), "stat")
    equal(found.blksize >= 4096 or not s.is_ours, True, "blksize")


@check
def what_is_created_without_a_mode_is_written(s):
    fd = s.api.creat(s.fs, "no-mode", 0, 0o640)
    equal(s.api.put(fd, b"0123456789"), 10, "write")
    s.api.fsync(fd, None, None)
    s.api.close(fd)
    equal(s.read("no-mode"), b"0123456789", "what was written")


@check
def directories_open_as_files_do(s):
    s.api.mkdir(s.fs, "as-file", 0o755)
    for flags in (os.O_RDONLY, os.O_RDONLY | os.O_DIRECTORY):
        fd = s.api.open(s.fs, "as-file", flags)
        found = glfs.Stat()
        s.api.fstat(fd, byref(found))
        equal(stat.S_ISDIR(found.mode), True, "fstat")
        fails(errno.ENODATA, s.api.fgetxattr, fd, "user.none", ctypes.create_string_buffer(9), 9)
        s.api.fsync(fd, None, None)
        s.api.close(fd)
    fails(errno.EISDIR, s.api.open, s.fs, "as-file", os.O_RDWR)


@check
def opening_what_cannot_be(s):
    s.make("plain")
    s.api.mkdir(s.fs, "folder", 0o755)
    s.api.mknod(s.fs, "pipe", stat.S_IFIFO | 0o600, 0)
    fails(errno.ENOENT, s.api.open, s.fs, "missing", os.O_RDONLY)
    fails(errno.ENOENT, s.api.open, s.fs, "missing", os.O_RDWR | os.O_CREAT)
    fails(errno.EISDIR, s.api.open, s.fs, "folder", os.O_RDWR)
    fails(errno.ENOTDIR, s.api.open, s.fs, "plain", os.O_DIRECTORY)
    fails(errno.ENOTDIR, s.api.open, s.fs, "plain/x", os.O_RDONLY)
    fails(errno.EINVAL, s.api.open, s.fs, "pipe", os.O_RDONLY)
    fails(errno.EEXIST, s.api.creat, s.fs, "plain", os.O_RDWR | os.O_EXCL, 0o644)
    fails(errno.EISDIR, s.api.creat, s.fs, "folder", os.O_RDWR, 0o644)
    fails(errno.ENOENT, s.api.creat, s.fs, "missing/x", os.O_RDWR, 0o644)
    fails(errno.EINVAL, s.api.open, s.fs, "", os.O_RDONLY)


@check
def missing_handles_are_refused(s):
    fails(errno.EBADF, s.api.close, None)
    fails(errno.EBADF, s.api.lseek, None, 0, os.SEEK_END)
    fails(errno.EBADF, s.api.dup, None)
    fails(errno.EBADF, s.api.from_glfd, None)
    fails(errno.EINVAL, s.api.fini, None)
    fails(errno.EINVAL, s.api.new, None)
    fails(errno.EINVAL, s.api.new, "a.b")
    fails(errno.EINVAL, s.api.new, "/a")


@check_of_ours
def closed_handles_are_refused(s):
    """tgt closes its files and volumes twice."""
    s.make("twice", b"x")
    fd = s.api.open(s.fs, "twice", os.O_RDONLY)
    s.api.close(fd)
    fails(errno.EBADF, s.api.close, fd)
    others = [s.api.open(s.fs, "twice", os.O_RDONLY) for _ in range(200)]
    fails(errno.EBADF, s.api.close, fd)
    for one in others:
        s.api.close(one)
    second = s.api.connect(s.volume, s.host)
    late = s.api.open(second, "twice", os.O_RDONLY)
    equal(s.api.fini(second), 0, "fini with an open file")
    fails(errno.EBADF, s.api.get, late, 1)
    fails(errno.EINVAL, s.api.fini, second)


@check
def duplicates_have_their_own_offset(s):
    fd = s.api.creat(s.fs, "dup", os.O_RDWR, 0o644)
    s.api.put(fd, b"abcdef")
    other = s.api.dup(fd)
    equal(s.api.lseek(other, 0, os.SEEK_CUR), 0, "its offset")
    equal(s.api.get(other, 2), b"ab", "read")
    s.api.close(fd)
    equal(s.api.get(other, 2), b"cd", "after the first was closed")
    s.api.fsync(other, None, None)
    s.api.close(other)


@check
def unlinked_files_stay_as_long_as_they_are_open(s):
    fd = s.api.creat(s.fs, "gone", os.O_RDWR, 0o644)
    s.api.put(fd, b"still")
    s.api.unlink(s.fs, "gone")
    fails(errno.ENOENT, s.api.stat_of, s.fs, "gone")
    found = glfs.Stat()
    s.api.fstat(fd, byref(found))
    equal(found.size, 5, "fstat")
    equal(s.api.get(fd, 10, 0), b"still", "pread")
    s.api.close(fd)


@check
def holes_are_found(s):
    fd = s.api.creat(s.fs, "holes", os.O_RDWR, 0o644)
    s.api.ftruncate(fd, MIB, None, None)
    s.api.pwrite(fd, b"x" * 65536, 65536, 512 << 10, 0, None, None)
    if not s.is_ours:  # its write-behind lets a seek overtake the write
        s.api.fsync(fd, None, None)
    equal(s.api.lseek(fd, 0, os.SEEK_DATA), 512 << 10, "data")
    equal(s.api.lseek(fd, 512 << 10, os.SEEK_HOLE), 576 << 10, "hole")
    fails(errno.ENXIO, s.api.lseek, fd, MIB, os.SEEK_DATA)
    fails(errno.ENXIO, s.api.lseek, fd, MIB, os.SEEK_HOLE)
    s.api.close(fd)


@check
def space_is_taken_and_given_back(s):
    fd = s.api.creat(s.fs, "space", os.O_RDWR, 0o644)
    s.api.put(fd, b"\x07" * MIB)
    s.api.discard(fd, 4096, 8192)
    equal(s.api.get(fd, 8192, 4096), bytes(8192), "discarded")
    s.api.zerofill(fd, MIB - 4096, 8192)
    equal(s.api.lseek(fd, 0, os.SEEK_END), MIB + 4096, "zerofill extends")
    s.api.fallocate(fd, 1, 0, 2 * MIB)
    equal(s.api.lseek(fd, 0, os.SEEK_END), MIB + 4096, "keep_size")
    s.api.fallocate(fd, 0, 0, 2 * MIB)
    equal(s.api.lseek(fd, 0, os.SEEK_END), 2 * MIB, "fallocate")
    fails(errno.EINVAL, s.api.discard, fd, 0, 0)
    s.api.close(fd)
    s.api.truncate(s.fs, "space", 10)
    equal(s.api.stat_of(s.fs, "space").size, 10, "truncate")
    fd = s.api.open(s.fs, "space", os.O_RDONLY)
    fails(errno.EBADF if s.is_ours else errno.EINVAL, s.api.ftruncate, fd, 0, None, None)
    s.api.close(fd)


def pieces_of(*buffers):
    return (glfs.Iovec * len(buffers))(*[glfs.Iovec(ctypes.addressof(one), len(one)) for one in buffers])


@check
def many_pieces_are_one_write(s):
    parts = [os.urandom(n) for n in (1, 4096, 3, 100000, 512) * 40]
    buffers = [ctypes.create_string_buffer(part, len(part)) for part in parts]
    iov, whole = pieces_of(*buffers), b"".join(parts)
    fd = s.api.creat(s.fs, "pieces", os.O_RDWR, 0o644)
    equal(s.api.pwritev(fd, iov, len(parts), 5, 0), len(whole), "pwritev")
    for one in buffers:
        ctypes.memset(one, 0, len(one))
    equal(s.api.preadv(fd, iov, len(parts), 5, 0), len(whole), "preadv")
    equal(b"".join(one.raw for one in buffers), whole, "the same bytes")
    equal(s.api.preadv(fd, pieces_of(buffers[3], buffers[1]), 2, 5, 0), 104096, "few pieces")
    equal(buffers[3].raw + buffers[1].raw, whole[:104096], "in their places")
    s.api.close(fd)


@check
def pieces_go_where_the_file_stands(s):
    hello, world = (ctypes.create_string_buffer(text, len(text)) for text in (b"hello ", b"world"))
    fd = s.api.creat(s.fs, "in-turn", os.O_RDWR, 0o644)
    equal(s.api.writev(fd, pieces_of(hello, world), 2, 0), 11, "writev")
    equal(s.api.lseek(fd, 0, os.SEEK_CUR), 11, "the offset behind it")
    s.api.lseek(fd, 6, os.SEEK_SET)
    equal(s.api.readv(fd, pieces_of(hello), 1, 0), 5, "readv, to the end")
    equal(hello.raw, b"world ", "what it read")
    s.api.fdatasync(fd, None, None)
    s.api.close(fd)


@check
def appends_go_to_the_end(s):
    s.make("append", b"one")
    fd = s.api.open(s.fs, "append", os.O_WRONLY | os.O_APPEND)
    s.api.put(fd, b"two")
    s.api.pwrite(fd, b"three", 5, 0, 0, None, None)
    s.api.close(fd)
    equal(s.read("append"), b"onetwothree", "contents")


@check
def ranges_are_copied_on_the_brick(s):
    data = os.urandom(100000)
    s.make("from", data)
    source = s.api.open(s.fs, "from", os.O_RDONLY)
    target = s.api.creat(s.fs, "to", os.O_RDWR, 0o644)
    at = glfs.c_int64(10)
    equal(s.api.copy_file_range(source, byref(at), target, None, 99990, 0, None, None, None), 99990,
          "copied")
    equal(at.value, 100000, "the program's offset")
    s.api.close(source)
    s.api.close(target)
    equal(s.read("to"), data[10:] if s.is_ours else data[:-10], "contents")


# ---------------------------------------------------------------- asynchronous

class Answers:
    def __init__(self):
        self.got, self.changed = [], threading.Condition()
        self.callback = glfs.CALLBACK(self.hear)

    def hear(self, _fd, ret, pre, post, data):
        number = ctypes.get_errno()
        with self.changed:
            self.got.append((data or 0, ret, number, bool(pre), bool(post)))
            self.changed.notify()

    def wait(self, count):
        with self.changed:
            if not self.changed.wait_for(lambda: len(self.got) >= count, 60):
                raise AssertionError("%d of %d answers" % (len(self.got), count))
        return sorted(self.got)


@check
def answers_come_once_for_each_request(s):
    answers, data = Answers(), os.urandom(64 * 4096)
    fd = s.api.creat(s.fs, "async", os.O_RDWR, 0o644)
    parts = [data[i * 4096:(i + 1) * 4096] for i in range(64)]      # they stay until the answer
    for i, part in enumerate(parts):
        s.api.pwrite_async(fd, part, 4096, i * 4096, 0, answers.callback, i)
    equal([one[:2] for one in answers.wait(64)], [(i, 4096) for i in range(64)], "writes")
    equal(all(one[3] and one[4] for one in answers.got), True, "before and after")
    answers.got.clear()
    buffers = [ctypes.create_string_buffer(4096) for _ in range(64)]
    for i, buffer in enumerate(buffers):
        s.api.pread_async(fd, buffer, 4096, i * 4096, 0, answers.callback, i)
    equal([one[:2] for one in answers.wait(64)], [(i, 4096) for i in range(64)], "reads")
    equal(b"".join(one.raw for one in buffers), data, "contents")
    answers.got.clear()
    s.api.fsync_async(fd, answers.callback, 1)
    s.api.ftruncate_async(fd, MIB, answers.callback, 2)
    equal([one[:2] for one in answers.wait(2)], [(1, 0), (2, 0)], "fsync, ftruncate")
    answers.got.clear()
    s.api.discard_async(fd, 0, 4096, answers.callback, 3)
    s.api.zerofill_async(fd, 8192, 4096, answers.callback, 4)
    equal([one[:2] for one in answers.wait(2)], [(3, 0), (4, 0)], "discard, zerofill")
    s.api.close(fd)
    time.sleep(0.05)
    equal(len(answers.got), 2, "no more answers")


@check_on_our_bricks
def direct_requests_of_any_size_go_side_by_side(s):
    """Some suit the disk and some do not; neighbours share pages."""
    sizes = [512, 100, 412, 3072, 4096, 1000, 3096, 65536] * 16
    offsets = [sum(sizes[:i]) for i in range(len(sizes))]
    s.make("odd", bytes(sum(sizes)))
    for _ in range(10):
        answers, parts = Answers(), [os.urandom(size) for size in sizes]
        fd = s.api.open(s.fs, "odd", os.O_RDWR | os.O_DIRECT)
        for i, part in enumerate(parts):
            s.api.pwrite_async(fd, part, len(part), offsets[i], 0, answers.callback, i)
        equal([one[1] for one in answers.wait(len(sizes))], sizes, "writes")
        s.api.fsync(fd, None, None)
        equal([i for i, part in enumerate(parts) if s.api.get(fd, len(part), offsets[i]) != part], [],
              "pieces that differ")
        s.api.close(fd)


@check_on_our_bricks
def direct_writers_do_not_undo_their_neighbours(s):
    """What suits the disk passes the page cache, while the rest of the same page goes through it."""
    def write_and_read(offset, size):
        fs = s.api.connect(s.volume, s.host)
        fd = s.api.open(fs, "neighbours", os.O_RDWR | os.O_DIRECT)
        until = time.monotonic() + 1.5
        while time.monotonic() < until:
            data = os.urandom(size)
            s.api.pwrite(fd, data, size, offset, 0, None, None)
            equal(s.api.get(fd, size, offset) == data, True, "what was written at %d" % offset)
        s.api.fsync(fd, None, None)
        s.api.fini(fs)

    s.make("neighbours", bytes(MIB))
    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(write_and_read, (0, 600, 1024, 4000, 8192), (512, 100, 1024, 200, 4096)))


@check_of_ours
def no_buffer_is_a_fault(s):
    fd = s.api.creat(s.fs, "fault", os.O_RDWR, 0o644)
    fails(errno.EFAULT, s.api.pwrite, fd, None, 10, 0, 0, None, None)
    fails(errno.EFAULT, s.api.pread, fd, None, 10, 0, 0, None)
    fails(errno.EFAULT, s.api.pwritev, fd, None, 1, 0, 0)
    equal(s.api.pwrite(fd, None, 0, 0, 0, None, None), 0, "nothing of nothing")
    s.api.close(fd)


@check_of_ours
def a_read_tells_that_it_came_to_the_end(s):
    """By errno, beside its count."""
    s.make("short", b"x" * 1000)
    fd, answers, buffer = s.api.open(s.fs, "short", os.O_RDONLY), Answers(), ctypes.create_string_buffer(4096)
    for number, (count, offset) in enumerate([(500, 0), (1000, 0), (4096, 0), (10, 2000)]):
        s.api.pread_async(fd, buffer, count, offset, 0, answers.callback, number)
    equal([one[:3] for one in answers.wait(4)],
          [(0, 500, 0), (1, 1000, errno.ENOENT), (2, 1000, errno.ENOENT), (3, 0, errno.ENOENT)], "answers")
    s.api.close(fd)


@check_of_ours
def every_way_to_ask_is_answered(s):
    fd, answers = s.api.creat(s.fs, "every-way", os.O_RDWR, 0o644), Answers()
    one, two, all_of_it = (ctypes.create_string_buffer(size) for size in (6, 5, 11))

    def told(function, *arguments):
        answers.got.clear()
        function(fd, *arguments, answers.callback, None)
        return answers.wait(1)[0][1]

    two.raw = b"world"
    equal(told(s.api.write_async, b"hello ", 6, 0), 6, "write")
    equal(told(s.api.writev_async, pieces_of(two), 1, 0), 5, "writev")
    equal(told(s.api.fdatasync_async), 0, "fdatasync")
    two.raw = bytes(5)
    s.api.lseek(fd, 0, os.SEEK_SET)
    equal(told(s.api.read_async, one, 6, 0), 6, "read")
    equal(told(s.api.readv_async, pieces_of(two), 1, 0), 5, "readv")
    equal(one.raw + two.raw, b"hello world", "where the file stood")
    equal(told(s.api.pwritev_async, pieces_of(two, one), 2, 20, 0), 11, "pwritev")
    equal(told(s.api.preadv_async, pieces_of(all_of_it), 1, 20, 0), 11, "preadv")
    equal(all_of_it.raw, b"worldhello ", "at another offset")
    s.api.close(fd)


@check_of_ours
def closing_waits_for_what_was_asked_before(s):
    parts = [os.urandom(4 * MIB) for _ in range(2)]     # they stay until the answer
    for number in range(20):
        answers, name = Answers(), "closed%d" % number
        fd = s.api.creat(s.fs, name, os.O_RDWR, 0o644)
        for i, part in enumerate(parts):
            s.api.pwrite_async(fd, part, 4 * MIB, i * 4 * MIB, 0, answers.callback, i)
        s.api.close(fd)
        equal(s.api.stat_of(s.fs, name).size, 8 * MIB, "the size at once")
        equal([one[1] for one in answers.wait(2)], [4 * MIB] * 2, "both were answered")
        s.api.unlink(s.fs, name)


@check
def callbacks_may_call_and_hear_errno(s):
    s.make("nested", b"abc")
    fd = s.api.open(s.fs, "nested", os.O_RDONLY)
    seen, done = [], threading.Event()

    def hear(handle, ret, _pre, _post, _data):
        seen.append((ret, s.api.stat_of(s.fs, "nested").size, s.api.get(handle, 3, 0)))
        done.set()

    callback, buffer = glfs.CALLBACK(hear), ctypes.create_string_buffer(10)
    s.api.pread_async(fd, buffer, 10, 0, 0, callback, None)
    equal(done.wait(60), True, "an answer")
    equal(seen, [(3, 3, b"abc")], "calls from a callback")
    fails(errno.EBADF, s.api.pread_async, None, buffer, 10, 0, 0, callback, None)
    s.api.close(fd)


# ---------------------------------------------------------------- names

@check
def names_come_and_go(s):
    s.api.mkdir(s.fs, "d", 0o777)
    equal(stat.S_IMODE(s.api.stat_of(s.fs, "d").mode), 0o777, "no umask")
    fails(errno.EEXIST, s.api.mkdir, s.fs, "d", 0o755)
    fails(errno.EEXIST, s.api.mkdir, s.fs, "/", 0o755)
    s.make("d/f", b"1")
    fails(errno.EISDIR, s.api.unlink, s.fs, "d")
    fails(errno.ENOTDIR, s.api.rmdir, s.fs, "d/f")
    fails(errno.ENOTEMPTY, s.api.rmdir, s.fs, "d")
    s.api.link(s.fs, "d/f", "d/g")
    equal(s.api.stat_of(s.fs, "d/g").nlink, 2, "link")
    fails(errno.EEXIST, s.api.link, s.fs, "d/f", "d/g")
    fails(errno.EISDIR, s.api.link, s.fs, "d", "d2")
    s.api.rename(s.fs, "d/f", "moved")
    fails(errno.ENOENT, s.api.rename, s.fs, "d/f", "moved")
    fails(errno.EISDIR, s.api.rename, s.fs, "moved", "d")
    fails(errno.EINVAL, s.api.rename, s.fs, "d", "d/below")
    s.api.unlink(s.fs, "d/g")
    s.api.rmdir(s.fs, "d/")
    fails(errno.ENOENT, s.api.unlink, s.fs, "d/g")


@check_of_ours
def renaming_into_a_missing_directory(s):
    s.make("stays")
    fails(errno.ENOENT, s.api.rename, s.fs, "stays", "missing/x")
    s.api.stat_of(s.fs, "stays")


@check
def links_are_followed_where_they_should(s):
    s.api.mkdir(s.fs, "real", 0o755)
    s.make("real/f", b"data")
    s.api.symlink(s.fs, "real", "to-dir")
    s.api.symlink(s.fs, "f", "real/to-file")
    s.api.symlink(s.fs, "/real/f", "absolute")
    s.api.symlink(s.fs, "loop", "loop")
    s.api.symlink(s.fs, "made-by-link", "dangling")
    equal(s.read("to-dir/to-file"), b"data", "relative to their directory")
    equal(s.read("absolute"), b"data", "from the volume's root")
    equal(stat.S_ISLNK(s.api.stat_of(s.fs, "absolute", follow=False).mode), True, "lstat")
    fails(errno.ELOOP, s.api.stat_of, s.fs, "loop")
    fails(errno.ENOENT, s.api.stat_of, s.fs, "dangling")
    if s.is_ours:
        s.make("dangling", b"new")
        equal(s.read("made-by-link"), b"new", "its target was made")
    buffer = ctypes.create_string_buffer(100)
    equal(s.api.readlink(s.fs, "absolute", buffer, 100), 7, "length")
    equal(buffer.raw[:8], b"/real/f\0", "readlink")
    equal(s.api.readlink(s.fs, "absolute", buffer, 3), 3, "cut")
    fails(errno.EINVAL, s.api.readlink, s.fs, "real/f", buffer, 100)
    fails(errno.EEXIST, s.api.symlink, s.fs, "x", "absolute")


@check
def paths_begin_at_the_working_directory(s):
    s.api.mkdir(s.fs, "/here", 0o755)
    s.api.mkdir(s.fs, "/here/below", 0o755)
    s.make("/here/f", b"here")
    buffer = ctypes.create_string_buffer(4096)
    s.api.chdir(s.fs, "/here/below")
    s.api.getcwd(s.fs, buffer, 4096)
    equal(buffer.value, b"/here/below", "getcwd")
    equal(s.read("../f"), b"here", "..")
    equal(s.read("../../../here//f/"), b"here", "above the root is the root")
    fails(errno.ERANGE, s.api.getcwd, s.fs, buffer, 5)
    fails(errno.ENOTDIR, s.api.chdir, s.fs, "../f")
    s.api.realpath(s.fs, "..", buffer)
    equal(buffer.value, b"/here" if s.is_ours else b"/here/below/..", "realpath")
    directory = s.api.opendir(s.fs, "/here")
    s.api.fchdir(directory)
    s.api.closedir(directory)
    equal(s.read("f"), b"here", "fchdir")
    s.api.chdir(s.fs, "/")


@check_of_ours
def names_begin_at_an_open_directory(s):
    api, found, buffer = s.api, glfs.Stat(), ctypes.create_string_buffer(100)
    api.mkdir(s.fs, "at", 0o755)
    top = api.opendir(s.fs, "at")
    api.mkdirat(top, "below", 0o700)
    api.mknodat(top, "pipe", stat.S_IFIFO | 0o600, 0)
    fd = api.openat(top, "below/f", os.O_CREAT | os.O_RDWR, 0o640)
    api.put(fd, b"12345")
    api.close(fd)
    api.symlinkat("below/f", top, "link")
    equal(api.readlinkat(top, "link", buffer, 100), 7, "readlinkat")
    fails(errno.EINVAL, api.openat, top, "link", os.O_NOFOLLOW, 0)
    for path, flags, kind in (("link", 0, stat.S_IFREG), ("link", AT_SYMLINK_NOFOLLOW, stat.S_IFLNK),
                              ("", AT_EMPTY_PATH, stat.S_IFDIR), ("/at/pipe", 0, stat.S_IFIFO)):
        api.fstatat(top, path, byref(found), flags)
        equal(stat.S_IFMT(found.mode), kind, "fstatat %r, %#x" % (path, flags))
    fails(errno.EINVAL, api.fstatat, top, "", byref(found), 0)
    api.faccessat(top, "link", os.F_OK, 0)
    api.fchmodat(top, "link", 0o604, 0)
    api.fchownat(top, "below/f", 3, 4, 0)
    api.linkat(top, "below/f", top, "g", 0)
    found = api.stat_of(s.fs, "at/g")
    equal((stat.S_IMODE(found.mode), found.uid, found.gid, found.nlink), (0o604, 3, 4, 2), "of a file there")
    api.renameat(top, "g", top, "below/h")
    api.renameat2(top, "below/h", top, "i", 0)
    fails(errno.EINVAL, api.renameat2, top, "i", top, "j", 1)
    fails(errno.EISDIR, api.unlinkat, top, "below", 0)
    fails(errno.ENOTEMPTY, api.unlinkat, top, "below", AT_REMOVEDIR)
    for name in ("below/f", "link", "pipe", "i"):
        api.unlinkat(top, name, 0)
    api.unlinkat(top, "below", AT_REMOVEDIR)
    equal(listed(s, "at"), [".", ".."], "what is left")
    api.close(top)


@check
def attributes_are_set(s):
    s.make("attr", b"x")
    s.api.chmod(s.fs, "attr", 0o4711)
    s.api.chown(s.fs, "attr", 11, 22)
    s.api.lchown(s.fs, "attr", 0xffffffff, 33)
    times = (glfs.Timespec * 2)(glfs.Timespec(1000, 5), glfs.Timespec(2000, 7))
    s.api.utimens(s.fs, "attr", times)
    found = s.api.stat_of(s.fs, "attr")
    equal((found.uid, found.gid, found.atime.sec, found.mtime.sec, found.mtime.nsec),
          (11, 33, 1000, 2000, 7), "attributes")
    equal(s.api.chown(s.fs, "missing", 0xffffffff, 0xffffffff), 0, "nothing to be changed")
    fd = s.api.open(s.fs, "attr", os.O_RDWR)
    s.api.fchmod(fd, 0o600)
    s.api.fchown(fd, 1, 2)
    s.api.futimens(fd, times)
    s.api.close(fd)
    found = s.api.stat_of(s.fs, "attr")
    equal((stat.S_IMODE(found.mode), found.uid, found.gid), (0o600, 1, 2), "by an open file")
    if s.is_ours:
        wanted = glfs.GlfsStat(mask=SET_MODE_AND_TIMES, mode=0o640, atime=glfs.Timespec(0, UTIME_OMIT),
                               mtime=glfs.Timespec(3000, 0))
        s.api.setattr(s.fs, "attr", byref(wanted), 1)
        found = s.api.stat_of(s.fs, "attr")
        equal((stat.S_IMODE(found.mode), found.atime.sec, found.mtime.sec), (0o640, 1000, 3000), "setattr")
    space = glfs.Statvfs()
    s.api.statvfs(s.fs, "/", byref(space))
    equal(space.blocks > 0 and space.bavail > 0 and space.namemax == 255, True, "statvfs")
    s.api.access(s.fs, "attr", os.F_OK)
    fails(errno.ENOENT, s.api.access, s.fs, "missing", os.F_OK)


@check_of_ours
def who_sets_nothing_changes_nothing(s):
    s.make("program")
    s.api.chmod(s.fs, "program", 0o6755)
    omit = glfs.Timespec(0, UTIME_OMIT)
    both, wanted = (glfs.Timespec * 2)(omit, omit), byref(glfs.GlfsStat(mask=SET_TIMES, atime=omit, mtime=omit))
    one = s.api.h_lookupat(s.fs, None, "/program", None, 0)
    fd, before = s.api.open(s.fs, "program", os.O_RDWR), s.api.stat_of(s.fs, "program")
    for name, *arguments in (("utimens", s.fs, "program", both), ("lutimens", s.fs, "program", both),
                             ("futimens", fd, both), ("setattr", s.fs, "program", wanted, 1),
                             ("fsetattr", fd, wanted), ("fchown", fd, 0xffffffff, 0xffffffff),
                             ("h_setattrs", s.fs, one, byref(before), SET_SIZE)):
        getattr(s.api, name)(*arguments)
        found = s.api.stat_of(s.fs, "program")
        equal((stat.S_IMODE(found.mode), found.ctime.sec, found.ctime.nsec),
              (0o6755, before.ctime.sec, before.ctime.nsec), name)
    fails(errno.ENOENT, s.api.utimens, s.fs, "missing", both)
    s.api.close(fd)
    s.api.h_close(one)


@check
def extended_attributes_are_kept(s):
    s.make("x")
    buffer = ctypes.create_string_buffer(4096)
    s.api.setxattr(s.fs, "x", "user.a", b"value", 5, 0)
    s.api.setxattr(s.fs, "x", "user.b", b"", 0, os.XATTR_CREATE)
    equal(s.api.getxattr(s.fs, "x", "user.a", None, 0), 5, "its length")
    equal(s.api.getxattr(s.fs, "x", "user.a", buffer, 4096), 5, "get")
    equal(buffer.raw[:5], b"value", "the value")
    fails(errno.ERANGE, s.api.getxattr, s.fs, "x", "user.a", buffer, 2)
    fails(errno.ENODATA, s.api.getxattr, s.fs, "x", "user.none", buffer, 4096)
    fails(errno.EEXIST, s.api.setxattr, s.fs, "x", "user.a", b"v", 1, os.XATTR_CREATE)
    fails(errno.ENODATA, s.api.setxattr, s.fs, "x", "user.c", b"v", 1, os.XATTR_REPLACE)
    fails(errno.ENODATA, s.api.removexattr, s.fs, "x", "user.none")
    count = s.api.listxattr(s.fs, "x", buffer, 4096)
    names = set(buffer.raw[:count].split(b"\0"))
    equal({b"user.a", b"user.b"} <= names and b"trusted.gfid" not in names, True, "list")
    fd = s.api.open(s.fs, "x", os.O_RDWR)
    s.api.fsetxattr(fd, "user.f", b"1", 1, 0)
    equal(s.api.fgetxattr(fd, "user.f", buffer, 10), 1, "fgetxattr")
    s.api.fremovexattr(fd, "user.f")
    s.api.close(fd)
    if not s.is_ours:
        return
    s.make("CamelCase")
    count = s.api.getxattr(s.fs, "/", "glusterfs.get_real_filename:camelcase", buffer, 4096)
    equal(buffer.raw[:count], b"CamelCase\0", "the real name")


@check_of_ours
def links_have_attributes_of_their_own(s):
    api, buffer, known = s.api, ctypes.create_string_buffer(4096), glfs.GlfsStat()
    s.make("aim", b"12345")
    api.symlink(s.fs, "aim", "arrow")
    api.lutimens(s.fs, "arrow", (glfs.Timespec * 2)(glfs.Timespec(1000, 0), glfs.Timespec(2000, 0)))
    equal([api.stat_of(s.fs, "arrow", follow).mtime.sec == 2000 for follow in (True, False)], [False, True],
          "whose times were set")
    api.setxattr(s.fs, "arrow", "user.a", b"1", 1, 0)
    equal(api.lgetxattr(s.fs, "aim", "user.a", buffer, 9), 1, "it went through the link")
    fails(errno.ENODATA, api.lgetxattr, s.fs, "arrow", "user.a", buffer, 9)
    api.lsetxattr(s.fs, "aim", "user.b", b"22", 2, 0)
    fd = api.open(s.fs, "aim", os.O_RDWR)
    for listed_by, thing in (api.llistxattr, (s.fs, "aim")), (api.flistxattr, (fd,)):
        count = listed_by(*thing, buffer, 4096)
        equal({b"user.a", b"user.b"} - set(buffer.raw[:count].split(b"\0")), set(), "names that are missing")
    api.lremovexattr(s.fs, "aim", "user.b")
    fails(errno.ENODATA, api.fgetxattr, fd, "user.b", buffer, 9)
    api.fsetattr(fd, byref(glfs.GlfsStat(mask=SET_MODE_AND_TIMES, mode=0o640, atime=glfs.Timespec(0, UTIME_OMIT),
                                         mtime=glfs.Timespec(3000, 0))))
    api.close(fd)
    api.statx(s.fs, "arrow", BASIC_STATS, byref(known))
    equal((known.size, stat.S_IMODE(known.mode), known.mtime.sec), (5, 0o640, 3000), "statx")
    fails(errno.EINVAL, api.statx, s.fs, "aim", 0x1000, byref(known))


# ---------------------------------------------------------------- directories

@check
def entries_come_one_by_one(s):
    s.api.mkdir(s.fs, "one-by-one", 0o755)
    for name in ("a", "bc"):
        s.make("one-by-one/" + name, name.encode())
    directory, found, sizes = s.api.opendir(s.fs, "one-by-one"), glfs.Stat(), {}

    def entry(which, *more):
        got = which(directory, *more)
        return ctypes.cast(got, ctypes.POINTER(glfs.Dirent)).contents.name if got else None

    while (name := entry(s.api.readdirplus, byref(found))) is not None:
        sizes[name] = found.size
    equal(sorted(sizes), [b".", b"..", b"a", b"bc"], "names")
    equal((sizes[b"a"], sizes[b"bc"]), (1, 2), "sizes")
    s.api.seekdir(directory, 0)
    entry(s.api.readdir)
    place = s.api.telldir(directory)
    second = entry(s.api.readdir)
    entry(s.api.readdir)
    s.api.seekdir(directory, place)
    equal(entry(s.api.readdir), second, "the way back")
    s.api.closedir(directory)


@check
def directories_are_listed_and_sought(s):
    s.api.mkdir(s.fs, "many", 0o755)
    for i in range(300):
        s.make("many/%03d" % i)
    directory = s.api.opendir(s.fs, "many")
    found = s.api.names(directory)
    equal(sorted(name for name, _ in found), [".", ".."] + ["%03d" % i for i in range(300)],
          "all of them once")
    equal(s.api.names(directory), [], "the end stays")
    s.api.seekdir(directory, 0)
    equal(len(s.api.names(directory)), 302, "from the start")
    s.api.closedir(directory)
    other = s.api.opendir(s.fs, "many")
    s.api.seekdir(other, found[99][1])
    equal([name for name, _ in s.api.names(other)], [name for name, _ in found[100:]],
          "an offset counts in another open directory")
    s.api.closedir(other)
    fails(errno.ENOTDIR, s.api.opendir, s.fs, "many/001")


def on_the_brick(s, path):
    """Where it is there."""
    buffer = ctypes.create_string_buffer(4096)
    s.api.getxattr(s.fs, path, "trusted.glusterfs.pathinfo", buffer, len(buffer))
    return re.search(r"<POSIX\(.*?\):[^:]*:([^>]*)>", buffer.value.decode()).group(1)


@check
def listings_bring_attributes_and_objects(s):
    s.api.mkdir(s.fs, "plus", 0o755)
    names = [b"f"]
    s.make("plus/f", b"12345")

    def put_by_hand(name):                          # nobody has looked it up
        if s.is_ours:
            names.append(name)
            with open(on_the_brick(s, "plus").encode() + b"/" + name, "wb") as file:
                file.write(b"12345")

    put_by_hand(b"by-hand")
    directory = s.api.opendir(s.fs, "plus")
    entry, result, found = glfs.Dirent(), c_void_p(), glfs.Stat()
    sizes = {}
    while s.api.readdirplus_r(directory, byref(found), byref(entry), byref(result)) == 0 and result:
        sizes[entry.name] = found.size
    equal([sizes[name] for name in names], [5] * len(names), "sizes")
    put_by_hand(b"by-hand-too")
    s.api.seekdir(directory, 0)
    flags, more = {}, c_void_p()
    while True:
        got = s.api.xreaddirplus_r(directory, 3, byref(more), byref(entry), byref(result))
        if not result:
            break
        flags[entry.name] = got
        known = ctypes.cast(s.api.xreaddirplus_get_stat(more), ctypes.POINTER(glfs.Stat)).contents
        equal(known.size == 5 or not got & 2, True, "its attributes")
        if got & 2:
            copy = s.api.object_copy(s.api.xreaddirplus_get_object(more))
            s.api.h_stat(s.fs, copy, byref(found))
            equal(found.size, 5, "by its object")
            s.api.h_close(copy)
        s.api.free(more)
    equal(flags, {b".": 1, b"..": 1, **dict.fromkeys(names, 3)}, "what was there")
    s.api.closedir(directory)


# ---------------------------------------------------------------- locks, identity

@check
def locks_are_their_owners(s):
    s.make("lock", b"x" * 100)
    one, two = (s.api.open(s.fs, "lock", os.O_RDWR) for _ in range(2))
    f_getlk, f_setlk = 5, 6
    lock = glfs.Flock(1, 0, 0, 10, 0)
    s.api.posix_lock(one, f_setlk, byref(lock))
    s.api.posix_lock(two, f_setlk, byref(glfs.Flock(1, 0, 0, 10, 0)))   # one process is one owner
    s.api.posix_lock(one, f_setlk, byref(glfs.Flock(2, 0, 0, 0, 0)))
    s.api.fd_set_lkowner(one, b"owner1", 6)
    s.api.fd_set_lkowner(two, b"owner2", 6)
    s.api.posix_lock(one, f_setlk, byref(lock))
    fails(errno.EAGAIN, s.api.posix_lock, two, f_setlk, byref(glfs.Flock(1, 0, 5, 10, 0)))
    asked = glfs.Flock(1, 0, 5, 10, 0)
    s.api.posix_lock(two, f_getlk, byref(asked))
    equal((asked.type, asked.start, asked.len), (1, 0, 10), "who is in the way")
    s.api.close(one)
    s.api.posix_lock(two, f_setlk, byref(glfs.Flock(1, 0, 5, 10, 0)))
    s.api.close(two)
    fails(errno.EINVAL, s.api.fd_set_lkowner, s.api.open(s.fs, "lock", os.O_RDWR), b"", 0)


@check
def mandatory_locks_are_advisory_unless_the_volume_says_otherwise(s):
    s.make("duty")
    one, two = (s.api.open(s.fs, "duty", os.O_RDWR | os.O_SYNC) for _ in range(2))
    f_setlk, mandatory = 6, 1
    s.api.fd_set_lkowner(one, b"owner1", 6)
    s.api.fd_set_lkowner(two, b"owner2", 6)
    s.api.file_lock(one, f_setlk, byref(glfs.Flock(1, 0, 0, 10, 0)), mandatory)
    fails(errno.EAGAIN, s.api.posix_lock, two, f_setlk, byref(glfs.Flock(1, 0, 5, 10, 0)))
    equal(s.api.put(two, b"x"), 1, "another's write")
    s.api.close(one)
    s.api.close(two)


@check_of_ours
def unknown_kinds_of_locks_are_refused(s):
    s.make("advice")
    fd, f_setlk, advisory = s.api.open(s.fs, "advice", os.O_RDWR), 6, 0
    s.api.file_lock(fd, f_setlk, byref(glfs.Flock(1, 0, 0, 10, 0)), advisory)
    fails(errno.EINVAL, s.api.file_lock, fd, f_setlk, byref(glfs.Flock(1, 0, 0, 10, 0)), 2)
    fails(errno.EINVAL, s.api.posix_lock, fd, 99, byref(glfs.Flock(1, 0, 0, 10, 0)))
    s.api.close(fd)


@check_of_ours
def closing_leaves_what_was_locked_through_others(s):
    f_setlk, file_of_others = 6, s.api.connect(s.volume, s.host)
    s.make("locked-twice", b"x" * 100)
    one, two = (s.api.open(s.fs, "locked-twice", os.O_RDWR) for _ in range(2))
    theirs = s.api.open(file_of_others, "locked-twice", os.O_RDWR)

    def is_free(start):
        try:
            return s.api.posix_lock(theirs, f_setlk, byref(glfs.Flock(1, 0, start, 10, 0))) == 0
        except OSError as error:
            equal(error.errno, errno.EAGAIN, "a lock that is held")
            return False

    s.api.posix_lock(one, f_setlk, byref(glfs.Flock(1, 0, 0, 10, 0)))
    s.api.posix_lock(two, f_setlk, byref(glfs.Flock(1, 0, 50, 10, 0)))
    s.api.put(two, b"written")
    s.api.close(two)
    until = time.monotonic() + 20
    while not is_free(50) and time.monotonic() < until:
        time.sleep(0.01)
    equal((is_free(50), is_free(0)), (True, False), "what is free after the close")
    s.api.close(one)
    equal(is_free(0), True, "after the last one")
    s.api.close(theirs)
    s.api.fini(file_of_others)


@check_of_ours
def a_lock_that_comes_after_the_close_is_given_back(s):
    f_setlk, f_setlkw, lock = 6, 7, byref(glfs.Flock(1, 0, 0, 10, 0))
    s.make("late")
    holder, waiter = (s.api.open(s.fs, "late", os.O_RDWR) for _ in range(2))
    duplicate = s.api.dup(waiter)       # keeps it open at the brick
    s.api.fd_set_lkowner(holder, b"holder", 6)
    s.api.posix_lock(holder, f_setlk, lock)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        wait = threads.submit(s.api.posix_lock, waiter, f_setlkw, lock)
        time.sleep(0.2)
        s.api.close(waiter)
        s.api.posix_lock(holder, f_setlk, byref(glfs.Flock(2, 0, 0, 10, 0)))
        # a genuine brick ends the wait at the close
        equal(wait.exception().errno in (errno.EBADF, errno.EAGAIN), True, "the wait fails")
    s.api.posix_lock(holder, f_setlk, lock)
    s.api.close(holder)
    s.api.close(duplicate)


@check
def threads_call_in_their_own_name(s):
    s.make("mine", b"secret")
    s.api.chmod(s.fs, "mine", 0o600)
    s.api.mkdir(s.fs, "open-to-all", 0o777)
    failures = []

    def act():
        try:
            s.api.setfsuid(1000)
            s.api.setfsgid(1000)
            s.api.setfsgroups(0, None)
            fails(errno.EACCES, s.api.open, s.fs, "mine", os.O_RDONLY)
            s.make("open-to-all/f")
        except BaseException:
            failures.append(traceback.format_exc())

    thread = threading.Thread(target=act)
    thread.start()
    thread.join()
    equal(failures, [], "another user")
    equal(s.api.stat_of(s.fs, "open-to-all/f").uid, 1000, "whose file it is")
    equal(s.read("mine"), b"secret", "this thread is root")


@check_of_ours
def who_is_in_many_groups_is_in_the_first(s):
    s.make("of-the-group", b"ours")
    s.api.chown(s.fs, "of-the-group", 0, 5000)
    s.api.chmod(s.fs, "of-the-group", 0o640)
    before, got = os.getgroups(), []

    def act():
        s.api.setfsuid(1000)
        s.api.setfsgid(1000)
        try:
            got.append(s.read("of-the-group"))
        except OSError as error:
            got.append(error)

    os.setgroups(range(5000, 5200))
    thread = threading.Thread(target=act)
    thread.start()
    thread.join()
    os.setgroups(before)
    equal(got, [b"ours"], "what a member reads")


@check
def many_threads_share_a_volume(s):
    shared, failures = s.api.creat(s.fs, "shared", os.O_RDWR, 0o644), []

    def act(number):
        piece, path = bytes([number]) * 5000, "thread-%d" % number
        try:
            for _ in range(5):
                s.make(path, piece)
                equal(s.read(path), piece, "its own file")
                s.api.pwrite(shared, piece, len(piece), number * len(piece), 0, None, None)
                equal(s.api.get(shared, len(piece), number * len(piece)), piece, "its part")
                s.api.unlink(s.fs, path)
        except BaseException:
            failures.append(traceback.format_exc())

    threads = [threading.Thread(target=act, args=[number]) for number in range(64)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    equal(failures, [], "failures")
    s.api.close(shared)


# ---------------------------------------------------------------- objects

@check
def objects_stand_for_files(s):
    found = glfs.Stat()
    root = s.api.h_lookupat(s.fs, None, "/", byref(found), 1)
    equal(found.ino, 1, "the root")
    folder = s.api.h_mkdir(s.fs, root, "objects", 0o755, byref(found))
    fd = c_void_p()
    one = s.api.h_creat_open(s.fs, folder, "f", os.O_RDWR, 0o644, byref(found), byref(fd))
    s.api.put(fd, b"0123456789")
    s.api.close(fd)
    if s.is_ours:
        s.make("objects/emptied", b"0123456789")
        s.api.h_close(s.api.h_creat(s.fs, folder, "emptied", os.O_RDWR | os.O_TRUNC, 0o644, byref(found)))
        equal(found.size, 0, "the size of a file that O_TRUNC has emptied")
        s.api.h_unlink(s.fs, folder, "emptied")
    fails(errno.EEXIST, s.api.h_creat, s.fs, folder, "f", os.O_EXCL | os.O_RDWR, 0o644, None)
    handle = ctypes.create_string_buffer(16)
    equal(s.api.h_extract_handle(one, handle, 16), 16, "handle")
    again = s.api.h_create_from_handle(s.fs, handle.raw, 16, byref(found))
    equal(found.size, 10, "found by its handle")
    buffer = ctypes.create_string_buffer(20)
    equal(s.api.h_anonymous_read(s.fs, again, buffer, 20, 8), 2, "read without an open")
    equal(s.api.h_anonymous_write(s.fs, again, b"ab", 2, 10), 2, "write likewise")
    s.api.h_truncate(s.fs, one, 11)
    s.api.h_setattrs(s.fs, one, byref(glfs.Stat(mode=0o600, uid=5)), 3)
    s.api.h_stat(s.fs, one, byref(found))
    equal((found.size, stat.S_IMODE(found.mode), found.uid), (11, 0o600, 5), "attributes")
    s.api.h_link(s.fs, one, folder, "g")
    s.api.h_rename(s.fs, folder, "g", root, "renamed-object")
    link = s.api.h_symlink(s.fs, folder, "l", "f", byref(found))
    equal(s.api.h_readlink(s.fs, link, buffer, 20), 1, "readlink")
    up = s.api.h_lookupat(s.fs, folder, "..", byref(found), 0)
    equal(found.ino, 1, "its parent")
    for name in ("f", "l"):
        s.api.h_unlink(s.fs, folder, name)
    s.api.h_unlink(s.fs, root, "objects")
    s.api.h_unlink(s.fs, root, "renamed-object")
    fails(errno.ENOENT if s.is_ours else errno.ESTALE, s.api.h_stat, s.fs, one, byref(found))
    fails(errno.ENOENT, s.api.h_create_from_handle, s.fs, bytes(range(16)), 16, byref(found))
    fails(errno.EINVAL, s.api.h_create_from_handle, s.fs, bytes(16), 16, None)
    for one in (root, folder, one, again, link, up):
        s.api.h_close(one)


@check_of_ours
def objects_do_what_paths_do(s):
    api, fs, found, buffer = s.api, s.fs, glfs.Stat(), ctypes.create_string_buffer(4096)
    root = api.h_lookupat(fs, None, "/", None, 0)
    folder = api.h_mkdir(fs, root, "as-paths", 0o755, None)
    one = api.h_mknod(fs, folder, "f", stat.S_IFREG | 0o600, 0, byref(found))
    equal(found.mode, stat.S_IFREG | 0o600, "mknod")
    fd = api.h_open(fs, one, os.O_RDWR)
    api.put(fd, b"123")
    api.close(fd)
    api.h_getattrs(fs, one, byref(found))
    equal(found.size, 3, "getattrs")
    api.h_access(fs, one, os.R_OK)
    space = glfs.Statvfs()
    api.h_statfs(fs, one, byref(space))
    equal(space.blocks > 0, True, "statfs")
    api.h_setxattrs(fs, one, "user.o", b"value", 5, 0)
    count = api.h_getxattrs(fs, one, "user.o", buffer, 4096)
    equal(buffer.raw[:count], b"value", "getxattrs")
    count = api.h_getxattrs(fs, one, None, buffer, 4096)
    equal(b"user.o" in buffer.raw[:count].split(b"\0"), True, "their names")
    api.h_removexattrs(fs, one, "user.o")
    fails(errno.ENODATA, api.h_getxattrs, fs, one, "user.o", buffer, 4096)
    fails(errno.EISDIR, api.h_open, fs, folder, os.O_RDWR)
    fails(errno.ENOTDIR, api.h_opendir, fs, one)
    directory = api.h_opendir(fs, folder)
    equal(sorted(name for name, _ in api.names(directory)), [".", "..", "f"], "opendir")
    api.closedir(directory)
    for thing in (one, folder, root):
        api.h_close(thing)


@check
def objects_have_acls(s):
    acls, access, default = ctypes.CDLL("libacl.so.1"), 0x8000, 0x4000
    acls.acl_from_text.restype = acls.acl_to_any_text.restype = c_void_p
    acls.acl_to_any_text.argtypes = [c_void_p, ctypes.c_char_p, ctypes.c_char, ctypes.c_int]

    def text_of(acl):
        return ctypes.string_at(acls.acl_to_any_text(acl, None, b",", 0x18)).decode()

    def give(thing, kind, text):
        return s.api.h_acl_set(s.fs, thing, kind, acls.acl_from_text(text.encode()))

    s.make("acl")
    s.api.mkdir(s.fs, "acls", 0o755)
    s.api.symlink(s.fs, "acl", "acl-link")
    file, folder, link = (s.api.h_lookupat(s.fs, None, name, None, 0) for name in ("/acl", "/acls", "/acl-link"))
    equal(text_of(s.api.h_acl_get(s.fs, file, access)), "u::rw-,g::r--,o::r--", "as the mode says")
    try:                                            # NFS-Ganesha's listings end at any other error
        s.api.h_acl_get(s.fs, link, access)
    except OSError as error:
        equal(error.errno, errno.ENOENT, "of a link, on GlusterFS's bricks")
    equal(text_of(s.api.h_acl_get(s.fs, folder, default)), "", "a directory without one for new files")
    wanted = "u::rw-,u:1000:r-x,g::r--,g:7:---,m::r-x,o::---"
    for thing, kind in ((file, access), (folder, default)):
        give(thing, kind, wanted)
        equal(text_of(s.api.h_acl_get(s.fs, thing, kind)), wanted, "what was set")
    equal(stat.S_IMODE(s.api.stat_of(s.fs, "acl").mode), 0o650, "the mode follows")
    value = ctypes.create_string_buffer(100)
    equal(s.api.getxattr(s.fs, "acl", "system.posix_acl_access", value, 100), 4 + 6 * 8, "as others see it")
    s.api.setfsuid(1000)
    try:
        fails(errno.EPERM, give, file, access, "u::rw-,g::rw-,o::rw-")
    finally:
        s.api.setfsuid(0)
    for thing in (file, folder, link):
        s.api.h_close(thing)


@check
def volumes_tell_who_they_are(s):
    buffer = ctypes.create_string_buffer(16)
    equal(s.api.get_volumeid(s.fs, None, 0), 16, "size")
    equal(s.api.get_volumeid(s.fs, buffer, 16), 16, "volume id")
    equal(buffer.raw != bytes(16), True, "is one")
    fails(errno.ERANGE, s.api.get_volumeid, s.fs, buffer, 8)
    size = -s.api.get_volfile(s.fs, None, 0)
    text = ctypes.create_string_buffer(size)
    equal(s.api.get_volfile(s.fs, text, size), size, "volume file")
    equal(text.raw.startswith(b"volume "), True, "is text")
    fails(errno.EINVAL, s.api.upcall_register, s.fs, 4, ctypes.cast(1, c_void_p), None)
    fails(errno.ENOTSUP, s.api.sysrq, s.fs, b"?"[0])


@check
def changes_by_others_are_told(s):
    heard, changed = [], threading.Event()

    def hear(upcall, _data):
        event = s.api.upcall_get_event(upcall)
        handle = ctypes.create_string_buffer(16)
        s.api.h_extract_handle(s.api.upcall_inode_get_object(event), handle, 16)
        size = ctypes.cast(s.api.upcall_inode_get_stat(event), ctypes.POINTER(glfs.Stat)).contents.size
        heard.append((s.api.upcall_get_reason(upcall), handle.raw, size,
                      s.api.upcall_inode_get_flags(event) & UP_SIZE))
        s.api.free(upcall)
        changed.set()

    callback, everything = glfs.UPCALL(hear), 0xffffffff
    s.make("watched", b"12345")
    node = s.api.h_lookupat(s.fs, None, "/watched", None, 0)
    handle = ctypes.create_string_buffer(16)
    s.api.h_extract_handle(node, handle, 16)
    equal(s.api.upcall_register(s.fs, everything, callback, None) & 1, 1, "registered")
    other = s.api.connect(s.volume, s.host)
    s.api.truncate(other, "watched", 3)
    equal(changed.wait(20), True, "heard")
    equal(heard[0], (INODE_INVALIDATE, handle.raw, 3, UP_SIZE), "what was told")
    equal(s.api.upcall_unregister(s.fs, everything) & 1, 1, "unregistered")
    s.api.h_close(node)
    s.api.fini(other)


@check_of_ours
def changes_by_others_are_asked_for(s):
    s.make("polled", b"12345")
    asker, event = s.api.connect(s.volume, s.host), c_void_p()
    node = s.api.h_lookupat(asker, None, "/polled", None, 0)
    s.api.h_poll_upcall(asker, byref(event))
    equal((ctypes.get_errno(), event.value), (errno.ENOENT, None), "nothing yet")

    def told_of(flag):
        """The first event that tells of it, and what is in it."""
        event, until = c_void_p(), time.monotonic() + 20
        while time.monotonic() < until:
            s.api.h_poll_upcall(asker, byref(event))
            if not event:
                time.sleep(0.01)
                continue
            change = s.api.upcall_get_event(event)
            if s.api.upcall_inode_get_flags(change) & flag:
                return event, change
            s.api.free(event)
            event = c_void_p()
        raise AssertionError("nobody tells of %#x" % flag)

    s.api.truncate(s.fs, "polled", 3)
    event, change = told_of(UP_SIZE)
    equal((s.api.upcall_get_reason(event), s.api.upcall_get_fs(event)), (INODE_INVALIDATE, asker), "what happened")
    equal(s.api.upcall_inode_get_expire(change) > 0, True, "for how long it is told")
    equal((s.api.upcall_inode_get_pobject(change), s.api.upcall_inode_get_oldpobject(change)), (None, None),
          "no directory changed")
    s.api.free(event)
    s.api.rename(s.fs, "polled", "polled-too")
    event, change = told_of(UP_RENAME)
    for which in (s.api.upcall_inode_get_pstat, s.api.upcall_inode_get_oldpstat):
        equal(ctypes.cast(which(change), ctypes.POINTER(glfs.Stat)).contents.ino, 1, "in the root, and from there")
    s.api.free(event)
    s.api.h_close(node)
    s.api.fini(asker)


# ---------------------------------------------------------------- .meta

OF_THE_PROCESS = ("private", "profile")      # texts that tell what each has done
REFUSED = [                                 # functions of os and of the library alike
    ("mkdir", "/.meta", 0o755), ("mkdir", "/.meta/x", 0o755), ("mknod", "/.meta/x", stat.S_IFREG | 0o644, 0),
    ("symlink", "/outside", "/.meta/x"), ("rmdir", "/.meta"), ("unlink", "/.meta/version"),
    ("unlink", "/.meta/none"), ("rename", "/.meta", "/nowhere"), ("rename", "/.meta/version", "/nowhere"),
    ("rename", "/outside", "/.meta/x"), ("rename", "/outside-folder", "/.meta"),
    ("chmod", "/.meta/version", 0o600), ("open", "/.meta/version", os.O_WRONLY),
    ("open", "/.meta/version", os.O_RDWR | os.O_TRUNC), ("open", "/.meta/none", os.O_RDONLY),
    ("open", "/.meta/version/none", os.O_RDONLY), ("open", "/.meta/version", os.O_DIRECTORY),
]
REFUSED_TO_ROOT = [
    ("rmdir", "/.meta/version"), ("unlink", "/.meta/logging"), ("open", "/.meta/logging", os.O_WRONLY),
    ("link", "/.meta/version", "/nowhere"), ("link", "/.meta/version", "/.meta/x"), ("link", "/outside", "/.meta/x"),
]
REFUSED_TO_OTHERS = [
    ("truncate", "/.meta/version", 0), ("open", "/.meta/measure_latency", os.O_WRONLY),
]


def listed(s, path):
    directory = s.api.opendir(s.fs, path)
    names = [name for name, _ in s.api.names(directory)]
    s.api.closedir(directory)
    return sorted(names)


def equals_the_mount(s, path):
    """Names, attributes, links and texts, down to the leaves."""
    names = os.listdir(s.mount + path)
    equal(listed(s, path), sorted([".", ".."] + names), path)
    for name in names:
        one = "%s/%s" % (path, name)
        found, there = s.api.stat_of(s.fs, one, follow=False), os.lstat(s.mount + one)
        equal((found.mode, found.size, found.nlink, found.uid, found.gid),
              (there.st_mode, there.st_size, there.st_nlink, there.st_uid, there.st_gid), one)
        if stat.S_ISDIR(found.mode):
            equals_the_mount(s, one)
        elif stat.S_ISLNK(found.mode):
            buffer = ctypes.create_string_buffer(4096)
            length = s.api.readlink(s.fs, one, buffer, 4096)
            equal(buffer.raw[:length].decode(), os.readlink(s.mount + one), one)
        elif name not in OF_THE_PROCESS:
            with open(s.mount + one, "rb") as text:
                equal(s.read(one), text.read(), one)


@check_of_ours
def programs_see_what_a_mount_shows_of_itself(s):
    equal(".meta" in listed(s, "/"), False, "the root lists it")
    equal(listed(s, "/.meta"), sorted([".", ".."] + os.listdir(s.mount + "/.meta")), "what there is")
    equals_the_mount(s, "/.meta/graphs/active")
    equal(s.read(os.path.join("/.meta", "root", "type")), b"mount/api\n", "the front door")
    private = s.read("/.meta/graphs/active/%s-client-0/private" % s.volume)
    equal(b"\nconnected = 1\n" in private, True, "the brick is there")
    version = s.read("/.meta/version")
    equal(b'"Package Version"' in version, True, "version")
    fd, found = s.api.open(s.fs, "/.meta/version", os.O_RDONLY), glfs.Stat()
    equal((s.api.get(fd, 2), s.api.get(fd, 3), s.api.get(fd, 100, 1)), (version[:2], version[2:5], version[1:]),
          "in pieces")
    s.api.lseek(fd, 4, os.SEEK_SET)
    equal((s.api.get(fd, 100), s.api.get(fd, 100)), (version[4:], b""), "from an offset")
    s.api.fstat(fd, byref(found))
    equal(found.mode, stat.S_IFREG | 0o444, "fstat")
    s.api.close(fd)
    s.api.access(s.fs, "/.meta/version", os.R_OK)
    s.api.chdir(s.fs, "/.meta/logging")
    equal((s.read("../version"), s.read("../../.meta/version")), (version, version), "from a directory there")
    s.api.chdir(s.fs, "/")


@check_of_ours
def listings_of_meta_bring_attributes_and_objects(s):
    entry, result, found, more = glfs.Dirent(), c_void_p(), glfs.Stat(), c_void_p()
    directory, modes = s.api.opendir(s.fs, "/.meta/logging"), {}
    while s.api.readdirplus_r(directory, byref(found), byref(entry), byref(result)) == 0 and result:
        modes[entry.name] = found.mode
    equal((modes[b"loglevel"], modes[b"logfile"]), (stat.S_IFREG | 0o644, stat.S_IFLNK | 0o777), "modes")
    s.api.seekdir(directory, 3)                     # behind . and .. and the first
    equal(s.api.xreaddirplus_r(directory, 3, byref(more), byref(entry), byref(result)), 3, "both")
    s.api.h_stat(s.fs, s.api.xreaddirplus_get_object(more), byref(found))
    equal(found.mode, modes[entry.name], "by its object")
    s.api.free(more)
    s.api.closedir(directory)
    buffer, handle = ctypes.create_string_buffer(100), ctypes.create_string_buffer(16)
    one = s.api.h_lookupat(s.fs, None, "/.meta/version", None, 0)
    s.api.h_extract_handle(one, handle, 16)
    again = s.api.h_create_from_handle(s.fs, handle.raw, 16, byref(found))
    count = s.api.h_anonymous_read(s.fs, again, buffer, 100, 0)
    equal(buffer.raw[:count], s.read("/.meta/version"), "read without an open")
    fails(errno.EINVAL, s.api.h_readlink, s.fs, one, buffer, 100)
    for thing in (one, again):
        s.api.h_close(thing)
    fails(errno.ENOENT, s.api.h_create_from_handle, s.fs, b".meta".ljust(16, b"\0"), 16, byref(found))


@check_of_ours
def settings_below_meta_are_written(s):
    def measure(text):
        fd = s.api.open(s.fs, "/.meta/measure_latency", os.O_WRONLY | os.O_TRUNC)
        try:
            s.api.put(fd, text)
        finally:
            s.api.close(fd)

    measure(b"1\n")
    equal(s.read("/.meta/measure_latency"), b"1\n", "what was written")
    s.make("measured", b"x")
    profile = s.read("/.meta/graphs/active/%s-client-0/profile" % s.volume)
    measure(b"0\n")
    equal(b".latency.WRITE = AVG:" in profile, True, "it acts")
    fails(errno.EINVAL, measure, b"2\n")


def outcome(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "done"


def refusals_equal_the_mount(s, rows):
    for name, *arguments in rows:
        there = [s.mount + one if isinstance(one, str) else one for one in arguments]
        expected = outcome(getattr(os, name), *there)
        equal(expected != "done", True, "the mount refuses %s%r" % (name, arguments))
        equal(outcome(getattr(s.api, name), s.fs, *arguments), expected, "%s%r" % (name, arguments))


@check_of_ours
def changes_of_meta_fail_as_in_a_mount(s):
    s.make("outside")
    s.api.mkdir(s.fs, "outside-folder", 0o755)
    refusals_equal_the_mount(s, REFUSED + REFUSED_TO_ROOT)
    fails(errno.EPERM, s.api.creat, s.fs, "/.meta/x", os.O_RDWR, 0o644)
    s.api.truncate(s.fs, "/.meta/version", 0)       # means nothing, there as here
    os.seteuid(1000)
    s.api.setfsuid(1000)
    try:
        refusals_equal_the_mount(s, REFUSED + REFUSED_TO_OTHERS)
    finally:
        s.api.setfsuid(0)
        os.seteuid(0)


# ---------------------------------------------------------------- volumes

@check_of_ours
def refusals_are_quick_and_say_why(s):
    began = time.monotonic()
    fails(errno.ENOENT, s.api.connect, "novol", s.host)
    fails(errno.ENOTCONN, s.api.connect, s.volume, s.host, 1)
    fails(errno.ENOTCONN, s.api.connect, s.volume, "no.such.host.invalid")
    unready = s.api.new(s.volume)
    fails(errno.ENOTCONN, s.api.stat_of, unready, "/")
    fails(errno.EINVAL, s.api.init, unready)
    s.api.set_volfile_server(unready, "tcp", s.host, 1)
    s.api.set_volfile_server(unready, "tcp", s.host, 0)
    s.api.init(unready)
    s.api.stat_of(unready, "/")
    s.api.fini(unready)
    if os.environ.get("MORTAR_ROUNDS") == "soak":
        equal(time.monotonic() - began < 30, True, "within seconds")


@check_of_ours
def a_volume_can_come_from_a_file(s):
    text = ctypes.create_string_buffer(-s.api.get_volfile(s.fs, None, 0))
    s.api.get_volfile(s.fs, text, len(text))
    with tempfile.TemporaryDirectory() as home:
        with open(home + "/volfile", "wb") as file:
            file.write(text.raw)
        fs = s.api.new(s.volume)
        s.api.set_volfile(fs, home + "/volfile")
        s.api.set_xlator_option(fs, "*-client-0", "ping-timeout", "33")
        s.api.set_statedump_path(fs, home)
        fails(errno.EINVAL, s.api.set_statedump_path, fs, home + "/volfile")
        s.api.setfspid(fs, 4711)
        s.api.init(fs)
        own = Scene(s.api, fs, s.volume, s.host, s.mount, s.is_ours)
        own.make("from-a-file", b"text")
        equal(s.read("from-a-file"), b"text", "it is the same volume")
        equal(own.read("/.meta/graphs/active/%s-client-0/options/ping-timeout" % s.volume), b"33\n", "an option")
        s.api.sysrq(fs, b"s"[0])
        equal([name for name in os.listdir(home) if ".dump." in name] != [], True, "a statedump")
        s.api.set_logging(fs, home + "/log", 7)
        s.api.sysrq(fs, b"h"[0])
        s.api.set_logging(fs, "/dev/null", 0)
        with open(home + "/log", encoding="utf-8") as log:
            equal("(s)tatedump" in log.read(), True, "the log")
        s.api.fini(fs)


@check_of_ours
def servers_are_taken_off_the_list(s):
    fs = s.api.new(s.volume)
    for port in (1, 0):
        s.api.set_volfile_server(fs, "tcp", s.host, port)
    s.api.unset_volfile_server(fs, "tcp", s.host, 1)
    fails(errno.ENOENT, s.api.unset_volfile_server, fs, "tcp", s.host, 1)
    s.api.init(fs)
    s.api.fini(fs)


@check_of_ours
def a_child_of_fork_begins_anew(s):
    s.make("forked", b"parent")
    fd = s.api.open(s.fs, "forked", os.O_RDWR)
    child = os.fork()
    if child == 0:
        status = 1
        try:
            fails(errno.ENOTCONN, s.api.get, fd, 1)
            fails(errno.ENOTCONN, s.api.stat_of, s.fs, "/")
            own = s.api.connect(s.volume, s.host)
            equal(s.api.stat_of(own, "forked").size, 6, "its own volume")
            s.api.fini(own)
            s.api.fini(s.fs)
            status = 0
        except BaseException:
            traceback.print_exc()
        os._exit(status)
    equal(os.waitpid(child, 0)[1], 0, "the child")
    equal(s.api.get(fd, 6), b"parent", "the parent goes on")
    s.api.close(fd)


def resident_kib():
    with open("/proc/self/statm", encoding="ascii") as pages:
        return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 10


@check_of_ours
def volumes_come_and_go_without_a_trace(s):
    def traces():
        return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))

    cycles, warm = (1000 if os.environ.get("MORTAR_ROUNDS") == "soak" else 20), 0
    if cycles < 1000:
        print("  %d of soak's 1000" % cycles)
    before, began, times_s = traces(), time.monotonic(), []
    for number in range(cycles):
        if number == cycles // 5:
            warm = resident_kib()
        fs = s.api.connect(s.volume, s.host)
        s.api.stat_of(fs, "/")
        ending = time.monotonic()
        equal(s.api.fini(fs), 0, "fini")
        times_s.append(time.monotonic() - ending)
    equal(traces()[1], before[1], "descriptors")
    limit = time.monotonic() + 60       # workers, also those of earlier checks, end when idle
    while traces()[0] > before[0] and time.monotonic() < limit:
        time.sleep(0.1)
    assert traces()[0] <= before[0], "%d threads, and %d before" % (traces()[0], before[0])
    grown = resident_kib() - warm
    median_s = statistics.median(times_s)
    print("  %d volumes in %.2f s, glfs_fini took %.1f ms, at most %.1f ms; %d KiB more after the first fifth"
          % (cycles, time.monotonic() - began, median_s * 1000, max(times_s) * 1000, grown))
    if os.environ.get("MORTAR_ROUNDS") == "soak":
        assert median_s < FINI_S, "glfs_fini takes %.3f s" % median_s
    for _ in range(4):      # the allocator's arenas grow now and then, a leak every time
        if grown >= GROWTH_MAX_KIB:
            warm = resident_kib()
            for _ in range(cycles):
                fs = s.api.connect(s.volume, s.host)
                s.api.stat_of(fs, "/")
                s.api.fini(fs)
            grown = resident_kib() - warm
    assert grown < GROWTH_MAX_KIB, "%d KiB of memory are left" % grown


def main():
    library, volume, host, mount = sys.argv[1:5]
    is_genuine = "--genuine" in sys.argv
    api = glfs.Api(library)
    scene = Scene(api, api.connect(volume, host), volume, host, mount, not is_genuine)
    failed = 0
    for function, is_common in CHECKS:
        if is_genuine and not is_common:
            continue
        began = time.monotonic()
        try:
            function(scene)
            print("ok %s" % function.__name__, flush=True)
            if time.monotonic() - began > SLOW_S:
                print("  %s took %.1f s" % (function.__name__, time.monotonic() - began))
        except Exception as error:
            failed += 1
            line = traceback.extract_tb(error.__traceback__)[1].lineno
            print("BAD %s, line %d: %s" % (function.__name__, line, error), flush=True)
    api.fini(scene.fs)
    os._exit(1 if failed else 0)


main()
