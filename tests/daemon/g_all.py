#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""G: everything at once, for as long as it takes to see that nothing grows.

    tests/daemon/g_all.py [--seconds N]

Two bricks. One is killed at a steady rhythm, under two mounts that stay. The other stays, and has a
mount that stays, on a host of its own whose cable is cut, and visitors that are killed; now and then
it stands still, and clients come that no brick deserves. All have a crew at work, contended locks,
SIGHUP with a changed option, and mounts with another graph. Memory and descriptors are read every
second; of the brick that is killed, just before. How "flat" is decided stands in tests/lib/growth.py.
"""
import json
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cable as cables
import c_edit
import crew as crews
import growth
import harness
import hostile
import load
import locks

RHYTHM_S = {"check": 6, "soak": 30}         # between two kills
DOWN_S = 1
STILL_S = 1
CUT_S = {"check": (0.5, 2), "soak": (1, 5)}
SIEGE_S = {"check": 2, "soak": 4}           # a small part of the time: what it takes is given back
GIVEN_BACK_S = 10                           # so long idle buffers may keep their memory
ATTACKERS = 40
LIFE_DESCRIPTORS = 50                       # what the killed brick gains between two kills
VISITOR = """
import fcntl, os, sys
os.chdir(sys.argv[1])
files = [os.open("visitor.%d" % i, os.O_RDWR | os.O_CREAT) for i in range(50)]
for fd in files:
    os.write(fd, b"x" * 5000)
    fcntl.flock(fd, fcntl.LOCK_EX)
    fcntl.lockf(fd, fcntl.LOCK_EX)
print(flush=True)
os.read(0, 1)
"""


def story(test):
    seconds = test.args.seconds or test.number(check=40, soak=1200)
    with test.step("%d s of everything" % seconds, limit=400 + 2 * seconds):
        everything(test, seconds)


class Scene:
    """The bricks, the mounts with their crews, and the cable of the third."""

    def __init__(self, test):
        self.test, self.host = test, cables.Cable(1)
        self.killed, self.staying = (
            test.brick("ours", name=name, options={"io-stats": {"log-level": "INFO"}})
            for name in ("killed", "staying"))
        self.host.lead_to(harness.ADDRESS)
        with self.host.far_end():
            third = test.mount("ours", self.staying, name="third")
        self.mounts = [test.mount("ours", self.killed, name=name) for name in ("mount", "other")]
        self.mounts.append(third)
        self.visitor = harness.Mount(test, "ours", self.staying, name="visitor")
        self.besieged = os.path.join(third.dir, "besieged")
        os.mkdir(self.besieged)
        self.watched = growth.Watched(test, [self.staying, *self.mounts])
        if RHYTHM_S[test.rounds] <= GIVEN_BACK_S:   # it is read at all ages
            self.watched.swings["killed", "descriptors"] = LIFE_DESCRIPTORS
        self.crews = [crews.Crew(test, [mount.dir for mount in self.mounts[:2]]),
                      crews.Crew(test, [third.dir] * 2)]


def everything(test, seconds):
    scene = Scene(test)
    for crew in scene.crews:
        crew.start(load.EVERYBODY + locks.CONTENDERS)
    differ = load.Differ(test, scene.mounts[2].dir)
    disturb(scene, time.monotonic() + seconds)
    differ.end()
    for crew in scene.crews:
        crew.end()
    scene.watched.judge()


def disturb(scene, end):
    """What happens once a second, and at the rhythm of the kills."""
    rhythm, beats = RHYTHM_S[scene.test.rounds], 0
    killed, staying = scene.killed, scene.staying
    next_kill = time.monotonic() + rhythm
    while time.monotonic() < end:
        for crew in scene.crews:
            crew.watch(0.5)
        scene.watched.read()
        beats += 1
        reconfigure([killed, staying][beats % 2], beats)
        redraw(scene.test, scene.mounts[beats % 3], [killed, killed, staying][beats % 3])
        is_due = time.monotonic() > next_kill
        if is_due or rhythm <= GIVEN_BACK_S:    # a short run has too few kills for a slope
            scene.watched.read_one("killed", killed.pid)
        if is_due:
            kill(killed, scene.crews[0])
            visit(scene.test, scene.visitor)
            stand_still(staying, scene.crews[1])
            cut(scene.test, scene.host, scene.crews[1])
            if rhythm > GIVEN_BACK_S:
                besiege(scene)
            next_kill = max(next_kill, time.monotonic()) + rhythm
    if rhythm <= GIVEN_BACK_S:      # after the readings, or each would tell of the latest siege
        besiege(scene)


def kill(brick, crew):
    brick.kill9()
    crew.mark("kill")
    crew.watch(DOWN_S)
    crew.restart(brick)


def besiege(scene):
    """Half of the attackers only stay connected, and have to be served in the end."""
    test, told = scene.test, os.path.join(scene.test.scratch, "told")
    argv = hostile.attackers_on(test, scene.staying, scene.besieged, SIEGE_S[test.rounds], ATTACKERS)
    scene.crews[1].mark("a siege")
    with open(told, "w+b") as out, subprocess.Popen(argv, stdin=subprocess.DEVNULL,
                                                    stdout=out) as attackers:
        while attackers.poll() is None:
            for crew in scene.crews:
                crew.watch(0.1)
        out.seek(0)
        test.equal(json.load(out)["idle"], ATTACKERS // 2, "idle connections that are served")


def cut(test, host, crew):
    """Nobody can have a lock meanwhile: all of the crew are behind that cable."""
    began, way = time.monotonic(), test.random.choice(cables.WAYS)
    try:
        host.cut(way)
        crew.mark("a cut, " + way)
        crew.watch(test.random.uniform(*CUT_S[test.rounds]))
    finally:
        host.mend()
    crew.mark("mending")
    crew.shared.setdefault("apart", []).append([began, time.monotonic()])


def reconfigure(brick, number):
    """SIGHUP, with another log-level in the volfile than the last time."""
    level = ["INFO", "WARNING"][number // 2 % 2]
    harness.write_text(os.path.join(brick.home, "server.vol"),
                       brick.text.replace("log-level INFO", "log-level " + level))
    brick.signal(signal.SIGHUP)


def redraw(test, mount, brick):
    """Not with features/utime now and then: who writes without it leaves the times that others set."""
    shapes = [shape for shape in c_edit.client_shapes(brick) if "features/utime" not in shape]
    harness.write_text(os.path.join(mount.home, "client.vol"), test.random.choice(shapes))
    mount.signal(signal.SIGHUP)


def stand_still(brick, crew):
    brick.signal(signal.SIGSTOP)
    crew.mark("SIGSTOP")
    crew.watch(STILL_S)
    brick.signal(signal.SIGCONT)


def visit(test, mount):
    """A client that opens and locks a lot, and is killed."""
    mount.mount()
    user = subprocess.Popen([sys.executable, "-c", VISITOR, mount.dir], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE)
    user.stdout.readline()
    mount.kill9()
    user.kill()
    user.wait(harness.STOP_LIMIT_S)
    test.run(["umount", "-l", mount.dir])


def add_arguments(parser):
    parser.add_argument("--seconds", type=int, help="instead of the usual number")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
