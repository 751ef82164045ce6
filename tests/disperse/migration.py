#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Without a fault, no operation fails or loses data while rebalance moves its file."""
import concurrent.futures
import os
import random
import re
import threading

import support
from support import LIMIT_S

import cluster  # isort: skip
import harness
import healing

WRITERS, MIGRATIONS = 4, 12


def write_until(done, roots, seed):
    """The renames give rebalance something to move. Returns the name and the contents."""
    pick, name, model = random.Random(seed), f"/{seed}", bytearray(9000)
    healing.write(roots[0] + name, model)
    while not done.is_set():
        root = pick.choice(roots)
        if pick.random() < 0.02:
            old, name = name, f"/{seed}-{pick.randrange(10 ** 6)}"
            os.rename(root + old, root + name)
        offset, data = pick.randrange(len(model) - 100), pick.randbytes(100)
        with open(root + name, "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), data, offset)
            os.fsync(file.fileno())
        model[offset:offset + 100] = data
    return name, model


def rebalance(volume):
    """Returns the number of files that have moved."""
    def status():
        return volume.command("rebalance", "status")

    volume.command("rebalance", "start")
    volume.await_true(lambda: "in progress" not in status(), "the rebalance ends")
    return sum(map(int, re.findall(r"^\s*\S+\s+(\d+)\s.*completed", status(), re.MULTILINE)))


def a_marked_target_is_healed(test, volume):
    """The linkto file asks for a heal, and no index lists it."""
    def linkto_files():
        paths = (f"{brick.dir}/{name}" for brick in volume.bricks)
        return [path for path in paths if os.path.exists(path) and os.stat(path).st_mode & 0o1000]

    name = "marked0"
    healing.write(f"{volume.dir}/{name}", b"data")
    while not linkto_files():
        old, name = name, f"marked{int(name[6:]) + 1}"
        os.rename(f"{volume.dir}/{old}", f"{volume.dir}/{name}")
    volume.await_healed()
    for path in linkto_files():
        os.setxattr(path, "trusted.ec.dirty", (6 << 20).to_bytes(8, "big") * 2)
    volume.await_true(lambda: rebalance(volume) >= 0 and not linkto_files(), "the file moves")
    test.equal(healing.read(f"{volume.dir}/{name}"), b"data", "its contents")


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        volume = support.Dispersed(pool, "v", 2, 1, bricks=pool.new_bricks(6))
        roots, done = [volume.dir, volume.mount("ours")], threading.Event()
    with test.step("a marked target is healed", LIMIT_S):
        a_marked_target_is_healed(test, volume)
    with test.step("writers and rebalances", LIMIT_S), \
            concurrent.futures.ThreadPoolExecutor(WRITERS) as threads:
        writers = [threads.submit(write_until, done, roots, test.seed * WRITERS + number)
                   for number in range(WRITERS)]
        try:
            moved = 0
            while moved < MIGRATIONS and not any(writer.done() for writer in writers):
                moved += rebalance(volume)
        finally:
            done.set()
        for name, model in (writer.result() for writer in writers):
            test.check(all(healing.read(root + name) == model for root in roots),
                       f"{name} has every write")


if __name__ == "__main__":
    harness.main(run, __doc__)
