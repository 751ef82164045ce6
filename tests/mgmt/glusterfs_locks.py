#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A GlusterFS mount keeps its locks when its graph changes."""
import fcntl
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

LIMIT_S = 90
WAITER = """import errno, fcntl, os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
if sys.argv[2] == "holds":
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 9)
try:
    fcntl.lockf(fd, fcntl.LOCK_EX, 1)
    print("granted", flush=True)
except OSError as error:
    print(errno.errorcode[error.errno], flush=True)
sys.stdin.read()"""


def is_free(path, lock=fcntl.lockf):
    with open(path, "rb") as file:
        return not harness.errno_of(lock, file, fcntl.LOCK_SH | fcntl.LOCK_NB)


class Scene:
    def __init__(self, test, pool, name, volume_type):
        self.test, self.server, self.name = test, pool[0], name
        self.volume = pool.create(name, volume_type)
        self.theirs, self.ours = pool.mount(name, "genuine"), pool.mount(name)
        self.changes = 0

    def eventually(self, is_true, what):
        self.test.await_true(is_true, what)

    def change_graph(self):
        def has_switched():
            os.listdir(self.theirs.dir)     # it switches at the next request
            with open(self.theirs.log, encoding="utf-8", errors="replace") as log:
                return log.read().count("switched to graph") > self.changes

        self.changes += 1
        self.server.gluster("volume", "set", self.name, "performance.quick-read",
                            "off" if self.changes % 2 else "on")
        self.eventually(has_switched, "the mount has a new graph")
        os.listdir(self.theirs.dir)

    def waiters(self):
        self.server.gluster("volume", "statedump", self.name)
        count = 0
        for entry in os.scandir(self.server.run_dir + "/gluster"):
            if ".dump." in entry.name:
                with open(entry.path, encoding="utf-8") as dump:
                    count += sum(map(int, re.findall(r"\bwaiting=(\d+)", dump.read())))
                os.unlink(entry.path)
        return count


def locks_stay(test, scene):
    kinds = {"fcntl": fcntl.lockf, "flock": fcntl.flock}
    files = {name: open(f"{scene.theirs.dir}/{name}", "wb", buffering=0) for name in kinds}
    for name, lock in kinds.items():
        lock(files[name], fcntl.LOCK_EX)
    for _ in range(2):
        scene.change_graph()
        for name, lock in kinds.items():
            files[name].write(b"x")
            os.fsync(files[name].fileno())
            test.check(not is_free(f"{scene.ours.dir}/{name}", lock), f"the {name} lock is held")
    fcntl.lockf(files["fcntl"], fcntl.LOCK_UN)
    test.check(is_free(scene.ours.dir + "/fcntl"), "its owner can unlock it")
    for file in files.values():
        file.close()
    scene.eventually(lambda: is_free(scene.ours.dir + "/flock", fcntl.flock), "close releases it")


def wait_through_a_change(scene, kind):
    with open(scene.ours.dir + "/wanted", "wb") as holder:
        fcntl.lockf(holder, fcntl.LOCK_EX, 1)
        waiter = subprocess.Popen(
            [sys.executable, "-c", WAITER, scene.theirs.dir + "/wanted", kind],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        scene.eventually(scene.waiters, "it waits on the brick")
        scene.change_graph()
    return waiter


def waiter_is_never_given_a_lock_that_ends(test, scene):
    """The client hands over only descriptors that already hold a lock."""
    waiter = wait_through_a_change(scene, "holds")
    test.equal(waiter.stdout.readline(), b"granted\n", "a waiter that was handed over")
    scene.change_graph()
    with open(scene.ours.dir + "/wanted", "rb") as file:
        test.check(harness.errno_of(fcntl.lockf, file, fcntl.LOCK_SH | fcntl.LOCK_NB, 1),
                   "it holds the lock")
    waiter.communicate()
    scene.eventually(lambda: is_free(scene.ours.dir + "/wanted"), "its exit releases the lock")
    waiter = wait_through_a_change(scene, "waits")
    test.equal(waiter.communicate()[0], b"ENOLCK\n", "a waiter that was left behind")


def read_only_volume_keeps_shared_locks(test, scene):
    with open(scene.theirs.dir + "/fcntl", "rb", buffering=0) as file:
        fcntl.lockf(file, fcntl.LOCK_SH)
        scene.server.gluster("volume", "set", scene.name, "features.read-only", "on")
        scene.change_graph()
        test.equal(file.read(), b"xx", "the locked file is readable")
        scene.server.gluster("volume", "set", scene.name, "features.read-only", "off")
        with open(scene.ours.dir + "/fcntl", "rb") as other:
            test.check(harness.errno_of(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB),
                       "the lock is held")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for name, volume_type, cases in (
            ("one", "distribute 1",
             (locks_stay, waiter_is_never_given_a_lock_that_ends,
              read_only_volume_keeps_shared_locks)),
            ("six", "2 x replica 3 arbiter 1", (locks_stay,))):
        scene = Scene(test, pool, name, volume_type)
        for case in cases:
            with test.step(f"{volume_type}: {case.__name__}", limit=600):
                case(test, scene)


harness.main(story, __doc__)
