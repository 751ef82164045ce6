#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Writers see no error while a pool is secured, loses servers, ages and is opened again.
The cases follow each other."""
import concurrent.futures
import contextlib
import os
import pathlib
import threading

import support
from support import JOIN, Client, Session, cluster
import clocks
import harness
import pools
import state_disk
import steady

VOLUMES = {"v": "replica 3", "e": "disperse 3 redundancy 1"}


def prepare(test):
    pool = cluster.Cluster(test)
    pool.bricks = {name: pool.create(name, kind).bricks for name, kind in VOLUMES.items()}
    client = Client(pool, "web1")
    return pool, client, [client.mount(name) for name in VOLUMES]


@contextlib.contextmanager
def writing(test, mounts):
    paths = [f"{mount.dir}/{os.path.basename(mount.dir)}" for mount in mounts]
    with steady.running(*(steady.commits(path) for path in paths),
                        *(steady.copies(path + ".copy", 1, 0.2) for path in paths)) as done:
        test.await_true(lambda: done[0] > 20, "the writers have begun")
        yield
        before = done[0]
        test.await_true(lambda: done[0] > before + 40, "the writers go on")


def years_ahead(years):
    return clocks.prefix(f"{years:+}y")


def securing(test, pool, client, mounts):
    local = pool.mount("v", on=pool[1])
    with writing(test, [*mounts, local]):
        pool[0].gluster("volume", "set", "v", "nfs.disable", "off", "nfs.rpc-auth-allow", "*")
        pool[2].glusterd.stop()
        pools.refused(pool[0], "pool secure", "s3 does not respond")
        pool[2].start()
        pools.await_whole(pool.servers)
        test.check("NFS is not covered" in pool[0].gluster("pool", "secure"), "the note")
        codes = {"KEYS_NOT_ENFORCED", "CLIENT_WITHOUT_KEY", "NFS_NOT_SECURED"}
        test.equal(support.findings(pool[1]) & codes, codes, "the findings")
        pools.refused(pool[0], "pool secure enforce", f"{client.address} (pid {mounts[0].pid}")
        client.join("v")
        pools.refused(pool[0], "pool secure enforce", "volume e")
        pool[1].gluster("client", "add", "web1", "e")
        test.check("still has all" in pool[1].gluster("client", "add", "web1", "e:/d"), "a warning")
        pool[1].gluster("client", "remove", "web1", "e:/d")
        test.await_true(lambda: pool[0].try_gluster("pool", "secure", "enforce").status == 0, "all")
        test.equal(support.findings(pool[1]) & codes, {"NFS_NOT_SECURED"}, "the findings")
        pool[0].gluster("volume", "set", "v", "nfs.disable", "on")
    local.umount()
    support.await_healthy(pool[0])


def each_server_is_lost_while_a_client_is_removed(test, pool, _client, mounts):
    """One of them leads when its turn comes, because only a loss moves the lead."""
    with writing(test, mounts):
        for index, server in enumerate(pool.servers):
            gone, new, other = Client(pool, "gone", "v"), Client(pool, "new"), pool[index - 1]
            server.power_off()
            test.await_true(lambda other=other: other.try_gluster(
                "volume", "set", "v", "user.up", other.name).status == 0, "a leader")
            other.gluster("client", "remove", "gone")
            new.run([JOIN, other.name, cluster.invite(other, f"new{index}", "v")])
            server.start()
            support.await_healthy(other)
            gone.cannot_mount("has been removed", server=server.name)
            for client, answer in (gone, "key has no access"), (new, "Success"):
                test.check(answer in Session(client, pool.bricks["v"][index]).answer, answer)


def a_server_with_a_full_disk_refuses_a_removed_client(test, pool, _client, _mounts):
    gone, server = Client(pool, "evicted", "v"), pool[2]
    with state_disk.full(server):
        for number in range(8):     # uses up the log's last block
            pool[0].try_gluster("volume", "set", "v", "user.filler", str(number) * 900)
        said = pool[0].gluster("client", "remove", "evicted")
        test.check("s3 refuses the client" in said, said)
        test.await_true(lambda: "key has no access" in Session(gone, pool.bricks["v"][2]).answer,
                        "its brick refuses it, once it has found the restarted glusterd", pause_s=1)
    support.await_healthy(pool[0])


def a_key_is_admitted_just_after_a_restart(test, pool, _client, _mounts):
    for name in "early1", "early2", "early3":
        new, token = Client(pool, name), cluster.invite(pool[0], name, "v")
        pool[2].glusterd.stop()
        pool[2].start()
        test.await_true(lambda new=new, token=token: not new.run([JOIN, "s3", token],
                                                                 ok=None).status, "it joins")
        test.check("Success" in Session(new, pool.bricks["v"][2]).answer, "the brick admits it")
        pool[0].gluster("client", "remove", name)
    support.await_healthy(pool[0])


def expired_certificates_work_and_are_renewed(test, pool, client, mounts):
    def is_valid(path):
        return not test.run(["openssl", "x509", "-checkend", "0", "-in", str(path)], ok=None).status

    server, prefix = pool[0], pool[0].prefix
    own = pathlib.Path(server.work, "identities/server/glusterfs.pem")
    server.glusterd.stop()
    own.unlink()
    server.prefix = prefix + years_ahead(-3)
    server.start()
    server.prefix = prefix
    pools.await_whole(pool.servers)
    client.run([JOIN, "s1", server.gluster("client", "token", "web1").split()[-1]])
    idle = Client(pool, "idle", "v")    # a running mount may renew its certificate at once
    test.check(not is_valid(own) and not is_valid(idle.file("pem")), "both have expired")
    test.check("Success" in Session(idle, pool.bricks["v"][0]).answer, "its brick admits it")
    for mount in mounts:    # a new key ends the old one's connections
        test.await_true(lambda mount=mount: not harness.errno_of(os.utime, mount.dir), "it is back")
    with writing(test, mounts):
        idle.mount().umount()
        test.await_true(lambda: "HEAL_PENDING" not in support.findings(pool[1]), "healed")
        server.kill()
        server.start()
        idle.mount().umount()
        test.check(is_valid(own) and is_valid(idle.file("pem")), "both are renewed")
        support.await_healthy(pool[1])


def servers_are_added_reinstalled_and_detached(test, pool, client, mounts):
    with writing(test, mounts):
        new, former = pool.add_server(), Client(pool, "former")
        pool.probe(new)
        pool.mount("v", on=new).umount()
        test.run(["cp", "-a", new.work + "/identities/server", former.identities])
        test.check("Success" in Session(former, pool.bricks["v"][1]).answer, "a member's key")
        pool.servers.reverse()      # a mount asks the first
        through = client.mount()
        pool.servers.reverse()
        pool[0].gluster("peer", "detach", pool.servers.pop().name)
        pool[0].gluster("volume", "set", "v", "network.ping-timeout", "41")
        test.check(through.has_logged("ping-timeout becomes 41"), "its clients ask another server")
        through.umount()
        test.check("no access" in Session(former, pool.bricks["v"][1]).answer, "a former member's")
        test.equal(test.run(["grep", "-rl", "authority-key", new.work], ok=None).text, "",
                   "files in which the detached server keeps the authority")
        support.await_healthy(pool[0])
        pools.reinstall(pool[2])
        pool.probe(pool[2])
        support.await_healthy(pool[0])


def the_way_back(test, pool, _client, mounts):
    stranger = Client(pool, "stranger")
    with writing(test, mounts):
        pool[0].gluster("pool", "secure", "relax")
        stranger.mount().umount()
        pool[0].gluster("pool", "secure", "off")
        test.check(mounts[0].has_logged("reconnecting without TLS"), "mounts leave TLS")
        pool[0].gluster("pool", "secure")
        test.await_true(lambda: pool[0].try_gluster("pool", "secure", "enforce").status == 0, "all")
        stranger.cannot_mount("has no key")
    support.await_healthy(pool[0])


def append_and_rename(path, must_end):
    """Neither can be repeated after a lost connection. Returns what the file must contain."""
    lines = []
    with open(path, "ab", buffering=0) as file:
        while not must_end.is_set():
            lines.append(b"%d\n" % len(lines))
            file.write(lines[-1])
            os.rename(path, path + ".away")
            os.rename(path + ".away", path)
    return b"".join(lines)


def appends_and_renames_outlast_each_switch(test, pool, _client, mounts):
    def switches():
        return min(pathlib.Path(one.log).read_text().count("the pause has ended") for one in mounts)

    must_end, paths = threading.Event(), [mount.dir + "/appended" for mount in mounts]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writers = [threads.submit(append_and_rename, path, must_end) for path in paths]
        try:
            for words in [["off"], []] * 3:
                wanted = switches() + 3
                pool[0].gluster("pool", "secure", *words)
                test.await_true(lambda wanted=wanted: switches() >= wanted, "all have switched")
        finally:
            must_end.set()
    for path, writer in zip(paths, writers):
        test.check(pathlib.Path(path).read_bytes() == writer.result(), "each line is there once")


def the_authority_is_lost(test, pool, client, mounts):
    pathlib.Path(mounts[0].dir, "kept").write_text("kept")
    for mount in mounts:
        mount.umount()
    pool.restart_as("ours")
    pool[0].gluster("pool", "secure")
    pool[0].gluster("volume", "recover", pool.bricks["v"][0].name)
    pool[0].gluster("volume", "start", "v")
    client.cannot_mount("join it again")
    client.join("v")
    mount = client.mount()
    test.equal(pathlib.Path(mount.dir, "kept").read_text(), "kept", "the file")
    with writing(test, [mount]):
        pool[0].gluster("pool", "secure", "off")
        pool[0].gluster("pool", "secure", "reset")
        client.cannot_mount("gluster-join --leave s1")
        client.run([JOIN, "--leave", "s1"])
        client.mount().umount()
    test.equal(os.listdir(pool[1].work + "/identities"), [], "a server's identities")


support.main(__doc__, prepare, [
    securing, each_server_is_lost_while_a_client_is_removed,
    a_server_with_a_full_disk_refuses_a_removed_client, a_key_is_admitted_just_after_a_restart,
    expired_certificates_work_and_are_renewed, servers_are_added_reinstalled_and_detached,
    the_way_back, appends_and_renames_outlast_each_switch, the_authority_is_lost])
