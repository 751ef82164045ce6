#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The figures behind the console's charts match what clients have done on other servers."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import monitoring
import netns

BLOCK, BLOCKS = 64 << 10, 100
HEADERS = {}


def chart(server, query):
    return netns.fetch(server, 24080, "/api/charts?" + query, HEADERS)[1]


def total(server, query, name):
    return sum(value or 0 for value in chart(server, query)["series"][name])


def story(test):
    pool = cluster.Cluster(test, servers=2)
    server = pool[0]
    brick = pool.create("v", bricks=pool.new_bricks(1, [pool[1]])).bricks[0]
    pool.create("idle")
    mount = pool.mount("v")
    HEADERS["Authorization"] = "Bearer " + monitoring.ask(server, "console", "start")["token"]
    test.await_true(lambda: chart(server, "volume=v")["series"]["written"][-1] == 0, "a sample")
    test.run(["dd", "if=/dev/zero", "of=f", f"bs={BLOCK}", f"count={BLOCKS}", "oflag=sync"],
             cwd=mount.dir)
    test.await_true(lambda: total(server, "volume=v", "written") and
                    chart(server, "volume=v")["series"]["written"][-1] == 0, "the writes are over")
    for query, step in ("volume=v", 5), ("range=1h", 30), ("volume=v&range=24h", 720):
        test.equal(chart(server, query)["step"], step, "the step of " + query)
        test.equal(round(total(server, query, "written") / total(server, query, "writes")), BLOCK,
                   "bytes per write in " + query)
    written = 5 * total(server, "volume=v", "written")
    test.timed(abs(written / (BLOCK * BLOCKS) - 1) < 0.05, f"the rates add up to {written} bytes")
    test.equal(total(server, "volume=idle", "written"), 0, "another volume's chart")
    series = chart(server, "volume=v")["series"]
    test.equal(series["written"][0], None, "the time before the console started")
    test.equal(set(series["readLatency"]), {None}, "no reads have no latency")
    disk = os.statvfs(brick.dir)
    test.equal(series["size"][-1], disk.f_blocks * disk.f_frsize, "the capacity")
    brick.kill()
    test.await_true(lambda: chart(server, "volume=v")["series"]["written"][-1] is None,
                    "a brick's restart leaves a gap")


harness.main(story, __doc__)
