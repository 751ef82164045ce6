#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A lock on a file that is writable in passthrough lasts as long as its program has the file."""
import contextlib
import errno
import fcntl
import os
import signal
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

LIMIT_S = 120
SESSION_TERM_S = 8
TRY_LOCK = "fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)"
RELOCK = "fcntl.flock(globals().get('lock', fd), fcntl.LOCK_EX | fcntl.LOCK_NB)"


class Scene:
    """On the brick's host, `holder` has a lock and `bystander` has none. Another host waits."""

    def __init__(self, test, pool, brick, remote, name):
        self.test, self.pool, self.brick = test, pool, brick
        self.mount = moving.Mount(pool, pool[0])
        self.locked, self.plain = f"{remote.dir}/{name}", f"{remote.dir}/{name}.plain"
        self.holder = self.writer(name, TRY_LOCK, "memory = mmap.mmap(fd, 3)")
        self.bystander = self.writer(name + ".plain")
        self.waiter = subprocess.Popen(["sh", "-c", f"exec 9<>{self.locked}; flock 9"])

    def writer(self, name, *lines):
        return moving.Program(
            self.test, f"fd = os.open('{self.mount.dir}/{name}', os.O_RDWR | os.O_CREAT)",
            "os.write(fd, b'old')", *lines)

    def errno_of_lock(self, path):
        with open(path, "r+b") as file:
            return harness.errno_of(fcntl.flock, file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def restart_brick(self):
        self.brick.kill()
        self.test.await_true(lambda: not harness.errno_of(os.statvfs, self.locked), "the brick",
                             LIMIT_S)

    @contextlib.contextmanager
    def stopped(self):
        pid, = self.mount.processes()
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)

    def health(self):
        return self.pool[0].try_gluster("health", "--json").text

    def await_bar(self):
        test, named = self.test, f"process {self.holder.process.pid} blocks gfid"
        test.await_true(lambda: self.waiter.poll() is not None or named in self.health(), "the bar",
                        LIMIT_S)
        test.check("LOCKS_BARRED" in self.pool[0].try_gluster("health", "--json").text, "its code")

    def check_held(self):
        self.test.equal((self.waiter.poll(), self.errno_of_lock(self.locked)), (None, errno.EAGAIN),
                        "the waiter, and a new attempt")

    def check_others_are_free(self):
        self.test.await_true(lambda: not self.errno_of_lock(self.plain), "a file without a lock",
                             LIMIT_S)

    def end(self):
        self.check_held()
        self.holder.end()
        self.test.equal(self.waiter.wait(LIMIT_S), 0, "the waiter, once the holder has ended")
        self.test.await_true(lambda: "LOCKS_BARRED" not in self.health(), "the finding ends",
                             LIMIT_S)
        self.bystander.end()
        self.test.run(["umount", "-il", self.mount.dir], ok=None)


def the_mount_is_terminated(test, scene):
    os.kill(scene.mount.processes()[0], signal.SIGTERM)
    scene.await_bar()
    test.equal(scene.holder.errno_of("os.pwrite(fd, b'new', 0)"), 0, "the holder still writes")
    scene.check_others_are_free()
    scene.restart_brick()
    scene.await_bar()


def the_mount_is_killed_with_its_guard(test, scene):
    pid, = scene.mount.processes()
    cluster.kill(cluster.guards_of(pid))
    cluster.kill([pid])
    scene.await_bar()
    scene.check_others_are_free()
    scene.bystander.end()
    scene.bystander = moving.Program(test)
    test.run(["umount", "-il", scene.mount.dir])    # the dead mount would keep the file


def the_mount_crashes(test, scene):
    for _ in range(2):
        scene.mount.crash()
        scene.check_held()
        test.equal([scene.holder.errno_of(line) for line in ("os.write(fd, b'new')", RELOCK)],
                   [0, 0], "the holder goes on")
    test.check("LOCKS_BARRED" not in scene.health(), "no finding")


def the_successor_is_terminated(test, scene):
    the_mount_crashes(test, scene)
    scene.mount.hand_over()
    the_mount_is_terminated(test, scene)


def the_recovery_is_slow(test, scene):
    """A reader keeps the file in passthrough after the holder has ended."""
    reader = scene.bystander
    test.equal(reader.errno_of(f"os.open('{scene.mount.dir}/{os.path.basename(scene.locked)}', 0)"),
               0, "a reader")
    scene.mount.install(f'#!/bin/sh\nsleep {SESSION_TERM_S + 2}; exec {scene.mount.program} "$@"\n')
    cluster.kill(scene.mount.processes())
    scene.await_bar()
    os.statvfs(scene.mount.dir)
    test.equal(scene.holder.errno_of("memory[:] = b'new'"), 0, "the holder's mapping still works")
    scene.check_others_are_free()


def the_mount_is_stopped_after_a_hand_over(test, scene):
    pid = scene.mount.hand_over()
    refusal = scene.pool[0].try_gluster("volume", "stop", "v").text
    test.check(f"mount process {pid}" in refusal, refusal)
    test.equal(scene.bystander.errno_of("os.fchmod(fd, 0o4755)"), 0, "the mount's own chmod u+s")
    with scene.stopped():
        time.sleep(SESSION_TERM_S + 2)
        scene.check_held()
    test.equal(scene.holder.errno_of("os.fsync(fd)"), 0, "the holder has lost nothing")


def the_brick_restarts(test, scene):
    scene.restart_brick()
    scene.check_others_are_free()
    test.equal(scene.holder.errno_of("os.fsync(fd)"), 0, "the holder has lost nothing")
    test.check("LOCKS_BARRED" not in scene.health(), "no finding")


def the_brick_restarts_while_the_mount_is_stopped(_, scene):
    with scene.stopped():
        scene.restart_brick()
        scene.await_bar()
    scene.check_others_are_free()
    scene.restart_brick()
    scene.check_others_are_free()


class JobScene(Scene):
    """The holder writes one file, and has its lock on another that it only reads."""

    locks_first = False

    def writer(self, name, *lines):
        if not lines:
            return moving.Program(self.test)
        lock = (f"lock = os.open('{self.mount.dir}/{name}', os.O_RDONLY | os.O_CREAT)",
                "fcntl.flock(lock, fcntl.LOCK_EX)")
        data = (f"fd = os.open('{self.mount.dir}/{name}.plain', os.O_RDWR | os.O_CREAT)",
                "memory = bytearray(3)")
        return moving.Program(self.test, *(lock + data if self.locks_first else data + lock))


class LockedJobScene(JobScene):
    locks_first = True


def a_lock_file_ends_with_a_mount_that_has_no_writers(test, pool, remote):
    mount = moving.Mount(pool, pool[0])
    job = moving.Program(test, f"os.close(os.open('{mount.dir}/idle', os.O_RDWR | os.O_CREAT))",
                         f"fd = os.open('{mount.dir}/idle', os.O_RDONLY)", TRY_LOCK)
    os.kill(mount.processes()[0], signal.SIGTERM)
    test.run(["flock", "-w", str(LIMIT_S), f"{remote.dir}/idle", "true"])
    job.end()
    test.run(["umount", "-il", mount.dir], ok=None)


def story(test):
    harness.disown_orphans()
    pool = cluster.Cluster(test, 1)
    brick, remote = pool.create("v").bricks[0], pool.mount("v")
    for case in (the_mount_is_terminated, the_mount_is_killed_with_its_guard, the_recovery_is_slow,
                 the_successor_is_terminated, the_mount_is_stopped_after_a_hand_over,
                 the_brick_restarts, the_brick_restarts_while_the_mount_is_stopped):
        with test.step(case.__name__, limit=300):
            scene = Scene(test, pool, brick, remote, case.__name__)
            case(test, scene)
            scene.end()
    for kind, case in ((JobScene, the_mount_is_terminated), (JobScene, the_successor_is_terminated),
                       (LockedJobScene, the_mount_is_killed_with_its_guard),
                       (LockedJobScene, the_brick_restarts_while_the_mount_is_stopped)):
        with test.step(f"{case.__name__}, with a lock file", limit=300):
            scene = kind(test, pool, brick, remote, f"{case.__name__}.lock")
            case(test, scene)
            scene.end()
    with test.step("a lock file without writers", limit=300):
        a_lock_file_ends_with_a_mount_that_has_no_writers(test, pool, remote)


harness.main(story, __doc__, leases=True)
