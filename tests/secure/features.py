#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Restricted clients, GlusterFS's client and the pool's own services work in a secured pool."""
import errno
import os
import pathlib
import shutil

import support
from support import JOIN, Client, cluster, harness
import glfs
import healing
import shaping
import sites

TREE = str(support.TESTS / "lib")


def prepare(test):
    pool = cluster.Cluster(test)
    pool[0].gluster("pool", "secure")
    return (pool,)


def new_volume(pool, name, kind="replica 3", options=None):
    pool.create(name, kind, options)
    top = pathlib.Path(pool.mount(name, on=pool[0]).dir)
    (top / "home").mkdir()
    (top / "home").chmod(0o777)
    (top / "home/f").write_text("text")
    return top


def restricted_clients_through_heal_and_rebalance(test, pool):
    for name, kind in ("r", "replica 3"), ("e", "disperse 3 redundancy 1"):
        new_volume(pool, name, kind)
        writer = Client(pool, name + "-writer", name + ":/home").mount(name, "/home")
        reader = Client(pool, name + "-reader", name + ":/home", "read-only").mount(name, "/home")

        def work(label, writer=writer, reader=reader):
            test.run(["sh", "-ec", f"""cp -r {TREE} new; mv new {label}; cd {label}; mkdir d
                for f in s*.py; do ln $f d/$f; rm $f; mv d/$f $f.2; mv $f.2 $f; done
                exec 3<>d/open; rm -r d; sleep 2.5; echo x >&3"""], cwd=writer.dir, limit=300)
            for copy in {"whole", label}:
                test.run(["diff", "-r", TREE, f"{reader.dir}/{copy}"], limit=300)
            test.equal(harness.errno_of(os.unlink, reader.dir + "/f"), errno.EROFS, "unlink")
            test.equal(harness.errno_of(open, reader.dir + "/f", "r+b"), errno.EROFS, "open")

        work("whole")
        pool[2].kill()
        work("degraded")
        pool[2].start()
        work("healing")
        support.await_healthy(pool[0])
        pool[0].gluster("volume", "add-brick", name, *(b.name for b in pool.new_bricks(3)), "force")
        work("grown")
        pool[0].gluster("volume", "rebalance", name, "start")
        work("rebalancing")
        test.await_true(lambda name=name: pool[0].gluster(
            "volume", "rebalance", name, "status").count("completed") >= 3, "the end", pause_s=0.5)
        work("balanced")
        support.await_healthy(pool[0])


def quota_limits_a_confined_client(test, pool):
    new_volume(pool, "q")
    pool[0].gluster("volume", "quota", "q", "enable")
    pool[0].gluster("volume", "quota", "q", "limit-usage", "/home", "4MB")
    mount = Client(pool, "limited", "q:/home").mount("q", "/home")
    healing.write(mount.dir + "/small", bytes(1 << 20))
    result = test.run(["dd", "if=/dev/zero", f"of={mount.dir}/large", "bs=1M", "count=40",
                       "conv=fsync"], ok=None)
    test.check("quota exceeded" in result.text, result.text)
    test.check(os.getxattr(mount.dir, "glusterfs.quota.user").startswith(b"bytes="), "own usage")
    test.equal(harness.errno_of(os.getxattr, mount.dir, "glusterfs.quota.user.1000"), errno.EACCES,
               "another user's usage")


def a_squashed_client_has_a_trash(test, pool):
    new_volume(pool, "t", options={"features.trash": "on"})
    mount = Client(pool, "squashed", "t", "root-squash").mount("t")
    healing.write(mount.dir + "/home/deleted", b"x")
    test.equal(os.stat(mount.dir + "/home/deleted").st_uid, 65534, "the owner")
    os.unlink(mount.dir + "/home/deleted")
    test.check("/home/deleted" in pool[0].gluster("volume", "trash", "t", "list"), "it is kept")


def snapshots_have_their_volumes_grants(test, pool):
    new_volume(pool, "s", options={"features.uss": "on"})
    pool[0].gluster("snapshot", "create", "one", "s", "no-timestamp", "force")
    pool[0].gluster("snapshot", "activate", "one")
    client = Client(pool, "browser", "s:/home")
    for volume, path in ("s", "/.snaps/one/f"), ("/snaps/one/s", "/f"):
        mount = client.mount(volume, "/home")
        test.equal(healing.read(mount.dir + path), b"text", volume)
        mount.umount()
    client.cannot_mount("only its own directories", "/snaps/one/s")
    pool[0].gluster("snapshot", "clone", "clone", "one")
    pool[0].gluster("volume", "start", "clone")
    client.cannot_mount("no access", "clone", "/home")
    other = Client(pool, "cloner", "clone")
    test.equal(healing.read(other.mount("clone").dir + "/home/f"), b"text", "the clone")
    other.cannot_mount("no access", "/snaps/one/s")
    pool[0].gluster("volume", "stop", "s")
    pool[0].gluster("snapshot", "restore", "one")
    pool[0].gluster("volume", "start", "s")
    test.equal(healing.read(client.mount("s", "/home").dir + "/f"), b"text", "after a restore")


def payloads_are_relayed(test, pool):
    top, host = new_volume(pool, "b"), shaping.new_client(pool)
    host.run([JOIN, "s2", cluster.invite(pool[0], "far", "b:/home")])
    mount, data = pool.mount("b", on=host, args=["--subdir-mount=/home"]), os.urandom(16 << 20)
    shaping.limit([host], 100)
    test.await_true(lambda: (healing.write(mount.dir + "/large", data),
                             shaping.bulk_counts(pool, "b")["relayed-bytes"])[1], "a relay")
    test.check((top / "home/large").read_bytes() == data, "the file")


def glusterfs_uses_exported_files(test, pool):
    top, host = new_volume(pool, "g"), shaping.new_client(pool, 1)
    files = test.fresh_dir("exported")
    test.run([JOIN, "--directory", files, "s1", cluster.invite(pool[0], "old", "g:/home")])
    host.run(["mount", "--bind", files, "/usr/lib/ssl"])  # in that host's own namespace
    harness.write_text(host.work + "/secure-access", "")
    mount = pool.mount("g", "genuine", host, ["--subdir-mount=/home"])
    shutil.copytree(TREE, mount.dir + "/tree")
    test.run(["diff", "-r", TREE, f"{top}/home/tree"])
    test.equal(healing.read(mount.dir + "/f"), b"text", "it reads")
    mount.umount()


def geo_replication_between_secured_pools(test, pool):
    new_volume(pool, "p")
    site = sites.Site(pool)
    site.add_account("geo", 4321)
    site.server.glusterd.stop()
    site.server.start(args=["--xlator-option=management.mountbroker-geo-replication.geo=geo"])
    site.server.gluster("pool", "secure")
    for user in "root", "geo":
        brick, = site.create(user)
        if user == "geo":
            site.server.run([JOIN, "--group", "4321", site.server.name,
                             cluster.invite(site.server, "geo", "geo")])
        session = site.session("p", user, user).start()
        session.checkpoint()
        test.equal(healing.read(brick.dir + "/home/f"), b"text", f"the copy as {user}")
        session.command("stop")


def a_killed_join_can_be_repeated(test, pool):
    new_volume(pool, "k", "distribute 1")
    for number in range(8):
        client = Client(pool, f"killed{number}")
        argv = [JOIN, "s2", cluster.invite(pool[0], client.name, "k")]
        client.run(["timeout", "--foreground", "-sKILL", str(0.01 * 2 ** number), *argv], ok=None)
        if not client.file("key").is_file():
            client.run(argv)
        mount = client.mount("k")
        test.equal(healing.read(mount.dir + "/home/f"), b"text", "the file")
        mount.umount()


def libgfapi_has_the_same_rights(test, pool):
    new_volume(pool, "a")
    api = glfs.Api(harness.build_dir() + "/src/api/libgfapi.so.0")
    test.equal(harness.errno_of(api.connect, "a", "s1"), errno.EACCES, "without a key")
    test.run([JOIN, "s1", cluster.invite(pool[0], "program", "a:/home", "read-only")])
    test.equal(harness.errno_of(api.connect, "a", "s1"), errno.EACCES, "the whole volume")
    fs = api.new("a")
    api.set_volfile_server(fs, "tcp", "s1", 0)
    api.set_xlator_option(fs, "*-client-*", "subdir-mount", "/home")
    api.init(fs)
    test.equal(api.get(api.open(fs, "/f", os.O_RDONLY), 9), b"text", "it reads")
    test.equal(harness.errno_of(api.mkdir, fs, "/d", 0o755), errno.EROFS, "mkdir")
    test.equal(harness.errno_of(api.access, fs, "/f", os.W_OK), errno.EROFS, "access")
    api.fini(fs)


support.main(__doc__, prepare, [
    restricted_clients_through_heal_and_rebalance, quota_limits_a_confined_client,
    snapshots_have_their_volumes_grants, payloads_are_relayed, glusterfs_uses_exported_files,
    a_squashed_client_has_a_trash, geo_replication_between_secured_pools,
    a_killed_join_can_be_repeated, libgfapi_has_the_same_rights])
