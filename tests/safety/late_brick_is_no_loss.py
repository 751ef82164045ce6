#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client with unsynced writes is cut off, and self-heal clears their marks. One brick comes back
later than the others. No server has rebooted, so fsync succeeds."""
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

LATE_S = 3


def main(test):
    pool = cluster.Cluster(test, 3)
    volume = healing.Replicas(pool, "v", "replica 3", {"cluster.post-op-delay-secs": "5",
                                                       "network.ping-timeout": "2"})

    def is_healed():
        volume.command("heal")
        return not any(map(healing.unfinished, volume.bricks))

    with test.step("a late brick", 300):
        fd = os.open(volume.dir + "/file", os.O_RDWR | os.O_CREAT | os.O_DIRECT)
        os.fsync(fd)
        os.write(fd, b"x" * 4096)
        pool.cut(pool.client)
        test.await_true(is_healed, "self-heal clears the marks", pause_s=1)
        pool.reconnect()
        pool.cut(pool.client, [pool[2]])
        test.await_true(lambda: not harness.errno_of(os.statvfs, volume.dir), "a quorum")
        threading.Timer(LATE_S, pool.reconnect).start()
        test.equal(harness.errno_of(os.fsync, fd), 0, "fsync")
        os.close(fd)
        volume.check_healed()


if __name__ == "__main__":
    harness.main(main, __doc__)
