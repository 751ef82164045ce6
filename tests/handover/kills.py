#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Either process is killed during a hand-over. The mount may die, but nothing hangs, and every
confirmed append is there once."""
import concurrent.futures
import contextlib
import os
import pathlib
import random
import signal
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

PAUSE_S = 1.18, 1.28        # about when the mount pauses


def append_during(command, path):
    """Returns how many appends were confirmed."""
    count = 0
    with contextlib.suppress(OSError):
        while command.poll() is None:
            with open(path, "a", encoding="ascii") as file:
                file.write(f"{count}\n")
            count += 1
            time.sleep(0.005)
    return count


def kill_one(test, mount, path, kills_new):
    with subprocess.Popen([mount.program, "--hand-over", mount.dir]) as command, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        due = time.monotonic() + random.uniform(*PAUSE_S)
        appends = threads.submit(append_during, command, mount.dir / path.name)
        time.sleep(0.8)
        pids = test.run(["pgrep", "-f", f"^{mount.installed} "]).text.split()
        time.sleep(max(0, due - time.monotonic()))
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pids[-kills_new]), signal.SIGKILL)
    numbers, count = list(map(int, path.read_text().split())), appends.result()
    test.check(numbers in (list(range(count)), list(range(count + 1))), f"{count} appends")


def story(test):
    harness.disown_orphans()
    pool = cluster.Cluster(test, 1)
    pool.create("v", "replica 3")
    other = pathlib.Path(pool.mount("v").dir)
    for number in range(test.number(8, 100)):
        with test.step(f"kill {number}", limit=120):
            mount, path = moving.Mount(pool), other / str(number)
            path.touch()
            kill_one(test, mount, path, number % 2)
            test.run(["umount", "-il", str(mount.dir)])


harness.main(story, __doc__)
