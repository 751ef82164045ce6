#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS takes over bricks whose heals are pending, and gives them back.

It keeps no records of changed ranges and names. The copies end equal whichever system heals."""
import contextlib
import os
import re
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", "lib")]
import cluster
import fragments
import harness
import healing

MIB, LIMIT_S = 1 << 20, 300
LAYOUTS = {"replica": "replica 3", "dispersed": "disperse 3 redundancy 1"}
GUIDE = os.path.join(HERE, "../../docs/guide/going-back.md")


class Site:
    """One server, so that all bricks change their software together."""

    def __init__(self, test):
        self.test = test
        self.pool, self.kind = cluster.Cluster(test, 1), "ours"
        self.server, self.contents, self.names = self.pool[0], {}, {}
        self.volumes = {name: self.pool.create(name, layout, {"nfs.disable": "on"}).bricks
                        for name, layout in LAYOUTS.items()}
        for name in self.volumes:
            self.contents[name], self.names[name] = bytearray(test.random.randbytes(4 * MIB)), set()
            with self.mounted(name) as top:
                healing.write(top + "/image", self.contents[name])
                os.mkdir(top + "/folder")
                for entry in range(20):
                    healing.write(f"{top}/folder/{entry}", b"")
                    self.names[name].add(str(entry))

    def each(self, *words):
        for name in self.volumes:
            self.server.gluster("volume", words[0], name, *words[1:])

    @contextlib.contextmanager
    def mounted(self, name):
        mount = self.pool.mount(name, self.kind)
        yield mount.dir
        mount.umount()

    @contextlib.contextmanager
    def under_the_other(self):
        self.each("stop")
        self.restart("genuine")
        yield
        self.each("stop")
        self.restart("ours")

    def restart(self, kind):
        self.server.kill()
        shutil.rmtree(self.server.run_dir + "/gluster")     # as a reboot does
        os.mkdir(self.server.run_dir + "/gluster")
        if kind == "genuine":
            any_version, only_11 = re.findall(r"(?m)^ *(sed -i .*)", healing.read(GUIDE).decode())
            version = self.server.run([cluster.program(kind, "gluster"), "--version"]).text
            for command in [any_version] + [only_11] * ("glusterfs 11" in version):
                self.server.run(["sh", "-c", command])
        self.server.start(kind)
        self.kind = kind
        self.each("start")

    def miss_changes(self, offset):
        """The last brick misses a write, a new name and a removal."""
        for name, bricks in self.volumes.items():
            self.server.gluster("volume", "reset-brick", name, bricks[-1].name, "start")
            data, removed = self.test.random.randbytes(5000), min(self.names[name])
            with self.mounted(name) as top:
                healing.write(top + "/image", data, offset)
                healing.write(f"{top}/folder/new-{offset}", b"")
                os.unlink(f"{top}/folder/{removed}")
            self.contents[name][offset:offset + len(data)] = data
            self.names[name] ^= {removed, f"new-{offset}"}
            self.test.check(not self.is_equal(name), f"{name} needs heal")

    def is_equal(self, name):
        bricks = self.volumes[name]
        copies = [healing.read(brick.dir + "/image") for brick in bricks]
        return (all(set(os.listdir(brick.dir + "/folder")) == self.names[name] for brick in bricks)
                and (fragments.agree(copies, 2) if name == "dispersed"
                     else copies == [self.contents[name]] * len(bricks)))

    def heal(self):
        def is_healed(name):
            self.server.try_gluster("volume", "heal", name)
            info = self.server.try_gluster("volume", "heal", name, "info").text
            return info.count("Number of entries: 0\n") == len(self.volumes[name])

        self.each("heal", "enable")
        for name in self.volumes:
            self.test.await_true(lambda name=name: is_healed(name), f"{name} is healed", pause_s=1)
            self.test.check(self.is_equal(name), f"the copies of {name} are equal")
            with self.mounted(name) as top:
                self.test.check(healing.read(top + "/image") == self.contents[name], "its data")
        self.each("heal", "disable")


def main(test):
    with test.step("set up", LIMIT_S):
        site = Site(test)
        site.each("heal", "disable")
    with test.step("the other adds changes, and this release heals", LIMIT_S):
        site.miss_changes(100_000)
        with site.under_the_other():
            site.miss_changes(MIB)
        site.miss_changes(2 * MIB)
        site.each("start", "force")
        site.heal()
    with test.step("the other heals, and the brick misses more", LIMIT_S):
        site.miss_changes(300_000)
        with site.under_the_other():
            site.heal()
            site.miss_changes(3 * MIB)
        site.heal()


if __name__ == "__main__":
    harness.main(main, __doc__)
