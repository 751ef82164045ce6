#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Descriptors that are not in use follow their files when a brick is removed."""
import os
import re

import tasks
import cluster
import harness

FILES = 40


def descriptors(pool, brick):
    listing = pool[0].gluster("volume", "status", "v", brick.name, "fd")
    return len(re.findall(r"(?m)^(\d+ +){3}\d+ *$", listing))


def story(test):
    pool = cluster.Cluster(test, servers=1)
    volume = pool.create("v", "distribute 2")
    holder, remover = pool.mount("v"), pool.mount("v")
    fds = [os.open(f"{holder.dir}/{number}", os.O_RDWR | os.O_CREAT) for number in range(FILES)]
    with test.step("moved files stay readable when they are deleted", tasks.LIMIT_S):
        for fd in fds:
            os.write(fd, b"data")
            os.fsync(fd)
        tasks.Task(pool, volume, volume.bricks[:1]).start().wait()
        test.await_true(lambda: descriptors(pool, volume.bricks[1]) >= FILES,
                        "all are open on the remaining brick", 60)
        for number in range(FILES):
            os.unlink(f"{remover.dir}/{number}")
        for fd in fds:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        test.equal([harness.errno_of(os.pread, fd, 4, 0) or os.pread(fd, 4, 0) for fd in fds],
                   [b"data"] * FILES, "what is read")
    for fd in fds:
        os.close(fd)


if __name__ == "__main__":
    harness.main(story, __doc__)
