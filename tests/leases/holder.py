#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A libgfapi client that the lease tests control: one JSON call per line, one JSON result back.

    holder.py LIBRARY VOLUME HOST UID"""
import contextlib
import ctypes
import fcntl
import json
import mmap
import os
import queue
import random
import signal
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "gfapi"))
import glfs         # noqa: E402

BLOCK = 4096


class Client:
    def __init__(self, library, volume, host, uid):
        self.api = glfs.Api(library)
        os.setgroups([])
        os.setgid(int(uid))
        os.setuid(int(uid))
        name, _, subdir = volume.partition("/")
        self.fs = self.api.new(name)
        self.api.set_volfile_server(self.fs, "tcp", host, 0)
        if subdir:
            self.api.set_xlator_option(self.fs, "*-client-*", "subdir-mount", "/" + subdir)
        self.api.init(self.fs)
        self.fd = None
        self.callbacks = []

    def open(self, name, flags):
        self.fd = self.api.open(self.fs, name, flags)

    def act_for(self, uid):
        self.api.setfsuid(uid)

    def close(self):
        self.api.close(self.fd)

    def write(self, text, offset=0):
        return self.api.pwrite(self.fd, text.encode(), len(text), offset, 0, None, None)

    def read(self, count, offset=0):
        return self.api.get(self.fd, count, offset).decode()

    def lock(self):
        self.api.posix_lock(self.fd, fcntl.F_SETLK, ctypes.byref(glfs.Flock(type=fcntl.F_WRLCK)))

    def fork(self):
        """Returns the pid of a child that does nothing."""
        pid = os.fork()
        while pid == 0:
            signal.pause()
        return pid

    def descriptors(self, inode):
        """For each descriptor of that brick file: its access mode, and whether it can be reopened
        for writing."""
        found = []
        for number in map(int, os.listdir("/proc/self/fd")):
            with contextlib.suppress(OSError):
                if os.fstat(number).st_ino == inode:
                    found.append([fcntl.fcntl(number, fcntl.F_GETFL) & os.O_ACCMODE, False])
                    os.close(os.open(f"/proc/self/fd/{number}", os.O_RDWR))
                    found[-1][1] = True
        return found

    def transfer_all(self, function, memory, skew, on_completion=None):
        """Transfers all blocks at once. Returns the distinct pairs of result and file size."""
        results = queue.Queue()
        offsets = range(0, len(memory) - skew, BLOCK)

        def complete(_fd, result, _before, after, _data):
            if on_completion:
                on_completion()
            results.put((result, after.contents.size if after else None))

        callback = glfs.CALLBACK(complete)
        self.callbacks.append(callback)
        start = ctypes.addressof(ctypes.c_char.from_buffer(memory)) + skew
        for offset in offsets:
            function(self.fd, ctypes.c_char_p(start + offset), BLOCK, offset, 0, callback, None)
        return {results.get() for _ in offsets}

    def write_and_read_async(self, seed, blocks, skew=0):
        source, target = (mmap.mmap(-1, blocks * BLOCK + skew) for _ in range(2))
        source[skew:] = random.Random(seed).randbytes(blocks * BLOCK)
        results = self.transfer_all(self.api.pwrite_async, source, skew)
        results |= self.transfer_all(self.api.pread_async, target, skew)
        return [source[:] == target[:], sorted(results)]

    def read_async(self, blocks):
        memory = mmap.mmap(-1, blocks * BLOCK)
        results = self.transfer_all(self.api.pread_async, memory, 0)
        return [sorted(results, key=lambda pair: pair[0]), memory[:].decode()]

    def transfer_in_turn(self, function, memory):
        """One block at a time, each from a thread that ends at once."""
        results = queue.Queue()
        callback = glfs.CALLBACK(lambda _fd, result, *_: results.put(result))
        self.callbacks.append(callback)
        start = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        for offset in range(0, len(memory), BLOCK):
            threading.Thread(target=function, args=(self.fd, ctypes.c_char_p(start + offset), BLOCK,
                                                    offset, 0, callback, None)).start()
            assert results.get() == BLOCK

    def write_and_read_in_turn(self, seed, blocks):
        """Returns whether the data is right, and whether Linux AIO was used."""
        source, target = (mmap.mmap(-1, blocks * BLOCK) for _ in range(2))
        source[:] = random.Random(seed).randbytes(blocks * BLOCK)
        self.transfer_in_turn(self.api.pwrite_async, source)
        self.transfer_in_turn(self.api.pread_async, target)
        with open("/proc/self/maps", encoding="utf-8") as maps:
            return [source[:] == target[:], "[aio]" in maps.read()]

    def wait_for_a_read_in_a_callback(self):
        def read(on_completion=None):
            return self.transfer_all(self.api.pread_async, mmap.mmap(-1, BLOCK), 0, on_completion)

        return sorted(read(read))


def main():
    client = Client(*sys.argv[1:])
    for line in sys.stdin:
        name, *arguments = json.loads(line)
        try:
            result = getattr(client, name)(*arguments)
        except OSError as error:
            result = -error.errno
        print(json.dumps(result), flush=True)
    client.api.fini(client.fs)


if __name__ == "__main__":
    main()
