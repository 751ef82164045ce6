#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`ls -l` on 1 and 12 bricks and the speed of rebalance, for Mortar and GlusterFS.
With --scale: requests per operation and memory on 6 and 60 bricks, for Mortar."""
import concurrent.futures
import contextlib
import os
import re
import sys
import time
from typing import Callable

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import harness

LISTED, SMALL_FILES, LARGE_FILES, REPEATS = 3000, 1200, 16, 20
CACHED = ["--attribute-timeout=600", "--entry-timeout=600"]


def memory_kib(pid: int, field: str = "RssAnon") -> int:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/status", encoding="ascii") as status:
        return sum(map(int, re.findall(field + r":\s*(\d+)", status.read())))
    return 0


def fill(folder: str, count: int, size: int) -> None:
    os.mkdir(folder)
    for number in range(count):
        with open(f"{folder}/{number}", "wb") as file:
            file.write(b"x" * size)


def list_ms(pool: cluster.Cluster, kind: str, bricks: int) -> float:
    """The best of three, each on a new mount."""
    name = pool.create(f"{kind}-list{bricks}", f"distribute {bricks}").name
    mount, times = pool.mount(name, kind), []
    fill(mount.dir + "/d", LISTED, 0)
    for _ in range(3):
        mount.remount()
        began = time.monotonic()
        pool.test.run(["ls", "-l", mount.dir + "/d"])
        times.append(time.monotonic() - began)
    mount.umount()
    pool[0].gluster("volume", "stop", name)
    return min(times) * 1000


def rebalance(pool: cluster.Cluster, kind: str, count: int, size: int) -> str:
    """From 2 bricks to 4. Timed from the first to the last file that changes on a new brick,
    which leaves out the fixed delays of GlusterFS's commands."""
    name = pool.create(f"{kind}-move{count}", "distribute 2").name
    mount, added = pool.mount(name, kind), pool.new_bricks(2)
    fill(mount.dir + "/d", count, size)
    mount.umount()
    os.sync()
    pool[0].gluster("volume", "add-brick", name, *(brick.name for brick in added), "force")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        start = threads.submit(pool[0].gluster, "volume", "rebalance", name, "start", "force")
        peak_kib = 0
        while (pids := pool[0].pids("rebalance")) or not start.done():
            peak_kib = max([peak_kib, *(memory_kib(pid, "VmHWM") for pid in pids)])
            time.sleep(0.05)
    status = pool[0].gluster("volume", "rebalance", name, "status")
    pool.test.require("completed" in status, "rebalance completes")
    files = [entry.path for brick in added for entry in os.scandir(brick.dir + "/d")]
    times = [float(word) for word in pool.test.run(["stat", "-c%.6W %.6Z", *files]).text.split()]
    rate = int(re.findall(r"localhost +(\d+)", status)[0]) / (max(times) - min(times))
    pool[0].gluster("volume", "stop", name)
    return f"{rate:.0f} files/s, {rate * size / 2**20:.0f} MiB/s, peak {peak_kib >> 10} MiB"


def speed(pool: cluster.Cluster, kind: str) -> None:
    one, twelve = list_ms(pool, kind, 1), list_ms(pool, kind, 12)
    print("Mortar" if kind == "ours" else "GlusterFS")
    print(f"  ls -l of {LISTED} files: {one:.0f} ms on 1 brick, {twelve:.0f} ms on 12")
    print("  rebalance of 16 KiB files:", rebalance(pool, kind, SMALL_FILES, 16 << 10))
    print("  rebalance of 32 MiB files:", rebalance(pool, kind, LARGE_FILES, 32 << 20))


def requests(mount: cluster.Mount) -> int:
    return sum(map(int, re.findall(r"^msgs_sent=(\d+)", mount.statedump(), re.M)))


def scale(pool: cluster.Cluster, bricks: int) -> dict[str, float]:
    volume = pool.create(f"scale{bricks}", f"distribute {bricks}")
    mount = pool.mount(volume.name, args=CACHED)
    figures: dict[str, float] = {"idle client, KiB": memory_kib(mount.pid)}
    for number in range(REPEATS):
        fill(f"{mount.dir}/{number}", 2, 0)
    mount.remount()
    os.stat(mount.dir)
    operations: dict[str, Callable[[str], object]] = {
        "stat a directory": os.stat,
        "stat a file": lambda path: os.stat(path + "/0"),
        "stat a missing name": lambda path: os.path.exists(path + "/none"),
        "create": lambda path: os.mknod(path + "/new"),
        "unlink": lambda path: os.unlink(path + "/new"),
        "rename": lambda path: os.rename(path + "/0", path + "/renamed"),
        "list": os.listdir,
        "mkdir": lambda path: os.mkdir(path + "/sub"),
        "rmdir": lambda path: os.rmdir(path + "/sub"),
    }
    paths = [f"{mount.dir}/{number}" for number in range(REPEATS)]
    for name, operation in operations.items():
        before = requests(mount)
        for path in paths:
            operation(path)
        figures[name + ", requests"] = (requests(mount) - before) / REPEATS
        for path in paths:  # a change makes the kernel ask for the parent's attributes
            os.stat(path)
    brick = pool[0].pids(volume.bricks[0].dir)[0]
    figures["brick, KiB"] = alone = memory_kib(brick)
    others = [pool.mount(volume.name) for _ in range(REPEATS)]
    figures["brick per idle client, KiB"] = (memory_kib(brick) - alone) / len(others)
    pool.test.check(figures["create, requests"] > 0, "the statedump counts requests")
    for one in [mount, *others]:
        one.umount()
    pool[0].gluster("volume", "stop", volume.name)
    return figures


def story(test: harness.Test) -> None:
    with test.step("distribute", limit=900):
        pool = cluster.Cluster(test, servers=1, kind="ours" if test.args.scale else "genuine")
        if test.args.scale:
            few, many = scale(pool, 6), scale(pool, 60)
            print(f"{'bricks':<32}{6:>9}{60:>9}")
            for name in few:
                print(f"{name:<32}{few[name]:>9.1f}{many[name]:>9.1f}")
            return
        speed(pool, "genuine")
        pool[0].kill()
        pool[0].start("ours")
        speed(pool, "ours")


if __name__ == "__main__":
    harness.main(story, __doc__, lambda parser: parser.add_argument("--scale", action="store_true"))
