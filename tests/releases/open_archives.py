#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An upgrade with a stop keeps all that each release has stored: names and contents, pending heals,
snapshots, limits and usage, checksums and the trash."""
import ast
import errno
import json
import os
import pathlib
import stat
import sys

import archives
import harness
import healing
import trees

sys.path += [os.path.join(archives.HERE, "..", folder) for folder in ("bitrot", "pool")]
import pools
import rot

MIB = 1 << 20


class Volume:
    def __init__(self, site, release, name, expected):
        self.test, self.pool, self.name, self.expected = site.test, site.pool, name, expected
        self.bricks = site.bricks(name, len(site.pool.servers))
        # 0.2 left the times of some directories different on the replicas, without a mark.
        self.varying = ["mtime"] if release == "0.2" else []

    def command(self, verb, *words):
        return self.pool[0].gluster("volume", verb, self.name, *words)

    def check_tree(self, key, what, volume=None):
        mount = self.pool.mount(volume or self.name)
        self.compare(archives.describe(mount.dir), self.expected[key], what)
        mount.umount()

    def compare(self, got, expected, what, varying=()):
        """`varying` is not compared for directories."""
        def comparable(tree):
            return {path: facts | dict.fromkeys([*varying, *self.varying])
                    if is_directory(facts) else facts for path, facts in tree.items()}

        self.test.equal(trees.differences(comparable(got), comparable(expected)), [],
                        f"{self.name}: {what}")

    def await_bricks(self):
        self.test.await_true(lambda: pools.online(self.pool[0], self.name) == len(self.bricks),
                             f"{self.name}: its bricks run")

    def damage(self):
        """Only a checksum of the earlier release can tell."""
        self.signed = pathlib.Path(self.bricks[2].dir, self.expected["signed"])
        self.good = self.signed.read_bytes()
        rot.flip(self.signed, 1000)

    def check_definition(self):
        lines = set(self.command("info").splitlines())
        self.test.equal([line for line in self.expected["info"].splitlines() if line not in lines],
                        [], f"{self.name}: lines that `volume info` has lost")

    def heal(self):
        self.command("heal", "enable")
        self.test.await_true(lambda: not any(map(healing.unfinished, self.bricks)),
                             lambda: f"{self.name}: {list(map(healing.unfinished, self.bricks))}")

    def check_checksums(self):
        self.command("bitrot", "scrub", "ondemand")
        self.test.await_true(lambda: self.signed.read_bytes() == self.good,
                             f"{self.name}: the damaged copy is repaired")

    def limits(self, *words):
        return json.loads(self.command("quota", "list", *words, "--json"))

    def check_quota(self):
        def figures(rows):
            return [[row[key] for key in ("path", "hardLimit", "used", "files")] for row in rows]

        expected = figures(self.expected["limits"])
        self.test.await_true(lambda: figures(self.limits()["limits"]) == expected,
                             lambda: f"{self.name}: {self.limits()}, expected {expected}")
        mount = self.pool.mount(self.name)
        self.test.equal(write_error(mount.dir + "/limited/large", 2 * MIB), errno.EDQUOT,
                        f"{self.name}: a write beyond the directory's limit")
        if "user" in self.expected:
            user, limit = self.expected["user"]
            self.test.equal(write_error(mount.dir + "/large", 2 * limit, user), errno.EDQUOT,
                            f"{self.name}: a write beyond the user's limit")
        mount.umount()

    def check_trash(self):
        self.command("trash", "restore", "/deleted")
        mount = self.pool.mount(self.name)
        self.compare(archives.describe(mount.dir + "/deleted"), self.expected["deleted"],
                     "what the trash has restored", ["gfid", "ino"])    # it creates them again
        mount.umount()

    def check_snapshot(self):
        snapshot = self.name + "-snapshot"
        self.pool[0].gluster("snapshot", "activate", snapshot)
        self.check_tree("snapshot", "its snapshot", f"/snaps/{snapshot}/{self.name}")
        self.command("stop")
        self.pool[0].gluster("snapshot", "restore", snapshot)
        self.command("start")
        self.check_tree("snapshot", "after a restore")


def is_directory(facts):
    return isinstance(facts, dict) and stat.S_ISDIR(int(facts["mode"], 8))


def write_error(path, size, owner=0):
    def write():
        with open(path, "wb", buffering=0) as file:
            os.fchown(file.fileno(), owner, owner)
            for _ in range(size // (MIB // 4)):
                file.write(b"x" * (MIB // 4))
                os.fsync(file.fileno())

    return harness.errno_of(write)


def unpack(test, site, release):
    test.run(["find", site.dir, *(server.work for server in site.pool.servers), "-mindepth", "1",
              "-delete"])
    test.run(["tar", "--numeric-owner", "-xf", archives.path_of(release), "-C", site.dir])
    site.pool.servers = [server for server in site.pool.servers
                         if os.path.isdir(f"{site.dir}/{server.name}")]
    for server in site.pool.servers:
        test.run(["cp", "-a", f"{site.dir}/{server.name}/.", server.work])
    site.mount_disk()
    expected = ast.literal_eval(pathlib.Path(site.dir, "expected").read_text(encoding="utf-8"))
    return [Volume(site, release, name, facts) for name, facts in expected.items()]


def start(test, pool, volumes):
    for server in pool.servers:
        if not server.glusterd.is_running():
            server.start()
    test.await_true(lambda: all(server.gluster("pool", "list").count("Connected") ==
                                len(pool.servers) for server in pool.servers), "the pool is whole")
    for volume in volumes:
        volume.await_bricks()


def check(test, pool, volumes):
    def having(key):
        return [volume for volume in volumes if key in volume.expected]

    for volume in having("heals"):
        test.require(healing.unfinished(volume.bricks[1]), f"{volume.name} needs heal")
    for volume in having("signed"):
        volume.damage()
    start(test, pool, volumes)
    for volume in volumes:
        volume.check_definition()
        volume.check_tree("tree", "after the upgrade")
    for volume in having("heals"):
        volume.heal()
    for volume in having("signed"):
        volume.check_checksums()
    if having("heals"):
        pool[1].kill()
        for volume in having("heals"):
            volume.check_tree("tree", "from the healed brick")
        start(test, pool, volumes)
    for key, step in (("limits", Volume.check_quota), ("deleted", Volume.check_trash),
                      ("snapshot", Volume.check_snapshot)):
        for volume in having(key):
            step(volume)


def main(test):
    site = archives.Site(test)
    servers = site.pool.servers
    for release in test.args.releases or archives.releases():
        with test.step(release, limit=600):
            check(test, site.pool, unpack(test, site, release))
        if test.failed:
            return
        for server in site.pool.servers:
            server.kill()
        site.unmount_disk()
        site.pool.servers = servers


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("releases", nargs="*"))
