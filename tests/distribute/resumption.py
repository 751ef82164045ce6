#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A rebalance or remove-brick that is killed at two thirds repeats under a tenth of its work."""
import os
import re

import tasks

import cluster
import harness

DIRECTORIES, FILES = 150, 2


class Tree:
    def __init__(self, pool):
        self.pool, self.test = pool, pool.test
        # Slow listings give the task a steady pace, on any machine.
        self.volume = pool.create("v", "distribute 1", {
            "cluster.min-free-disk": "1MB", "debug.delay-gen": "posix",
            "delay-gen.enable": "readdirp", "delay-gen.delay-percentage": "100",
            "delay-gen.delay-duration": "40000"})
        self.root = pool.mount("v").dir
        self.paths = [f"/{folder}/{name}" for folder in range(DIRECTORIES) for name in range(FILES)]
        for path in self.paths:
            os.makedirs(self.root + os.path.dirname(path), exist_ok=True)
            harness.write_text(self.root + path, path)
        pool[0].gluster("volume", "profile", "v", "start")

    def listings(self):
        """Each pass lists each directory once on the first brick."""
        text = self.pool[0].gluster("volume", "profile", "v", "info", "cumulative")
        own = text.split("Brick: " + self.volume.bricks[0].name)[1].split("Brick: ")[0]
        return sum(map(int, re.findall(r"(\d+) +READDIRP$", own, re.M)))

    def run_killed(self, task, verb, passes, killed_after):
        before, whole = self.listings(), passes * (DIRECTORIES + 1)
        task.run(*verb)
        self.test.await_true(lambda: self.listings() - before >= killed_after * DIRECTORIES,
                             "the task advances", tasks.LIMIT_S, 0.4)
        self.test.check(task.pids(), "it is still running")
        cluster.kill(task.pids())
        self.test.await_true(task.is_over, "it ends", tasks.LIMIT_S, 1)
        task.wait()
        repeated = self.listings() - before - whole
        print(f"  {repeated} of {whole} listings were repeated")
        self.test.check(0 <= repeated < killed_after * DIRECTORIES / 2, "it has resumed")
        self.test.timed(repeated < whole / 10, "under a tenth is repeated")

    def check_files(self):
        self.test.equal([path for path in self.paths
                         if tasks.read(self.root + path) != path.encode()], [], "wrong files")


def main(test):
    pool = cluster.Cluster(test, 1)
    tree = Tree(pool)
    added = tasks.add_bricks(pool, tree.volume, 1)
    with test.step("fix-layout", limit=tasks.LIMIT_S):
        tree.run_killed(tasks.Task(pool, tree.volume), ["fix-layout", "start"], 1, 2 / 3)
    with test.step("rebalance", limit=tasks.LIMIT_S):
        tree.run_killed(tasks.Task(pool, tree.volume), ["start", "force"], 2, 1 + 2 / 3)
        test.equal([path for brick in tree.volume.bricks for path, status in
                    tasks.entries(brick.dir) if status.st_mode == tasks.LINKTO_MODE], [],
                   "files that have not moved, or are sealed")
        test.check(len(tasks.data_files(added[0])) > len(tree.paths) / 4, "files have moved")
        tree.check_files()
    with test.step("remove-brick", limit=tasks.LIMIT_S):
        removal = tasks.Task(pool, tree.volume, added)
        tree.run_killed(removal, ["start"], 3, 1 + 2 / 3)
        removal.commit()
        tree.check_files()


if __name__ == "__main__":
    harness.main(main, __doc__)
