#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client's full number of locks outlasts restarts, a new brick, a hand-over and a crash. A mount
that computes for longer than a heartbeat meanwhile is dropped by its bricks."""
import errno
import fcntl
import os
import pathlib
import re
import resource
import struct
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

FLOCK = "hhqqi4x"
LIMIT = 65536
TAKE = "fcntl.lockf({}, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, {})"


class Scene:
    def __init__(self, test):
        self.test, self.files = test, test.args.files
        self.each = LIMIT // self.files
        self.pool = cluster.Cluster(test, test.args.servers)
        self.volume = self.pool.create("v", test.args.volume)
        self.mount = moving.Mount(self.pool)
        self.other = pathlib.Path(self.pool.mount("v").dir)
        opening = f"os.open(f'{self.mount.dir}/{{i}}', os.O_CREAT | os.O_RDWR | os.O_DSYNC)"
        self.holder = moving.Program(
            test, f"fds = [{opening} for i in range({self.files + 1})]", "unlocked = fds.pop()",
            f"[{TAKE.format('fd', '2 * i')} for fd in fds for i in range({self.each})]")

    def write(self):
        error = self.holder.errno_of("[os.pwrite(fd, b'x', 0) for fd in (unlocked, fds[0])]")
        self.test.require(error == 0, f"writes succeed: {os.strerror(error)}")

    def check_locks(self):
        for name in {0, self.files // 2, self.files - 1}:
            with open(self.other / str(name), "rb") as file:
                for byte in {0, 1, self.each // 2 * 2, 2 * self.each - 2, 2 * self.each - 1}:
                    question = struct.pack(FLOCK, fcntl.F_WRLCK, 0, byte, 1, 0)
                    found = struct.unpack(FLOCK, fcntl.fcntl(file, fcntl.F_OFD_GETLK, question))[0]
                    self.test.equal(found, fcntl.F_UNLCK if byte % 2 else fcntl.F_WRLCK,
                                    f"byte {byte} of file {name}")

    def clients(self):
        """What each connection of the mount says of itself."""
        tops = sorted(self.mount.dir.glob(".meta/graphs/active/v-client-*"))
        texts = [(top / "private").read_text() for top in tops]
        return [dict(re.findall(r"^(\S+) ?= ?(.*)", text, re.M)) for text in texts]

    def await_all_locks(self, is_new=lambda clients: True):
        def has_all():
            self.write()
            clients = self.clients()
            return is_new(clients) and all(
                (one["connected"], one["locks"], one["wide-locks-now"]) == ("1", str(LIMIT), "0")
                for one in clients)

        began = time.monotonic()
        self.test.await_true(has_all, "every brick has all locks", 300, 0.2)
        print(f"  every brick has them after {time.monotonic() - began:.1f} s", flush=True)

    def connections(self):
        return [int(one["connections-so-far"]) for one in self.clients()]


def one_more_is_refused(test, scene):
    scene.await_all_locks()     # until then, a wide lock may stand for several
    test.equal(scene.holder.errno_of(TAKE.format("fds[0]", 2 * LIMIT)), errno.ENOLCK, "the error")
    scene.await_all_locks()


def a_restart_drops_no_other_brick(test, scene):
    expected = scene.connections()
    expected[0] += 1
    scene.volume.bricks[0].kill()
    scene.await_all_locks(lambda clients: int(clients[0]["connections-so-far"]) >= expected[0])
    test.equal(scene.connections()[1:], expected[1:], "the connections to the other bricks")


def a_new_brick_gets_them(_test, scene):
    before = scene.clients()[-1]["peer"]
    old = scene.volume.bricks[-1]
    new = scene.pool.new_bricks(1, [old.server])[0]
    scene.pool[0].gluster("volume", "replace-brick", "v", old.name, new.name, "commit", "force")
    scene.await_all_locks(lambda clients: clients[-1]["peer"] != before)


def a_hand_over_keeps_them(_test, scene):
    scene.mount.hand_over()
    scene.await_all_locks()


def a_crash_keeps_them(_test, scene):
    scene.mount.crash()
    scene.await_all_locks()


def story(test):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    scene = None
    with test.step(f"{LIMIT} locks on {test.args.files} files", limit=900):
        scene = Scene(test)
    test.require(scene, "the locks have been taken")
    for case in (one_more_is_refused, a_restart_drops_no_other_brick, a_new_brick_gets_them,
                 a_hand_over_keeps_them, a_crash_keeps_them):
        if case is not a_new_brick_gets_them or len(scene.volume.bricks) > 1:
            with test.step(case.__name__, limit=400):
                case(test, scene)
                scene.check_locks()
    scene.holder.end()
    scene.mount.umount()


def add_arguments(parser):
    cluster.add_arguments(parser, "replica 3")
    parser.add_argument("--files", type=int, default=1, help="a power of two")


harness.main(story, __doc__, add_arguments)
