#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Locks end with close, and mappings reach the size that fstat shows, on every mount."""
import errno
import fcntl
import os
import struct

import workers
import harness

WHOLE_FILE = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
LOCKS = {"flock": lambda fd: fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB),
         "OFD": lambda fd: fcntl.fcntl(fd, fcntl.F_OFD_SETLK, WHOLE_FILE)}


def a_lock_is_free_once_close_has_returned(test, volume):
    paths = [volume.mount().path / "f" for _ in range(2)]
    paths[0].touch()
    for name, lock in LOCKS.items():
        refused = 0
        for turn in range(test.number(300, 5000)):
            with open(paths[turn % 2], "r+b", 0) as file:
                refused += bool(harness.errno_of(lock, file))
                file.write(b"x" * (turn % 3 * 1024))
        # A brick waits 0.5 s for the release, and a busy machine can stall for longer.
        test.check(refused <= (0 if test.rounds == "soak" else 2), f"{refused} {name} refusals")


def closing_a_duplicate_keeps_the_lock(test, volume):
    one, other = (volume.mount().path / "f" for _ in range(2))
    one.touch()
    for name, lock in LOCKS.items():
        with open(one, "r+b", 0) as holder, open(other, "r+b", 0) as rival:
            lock(holder)
            os.close(os.dup(holder.fileno()))
            test.equal(harness.errno_of(lock, rival), errno.EAGAIN, f"a second {name} lock")


def a_mapping_reaches_the_size_of_a_growing_file(test, volume):
    one, other = volume.mount().path, volume.mount().path
    for who, reader in (("the writer's mount", one), ("another mount", other)):
        for way in "write", "large", "append", "truncate":
            done = test.run([test.tool("growing-mapping"), way, one / way, reader / way,
                             str(test.number(100, 3000))], limit=600, ok=None)
            test.equal(done.status, 0, f"{way}, mapped on {who}: {done.text}")
            (one / way).unlink()


workers.main([a_lock_is_free_once_close_has_returned, closing_a_duplicate_keeps_the_lock,
              a_mapping_reaches_the_size_of_a_growing_file], __doc__)
