#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The hook scripts for Samba and CTDB, and gluster-daemons."""
import os
import pathlib
import re
import shutil
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, ROOT + "/tests/lib")
import cluster
import harness

SMB_CONF = """[global]
   workgroup = OURS
   vfs objects = acl_xattr streams_xattr
[gluster-manual]
   path = /
   comment = available = by hand
"""


def install(test, server):
    """Gives the server an /etc of its own, and returns its path."""
    etc, work = test.fresh_dir("etc"), test.fresh_dir("work")
    os.mkdir(etc + "/samba")
    os.mkdir(etc + "/default")
    shutil.copy("/etc/hosts", etc)
    harness.write_text(etc + "/samba/smb.conf", SMB_CONF)
    harness.write_text(etc + "/fstab", "# no line end")
    pathlib.Path(etc, "default/glusterd").write_bytes(  # as Notepad saves it
        f"\ufeffCTDB_VOLUME=lock\r\nCTDB_MOUNT={server.dir}/m\r\n".encode())
    server.run(["mount", "-t", "overlay", "etc", "-o",
                f"lowerdir=/etc,upperdir={etc},workdir={work}", "/etc"])
    table = pathlib.Path(ROOT, "packaging/hooks/meson.build").read_text()
    for name, events in re.findall(r"'(\w+)': \[([^]]*)\]", table):
        for event in re.findall(r"'(.*?)'", events):
            os.makedirs(f"{server.work}/hooks/1/{event}", exist_ok=True)
            os.symlink(os.path.realpath(f"{ROOT}/packaging/hooks/{name}"),
                       f"{server.work}/hooks/1/{event}/S30mortar-{name}")
    return pathlib.Path(f"/proc/{server.holder.pid}/root/etc")


def share_follows_the_volume(test, pool, etc):
    server, config = pool[0], etc / "samba/smb.conf"

    def parameter(name):
        argv = ["testparm", "-s", "--section-name=gluster-v", "--parameter-name=" + name]
        return server.run(argv, ok=None).text.splitlines()[-1]

    def after(command, available):
        server.gluster("volume", *command.split())
        test.await_true(lambda: f"\n   available = {available}\n" in config.read_text(), command)
        test.equal(parameter("available").lower(), available, "what Samba reads")

    pool.create("manual")
    pool.create("v")
    test.check("neither on" in server.gluster("volume", "set", "v", "user.smb", "enabel"), "a typo")
    after("set v user.smb enable", "yes")
    test.check(config.read_text().startswith(SMB_CONF), "other shares are unchanged")
    test.equal(parameter("vfs objects"), modules := "acl_xattr streams_xattr fileid", "modules")
    config.write_text(config.read_text().replace(modules, "fileid") + "   valid users = alice\n")
    for command, available in (("stop v", "no"), ("start v", "yes"), ("set v user.cifs off", "no"),
                               ("reset v user.cifs", "yes"), ("reset v user.smb", "no")):
        after(command, available)
    test.equal(parameter("vfs objects"), modules, "the modules of a share from 0.6")
    test.equal(parameter("valid users"), "alice", "a setting made by hand")
    test.equal(config.read_text().count("[gluster-"), 2, "shares")


def lock_volume_is_mounted_while_it_runs(test, pool, etc):
    target = pool[0].dir + "/m"
    pool.create("lock")
    test.await_true(lambda: harness.is_mount_point(target), "it is mounted")
    test.equal(pool[0].run(["findmnt", "--fstab", "-no", "SOURCE", target]).text,
               "localhost:/lock\n", "its line in fstab")
    pool[0].gluster("volume", "stop", "lock")
    test.check(not harness.is_mount_point(target), "it is unmounted")
    test.equal((etc / "fstab").read_text(), "# no line end\n", "fstab")


def daemons_can_be_restarted_and_stopped(test, pool, _):
    server, sbin = pool[0], test.fresh_dir("sbin")
    script = shutil.copy(ROOT + "/scripts/gluster-daemons", sbin)
    os.symlink(cluster.program("ours", "gluster"), sbin + "/gluster")

    def listed():
        rows = map(str.split, server.run([script, "list"]).text.splitlines())
        return {row[2]: int(row[0]) for row in rows if len(row) == 3}

    pool.create("r", "replica 2", {"nfs.disable": "off", "features.trash": "on"})
    mount = pool.mount("r", on=server)
    before = listed()
    others = {server.glusterd.pid, mount.pid, *server.pids("fuse-guard"),
              *server.pids("fuse-sync")}
    test.equal(set(before.values()), set(server.pids()) - others,
               "it lists all but glusterd and mounts")
    test.check({"gluster/glustershd", "gluster/nfs"} < set(before), f"the daemons: {before}")
    server.run([script, "stop"], ok=(1,))
    server.run([script, "restart"])
    test.await_true(lambda: listed().keys() == before.keys(), "all are back")
    test.check(set(listed().values()).isdisjoint(before.values()), "each is a new process")
    mount.umount()
    server.gluster("volume", "start", "r", "force")
    server.glusterd.stop()
    server.run([script, "restart"], ok=(1,))
    server.run([script, "stop"])
    test.equal(server.pids(), [], "processes left")


def a_new_server_gets_shares_and_the_lock_volume(test, pool, _):
    for command in "start lock", "set v user.smb enable":
        pool[0].gluster("volume", *command.split())
    server = pool.add_server()
    config = install(test, server) / "samba/smb.conf"
    pool.probe(server)
    test.await_true(lambda: "[gluster-v]" in config.read_text(), "it has the share")
    test.await_true(lambda: harness.is_mount_point(server.dir + "/m"), "and the lock volume")
    test.equal(config.read_text().count("[gluster-"), 2, "shares")
    pool[0].gluster("volume", "stop", "lock")
    pool.probe(pool.add_server())
    server.glusterd.stop()
    test.await_true(lambda: not pool[0].try_gluster("volume", "reset", "v", "user.smb").status,
                    "the others take a change")
    server.start()
    test.await_true(lambda: "available = no" in config.read_text(), "it follows after an absence")
    pool[0].gluster("volume", "set", "v", "user.smb", "on")
    test.await_true(lambda: "available = yes" in config.read_text(), "the share is back")
    while len(pool.servers) > 1:
        pool[0].gluster("peer", "detach", pool.servers.pop().name, "force")
    test.await_true(lambda: "available = no" in config.read_text(), "a detached server closes it")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    etc = install(test, pool[0])
    for case in (share_follows_the_volume, lock_volume_is_mounted_while_it_runs,
                 a_new_server_gets_shares_and_the_lock_volume,
                 daemons_can_be_restarted_and_stopped):
        with test.step(case.__name__, limit=600):
            case(test, pool, etc)


harness.main(story, __doc__)
