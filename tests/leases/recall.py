#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Recalls, stops and kills: no write lands where it must not, and no command claims otherwise."""
import ctypes
import errno
import fcntl
import mmap
import os
import time

import support
from support import cluster, harness, needs_passthrough, read, stopped

READ_ONLY = ("set", "features.read-only", "on")
LOCK_TERM_S = 8         # after which an unresponsive TCP client loses its locks
REBALANCE = ["--client-pid=-3"]


def expect_refusal(volume, command, *names):
    text = volume.command(*command, ok=(1,))
    volume.test.check(all(name in text for name in names), f"the refusal names {names}\n{text}")


def read_only_recalls_writers(test, volume):
    holder = volume.holder().lease()
    volume.command(*READ_ONLY)
    test.equal(holder.descriptors(), [], "descriptors when the command returns")
    volume.expect(lambda: holder.call("write", ".") == -errno.EROFS, "writes fail")
    volume.expect(holder.use, "reading gets a lease again")
    test.equal(holder.descriptors(), [[os.O_RDONLY, False]], "its rights")
    test.equal(holder.call("write", "late"), -errno.EROFS, "a later write")
    test.equal(read(volume.backing, 4), "....", "the brick's data")


def translators_that_must_see_data_recall(_test, volume):
    holder = volume.holder().lease()
    for key in ("diagnostics.count-fop-hits", "features.cache-invalidation", "features.leases"):
        volume.command("set", key, "on")
        volume.expect(lambda: not holder.descriptors(), key + " recalls the lease")
        volume.command("set", key, "off")
        volume.expect(holder.use, "the lease is granted again")


def the_reserve_stops_leased_writers(_test, volume):
    holder = volume.holder().lease()
    volume.command("set", "storage.reserve", "99.999")
    volume.expect(lambda: holder.call("write", "x", os.stat(volume.backing).st_size)
                  == -errno.ENOSPC, "the file cannot grow")


def a_failed_fallocate_takes_no_space_under_a_lease(test, volume):
    disk = volume.server.dir + "/small"
    test.run(["sh", "-ec", "mkdir $0; truncate -s 64M $0.img; mkfs.ext4 -q $0.img; "
              "mount -o loop $0.img $0", disk])
    small = support.Volume(volume.pool, "small", "distribute 1",
                           [cluster.Brick(volume.server, disk + "/brick")])
    with small.cleanup:
        small.holder().lease()
        for size, status, mib in ("1G", 1, 0), ("32M", 0, 32), ("36M", 0, 36), ("1G", 1, 36):
            test.run(["fallocate", "--keep-size", "-l", size, small.remote.dir + "/f"],
                     ok=(status,))
            test.equal(os.stat(small.backing).st_blocks >> 11, max(mib, support.FILE_BYTES >> 20),
                       f"MiB after asking for {size}")
    small.command("stop", "force")


def write_waits_for_the_volume(test, volume, holder):
    time.sleep(0.5)
    test.equal(read(volume.backing, 4), "....", "the data of the stopped volume")
    volume.command("start")
    test.equal(holder.receive(), 4, "the write completes after the start")
    test.equal(read(volume.backing, 4), "late", "the brick's data")
    volume.expect(holder.use, "the new brick grants a lease")


def volume_stop_recalls(test, volume):
    holder = volume.holder().lease()
    volume.command("stop")
    holder.send("write", "late")
    write_waits_for_the_volume(test, volume, holder)


def a_stopped_holder_is_named_and_notices_the_bricks_death(test, volume):
    holder = volume.holder().lease()
    with stopped(holder.pid):
        volume.restart_brick()
        expect_refusal(volume, READ_ONLY, "/f (read-write)", f"process {holder.pid} ")
        volume.command("stop", "force")
        holder.send("write", "late")
    write_waits_for_the_volume(test, volume, holder)


def a_stopped_holder_keeps_its_locks(test, volume):
    holder, rival = volume.holder().lease(), volume.open(volume.remote, os.O_RDWR)
    holder.call("lock")
    with stopped(holder.pid):
        expect_refusal(volume, ("barrier", "enable"), "/f (read-write)", f"process {holder.pid} ")
        time.sleep(LOCK_TERM_S)
        test.equal(harness.errno_of(fcntl.lockf, rival, fcntl.LOCK_EX | fcntl.LOCK_NB),
                   errno.EAGAIN, "another client's lock")
    test.equal(holder.call("write", "mine"), 4, "the holder's write")
    volume.command("barrier", "enable")


def a_forked_child_holds_nothing(test, volume):
    holder = volume.holder().lease()
    child = holder.call("fork")
    volume.expect(lambda: not any(volume.brick.dir in path for path in harness.opened(child)),
                  "the child has no descriptor of the brick")
    with stopped(volume.brick_pid()):
        test.equal(holder.call("write", "mine"), 4, "the parent keeps its lease")
    cluster.kill([holder.pid])
    volume.command(*READ_ONLY)
    test.equal(volume.leases(), [], "leases while only the child lives")
    cluster.kill([child])


@needs_passthrough
def passthrough_is_named_until_it_is_closed(test, volume):
    mount = volume.mount()
    writer = volume.open(mount, os.O_RDWR)
    volume.open(mount, os.O_RDONLY)
    names = f"process {os.getpid()} ", f"mount process {mount.pid}"
    for command in (READ_ONLY, ("barrier", "enable"), ("stop",)):
        expect_refusal(volume, command, "/f (read-write)", *names)
    volume.command("stop", "force")
    expect_refusal(volume, READ_ONLY, "<gfid:", *names)
    volume.command("start")
    expect_refusal(volume, READ_ONLY, "/f (read-write)", *names)
    test.check("read-only" not in volume.command("info"), "the option is not set")
    volume.expect(lambda: harness.errno_of(os.statvfs, mount.dir) == 0, "the mount reconnects")
    before = os.stat(volume.remote.dir + "/f").st_mtime_ns
    writer.write(b"still open")
    test.check(os.stat(volume.remote.dir + "/f").st_mtime_ns > before, "mtime follows the write")
    writer.close()
    volume.expect(lambda: len(volume.leases()) == 1, "only the reader is left")
    volume.command(*READ_ONLY)


@needs_passthrough
def a_mapping_keeps_its_lease_after_close(test, volume):
    libc = ctypes.CDLL(None)        # Python's mmap would keep a descriptor open
    libc.mmap.restype = ctypes.POINTER(ctypes.c_char)
    with volume.open(volume.mount(), os.O_RDWR) as file:
        memory = libc.mmap(None, 4096, mmap.PROT_WRITE, mmap.MAP_SHARED, file.fileno(), None)
    try:
        expect_refusal(volume, READ_ONLY, "/f (read-write)", f"process {os.getpid()} ")
        before = os.stat(volume.remote.dir + "/f").st_mtime_ns
        memory[0] = b"m"
        test.check(os.stat(volume.remote.dir + "/f").st_mtime_ns > before, "mtime follows")
    finally:
        libc.munmap(memory, 4096)
    volume.expect(lambda: not volume.leases(), "munmap ends the lease")


@needs_passthrough
def add_brick_waits_for_passthrough_readers(test, volume):
    holder, mount = volume.holder().lease(), volume.mount()
    second = volume.pool.new_bricks(1)[0]
    add_brick = ("add-brick", "replica", "2", second.name, "force")
    with volume.open(mount, os.O_RDONLY):
        expect_refusal(volume, add_brick, "/f (read)")
    volume.expect(lambda: not volume.leases(), "no lease is left")
    volume.command(*add_brick)
    volume.expect(lambda: holder.call("write", "both") == 4 and os.path.exists(second.dir + "/f")
                  and read(second.dir + "/f", 4) == "both", "writes reach the new replica")
    test.equal(read(volume.backing, 4), "both", "the first replica")


@needs_passthrough
def remove_brick_moves_leased_files_but_not_passthrough(test, volume):
    holder, second = volume.holder().lease(), volume.pool.new_bricks(1)[0]
    remove = ("remove-brick", volume.brick.name)

    def migrate():
        volume.command(*remove, "start")
        while "in progress" in volume.command(*remove, "status"):
            text = str(test.random.random())
            holder.call("write", text, 100)
            test.equal(read(volume.remote.dir + "/f", 100 + len(text))[100:], text, "a write")
            time.sleep(0.1)

    with volume.open(volume.mount(), os.O_RDWR) as pinned:
        volume.command("add-brick", second.name, "force")
        volume.command(*remove, "start")
        volume.expect(lambda: "/f was not migrated" in volume.command(*remove, "status"),
                      "the status names the file")
        volume.command(*remove, "commit", ok=(1,))
        volume.command(*remove, "stop")
        pinned.write(b"kept")
    holder.call("close")
    volume.expect(lambda: not volume.leases(), "no lease is left")
    holder.lease().call("lock")
    migrate()
    holder.call("write", " and moved", 4)
    volume.command(*remove, "commit")
    test.equal(read(second.dir + "/f", 14), "kept and moved", "the new brick's data")
    volume.backing = second.dir + "/f"
    volume.expect(holder.use, "the descriptor that followed its lock gets a lease")


@needs_passthrough
def migration_recalls_or_fails(test, volume):
    holder, rebalance = volume.holder().lease(), volume.mount(args=REBALANCE)
    with volume.open(rebalance, os.O_RDONLY):
        test.equal(holder.descriptors(), [], "descriptors once rebalance has the file open")
        holder.call("open", "f", os.O_RDWR)
        test.equal(holder.use(), [], "descriptors of a new open")
    volume.expect(holder.use, "the lease is granted again")
    volume.open(volume.mount(), os.O_RDONLY)
    test.equal(harness.errno_of(volume.open, rebalance, os.O_RDONLY), errno.EBUSY,
               "rebalance's open of a file in passthrough")


@needs_passthrough
def a_silent_server_may_have_passthrough_files(test, volume):
    pool = volume.pool
    for _ in range(2):
        pool.probe(pool.add_server())
    replica = ("add-brick", "replica", "2", pool.new_bricks(1, [pool[1]])[0].name, "force")
    volume.open(volume.mount(), os.O_RDWR)
    volume.server.glusterd.kill9()
    for verb, *words in (READ_ONLY, replica):
        def attempt():
            return pool[1].try_gluster("volume", verb, volume.name, *words, ok=(1,)).text

        volume.expect(lambda: "glusterd does not answer" in attempt(), verb + " is refused")
    volume.server.start()
    volume.expect(lambda: "/f (read-write)" in volume.command(*replica, ok=(1,)),
                  "the file is named when glusterd is back")


support.main([
    read_only_recalls_writers,
    translators_that_must_see_data_recall,
    the_reserve_stops_leased_writers,
    a_failed_fallocate_takes_no_space_under_a_lease,
    volume_stop_recalls,
    a_stopped_holder_is_named_and_notices_the_bricks_death,
    a_stopped_holder_keeps_its_locks,
    a_forked_child_holds_nothing,
    passthrough_is_named_until_it_is_closed,
    a_mapping_keeps_its_lease_after_close,
    add_brick_waits_for_passthrough_readers,
    remove_brick_moves_leased_files_but_not_passthrough,
    migration_recalls_or_fails,
    a_silent_server_may_have_passthrough_files,     # last: it enlarges the pool
], __doc__)
