#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A: a brick is killed under load, again and again, and users notice nothing but a pause.

    tests/daemon/a_kill.py [--kills N] [--only load|locks|client|control]

A crew uses two mounts of the brick and compares every answer with a local file system's; fsdiff
does random operations in a mount and a local directory. The same crew first works in a local
directory: what it finds wrong there is the crew's own fault.
"""
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import crew as crews
import harness
import idler
import load
import locks

CLEAN_AFTER = 10        # kills: the brick ends cleanly once
DOWN_MAX_S = 3
UP_MAX_S = 2.5
ABSENT_MAX_S = 8        # of a brick that is killed before anybody got on; requests wait for 20
LOCK_UP_S = (2, 5)      # a client is back, and the lock changes hands, before the next kill
SAMPLE = 3              # files a writer, compared while the brick is down
LOCKS_GO_S = 2          # after their client was killed


def story(test):
    if wants(test, "control"):
        control(test)
    if wants(test, "load"):
        kills = test.args.kills if test.args.kills is not None else test.number(check=12, soak=300)
        with test.step("%d kills under load" % kills, limit=240 + 12 * kills):
            under_load(test, kills)
        test.stop_all()
    if wants(test, "locks"):
        kills = test.args.kills if test.args.kills is not None else test.number(check=5, soak=60)
        with test.step("two clients want one lock, %d restarts" % kills, limit=240 + 15 * kills):
            contended(test, kills)
        test.stop_all()
    if wants(test, "client"):
        rounds = test.number(check=2, soak=20)
        with test.step("a killed client's locks go", limit=120 + 30 * rounds):
            client_killed(test, rounds)


def wants(test, part):
    return test.args.only in (None, part)


def control(test):
    """No brick: a crew that complains here is wrong."""
    with test.step("the crew in a local directory", limit=200):
        local = test.fresh_dir("control")
        crew = crews.Crew(test, [local, local])
        crew.start(load.EVERYBODY + locks.CONTENDERS)
        crew.watch(test.number(check=4, soak=30))
        crew.end()


# ---------------------------------------------------------------- load

def under_load(test, kills):
    brick = test.brick("ours", options={"server": {"event-threads": "4"}})
    one, other = (test.mount("ours", brick, name=name) for name in ("mount", "other"))
    crew = crews.Crew(test, [one.dir, other.dir])
    crew.start(load.EVERYBODY)
    differ = load.Differ(test, one.dir)
    crew.await_progress()
    got_on = time.monotonic()
    for number in range(1, kills + 1):
        crew.watch(test.random.uniform(0, UP_MAX_S))
        be_without(test, crew, brick, brick.kill9, "kill %d" % number)
        if number % CLEAN_AFTER == 0:
            crew.watch(test.random.uniform(0, UP_MAX_S))
            be_without(test, crew, brick, brick.stop, "the clean end after kill %d" % number)
        if number % 3 == 0 or number == kills or time.monotonic() > got_on + ABSENT_MAX_S:
            crew.await_progress()                   # else many kills might be one long absence
            got_on = time.monotonic()
    differ.end()
    crew.end()


def be_without(test, crew, brick, end, what):
    """The brick's end, a look at its disk, a while without it, and the same port again."""
    end()
    crew.mark(what)
    down_s = time.monotonic() + test.random.uniform(0, DOWN_MAX_S)
    wrong = load.lost_data(crew, brick.dir, SAMPLE)
    test.check(not wrong, "%s: the disk has what fsync acknowledged%s" % (
        what, crews.shortened(wrong)))
    crew.watch(max(0, down_s - time.monotonic()))
    crew.restart(brick)


# ---------------------------------------------------------------- locks

def contended(test, kills):
    brick = test.brick("ours")
    mounts = [test.mount("ours", brick, name=name) for name in ("mount", "other")]
    crew = crews.Crew(test, [mount.dir for mount in mounts])
    crew.start(locks.CONTENDERS)
    for number in range(1, kills + 1):
        crew.watch(test.random.uniform(*LOCK_UP_S))
        be_without(test, crew, brick, brick.kill9 if number % 4 else brick.stop,
                   "end %d" % number)
    crew.watch(3)
    crew.end()
    for kind in ("flock", "fcntl"):
        lost = crew.shared["lost " + kind]
        test.check(lost == 0, "%s locks outlive %d restarts; %d were lost" % (
            kind, kills, lost))


HOLDER = """
import fcntl, os, sys, time
fd = os.open(sys.argv[1], os.O_RDWR)
print("asks", flush=True)
getattr(fcntl, sys.argv[2])(fd, fcntl.LOCK_EX)
print("%f" % time.monotonic(), flush=True)
time.sleep(float(sys.argv[3]))
"""


def holder(mount, kind, seconds, stderr=None):
    """A process that asks for the lock, says when it got it, and keeps it."""
    one = subprocess.Popen([sys.executable, "-c", HOLDER, os.path.join(mount.dir, kind), kind,
                            str(seconds)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                           stderr=stderr)
    one.stdout.readline()       # it may have taken seconds to begin
    return one


def client_killed(test, rounds):
    """Its locks, and the waits of its other processes, are in nobody's way 2 s later. The brick writes
    down that they are gone before it gives them to others: a slow disk makes that longer."""
    brick = test.brick("ours")
    mount = test.mount("ours", brick)
    kinds = ["flock", "lockf"]
    for kind in kinds:
        harness.write_text(os.path.join(mount.dir, kind), "x")
    victim = harness.Mount(test, "ours", brick, name="victim")
    for _ in range(rounds):
        victim.mount()
        theirs = [holder(victim, kind, 600, subprocess.DEVNULL) for kind in kinds]
        for one in theirs:
            one.stdout.readline()
        ours = [holder(mount, kind, 0) for kind in kinds]
        theirs += [holder(victim, kind, 600, subprocess.DEVNULL) for kind in kinds]
        time.sleep(test.random.uniform(0.3, 1))
        for one, kind in zip(ours, kinds):
            test.check(one.poll() is None, "%s: one holder at a time" % kind)
        machine, began = idler.Idler(test.scratch), time.monotonic()
        victim.kill9()
        times = [float(one.communicate(timeout=60)[0]) - began for one in ours]
        limit_s = LOCKS_GO_S + machine.excuse_s()
        for kind, took_s in zip(kinds, times):
            text = "a killed client's %s lock is free after %.2f s, %.2f are allowed" % (
                kind, took_s, limit_s)
            print("  " + text, flush=True)
            test.check(took_s > 0, text)
            test.timed(took_s < limit_s, text)
        for one in theirs:
            one.kill()
            one.wait(harness.STOP_LIMIT_S)
        test.run(["umount", "-l", victim.dir])


def add_arguments(parser):
    parser.add_argument("--kills", type=int, help="instead of the usual number")
    parser.add_argument("--only", choices=["control", "load", "locks", "client"])


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
