#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A GlusterFS pool of three moves to Mortar and back, one server at a time, under a client."""
import concurrent.futures
import os
import re
import shutil
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import pools  # noqa: E402


class Writer:
    """Writes and syncs numbered files; any error ends the test."""

    def __init__(self, mount):
        self.dir, self.count, self.must_stop = mount.dir, 0, threading.Event()

    @staticmethod
    def content(number):
        return b"%07d\n" % number * 1024

    def run(self):
        while not self.must_stop.wait(0.3):
            with open(f"{self.dir}/f{self.count}", "wb", buffering=0) as file:
                file.write(self.content(self.count))
                os.fsync(file.fileno())
            self.count += 1

    def is_in(self, directory, numbers):
        try:
            for number in numbers:
                with open(f"{directory}/f{number}", "rb") as file:
                    if file.read() != self.content(number):
                        return False
        except FileNotFoundError:
            return False
        return True


def await_healed(test, server, volume, writer):
    def is_healed():
        server.try_gluster("volume", "heal", "v")
        return writer.count > before + 2 and all(
            writer.is_in(brick.dir, range(writer.count)) for brick in volume.bricks)

    def client_uses_all_bricks():
        path = writer.dir + "/.meta/graphs/active/v-replicate-0/private"
        return len(re.findall(r"child_up\[\d\] = 1", test.run(["cat", path]).text)) == 3

    before = writer.count
    test.await_true(client_uses_all_bricks, "the client is connected to all bricks")
    test.await_true(is_healed, f"all bricks have all files after the move of {server.name}")


def drop_unknown_lines(server):
    """The commands of the guide's way back."""
    with open(os.path.join(os.path.dirname(__file__), "../../docs/guide/going-back.md"),
              encoding="utf-8") as guide:
        any_version, only_11 = re.findall(r"(?m)^ *(sed -i .*)", guide.read())
    version = server.run([cluster.program("genuine", "gluster"), "--version"]).text
    for command in [any_version] + [only_11] * ("glusterfs 11" in version):
        server.run(["sh", "-c", command])


def move_all(test, pool, kind, volume, writer):
    for server in pool.servers:
        server.kill()
        shutil.rmtree(server.run_dir + "/gluster")      # as a reboot does
        os.mkdir(server.run_dir + "/gluster")
        if kind == "genuine":
            drop_unknown_lines(server)
        server.start(kind)
        if kind == "genuine" and server is pool[0]:     # it waits for a peer of its own kind
            server.gluster("volume", "start", "v", "force")
        await_healed(test, server, volume, writer)
        if server is not pool[-1]:
            ours = server if kind == "ours" else pool[-1]
            pools.refused(ours, "volume set v user.refused 1", "GlusterFS runs on")
            test.check("runs GlusterFS" in ours.gluster("volume", "heal", "v", "progress"),
                       "heal progress does not call their bricks disconnected")


def await_glusterfs_pool(test, pool):
    test.await_true(lambda: all(
        list(pools.states(server).values()) == [pools.MEMBER] * 2 for server in pool.servers),
                    "the GlusterFS servers accept one another")


def there_and_back(test, pool):
    volume = pool.create("v", "replica 3", {"user.first": "glusterfs"})
    test.await_true(lambda: pools.online(pool[0]) == 3, "the bricks are online")
    writer = Writer(pool.mount("v", "genuine"))
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writing = threads.submit(writer.run)
        try:
            move_all(test, pool, "ours", volume, writer)
            pool[1].gluster("volume", "set", "v", "user.second", "mortar", "nfs.disable", "on")
            pool[2].gluster("volume", "create", "w", "replica", "3",
                            *(brick.name for brick in pool.new_bricks(3)), "force")
            guest = pool.add_server("ours")     # a detach adds a line to each info file
            pool.probe(pool.servers.pop())
            pool[0].gluster("peer", "detach", guest.name)
            pools.await_whole(pool.servers)
            move_all(test, pool, "genuine", volume, writer)
        finally:
            writer.must_stop.set()
            writing.result()
    await_glusterfs_pool(test, pool)
    pool[0].gluster("volume", "start", "w")
    test.equal(pools.options(pool[2]), {"user.first": "glusterfs", "user.second": "mortar"},
               "options under GlusterFS")
    test.check(writer.is_in(pool.mount("v", "genuine").dir, range(writer.count)),
               f"all {writer.count} files are intact")


def change_during_a_migration_needs_a_decision(test, pool):
    s1, s2, s3 = pool.servers
    s1.kill()
    s1.start("ours")
    s2.gluster("volume", "set", "v", "user.third", "late")
    for server in (s2, s3):
        server.kill()
        server.start("ours")
    pools.refused(s1, "volume set v user.refused 1", "disagree about v")
    s3.gluster("pool", "adopt", "files")
    pools.await_whole(pool.servers)
    test.equal(pools.options(s1).get("user.third"), "late", "the adopted option")
    s1.gluster("volume", "stop", "w")


def main(test):
    pool = cluster.Cluster(test, kind="genuine")
    await_glusterfs_pool(test, pool)
    pools.run_steps(test, pool, [there_and_back, change_during_a_migration_needs_a_decision])


if __name__ == "__main__":
    harness.main(main, __doc__)
