#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Real programs on a tree of small files, from a client whose link has a delay. Rows with a star
run on a mount that has not been used before."""
import argparse
import random
import statistics
import sys
import sysconfig
import time
from typing import Any

import systems

import distance  # isort: skip (systems extends the path)
import harness  # isort: skip
import trees  # isort: skip

PACKAGES = "asyncio email http json logging unittest xml"
COMMITS = "insert into t values(1);" * 19
# $0 has the sources. Rows without a name only prepare others.
ROWS = [
    ("tar x", "mkdir t; tar -xf $0/tree.tar -C t"),
    ("cp -a", "cp -a $0/tree c"),
    ("rsync -a", "rsync -a $0/tree/ r"),
    ("git clone", "git clone -q -b main $0/git g"),
    ("git checkout", "git -C g checkout -q other"),
    ("chmod -R", "chmod -R g+w c"),
    ("rm -r", "rm -r r"),
    ("SQLite commits", f'sqlite3 db "create table t(x);{COMMITS}"'),
    ("", "cp -a $0/python p; git -C g status"),
    ("git status*", "git -C g status"),
    ("find*", "find t -size +1"),
    ("ls -lR*", "ls -lR t"),
    ("grep -r*", "grep -rc a t"),
    ("cp -a out*", "cp -a t $(mktemp -d -p $0)"),
    ("Python import*", "cd p; $1 -S -c 'import asyncio, email.policy, http.client, unittest'"),
]
Times = dict[str, float]


def prepare(test: Any) -> str:
    home: str = test.fresh_dir("sources")
    trees.fill_with_sources(home + "/tree", random.Random(1), test.args.files)
    test.run(["sh", "-ec", f"""
        tar -cf tree.tar -C tree .; mkdir python; (cd $0; cp -a {PACKAGES} $OLDPWD/python)
        find python -name '*.opt-?.pyc' -delete
        commit() {{ git add .; git -c user.name=bench -c user.email=bench commit -qm $1; }}
        cp -a tree git; cd git; git init -qb main; commit tree; git checkout -qb other
        find . -name '*.c' | xargs sed -i '$a changed'; commit changes; git gc -q""",
              sysconfig.get_path("stdlib")], cwd=home)
    return home


def measure(pool: Any, far: Any, system: str, home: str) -> Times:
    test, times = pool.test, {}
    hosts = [far.host] * (1 + sum(name.endswith("*") for name, _ in ROWS))
    with systems.mounted(pool, system, test.args.volume[-1], hosts) as (first, *unused):
        for name, command in ROWS:
            top = unused.pop() if name.endswith("*") else first
            time.sleep(0.3)
            began = time.perf_counter()
            test.run(["sh", "-ec", command, home, sys.executable], cwd=top, limit=systems.LIMIT_S)
            times[name] = time.perf_counter() - began
    del times[""]
    return times


def show(delay_ms: float, table: dict[str, Times]) -> None:
    first, *others = table
    print(f"\n{f'{delay_ms} ms':16}{first + ', s':>12}", *(f"{'/ ' + name:>12}" for name in others))
    for row, seconds in table[first].items():
        print(f"{row:16}{seconds:12.2f}",
              *(f"{table[name][row] / seconds:12.2f}" for name in others))
    means = (statistics.geometric_mean(table[name][row] / seconds
                                       for row, seconds in table[first].items()) for name in others)
    print(f"{'geometric mean':28}", *(f"{mean:12.2f}" for mean in means), flush=True)


def story(test: Any) -> None:
    pool, home = systems.new_pool(test, test.args.volume), prepare(test)
    far, names = distance.FarHost(pool, 0), systems.chosen(test.args)
    for delay_ms in test.args.delay_ms or (0.2, 2):
        far.set_delay(delay_ms)
        with test.step(f"{delay_ms} ms", test.args.rounds * systems.LIMIT_S):
            rounds = [{name: measure(pool, far, name, home) for name in names}
                      for _ in range(test.args.rounds)]
        show(delay_ms, {name: {row: statistics.median(one[name][row] for one in rounds)
                               for row in rounds[0][name]} for name in names})


def add_arguments(parser: argparse.ArgumentParser) -> None:
    systems.add_arguments(parser)
    parser.set_defaults(volume=["replica 3"])
    parser.add_argument("--files", type=int, default=300)
    parser.add_argument("--rounds", type=int, default=3, help="the median is reported")
    parser.add_argument("--delay-ms", type=float, action="append", help="added to each round trip")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
