#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster-bench --limits` names the part that limits a stream."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [HERE + "/../lib", HERE + "/../../bench"]
import cluster
import harness
import shaping
from gluster_bench.limits import Stream, limit_of


def bench(test, directory, ok=(0,)):
    return test.run([sys.executable, HERE + "/../../bench/gluster-bench", "--limits", "--quick",
                     "--size", "32", directory], limit=300, ok=ok,
                    env={"GLUSTER_BENCH_LIBDIR": harness.build_dir() + "/bench"}).text


def main(test):
    with test.step("each limit has its signs", 10):
        fast = Stream(1000, 0.5, 0.5, False)
        for stream, text in ((Stream(500, 0.95, 0.3, True), "a processor"),
                             (Stream(500, 0.2, 0.95, False), "the processors"),
                             (Stream(900, 0.2, 0.2, False), "a server's processor"),
                             (Stream(200, 0.2, 0.2, False), "a disk")):
            test.check(limit_of(stream, fast).startswith(text), text)
    with test.step("a slow link is named", 600):
        pool = cluster.Cluster(test)
        pool.create("v", "replica 3")
        client = shaping.new_client(pool)
        shaping.limit([client], 100)
        mount = pool.mount("v", on=client)
        said = bench(test, mount.dir)
        test.equal(said.count("are limited by a link"), 2, said)
        test.equal(os.listdir(mount.dir), [], "what it leaves behind")
        test.check("needs a FUSE mount" in bench(test, test.fresh_dir("local"), (1,)), "a refusal")


if __name__ == "__main__":
    harness.main(main, __doc__)
