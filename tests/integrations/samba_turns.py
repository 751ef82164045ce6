#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Two Samba servers without CTDB: only one at a time has clients on a volume."""
import contextlib
import os
import pathlib
import shutil
import subprocess

import support
import cluster
import harness

OPTION = "user.smb-one-server"
SMB_CONF = "[global]\nload printers = no\ndisable netbios = yes\n"


def furnish(server):
    etc = pathlib.Path(server.test.fresh_dir("samba"))
    (etc / "smb.conf").write_text(SMB_CONF)
    server.run(["sh", "-ec", f"""
        mount --bind {etc} /etc/samba
        for dir in /var/lib/samba /var/cache/samba /var/log/samba
            do mount -t tmpfs -o mode=755,size=256m private $dir; done
        mkdir -p /run/samba /var/lib/samba/private"""])
    os.symlink(support.ROOT + "/packaging/hooks/samba",
               server.work + "/hooks/1/start/post/S30mortar-samba")
    server.run(["smbpasswd", "-sa", "root"], input=b"x\nx\n")


def client_of(server):
    return ["smbclient", f"//{server.name}/gluster-data", "-s", "/dev/null", "-U", "root%x"]


def ask(server, command):
    return server.test.run([*client_of(server), "-c", command], ok=None).text


@contextlib.contextmanager
def open_on(server):
    with subprocess.Popen(client_of(server), stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL) as client:
        client.stdin.write(b"open hello\n")
        client.stdin.flush()
        server.test.await_true(lambda: "hello" in server.run(["smbstatus", "--locks"]).text,
                               "the file is open", pause_s=0.3)
        yield


def start(test):
    support.install_client(test)
    pool = cluster.Cluster(test, servers=2)
    for server in pool.servers:
        furnish(server)
    pool.create("data", "distribute 2", {"user.smb": "enable"})
    root = pool.mount("data").dir
    harness.write_text(root + "/hello", "greetings")
    for server in pool.servers:
        subprocess.Popen([*server.prefix, "smbd", "-F", "--no-process-group"],
                         stdin=subprocess.DEVNULL, start_new_session=True)
        test.await_true(lambda: "hello" in ask(server, "ls"),
                        lambda: "it serves: " + ask(server, "ls"), pause_s=1)
    return pool, root


def story(test):
    with test.step("two servers start", limit=300):
        pool, root = start(test)
        one, other = pool.servers
    with test.step("the second refuses", limit=120), open_on(one):
        test.check("hello" in ask(one, "ls"), "the first takes more clients")
        test.check("ACCESS_DENIED" in ask(other, "rm hello"), "also after one of them has left")
        said = other.run(["cat", "/var/log/glusterfs/run-gluster-samba-data.log"]).text
        test.check("another Samba server" in said and "CTDB" in said, "its log says why")
    with test.step("its turn comes", limit=120):
        test.check("hello" in ask(other, "ls"), "at the first attempt")
    with test.step("the lock comes back", limit=120), open_on(one):
        shutil.rmtree(root + "/.samba-server")
        test.await_true(lambda: test.run(["flock", "-n", "-E", "75", root + "/.samba-server/lock",
                                          "true"], ok=None).status == 75, "after its removal")
    with test.step("a server that has lost the lock disconnects its clients", limit=120):
        with open_on(one), open(root + "/.samba-server/next", "w") as rival:
            subprocess.run(["flock", "0"], stdin=rival, check=True)
            os.rename(rival.name, root + "/.samba-server/lock")
            test.await_true(lambda: "hello" not in one.run(["smbstatus", "--locks"]).text,
                            "the file is closed", pause_s=0.5)
    with test.step("a user's symlink is not followed", limit=120):
        elsewhere = test.fresh_dir("elsewhere")
        os.chmod(elsewhere, 0o700)
        shutil.rmtree(root + "/.samba-server")
        os.symlink(elsewhere, root + "/.samba-server")
        test.check("hello" in ask(other, "ls"), "the share works")
        test.equal(os.listdir(elsewhere), [], "files outside the volume")
        os.unlink(root + "/.samba-server")
    with test.step("an older share is kept until it is modernized", limit=120):
        one.gluster("volume", "reset", "data", OPTION)
        one.gluster("volume", "set", "data", "user.smb", "enable")
        with open_on(one):
            test.check("hello" in ask(other, "ls"), "both serve")
        test.check("CTDB" in one.try_gluster("health").text, "health reports it")
        one.gluster("volume", "modernize", "data", "apply")
        with open_on(other):
            test.check("ACCESS_DENIED" in ask(one, "ls"), "now one refuses")


harness.main(story, __doc__)
