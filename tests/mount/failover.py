#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount that outlives the glusterd that it was made with: another one that has the volume takes its
place, and its `volume set` acts. And who may use the brick changes under a mount: auth.reject and
auth.allow end what a client had, and server.manage-gids asks the brick's host for a user's groups."""
import os
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management

FIRST, SECOND, CLIENT = harness.ADDRESS, "10.77.0.2", "10.77.0.9"
PATIENCE_S = 90
USER, GROUP = 12345, 23456


def read(path):
    with open(path, encoding="utf-8", errors="replace") as data:
        return data.read()


def becomes(test, is_true, what):
    began = time.monotonic()
    done, _ = harness.wait_for(is_true, PATIENCE_S)
    if test.check(done, what):
        print("  %s: after %.2f s" % (what, time.monotonic() - began), flush=True)


def come_from_elsewhere(test):
    """From now on who connects comes from an address that is no server's: auth.reject does not shut
    those out."""
    test.run(["ip", "address", "add", CLIENT + "/32", "dev", "lo"])
    test.run(["ip", "route", "replace", "local", FIRST, "dev", "lo", "table", "local", "src",
              CLIENT])


def glusterds(test, brick):
    """Two that hold the same volume. The brick is the first one's."""
    first = management.Glusterd(test).start()
    first.ask("volume-create", volume="v", bricks=["%s:%s" % (FIRST, brick)], force=True)
    first.ask("volume-start", volume="v")
    second = management.Glusterd(test, SECOND, name="second")
    shutil.copytree(first.home + "/work", second.home + "/work",
                    ignore=shutil.ignore_patterns("mortar"))
    return first, second.start()


def volume_set(glusterd, key, value):
    glusterd.ask("volume-set", volume="v", pairs=[[key, value]])


def mount(test, home, target, *more):
    test.run([harness.program_path("ours", "glusterfs"), "--volfile-server=" + FIRST, *more,
              "--volfile-id=/v", "--log-file=" + home + "/mount.log", target], limit=PATIENCE_S)


def has_write_behind(target):
    return "write-behind" in read(target + "/.meta/graphs/active/volfile")


def failover(test, first, second, target):
    with open(target + "/held", "w+", encoding="ascii") as held:
        for dead, alive, value in ((first, second, "off"), (second, first, "on")):
            dead.kill9()
            held.write("x")
            held.flush()
            volume_set(alive, "performance.write-behind", value)
            becomes(test, lambda value=value: has_write_behind(target) == (value == "on"),
                    "the mount follows %s" % alive.name)
            dead.start()
        held.seek(0)
        test.equal(held.read(), "xx", "an open file noticed nothing")


def silent(test, first, second, target):
    """A glusterd that hangs, or whose host lost its cable, says nothing any more."""
    os.kill(first.pid, signal.SIGSTOP)
    volume_set(second, "performance.write-behind", "off")
    becomes(test, lambda: not has_write_behind(target), "the mount leaves a glusterd that hangs")
    os.kill(first.pid, signal.SIGCONT)


def shut_out(test, first, target):
    """The client's own state is read past the root, whose attributes only the brick knows."""
    state = os.open(target + "/.meta/graphs/active/v-client-0", os.O_RDONLY | os.O_DIRECTORY)

    def is_connected():
        with open(os.open("private", os.O_RDONLY, dir_fd=state), encoding="ascii") as data:
            return {"connected = 0": False, "connected = 1": True}[data.read().split("\n")[1]]

    for key, value in ("auth.reject", CLIENT), ("auth.allow", FIRST):
        test.check(is_connected(), "the mount has its brick")
        volume_set(first, key, value)
        waiting = subprocess.Popen(["mkdir", target + "/" + key])
        becomes(test, lambda: not is_connected(), "%s %s ends that" % (key, value))
        time.sleep(3)
        test.check(not is_connected(), "and it does not come back")
        first.ask("volume-reset", volume="v", key=key)
        test.equal(waiting.wait(PATIENCE_S), 0, "until that is over: who waited goes on")
    os.close(state)


def groups(test, first, target, home):
    """A directory of a group in which the client says that the user is, and the brick's host not."""
    shared = target + "/shared"
    os.mkdir(shared)
    os.chown(shared, 0, GROUP)
    os.chmod(shared, 0o770)

    def may_write():
        return subprocess.run(
            ["setpriv", "--reuid=%d" % USER, "--regid=%d" % USER, "--groups=%d" % GROUP, "mkdir",
             "%s/%d" % (shared, time.monotonic_ns())], stderr=subprocess.DEVNULL,
            check=False).returncode == 0

    test.check(may_write(), "the client's word counts")
    volume_set(first, "server.manage-gids", "on")
    becomes(test, lambda: not may_write(), "with manage-gids the host's does")
    for name, line in (("passwd", "guest:x:%d:%d::/:/bin/sh\n" % (USER, USER)),
                       ("group", "shared:x:%d:guest\n" % GROUP)):
        with open(home + "/" + name, "w", encoding="ascii") as out:
            out.write(read("/etc/" + name) + line)
        test.run(["mount", "--bind", home + "/" + name, "/etc/" + name])
    volume_set(first, "server.gid-timeout", "1")            # not for another 300 s
    becomes(test, may_write, "and it learns that the user is in the group")


def story(test):
    os.umask(0)
    brick, target, home = (test.fresh_dir(name) for name in ("brick", "target", "home"))
    test.run(["ip", "address", "add", SECOND + "/32", "dev", "lo"])
    first, second = glusterds(test, brick)
    mount(test, home, target, "--volfile-server=" + SECOND)
    with test.step("another glusterd", limit=400):
        failover(test, first, second, target)
    if test.rounds == "soak":       # it is given 30 s
        with test.step("a silent glusterd", limit=200):
            silent(test, first, second, target)
    test.run(["umount", target])
    come_from_elsewhere(test)
    first.ask("volume-allow", volume="v", hosts=[CLIENT])
    mount(test, home, target)
    with test.step("auth.reject and auth.allow under a mount", limit=300):
        shut_out(test, first, target)
    with test.step("server.manage-gids", limit=300):
        groups(test, first, target, home)
    with test.step("the end", limit=100):
        test.run(["umount", target])
        first.ask("volume-stop", volume="v")


harness.main(story, __doc__)
