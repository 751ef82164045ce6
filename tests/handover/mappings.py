#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What protects mappings lasts through a hand-over, a crash and a migration, and holds in
passthrough and for programs that the mount cannot see."""
import errno
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

PAGE = 4096
TRY_LOCK = "fcntl.lockf(fd, fcntl.LOCK_SH | fcntl.LOCK_NB, 2, 9)"    # one byte would wait


def opener(test, path):
    return moving.Program(test, f"fd = os.open('{path}', os.O_RDWR)")


def use_as_shared_memory(test, program):
    for line in ("fcntl.lockf(fd, fcntl.LOCK_EX, 1)", "memory = mmap.mmap(fd, 0)", "memory[0] = 1",
                 "fcntl.lockf(fd, fcntl.LOCK_SH, 1)"):
        test.require(program.errno_of(line) == 0, line)


def check_exclusion(test, here, there, steps=()):
    pathlib.Path(there).write_bytes(bytes(PAGE))
    user, rival = opener(test, here), opener(test, there)
    use_as_shared_memory(test, user)
    test.equal(rival.errno_of(TRY_LOCK), errno.EAGAIN, "another mount's lock")
    for step in steps:
        test.equal(user.errno_of("os.fsync(fd)"), 0, "fsync")
        step()
        test.equal(user.errno_of(TRY_LOCK), 0, f"the user's lock after {step.__name__}")
        test.equal(rival.errno_of(TRY_LOCK), errno.EAGAIN, f"the other's after {step.__name__}")
    user.end()
    test.await_true(lambda: rival.errno_of(TRY_LOCK) == 0, "a lock once the user has ended")
    rival.end()


def a_hand_over_loses_no_byte_silently(test, mount, other):
    there = pathlib.Path(other.dir, "rows")
    there.write_bytes(b"o" * PAGE)
    user = opener(test, mount.dir / "rows")
    user.errno_of("memory = mmap.mmap(fd, 0); memory[0] = ord('m')")
    mount.hand_over()
    with open(there, "r+b") as file:
        os.pwrite(file.fileno(), b"p", 1)
    error = user.errno_of("memory.flush()")
    test.check((error, there.read_bytes()[:2]) in ((0, b"mp"), (errno.EIO, b"op")), "both bytes")
    user.end()


def story(test):
    def migration():
        old, new = volume.bricks[0].name, pool.new_bricks(1)[0]
        pool[0].gluster("volume", "add-brick", "v", new.name, "force")
        pool[0].gluster("volume", "remove-brick", "v", old, "start")
        test.await_true(lambda: "completed" in pool[0].gluster("volume", "remove-brick", "v", old,
                                                               "status"), "the files move", 120)
        test.equal(os.path.getsize(new.dir + "/moved"), PAGE, "the size on the new brick")

    harness.disown_orphans()
    pool = cluster.Cluster(test, 1)
    volume, other = pool.create("v"), pool.mount("v")
    mount = moving.Mount(pool)
    with test.step("a hand-over and a crash", limit=120):
        check_exclusion(test, mount.dir / "f", other.dir + "/f",
                        [mount.hand_over, mount.crash, mount.hand_over])
        a_hand_over_loses_no_byte_silently(test, mount, other)
    with test.step("passthrough", limit=120):
        local = moving.Mount(pool, pool[0])
        check_exclusion(test, local.dir / "local", other.dir + "/local")
        user = opener(test, local.dir / "local")
        user.errno_of("memory = mmap.mmap(fd, 0); memory[0] = 2")
        test.equal(pathlib.Path(volume.bricks[0].dir, "local").read_bytes()[0], 2,
                   "the brick's byte, which shows passthrough")
        user.end()
        local.umount()
    with test.step("a hidden program", limit=120):
        contained = cluster.Mount(pool, "v", "ours", pool.client, ())
        contained.program, contained.argv = "unshare", ["--pid", "--fork", "--kill-child",
                                                        contained.program, *contained.argv]
        check_exclusion(test, contained.mount().dir + "/hidden", other.dir + "/hidden")
        contained.umount()
    with test.step("a migration", limit=240):
        check_exclusion(test, mount.dir / "moved", other.dir + "/moved", [migration])
    mount.umount()


harness.main(story, __doc__, leases=True)
