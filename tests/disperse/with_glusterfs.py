#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A dispersed GlusterFS pool moves to Mortar one server at a time, and back. Each system reads and
heals what the other has written."""
import contextlib
import errno
import itertools
import os
import shutil

import support
from support import LIMIT_S

import cluster  # isort: skip
import harness
import healing

HEAL_S_PER_BRICK = 30
UNCACHED = ["--attribute-timeout=0", "--entry-timeout=0"]


class Volume(support.Dispersed):
    def mount(self, kind):
        """GlusterFS's client fails pathinfo on a dispersed root with ENOMEM."""
        for mount in self.mounts:
            mount.umount()
        mount = self.pool.mount(self.name, kind, args=UNCACHED)
        self.mounts = [mount]
        if kind == "ours":
            self.await_clients()
        else:
            state = f"{mount.dir}/.meta/graphs/active/v-disperse-0/private"
            self.await_true(lambda: b"childs_up = %d" % len(self.bricks) in healing.read(state),
                            "the mount reaches every brick")
        return mount.dir


def replace_software(volume, server, kind):
    for mount in volume.mounts:
        mount.umount()
    volume.mounts.clear()
    server.kill()
    shutil.rmtree(server.run_dir + "/gluster")      # as a reboot does
    os.mkdir(server.run_dir + "/gluster")
    if kind == "genuine":                           # as guide/going-back.md says
        server.run(["sed", "-i", "/^auth.glusterfs-clients=/d", server.work + "/vols/v/info"])
    server.start(kind)
    if kind == "genuine":                           # it may be waiting for a peer of its own kind
        server.try_gluster("volume", "start", "v", "force")
    volume.await_true(lambda: all(server.pids(brick.dir) for brick in volume.bricks
                                  if brick.server is server), "the bricks start")


def restart_heal_daemons(pool):
    for server in pool.servers:
        cluster.kill(server.pids("glustershd"))
    pool[0].try_gluster("volume", "start", "v", "force")


def await_healed(volume, may_restart=False):
    """GlusterFS's daemon heals one level of directories in each crawl. It can also leave
    a directory that it has created at version 0 and in no index, which only a full heal finds.
    And it can stop working on a directory that it heals at once after a restart."""
    crawls = itertools.count(1)

    def is_healed():
        crawl = next(crawls)
        if may_restart and crawl % 50 == 0:
            restart_heal_daemons(volume.pool)
        full = [] if crawl % 20 else ["full"]
        volume.pool[0].try_gluster("volume", "heal", "v", *full)
        with contextlib.suppress(FileNotFoundError):
            first = support.marks(volume.bricks[0])
            return all(support.marks(brick) == first for brick in volume.bricks[1:])
        return False

    volume.test.await_true(is_healed, "the bricks get the same names, versions and sizes",
                           HEAL_S_PER_BRICK * len(volume.bricks))


def miss_changes(volume, server, client, folder):
    """Returns the tree after changes that the server's bricks have missed."""
    root = volume.mount(client)
    os.mkdir(f"{root}/{folder}")
    healing.populate(f"{root}/{folder}", volume.test.random)
    server.kill()
    healing.change(f"{root}/{folder}", volume.test.random)
    return support.tree(root)


def check_without(volume, server, client, expected):
    root = volume.mount(client)
    server.kill()
    volume.check_tree(root, expected, f"{client} client reads without {server.name}")


def run(test):
    data, redundancy = test.args.data, test.args.redundancy
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test, -(-(data + redundancy) // redundancy), kind="genuine")
        volume = Volume(pool, "v", data, redundancy, client="genuine")
        last = pool[-1]
    with test.step("a mixed pool", LIMIT_S):
        expected = miss_changes(volume, last, "genuine", "by-glusterfs")
        replace_software(volume, last, "ours")
        await_healed(volume)
        root = volume.mount("ours")
        volume.check_tree(root, expected, "Mortar's client reads a mixed pool")
        test.equal(harness.errno_of(os.truncate, root + "/by-glusterfs/grown", 5), errno.EROFS,
                   "and changes no file without undo logs")
    with test.step("Mortar heals what GlusterFS wrote", LIMIT_S):
        for server in pool.servers[:-1]:
            replace_software(volume, server, "ours")
            await_healed(volume)
        expected = miss_changes(volume, last, "genuine", "by-old-client")
        replace_software(volume, last, "ours")
        volume.await_healed()
        check_without(volume, pool[1], "genuine", expected)
        replace_software(volume, pool[1], "ours")
    with test.step("GlusterFS heals what Mortar wrote", 2 * LIMIT_S):
        expected = miss_changes(volume, last, "ours", "by-mortar")
        for server in pool.servers:
            replace_software(volume, server, "genuine")
        await_healed(volume, may_restart=True)
        volume.await_true(lambda: not any(os.listdir(brick.dir + "/.glusterfs/landfill")
                                          for brick in volume.bricks),
                          "GlusterFS deletes the directories that its heal has set aside")
        check_without(volume, pool[1], "genuine", expected)


def add_arguments(parser):
    parser.add_argument("--data", type=int, default=4)
    parser.add_argument("--redundancy", type=int, default=2)


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
