#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Everyday work with keys does what it seems to, and shows its result."""
import errno
import json
import os
import pathlib
import struct

import support
from support import JOIN, ROOT_GFID, Client, Session, cluster, harness
import pools
import schema
import shaping
import state_disk

STAT, ACCESS = 1, 22


def prepare(test):
    pool = cluster.Cluster(test)
    pool[0].gluster("pool", "secure")
    pool.bricks = pool.create("v", "replica 3").bricks
    top = pathlib.Path(pool.mount("v", on=pool[0]).dir)
    for name in "shop", "blog":
        (top / name).mkdir()
    return (pool,)


def run(pool, line):
    return pool[0].gluster(*line.split())


def report_of(pool):
    return json.loads(pool[0].try_gluster("health", "--json").text)


def only_connections_whose_rights_change_are_closed(test, pool):
    client = Client(pool, "two", "v:/shop")
    shop = Session(client, pool.bricks[0], **{"subdir-mount": "/shop"})
    run(pool, "client add two v:/blog")
    for line, expected in (("add two v:/blog read-only", 0),
                           ("add two v:/blog read-only root-squash", errno.EROFS),
                           ("remove two v:/blog", errno.EROFS)):
        blog = Session(client, pool.bricks[0], **{"subdir-mount": "/blog"})
        test.equal(blog.errno_of(ACCESS, ROOT_GFID + struct.pack(">I", os.W_OK)), expected, "W_OK")
        run(pool, "client " + line)
        test.equal(blog.sock.recv(1), b"", "the connection to /blog after " + line)
        test.equal(shop.errno_of(STAT, ROOT_GFID), 0, "the one to /shop")


def rights_are_shown_and_surprises_named(test, pool):
    for line, warnings, *texts in (
            ("add web v:/shop read-only", 0, "  v:/shop read-only\n"),
            ("add web v:/shop root-squash", 1, "read-only no longer limits web in v:/shop"),
            ("add web v:/blgo read-only", 1, "no directory /blgo", "  v:/shop root-squash"),
            ("add web v read-only", 2, "still has /shop", "root-squash no longer"),
            ("add web v:/blog", 2, "still has all", "read-only no longer limits web in v:/blog"),
            ("remove web v:/blog", 1, "still has all"), ("remove web v", 0),
            ("add web v", 0, "  v (read and write)")):
        said = run(pool, "client " + line)
        test.check(said.count("Warning") == warnings and all(text in said for text in texts), said)
    pools.refused(pool[0], "client add WEB v", "Client web exists")


def tokens_are_accepted_as_pasted(test, pool):
    client = Client(pool, "paster", "v")
    for form in "{}\r", " {} ", "'{}'.":
        token = run(pool, "client token paster").split()[-1]
        client.run([JOIN, "client,s2", form.format(token.upper())])     # the first has no glusterd
    for encoding in "utf-8", "utf-8-sig", "utf-16":
        said = run(pool, "client token paster").replace("\n", "\r\n")
        client.run([JOIN, "s1", "-"], input=said.encode(encoding))
    client.mount().umount()
    client.fails([JOIN, "--token-file", "/dev/zero", "s1"], "has no token")
    client.run([JOIN, "--leave", "s1,s2"])
    test.equal(os.listdir(client.identities), [], "its keys")


def the_hosts_of_a_key_are_shown(test, pool):
    client, copier = Client(pool, "shown", "v"), shaping.new_client(pool)
    test.check(f"{client.address} (at its join" in run(pool, "client list"), "before it mounts")
    test.run(["cp", "-aT", client.identities, copier.work + "/identities"])
    mounts, both = [client.mount(), pool.mount("v", on=copier)], {client.address, copier.address}
    row, = (row for row in json.loads(run(pool, "client list --json"))["clients"]
            if row["name"] == "shown")
    test.equal((row["joinedFrom"], sorted(row["hosts"])), (client.address, sorted(both)), "hosts")
    test.await_true(lambda: both == {one["address"] for volume in report_of(pool)["volumes"]
                                     for one in volume["clients"] if one.get("name") == "shown"},
                    "health names both")
    test.check("Keys are enforced" in pool[0].try_gluster("health").text, "the state")
    test.await_true(lambda: f"shown has joined from {client.address}" in pool[2].gluster("events"),
                    "another server has the event")
    for mount in mounts:
        mount.umount()


def a_directory_works_without_gfid2path(test, pool):
    pool.create("nameless", options={"storage.gfid2path": "off"})
    whole, names = pool.mount("nameless", on=pool[0]), [f"{n // 3}/{n}" for n in range(900)]
    for name in names:
        pathlib.Path(whole.dir, "d", name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(whole.dir, "d", name).write_text(name)
    whole.umount()
    mount = Client(pool, "nameless", "nameless:/d").mount("nameless", "/d")
    test.run(["ls", "-lR", mount.dir])
    test.equal([pathlib.Path(mount.dir, name).read_text() for name in names], names, "the files")
    mount.umount()


def detach_spares_the_servers_mounts(test, pool):
    server = pool.add_server()
    pool.probe(server)
    mount = pool.mount("v", on=server)
    pools.refused(pool[0], "peer detach s4", f"{server.address} (pid")
    server.run([JOIN, "s1", cluster.invite(pool[0], "former", "v", "read-only")])
    pools.refused(pool[0], "peer detach s4", "would lose access")
    run(pool, "client add former v")
    run(pool, "peer detach s4")
    test.await_true(lambda: not harness.errno_of(os.utime, mount.dir), "the mount goes on")
    mount.umount()
    pool.probe(server)
    run(pool, "client remove former")
    mount = pool.mount("v", on=server)
    run(pool, "peer detach s4 force")
    mount.kill9()
    test.run(["umount", "-l", mount.dir])
    pool.servers.pop().kill()


def a_full_server_keeps_refusing_after_a_restart(test, pool):
    clients = {name: Client(pool, name, "v") for name in ("gone", "narrowed", "missed", "kept")}
    server = pool[2]

    def admitted():
        return [name for name, client in clients.items()
                if "Success" in Session(client, pool.bricks[2]).answer]

    with state_disk.full(server):
        for number in range(8):     # uses up the log's last block
            pool[0].try_gluster("volume", "set", "v", "user.filler", str(number) * 900)
        for line in "client remove gone", "client add narrowed v read-only":
            said = run(pool, line)
            test.check("cannot store other changes" in said, said)
        server.kill()
        pool.cut(server, pool.servers[:2])
        server.start()
        test.equal(admitted(), ["missed", "kept"], "without its peers")
        server.kill()
        pool.reconnect()
        run(pool, "client remove missed")
        server.start()
        test.equal(admitted(), ["kept"], "after a removal while it was down")
    pools.await_whole(pool.servers)
    run(pool, "client add narrowed v")
    test.await_true(lambda: admitted() == ["narrowed", "kept"], "it has caught up", pause_s=0.5)


def health_advises_what_helps_a_keyless_client(test, pool):
    def advises(fix):
        test.await_true(lambda: any(one["code"] == "CLIENT_WITHOUT_KEY" and fix in one["fix"]
                                    for one in report_of(pool)["findings"]), fix, pause_s=0.3)

    host = shaping.new_client(pool, 1)
    pool.create("w")
    run(pool, "pool secure relax")
    run(pool, "snapshot create s w no-timestamp force")
    run(pool, "snapshot activate s")
    for volume, kind, fix in ("w", "genuine", "--directory"), ("/snaps/s/w", "ours", "<NAME> w"):
        mount = pool.mount(volume, kind, host)
        advises(fix)
        test.equal(schema.schema_errors("health", report_of(pool)), [], "the report")
        mount.umount()
    host.run([JOIN, "s1", cluster.invite(pool[0], "hypervisor", "v")])
    program = Client(pool, "program")       # on that host, but out of the key's reach
    program.prefix = host.prefix + program.prefix
    mount = program.mount("w")
    advises("client add hypervisor w")
    run(pool, "client add hypervisor w")
    advises("gluster-join --group")
    key, = pathlib.Path(host.work).glob("identities/*/glusterfs.key")
    before = key.read_text()
    os.symlink(key.parent, program.identities + "/shared")
    host.run([JOIN, "--group", "4321", "s1"])
    test.equal((key.read_text(), key.stat().st_gid, key.stat().st_mode & 0o777),
               (before, 4321, 0o640), "the key")
    test.await_true(lambda: "CLIENT_WITHOUT_KEY" not in support.findings(pool[0]), "it has the key")
    test.check("--remote-host" in run(pool, "pool secure enforce"), "the warning about monitoring")
    mount.umount()


def a_limited_nfs_export_is_no_finding(test, pool):
    for hosts, is_open in ("192.0.2.*", False), ("192.0.2.1,*", True):
        run(pool, f"volume set v nfs.disable off nfs.rpc-auth-allow {hosts}")
        test.equal("NFS_NOT_SECURED" in support.findings(pool[0]), is_open, hosts)
    run(pool, "volume set v nfs.disable on")


def a_new_authority_replaces_the_old_one(test, pool):
    client = Client(pool, "loyal", "v:/shop", "read-only")
    old, foreign = client.file("ca").parent, pathlib.Path(client.identities, "foreign")
    test.run(["cp", "-a", str(old), str(foreign)])      # as if s1 had been in another pool
    (foreign / "glusterfs.ca").write_text("f" * 32 + (old / "glusterfs.ca").read_text()[32:])
    for verb in "off", "reset-keys", "":
        run(pool, "pool secure " + verb)
    test.check("joined" not in run(pool, "client list"), "no key is left")
    said = client.run([JOIN, "s1", run(pool, "client token loyal").split()[-1]]).text
    test.equal((old.exists(), foreign.exists()), (False, True), "the identities")
    test.check("--leave " + "f" * 32 in said, said)
    mount = client.mount(directory="/shop")
    test.equal(harness.errno_of(os.mkdir, mount.dir + "/d"), errno.EROFS, "its grant stays")
    mount.umount()


support.main(__doc__, prepare, [
    only_connections_whose_rights_change_are_closed, rights_are_shown_and_surprises_named,
    tokens_are_accepted_as_pasted, the_hosts_of_a_key_are_shown,
    a_directory_works_without_gfid2path, detach_spares_the_servers_mounts,
    health_advises_what_helps_a_keyless_client, a_limited_nfs_export_is_no_finding,
    a_full_server_keeps_refusing_after_a_restart, a_new_authority_replaces_the_old_one])
