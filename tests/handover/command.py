#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterfs --hand-over: what it refuses, and what lasts through failures and successes."""
import errno
import fcntl
import json
import os
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

# Says that it is ready, takes the offer and the state, and fails while the mount is paused.
FAILS_TO_LOAD = f"""#!{sys.executable}
import os, sys
os.set_blocking(0, True)
os.read(0, 1)
os.write(0, b"r")
while os.read(0, 1) == b"d":
    pass
sys.exit("unreadable state")
"""


def others_are_refused(_, mount, other):
    mount.check_refusal("only root", ["setpriv", "--reuid=65534"])
    mount.check_refusal("only root", ["setpriv", "--bounding-set=-sys_admin"])
    mount.check_refusal("--no-daemon", path=other.dir)
    mount.check_refusal("not the mount point", path=mount.home)


def locks_and_waiters_last(test, mount, other):
    with open(mount.dir / "lock", "wb") as held, open(other.dir + "/lock", "wb") as rival:
        fcntl.flock(held, fcntl.LOCK_EX)
        waiter, killed = (subprocess.Popen(["flock", held.name, "true"]) for _ in range(2))
        for script, reason in (("no program", "cannot start"), ("#!/bin/false", "it has ended"),
                               (FAILS_TO_LOAD, "unreadable state")):
            mount.install(script)
            mount.check_refusal(reason)
        mount.install()
        mount.hand_over()
        time.sleep(9)       # longer than a brick keeps a silent client's locks
        test.equal(harness.errno_of(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB),
                   errno.EAGAIN, "another client's attempt")
        killed.kill()
        killed.wait()
        test.equal(waiter.poll(), None, "the waiter still waits")
        held.close()
        test.equal(waiter.wait(), 0, "it gets the lock")
        fcntl.flock(rival, fcntl.LOCK_EX)


def virtual_directories_last(test, mount, _):
    (mount.dir / "dir/inner").mkdir(parents=True)
    gfid = os.getxattr(mount.dir / "dir", "glusterfs.gfid.string").decode()
    places = {name: os.open(mount.dir / path, os.O_PATH)
              for name, path in (("inner", ".gfid/" + gfid), ("active", ".meta/graphs"))}
    mount.hand_over()
    mount.hand_over()
    for name, fd in places.items():
        test.check(name in os.listdir(f"/proc/self/fd/{fd}"), name + " is listed")
        os.close(fd)


def health_names_the_new_process(test, mount, other):
    def pids():
        report = json.loads(mount.pool[0].try_gluster("health", "v", "--json").text)
        return sorted(client["pid"] for client in report["volumes"][0]["clients"])

    mount.hand_over()
    test.await_true(lambda: pids() == sorted([*mount.processes(), other.pid]), pids)


def all_takes_each_mount_once(test, mount, other):
    other.umount()
    test.run(["mount", "--bind", f"{mount.dir}/dir", other.dir])
    text = test.run([mount.program, "--hand-over", "--all"], ok=None).text
    test.equal(text.count(": handed over"), 1, text)
    test.equal(os.listdir(other.dir), ["inner"], "the bind mount")
    test.run(["umount", other.dir])


def story(test):
    harness.disown_orphans()
    # The namespace has copies of the host's mounts, which --all must not reach.
    test.run(["umount", "-ailc", "-t", "fuse.glusterfs,fuseblk.glusterfs"], ok=None)
    test.require(".glusterfs " not in test.run(["cat", "/proc/mounts"]).text, "no other mounts")
    pool = cluster.Cluster(test, 1)
    pool.create("v", "replica 3")
    mount = moving.Mount(pool, args=["--aux-gfid-mount", "--reader-thread-count=3"])
    other = pool.mount("v")
    for case in (others_are_refused, locks_and_waiters_last, virtual_directories_last,
                 health_names_the_new_process, all_takes_each_mount_once):
        with test.step(case.__name__, limit=300):
            case(test, mount, other)
    mount.umount()


harness.main(story, __doc__)
