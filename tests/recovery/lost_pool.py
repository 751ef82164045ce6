# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool that can lose its configuration. Its bricks are below /run, of which each server has its
own, so several servers can have the same path."""
import contextlib
import json
import os
import re
import shutil
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

DEFINITION = "/.glusterfs/mortar/definition"
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
NO_HEAL = {"cluster.self-heal-daemon": "off"}


class Brick(cluster.Brick):
    """`dir` is the directory as the test sees it."""

    def __init__(self, server, name):
        super().__init__(server, f"/run/disk/{name}")
        self.dir = f"{server.run_dir}/disk/{name}"
        os.makedirs(os.path.dirname(self.dir), exist_ok=True)


def definition(brick):
    return json.loads(healing.read(brick.dir + DEFINITION))["volume"]


def files(text, count=12):
    return {f"file{number}": f"{text} {number}".encode() for number in range(count)}


class Pool(cluster.Cluster):
    def run(self, line):
        return self[0].gluster(*line.split())

    def refuses(self, line, *texts):
        result = self[0].try_gluster(*line.split())
        self.test.require(result.status != 0 and all(text in result.text for text in texts),
                          f"'{line}' is refused with {texts}: {result.text.strip()}")

    def make(self, name, layout, contents, options=None):
        width = len(self.servers)
        bricks = [Brick(self[index % width], f"{name}{index // width}")
                  for index in range(cluster.layout(layout)[1])]
        self.create(name, layout, options, bricks)
        self.write(name, contents)
        return bricks

    @contextlib.contextmanager
    def mounted(self, name):
        mount = self.mount(name)
        yield mount.dir
        mount.umount()

    def write(self, name, contents):
        with self.mounted(name) as root:
            for file, data in contents.items():
                healing.write(f"{root}/{file}", data)
            self.test.run(["sync", *(f"{root}/{file}" for file in contents), root])

    def check(self, name, contents):
        with self.mounted(name) as root:
            self.test.equal([file for file, data in contents.items()
                             if healing.read(f"{root}/{file}") != data], [], "wrong files")

    def await_healed(self, bricks):
        self.test.await_true(lambda: not any(map(healing.unfinished, bricks)), "the heal ends")

    def brick_names(self, name):
        return re.findall(r"(?m)^Brick\d+: (\S+)", self.run(f"volume info {name}"))

    def delete(self, name):
        self.run(f"volume stop {name} force")
        self.run(f"volume delete {name}")

    def lose_configuration(self):
        for server in self.servers:
            server.kill()
        self.restart_as("ours")

    def clear(self):
        self.lose_configuration()
        for server in self.servers:
            shutil.rmtree(server.run_dir + "/disk", ignore_errors=True)


def main(description, cases, servers):
    def add_arguments(parser):
        parser.add_argument("--case", action="append", choices=[case.__name__ for case in cases])

    def run(test):
        pool = Pool(test, servers)
        for case in cases:
            if not test.args.case or case.__name__ in test.args.case:
                with test.step(case.__name__, limit=300):
                    if os.path.exists(pool[0].run_dir + "/disk"):
                        pool.clear()
                    case(test, pool)

    harness.main(run, description, add_arguments)
