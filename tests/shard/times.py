#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Replicas of a sharded volume agree on times, and reading a file changes none."""
import concurrent.futures
import mmap
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

BLOCK = 4 << 20
TIMES = "trusted.glusterfs.mdata"


def stored(volume, name):
    return {os.getxattr(f"{brick.dir}/{name}", TIMES) for brick in volume.bricks}


def sync(path):
    handle = os.open(path, os.O_RDONLY)
    os.fsync(handle)
    os.close(handle)


def write_in_parallel(path):
    handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    page = mmap.mmap(-1, 4096)
    os.ftruncate(handle, 64 * len(page))
    with concurrent.futures.ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda number: os.pwrite(handle, page, number * len(page)), range(64)))
    os.close(handle)


def create_in_parallel(path):
    os.mkdir(path)
    with concurrent.futures.ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda number: os.mknod(f"{path}/{number}"), range(32)))


def story(test):
    pool = cluster.Cluster(test, servers=1)
    volume = pool.create("v", "replica 3",
                         {"features.shard": "on", "features.shard-block-size": "4MB"})
    top = pool.mount("v").dir
    for number in range(6):
        harness.write_text(f"{top}/f{number}", "x" * (BLOCK + 1 if number == 0 else 1000))
        sync(f"{top}/f{number}")
        before = stored(volume, f"f{number}")
        test.run(["cp", f"{top}/f{number}", f"{top}/copy{number}"])
        sync(f"{top}/f{number}")
        test.equal(stored(volume, f"f{number}"), before, "cp leaves its source's times alone")
    test.run(["touch", top + "/f1", top + "/new"])
    for name in ("/f1", "/new"):
        status = os.stat(top + name)
        test.equal(status.st_atime_ns, status.st_mtime_ns, "touch sets equal times")
    test.run(["sh", "-ec", f"""cd {top}; chmod 600 f2; ln f3 link; mv f4 f5; truncate -s 9M f0
              fallocate -l 5M f1; setfattr -n user.a -v b f2; echo more >>f3"""])
    for number in range(5):
        write_in_parallel(f"{top}/parallel{number}")
        create_in_parallel(f"{top}/dir{number}")
    for name in [".", *os.listdir(top)]:
        sync(f"{top}/{name}")
        test.await_true(lambda name=name: len(stored(volume, name)) == 1,
                        f"the replicas agree on the times of {name}", 30)
    for number in range(20 if test.rounds == "soak" else 0):    # a snapshot may follow at once
        for make in write_in_parallel, create_in_parallel:
            name = f"{make.__name__}{number}"
            make(f"{top}/{name}")
            sync(f"{top}/{name}")
            test.equal(len(stored(volume, name)), 1, f"different times of {name} after fsync")


harness.main(story, __doc__)
