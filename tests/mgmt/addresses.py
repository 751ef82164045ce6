#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks, daemons and mounts work when glusterd listens on IPv6 only, or on 127.1.1.1."""
import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

# As on Ubuntu, localhost has no IPv6 address. The server has one of each family.
HOSTS = "127.0.0.1 localhost\n::1 ip6-localhost\nfd00::1 s1\n{} s1\n"


def everything_works(test, pool, name, host, option):
    server = pool[0]

    def eventually(words, is_true, what):
        test.await_true(lambda: is_true(server.try_gluster("volume", *words).text), what)

    server.kill()
    server.start(args=["--xlator-option=management." + option])
    bricks = [f"{host}:{brick.dir}" for brick in pool.new_bricks(4)]
    server.gluster("volume", "create", name, "replica", "2", *bricks, "force")
    server.gluster("volume", "set", name, "auth.allow", "192.0.2.1")    # needs the password
    server.gluster("volume", "set", name, "nfs.disable", "off")
    server.gluster("volume", "start", name)
    eventually(["status", name], lambda text: len(re.findall(r" Y +\d", text)) == 6,
               "four bricks, the heal daemon and the NFS server run")
    eventually(["heal", name, "info"], lambda text: text.count("Status: Connected") == 4,
               "the heal daemon reaches the bricks")
    mount = cluster.Mount(pool, name, "ours", server, ())
    mount.argv = [word.replace("=s1", "=" + host) for word in mount.argv]
    pathlib.Path(mount.mount().dir, "f").write_text("data")
    server.gluster("volume", "rebalance", name, "start")
    eventually(["rebalance", name, "status"], lambda text: "completed" in text, "it rebalances")
    mount.umount()
    server.gluster("volume", "stop", name)


def story(test):
    pool = cluster.Cluster(test, servers=1)
    pool[0].run(["ip", "address", "add", "fd00::1/64", "dev", "eth0", "nodad"])
    harness.write_text(pool.dir + "/hosts", HOSTS.format(pool[0].address))
    for name, host, option in (("six", "s1", "transport.address-family=inet6"),
                               ("bound", "127.1.1.1", "transport.socket.bind-address=127.1.1.1")):
        with test.step(option, limit=600):
            everything_works(test, pool, name, host, option)


harness.main(story, __doc__)
