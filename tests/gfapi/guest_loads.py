#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Two habits of QEMU: it locks its image, and it queues more data than the client has buffers."""
import fcntl
import mmap
import os
import queue
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import glfs
import harness
import healing
import volumes

READS, WRITES, MIB = 1000, 300, 1 << 20


def reads_of_a_locked_image_are_not_each_checked(test, pool):
    volume = healing.Replicas(pool, "locked", "replica 3", {"performance.strict-o-direct": "on"})
    other, page = volume.mount("ours"), mmap.mmap(-1, 4096)
    healing.write(other + "/image", bytes(MIB))
    volume.await_healed()
    fd = os.open(volume.dir + "/image", os.O_RDWR | os.O_DIRECT)
    fcntl.lockf(fd, fcntl.LOCK_SH, 1, 100)
    volume.command("profile", "start")
    volume.command("profile", "info", "incremental")
    for _ in range(READS):
        os.preadv(fd, [page], 0)
    profile = volume.command("profile", "info", "incremental")
    checks = sum(map(int, re.findall(r"s +(\d+) +F?STAT$", profile, re.M)))
    test.check("READ" in profile and checks < READS, f"{checks} checks for {READS} reads")
    healing.write(other + "/image", b"new", 0)
    os.preadv(fd, [page], 0)
    test.equal(page[:3], b"new", "another client's write is seen at once")
    os.close(fd)


def a_deep_queue_of_writes_completes(test, pool):
    pool.create("deep", "disperse 3 redundancy 1", {"performance.write-behind": "off"})
    api, results, data = glfs.Api(volumes.library("ours")), queue.Queue(), b"x" * MIB
    callback = glfs.CALLBACK(lambda _fd, result, *_: results.put(result))
    fs = api.connect("deep", pool[0].name)
    fd = api.creat(fs, "image", os.O_RDWR, 0o644)
    for index in range(WRITES):
        api.pwrite_async(fd, data, MIB, index * MIB, 0, callback, None)
    test.equal({results.get() for _ in range(WRITES)}, {MIB}, "the results")
    api.close(fd)
    api.fini(fs)


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for case in reads_of_a_locked_image_are_not_each_checked, a_deep_queue_of_writes_completes:
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, pool)


harness.main(story, __doc__)
