#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A guest's commits a second on replica 3 with `group virt`, while the syncs of one disk take
200 ms. It needs an idle machine.

With MORTAR_TIMED=1, after a minute the guest must be as fast as with that brick stopped."""
import json
import statistics
import time
from typing import Any

import images

import cluster  # isort: skip (images extends the path)
import harness  # isort: skip
import limping  # isort: skip

NOISE = 0.8


def commits(test: Any, path: str, seconds: float) -> float:
    text = test.run(["fio", "--name=guest", "--output-format=json", f"--filename={path}",
                     "--direct=1", "--rw=randwrite", "--bs=4k", "--fdatasync=1", "--time_based",
                     f"--runtime={round(seconds * 1000)}ms"], limit=120).text
    return float(json.loads(text[text.index("{"):])["jobs"][0]["write"]["iops"])


def run(test: Any) -> None:
    pool = cluster.Cluster(test)
    with test.step("measure", 600):
        limping.prepare(pool, pool.servers[2:])
        virt = (images.ROOT / "packaging/groups/virt").read_text().split()
        slow = pool.create("v", "replica 3", dict(line.split("=") for line in virt)).bricks[2]
        image = pool.mount("v", on=pool[0]).dir + "/image"
        test.run(["dd", "if=/dev/zero", "of=" + image, "bs=1M", "count=256", "oflag=direct"])

        def row(title: str) -> float:
            rate = statistics.median(commits(test, image, 2) for _ in range(3))
            print(f"| {title} | {rate:.0f} |", flush=True)
            return rate

        print("| | Commits a second |\n|---|---|")
        row("healthy")
        limping.delay(slow.server, 200)
        due = time.monotonic() + 60
        row("the disk has just slowed")
        commits(test, image, max(due - time.monotonic(), 1))
        sidelined = row("a minute later")
        pool[0].gluster("volume", "reset-brick", "v", slow.name, "start")
        test.timed(sidelined >= NOISE * row("its brick is stopped"), "the guest has recovered")


if __name__ == "__main__":
    harness.main(run, __doc__, leases=True)
