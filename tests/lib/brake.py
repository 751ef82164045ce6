# SPDX-License-Identifier: LGPL-2.1-or-later
"""Gives a job that walks a brick a steady pace on any machine, and counts what it opens."""
import ctypes
import os
import select
import struct
import threading
import time

FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_ALLOW = 1, 4, 1, 1
FAN_OPEN_PERM, FAN_ONDIR = 0x10000, 0x40000000
AT_FDCWD = -100
EVENT = struct.Struct("16xi4x")


class Brake(threading.Thread):
    """Within a `with`, fanotify holds up each open of these files or directories."""

    def __init__(self, paths, delay_s):
        super().__init__(daemon=True)
        libc = ctypes.CDLL(None, use_errno=True)
        self.delay_s, self.visits, self.is_over = delay_s, [], False
        self.fd = libc.fanotify_init(FAN_CLOEXEC | FAN_CLASS_CONTENT, os.O_RDONLY | os.O_CLOEXEC)
        mask = ctypes.c_uint64(FAN_OPEN_PERM | FAN_ONDIR)
        for path in paths:
            if libc.fanotify_mark(self.fd, FAN_MARK_ADD, mask, AT_FDCWD, os.fsencode(path)) < 0:
                raise OSError(ctypes.get_errno(), "fanotify", path)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.join()
        os.close(self.fd)

    def run(self):
        """Successive opens of one inode are one visit."""
        os.set_blocking(self.fd, False)
        while not self.is_over:
            select.select([self.fd], [], [], 0.1)
            try:
                opened, = EVENT.unpack(os.read(self.fd, EVENT.size))
            except BlockingIOError:
                continue
            if (inode := os.fstat(opened).st_ino) not in self.visits[-1:]:
                self.visits.append(inode)
                time.sleep(self.delay_s)
            os.write(self.fd, struct.pack("iI", opened, FAN_ALLOW))
            os.close(opened)

    def reached(self):
        return len(set(self.visits))

    def repeated(self):
        """Until the last one was reached."""
        last = list(dict.fromkeys(self.visits))[-1]
        return self.visits.index(last) + 1 - self.reached()
