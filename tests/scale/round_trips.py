#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The round trips that real programs wait for, for each small file. On a network, that number is
the speed."""
import os
import random
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import distance
import harness
import trees

COMMITS, DIRECTORIES = 20, 100
BY_NAME = "find $0/tree -type f -printf 't/%P\\n' | xargs stat"
SQL = 'sqlite3 db "create table t(x);' + "insert into t values(1);" * (COMMITS - 1) + '"'
# The volume, whether the mount is new, the command, its units (None: files) and their limit.
ROWS = [
    ("one", True, "mkdir t; tar -xf $0/tree.tar -C t", None, 3),
    ("one", False, "cp -a $0/tree c", None, 3),
    ("one", False, SQL, COMMITS, 26),
    ("one", True, "find t -size +1", None, 0.05),
    ("one", True, "grep -rc a t", None, 0.3),
    ("one", True, "cp -a t $0/copy", None, 0.4),
    ("one", True, BY_NAME, None, 0.35),
    ("one", False, "rm -r t", None, 1.25),
    ("two", True, f"mkdir $(seq {DIRECTORIES})", DIRECTORIES, 2.5),
    ("two", False, "rsync -a $0/tree/ r", None, 8),
]


def main(test):
    pool, home, files = cluster.Cluster(test, 1), test.fresh_dir("sources"), test.args.files
    far, mount = distance.FarHost(pool, 5), None
    trees.fill_with_sources(home + "/tree", random.Random(1), files)
    test.run(["tar", "-cf", home + "/tree.tar", "-C", home + "/tree", "."])
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", pool[0].dir])
    pool.create("one", "replica 3")
    pool.create("two", "2 x replica 3")
    for volume, is_new, command, units, limit in ROWS:
        with test.step(command[:40], 1200):
            if is_new:
                if mount:
                    mount.umount()
                mount = pool.mount(volume, on=far.host)
                test.await_true(lambda at=mount.dir: harness.bricks_connected(at), "the bricks")
            time.sleep(2)       # delayed unlocks belong to no row
            before = far.trips()
            test.run(["sh", "-ec", command, home], cwd=mount.dir, limit=1200)
            trips = (far.trips() - before) / (units or files)
            print(f"# {trips:.2f} round trips")
            test.check(trips > 0, "the link has counted")
            # A busy machine lets the client's timers expire, which costs further requests.
            test.timed(trips <= limit, f"{trips:.2f} round trips, against {limit}")
    test.run(["diff", "-r", home + "/tree", home + "/copy"])


if __name__ == "__main__":
    harness.main(main, __doc__,
                 lambda parser: parser.add_argument("--files", type=int, default=300))
