#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""add-brick, rebalance and remove-brick keep everything about a file, and refuse to lose one."""
import errno
import fcntl
import os
import stat

import tasks
import cluster
import harness

FRESH = ["--acl", "--attribute-timeout=0", "--entry-timeout=0"]
MOVABLE_LOCKS = 1024
CAPABILITY = bytes.fromhex("01000002" "00200000" + "00" * 12)


def populate(test, top):
    os.chown(top, 36, 36)
    os.chmod(top, 0o2750)
    os.setxattr(top, "user.root", b"kept")
    os.makedirs(top + "/a/b")
    for number, mode in enumerate([0o644, 0, 0o1000, 0o3640, 0o4755, 0o640] * 4):
        path = f"{top}/a/{number}"
        harness.write_text(path, str(number) * 1000 * number)
        os.chown(path, number, 100 + number)
        os.chmod(path, mode)
        os.setxattr(path, "user.number", bytes(number))
    os.setxattr(top + "/a/6", "security.capability", CAPABILITY)
    test.run(["setfacl", "-m", "u:7:rw", top + "/a/5", top + "/a/11"])
    test.run(["setfacl", "-m", "d:u:8:rwx", top + "/a"])
    os.link(top + "/a/1", top + "/second-name")
    for number in range(70):  # more names than ext4 can record in xattrs
        os.link(top + "/a/7", f"{top}/a/b/link-{number}")
    os.symlink("a/1", top + "/symlink")
    os.chown(top + "/symlink", 5, 6, follow_symlinks=False)
    os.link(top + "/symlink", top + "/a/symlink", follow_symlinks=False)
    os.mknod(top + "/device", stat.S_IFCHR | 0o600, os.makedev(1, 3))
    os.mkfifo(top + "/a/fifo")
    harness.write_text(os.fsencode(top) + b"/not-utf8-\xff", "text")
    with open(top + "/sparse", "wb") as file:
        file.seek(5 << 20)
        file.write(b"data")
        file.truncate(12 << 20)


def refused(test, pool, words, reason):
    result = pool[0].try_gluster(*words)
    test.check(result.status != 0 and reason in result.text, f"refused: {reason}\n{result.text}")


def check_xml(test, task, verb):
    test.run(["xmllint", "--noout", "--relaxng", tasks.HERE + "/../../docs/gluster.rng", "-"],
             input=task.run(verb, "--xml").encode())


def grow(test, pool, volume, mount):
    size = os.statvfs(mount.dir).f_blocks
    added = tasks.add_bricks(pool, volume, 2)
    tasks.await_bricks(test, mount, volume)
    for top in [mount.dir, *(brick.dir for brick in added)]:
        root = os.stat(top)
        test.equal((root.st_uid, root.st_mode & 0o7777, os.getxattr(top, "user.root")),
                   (36, 0o2750, b"kept"), "a new brick gets the root's attributes")
    test.await_true(lambda: abs(os.statvfs(mount.dir).f_blocks - size) < 4,
                    "df counts a shared file system once", 60)
    task = tasks.Task(pool, volume)
    refused(test, pool, [*task.words, "status"], "Rebalance not started")
    task.run("fix-layout", "start")
    test.equal(task.wait().total("statusStr"), "fix-layout completed", "status")
    test.check(not any(map(tasks.data_files, added)), "fix-layout moves no data")
    check_xml(test, task, "start")
    check_xml(test, task.wait(), "status")
    moved = [len(tasks.data_files(brick)) for brick in added]
    test.check(all(moved) and sum(moved) == int(task.total("files")), f"files moved: {moved}")
    test.await_true(lambda: not task.pids(), "the process ends by itself", 60)


def immovable_locks_are_kept(test, pool, task, mount):
    other = pool.mount("v")
    with open(mount.dir + "/second-name", "r+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        for number in range(MOVABLE_LOCKS):
            fcntl.lockf(file, fcntl.LOCK_EX, 1, 2 * number)
        task.start()
        test.await_true(lambda: "cannot move" in task.run("status"),
                        "the status names the locked file")
        refused(test, pool, [*task.words, "commit"], "migration is in progress")
        refused(test, pool, ["volume", "stop", "v"], "in progress")
        refused(test, pool, ["volume", "rebalance", "v", "start"], "not yet committed")
        refused(test, pool, ["volume", "add-brick", "v", "s1:/new", "force"], "not yet committed")
        check_xml(test, task, "stop")
        test.equal(task.pids(), [], "processes after stop")
        task.start()
        pool[0].kill()
        pool[0].start()
        test.check("Remove brick" in pool[0].gluster("volume", "status", "v", "tasks"),
                   "the task survives a crash of the server")
        with open(other.dir + "/second-name", "rb") as rival:
            test.equal(harness.errno_of(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB),
                       errno.EAGAIN, "the lock still excludes others")
    other.umount()


def shrink(test, pool, volume, mount):
    task = tasks.Task(pool, volume, volume.bricks[:2])
    refused(test, pool, [*task.words, "commit"], "is not decommissioned")
    immovable_locks_are_kept(test, pool, task, mount)
    check_xml(test, task.wait(), "status")
    leftover = task.leaving[1].dir + "/a/leftover"
    harness.write_text(leftover, "data")
    refused(test, pool, [*task.words, "commit"], leftover)
    os.unlink(leftover)
    task.commit()
    tasks.await_bricks(test, mount, volume)
    test.check(os.stat(volume.bricks[0].dir + "/sparse").st_blocks < 512, "holes stay holes")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    volume = pool.create("v")
    mount = pool.mount("v", args=FRESH)
    populate(test, mount.dir)
    before = tasks.snapshot(mount.dir)
    for change in (grow, shrink):
        with test.step(change.__name__, 2 * tasks.LIMIT_S):
            change(test, pool, volume, mount)
            tasks.check_same(test, tasks.snapshot(mount.dir), before, "nothing visible changed")
    after = tasks.snapshot(pool.mount("v", args=FRESH).dir)
    tasks.check_same(test, after, before, "a new mount of the remaining brick sees the same")


harness.main(story, __doc__)
