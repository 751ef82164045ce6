#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A secured pool refuses what it has not granted, and says why."""
import errno
import fcntl
import json
import os
import pathlib
import re
import socket
import ssl
import struct
import threading

import support
from support import JOIN, ROOT_GFID, Client, Session, cluster, harness, management
import pools
import schema

STAT, MKNOD, UNLINK, LINK, TRUNCATE, OPEN, READ = 1, 3, 5, 9, 10, 11, 12
OPENDIR, LOOKUP, XATTROP, IPC = 20, 27, 33, 47
STANDING_SET, BULK = 0x4d6f0402, (1297044066, 1)
VERSIONS = support.legacy_dict({"min-op-version": "1", "max-op-version": "100000"})


def prepare(test):
    pool = cluster.Cluster(test, servers=1)
    pools.refused(pool[0], "client add a v", "not secured")
    Client(pool, "early").fails([JOIN, "s1", "0" * 32 + "." + "0" * 32], "of a secured pool")
    test.check("Keys are enforced" in pool[0].gluster("pool", "secure"), "an empty pool is closed")
    brick, = pool.create("v").bricks
    top = pathlib.Path(pool.mount("v", on=pool[0]).dir)
    for name in "a/deep/f", "ab/f":
        (top / name).parent.mkdir(parents=True)
        (top / name).write_text(name)
    return pool, brick, top


def gfid_of(brick, path):
    return os.getxattr(f"{brick.dir}/{path}", "trusted.gfid")


def refuses(test, client, brick, reason):
    answer = Session(client, brick).answer
    test.check(reason in answer, f"the brick says '{reason}': {answer!r}")


def learns_nothing(test, client, brick):
    with client.connect(brick.server) as sock:
        for command in "volume-list", "volume-info", "get-state", "health", "events", "pool-list":
            reply = management.ask(sock, command)
            test.equal((reply["errno"], set(reply) - {"ret", "errno", "message", "hint"}),
                       (errno.EACCES, set()), command)
        test.equal(*(management.ask(sock, "getspec", key=key) for key in ("v", "no")), "getspec")
        test.equal(*(management.call(sock, management.PORTMAP, 1, management.opaque(path.encode()))
                     for path in (brick.dir, "/no")), "the port of a brick, and of none")


def a_host_without_a_key(test, pool, brick, _top):
    stranger = Client(pool, "stranger")
    stranger.cannot_mount("has no key")
    refuses(test, stranger, brick, "has no key")
    learns_nothing(test, stranger, brick)


def a_client_of_another_pool(test, pool, brick, _top):
    other, client = cluster.Server(pool, 9, "ours").start(), Client(pool, "both")
    other.gluster("pool", "secure")
    other.gluster("volume", "create", "v", f"s9:{other.dir}/b", "force")
    token = cluster.invite(other, "both", "v")
    client.fails([JOIN, "s1", token], "for another pool")
    test.equal(os.listdir(client.identities), [], "what the failed join has left")
    client.run([JOIN, "s9", token])
    client.cannot_mount("has no key for it")
    refuses(test, client, brick, "key has no access")
    learns_nothing(test, client, brick)
    client.join("v")
    client.mount().umount()
    other.kill()


def tokens_work_once_and_expire(test, pool, _brick, _top):
    first, second = Client(pool, "once", "v"), Client(pool, "second")
    second.fails([JOIN, "s1", first.token], "has been used")
    second.fails([JOIN, "s1", first.token[:-1]], "not a token")
    late = cluster.invite(pool[0], "late", "v", "valid", "1s")
    test.await_true(lambda: "expired" in pool[0].gluster("client", "list"), "its end", pause_s=0.5)
    second.fails([JOIN, "s1", late], "has expired")
    first.fails([JOIN, "s1", cluster.invite(pool[0], "twin", "v")], "already joined as once")
    path = pathlib.Path(test.fresh_dir("token"), "token")
    path.write_text(json.loads(pool[0].gluster("client", "token", "once", "--json"))["token"])
    second.run([JOIN, "--token-file", str(path), "s1"])
    first.cannot_mount("does not know this client's key")
    key = second.file("key")  # as if the join had been killed before its last step
    os.renames(key, key.parent / "joining/glusterfs.key")
    second.run([JOIN, "--token-file", str(path), "s1"])
    test.equal(key.stat().st_mode & 0o777, 0o600, "the key's mode")
    second.mount().umount()


def another_volume(test, pool, _brick, _top):
    client, (brick,) = Client(pool, "one", "v"), pool.create("w").bricks
    client.cannot_mount("no access to a volume", "w")
    refuses(test, client, brick, "key has no access")
    pool[0].gluster("client", "add", "one", "w")
    client.mount("w").umount()
    pool[0].gluster("volume", "stop", "w")
    pool[0].gluster("volume", "delete", "w")
    pool.create("w")
    client.cannot_mount("no access to a volume", "w")


def a_removed_client_loses_its_locks(test, pool, brick, top):
    client = Client(pool, "gone", "v")
    mount, session = client.mount(), Session(client, brick)
    held = os.open(mount.dir + "/locked", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(held, fcntl.LOCK_EX)
    with open(top / "locked", "r+b") as other:
        def attempt():
            return harness.errno_of(fcntl.lockf, other, fcntl.LOCK_EX | fcntl.LOCK_NB)

        test.equal(attempt(), errno.EAGAIN, "the lock is held")
        pool[0].gluster("client", "remove", "gone")
        test.await_true(lambda: attempt() == 0, "the lock has ended")
    test.equal(session.sock.recv(1), b"", "its idle connection has ended")
    test.check(mount.has_logged("has been removed"), "the mount says why")
    mount.kill9()
    harness.errno_of(os.close, held)
    test.run(["umount", "-l", mount.dir])
    client.cannot_mount("has been removed")
    refuses(test, client, brick, "key has no access")


def gfids_outside_the_directory(test, pool, brick, top):
    client = Client(pool, "tenant", "v:/a")
    for directory in "/", "/ab":
        client.cannot_mount("only its own directories", directory=directory)
    test.check("Success" not in Session(client, brick, **{"subdir-mount": "/a/../ab"}).answer, "..")
    session = Session(client, brick, **{"subdir-mount": "/a"})
    for path, expected in ("a/deep", 0), ("ab", errno.EACCES):
        file, parent = gfid_of(brick, path + "/f"), gfid_of(brick, path)
        for procedure, body in (
                (STAT, file), (OPEN, file + bytes(4)), (OPENDIR, parent),
                (LOOKUP, file + bytes(24)),
                (LOOKUP, bytes(16) + parent + bytes(4) + management.opaque(b"f")),
                (READ, file + struct.pack(">qQII", -2, 0, 9, 0)),
                (LINK, file + ROOT_GFID + management.opaque(file.hex().encode()))):
            test.equal(session.errno_of(procedure, body), expected, f"{procedure} in {path}")
    mknod = ROOT_GFID + struct.pack(">QII", 0, 0o100644, 0) + management.opaque(b"new")
    test.equal(session.errno_of(MKNOD, mknod, {"gfid-req": file}), errno.EACCES, "a taken gfid")
    test.equal(session.errno_of(MKNOD, mknod, {"gfid-req": os.urandom(16)}), 0, "a new gfid")
    moved = gfid_of(brick, "a/new")
    test.equal(session.errno_of(STAT, moved), 0, "the new file")
    (top / "a/new").rename(top / "ab/new")
    test.await_true(lambda: session.errno_of(STAT, moved) == errno.EACCES, "moved out", pause_s=0.5)
    test.run(["grep", "-rq", "it is outside /a", pool[0].logs])


def files_without_recorded_names_are_inside(test, pool, brick, top):
    for path in "a/old", "a/deep/old", "ab/old":
        (top / path).write_text("old")
        for name in os.listxattr(f"{brick.dir}/{path}"):
            if "gfid2path" in name:
                os.removexattr(f"{brick.dir}/{path}", name)
    client = Client(pool, "heir", "v:/a")
    mount = client.mount(directory="/a")
    os.truncate(mount.dir + "/old", 2)
    test.equal((top / "a/old").read_text(), "ol", "the file")
    session = Session(client, brick, **{"subdir-mount": "/a"})
    for path, expected in ("a/deep/old", 0), ("ab/old", errno.ESTALE):
        test.equal(session.errno_of(STAT, gfid_of(brick, path)), expected, path + " by its gfid")
    mount.umount()


def login_of(server):
    info = pathlib.Path(server.work, "vols/v/info").read_text()
    return dict(re.findall(r"(?m)^(username|password)=(.*)", info))


def a_read_only_key(test, pool, brick, _top):
    client = Client(pool, "reader", "v", "read-only")
    session, file = Session(client, brick, **login_of(pool[0])), gfid_of(brick, "ab/f")
    for procedure, body in (
            (OPEN, file + struct.pack(">I", os.O_RDWR)), (TRUNCATE, file + bytes(8)),
            (UNLINK, gfid_of(brick, "ab") + management.opaque(b"f") + bytes(4)),
            (XATTROP, file + bytes(4) + support.xdata({"trusted.afr.dirty": b"\1" * 12}))):
        test.equal(session.errno_of(procedure, body), errno.EROFS, f"procedure {procedure}")
    mount = client.mount()
    test.equal(pathlib.Path(mount.dir, "ab/f").read_text(), "ab/f", "it reads")
    test.equal(harness.errno_of(os.mkdir, mount.dir + "/d"), errno.EROFS, "mkdir")
    pool[0].gluster("client", "add", "reader", "v", "root-squash")
    test.equal(harness.errno_of(os.mkdir, mount.dir + "/d"), errno.EACCES, "as squashed root")
    pool[0].gluster("client", "add", "reader", "v")
    test.equal(harness.errno_of(os.mkdir, mount.dir + "/d"), 0, "with all rights")
    mount.umount()


def a_client_is_no_server(test, pool, brick, _top):
    client = Client(pool, "plain", "v")
    with client.connect(pool[0]) as sock:
        for command in "volume-info", "client-add", "pool-secure":
            test.equal(management.ask(sock, command)["errno"], errno.EACCES, command)
        for key in "v", "gluster/nfs", "gfproxyd/v", "v.s1." + brick.dir[1:].replace("/", "-"):
            text = management.call(sock, management.HANDSHAKE, management.GETSPEC,
                                   bytes(4) + management.opaque(key.encode()) + VERSIONS)
            test.equal((b"password" in text, b"end-volume" in text), (False, key == "v"), key)
    with client.connect(pool[0], management.PORT + 1) as sock:
        test.equal(management.ask(sock, "export")["errno"], errno.EPERM, "the pool's log")
    session = Session(client, brick)
    test.equal(session.errno_of(IPC, struct.pack(">I", STANDING_SET)), errno.EPERM, "a standing")
    login = login_of(pool[0])
    join = bytes(16) + b"".join(management.opaque(text.encode()) for text in (
        brick.dir, login["username"], login["password"]))
    server = Client(pool, "server")
    server.identities = pool[0].work + "/identities"
    for host, expected in (client, errno.EACCES), (server, 0):
        with host.connect(pool[0], support.port_of(brick)) as sock:
            reply = management.call(sock, BULK, 1, join)
            test.equal(struct.unpack_from(">i", reply)[0], expected, f"{host.name} as a relay")


def a_client_cannot_pose_as_a_server(test, pool, _brick, _top):
    poser, client = Client(pool, "poser", "v"), Client(pool, "careful", "v")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(poser.file("pem"), poser.file("key"))
    client.file("ca").write_text(client.file("ca").read_text().replace(" s1", " client", 1))
    with socket.create_server((pool.client.address, management.PORT)) as listener:
        threading.Thread(daemon=True, target=lambda: harness.errno_of(
            context.wrap_socket, listener.accept()[0], True)).start()
        client.cannot_mount("certificate purpose", server="client")


def bad_commands_change_nothing(test, pool, _brick, top):
    (top / "my files").mkdir()
    Client(pool, "kept", "v:/my files")
    before = pool[0].gluster("client", "list")
    test.check("v:/my files" in before, before)
    for command, reason in (
            ("client add a/b v", "name"), ("client add a nosuch", "does not exist"),
            ("client add a v:a", "absolute"), ("client add a v:/a/../b", "absolute"),
            ("client add a v readonly", "Usage"), ("client add a v valid 1y1", "duration"),
            ("client remove nosuch", "does not exist"), ("client remove kept v:/b", "no such"),
            ("client token nosuch", "does not exist"), ("pool secure reset", "off' first"),
            ("pool secure on", "Usage"), ("volume set v server.ssl on", "own certificates"),
            ("volume set v features.shard on", "directory")):
        pools.refused(pool[0], command, reason)
    pool[0].try_gluster("volume", "reset", "all", "force")
    test.equal(pool[0].gluster("client", "list"), before, "the clients")
    test.equal(schema.schema_errors("gluster", *(
        json.loads(pool[0].gluster(*words.split(), "--json"))
        for words in ("client list", "client token kept", "pool secure status"))), [], "the JSON")
    for words in "client list", "client token kept", "pool secure status", "client remove kept":
        test.run(["xmllint", "--noout", "--relaxng", f"{support.TESTS}/../docs/gluster.rng", "-"],
                 input=pool[0].gluster(*words.split(), "--xml").encode())


def secrets_appear_nowhere(test, pool, _brick, top):
    client = Client(pool, "quiet", "v")
    mount, options = client.mount(), pathlib.Path(pool[0].work, "options")
    for path in test.run(["grep", "-rl", "PRIVATE KEY", pool[0].work]).text.split():
        test.equal(os.stat(path).st_mode & 0o077, 0, "others' rights to " + path)
    secrets = [client.token[33:], "PRIVATE KEY", client.file("key").read_text().split("\n")[2],
               re.search(r"authority-key=.*", options.read_text())[0].split("|")[2]]
    pool[0].gluster("volume", "statedump", "v")
    pool[0].gluster("get-state")
    shown = test.fresh_dir("shown")
    for words in "events", "volume info", "volume get all all", "health --json", "client list":
        harness.write_text(f"{shown}/{words}", pool[0].try_gluster(*words.split()).text)
    found = test.run(["grep", "-rlsF", *("-e" + secret for secret in secrets), shown, mount.home,
                      mount.dir + "/.meta/", f"{top}/.meta/", pool[0].logs, pool[0].glusterd.log,
                      pool[0].run_dir, pool[0].work + "/vols", pool[0].dir], ok=None)
    test.equal(found.text, "", "files with a secret")


def health_names_what_is_not_secured(test, pool, _brick, _top):
    here, identities = pool[0], "/var/lib/glusterd/identities"    # in the server's namespace
    os.unlink(here.work + "/identities/server/glusterfs.pem")
    here.run(["mount", "--bind", "-o", "ro", identities, identities])
    here.gluster("pool", "secure", "relax")
    support.see("IDENTITY_NOT_STORED", here)
    here.run(["umount", identities])
    here.gluster("volume", "set", "v", "nfs.disable", "off", "nfs.rpc-auth-allow", "*")
    test.await_true(lambda: "IDENTITY_NOT_STORED" not in support.findings(here), "it is stored")
    support.see("NFS_NOT_SECURED", here)
    support.see("KEYS_NOT_ENFORCED", here)
    mount = Client(pool, "keyless").mount()
    support.see("CLIENT_WITHOUT_KEY", here)
    mount.umount()


support.main(__doc__, prepare, [
    a_host_without_a_key, a_client_of_another_pool, tokens_work_once_and_expire, another_volume,
    a_removed_client_loses_its_locks, gfids_outside_the_directory,
    files_without_recorded_names_are_inside, a_read_only_key, a_client_is_no_server,
    a_client_cannot_pose_as_a_server, bad_commands_change_nothing, secrets_appear_nowhere,
    health_names_what_is_not_secured])
