#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A server's own mount reads the blocks of an image without its bricks, and never stale ones."""
import mmap
import os
import re
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(HERE, "..", "lib"))
import clinic as clinics
import harness

BLOCK, BLOCKS = 4 << 20, 4
PAGE = 1 << 16      # more than the bricks send otherwise while the test looks


def fill(path, byte):
    with open(path, "r+b", buffering=0) as file:
        for block in range(BLOCKS):
            os.pwrite(file.fileno(), byte * 2 * PAGE, block * BLOCK)
        os.fsync(file.fileno())


def bytes_read(fd):
    page, seen = mmap.mmap(-1, PAGE), set()
    for block in list(range(BLOCKS)) * 10:
        seen |= set(page[:os.preadv(fd, [page], block * BLOCK)])
    return bytes(sorted(seen))


def main(test):
    clinic = clinics.Clinic(test)
    pool, gluster = clinic.pool, clinic.here.gluster
    shutil.copytree(HERE + "/../../packaging/groups", pool[0].work + "/groups", dirs_exist_ok=True)
    volume = pool.create("v", "replica 3", {"group": "virt", "features.shard-block-size": "4MB"})
    other, own = pool.mount("v").dir + "/image", pool.mount("v", on=pool[0])
    harness.write_text(other, "")
    fill(other, b"a")
    fd = os.open(own.dir + "/image", os.O_RDWR | os.O_DIRECT)

    def bytes_sent():
        status = gluster("volume", "status", "v", "clients", "--xml")
        return sum(map(int, re.findall(r"<bytesWrite>(\d+)", status)))

    def reads_reach_a_brick():
        before = bytes_sent()
        bytes_read(fd)
        return bytes_sent() - before >= PAGE

    def leases():
        """Each lent descriptor holds a lock."""
        return test.run(["grep", "-r", "OFDLCK", f"/proc/{own.pid}/fdinfo"],
                        ok=None).text.count("OFDLCK")

    def check(byte):
        test.equal(bytes_read(fd), byte, "the data")
        test.await_true(lambda: not reads_reach_a_brick(), "no read reaches a brick", 120)
        test.equal(bytes_read(fd), byte, "the data under leases")

    with test.step("busy blocks get leases", 300):
        test.check(reads_reach_a_brick(), "the first reads are counted")
        check(b"a")
    with test.step("another client overwrites them", 300):
        fill(other, b"b")
        check(b"b")
    with test.step("another client replaces them", 300):
        os.truncate(other, 0)
        fill(other, b"c")
        check(b"c")
    with test.step("the local brick misses writes and is healed", 300):
        name = volume.bricks[0].name
        gluster("volume", "reset-brick", "v", name, "start")
        fill(other, b"d")
        test.equal(bytes_read(fd), b"d", "the data without that brick")
        gluster("volume", "reset-brick", "v", name, name, "commit", "force")
        check(b"d")
    with test.step("idle leases go back", 300):
        test.check(leases() > 1 or reads_reach_a_brick(), "the blocks have leases")
        test.await_true(lambda: leases() <= 1, "only the open file has a lease", 120)
    with test.step("health names the old setting", 300):
        gluster("volume", "set", "v", "cluster.choose-local", "off")
        clinic.cure(clinic.see("READS_NOT_LOCAL", "healthy"))
    os.close(fd)


harness.main(main, __doc__, leases=True)
