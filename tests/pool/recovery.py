#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool continues without a majority, and takes back servers that lost their state."""
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
import pools  # noqa: E402


def survivor_of_two_continues(test, pool):
    s1, s2 = pool.servers
    pool.create("v", "replica 2")
    pools.refused(s1, "pool survive without s2", "s2 is running")
    s2.power_off()
    s1.kill()
    s1.start()
    s1.gluster("volume", "start", "v", "force")
    test.equal(pools.online(s1), 1, "bricks that start without a majority")
    pools.refused(s1, "volume set v user.refused 1", "gluster pool survive without s2")
    s1.gluster("pool", "survive", "without", "s2")
    s1.gluster("volume", "set", "v", "user.a", "1")
    s2.start()
    pools.await_whole(pool.servers)
    test.equal(pools.options(s2), {"user.a": "1"}, "options on the returned server")


def two_survivors_need_a_decision(test, pool):
    s1, s2 = pool.servers
    pool.cut(s1)
    for server, other in ((s1, s2), (s2, s1)):
        server.gluster("pool", "survive", "without", other.name)
        server.gluster("volume", "set", "v", "user.a", server.name)
    pool.reconnect()
    test.await_true(lambda: pools.states(s2) == {"s1": pools.REJECTED}, "a conflict")
    test.equal([pools.options(one)["user.a"] for one in pool.servers], ["s1", "s2"], "both kept")
    pools.refused(s2, "pool survive without s1", "add 'force'")
    s2.gluster("pool", "survive", "without", "s1", "force")
    pools.await_whole(pool.servers)
    test.equal(pools.options(s1), {"user.a": "s2"}, "the chosen side")


def new_installation_replaces_a_dead_server(test, pool):
    s1, s2 = pool.servers
    pool.probe(pool.add_server())
    pools.reinstall(s2)
    test.await_true(lambda: pools.states(s1)["s2"] == pools.REJECTED, "s2 is not trusted")
    s1.gluster("peer", "probe", "s2")
    pools.await_whole(pool.servers)
    test.await_true(lambda: pools.online(s1) == 2, "s2 serves its old brick")


def server_with_a_damaged_log_serves_and_rejoins(test, pool):
    s1, s2, _ = pool.servers
    s2.kill()
    harness.write_text(s2.work + "/mortar/raft/journal", "damage\n")
    s1.gluster("volume", "set", "v", "user.b", "1")
    s2.start()
    test.await_true(lambda: pools.online(s2) == 1, "s2 serves from its files")
    pools.refused(s2, "volume set v user.refused 1", "probe it from")
    s1.gluster("peer", "probe", "s2")
    pools.await_whole(pool.servers)


def server_that_lost_its_key_rejoins(test, pool):
    pool[1].kill()
    os.unlink(pool[1].work + "/mortar/peer.pem")
    pool[1].start()
    pool[0].gluster("peer", "probe", "s2")
    pools.await_whole(pool.servers)


def absent_server_catches_up_by_snapshot(test, pool):
    s1, _, s3 = pool.servers
    identity = s3.gluster("system::", "uuid", "get")
    s3.kill()
    for number in range(140):   # more than the log keeps
        s1.gluster("volume", "set", "v", "user.b", str(number))
    s3.start()
    pools.await_whole(pool.servers)
    test.equal(s3.gluster("system::", "uuid", "get"), identity, "its own UUID")


def server_restored_from_a_backup_catches_up(test, pool):
    s1, _, s3 = pool.servers
    s3.kill()
    shutil.copytree(s3.work, s3.dir + "/backup")
    s1.gluster("volume", "set", "v", "user.b", "2")
    s3.start().gluster("volume", "set", "v", "user.b", "3")
    s3.kill()
    shutil.copytree(s3.dir + "/backup", s3.work, dirs_exist_ok=True)
    s3.start()
    pools.await_whole(pool.servers)


def survivor_of_three_continues(test, pool):
    s1, s2, s3 = pool.servers
    s1.kill()
    pools.refused(s3, "pool survive without s1", "has a majority")
    s2.kill()
    pools.refused(s3, "pool survive without s1", "Quorum not met")
    s3.gluster("pool", "survive", "without", "s1", "s2")
    s3.gluster("volume", "set", "v", "user.c", "1")
    s1.start()
    s2.start()
    pools.await_whole(pool.servers)
    test.equal(pools.options(s1), {"user.a": "s2", "user.b": "3", "user.c": "1"}, "options")


def pool_forms_from_files_without_a_missing_server(test, pool):
    s1, s2, s3 = pool.servers
    for server in pool.servers:
        server.kill()
        shutil.rmtree(server.work + "/mortar")
    s1.start()
    s2.start()
    pools.refused(s1, "volume set v user.refused 1", "needs all of its servers")
    s1.gluster("pool", "survive", "without", "s3")
    s2.gluster("volume", "set", "v", "user.d", "1")
    s3.start()
    s1.gluster("peer", "probe", "s3")
    pools.await_whole(pool.servers)


def lost_disks_are_refilled(test, pool):
    s1, s2, s3 = pool.servers
    s1.gluster("volume", "stop", "v")
    s1.gluster("volume", "delete", "v")
    _, second, third = pool.create("v", "replica 3").bricks
    harness.write_text(pool.mount("v").dir + "/f", "data")

    def await_refilled(brick):
        test.await_true(lambda: test.run(["cat", brick.dir + "/f"], ok=None).text == "data",
                        f"the brick on {brick.server.name} is refilled")
        test.await_true(lambda: healing.standing_of(brick) == "filled", "it has its vote")

    pools.reinstall(s2)
    shutil.rmtree(second.dir)
    os.mkdir(second.dir)
    s1.gluster("peer", "probe", "s2")
    s1.gluster("volume", "reset-brick", "v", second.name, "start")
    s1.gluster("volume", "reset-brick", "v", second.name, second.name, "commit", "force")
    await_refilled(second)
    s3.kill()
    fourth, = pool.new_bricks(1, [pool.add_server()])
    s1.gluster("peer", "probe", "s4")
    s1.gluster("volume", "replace-brick", "v", third.name, fourth.name, "commit", "force")
    s1.gluster("peer", "detach", "s3")
    await_refilled(fourth)
    pools.await_whole([s1, s2, fourth.server])


def main(test):
    pools.run_steps(test, cluster.Cluster(test, servers=2), [
        survivor_of_two_continues, two_survivors_need_a_decision,
        new_installation_replaces_a_dead_server, server_with_a_damaged_log_serves_and_rejoins,
        server_that_lost_its_key_rejoins, absent_server_catches_up_by_snapshot,
        server_restored_from_a_backup_catches_up, survivor_of_three_continues,
        pool_forms_from_files_without_a_missing_server, lost_disks_are_refilled])


if __name__ == "__main__":
    harness.main(main, __doc__)
