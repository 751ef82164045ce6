#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Servers join and leave a pool, and every command works from every server."""
import concurrent.futures
import os
import sys
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import pools  # noqa: E402


def probe_shares_existing_volumes(test, pool):
    s1, s2, s3 = pool.servers
    pool.create("old", bricks=pool.new_bricks(1, [s1]))
    pools.refused(s2, "peer probe s1", "having volumes configured")
    test.equal(s1.gluster("peer", "probe", "s2"), "peer probe: success\n", "first probe")
    s2.gluster("peer", "probe", "s3")
    test.equal(pools.states(s3), {"s1": pools.MEMBER, "s2": pools.MEMBER}, "peers of s3")
    test.check(pools.agree(pool.servers), "all servers have the volume")
    test.check("already in peer list" in s3.gluster("peer", "probe", "s1"), "a repeated probe")
    s3.gluster("peer", "probe", s1.address)
    test.check(f"Other names:\n{s1.address}" in s2.gluster("peer", "status"), "a second name")


def refused_create_leaves_no_directory(test, pool):
    a, b = pool.new_bricks(2)
    for last, reason in ((f"s3:{pool.dir}/no/such", "Staging failed on s3"),
                         (f"{b.name}/inner", "be contained by"), ("s9:/b", "Peer in Cluster")):
        pools.refused(pool[0], f"volume create v replica 3 {a.name} {b.name} {last} force", reason)
        test.check(not os.path.exists(a.dir) and not os.path.exists(b.dir), "nothing is left")


def commands_reach_all_servers(test, pool):
    s1, s2, s3 = pool.servers
    for phase in ("pre", "post"):
        pools.write_script(f"{s3.work}/hooks/1/start/{phase}/S1", f"touch {s3.dir}/{phase}")
    bricks = pool.new_bricks(3)
    s3.gluster("volume", "create", "v", "replica", "3", *(one.name for one in bricks), "force")
    s2.gluster("volume", "start", "v")
    test.await_true(lambda: {"pre", "post"} <= set(os.listdir(s3.dir)), "s3 ran its hooks")
    test.equal([pools.online(server) for server in pool.servers], [3] * 3, "bricks online")
    s1.gluster("volume", "profile", "v", "start")
    for command, line in (("status v detail", "Total Disk Space"), ("status v mem", "Arena"),
                          ("profile v info", "Cumulative Stats"), ("top v open", "Current open")):
        test.equal(s2.gluster("volume", *command.split()).count(line), 3, command)
    s3.gluster("volume", "stop", "v")
    test.equal([one.server.pids(one.dir) for one in bricks], [[]] * 3, "brick processes")
    os.rename(bricks[2].dir, bricks[2].dir + ".moved")
    pools.refused(s1, "volume start v", "Failed to find brick directory")
    test.check(pools.agree(pool.servers), "the servers agree")


def passthrough_writer_is_seen_from_another_server(test, pool):
    s1, s2, _ = pool.servers
    pool.create("local", bricks=pool.new_bricks(1, [s1]))
    mount = pool.mount("local", on=s1)
    with open(mount.dir + "/f", "wb", buffering=0) as file:
        file.write(b"data")
        has_passthrough = s1.try_gluster("volume", "stop", "local").status != 0
        if has_passthrough:
            s2.gluster("volume", "stop", "local", "force")
            pools.refused(s2, "volume set local features.read-only on", "kernel passthrough")
        else:
            test.skip("no FUSE passthrough here")
        s2.gluster("volume", "start", "local")
    mount.umount()
    s2.gluster("volume", "stop", "local", "force")
    s2.gluster("volume", "delete", "local")


def concurrent_changes_all_succeed(test, pool):
    count = test.number(8, 100)

    def change(server):
        for number in range(count):
            server.gluster("volume", "set", "v", f"user.{server.name}-{number}", "1")
            server.gluster("volume", "status", "old")

    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(change, pool.servers))
    test.equal(len(pools.options(pool[0])), 3 * count, "options set")
    test.check(pools.agree(pool.servers), "the servers agree")


def detached_server_forgets_the_pool(test, pool):
    s1, s2, s3 = pool.servers
    pools.refused(s1, "peer detach s3", "hosts one or more bricks")
    s2.gluster("volume", "delete", "v")
    s1.gluster("peer", "detach", "s3")
    test.equal((pools.states(s3), pools.files(s3)), ({}, []), "peers and volumes of s3")
    s2.gluster("peer", "probe", "s3")
    s3.kill()
    s2.gluster("peer", "detach", "s3")
    s1.gluster("peer", "detach", "s2")
    s3.start(args=["--witness", f"--metrics-port={s3.address}:9000"])
    test.await_true(lambda: not pools.states(s3), "s3 learns that it was detached")
    s1.gluster("volume", "set", "old", "user.alone", "1")
    test.equal(os.listdir(s1.work + "/peers"), [], "peer files of s1")


def witness_keeps_the_majority(test, pool):
    s1, s2, s3 = pool.servers
    pool.probe(s2)
    pool.probe(s3)
    pools.refused(s1, f"volume create w s3:{s3.dir}/w force", "is a witness")
    mount = cluster.Mount(pool, "old", "ours", pool.client, ())
    mount.argv = [word for word in mount.argv if not word.endswith(("=s1", "=s3"))]
    mount.mount()
    s2.kill()
    s1.gluster("volume", "set", "old", "network.ping-timeout", "37")
    volfile = mount.dir + "/.meta/graphs/active/volfile"
    test.await_true(lambda: "ping-timeout 37" in test.run(["cat", volfile]).text,
                    "a client that was given only s2 follows the change")
    page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
        f"http://{s3.address}:9000/metrics").read().decode()
    test.check('mortar_peer_connected{peer="s2"} 0' in page and "mortar_pool_quorum 1" in page,
               "the metrics")
    s1.gluster("get-state", "odir", s1.dir, "file", "state")
    test.check("Peer1.connected: Disconnected" in test.run(["cat", s1.dir + "/state"]).text,
               "get-state")
    pools.refused(s1, f"volume create w s2:{s2.dir}/w force", "Host s2 not connected")
    s2.start()
    pools.await_whole(pool.servers)


def larger_pool_outlives_a_minority(test, pool):
    for _ in range(3, test.number(5, 17)):
        pool.probe(pool.add_server())
    minority = pool.servers[:len(pool.servers) // 2]
    for server in minority:
        server.kill()
    pool[-1].gluster("volume", "set", "old", "user.large", "1")
    for server in minority:
        server.start()
    pools.await_whole(pool.servers)


def main(test):
    pools.run_steps(test, cluster.Cluster(test, probe=False), [
        probe_shares_existing_volumes, refused_create_leaves_no_directory,
        commands_reach_all_servers, passthrough_writer_is_seen_from_another_server,
        concurrent_changes_all_succeed,
        detached_server_forgets_the_pool, witness_keeps_the_majority,
        larger_pool_outlives_a_minority])


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
