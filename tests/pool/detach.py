#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Detaching a server ends its privileges, and the pool's own clients notice nothing."""
import fcntl
import os
import pathlib
import re
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import acting
import cluster
import harness
import pools

NOBODY = 65534


def password(server, volume):
    return re.search(r"^password=(.*)", info(server, volume), re.M)[1]


def info(server, volume):
    return pathlib.Path(server.work, "vols", volume, "info").read_text()


def handle_key(server):
    fetch = ("import management as m; print(m.call(m.connect(('127.0.0.1', m.PORT)), m.HANDSHAKE, "
             "m.GETSPEC, bytes(4) + m.opaque(b'gluster/nfs') + m.opaque(b'')))")
    volfile = server.run([sys.executable, "-Bc", fetch],
                         env={"PYTHONPATH": os.path.abspath(os.path.dirname(harness.__file__))})
    return re.search(r"handle-key ([-\w]+)", volfile.text)[1]


def local_mount(pool, volume, server):
    """Only its own glusterd gives a mount the password."""
    mount = cluster.Mount(pool, volume, "ours", server, ["--no-root-squash=yes"])
    mount.argv = [word for word in mount.argv
                  if not word.startswith("--volfile-server=") or word.endswith(server.name)]
    return mount.mount().dir


def mount_keeps_its_login_while_its_glusterd_is_down(test, pool):
    s1, s2, _ = pool.servers
    pool.create("kept", "replica 3", {"auth.allow": "192.0.2.1"})
    mount = pool.mount("kept", on=s1)
    s1.glusterd.stop()
    s2.gluster("volume", "set", "kept", "network.ping-timeout", "41")
    log = pathlib.Path(mount.log)
    test.await_true(lambda: "ping-timeout becomes 41" in log.read_text(),
                    "the mount has the volfile of another server")
    test.equal(harness.errno_of(os.mkdir, mount.dir + "/d"), 0, "it can still write")
    test.check("settings have changed" not in log.read_text(), "on the same connections")
    mount.umount()
    s1.start()
    pools.await_whole(pool.servers)
    s1.gluster("volume", "stop", "kept")
    s1.gluster("volume", "delete", "kept")


def detached_server_becomes_an_ordinary_client(test, pool):
    s1, s2, s3 = pool.servers
    closed = pool.create("closed", "replica 3", {
        "auth.allow": "192.0.2.1", "server.dynamic-auth": "off", "nfs.disable": "off",
        "network.ping-timeout": "2"}, pool.new_bricks(3, [s1, s2]))
    squashed = pool.create("squashed", options={"server.root-squash": "on"})
    os.chmod(squashed.bricks[0].dir, 0o777)
    own, leaving, guest = (local_mount(pool, name, server) for name, server in (
        ("closed", s2), ("closed", s3), ("squashed", s3)))
    os.mkdir(leaving + "/before")
    os.mkdir(guest + "/before")
    old, key = password(s1, "closed"), handle_key(s1)
    worker = acting.Worker(own + "/held")
    fcntl.lockf(worker.file, fcntl.LOCK_EX)
    worker.start()

    s1.gluster("peer", "detach", "s3")
    worker.ends = True
    worker.join()
    os.fsync(worker.file)
    with open(local_mount(pool, "closed", s1) + "/held", "rb") as other:
        test.check(harness.errno_of(fcntl.lockf, other, fcntl.LOCK_SH | fcntl.LOCK_NB),
                   "a member's mount keeps its lock")
    worker.end(test)
    test.check(old != password(s1, "closed") == password(s2, "closed"), "the password is new")
    test.equal(handle_key(s1), key, "the key of NFS handles")
    test.equal(test.run(["grep", "-rlF", "-e", old, "-e", password(s1, "closed"), s3.work],
                        ok=None).text, "", "files of s3 with a password")
    os.mkdir(guest + "/after")
    test.equal([os.stat(f"{squashed.bricks[0].dir}/{name}").st_uid for name in ("before", "after")],
               [0, NOBODY], "root of s3 is squashed from then on")
    test.check(harness.errno_of(os.mkdir, leaving + "/after"), "auth.allow applies to its mount")
    test.check(not any(os.path.exists(brick.dir + "/after") for brick in closed.bricks),
               "nothing reached a brick")
    test.equal(s2.gluster("volume", "heal", "closed", "info").count("Status: Connected"), 3,
               "bricks that the heal daemon reaches")
    s3.kill()
    for name in "closed", "squashed":
        s1.gluster("volume", "stop", name)


def renewal_continues_after_a_crash(test, pool):
    s1, s2, s3 = pool.servers
    pool.create("v", bricks=pool.new_bricks(1, [s1]))
    s1.gluster("volume", "delete", "closed")
    old = password(s1, "v")
    pools.write_script(s1.dir + "/detach", f"""
        {cluster.program("ours", "gluster")} --mode=script peer detach s2 >/dev/null 2>&1 &""")
    s1.run([s1.dir + "/detach"])
    test.await_true(lambda: "mortar-handle-key=" in info(s1, "v"), "the detach is committed",
                    pools.LIMIT_S)
    s1.glusterd.kill9()
    s1.start()
    test.await_true(lambda: "mortar-login=" not in info(s1, "v"), "the renewal ends")
    test.check(password(s1, "v") != old, "the password is new")


def member_that_was_down_rejects_the_old_password(test, pool):
    s1, leaving, absent = pool[0], pool.add_server(), pool.add_server()
    for server in leaving, absent, pool.add_server():
        pool.probe(server)
    brick, = pool.create("away", options={"auth.allow": "192.0.2.1"},
                         bricks=pool.new_bricks(1, [absent])).bricks
    mount, old = local_mount(pool, "away", leaving), password(s1, "away")
    os.mkdir(mount + "/before")
    test.equal(s1.gluster("volume", "set", "away", "auth.reject", "192.0.2.2"),
               "volume set: success\n", "the reply while all are reached")
    absent.kill()
    for command in ("volume set away auth.reject 192.0.2.3", "volume reset away auth.reject",
                    "peer detach " + leaving.name):
        test.equal(re.findall(r"Warning: (\S+) was not reached", s1.gluster(*command.split())),
                   [absent.name], "servers named by " + command)

    members = [server.glusterd for server in pool.servers
               if server.glusterd.is_running() and server not in (absent, leaving)]
    for member in members:  # their replies are late
        member.signal(signal.SIGSTOP)
    absent.start()
    for member in members:
        member.signal(signal.SIGCONT)
    test.await_true(lambda: absent.pids(brick.dir), "its brick starts")
    test.check(old != password(absent, "away") == password(s1, "away"), "with the new password")
    test.check(harness.errno_of(os.mkdir, mount + "/after"), "the detached server is refused")
    os.mkdir(local_mount(pool, "away", s1) + "/member")
    test.check(os.path.exists(brick.dir + "/member"), "a member's mount works")
    test.check(harness.errno_of(os.mkdir, mount + "/later"), "and the other still does not")
    leaving.kill()


def main(test):
    pools.run_steps(test, cluster.Cluster(test, servers=3), [
        mount_keeps_its_login_while_its_glusterd_is_down,
        detached_server_becomes_an_ordinary_client, renewal_continues_after_a_crash,
        member_that_was_down_rejects_the_old_password])


if __name__ == "__main__":
    harness.main(main, __doc__)
