#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What sharding costs: O_DIRECT I/O through FUSE and TCP on a sharded and an unsharded image of
the same replica 3 volume, for Mortar and for GlusterFS. The aim is 0.9 of unsharded."""
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import fio
import harness

IMAGE_MIB, SECONDS, ROUNDS = 256, 1, 2
ROWS = [fio.Row("randread", "4k", 1, depth=16), fio.Row("randwrite", "4k", 1, depth=16),
        fio.Row("read", "1m", 1, depth=4), fio.Row("write", "1m", 1, depth=4)]
OPTIONS = {"performance.strict-o-direct": "on", "network.remote-dio": "disable"}


def fill(test: harness.Test, path: str) -> float:
    """Writes a new image from start to end. Returns writes per second."""
    began = time.monotonic()
    test.run(["dd", "if=/dev/zero", "of=" + path, "bs=1M", f"count={IMAGE_MIB}", "oflag=direct",
              "conv=fsync"], limit=300)
    return IMAGE_MIB / (time.monotonic() - began)


def show(name: str, plain: float, sharded: float) -> None:
    print(f"{name:<34}{plain:>10.0f}{sharded:>10.0f}{sharded / plain:>8.2f}")


def compare(test: harness.Test, pool: cluster.Cluster, kind: str) -> None:
    pool.create(kind, "replica 3", OPTIONS)
    mount = pool.mount(kind, kind)
    paths = {name: f"{mount.dir}/{name}" for name in ("plain", "sharded")}
    plain = fill(test, paths["plain"])
    pool[0].gluster("volume", "set", kind, "features.shard", "on")
    mount.remount()
    title = "Mortar" if kind == "ours" else "GlusterFS"
    print(f"\n{title + ', operations per second':<34}{'unsharded':>10}{'sharded':>10}{'ratio':>8}")
    show("write 1m, growing a new file", plain, fill(test, paths["sharded"]))
    table = fio.Table(ROWS, list(paths))
    table.run(paths, SECONDS, ROUNDS)
    for row in ROWS:
        test.check(table.iops(row, "sharded") > 0, row.name + " makes progress")
        show(row.name, table.iops(row, "plain"), table.iops(row, "sharded"))
    mount.umount()
    pool[0].gluster("volume", "stop", kind)


def story(test: harness.Test) -> None:
    with test.step("sharded and unsharded", limit=900):
        pool = cluster.Cluster(test, servers=1, kind="genuine")
        compare(test, pool, "genuine")
        pool[0].kill()
        pool[0].start("ours")
        compare(test, pool, "ours")


if __name__ == "__main__":
    harness.main(story, __doc__)
