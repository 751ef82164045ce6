#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Locks and writes with O_DIRECT survive the crash of their mount's process."""
import errno
import fcntl
import mmap
import os
import pathlib
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

FLOCK = "hhqqi4x"
TRY_LOCK = fcntl.LOCK_EX | fcntl.LOCK_NB
PAGE, PAGES, STRIDE = 4096, 64, 100 << 10       # the pages span two shards of 4 MiB


def lock_map(path):
    """How another program finds each of the first bytes locked."""
    letters = {fcntl.F_RDLCK: "r", fcntl.F_WRLCK: "w", fcntl.F_UNLCK: "."}
    with open(path, "rb") as file:
        tests = [struct.pack(FLOCK, fcntl.F_WRLCK, 0, byte, 1, 0) for byte in range(12)]
        return "".join(letters[struct.unpack(FLOCK, fcntl.fcntl(file, fcntl.F_OFD_GETLK, one))[0]]
                       for one in tests)


def errno_of_flock(path):
    with open(path, "rb") as file:
        return harness.errno_of(fcntl.flock, file, TRY_LOCK)


def ranges_survive(test, mount, other):
    (other / "ranges").write_bytes(b"old")
    opening = f"os.open('{mount.dir}/ranges', os.O_RDWR)"
    holder = moving.Program(
        test, f"fd, second = {opening}, {opening}", "fcntl.lockf(fd, fcntl.LOCK_EX, 8, 0)",
        "fcntl.lockf(second, fcntl.LOCK_SH, 2, 1)", "fcntl.lockf(second, fcntl.LOCK_UN, 2, 5)",
        "fcntl.lockf(fd, fcntl.LOCK_SH, 0, 10)")
    for step in mount.crash, mount.hand_over, mount.crash:
        step()
        test.equal(lock_map(other / "ranges"), "wrrww..w..rr", "after a " + step.__name__)
        test.equal(holder.errno_of("os.pwrite(fd, b'new', 0); os.fsync(fd)"), 0, "the holder")
    test.equal(holder.errno_of("fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 1)"), 0,
               "an upgrade")
    test.equal(holder.errno_of("fcntl.lockf(fd, fcntl.LOCK_UN, 0, 3)"), 0, "an unlock")
    test.equal(lock_map(other / "ranges"), "wwr.........", "after both")
    test.equal(holder.errno_of("os.close(second)"), 0, "a close")
    test.equal(lock_map(other / "ranges"), "." * 12, "after it")
    holder.end()


def a_job_goes_on(test, mount, other):
    """flock(1) has created its file."""
    job = moving.Program(test, "pass", prefix=["flock", mount.dir / "job"])
    mount.crash()
    test.equal(errno_of_flock(other / "job"), errno.EAGAIN, "the next job")
    test.equal(job.errno_of(f"os.mkdir('{mount.dir}/work')"), 0, "the job's change")
    job.end()
    test.await_true(lambda: not errno_of_flock(other / "job"), "the lock ends with it")


def a_lost_write_bars_the_holder(test, mount, other):
    """It keeps its lock until it gives that up."""
    (other / "log").write_bytes(b"old")
    holder = moving.Program(test, f"fd = os.open('{mount.dir}/ranges', os.O_RDWR)",
                            "fcntl.lockf(fd, fcntl.LOCK_EX)",
                            f"log = os.open('{mount.dir}/log', os.O_RDWR | os.O_APPEND)",
                            "os.write(log, b'new')")
    change = f"os.mkdir('{mount.dir}/barred')"
    mount.crash()
    test.equal([holder.errno_of(line) for line in ("os.fsync(fd)", change)], [errno.EIO] * 2,
               "the holder")
    test.equal(lock_map(other / "ranges"), "w" * 12, "its lock")
    test.equal(holder.errno_of("fcntl.lockf(fd, fcntl.LOCK_UN)"), errno.EIO, "its unlock")
    test.equal(holder.errno_of(change), 0, "its change afterwards")
    if test.args.leases:    # a failed writer in passthrough bars the file until it is closed
        test.equal(lock_map(other / "ranges"), "w" * 12, "the bar")
        holder.errno_of("os.close(fd)")
    test.await_true(lambda: lock_map(other / "ranges") == "." * 12, "the lock ends")
    holder.end()


def an_old_write_bars_nobody(test, mount, other):
    """As QEMU's to a guest's UEFI variables, which it never syncs."""
    holder = moving.Program(test, f"fd = os.open('{mount.dir}/disk', os.O_RDWR | os.O_CREAT)",
                            "fcntl.lockf(fd, fcntl.LOCK_EX)",
                            f"vars = os.open('{mount.dir}/vars', os.O_RDWR | os.O_CREAT)",
                            "os.write(vars, b'new')")
    time.sleep(15)      # the mount syncs it after at most 10 s
    mount.crash()
    test.equal([holder.errno_of(f"os.pwrite({fd}, b'n', 0); os.fsync({fd})")
                for fd in ("fd", "vars")], [0, 0], "the holder")
    test.equal((other / "vars").read_bytes(), b"new", "the old write")
    holder.end()


def direct_writes_go_on(test, mount, other):
    """None is synced, and most crashes interrupt one."""
    (other / "image").write_bytes(bytes(PAGE))
    fd, page = os.open(mount.dir / "image", os.O_RDWR | os.O_DIRECT), mmap.mmap(-1, PAGE)
    fcntl.flock(fd, TRY_LOCK)
    latest, number = {}, 0
    with ThreadPoolExecutor() as threads:
        crashes = threads.submit(lambda: [(mount.hand_over(), mount.crash()) for _ in range(2)])
        while not crashes.done() or number < PAGES:
            number += 1
            page[:] = latest[number % PAGES * STRIDE] = b"%4095d\n" % number
            os.pwrite(fd, page, number % PAGES * STRIDE)
        crashes.result()
    os.fsync(fd)
    test.equal(errno_of_flock(other / "image"), errno.EAGAIN, "its lock")
    os.close(fd)
    image = (other / "image").read_bytes()
    test.equal([at for at, data in latest.items() if image[at:at + PAGE] != data], [], "old pages")


def direct_writes_outlast_a_restart_of(brick, test, mount, other):
    """Nothing is synced, and the writes reach different sets of bricks."""
    (other / "restart").write_bytes(b"")
    write = "os.pwrite(fd, page, 0)"
    writer = moving.Program(test, f"fd = os.open('{mount.dir}/restart', os.O_RDWR | os.O_DIRECT)",
                            f"page = mmap.mmap(-1, {PAGE})", write)
    count = harness.bricks_connected(str(mount.dir))
    mount.pool[0].gluster("volume", "reset-brick", "v", brick.name, "start")
    test.await_true(lambda: harness.bricks_connected(str(mount.dir)) < count, "the brick is gone")
    test.equal(writer.errno_of(write), 0, "a write without the brick")
    mount.pool[0].gluster("volume", "start", "v", "force")
    mount.crash()
    test.equal([writer.errno_of(line) for line in (write, "os.fsync(fd)", "os.fsync(fd)")],
               [0, errno.EIO, 0], "a write and two flushes")
    writer.end()


def two_upgrades_take_turns(test, mount, other):
    """Linux releases a shared flock before its upgrade waits."""
    (other / "upgraded").write_bytes(b"")
    holders = [moving.Program(test, f"fd = os.open('{top}/upgraded', os.O_RDWR)",
                              "fcntl.flock(fd, fcntl.LOCK_SH)") for top in (mount.dir, other)]
    upgrade = "fcntl.flock(fd, fcntl.LOCK_EX); fcntl.flock(fd, fcntl.LOCK_UN)"
    with ThreadPoolExecutor() as threads:
        test.equal(list(threads.map(lambda one: one.errno_of(upgrade), holders)), [0, 0], "both")
    for holder in holders:
        holder.end()


def the_active_graph_follows_a_hand_over(test, mount, _):
    for step in mount.hand_over, mount.hand_over:
        test.check(os.path.isdir(mount.dir / ".meta/graphs/active"), "the link leads to a graph")
        test.run([mount.program, "--sync", mount.dir])
        step()


def story(test):
    harness.disown_orphans()
    pool, volume = cluster.from_arguments(test)
    mount = moving.Mount(pool, pool[0] if test.args.leases else None)
    other = pathlib.Path(pool.mount("v").dir)
    for case in (the_active_graph_follows_a_hand_over, two_upgrades_take_turns, ranges_survive,
                 a_job_goes_on, a_lost_write_bars_the_holder, an_old_write_bars_nobody,
                 direct_writes_go_on):
        with test.step(case.__name__, limit=300):
            case(test, mount, other)
    if not test.args.leases:
        with test.step("direct writes outlast a brick's restart", limit=300):
            direct_writes_outlast_a_restart_of(volume.bricks[-1], test, mount, other)
    mount.umount()


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3"))
