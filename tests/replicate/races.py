#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Two mounts race on the same names and the same file: one winner, and nothing left to heal."""
import concurrent.futures
import errno
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

LIMIT_S = 300


def create(path):
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_EXCL))


def append(path):
    with open(path, "ab") as file:
        file.write(b"x")


def race(roots, actions, names):
    """For each name, the sorted error numbers of the two actions."""
    start = threading.Barrier(2)

    def compete(root, action):
        errors = []
        for name in names:
            start.wait()
            errors.append(harness.errno_of(action, f"{root}/{name}"))
        return errors

    with concurrent.futures.ThreadPoolExecutor() as threads:
        return {tuple(sorted(pair)) for pair in zip(*threads.map(compete, roots, actions))}


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test, servers=1, kind=test.args.brick)
        volume = healing.Replicas(pool, "v", test.args.volume, {"cluster.self-heal-daemon": "off"})
        roots = [volume.dir, volume.mount(test.args.client)]
    count = test.number(check=25, soak=300)
    for prefix, actions, loser in (("d", (os.mkdir, os.mkdir), errno.EEXIST),
                                   ("f", (create, create), errno.EEXIST),
                                   ("m", (os.mkdir, create), errno.EEXIST),
                                   ("a", (append, append), 0),
                                   ("d", (os.rmdir, os.rmdir), errno.ENOENT)):
        with test.step(" against ".join(action.__name__ for action in actions), LIMIT_S):
            names = [f"{prefix}{number}" for number in range(count)]
            test.equal(race(roots, actions, names), {(0, loser)}, "outcomes")
    with test.step("the bricks agree without any healing", LIMIT_S):
        test.equal({healing.read(f"{volume.dir}/a{n}") for n in range(count)}, {b"xx"}, "appends")
        volume.check_healed()


if __name__ == "__main__":
    harness.main(run, __doc__, lambda parser: parser.add_argument("--volume", default="replica 3"))
