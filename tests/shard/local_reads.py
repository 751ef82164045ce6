#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On a server, a mount and libgfapi read an image without its bricks, and never stale blocks."""
import ctypes
import mmap
import os
import pathlib
import queue
import re
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", name) for name in ("lib", "gfapi")]
import clinic as clinics
import glfs
import harness
import volumes

BLOCK, BLOCKS = 4 << 20, 4
PAGE = 1 << 16      # more than the bricks send otherwise while the test looks


def fill(path, byte):
    """Each block gets its own byte, after a hole, so that a read from the wrong place shows."""
    with open(path, "r+b", buffering=0) as file:
        for block in range(BLOCKS):
            os.pwrite(file.fileno(), bytes([byte[0] + block]) * 2 * PAGE, block * BLOCK + PAGE)
        os.fsync(file.fileno())


def bytes_read(read):
    page, seen = mmap.mmap(-1, PAGE), set()
    for block in list(range(BLOCKS)) * 10:
        assert read(page, block * BLOCK + PAGE) == PAGE
        seen |= {(byte - block) % 256 for byte in set(page[::512])}
    return seen


def serve_api_reads(library):
    """Runs on the server, and prints what it reads for each line of input."""
    api, results = glfs.Api(library), queue.Queue()
    fs = api.connect("v", "s1")
    fd = api.open(fs, "/image", os.O_RDWR | os.O_DIRECT)
    done = glfs.CALLBACK(lambda _, count, __, stat, ___: results.put((count, stat[0].size)))

    def read(page, offset):
        return api.pread(fd, ctypes.byref(ctypes.c_char.from_buffer(page)), PAGE, offset, 0, None)

    def read_async(page, offset):
        api.pread_async(fd, ctypes.byref(ctypes.c_char.from_buffer(page)), PAGE, offset, 0, done,
                        None)
        count, size = results.get()
        assert size == (BLOCKS - 1) * BLOCK + 3 * PAGE
        return count

    for _ in sys.stdin:
        print(*bytes_read(read_async) | bytes_read(read), flush=True)
    api.fini(fs)


class Readers:
    def __init__(self, server, mount):
        self.server, self.test = server, server.test
        self.fd = os.open(mount.dir + "/image", os.O_RDWR | os.O_DIRECT)
        self.api = subprocess.Popen(
            [*server.prefix, sys.executable, HERE + "/local_reads.py", "api",
             volumes.library("ours")], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def read(self):
        print(file=self.api.stdin, flush=True)
        seen = set(map(int, self.api.stdout.readline().split()))
        assert seen, "the libgfapi reader has ended"
        return bytes(seen | bytes_read(lambda page, offset: os.preadv(self.fd, [page], offset)))

    def bytes_sent(self):
        status = self.server.gluster("volume", "status", "v", "clients", "--xml")
        return sum(map(int, re.findall(r"<bytesWrite>(\d+)", status)))

    def reach_a_brick(self):
        before = self.bytes_sent()
        self.read()
        return self.bytes_sent() - before >= PAGE

    def check(self, byte):
        self.test.equal(self.read(), byte, "the data")
        self.test.await_true(lambda: not self.reach_a_brick(), "no read reaches a brick", 120)
        self.test.equal(self.read(), byte, "the data under leases")

    def close(self):
        os.close(self.fd)
        self.api.communicate()


def overwrites_are_single_requests(mount, fd):
    """The margin is for what is sent per second or per burst, such as locks and the mtime."""
    def requests():
        dumps = sorted(pathlib.Path(mount.dir, ".meta/graphs/active").glob("v-client-*/private"))
        return [int(re.search(r"msgs_sent ?= ?(\d+)", one.read_text())[1]) for one in dumps]

    page, count, before = mmap.mmap(-1, 4096), 400, requests()
    for number in range(count):
        os.pwrite(fd, page, number % BLOCKS * BLOCK + PAGE)
    return [count <= new - old < 1.5 * count for new, old in zip(requests(), before)] == [True] * 3


def main(test):
    clinic = clinics.Clinic(test)
    pool, gluster = clinic.pool, clinic.here.gluster
    shutil.copytree(HERE + "/../../packaging/groups", pool[0].work + "/groups", dirs_exist_ok=True)
    volume = pool.create("v", "replica 3", {"group": "virt", "features.shard-block-size": "4MB"})
    other, own = pool.mount("v").dir + "/image", pool.mount("v", on=pool[0])
    harness.write_text(other, "")
    fill(other, b"a")
    readers = Readers(pool[0], own)

    def leases():
        """Each lent descriptor holds a lock."""
        return test.run(["grep", "-r", "OFDLCK", f"/proc/{own.pid}/fdinfo"],
                        ok=None).text.count("OFDLCK")

    with test.step("busy blocks get leases", 300):
        test.check(readers.reach_a_brick(), "the first reads are counted")
        readers.check(b"a")
    with test.step("another client overwrites them", 300):
        fill(other, b"b")
        readers.check(b"b")
    with test.step("another client replaces them", 300):
        os.truncate(other, 0)
        fill(other, b"c")
        readers.check(b"c")
    with test.step("the local brick misses writes and is healed", 300):
        name = volume.bricks[0].name
        gluster("volume", "reset-brick", "v", name, "start")
        fill(other, b"d")
        test.equal(readers.read(), b"d", "the data without that brick")
        gluster("volume", "reset-brick", "v", name, name, "commit", "force")
        readers.check(b"d")
    with test.step("idle leases go back", 300):
        test.check(leases() > 1 or readers.reach_a_brick(), "the blocks have leases")
        test.await_true(lambda: leases() <= 1, "only the open file has a lease", 120)
    with test.step("health names the old settings", 300):
        gluster("volume", "set", "v", "cluster.choose-local", "off")
        clinic.cure(clinic.see("READS_NOT_LOCAL", "healthy"))
        gluster("volume", "set", "v", "client.event-threads", "4")
        clinic.cure(clinic.see("CLIENT_THREADS_SLOW", "healthy"))
    with test.step("an overwrite", 300):
        test.await_true(lambda: overwrites_are_single_requests(own, readers.fd),
                        "it is one request to each brick", 120)
    readers.close()


if sys.argv[1:2] == ["api"]:
    serve_api_reads(sys.argv[2])
else:
    harness.main(main, __doc__, leases=True)
