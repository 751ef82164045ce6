#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients on the brick's host do their I/O without the brick, and get the right results."""
import os
import random
import re
import time
from unittest import mock

import support
from support import FILE_BYTES, harness, needs_passthrough, read, stopped

BLOCKS = FILE_BYTES // 4096
ALL_RIGHT = [True, [[4096, FILE_BYTES]]]


def local_clients_leave_tcp(test, volume):
    volume.remote.umount()
    test.equal(read(volume.mount().dir + "/f", 3), "...", "the content")
    sockets = volume.server.run(["ss", "-Htnp", "state", "established", "dport != :24007"]).text
    test.check(f"pid={volume.brick_pid()}," not in sockets, "the brick has no TCP client")
    test.check(volume.server.address + ":" in volume.command("status", "clients"),
               "the client is listed by its address")


def libgfapi_needs_no_brick(test, volume):
    holder = volume.holder()
    for seed, (flags, skew) in enumerate([(0, 0), (os.O_DIRECT, 0), (os.O_DIRECT, 1)]):
        holder.lease(os.O_RDWR | flags)
        with stopped(volume.brick_pid()):
            test.equal(holder.call("write", "s" * 4096), 4096, "a synchronous write")
            test.equal(holder.call("read", 4096), "s" * 4096, "a synchronous read")
            test.equal(holder.call("read", 4096, FILE_BYTES), "", "a read at the end")
            test.equal(holder.call("write_and_read_async", seed, BLOCKS, skew), ALL_RIGHT,
                       "asynchronous writes and reads")
            test.equal(holder.call("wait_for_a_read_in_a_callback"), ALL_RIGHT[1], "a nested read")
        with open(volume.backing, "rb") as file:
            test.check(file.read() == random.Random(seed).randbytes(FILE_BYTES), "the brick's data")
        test.equal([(one["holder"], one["access"], one["kind"]) for one in volume.leases()],
                   [(str(holder.pid), "read-write", "descriptor")], "the statedump")
        holder.call("write", "." * 4096)
        holder.call("close")
        volume.expect(lambda: not volume.leases(), "close returns the lease")


def lone_requests_start_on_the_callers_thread(test, volume):
    """The second pass also extends the file, for which the kernel would have to wait."""
    holder = volume.holder().lease(os.O_RDWR | os.O_DIRECT)
    for seed, blocks in enumerate((600, 700)):
        is_right, has_started = holder.call("write_and_read_in_turn", seed, blocks)
        test.check(is_right, "every block reads back")
        with open(volume.backing, "rb") as file:
            test.check(file.read() == random.Random(seed).randbytes(blocks * 4096), "the brick")
    test.check(has_started or os.environ.get("MORTAR_ENV") == "plain", "Linux AIO is in use")


def asynchronous_io_completes_without_polling(test, volume):
    with mock.patch.dict(os.environ, MORTAR_POLL="off"):
        holder = volume.holder().lease(os.O_RDWR | os.O_DIRECT)
    with open(f"/proc/{holder.pid}/environ", "rb") as file:
        test.require(b"MORTAR_POLL=off" in file.read(), "the program has the variable")
    with stopped(volume.brick_pid()):
        test.equal(holder.call("write_and_read_async", 0, BLOCKS), ALL_RIGHT, "many at once")
        test.check(holder.call("write_and_read_in_turn", 1, BLOCKS)[0], "one at a time")


def no_io_is_lost_while_leases_come_and_go(test, volume):
    holder = volume.holder().lease(os.O_RDWR | os.O_DIRECT)
    for seed in range(test.number(check=4, soak=60)):
        volume.command("set", "performance.direct-lease", "on" if seed % 2 else "off")
        while bool(holder.descriptors()) != bool(seed % 2):
            result = holder.call("write_and_read_async", test.random.random(), BLOCKS)
            test.require(result == ALL_RIGHT, f"every block reads back: {result}")


@needs_passthrough
def passthrough_needs_no_mount_process(test, _volume):
    brick = test.brick("ours", stack="s4")      # the volfiles of 2009
    mount = test.mount("ours", brick, stack="s4")
    with open(mount.dir + "/f", "w+b", 0) as file:
        file.write(b"first ")
        with stopped(brick.pid), stopped(mount.pid):
            file.write(b"second")
            test.equal(os.pread(file.fileno(), 99, 0), b"first second", "what is read back")
    test.equal(read(brick.dir + "/f"), "first second", "the brick's data")


def without_passthrough_the_mount_uses_the_descriptor(test, volume):
    volume.command("set", "performance.kernel-passthrough", "off")
    volume.restart_brick()
    file = volume.open(volume.mount(args=["--direct-io-mode=enable"]), os.O_RDWR)
    volume.expect(lambda: file.write(b"x") and volume.leases(), "the mount gets a lease")
    test.equal(volume.leases()[0]["kind"], "descriptor", "its kind")
    with stopped(volume.brick_pid()):
        os.pwrite(file.fileno(), b"leased", 0)
        test.equal(os.pread(file.fileno(), 6, 0), b"leased", "what is read back")
    volume.command("set", "features.read-only", "on")
    test.equal(volume.leases(), [], "leases after the recall")


@support.on_volume("replica 3")
def replicas_lend_only_for_reading(test, volume):
    holder = volume.holder()
    holder.call("open", "f", os.O_RDWR)
    volume.open(volume.mount(), os.O_RDWR)
    test.equal(holder.call("write_and_read_async", 1, BLOCKS), ALL_RIGHT, "writes and reads")
    test.equal({(one["access"], one["kind"]) for one in volume.leases()}, {("read", "descriptor")},
               "the leases")
    for brick in volume.bricks:
        with open(brick.dir + "/f", "rb") as file:
            test.check(file.read() == random.Random(1).randbytes(FILE_BYTES), "a replica's data")


@support.on_volume("distribute 2")
def distribute_gets_leases_that_can_be_recalled(test, volume):
    holder = volume.holder().lease()
    volume.open(volume.mount(), os.O_RDWR)
    with stopped(volume.brick_pid()):
        test.equal(holder.call("write_and_read_async", 1, BLOCKS), ALL_RIGHT, "writes and reads")
    test.equal([one["kind"] for one in volume.leases()], ["descriptor"], "the leases")


def dd_writes_its_last_partial_block(test, volume):
    mount, text = volume.mount(), "d" * 10000
    for name, more in (("new", []), ("f", ["conv=notrunc"])):
        test.run(["dd", "of=" + name, "bs=4096", "oflag=direct", *more], cwd=mount.dir,
                 input=text.encode())
        test.equal(read(f"{volume.brick.dir}/{name}", len(text)), text, "the copy")


def pages_are_kept_only_while_the_file_is_unchanged(test, volume):
    reader = volume.mount(on=volume.pool.client, args=["--attribute-timeout=600"])
    path, writers_path = reader.dir + "/f", volume.remote.dir + "/f"

    def bytes_fetched():
        return re.search(r"^bytes_read=(\d+)", reader.statedump(), re.M)[1]

    for letter in "abc":
        before = os.stat(writers_path)
        harness.write_text(writers_path, letter * FILE_BYTES)
        os.utime(writers_path, ns=(before.st_atime_ns, before.st_mtime_ns))
        time.sleep(0.05)        # a file that has only just changed is not kept
        test.equal(set(read(path)), {letter}, "after a rewrite of equal size and mtime")
        fetched = bytes_fetched()
        test.equal(set(read(path)), {letter}, "the second read")
        test.equal(bytes_fetched(), fetched, "bytes fetched after the second read")


support.main([
    local_clients_leave_tcp,
    libgfapi_needs_no_brick,
    lone_requests_start_on_the_callers_thread,
    asynchronous_io_completes_without_polling,
    no_io_is_lost_while_leases_come_and_go,
    passthrough_needs_no_mount_process,
    without_passthrough_the_mount_uses_the_descriptor,
    replicas_lend_only_for_reading,
    distribute_gets_leases_that_can_be_recalled,
    dd_writes_its_last_partial_block,
    pages_are_kept_only_while_the_file_is_unchanged,
], __doc__)
