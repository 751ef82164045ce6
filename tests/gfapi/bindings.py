#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""libgfapi as language bindings call it: their structures end after the last named field."""
import ctypes
import errno
import fcntl
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import glfs
import harness
import volumes

CANARY = b"\xa5"


def writes_only(test, size, name, call):
    memory = ctypes.create_string_buffer(CANARY * 512, 512)
    call(memory)
    test.check(memory.raw[:size] != CANARY * size, f"{name} fills the structure")
    test.equal(memory.raw[size:].strip(CANARY), b"", f"what {name} writes after it")


def reserved_fields_are_untouched(test, api, fs):
    fd = api.creat(fs, "/f", os.O_RDWR, 0o644)
    root, listing = api.h_lookupat(fs, None, "/", None, 0), api.opendir(fs, "/")
    entry, result = ctypes.byref(glfs.Dirent()), ctypes.byref(ctypes.c_void_p())
    calls = {
        "stat": lambda out: api.stat(fs, "/f", out),
        "lstat": lambda out: api.lstat(fs, "/f", out),
        "fstat": lambda out: api.fstat(fd, out),
        "h_stat": lambda out: api.h_stat(fs, root, out),
        "h_lookupat": lambda out: api.h_close(api.h_lookupat(fs, root, "f", out, 0)),
        "h_mkdir": lambda out: api.h_close(api.h_mkdir(fs, root, "d", 0o755, out)),
        **{f"readdirplus_r {number}": lambda out: api.readdirplus_r(listing, out, entry, result)
           for number in range(3)},
    }
    for name, call in calls.items():
        writes_only(test, glfs.Stat.unused.offset, name, call)
    writes_only(test, glfs.Statvfs.spare.offset, "statvfs", lambda out: api.statvfs(fs, "/", out))
    api.h_close(root)


def long_lock_owners_are_distinct(test, api, fs):
    def lock(owner):
        fd = api.open(fs, "/f", os.O_RDWR)
        api.fd_set_lkowner(fd, owner, len(owner))
        api.posix_lock(fd, fcntl.F_SETLK, ctypes.byref(glfs.Flock(type=fcntl.F_WRLCK)))

    for tail, expected in (b"a", 0), (b"a", 0), (b"b", errno.EAGAIN), (b"ab", errno.EINVAL):
        test.equal(harness.errno_of(lock, bytes(254) + tail), expected, f"owner ending in {tail}")


def story(test):
    volumes.start(test, "ours", "test")
    api = glfs.Api(volumes.library("ours"))
    fs = api.new("test")
    api.set_volfile_server(fs, "tcp", harness.ADDRESS, 0)
    api.init(fs)
    for case in reserved_fields_are_untouched, long_lock_owners_are_distinct:
        with test.step(case.__name__, limit=120):
            case(test, api, fs)
    api.fini(fs)


harness.main(story, __doc__)
