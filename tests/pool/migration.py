#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A GlusterFS pool of three moves to Mortar and back, one server at a time, under a client."""
import concurrent.futures
import json
import os
import re
import shutil
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
import pools  # noqa: E402

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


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
            writer.is_in(brick.dir, range(writer.count))
            and not any(map(any, healing.xattrs_of(brick.dir, "trusted.afr.v-client").values()))
            for brick in volume.bricks)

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


def health_of(server):
    return json.loads(server.try_gluster("health", "--json").text)


def close_volume(test, server):
    def is_open():
        return any(one["code"] == "VOLUME_OPEN" for one in health_of(server)["findings"])

    test.await_true(is_open, "health says that the migrated volume is open")
    test.await_true(lambda: not server.try_gluster("volume", "close", "v").status, "it is closed")
    test.await_true(lambda: not is_open(), "health no longer says that it is open")


def admit_under_glusterfs(pool):
    """The guide's steps. The writer's mount predates the closing, so it has a port above 1023."""
    pool[0].gluster("volume", "allow", "v", *(server.address for server in pool.servers))
    pool[0].gluster("volume", "set", "v", "server.allow-insecure", "on")
    pool[0].gluster("volume", "set", "v", "auth.glusterfs-clients", "on")


def there_and_back(test, pool):
    volume = pool.create("v", "replica 3", {"user.first": "glusterfs"})
    test.await_true(lambda: pools.online(pool[0]) == 3, "the bricks are online")
    writer = Writer(pool.mount("v", "genuine"))
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writing = threads.submit(writer.run)
        try:
            move_all(test, pool, "ours", volume, writer)
            pool[1].gluster("volume", "set", "v", "user.second", "mortar", "nfs.disable", "on")
            close_volume(test, pool[0])
            pool[2].gluster("volume", "create", "w", "replica", "3",
                            *(brick.name for brick in pool.new_bricks(3)), "force")
            guest = pool.add_server("ours")     # a detach adds a line to each info file
            pool.probe(pool.servers.pop())
            pool[0].gluster("peer", "detach", guest.name)
            pools.await_whole(pool.servers)
            admit_under_glusterfs(pool)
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


def move_by_the_guide(test, server, kind):
    server.glusterd.stop()
    server.run([ROOT + "/scripts/gluster-daemons", "stop"])
    test.equal(server.pids(), [], f"processes left on {server.name}")
    if kind == "genuine":
        drop_unknown_lines(server)
        shutil.rmtree(server.run_dir + "/gluster/vols")
    server.start(kind)


def check_mixed_health(test, server):
    test.await_true(lambda: {one["state"] for one in health_of(server)["servers"]}
                    == {"up", "glusterfs"}, "health sees both kinds of servers")
    report = health_of(server)
    test.equal([(one["name"], one["bricks"], one["local"]) for one in report["servers"]],
               [(name, 1, name == server.name) for name in ("s1", "s2", "s3")], "the servers")
    test.equal([one for one in report["findings"] if one["code"] == "POOL_NO_QUORUM"
                or (one["fix"] or "").startswith("gluster volume")], [], "advice that would fail")


def check_new_mount(test, pool, writer):
    """Its volfile comes from the first server, which runs GlusterFS."""
    mount = pool.mount("v")
    test.check(writer.is_in(mount.dir, range(writer.count)), "Mortar's client mounts and reads")
    mount.umount()


def use_mortars_features(test, server, mount):
    test.await_true(lambda: "1.0GB" in server.try_gluster("volume", "quota", "v", "list").text,
                    "the limit is imported")
    test.await_true(lambda: "DEFAULTS_MISSING" in server.try_gluster("health", "--json").text,
                    "health names what the volume lacks")
    server.gluster("volume", "modernize", "v", "apply")
    test.await_true(lambda: os.path.isdir(mount.dir + "/.snaps"), "the mount has Mortar's volfile")
    harness.write_text(mount.dir + "/linked", "x")
    for number in range(101):
        os.link(mount.dir + "/linked", f"{mount.dir}/link{number}")
    os.unlink(mount.dir + "/f-deleted")
    test.check("f-deleted" in server.gluster("volume", "trash", "v", "list"), "the trash works")
    test.equal(os.listdir(mount.dir + "/.snaps"), [], "snapshots can be browsed")
    server.gluster("volume", "quota", "v", "limit-usage", "user", "default", "1GB")
    test.check("topology-epoch" in server.gluster("system::", "getspec", "v"), "the epoch rose")
    server.gluster("volume", "trash", "v", "purge")


def await_glusterfs_daemons(test, server):
    def is_healed():
        return server.try_gluster("volume", "heal", "v", "info").text.count("entries: 0") == 3

    test.await_true(is_healed, f"heal info on {server.name} lists nothing")
    for name in "quotad", "glustershd":
        with open(f"{server.logs}/{name}.log", "rb") as log:
            test.check(b"bricks have changed" not in log.read(), f"no brick refuses {name}")


def there_and_back_with_features(test, pool):
    """Quota, browsable snapshots and the trash. The client moves first, as the guide advises."""
    volume = pool.create("v", "replica 3", {"features.uss": "on", "features.trash": "on"})
    test.await_true(lambda: pools.online(pool[0]) >= 3, "the bricks are online")
    pool[0].gluster("volume", "quota", "v", "enable")
    test.await_true(lambda: not pool[0].try_gluster("volume", "quota", "v", "limit-usage", "/",
                                                    "1GB").status, "the limit is set")
    mount = pool.mount("v")
    harness.write_text(mount.dir + "/f-deleted", "x")
    writer = Writer(mount)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writing = threads.submit(writer.run)
        try:
            for server in reversed(pool.servers):
                move_by_the_guide(test, server, "ours")
                await_healed(test, server, volume, writer)
                if server is pool[-1]:
                    check_mixed_health(test, server)
            pools.await_whole(pool.servers)
            close_volume(test, pool[0])
            use_mortars_features(test, pool[0], mount)
            admit_under_glusterfs(pool)
            for server in pool.servers:
                move_by_the_guide(test, server, "genuine")
                if server is pool[0]:
                    server.gluster("volume", "start", "v", "force")
                await_healed(test, server, volume, writer)
                await_glusterfs_daemons(test, server)
                check_new_mount(test, pool, writer)
        finally:
            writer.must_stop.set()
            writing.result()
    await_glusterfs_pool(test, pool)
    test.check("1.0GB" in pool[0].gluster("volume", "quota", "v", "list"), "the limit is kept")
    test.check(writer.is_in(pool.mount("v", "genuine").dir, range(writer.count)),
               f"all {writer.count} files are intact")


def add_arguments(parser):
    parser.add_argument("--features", action="store_true",
                        help="with quota, browsable snapshots and the trash")


def main(test):
    pool = cluster.Cluster(test, kind="genuine")
    await_glusterfs_pool(test, pool)
    pools.run_steps(test, pool, [there_and_back_with_features] if test.args.features else
                    [there_and_back, change_during_a_migration_needs_a_decision])


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
