#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount whose volfile server has lost power soon follows the removal of that server's brick."""
import concurrent.futures
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

STALL_MAX_S = 4


def write_until(must_stop, top, times):
    while not must_stop.wait(0.05):
        start = time.monotonic()
        healing.write(f"{top}/{len(times)}", b"data")
        times.append(time.monotonic() - start)


def main(test):
    pool = cluster.Cluster(test)
    volume = pool.create("v", "replica 3", {"network.ping-timeout": "2"})
    mount, must_stop, times = pool.mount("v"), threading.Event(), []
    test.await_true(lambda: not pool[1].try_gluster("health").status, "the pool is healthy")
    pool[0].power_off()
    healing.write(mount.dir + "/during", b"data")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writing = threads.submit(write_until, must_stop, mount.dir, times)
        try:
            test.await_true(lambda: not pool[1].try_gluster(
                "volume", "remove-brick", "v", "replica", "2", volume.bricks[0].name,
                "force").status, "the brick is removed")
            test.await_true(lambda: "v-client-0" not in mount.statedump(), "the mount follows")
            count = len(times)
            test.await_true(lambda: len(times) > count + 1 or writing.done(), "it goes on")
        finally:
            must_stop.set()
            writing.result()
    for brick in volume.bricks[1:]:
        test.equal({healing.read(f"{brick.dir}/{number}") for number in range(len(times))},
                   {b"data"}, "the files on " + brick.name)
    print(f"the longest of {len(times)} writes took {max(times):.1f} s")
    test.timed(max(times) < STALL_MAX_S, f"a write waits {max(times):.1f} s")


if __name__ == "__main__":
    harness.main(main, __doc__)
