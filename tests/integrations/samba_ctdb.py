#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Three Samba servers under a real CTDB, set up by the hook scripts as the guide says. They see
each other's open files, and go on when the holder of the cluster lock dies."""
import os
import pathlib
import re
import shutil
import subprocess

import support
import cluster
import harness

SMB_CONF = """[global]
clustering = yes
netbios name = cluster
load printers = no
disable netbios = yes
"""
CTDB_CONF = """[cluster]
cluster lock = /run/cluster-lock/lockfile
[legacy]
realtime scheduling = false
[logging]
location = file:/var/log/glusterfs/ctdb.log
"""


def furnish(server, pool):
    """Without event scripts, CTDB manages no addresses or services."""
    etc, work = pathlib.Path(server.test.fresh_dir("etc")), server.test.fresh_dir("work")
    for name, text in {
            "samba/smb.conf": SMB_CONF, "ctdb/ctdb.conf": CTDB_CONF, "fstab": "",
            "ctdb/nodes": "".join(one.address + "\n" for one in pool.servers),
            "default/glusterd": "CTDB_VOLUME=ctdb\nCTDB_MOUNT=/run/cluster-lock\n"}.items():
        (etc / name).parent.mkdir(exist_ok=True)
        (etc / name).write_text(text)
    shutil.copy("/etc/hosts", etc)
    server.run(["sh", "-ec", f"""
        mount -t overlay etc -o lowerdir=/etc,upperdir={etc},workdir={work} /etc
        for dir in /etc/ctdb/events /var/lib/ctdb /var/lib/samba /var/cache/samba /var/log/samba
            do mount -t tmpfs -o mode=755,size=256m private $dir; done
        mkdir -p /etc/ctdb/events/legacy /run/ctdb /run/samba /var/lib/samba/private
        cd /var/lib/ctdb; mkdir volatile persistent state"""])
    for name in "ctdb", "samba":
        os.symlink(f"{support.ROOT}/packaging/hooks/{name}",
                   f"{server.work}/hooks/1/start/post/S30mortar-{name}")


def client_of(server):
    return ["smbclient", f"//{server.name}/gluster-data", "-s", "/dev/null", "-U", "root%x"]


def ask(server, command):
    return server.test.run([*client_of(server), "-c", command], ok=None).text


def await_nodes(server, count):
    def status():
        return server.run(["ctdb", "status"], ok=None).text

    server.test.await_true(lambda: (text := status()).count(" OK") == count and "NORMAL" in text
                           and f"Size:{count}" in text,
                           lambda: f"{count} nodes work: {status()}", pause_s=1)


def hold_open(server, observer, name):
    client = subprocess.Popen(client_of(server), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    client.stdin.write(f"open {name}\n".encode())
    client.stdin.flush()
    server.test.await_true(lambda: name in observer.run(["smbstatus", "--locks"]).text,
                           "another server lists the open file", pause_s=0.5)
    return client


def start(test):
    support.install_client(test)
    pool = cluster.Cluster(test)
    for server in pool.servers:
        furnish(server, pool)
    pool.create("ctdb", "replica 3")
    pool.create("data", "replica 3", {"user.smb": "enable"})
    harness.write_text(pool.mount("data").dir + "/hello", "greetings")
    for server in pool.servers:
        test.await_true(lambda: "cluster-lock" in server.run(["cat", "/proc/mounts"]).text,
                        "the lock volume is mounted")
        server.run(["ctdbd"])
    await_nodes(pool[0], 3)
    pool[0].run(["smbpasswd", "-sa", "root"], input=b"x\nx\n")
    for server in pool.servers:
        subprocess.Popen([*server.prefix, "smbd", "-F", "--no-process-group"],
                         stdin=subprocess.DEVNULL, start_new_session=True)
        test.await_true(lambda: "hello" in ask(server, "ls"),
                        lambda: "it serves: " + ask(server, "ls"), pause_s=1)
    return pool


def story(test):
    if not shutil.which("ctdbd"):
        test.skip("no ctdb")
        return
    with test.step("the cluster starts", limit=300):
        pool = start(test)
        leader = pool[int(re.search(r"\d+", pool[0].run(["ctdb", "leader"]).text)[0])]
        one, other = (server for server in pool.servers if server is not leader)
    with test.step("share modes hold between servers", limit=300):
        test.equal(ask(one, "scopy hello copy"), "", "a copy on the server")
        clients = [hold_open(leader, other, "hello"), hold_open(one, other, "copy")]
        for name in "hello", "copy":
            test.check("SHARING_VIOLATION" in ask(other, "rm " + name), "an open file stays")
    with test.step("the leader loses power", limit=300):
        leader.power_off()
        await_nodes(other, 2)
        test.equal(ask(other, "rm hello"), "", "its client's file can be removed")
        test.check("SHARING_VIOLATION" in ask(other, "rm copy"), "the other is still open")
        test.check("greetings" in ask(other, "get copy -"), "and has its data")
    for client in clients:
        client.kill()


harness.main(story, __doc__)
