#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Geo-replication between two pools, over a real sshd."""
import concurrent.futures
import contextlib
import errno
import glob
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import socket
import struct
import sys
import time

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "journal")]
import backup
import backups
import clinic as clinics
import cluster
import harness
import sites
import trees

MOUNTING = [*backups.UNCACHED, "--acl"]
UNCACHED = {f"performance.{name}": "off" for name in ("stat-prefetch", "quick-read", "io-cache")}


class Pair:
    def __init__(self, clinic, name, types=("distribute 1", "distribute 1"), options=None,
                 bricks=None):
        self.test, self.clinic, self.site, self.name = clinic.test, clinic, clinic.site, name
        self.random = random.Random(self.test.seed)
        options = {**UNCACHED, **(options or {})}
        self.bricks = clinic.create(name, types[0], options, bricks).bricks
        self.far_bricks = self.site.create(name + "2", types[1], options)
        self.mounts = clinic.pool.mount(name, args=MOUNTING), self.site.mount(name + "2", MOUNTING)
        self.near, self.far = (mount.dir for mount in self.mounts)
        self.session = self.site.session(name, name + "2")
        self.mark = self.far_bricks[0].dir, "trusted.glusterfs.geo-mark"
        trees.fill_named(self.near, "tree", self.random, 20, with_acls=True)

    def remount(self):
        """Adds mounts that have seen only the present bricks."""
        self.mounts += (self.clinic.pool.mount(self.name, args=MOUNTING),
                        self.site.mount(self.name + "2", MOUNTING))
        self.near, self.far = (mount.dir for mount in self.mounts[-2:])

    def change(self):
        trees.change(self.near + "/tree", self.random, 4)
        backups.shuffle(self.near, self.random, 6)

    def differences(self):
        return trees.differences(*(trees.snapshot(root) for root in (self.far, self.near)))

    def check(self, what):
        self.session.checkpoint()
        self.test.equal(self.differences(), [], what)

    def refused(self, words, text, status=1):
        result = self.session.attempt(*words.split())
        self.test.check(result.status == status and text in result.text, f"{words}: {result.text}")

    def end(self):
        self.session.command("stop")
        self.session.command("delete")
        self.clinic.delete(self.name, *self.mounts)
        self.site.server.gluster("volume", "stop", self.name + "2")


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
        text = link.recv(size, socket.MSG_WAITALL).decode("latin-1")
    server.test.require("protocol/client" in text, "a volfile")
    return text


def metrics(server):
    with contextlib.closing(http.client.HTTPConnection(server.address, 9713)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()


def commands_say_what_is_wrong(test, clinic):
    pair = Pair(clinic, "c")
    session, here = pair.session, clinic.here
    result = here.try_gluster("volume", "geo-replication", "status")
    test.equal((result.status, result.text), (1, "No active geo-replication sessions\n"
                                              "geo-replication command failed\n"), "no sessions")
    here.gluster("system::", "execute", "gsec_create")
    for secondary, text in [("s4::none", "does not exist"), ("-x::c2", "Invalid secondary"),
                            ("s4::c2;x", "Invalid secondary"), ("-o@s4::c2", "Invalid secondary")]:
        result = sites.Session(here, "c", secondary).attempt("create", "push-pem")
        test.check(result.status == 1 and text in result.text, result.text)
    pair.refused("start", "does not exist")
    harness.write_text(pair.far + "/theirs", "x")
    pair.refused("create push-pem", "Volume c2 is not empty")
    os.unlink(pair.far + "/theirs")
    test.equal(session.command("create", "push-pem"),
               "Creating geo-replication session between c & s4::c2 has been successful\n",
               "create")
    pair.refused("create push-pem", "is already created")
    pair.refused("resume", "is not Paused", 254)
    pair.refused("config nonsense 1", "Invalid option")
    for words, text in [("ssh-port 0", "config-set failed"), ("ssh-port 99999", "from 1 to 65535"),
                        ("ignore-deletes maybe", "true or false"), ("checkpoint soon", "`now`")]:
        pair.refused("config " + words, text, 3)
    session.await_status("Created", "before the start")
    session.command("start")
    pair.refused("start", "already started")
    pair.refused("delete", "is still active")
    for words, text in [("stop c", "sessions are active"),
                        ("set c changelog.changelog off", "cannot be disabled")]:
        test.check(text in here.try_gluster("volume", *words.split()).text, words)
    pair.check("the first sync")
    test.equal(harness.errno_of(os.mkdir, pair.far + "/d"), errno.EROFS, "the secondary")
    test.check("<status>Active</status>" in session.command("status", "--xml"), "XML")
    session.command("pause")
    pair.refused("pause", "already Paused", 254)
    session.command("config", "ignore-deletes", "true")
    test.equal(session.command("config", "ignore_deletes"), "true\n", "a setting")
    shutil.rmtree(pair.near + "/tree")
    session.command("resume")
    session.checkpoint()
    test.check(len(trees.walk(pair.far)) > 10, "deleted files are kept")
    pair.end()
    test.equal(glob.glob(here.work + "/geo-replication/c_s4_c2/key-*"), [], "the keys are removed")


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
    for volume, has_login in ("u2", True), ("closed", False):
        test.equal("option password" in volfile_for(there, 4321, volume), has_login, volume)
    test.check("option password" not in volfile_for(there, 4322, "u2"), "another account")
    test.check("u & geo@s4::u2" in pair.session.command("create", "push-pem"), "create")
    pair.session.command("start")
    pair.change()
    pair.check("owners, devices and trusted xattrs arrive")
    pair.session.await_status(" geo +geo@s4::u2 ", "the status names the account")
    test.equal({os.stat(f"/proc/{pid}").st_uid for pid in there.pids("agent")}, {4321}, "agent")
    test.check("Delete it" in site.session("u", "u2").attempt("create", "force").text, "as root")
    pair.end()
    test.check("agent" not in authorized.read_text("ascii"), "its keys are removed")


def the_secondary_follows(test, clinic):
    pair = Pair(clinic, "f", ("2 x replica 3 arbiter 1", "distribute 2"), backups.SHARDED)
    pair.session.start()
    for turn in range(test.number(2, 8)):
        pair.change()
        with open(pair.near + "/image", "r+b" if turn else "wb") as image:
            image.truncate(pair.random.randrange(10 << 20))
            image.seek(pair.random.randrange(10 << 20))
            image.write(pair.random.randbytes(pair.random.randrange(3 << 20)))
        pair.check(f"turn {turn}")
    pair.end()


def outages_delete_nothing(test, clinic):
    pair = Pair(clinic, "o", ("distribute 2", "distribute 1"))
    pair.session.start()
    pair.check("at first")
    before = trees.walk(pair.far)
    clinics.unplug_disk(pair.bricks[1])
    finding = clinic.see("GEOREP_FAULTY", "critical")
    pair.session.command("stop")
    pair.session.command("delete", "reset-sync-time")
    pair.session.start()
    pair.session.await_status("Faulty", "a comparison without a brick")
    test.equal(trees.walk(pair.far), before, "the secondary keeps the missing brick's files")
    clinics.plug_disk(pair.bricks[1])
    clinic.here.gluster("volume", "start", "o", "force")
    clinic.await_gone(finding)
    pair.change()
    for server in clinic.pool.servers:
        cluster.kill(server.pids("gsyncd/o"))
    pair.far_bricks[0].kill()
    pair.change()
    pair.check("after the workers and the secondary's brick were killed")

    before = trees.walk(pair.far)
    replace_disk(clinic.here, "o", pair.bricks[1])
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    test.equal(trees.walk(pair.far), before, "the secondary keeps a lost brick's files")
    clinic.cure(finding)
    pair.session.checkpoint()
    test.equal(len(trees.walk(pair.far)), len(trees.walk(pair.near)), "until they are released")
    pair.end()


def replace_disk(server, volume, brick):
    server.gluster("volume", "reset-brick", volume, brick.name, "start")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    server.gluster("volume", "reset-brick", volume, brick.name, brick.name, "commit", "force")


def a_secondary_may_have_replicas(test, clinic):
    pair = Pair(clinic, "p", ("distribute 1", "replica 3"), backups.SHARDED)
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(9 << 20))
    pair.session.start()
    pair.check("at first")
    os.unlink(pair.near + "/image")
    blocks = pair.far_bricks[1].dir + "/.shard/*.[0-9]"
    test.await_true(lambda: not glob.glob(blocks), "a deleted file's blocks go")
    pair.far_bricks[0].kill()
    pair.change()
    pair.check("without a replica")
    pair.end()


def a_stale_replica_alone_changes_nothing(test, clinic):
    pair = Pair(clinic, "q", ("replica 2", "distribute 1"))
    clinic.here.gluster("volume", "set", "q", "cluster.quorum-type", "none")
    clinic.here.gluster("volume", "set", "q", "cluster.self-heal-daemon", "off")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    harness.write_text(pair.near + "/file", "old")
    clinics.unplug_disk(pair.bricks[0])
    harness.write_text(pair.near + "/file", "newer")
    clinics.unplug_disk(pair.bricks[1])
    clinics.plug_disk(pair.bricks[0])
    clinic.here.try_gluster("volume", "start", "q", "force")
    pair.session.command("start")
    pair.session.await_status("(?s)Faulty.*cannot read the journal", "with the stale replica")
    test.check(not os.path.exists(pair.far + "/file"), "nothing is copied from it")
    clinics.plug_disk(pair.bricks[1])
    clinic.here.gluster("volume", "start", "q", "force")
    pair.session.checkpoint()
    test.equal(pathlib.Path(pair.far, "file").read_text("ascii"), "newer", "with both")
    pair.end()


def a_round_does_not_go_on_with_a_stale_replica(test, clinic):
    pair = Pair(clinic, "lone", ("replica 2", "distribute 1"))
    (stale, current), far = pair.bricks, pathlib.Path(pair.far_bricks[0].dir)
    ledger = pathlib.Path(pair.near, "ledger")

    def reaches_stale_brick():
        with ledger.open("r+b") as file:
            file.write(b"M")
        return pathlib.Path(stale.dir, "ledger").read_bytes() == b"Mhort"

    clinic.here.gluster("volume", "set", "lone", "cluster.self-heal-daemon", "off")
    ledger.write_text("short", "ascii")
    pair.session.start().checkpoint()
    clinics.unplug_disk(stale)
    ledger.write_text("much longer", "ascii")
    clinics.plug_disk(stale)
    clinic.here.gluster("volume", "start", "lone", "force")
    pair.session.checkpoint()
    pair.session.command("config", "bandwidth-limit", "512")
    pair.session.command("pause")
    pathlib.Path(pair.near, "large").write_bytes(test.random.randbytes(4 << 20))
    test.await_true(reaches_stale_brick, "both bricks take a write")
    pair.session.command("resume")
    test.await_true(lambda: (far / "large").exists() and (far / "large").stat().st_blocks,
                    "the copy begins")
    clinics.unplug_disk(current)
    pair.session.await_status("(?s)Faulty.*cannot read the journal", "with the stale replica")
    test.equal((far / "ledger").read_text("ascii").lower(), "much longer", "the secondary's copy")
    clinics.plug_disk(current)
    clinic.here.gluster("volume", "start", "lone", "force")
    pair.check("with both")
    pair.end()


def a_secondary_of_two_replicas_needs_both(test, clinic):
    """Either brick alone could be stale, or take changes that the other contradicts."""
    pair = Pair(clinic, "both", ("distribute 1", "replica 2"))
    pair.session.start().checkpoint()
    for absent, present in pair.far_bricks, pair.far_bricks[::-1]:
        clinics.unplug_disk(absent)
        name = "/without-" + os.path.basename(absent.dir)
        harness.write_text(pair.near + name, "text")
        pair.session.await_status("Faulty", "with one brick")
        test.check(not os.path.exists(present.dir + name), "it takes no change")
        clinics.plug_disk(absent)
        pair.site.server.gluster("volume", "start", "both2", "force")
        pair.session.checkpoint()
    pair.remount()
    pair.check("with both")
    pair.end()


def a_restored_primary_is_followed(_test, clinic):
    pair = Pair(clinic, "g")
    path = pathlib.Path(pair.near, "file")
    path.write_text("before", "ascii")
    pair.session.start()
    pair.check("at first")
    times = bytearray(os.getxattr(pair.bricks[0].dir + "/file", "trusted.glusterfs.mdata"))
    struct.pack_into(">Q", times, 9, int(time.time()) - 3600)  # its ctime in the snapshot
    os.setxattr(pair.bricks[0].dir + "/file", "trusted.glusterfs.mdata", times)
    clinic.here.gluster("snapshot", "create", "older", "g", "no-timestamp", "force")
    stat = path.stat()
    path.write_text("after!", "ascii")
    os.setxattr(path, "user.later", b"x")
    os.utime(path, ns=(stat.st_atime_ns, stat.st_mtime_ns))
    pair.check("after the snapshot")
    pair.session.command("stop")
    for words in "volume stop g", "snapshot restore older", "volume start g":
        clinic.here.gluster(*words.split())
    pair.session.command("start")
    pair.remount()
    pair.check("after the restore")
    pair.end()


def hide_write(pair, name, lose):
    """As a crash leaves it: the data has changed, and the times are those of an hour ago."""
    path = pathlib.Path(pair.near, name)
    path.write_bytes(pair.random.randbytes(5 << 20))
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    pair.test.await_true(lambda: not pair.site.server.pids("agent"), "it ends")
    stored = f"{pair.bricks[0].dir}/{name}", "trusted.glusterfs.mdata"
    times, mark = bytearray(os.getxattr(*stored)), bytearray(os.getxattr(*pair.mark))
    struct.pack_into(">Q", times, 9, int(time.time()) - 3600)
    struct.pack_into(">Q", mark, 64, int(time.time()) + 599)  # the session is older than the margin
    os.setxattr(*pair.mark, mark)
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), b"hidden", 9 << 19)
    pair.clinic.here.gluster("volume", "stop", pair.name)
    os.setxattr(*stored, times)
    lose(pair)
    pair.clinic.here.gluster("volume", "start", pair.name)
    pair.session.command("start")
    pair.remount()
    pair.check("afterwards")
    pair.end()


def writes_that_times_hide_arrive(_test, clinic):
    hide_write(Pair(clinic, "y"), "file",
               lambda pair: shutil.rmtree(pair.bricks[0].dir + "/.glusterfs/mortar"))
    hide_write(Pair(clinic, "z", options=backups.SHARDED), "image", lose_positions)


def a_full_secondary_keeps_whole_files(test, clinic):
    pair = Pair(clinic, "e")
    there, brick = pair.site.server, pair.far_bricks[0]
    there.gluster("volume", "reset-brick", "e2", brick.name, "start")
    there.run(["mount", "-t", "tmpfs", "-o", "size=16M", "none", brick.dir])
    there.gluster("volume", "reset-brick", "e2", brick.name, brick.name, "commit", "force")
    pair.remount()
    harness.write_text(pair.near + "/file", "whole")
    pair.session.start()
    pair.check("at first")
    pathlib.Path(pair.near, "new").write_bytes(pair.random.randbytes(20 << 20))
    pair.session.await_status("No space left", "the new file does not fit")
    os.rename(pair.near + "/new", pair.near + "/file")
    pair.session.await_status("/file: No space left", "nor under its final name")
    test.equal(pathlib.Path(pair.far, "file").read_bytes(), b"whole", "the old one stays")
    there.run(["mount", "-o", "remount,size=64M", brick.dir])
    pair.check("with room")
    with open(pair.near + "/image", "wb", buffering=0) as image:
        os.pwrite(image.fileno(), data := pair.random.randbytes(24 << 20), 100 << 20)
        pair.session.checkpoint()
        pair.session.command("pause")
        test.run(["fallocate", "--punch-hole", "--offset=100M", "--length=23M", image.name])
        image.write(data)
    pair.session.command("resume")
    pair.check("when a later hole makes the room")
    pair.session.command("pause")
    os.truncate(pair.near + "/image", 0)
    with open(pair.near + "/image", "r+b") as image:
        os.pwrite(image.fileno(), data, 50 << 20)
    pair.session.command("resume")
    pair.session.checkpoint()
    pair.session.command("pause")
    pathlib.Path(pair.near, "image").write_bytes(data)
    pair.session.command("resume")
    pair.check("when a cut makes it")
    used = int(there.run(["df", "--output=iused", brick.dir]).text.split()[-1])
    there.run(["mount", "-o", f"remount,nr_inodes={used + 9}", brick.dir])
    for number in range(60):
        os.makedirs(f"{pair.near}/d{number}/below")
    os.unlink(pair.near + "/image")
    pair.session.await_status("No space left", "directories that do not fit are listed")
    there.run(["mount", "-o", "remount,nr_inodes=99999", brick.dir])
    pair.check("with inodes")
    pair.end()


def what_heal_has_parked_is_not_copied(test, clinic):
    pair = Pair(clinic, "a")
    os.mkdir(pair.near + "/dir")
    for name in "dir/below", "moved":
        harness.write_text(f"{pair.near}/{name}", name)
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    os.mkdir(pair.near + "/parking")
    harness.write_text(pair.near + "/parking/file", "x")
    for name in "dir", "moved":
        gfid = os.getxattr(f"{pair.near}/{name}", "glusterfs.gfid.string").rstrip(b"\0").decode()
        os.rename(f"{pair.near}/{name}", f"{pair.near}/parking/{gfid}")
    clinic.here.gluster("volume", "stop", "a")
    brick = pathlib.Path(pair.bricks[0].dir)
    handle, = (link for link in brick.glob(".glusterfs/??/??/*")
               if link.is_symlink() and link.readlink().name == "parking")
    target = handle.readlink().with_name(f".glusterfs-anonymous-inode-{handle.name}")
    (brick / "parking").rename(brick / target.name)
    handle.unlink()
    handle.symlink_to(target)
    clinic.here.gluster("volume", "start", "a")
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), [".gsyncd-staging", "tree"], "the secondary's names")
    kept = pathlib.Path(pair.far, ".gsyncd-staging").rglob("*")
    test.equal(sorted(path.read_text("ascii") for path in kept if path.is_file()),
               ["dir/below", "moved"], "what it had is set aside too")
    pair.end()


def reserved_names_are_listed(test, clinic):
    pair = Pair(clinic, "n")
    os.makedirs(pair.near + "/.shard/dir")
    for name in "file", "dir/below":
        harness.write_text(f"{pair.near}/.shard/{name}", "x")
    pair.session.start()
    pair.session.await_status(r"Not copied: .*/\.shard: ", "in a comparison")
    os.mkdir(pair.near + "/.gsyncd-staging")
    pair.session.await_status(r"Not copied: .*/\.gsyncd-staging: ", "from the journal")
    backup.glusterfind(clinic.here, "query", "n", pair.site.dir + "/list", "--full")
    listed = pathlib.Path(pair.site.dir, "list").read_text("latin-1")
    test.check(re.search(r"\.shard(/|%2F)file", listed), "glusterfind lists it")
    os.rename(pair.near + "/.shard/dir", pair.near + "/dir")
    test.await_true(lambda: os.path.exists(pair.far + "/dir/below"), "moved out")
    for name in "shard", "gsyncd-staging":
        os.rename(f"{pair.near}/.{name}", f"{pair.near}/{name}")
    pair.check("under other names")
    pair.end()


def a_name_like_that_of_heal_is_copied(test, clinic):
    pair = Pair(clinic, "pk")
    name = ".glusterfs-anonymous-inode-notes"
    harness.write_text(f"{pair.near}/{name}", "x")
    pair.session.start()
    pair.check("the sites")
    test.check(name in os.listdir(pair.far), "it is listed on the secondary")
    pair.end()


def a_sparse_file_is_truncated_while_it_is_copied(test, clinic):
    def rewrite(fd):
        for _ in range(test.number(300, 3000)):
            os.ftruncate(fd, 0)
            for number in range(20, 0, -1):
                os.pwrite(fd, b"x" * 4096, number << 18)
            time.sleep(test.random.random() / 250)
        os.close(fd)

    pair = Pair(clinic, "sp")
    pair.session.start()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(rewrite, [os.open(f"{pair.near}/sparse{number}", os.O_CREAT | os.O_RDWR)
                                   for number in range(4)]))
    pair.check("afterwards")
    pair.end()


def a_short_mark_is_read(test, clinic):
    pair = Pair(clinic, "i")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    test.await_true(lambda: not pair.site.server.pids("agent"), "the agent ends")
    before = os.getxattr(*pair.mark)
    os.setxattr(*pair.mark, before[:88])
    pair.change()
    pair.session.command("start")
    pair.check("afterwards")
    after = os.getxattr(*pair.mark)
    test.equal((len(after), after[32:56]), (112, before[32:56]), "the same lineage and grant")
    test.check(after[56:64] > before[56:64], "the sequence goes on")
    pair.end()


def either_side_may_be_dispersed(test, clinic):
    pair = Pair(clinic, "x", ("disperse 3 redundancy 1", "disperse 6 redundancy 2"))
    image = pathlib.Path(pair.near, "image")
    image.write_bytes(pair.random.randbytes(9 << 20))
    pair.session.start()
    pair.check("at first")
    before = pair.site.received()
    with image.open("r+b") as file:
        for offset in 0, 1023, 5 << 20, (9 << 20) - 3:
            os.pwrite(file.fileno(), b"changed", offset)
    pair.session.checkpoint()
    test.check(pair.site.received() - before < 128 << 10, "only the changed ranges are sent")
    for size in (3 << 20) + 1, 4 << 20:
        os.truncate(image, size)
    pair.change()
    pair.check("after changes")
    for brick in pair.bricks[0], pair.far_bricks[1]:
        clinics.unplug_disk(brick)
    pair.change()
    pair.check("without a brick on either side")
    pair.end()


def new_directories_leave_nothing_to_heal(test, clinic):
    for name, layout in ("nd", "disperse 6 redundancy 2"), ("nr", "replica 3"):
        pair = Pair(clinic, name, ("distribute 1", layout))
        there = pair.site.server
        there.gluster("volume", "heal", name + "2", "disable")
        pair.session.start().checkpoint()
        pair.session.command("pause")
        for top, middle, leaf in itertools.product(range(20), range(4), range(3)):
            os.makedirs(f"{pair.near}/d{top}/{middle}/{leaf}")
        pair.session.command("resume")
        pair.session.checkpoint()
        marks = test.run(["getfattr", "-R", "-d", "-e", "hex", "-m", "dirty|-client-",
                          *(brick.dir for brick in pair.far_bricks)], ok=None).text
        test.require("dirty=" in marks, "the bricks have marks")
        test.equal(re.findall(r"client-\d+=0x0*[1-9].*|ec.dirty=0x.{10}[1-9].*", marks)[:3], [],
                   "marks of stale bricks")
        pair.end()


def a_restored_secondary_catches_up(_test, clinic):
    pair = Pair(clinic, "s")
    there = pair.site.server
    pair.session.start()
    pair.check("at first")
    there.gluster("snapshot", "create", "earlier", "s2", "no-timestamp", "force")
    harness.write_text(pair.near + "/later", "x")
    pair.check("after the snapshot")
    for words in "volume stop s2", "snapshot restore earlier", "volume start s2":
        there.gluster(*words.split())
    pair.remount()
    pair.check("after the restore")
    pair.end()


def a_secondary_gets_lost_files_again(_test, clinic):
    pair = Pair(clinic, "l", ("distribute 1", "distribute 3"), backups.SHARDED)
    there = pair.site.server
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(24 << 20))
    pair.session.start()
    pair.check("at first")
    there.gluster("volume", "set", "l2", "features.shard-lost-blocks", "on")
    replace_disk(there, "l2", pair.far_bricks[0])
    there.gluster("volume", "reset", "l2", "features.shard-lost-blocks", "force")
    pair.remount()
    pair.check("after reset-brick")
    pair.end()

    pair = Pair(clinic, "m", ("distribute 1", "distribute 3"))
    pair.session.start()
    pair.check("at first")
    replace_disk(there, "m2", pair.far_bricks[0])
    pair.remount()
    pair.check("after reset-brick, without shards")
    clinics.unplug_disk(pair.far_bricks[1])
    os.makedirs(pair.far_bricks[1].dir, exist_ok=True)
    there.gluster("volume", "start", "m2", "force")
    pair.remount()
    pair.check("after a forced start with an empty disk")
    there.gluster("volume", "remove-brick", "m2", pair.far_bricks[2].name, "force")
    pair.remount()
    pair.check("without a brick")
    pair.end()


def wrap_journal(pair, brick):
    """The brick's journal loses its beginning."""
    for turn in range(40):
        harness.write_text(f"{pair.near}/{turn:0240}", "")
    names = [f"{pair.near}/{name}" for name in os.listdir(brick.dir) if len(name) == 240]
    for turn in range(3000):
        os.rename(names[turn % 2], names[1 - turn % 2])
    for path in glob.glob(pair.near + "/000*"):
        os.unlink(path)


def lose_positions(pair):
    for server in pair.clinic.pool.servers:
        for path in glob.glob(f"{server.work}/geo-replication/{pair.name}_*/state-*"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)


def start_empty_by_force(pair, brick):
    clinics.unplug_disk(brick)
    os.makedirs(brick.dir, exist_ok=True)
    pair.clinic.here.gluster("volume", "start", pair.name, "force")
    pair.remount()
    wrap_journal(pair, brick)


def reset_without_a_session(pair, brick):
    pair.session.command("delete")
    replace_disk(pair.clinic.here, pair.name, brick)
    pair.remount()
    wrap_journal(pair, brick)
    pair.session.command("create", "push-pem", "force")


def remove_on_the_brick(pair, brick):
    for path in glob.glob(brick.dir + "/f*"):
        os.unlink(path)
    lose_positions(pair)


def only_recorded_deletions_follow(test, clinic):
    pair = Pair(clinic, "v", ("distribute 2", "distribute 1"), {"changelog.max-size": "1MB"})
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    shutil.rmtree(pair.near + "/tree")
    lose_positions(pair)
    pair.session.command("start")
    pair.check("a comparison deletes what the journals have recorded")
    names = [f"f{number}" for number in range(30)]
    for lose in start_empty_by_force, reset_without_a_session, remove_on_the_brick:
        for name in names:
            harness.write_text(f"{pair.near}/new-{name}", name)
            os.rename(f"{pair.near}/new-{name}", f"{pair.near}/{name}")
        pair.check("before " + lose.__name__)
        pair.session.command("stop")
        lose(pair, pair.bricks[1])
        lost = sorted(set(names) - set(os.listdir(pair.near)))
        harness.write_text(f"{pair.near}/{lost[0]}", "another")
        pair.session.command("start")
        pair.session.checkpoint()
        finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
        for words in ["stop"], ["delete"], ["create", "push-pem", "force"], ["start"]:
            pair.session.command(*words)
        pair.session.checkpoint()
        test.equal(sorted(path.read_text("ascii") for path in pathlib.Path(pair.far).iterdir()),
                   sorted([*names, "another"]), "the secondary after " + lose.__name__)
        clinic.cure(finding)
        pair.session.checkpoint()
        test.equal(sorted(os.listdir(pair.far)), sorted(os.listdir(pair.near)), "after the release")
    pair.end()


def lost_files_stay_until_released(test, clinic):
    pair = Pair(clinic, "w", ("distribute 2", "distribute 1"), {"changelog.max-size": "1MB"})
    for number in range(40):
        harness.write_text(f"{pair.near}/f{number}", f"whole {number}")
    pair.session.start()
    pair.check("at first")
    before = sorted(os.listdir(pair.far))
    lost = [os.path.basename(path) for path in glob.glob(pair.bricks[1].dir + "/f*")]
    pair.session.command("stop")
    replace_disk(clinic.here, "w", pair.bricks[1])
    pair.remount()
    wrap_journal(pair, pair.bricks[1])
    harness.write_text(f"{pair.near}/{lost[0]}", "removed again")
    os.unlink(f"{pair.near}/{lost[0]}")
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), before, "the secondary keeps the lost files")
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    harness.write_text(f"{pair.near}/{lost[1]}", "who")
    os.mkdir(f"{pair.near}/{lost[2]}")
    harness.write_text(f"{pair.near}/{lost[3]}", "who")
    os.unlink(f"{pair.near}/{lost[3]}")
    pair.session.checkpoint()
    test.equal(pathlib.Path(pair.far, lost[1]).read_text("ascii"), "who", "a new file arrives")
    for name in lost[:4]:
        kept = [*pathlib.Path(pair.far).glob(name + ".held-*"), pathlib.Path(pair.far, name)][0]
        test.equal(kept.read_text("ascii"), "whole " + name[1:], "a name was used again")
    clinic.cure(finding)
    pair.session.checkpoint()
    test.equal(len(trees.walk(pair.far)), len(trees.walk(pair.near)), "after the release")
    pair.end()


def failures_are_retried(test, clinic):
    pair = Pair(clinic, "r")
    pair.session.start()
    pair.check("at first")
    pair.site.server.gluster("volume", "set", "r2", "storage.max-hardlinks", "5")
    harness.write_text(pair.near + "/linked", "x")
    for number in range(8):
        os.link(pair.near + "/linked", f"{pair.near}/link{number}")
    finding = clinic.see("GEOREP_FAILURES", "degraded")
    pair.session.await_status("Not copied: .*link", "they are listed")
    harness.write_text(pair.near + "/later", "x")
    test.await_true(lambda: os.path.exists(pair.far + "/later"), "others go on")
    clinic.here.glusterd.stop()
    clinic.here.start(args=["--metrics-port=0.0.0.0:9713"])
    labels = '{volume="r",secondary="s4::r2"}'
    for pattern in [f"georep_failures{labels} [1-9]", f"georep_synced_seconds{labels} [1-9]",
                    'journal_bytes{volume="r",.*} [1-9]']:
        test.await_true(lambda: re.search(pattern, metrics(clinic.here)), pattern)
    pair.site.server.gluster("volume", "set", "r2", "storage.max-hardlinks", "100")
    clinic.await_gone(finding)
    pair.check("afterwards")
    pair.end()


def failover_and_failback(test, clinic):
    pair = Pair(clinic, "d")
    there = pair.site.server
    pair.site.listen(clinic.here)
    back = sites.Session(there, "d2", "s1::d")
    harness.write_text(pair.near + "/deleted", "x")
    pair.session.start()
    pair.check("at first")
    test.check("Promote it first" in back.attempt("create", "push-pem", "force").text, "no loop")
    there.gluster("volume", "geo-replication", "d2", "promote")
    harness.write_text(pair.near + "/unsent", "x")
    trees.change(pair.far + "/tree", pair.random, 6)
    os.unlink(pair.far + "/deleted")
    promoted = trees.snapshot(pair.far)
    there.gluster("volume", "set", "d2", "features.read-only", "on")
    pair.session.await_status("is not a secondary of this volume", "the old session")
    test.equal(trees.differences(trees.snapshot(pair.far), promoted), [], "it changes nothing")
    there.gluster("volume", "set", "d2", "features.read-only", "off")
    pair.refused("create push-pem force", "is not empty")
    pair.session.command("stop")
    test.check("is not empty" in back.attempt("create", "push-pem").text, "failback needs force")
    back.start("force").checkpoint()
    test.equal(pathlib.Path(pair.near, "unsent").read_text("ascii"), "x", "it is kept")
    test.check("GEOREP_DELETES_HELD" in there.try_gluster("health").text, "and reported")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    test.equal(trees.differences(trees.snapshot(pair.near), promoted), [], "after the failback")
    back.command("stop")
    clinic.here.gluster("volume", "geo-replication", "d", "promote")
    pair.change()
    shutil.rmtree(pair.near + "/tree")
    pair.session.start("force")
    pair.check("in the first direction again")
    pair.end()


def another_host_of_the_secondary_serves(test, clinic):
    pair = Pair(clinic, "h")
    site, session = pair.site, pair.session
    spare = site.add_server(5)
    session.start()
    for value in "-x", "a,,b", "a,", "a,-b", "a b", "a,b,c,d":
        test.equal(session.attempt("config", "other-hosts", value).status, 3, value)
    site.listen(clinic.pool[1])
    clinic.create("h2", "distribute 1")
    session.command("config", "other-hosts", "s2")
    pair.refused("create push-pem force", "is not the session's secondary")
    site.stop_listening(clinic.pool[1])
    session.command("config", "other-hosts", spare.name)
    session.command("create", "push-pem", "force")
    pair.check("at first")
    site.stop_listening(site.server)
    pair.change()
    cluster.kill(site.server.pids("agent"))
    pair.change()
    pair.check("through the other host")
    session.await_status(f" {spare.name} +Active", "the status names it")
    site.listen(site.server)
    pair.end()
    keys = pathlib.Path(site.home(spare), ".ssh/authorized_keys").read_text("ascii")
    test.check("agent" not in keys, "its keys are removed too")


def the_bandwidth_is_limited(test, clinic):
    pair = Pair(clinic, "b")
    pair.session.start()
    pair.check("at first")
    pair.session.command("config", "bandwidth-limit", "512")
    began = time.monotonic()
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(8 << 20))
    pair.session.checkpoint()
    test.check(time.monotonic() - began > 15.5, "8 MiB take 16 s")
    test.timed(time.monotonic() - began < 30, "and not much longer")
    before = pair.site.received()
    with open(pair.near + "/large", "r+b") as large:
        os.pwrite(large.fileno(), b"changed", 5 << 20)
    pair.session.checkpoint()
    test.check(pair.site.received() - before < 256 << 10, "only the changed range is sent")
    pair.check("afterwards")
    pair.end()


def a_long_lag_is_reported(_test, clinic):
    pair = Pair(clinic, "j")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    pair.test.await_true(lambda: not clinic.here.pids("gsyncd/j"), "it ends")
    path, = pathlib.Path(clinic.here.work).glob("geo-replication/j_*/state-*")
    state = {**json.loads(path.read_bytes()), "synced": int(time.time()) - 3600}
    harness.write_text(path, json.dumps(state))
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(4 << 20))
    pair.session.command("config", "bandwidth-limit", "16")
    pair.session.command("start")
    finding = clinic.see("GEOREP_BEHIND", "degraded", text="min behind volume j")
    pair.session.command("config", "!bandwidth-limit")
    clinic.await_gone(finding)
    pair.check("afterwards")
    pair.end()


def turn_from_active_server(test, clinic, pair):
    """Returns that server. The session's commands then run on another."""
    rows = [row.split() for row in pair.session.command("status").splitlines()[3:]]
    test.equal(sorted(row[6] for row in rows), ["Active", "Passive", "Passive"], "one works")
    active = next(server for server in clinic.pool.servers for row in rows
                  if row[0] == server.name and row[6] == "Active")
    pair.session.server = next(server for server in clinic.pool.servers if server is not active)
    return active


def a_stop_holds_for_a_server_without_glusterd(test, clinic):
    pair = Pair(clinic, "sg", ("replica 3", "distribute 1"))
    harness.write_text(pair.near + "/kept", "x")
    pair.session.start()
    pair.check("at first")
    active = turn_from_active_server(test, clinic, pair)
    active.glusterd.stop()
    result = pair.session.attempt("stop")
    test.check(result.status == 0 and f"{active.name} was not reached" in result.text, result.text)
    test.await_true(lambda: not pair.site.server.pids("agent"), "the agent ends")
    os.unlink(pair.near + "/kept")
    active.start()
    clinic.await_report(lambda report: all(one["state"] == "up" for one in report["servers"]),
                        "the server is back")
    test.check(os.path.exists(pair.far + "/kept"), "the secondary keeps the file")
    pair.session.command("start")
    pair.check("after a start")
    pair.end()


def another_server_takes_over(test, clinic):
    pair = Pair(clinic, "t", ("replica 3", "replica 3"))
    pair.session.start()
    pair.check("at first")
    active = turn_from_active_server(test, clinic, pair)
    pair.change()
    active.kill()
    pair.change()
    pair.check("without that server")


def two_sites(test):
    """A pool, whose `site` is a second pool with an sshd."""
    clinic = clinics.Clinic(test)
    clinic.site = sites.Site(clinic.pool)
    return clinic


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([commands_say_what_is_wrong, a_key_reaches_only_its_volume,
                      an_account_reaches_only_its_volumes, the_bandwidth_is_limited,
                      failover_and_failback, failures_are_retried, the_secondary_follows,
                      outages_delete_nothing, a_secondary_may_have_replicas,
                      a_stale_replica_alone_changes_nothing, a_restored_secondary_catches_up,
                      a_round_does_not_go_on_with_a_stale_replica,
                      a_secondary_of_two_replicas_needs_both,
                      a_restored_primary_is_followed, a_full_secondary_keeps_whole_files,
                      what_heal_has_parked_is_not_copied, reserved_names_are_listed,
                      a_short_mark_is_read, only_recorded_deletions_follow,
                      writes_that_times_hide_arrive, a_long_lag_is_reported,
                      a_secondary_gets_lost_files_again, lost_files_stay_until_released,
                      new_directories_leave_nothing_to_heal,
                      another_host_of_the_secondary_serves, either_side_may_be_dispersed,
                      a_name_like_that_of_heal_is_copied,
                      a_sparse_file_is_truncated_while_it_is_copied,
                      a_stop_holds_for_a_server_without_glusterd, another_server_takes_over])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
