#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Copies, unpacks and checks out a tree, with and without directory delegation. Each run ends with
an fsync of the mount's root, which waits until the bricks have everything."""
import argparse
import contextlib
import os
import statistics
import time
from typing import Any

import latency
import systems

import harness  # isort: skip (systems extends the path)

COMMANDS = {
    "cp -a": "cp -a tree $0",
    "tar -x": "mkdir $0; tar -xf tree.tar -C $0",
    "rsync -a": "rsync -a tree/ $0",
    "git clone": "git clone -q tree.git $0",
}
DELEGATED, SETTLE_S = "delegated", 1.5


def prepare(test: Any) -> str:
    home: str = test.fresh_dir("sources")
    test.run(["sh", "-ec", """
        cp -a "$0" tree; tar -cf tree.tar -C tree .; git init -q --bare tree.git
        export GIT_DIR=tree.git GIT_WORK_TREE=tree
        git add .; git -c user.name=bench -c user.email=bench commit -qm tree; git gc -q""",
              test.args.tree], cwd=home)
    return home


def measure(pool: Any, system: str, home: str) -> dict[str, float]:
    """Seconds, by command."""
    test, times = pool.test, {}
    with contextlib.ExitStack() as stack:
        top, = stack.enter_context(systems.mounted(
            pool, "mortar" if system == DELEGATED else system, test.args.volume[-1], [pool.client]))
        if system == DELEGATED:
            pool[0].gluster("volume", "set", "v", "performance.directory-delegation", "on")
        if test.args.round_trip_ms:
            stack.enter_context(latency.delayed(pool, test.args.round_trip_ms))
        for number, (name, command) in enumerate(COMMANDS.items()):
            time.sleep(SETTLE_S)
            began = time.perf_counter()
            test.run(["sh", "-ec", f"{command}; sync {top}", f"{top}/{number}"], cwd=home,
                     limit=systems.LIMIT_S)
            times[name] = time.perf_counter() - began
    return times


def story(test: Any) -> None:
    pool, home = systems.new_pool(test, test.args.volume), prepare(test)
    files = sum(len(names) for _, _, names in os.walk(home + "/tree"))
    names = [DELEGATED, *systems.chosen(test.args)]
    latency.add_taps(test)
    with test.step("measure", test.args.rounds * systems.LIMIT_S):
        rounds = [{name: measure(pool, name, home) for name in names}
                  for _ in range(test.args.rounds)]
    print(f"ms for each of {files} files, and the ratio to the first column")
    print(" " * 10 + "".join(f"{name:>15}" for name in names))
    for command in COMMANDS:
        row = [statistics.median(one[name][command] for one in rounds) for name in names]
        print(f"{command:10}", *(f"{s / files * 1000:7.2f} ({s / row[0]:4.1f})" for s in row))


def add_arguments(parser: argparse.ArgumentParser) -> None:
    systems.add_arguments(parser)
    parser.set_defaults(volume=["replica 3"])
    parser.add_argument("--tree", default="/usr/include/linux")
    parser.add_argument("--rounds", type=int, default=3, help="the median is reported")
    parser.add_argument("--round-trip-ms", type=int, default=0, help="the delay to add")


harness.main(story, __doc__, add_arguments)
