#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One working directory and its bricks go from a genuine glusterd to ours and back, over and over.
Each makes a volume, changes options and files of those that it found, and deletes one of the
other's; the next one finds all of it. Mounts of both kinds stay through all of that, at work."""
import contextlib
import itertools
import os
import re
import shutil
import signal
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management
import trees
from worker import PATIENCE_S, Worker

WORK_DIR, RUN_DIR = "/var/lib/glusterd", "/var/run/gluster"
OPTIONS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "packaging/glusterd.vol")
UP_S = 120
HERE = "%s:" % harness.ADDRESS
HALF, STREAM_S = "half", 0.3    # a volume that comes and goes until glusterd is killed
TAKEN = "another program has changed"


def processes(name):
    """Pids in our namespace whose program is called so."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/cmdline" % pid, "rb") as data:
                program = data.read().split(b"\0")[0].decode()
        except OSError:
            continue
        if os.path.basename(program) == name:
            found.append(int(pid))
    return found


def are_gone(pids):
    """No zombies either, which a genuine glusterd takes for running bricks: we are the parent of who
    lost his own."""
    for pid in pids:
        with contextlib.suppress(ChildProcessError):
            os.waitpid(pid, os.WNOHANG)
    return not any(os.path.exists("/proc/%d" % pid) for pid in pids)


class Side:
    """One of the two implementations, as the server of this host."""
    kind = None

    def __init__(self, test):
        self.test = test

    def gluster(self, line, ok=(0,)):
        return self.test.run(self.words + line.split(), limit=200, ok=ok).text

    def stop(self, do_bricks_stay):
        """The service alone leaves its bricks to the next one, which may be ours: a genuine one
        does not find those that we started."""
        self.stop_daemon()
        if do_bricks_stay:
            return
        bricks = processes("glusterfsd")
        for pid in bricks:
            os.kill(pid, signal.SIGTERM)
        self.test.require(harness.wait_for(lambda: are_gone(bricks), UP_S)[0], "the bricks end")

    def mount(self, volume, directory):
        self.test.run([harness.program_path(self.kind, "glusterfs"), "-s", harness.ADDRESS,
                       "--volfile-id=/" + volume, "-l", "%s.log" % directory, directory], limit=UP_S)

    def info(self):
        """Of `volume info`: a genuine daemon turns the order of options round when it starts, and
        drops auth.any-user, which it does not know."""
        return sorted(line.strip() for line in self.gluster("volume info").splitlines()
                      if not line.startswith("auth.any-user: "))

    def is_served(self, bricks):
        said = self.gluster("--xml volume status", ok=None)
        return said.count("<status>1</status>") == bricks


class Genuine(Side):
    kind = "genuine"
    words = ["gluster", "--mode=script"]

    def start(self):
        """With the options that our package leaves to it."""
        self.test.run(["glusterd", "-f", OPTIONS, "-p", "/run/glusterd.pid", "-l",
                       self.test.scratch + "/genuine"], limit=UP_S)
        self.test.require(harness.wait_for(lambda: "UUID" in self.gluster("pool list", ok=None),
                                           UP_S)[0], "glusterd answers")

    def stop_daemon(self):
        for pid in processes("glusterd"):
            os.kill(pid, signal.SIGTERM)
        self.test.require(harness.wait_for(lambda: not processes("glusterd"), UP_S)[0],
                          "glusterd ends")


class Ours(Side):
    kind = "ours"

    def __init__(self, test):
        super().__init__(test)
        self.glusterd = management.Glusterd(test, options={"working-directory": WORK_DIR,
                                                           "run-directory": RUN_DIR})
        self.glusterd.run_dir, self.glusterd.socket = RUN_DIR, "/var/run/glusterd.socket"
        self.words = self.glusterd.cli
        self.read = 0

    def start(self):
        self.glusterd.start()

    def stop_daemon(self):
        """It is killed at work: what it was at is there or not, and in nobody's way."""
        timer = threading.Timer(self.test.random.random() * STREAM_S, os.kill,
                                (self.glusterd.pid, signal.SIGKILL))
        timer.start()
        home = self.test.fresh_dir("half")
        with contextlib.suppress(OSError, management.Refused):
            for number in itertools.count():
                self.glusterd.ask("volume-create", volume=HALF, force=True,
                                  bricks=["%s:%s/%d" % (harness.ADDRESS, home, number)])
                self.glusterd.ask("volume-delete", volume=HALF)
        self.glusterd.kill9()

    def new_log(self):
        """What was logged since the last question."""
        with open(self.glusterd.log, encoding="utf-8", errors="replace") as data:
            data.seek(self.read)
            text = data.read()
            self.read = data.tell()
        return text


class Scene:
    def __init__(self, test):
        self.test = test
        self.bricks = test.fresh_dir("bricks")
        self.counts = {}                # of bricks, by volume that is started
        self.mounts = {}                # that stay: directory by (volume, kind)
        self.workers = {}
        self.info, self.seen, self.stored = None, {}, {}

    # -- what is there

    def see(self):
        """What a user finds in each mount that stays."""
        return {" ".join(name): without_workers(trees.snapshot(directory))
                for name, directory in self.mounts.items()}

    def store(self):
        """What the bricks have."""
        return {name: without_workers(trees.snapshot(os.path.join(self.bricks, name), False))
                for name in sorted(os.listdir(self.bricks))}

    def compare(self, side):
        """Nothing differs from what the other side left."""
        test, info = self.test, side.info()
        test.equal([line for line in info if line not in self.info], [], "no other volumes")
        test.equal([line for line in self.info if line not in info], [], "nothing lost")
        for then, now in ((self.seen, self.see()), (self.stored, self.store())):
            test.equal(sorted(now), sorted(then), "the same places")
            for name, tree in then.items():
                test.equal(trees.differences(now.get(name, {}), tree), [], "the files of " + name)

    def hand_over(self, side, do_bricks_stay=False):
        """All that the next one has to find, and the end of this one."""
        for directory in self.mounts.values():
            # It fails after deletions on GlusterFS's bricks, which cannot sync their file system.
            self.test.run(["sync", "-f", directory], limit=UP_S, ok=(0, 1))
        self.info, self.seen = side.info(), self.see()
        side.stop(do_bricks_stay)
        self.stored = self.store()

    # -- what is done

    def create(self, side, volume, bricks=1):
        self.counts[volume] = bricks
        side.gluster("volume create %s %s force" % (volume, " ".join(
            "%s:%s/%s-%d" % (harness.ADDRESS, self.bricks, volume, number)
            for number in range(bricks))))
        side.gluster("volume start " + volume)

    def fill(self, side, volume):
        """Through a mount that stays, or one of the moment."""
        stays = [directory for (name, _), directory in self.mounts.items() if name == volume]
        directory = stays[0] if stays else self.test.fresh_dir("moment")
        if not stays:
            side.mount(volume, directory)
        trees.fill_named(directory, "tree-%d" % len(os.listdir(directory)), self.test.random, 40)
        if not stays:
            self.test.run(["umount", directory])

    def stop(self, side, volume):
        side.gluster("volume stop " + volume)
        del self.counts[volume]

    def stay(self, side, volume):
        directory = self.mounts[volume, side.kind] = self.test.fresh_dir(volume + "-" + side.kind)
        side.mount(volume, directory)
        self.workers[volume, side.kind] = Worker(
            directory, PATIENCE_S if side.kind == "ours" else 0)

    def await_connections(self):
        """A worker needs only one brick, and a genuine mount lists what the connected ones have."""
        self.test.await_true(lambda: all(harness.bricks_connected(directory) == self.counts[volume]
                                         for (volume, _), directory in self.mounts.items()),
                             "the mounts reach all bricks")

    def check_workers(self, what):
        for (volume, kind), worker in self.workers.items():
            self.test.check(worker.goes_on(UP_S), "%s: the %s mount of %s goes on (%s)" % (
                what, kind, volume, worker.error))


def without_workers(tree):
    return {path: known for path, known in tree.items()
            if b"worker-" not in path and b".glusterfs" not in path}


def take_back(test, genuine, ours):
    """The last change of ours, and the only one of the other's. Then the host is as new again."""
    before = set(os.listdir(WORK_DIR))
    ours.start()
    ours.gluster("volume create brief %s%s force" % (HERE, test.fresh_dir("brief")))
    ours.glusterd.kill9()
    genuine.start()
    genuine.gluster("volume delete brief")
    genuine.stop(False)
    ours.start()
    test.check("brief" not in ours.gluster("volume list"), "what the other one deleted is gone")
    ours.glusterd.kill9()
    for name in set(os.listdir(WORK_DIR)) - before:
        path = os.path.join(WORK_DIR, name)
        shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)


def begin(scene, genuine, ours):
    """The genuine one's host: a volume for both kinds of mounts, and one that we only serve."""
    genuine.start()
    scene.create(genuine, "plain")
    scene.create(genuine, "wide", 2)
    scene.stay(ours, "plain")
    scene.stay(genuine, "plain")
    scene.stay(genuine, "wide")


def work(scene, side, turn):
    """What an owner does with his volumes, also with those that the other one made."""
    volume = "v%d" % turn
    scene.create(side, volume)
    for name in ("plain", "wide", volume):
        side.gluster("volume set %s user.turn %s-%d" % (name, side.kind, turn))
        scene.fill(side, name)
    side.gluster("volume set plain performance.cache-size %dMB" % (turn + 32))
    side.gluster("volume set wide client.event-threads 3" if turn % 2 else
                 "volume reset wide client.event-threads")
    if turn >= 1:
        scene.stop(side, "v%d" % (turn - 1))
    if turn >= 2:
        side.gluster("volume delete v%d" % (turn - 2))
    scene.check_workers("changed by " + side.kind)


def arrive(scene, side, turn):
    """After the other one's end."""
    test = scene.test
    side.start()
    if HALF in side.gluster("volume list").split():
        side.gluster("volume delete " + HALF)
    if side.kind == "ours" and turn > 1:
        test.check(re.search("%s.*volume v%d is new" % (TAKEN, turn - 1), side.new_log()),
                   "what the other one changed is told")
    test.require(harness.wait_for(lambda: side.is_served(sum(scene.counts.values())), UP_S)[0],
                 "turn %d: all bricks are online" % turn)
    scene.check_workers("served by " + side.kind)
    scene.await_connections()
    scene.compare(side)


def story(test):
    genuine, ours = Genuine(test), Ours(test)
    scene = Scene(test)
    with test.step("a volume that ours makes and the genuine one deletes", limit=600):
        take_back(test, genuine, ours)
    with test.step("a genuine glusterd begins", limit=600):
        begin(scene, genuine, ours)
        work(scene, genuine, 0)
        scene.hand_over(genuine)
    for turn in range(1, test.number(4, 7)):
        side = ours if turn % 2 else genuine
        with test.step("turn %d: %s" % (turn, side.kind), limit=600):
            arrive(scene, side, turn)
            work(scene, side, turn)
            scene.hand_over(side, do_bricks_stay=turn % 4 == 2)


if __name__ == "__main__":
    harness.main(story, __doc__)
