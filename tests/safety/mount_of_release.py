#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""This program takes over a mount of the previous release, under load and after a crash."""
import errno
import fcntl
import os
import pathlib
import runpy
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
sys.path.append(TESTS + "/handover")    # last: tests/chaos has modules of the same names
import cluster
import harness
import moving
import rolling_upgrade


def old_mount(pool, build, volume):
    with rolling_upgrade.programs_from(build):
        mount = moving.Mount(pool, pool[0], volume=volume)
    mount.program = harness.program_path("ours", "glusterfs")
    mount.install()
    return mount


def errno_of_lock(path):
    with open(path, "r+b") as file:
        return harness.errno_of(fcntl.flock, file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def volume_moves(test, pool, build, volume):
    mount, other = old_mount(pool, build, volume), pool.mount(volume)
    holder = moving.Program(test, f"fd = os.open('{mount.dir}/file', os.O_RDWR | os.O_CREAT)",
                            "fcntl.flock(fd, fcntl.LOCK_EX)", "os.write(fd, b'old')")
    for _ in range(2):
        mount.hand_over()
        test.equal(holder.errno_of("os.pwrite(fd, b'new', 0); os.fsync(fd)"), 0, "its writer")
        test.equal(errno_of_lock(other.dir + "/file"), errno.EAGAIN, "another client's lock")
    holder.end()
    test.await_true(lambda: not errno_of_lock(other.dir + "/file"), "the lock ends")
    mount.umount()
    mount = old_mount(pool, build, volume)
    with open(mount.dir / "file", "rb", buffering=0) as file:
        mount.crash()
        test.equal(file.read(), b"new", "an open file after a crash")
    mount.umount()


def programs_go_on(test, pool, build, volume):
    mount, other = old_mount(pool, build, volume), pathlib.Path(pool.mount(volume).dir)
    workloads = runpy.run_path(TESTS + "/handover/workloads.py")    # chaos has one too
    stop = workloads["FORK"].Event()
    programs = workloads["start_programs"](mount.dir, other, stop)
    try:
        test.await_true(lambda: int((other / "flock").read_text()) >= 10, "they are at work", 120)
        for _ in range(2):
            mount.hand_over()
    finally:
        stop.set()
    for program in programs:
        program.join()
        test.equal(program.exitcode, 0, program.name)
    mount.umount()


def story(test):
    harness.disown_orphans()
    build = test.args.release_build or rolling_upgrade.build_release(test)
    if not build:
        test.skip("no git history")
        return
    pool = cluster.Cluster(test, 1)
    for volume, layout in ("single", "distribute 1"), ("replicated", "replica 3"):
        with test.step(layout, limit=300):
            pool.create(volume, layout)
            volume_moves(test, pool, build, volume)
        with test.step(layout + " under load", limit=300):
            programs_go_on(test, pool, build, volume)


harness.main(story, __doc__, lambda parser: parser.add_argument(
    "--release-build", help="an existing build directory of that release"), leases=True)
