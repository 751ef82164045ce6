#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What an SSH key or an account of a session can reach on the secondary."""
import errno
import glob
import os
import pathlib
import shutil
import socket
import struct

from pairs import Pair, two_sites
import clinic as clinics
import cluster
import harness


def volfile_for(server, uid, volume):
    """What the broker's socket gives that user for a GETSPEC."""
    key = b"mortar:" + volume.encode()
    call = struct.pack(">11I", 1, 0, 2, 14398633, 2, 2, 0, 0, 0, 0, 0)
    call += struct.pack(">I", len(key)) + key + bytes(-len(key) % 4) + bytes(4)
    with socket.socket(socket.AF_UNIX) as link:
        run_dir = os.open(server.run_dir, os.O_PATH)
        os.seteuid(uid)
        try:
            link.connect(f"/proc/self/fd/{run_dir}/glusterd.socket.broker")
        finally:
            os.seteuid(0)
            os.close(run_dir)
        link.sendall(struct.pack(">I", 1 << 31 | len(call)) + call)
        size = struct.unpack(">I", link.recv(4, socket.MSG_WAITALL))[0] & ~(1 << 31)
        return link.recv(size, socket.MSG_WAITALL)


def a_key_reaches_only_its_volume(test, clinic):
    pair = Pair(clinic, "k")
    pair.session.start()
    key = min(glob.glob(clinic.here.work + "/geo-replication/k_*/key-*"))
    ssh = ["ssh", "-oBatchMode=yes", "-oIdentitiesOnly=yes", "-i", key, "s4"]
    clinic.here.run(["sh", "-c", '"$@" </dev/null', "sh", *ssh, f"touch {pair.site.dir}/ran"],
                    ok=None)
    test.check(not os.path.exists(pair.site.dir + "/ran"), "it runs no other command")
    pair.check("the session goes on")
    clinic.create("other", "distribute 1")
    other = pair.site.session("other", "k2")
    test.check("secondary of another volume" in other.attempt("create", "push-pem").text, "taken")
    other.command("create", "force")
    other.command("start")
    other.await_status("Permission denied", "a session without authorization")
    other.command("stop")
    pair.check("nothing was deleted")
    result = other.attempt("delete")
    test.check(result.status == 0 and "gsyncd revoke k2" in result.text, result.text)
    authorized = pathlib.Path(pair.site.home(pair.site.server), ".ssh/authorized_keys")
    test.equal(authorized.read_text("ascii").count("agent k2 "), 1, "another's key stays")
    shutil.copy(key, pair.site.dir + "/stolen")
    before = [line for line in authorized.read_text("ascii").splitlines() if " k2 " not in line]
    pair.end()
    test.equal(authorized.read_text("ascii").splitlines(), before, "delete removes only its own")
    result = clinic.here.run([*ssh[:-2], pair.site.dir + "/stolen", "s4"], ok=None, input=b"")
    test.check("Permission denied" in result.text, result.text)


def an_account_reaches_only_its_volumes(test, clinic):
    site, there = clinic.site, clinic.site.server
    authorized = pathlib.Path(site.add_account("geo", 4321))
    site.add_account("guest", 4322)
    pair = Pair(clinic, "u", ("distribute 1", "replica 3"))
    site.create("closed")
    pair.session = site.session("u", "u2", "geo")
    pair.refused("create push-pem", "mountbroker-geo-replication.USER")
    there.glusterd.stop()
    there.start(args=["--xlator-option=management.mountbroker-geo-replication.geo=closed2,u2"])
    for session in site.session("u", "closed", "geo"), site.session("u", "u2", "guest"):
        result = session.attempt("create", "push-pem", "force")
        test.check(result.status == 1 and "lets this account use" in result.text, result.text)
    as_geo = ["setpriv", "--reuid=4321", "--regid=4321", "--clear-groups", "/run/gluster-cli",
              "--glusterd-sock=/run/glusterd.socket.broker", "--mode=script"]
    shutil.copy(cluster.program("ours", "gluster"), there.run_dir + "/gluster-cli")
    for words, text in [("volume stop u2", "unknown command"),
                        ("volume geo-replication u2 promote", "lets this account use")]:
        result = there.run(as_geo + words.split(), ok=None)
        test.check(result.status != 0 and text in result.text, result.text)
    test.check(b"option password" in volfile_for(there, 4321, "u2"), "the login of its volume")
    for uid, volume in (4321, "closed"), (4322, "u2"):
        test.equal(struct.unpack(">iI8x", volfile_for(there, uid, volume)[24:]),
                   (-1, errno.EACCES), f"user {uid} and volume {volume}")
    test.check("u & geo@s4::u2" in pair.session.command("create", "push-pem"), "create")
    pair.session.command("start")
    pair.change()
    pair.check("owners, devices and trusted xattrs arrive")
    pair.session.await_status(" geo +geo@s4::u2 ", "the status names the account")
    test.equal({os.stat(f"/proc/{pid}").st_uid for pid in there.pids("agent")}, {4321}, "agent")
    test.check("Delete it" in site.session("u", "u2").attempt("create", "force").text, "as root")
    pair.end()
    test.check("agent" not in authorized.read_text("ascii"), "its keys are removed")


def story(test):
    two_sites(test).run_cases([
        a_key_reaches_only_its_volume, an_account_reaches_only_its_volumes])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
