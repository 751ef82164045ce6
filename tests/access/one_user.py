#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume locks` says who has a file, and `volume read-only` stops one user at once."""
import contextlib
import errno
import fcntl
import json
import mmap
import os
import pathlib
import re
import socket
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(TESTS / "lib"), str(TESTS / "quota")]
import cluster
import harness
import healing
import nfs
import schema
import trees
from owners import ANN, BOB, acting_as

MIB = 1 << 20
VOLUMES = {"plain": ("distribute 2", {"features.trash": "on", **nfs.EXPORTED}),
           "sharded": ("replica 3", {"features.shard": "on", "features.shard-block-size": "4MB"}),
           "dispersed": ("disperse 3 redundancy 1", {})}
REPLIES = []


class Office:
    def __init__(self, pool, name):
        self.pool, self.test, self.name = pool, pool.test, name
        self.bricks = pool.create(name, *VOLUMES[name]).bricks
        self.dir = pool.mount(name, args=["--attribute-timeout=0", "--entry-timeout=0"]).dir
        os.chmod(self.dir, 0o777)

    def run(self, verb, *words):
        return self.pool[0].try_gluster("volume", verb, self.name, *map(str, words))

    def json(self, verb, *words):
        text = self.run(verb, *words, "--json").text
        reply = json.JSONDecoder().raw_decode(text, text.index("{"))[0]
        assert reply["success"], reply
        REPLIES.append(reply)
        return reply

    def holders(self, *path):
        return [(row["path"], row["uid"], row["pid"], row["open"], row["lock"])
                for row in self.json("locks", *path)["files"]]

    def await_holders(self, expected, what):
        """A close reaches the bricks after it has returned."""
        harness.comes_true(lambda: self.holders() == expected, pause_s=0.1)
        self.test.equal(self.holders(), expected, what)

    def switch(self, uid, state):
        return [row["uid"] for row in self.json("read-only", "user", f"+{uid}", state)["users"]]


def holders_are_listed(office):
    test, pid = office.test, os.getpid()
    os.mkdir(office.dir + "/d", 0o777)
    os.mkdir(office.dir + "/d/bud")
    with contextlib.ExitStack() as stack:
        with acting_as(ANN):
            locked = stack.enter_context(open(office.dir + "/d/budget", "w+b"))
            fcntl.lockf(locked, fcntl.LOCK_EX, 1, 5)
            fcntl.lockf(locked, fcntl.LOCK_SH, 1, 9)
        with acting_as(BOB):
            stack.enter_context(open(os.fsencode(office.dir) + b"/\x1b[2J\n\xff", "wb"))
            fcntl.flock(stack.enter_context(open(locked.name, "rb")), fcntl.LOCK_SH)
        odd = ("/\x1b[2J\n\\xff", BOB, pid, "write", None)
        budget = [("/d/budget", ANN, pid, "read-write", "exclusive"),
                  ("/d/budget", BOB, pid, "read", "shared")]
        office.await_holders([odd, *budget], "each once")
        test.equal((office.holders("/d/"), office.holders("/d/bud")), (budget, []), "by path")
        lines = [line.split() for line in office.run("locks").text.splitlines()]
        test.check([socket.gethostname(), str(BOB), str(pid), "write", "-", "/\\x1b[2J\\x0a\\xff"]
                   in lines, f"names stay text: {lines}")
        test.run(["xmllint", "--noout", "--relaxng", str(TESTS.parent / "docs/gluster.rng"), "-"],
                 input=office.run("locks", "--xml").output)
        if len(office.bricks) == 3:
            office.run("reset-brick", office.bricks[2].name, "start")
            test.check(office.json("locks")["warnings"], "it warns of the absent brick")
            office.run("start", "force")
            test.await_true(lambda: not office.json("locks")["warnings"], "the brick is back")
            harness.wait_for(lambda: harness.bricks_connected(office.dir) == 3, 60)
            os.pwrite(locked.fileno(), b"x", 0)
            os.fsync(locked.fileno())
            office.await_holders([odd, *budget], "also after they were opened again")
    office.await_holders([], "nothing after the close")


def changes(top, fd, pages):
    def write(offset):
        os.pwrite(fd, b"BAD", offset)
        os.fsync(fd)

    def store():
        pages[:3] = b"BAD"
        pages.flush()

    return [lambda: os.ftruncate(fd, 1), lambda: os.posix_fallocate(fd, 9 * MIB, 9),
            lambda: os.fchmod(fd, 0), lambda: os.truncate(top + "/open", 0),
            lambda: os.open(top + "/open", os.O_WRONLY), lambda: os.mknod(top + "/new"),
            lambda: os.open(top + "/new", os.O_CREAT), lambda: os.mkdir(top + "/new"),
            lambda: os.unlink(top + "/open"), lambda: os.rmdir(top + "/empty"),
            lambda: os.rename(top + "/open", top + "/mapped"), lambda: os.utime(top + "/open"),
            lambda: os.rename(top + "/empty", top + "/new"), lambda: os.symlink("x", top + "/new"),
            lambda: os.link(top + "/open", top + "/new"),
            lambda: os.setxattr(top + "/open", "user.a", b"1"),
            lambda: write(0), lambda: write(4 * MIB + 1), lambda: write(13 * MIB), store]


def a_user_is_stopped(office):
    test, top = office.test, office.dir + "/ann"
    with acting_as(ANN):
        os.makedirs(top + "/empty")
        fd = os.open(top + "/open", os.O_CREAT | os.O_RDWR)
        mapped = os.open(top + "/mapped", os.O_CREAT | os.O_RDWR)
        for one, offset in (fd, 0), (fd, 4 * MIB), (mapped, 0):
            os.pwrite(one, b"good" * 1024, offset)
            os.fsync(one)
        pages = mmap.mmap(mapped, 4096)
    other = office.pool.mount(office.name)
    before = trees.snapshot(other.dir + "/ann")
    other.umount()
    test.equal(office.switch(ANN, "on"), [ANN], "the list")
    with acting_as(ANN):
        errors = [harness.errno_of(change) for change in changes(top, fd, pages)]
        test.equal(errors[:-1], [errno.EROFS] * len(errors[:-1]), "every change is refused")
        test.check(errors[-1], "and so is one through a mapping")
        test.equal(healing.read(top + "/open")[:4], b"good", "she can still read")
    for close in pages.close, lambda: os.close(mapped):
        harness.errno_of(close)
    for uid in BOB, 0:
        with acting_as(uid), open(f"{office.dir}/by-{uid}", "wb") as file:
            file.write(b"x" * 5 * MIB)
            os.fsync(file.fileno())
            os.unlink(file.name)
    test.equal((office.switch(BOB, "on"), office.switch(ANN, "off"), office.switch(BOB, "off")),
               ([ANN, BOB], [BOB], []), "the lists")
    harness.errno_of(os.close, fd)
    other = office.pool.mount(office.name)
    test.equal(trees.differences(trees.snapshot(other.dir + "/ann"), before), [], "nothing changed")
    other.umount()
    with acting_as(ANN):
        healing.write(top + "/open", b"mine", 0)
        os.rmdir(top + "/empty")
    test.equal(healing.read(top + "/open")[:4], b"mine", "she can write again")


def nfs_users_are_stopped(office):
    client, root = nfs.Client("s1", (ANN, ANN)), nfs.mount("s1", "/" + office.name)
    file = client.create(root, "over-nfs")
    client.write(file, b"good", 0, nfs.FILE_SYNC)
    office.switch(ANN, "on")
    office.test.equal([nfs.status(client.write, file, b"BAD!", 0, nfs.FILE_SYNC),
                       nfs.status(client.set, file, size=0),
                       nfs.status(client.run, nfs.REMOVE, root, "over-nfs")], [nfs.ROFS] * 3, "NFS")
    office.switch(ANN, "off")
    office.test.equal(healing.read(office.dir + "/over-nfs"), b"good", "the file")


def mistakes_change_nothing(office):
    for line, text in (("read-only user root on", "Root cannot"), ("read-only user +5 up", "Usage"),
                       ("read-only user no-such-user on", "knows no user"),
                       ("set features.read-only-users ann", "takes at most"),
                       ("set features.read-only-users 5,0", "takes at most"),
                       ("set features.read-only-users 5,", "takes at most"),
                       ("locks d", "from the volume's root"), ("locks /d/..", "without '..'")):
        result = office.run(*line.split())
        office.test.check(result.status and text in result.text, f"{line}: {result.text}")
    for line in "locks", "read-only", "read-only user +5 on":
        result = office.run(*line.split(), "--remote-host=s1")
        office.test.check(result.status, f"{line} is only for an administrator: {result.text}")
    office.test.equal(office.json("read-only")["users"], [], "nobody is read-only")
    office.switch(ANN, "on")
    office.run("reset")
    office.test.equal(office.switch(BOB, "off"), [ANN], "a general reset frees nobody")


def main(test):
    os.umask(0)
    pool = cluster.Cluster(test, 1)
    for name in filter(lambda name: re.search(test.args.volumes, name), VOLUMES):
        office = Office(pool, name)
        for case in [holders_are_listed, a_user_is_stopped] + [
                nfs_users_are_stopped, mistakes_change_nothing] * (name == "plain"):
            with test.step(f"{name}: {case.__name__.replace('_', ' ')}", limit=300):
                case(office)
    test.equal(schema.schema_errors("gluster", *REPLIES), [], "JSON")


harness.main(main, __doc__, lambda parser: parser.add_argument("--volumes", default=""),
             leases=True)
