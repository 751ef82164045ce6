#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With checksums, clients on the brick's host read without the brick, and get no damaged byte."""
import errno
import mmap
import os
import pathlib
import random
import re
import time

import support
from support import FILE_BYTES, harness, stopped

TEXT = random.Random(1).randbytes(FILE_BYTES // 2).hex()
RANGES = [(4096, 0), (65536, 8192), (512, 4608), (5000, 3), (8192, FILE_BYTES - 4096),
          (4096, FILE_BYTES)]


def enable(volume):
    volume.command("bitrot", "enable")
    volume.command("stop")      # ends the pause in which the bricks grant no leases
    volume.command("start")
    volume.remote = volume.mount(on=volume.pool.client)
    rewrite(volume, TEXT)


def rewrite(volume, text):
    with open(volume.remote.dir + "/f", "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def spoil(volume, data, offset):
    with open(volume.backing, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)


def libgfapi_checks_what_it_reads(test, volume):
    enable(volume)
    holder = volume.holder(uid=1000)
    for flags in (0, os.O_DIRECT):
        holder.lease(os.O_RDONLY | flags)
        holder.call("read", 4096)       # the table is in memory now
        with stopped(volume.brick_pid()):
            for count, offset in RANGES:
                test.check(holder.call("read", count, offset) == TEXT[offset:offset + count],
                           f"{count} bytes at {offset}, without the brick")
            test.equal(holder.call("read_async", 8), [[[4096, FILE_BYTES]], TEXT[:8 * 4096]],
                       "asynchronous reads, without the brick")
        holder.call("close")
    holder.lease(os.O_RDONLY)
    spoil(volume, b"rot", 4096 + 700)
    for count, offset in ((4096, 4096), (65536, 0), (10, 4096 + 700), (10, 4096)):
        test.equal(holder.call("read", count, offset), -errno.EIO, f"{count} bytes at {offset}")
    test.equal([result for result, _ in holder.call("read_async", 2)[0]], [-1, 4096],
               "asynchronous reads of a damaged block and a good one")
    with stopped(volume.brick_pid()):
        test.equal(holder.call("read", 4096), TEXT[:4096], "a good block, without the brick")


def a_dropped_table_confirms_nothing(test, volume):
    enable(volume)
    holder = volume.holder().lease(os.O_RDONLY)
    rewrite(volume, TEXT[::-1])
    spoil(volume, TEXT[:4096].encode(), 0)
    test.equal(holder.call("read", 4096), -errno.EIO, "a block whose write the disk has lost")


def checksums_count_before_they_are_stored(test, volume):
    """The brick stands still from just after the write, so that its table has the old checksum."""
    enable(volume)
    holder, page = volume.holder().lease(os.O_RDONLY), mmap.mmap(-1, 4096)
    file = volume.open(volume.remote, os.O_RDWR | os.O_DIRECT)
    pid = volume.brick_pid()
    for letter in b"a", b"b":
        page[:] = letter * 4096
        os.pwrite(file.fileno(), page, 0)
    with stopped(pid):
        spoil(volume, b"a" * 4096, 0)
        holder.send("read", 4096)
        time.sleep(0.3)
    test.equal(holder.receive(), -errno.EIO, "a block whose write the disk has lost")
    for letter in b"c", b"d", b"e":
        page[:] = letter * 4096
        os.pwrite(file.fileno(), page, 8192)
    with stopped(pid):
        test.equal(holder.call("read", 8192, 4096), TEXT[4096:8192] + "e" * 4096,
                   "a new block, without the brick")


def reads_into_one_buffer_are_not_repeated(test, volume):
    def served_bytes():
        counts = pathlib.Path(f"/proc/{volume.brick_pid()}/io").read_text(encoding="ascii")
        return int(re.search(r"(?m)^read_bytes: (\d+)", counts)[1])

    enable(volume)
    for size in 4096, 65536:
        before = served_bytes()
        volume.server.run(["qemu-img", "bench", "-f", "raw", "-t", "none", "-d", "16", "-c", "4000",
                           "-s", str(size), f"gluster://{volume.server.address}/{volume.name}/f"],
                          env={"LD_LIBRARY_PATH": os.path.dirname(support.volumes.library("ours"))})
        served = (served_bytes() - before) // size
        test.check(served <= 40, f"{served} of 4,000 reads of {size} bytes went through the brick")


def leases_from_before_the_checksums_are_recalled(test, volume):
    holder = volume.holder().lease(os.O_RDONLY)
    volume.command("bitrot", "enable")
    volume.expect(lambda: not holder.descriptors(), "the lease goes back")
    rewrite(volume, TEXT)
    volume.expect(holder.use, "the client gets another")
    spoil(volume, b"rot", 0)
    test.equal(holder.call("read", 4096), -errno.EIO, "a damaged block")


def a_mount_gets_only_a_read_lease(test, volume):
    enable(volume)
    file = volume.open(volume.mount(args=["--direct-io-mode=enable"]), os.O_RDWR)
    volume.expect(lambda: os.pread(file.fileno(), 4096, 0) and volume.leases(), "it gets a lease")
    test.equal([(one["access"], one["kind"]) for one in volume.leases()], [("read", "descriptor")],
               "the leases")
    os.pwrite(file.fileno(), b"new", 2 * FILE_BYTES)
    os.fsync(file.fileno())
    with stopped(volume.brick_pid()):
        test.equal(os.pread(file.fileno(), 9, 2 * FILE_BYTES - 2), b"\0\0new", "a hole and a write")
    spoil(volume, b"rot", 0)
    test.equal(harness.errno_of(os.pread, file.fileno(), 4096, 0), errno.EIO, "a damaged block")


@support.on_volume("replica 3")
def another_replica_has_the_block(test, volume):
    enable(volume)
    holder = volume.holder()
    holder.call("open", "f", os.O_RDONLY)
    volume.expect(lambda: holder.use() or volume.leases(), "the client gets a lease")
    for number, brick in enumerate(volume.bricks):
        volume.backing = brick.dir + "/f"
        spoil(volume, b"rot", number * 4096)
    test.equal(holder.call("read_async", 3), [[[4096, FILE_BYTES]], TEXT[:3 * 4096]], "the blocks")


support.main([
    libgfapi_checks_what_it_reads,
    a_dropped_table_confirms_nothing,
    checksums_count_before_they_are_stored,
    reads_into_one_buffer_are_not_repeated,
    leases_from_before_the_checksums_are_recalled,
    a_mount_gets_only_a_read_lease,
    another_replica_has_the_block,
], __doc__)
