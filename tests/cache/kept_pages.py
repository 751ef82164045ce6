#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Cached pages survive a mount's own writes, and other mounts' appends, links and chmod.

The reader is a member of the file's group. `sim-stack mounts` has the races."""
import contextlib
import mmap
import os
import re

import support

SIZE, PAGE = 4 << 20, 4096
MEMBER, GROUP = 1234, 4321


@contextlib.contextmanager
def as_member():
    groups = os.getgroups()
    os.setgroups([GROUP])
    os.setegid(MEMBER)
    os.seteuid(MEMBER)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(groups)


@contextlib.contextmanager
def fetching(test, mount, most, what):
    def fetched():
        return int(re.search(r"^bytes_read=(\d+)$", mount.statedump(), re.M)[1])

    before = fetched()
    yield
    count = fetched() - before
    test.check(count <= most, f"{what}: {count} bytes are fetched, of at most {most}")


class Shared:
    """A file that one mount has cached, and another can change."""

    def __init__(self, test, volume):
        self.test, self.mount, other = test, volume.mount(), volume.mount()
        self.data, self.there = bytearray(test.random.randbytes(SIZE)), other.path / "f"
        self.there.write_bytes(self.data)
        os.chown(self.there, 0, GROUP)
        os.chmod(self.there, 0o660)
        self.root = os.open(self.mount.path, os.O_RDONLY)
        volume.cleanup.callback(os.close, self.root)
        self.check("the first read")

    @contextlib.contextmanager
    def opened(self):
        with as_member():
            fd = os.open("f", os.O_RDWR, dir_fd=self.root)
        try:
            yield fd
        finally:
            os.close(fd)

    def check(self, what):
        with self.opened() as fd, as_member():
            data = os.pread(fd, 2 * SIZE, 0)
        self.test.check(data == self.data, f"{what} is right")

    def overwrite_there(self):
        before = self.there.stat()
        with open(self.there, "r+b") as file:
            file.write(b"other")
        os.utime(self.there, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.data[:5] = b"other"


def own_writes_keep_pages(test, volume):
    shared = Shared(test, volume)
    most = 4 * PAGE     # a write may drop its own pages (refilled.h); the reads take 200 MiB
    with fetching(test, shared.mount, most, "own writes"), shared.opened() as fd, as_member():
        mtimes, wrong = [os.fstat(fd).st_mtime_ns], 0
        for _ in range(50):
            at, data = test.random.randrange(SIZE - PAGE), test.random.randbytes(PAGE)
            os.pwrite(fd, data, at)
            shared.data[at:at + PAGE] = data
            wrong += os.pread(fd, 2 * SIZE, 0) != shared.data
            mtimes.append(os.fstat(fd).st_mtime_ns)
    test.equal(wrong, 0, "wrong reads")
    test.equal(mtimes, sorted(set(mtimes)), "stat shows the mtime of each write")
    shared.overwrite_there()
    shared.check("another mount's overwrite")


def links_and_modes_keep_pages(test, volume):
    shared = Shared(test, volume)
    with fetching(test, shared.mount, 0, "a link and a chmod"):
        os.link(shared.there, shared.there.with_name("link"))
        os.chmod(shared.there, 0o664)
        shared.check("a read after them")
    shared.overwrite_there()
    shared.check("another mount's overwrite")


def new_rights_count_at_once(test, volume):
    def may_open():
        with contextlib.suppress(PermissionError), shared.opened():
            return True
        return False

    shared, wrong = Shared(test, volume), {0o600: 0, 0o660: 0}
    with shared.opened() as fd:
        for mode in (0o600, 0o660) * 150:
            os.pwrite(fd, b"x", 0)
            os.pread(fd, SIZE, 0)
            os.fsync(fd)
            os.chmod(shared.there, mode)
            wrong[mode] += may_open() != (mode == 0o660)
    test.equal(wrong, {0o600: 0, 0o660: 0}, "opens that are judged by the former mode")


def appends_keep_pages(test, volume):
    shared = Shared(test, volume)
    with fetching(test, shared.mount, SIZE // 4, "20 appends"), shared.opened() as fd, \
            mmap.mmap(fd, SIZE, prot=mmap.PROT_READ) as mapping:
        for _ in range(20):
            data = test.random.randbytes(test.random.randrange(1, 2 * PAGE))
            with open(shared.there, "ab") as file:
                file.write(data)
            shared.data += data
            shared.check("a read after an append")
            test.check(mapping[:] == shared.data[:SIZE], "the mapping is right")


def files_that_are_read_back_stay_cached(test, volume):
    mount, data = volume.mount(), test.random.randbytes(SIZE)
    for name, most in (("first", SIZE), ("second", 0), ("second", 0)):
        with fetching(test, mount, most, f"the {name} file"):
            (mount.path / name).write_bytes(data)
            test.check((mount.path / name).read_bytes() == data, f"the {name} file is right")
        data = data[::-1]


if __name__ == "__main__":
    support.main([own_writes_keep_pages, links_and_modes_keep_pages, new_rights_count_at_once,
                  appends_keep_pages, files_that_are_read_back_stay_cached], __doc__)
