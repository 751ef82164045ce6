#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks of release 0.7 keep nothing for a mount's successor: locks and direct writes fail."""
import errno
import os
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
sys.path.append(TESTS + "/handover")    # last: tests/chaos has modules of the same names
import cluster
import harness
import moving
import rolling_upgrade


def files_fail(test, mount):
    def program(name, *lines):
        (mount.dir / name).touch()
        return moving.Program(test, f"fd = os.open('{mount.dir / name}', os.O_RDWR | os.O_DIRECT)",
                              *lines)

    programs = [program("locked", "fcntl.flock(fd, fcntl.LOCK_EX)"),
                program("written", "os.write(fd, mmap.mmap(-1, 4096))"), program("idle")]
    mount.crash()
    test.equal([one.errno_of("os.fsync(fd)") for one in programs * 2],
               [errno.EIO, errno.EIO, 0] * 2, "a holder, a writer and a bystander")
    test.run(["flock", "-w", "60", str(mount.dir / "locked"), "true"])
    for one in programs:
        one.end()
    mount.umount()


def story(test):
    harness.disown_orphans()
    build = test.args.release_build or rolling_upgrade.build_release(
        test, rolling_upgrade.RELEASES["0.7"])
    if not build:
        test.skip("no git history")
        return
    volumes = {"single": "distribute 1", "replicated": "replica 3"}
    with rolling_upgrade.programs_from(build):
        pool = cluster.Cluster(test, 1)
        for volume, layout in volumes.items():
            pool.create(volume, layout)
    for volume, layout in volumes.items():
        with test.step(layout, limit=300):
            files_fail(test, moving.Mount(pool, volume=volume))


harness.main(story, __doc__, lambda parser: parser.add_argument(
    "--release-build", help="an existing build directory of that release"))
