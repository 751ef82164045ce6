#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Programs on two mounts store through mappings of one file, and lose nothing.

`sim-stack mounts` has the races."""
import contextlib
import errno
import fcntl
import mmap
import os
import sqlite3
import struct
import subprocess
import time

import support
import harness

PAGE = 4096


@contextlib.contextmanager
def mapped(path):
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        yield file.fileno(), memory


def two_paths(volume, data):
    here, there = (volume.mount().path / "f" for _ in range(2))
    here.write_bytes(data)
    return here, there


def lock(fd, kind, start, length=1):
    return harness.errno_of(fcntl.lockf, fd, kind | fcntl.LOCK_NB, length, start)


def alternate_rows_stay(test, volume):
    """Rows of numbers, in which only some bytes change."""
    size = 40 * PAGE + 8
    paths = two_paths(volume, b"")
    for row_bytes, data in (1000, bytes(size)), (8, test.random.randbytes(size)):
        paths[0].write_bytes(data)
        wanted = bytearray(data)
        with mapped(paths[0]) as (_, even), mapped(paths[1]) as (_, odd):
            for turn in range(3):
                for row in range(size // row_bytes):
                    at = slice(row * row_bytes, (row + 1) * row_bytes)
                    wanted[at] = struct.pack("d", row + turn) * (row_bytes // 8)
                    (even, odd)[row % 2][at] = wanted[at]
                even.flush()
                odd.flush()
        test.check(all(path.read_bytes() == wanted for path in paths), f"rows of {row_bytes} bytes")


def flushes_on_one_mount_share_a_turn(test, volume):
    mount = volume.mount()
    (mount.path / "f").write_bytes(bytes(PAGE))
    began = time.monotonic()
    with mapped(mount.path / "f") as (_, memory):
        for count in range(1, 200):
            memory[count] = count
            memory.flush()
    allowed = 2 + (time.monotonic() - began) / 0.2
    turns = support.counter(mount, "write_back_turns")
    test.check(0 < turns <= allowed, f"{turns} turns, of {allowed:.0f} allowed")


def a_lone_mount_writes_whole_pages(test, volume):
    """As LMDB does it: the truncation costs the mount its lease on the pages that it has kept."""
    if "disperse" in test.args.volume:
        return
    mount = volume.mount()
    (mount.path / "lone").write_bytes(b"o" * 4 * PAGE)
    for value in range(20):
        with mapped(mount.path / "lone") as (fd, memory):
            os.ftruncate(fd, 4 * PAGE)
            for at in range(0, 4 * PAGE, PAGE):
                memory[at] = value
                memory.flush()
    merges = support.counter(mount, "write_back_merges")
    test.check(merges <= 20, f"{merges} of 80 write-backs were compared and merged")


def a_mapping_keeps_what_others_write(test, volume):
    here, there = two_paths(volume, b"o" * 2 * PAGE)
    with mapped(here) as (fd, memory), open(there, "r+b", 0) as other:
        memory[0:1] = b"m"
        os.pwrite(fd, b"w", 1)
        memory[1:2] = b"o"
        os.pwrite(other.fileno(), b"p", 2)
        os.fsync(other.fileno())
        memory.flush()
    test.equal(there.read_bytes()[:4], b"mopo", "the first bytes")


def a_page_without_a_copy_fails_only_in_a_conflict(test, volume):
    """It was cached before the file was opened for writing."""
    here, there = two_paths(volume, b"")
    there.write_bytes(b"o" * 64 * PAGE)
    for offset, error in (PAGE, 0), (1, errno.EIO):
        with open(here, "rb") as reader:
            os.posix_fadvise(reader.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            reader.read()
            fd, other = os.open(here, os.O_RDWR), os.open(there, os.O_WRONLY)
            with mmap.mmap(fd, 0) as memory:
                memory[0] += 1
                os.pwrite(other, b"p", offset)
                os.fsync(other)
                result, first = harness.errno_of(memory.flush), memory[0]
            harness.errno_of(os.close, fd)
            os.close(other)
        test.check(result in (0, error), f"msync returns {result}")
        data = there.read_bytes()
        test.equal(data[offset:offset + 1], b"p", "the other mount's byte")
        test.check(result or data[0] == first, "the store, since msync has succeeded")


def a_database_waits_for_its_mounts_turn(test, volume):
    def waits(mount):
        before = support.counter(mount, "requests")
        time.sleep(0.5)     # SQLite would try again sooner
        return support.counter(mount, "requests_running") > 0 and \
            support.counter(mount, "requests") == before

    first, *others = (volume.mount() for _ in range(3))
    waiters = []
    with contextlib.closing(sqlite3.connect(first.path / "db", isolation_level=None)) as db:
        db.executescript("pragma journal_mode = wal; create table t(x); insert into t values(0)")
        for mount in others:
            waiters.append(subprocess.Popen(["sqlite3", mount.path / "db",
                                             "insert into t values(1)"]))
            test.await_true(lambda: waits(mount) or waiters[-1].poll() is not None, "a wait")
        test.equal([one.poll() for one in waiters], [None, None], "the other mounts wait")
        db.execute("insert into t values(0)")
    test.equal([one.wait() for one in waiters], [0, 0], "their exit codes")
    said = test.run(["sqlite3", first.path / "db", "select x from t"]).text
    test.equal(said.split(), ["0", "0", "1", "1"], "the rows")


def the_rule_outlasts_the_bricks(test, volume):
    here, there = two_paths(volume, bytes(PAGE))
    with open(there, "r+b") as other:
        with mapped(here) as (fd, memory):
            lock(fd, fcntl.LOCK_EX, 0)
            memory[0] = 1
            lock(fd, fcntl.LOCK_SH, 0)
            test.equal(lock(other, fcntl.LOCK_SH, 9, 2), errno.EAGAIN, "another mount's lock")
            test.equal(harness.errno_of(fcntl.flock, other, fcntl.LOCK_EX), 0, "its flock")
            test.equal(len(there.read_bytes()), PAGE, "a backup")
            for brick in volume.bricks:
                brick.kill()
            volume.server.gluster("volume", "start", volume.name, "force")
            test.await_true(lambda: lock(other, fcntl.LOCK_SH, 9, 2) == errno.EAGAIN,
                            "another mount's lock is refused after a restart")
            test.await_true(lambda: lock(fd, fcntl.LOCK_EX, 1) == 0, "the first mount's next lock")
        test.await_true(lambda: lock(other, fcntl.LOCK_SH, 9) == 0, "a lock after the close")


def mounts_lock_their_own_records(test, volume):
    """Each keeps its first record locked, and both count in a third one, without an msync."""
    paths = two_paths(volume, bytes(PAGE))
    with mapped(paths[0]) as one, mapped(paths[1]) as two:
        for count, (fd, memory) in enumerate((one, two) * 5):
            own = 100 + count % 2 * 100
            test.equal([lock(fd, fcntl.LOCK_EX, start, 8) for start in (own, 0)], [0, 0], "locks")
            test.equal(memory[0], count, "the count")
            memory[0] += 1
            memory[own] += 1
            fcntl.lockf(fd, fcntl.LOCK_UN, 8)
        fcntl.lockf(one[0], fcntl.LOCK_UN)
        test.equal(lock(one[0], fcntl.LOCK_EX, 200), errno.EAGAIN, "a byte of the other's record")
    test.equal(list(paths[0].read_bytes()[:201:100]), [10, 5, 5], "the records")


def programs_can_take_turns(test, volume):
    paths = two_paths(volume, bytes(PAGE))
    with mapped(paths[0]) as one, mapped(paths[1]) as two:
        for count, (fd, memory) in enumerate((one, two) * 10):
            test.equal((lock(fd, fcntl.LOCK_EX, 0), memory[0]), (0, count), "the lock and count")
            memory[0] += 1
            fcntl.lockf(fd, fcntl.LOCK_UN)
        test.equal(harness.errno_of(fcntl.flock, fd, fcntl.LOCK_EX | fcntl.LOCK_NB), 0,
                   "a flock, which the mounts' marks must not hinder")


def files_that_are_not_mapped_are_locked_by_range(test, volume):
    paths = two_paths(volume, bytes(PAGE))
    with open(paths[0], "r+b") as one, open(paths[1], "r+b") as two, \
            mmap.mmap(one.fileno(), 0, prot=mmap.PROT_READ):
        for byte, file in enumerate((one, two) * 3):
            test.equal([lock(file, kind, byte) for kind in (fcntl.LOCK_EX, fcntl.LOCK_SH)], [0, 0],
                       "a lock and its downgrade")


if __name__ == "__main__":
    support.main([alternate_rows_stay, flushes_on_one_mount_share_a_turn,
                  a_lone_mount_writes_whole_pages, a_mapping_keeps_what_others_write,
                  a_page_without_a_copy_fails_only_in_a_conflict,
                  a_database_waits_for_its_mounts_turn, the_rule_outlasts_the_bricks,
                  mounts_lock_their_own_records,
                  programs_can_take_turns, files_that_are_not_mapped_are_locked_by_range], __doc__)
