#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterd is killed at random moments of a stream of commands, also while it starts: what it had
acknowledged is there, and of the command that it was at all or nothing: in its answers, its files,
on the bricks' disks, and in the processes that run. A volume beside that, and its mount, notice
nothing. Then its disk is full, a brick hangs, and all of it starts in any order."""
import contextlib
import copy
import os
import re
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management
from worker import BACK_S, Worker

LABEL = "trusted.glusterfs.volume-id"
VOLUMES_MAX = 4
KINDS = ["volume-create", "volume-start", "volume-stop", "volume-set", "volume-reset",
         "volume-delete"]
AIM_S = 0.04                    # a kill is so long after the beginning of a command, at most
PAUSE_S_MAX = 10                # of a mount beside it, on a busy machine
DISK_MB = 16                    # of the working directory
CREATED, STARTED, STOPPED = range(3)


class Model:
    """What the volumes should be: {name: {brick, status, options}}, and the next command for them."""

    def __init__(self, random, home):
        self.random, self.home, self.count = random, home, 0
        self.volumes = {}

    def next(self):
        """(command, its fields, the volumes when it has succeeded)"""
        random, after = self.random, copy.deepcopy(self.volumes)
        self.count += 1
        names = sorted(set(after) - {"stays"})
        if len(names) < random.randrange(VOLUMES_MAX + 1):
            name = "v%d" % self.count
            after[name] = {"brick": "%s/%s" % (self.home, name), "status": CREATED, "options": {}}
            return "volume-create", {"volume": name, "force": True, "bricks": [
                "%s:%s" % (harness.ADDRESS, after[name]["brick"])]}, after
        name = random.choice(names + ["stays"])
        volume = after[name]
        if name == "stays" or random.randrange(3) == 0:
            return self.option(name, volume, after)
        if volume["status"] == STARTED:
            volume["status"] = STOPPED
            return "volume-stop", {"volume": name}, after
        if random.randrange(2):
            volume["status"] = STARTED
            return "volume-start", {"volume": name}, after
        del after[name]
        return "volume-delete", {"volume": name}, after

    def option(self, name, volume, after):
        """Three at once: one goes into the volume files, too."""
        if volume["options"] and self.random.randrange(4) == 0:
            volume["options"] = {}
            return "volume-reset", {"volume": name}, after
        volume["options"] = {"user.first": str(self.count), "user.second": str(self.count),
                             "network.ping-timeout": str(100 + self.count % 900)}
        return "volume-set", {"volume": name, "pairs": [
            list(pair) for pair in volume["options"].items()]}, after


class Scene:
    def __init__(self, test):
        self.test = test
        self.glusterd = management.Glusterd(test)
        self.work_dir = self.glusterd.options["working-directory"]
        os.mkdir(self.work_dir)
        test.run(["mount", "-t", "tmpfs", "-o", "size=%dm" % DISK_MB, "tmpfs", self.work_dir])
        self.home, self.mount = test.fresh_dir("bricks"), test.fresh_dir("mount")
        test.run(["mount", "-t", "tmpfs", "-o", "size=512m", "tmpfs",
                  self.home])  # hundreds of bricks go at once
        self.model = Model(test.random, self.home)
        self.worker = None

    def set_up(self):
        self.glusterd.start()
        volume = {"brick": self.home + "/stays", "status": STARTED, "options": {}}
        self.glusterd.ask("volume-create", volume="stays", force=True,
                          bricks=["%s:%s" % (harness.ADDRESS, volume["brick"])])
        self.glusterd.ask("volume-start", volume="stays")
        self.model.volumes["stays"] = volume
        self.mount_at(self.mount)
        self.worker = Worker(self.mount)

    def mount_at(self, directory):
        self.test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                       "--volfile-id=/stays", "-l", directory + ".log", directory], limit=90)

    # -- the stream

    def stream(self, aim, timer):
        """Commands until glusterd is gone, which timer sees to from the first `aim` on. Returns
        what the last one would have made."""
        while True:
            command, fields, after = self.model.next()
            if command == aim:
                timer.start()
                aim = None
            try:
                answer = self.glusterd.ask_any(command, **fields)
            except (OSError, management.Refused):
                return command, after
            self.test.equal(answer["ret"], 0, "%s %s: %s" % (command, fields["volume"],
                                                             answer.get("message")))
            self.model.volumes = after

    def kill_at_work(self):
        """In a command of each kind as often, or soon after it: most take a few milliseconds."""
        delay_s = self.test.random.random() ** 2 * AIM_S
        timer = threading.Timer(delay_s, os.kill, (self.glusterd.pid, signal.SIGKILL))
        command, after = self.stream(self.test.random.choice(KINDS), timer)
        timer.join()
        self.glusterd.kill9()
        return command, after

    def kill_at_start(self):
        self.glusterd.spawn(["-N", "-l", self.glusterd.log] + self.glusterd.argv())
        time.sleep(self.test.random.random() * 0.2)
        self.glusterd.kill9()

    # -- what is there afterwards

    def found(self):
        """As the model says it, from glusterd's answers."""
        known = {"user.first", "user.second", "network.ping-timeout"}
        return {volume["name"]: {
            "brick": volume["bricks"][0]["name"].split(":", 1)[1], "status": volume["status"],
            "options": {key: value for key, value in volume["options"] if key in known}}
                for volume in self.glusterd.ask("volume-info")["volumes"]}

    def check(self, what, after):
        """All that the last command did, or nothing of it."""
        before, found = self.model.volumes, self.found()
        self.test.check(found in (before, after), "%s: %s is neither %s nor %s" % (
            what, found, before, after))
        self.model.volumes = found
        self.check_files(what, found)
        for name in set(before) | set(after):
            brick = (before.get(name) or after[name])["brick"]
            self.test.equal(os.path.exists(brick), name in found or name in before,
                            "%s: the directory of %s" % (what, name))
            self.test.equal(has_label(brick), name in found or name in before,
                            "%s: the label of %s" % (what, name))
        self.check_processes(what, found)

    def check_files(self, what, found):
        vols = self.work_dir + "/vols"
        self.test.equal(sorted(os.listdir(vols)), sorted(found), what + ": folders of volumes")
        for name, volume in found.items():
            info = read("%s/%s/info" % (vols, name)).splitlines()
            mount = read("%s/%s/%s.tcp-fuse.vol" % (vols, name, name))
            options = volume["options"]
            self.test.check("status=%d" % volume["status"] in info and
                            all("%s=%s" % pair in info for pair in options.items()) and
                            ("user.first" in "".join(info)) == bool(options),
                            "%s: the file of %s says %s: %s" % (what, name, volume, info))
            self.test.equal(re.findall(r"option ping-timeout (\d+)", mount)[:1] or ["42"],
                            [options.get("network.ping-timeout", "42")],
                            "%s: what mounts of %s get" % (what, name))

    def check_processes(self, what, found):
        """Bricks of started volumes answer, and there is no other."""
        started = sorted(volume["brick"] for volume in found.values()
                         if volume["status"] == STARTED)
        self.test.check(harness.wait_for(lambda: served() == started and all(
            self.glusterd.port_of(brick) for brick in started), BACK_S)[0],
                        "%s: %s are served, and not %s" % (what, served(), started))


def read(path):
    with open(path, encoding="utf-8") as data:
        return data.read()


def has_label(path):
    try:
        return bool(os.getxattr(path, LABEL))
    except OSError:
        return False


def served():
    """Directories of the bricks that run, one for each process."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/cmdline" % pid, "rb") as data:
                words = data.read().decode().split("\0")
        except OSError:
            continue
        if os.path.basename(words[0]) == "glusterfsd" and "--brick-name" in words:
            found.append(words[words.index("--brick-name") + 1])
    return sorted(found)


def glusterd_is_killed(scene):
    test, glusterd = scene.test, scene.glusterd
    pid = glusterd.brick_pid("stays", scene.home + "/stays")
    hit = {}
    for number in range(test.number(15, 300)):
        command, after = scene.kill_at_work()
        hit[command] = hit.get(command, 0) + 1
        if number % 3 == 0:
            scene.kill_at_start()
        glusterd.start()
        scene.check("killed %d, at %s" % (number + 1, command), after)
    print("  killed at " + ", ".join("%s %d" % pair for pair in sorted(hit.items())), flush=True)
    test.equal(glusterd.brick_pid("stays", scene.home + "/stays"), pid, "the brick beside it stays")
    test.check(scene.worker.goes_on(), "and so does its mount (%s)" % scene.worker.error)
    test.timed(scene.worker.longest_s < PAUSE_S_MAX, "%d rounds of a mount beside it, the longest "
               "%.2f s" % (scene.worker.rounds, scene.worker.longest_s))
    for lost in ("another program has changed", "damaged", "are missing"):
        test.check(lost not in read(glusterd.log), "no start found that files or log " + lost)


def file_is_damaged(scene):
    """By hand, or by a disk: the others serve on, and what glusterd knew of the volume holds."""
    glusterd, before = scene.glusterd, scene.found()
    pid = glusterd.brick_pid("stays", scene.home + "/stays")
    glusterd.kill9()
    info = scene.work_dir + "/vols/stays/info"
    text = read(info)
    with open(info, "w", encoding="utf-8") as out:
        out.write(text[:len(text) // 2])
    glusterd.start()
    scene.check("half an info", before)
    scene.test.equal(read(scene.work_dir + "/stays.info.damaged"), text[:len(text) // 2],
                     "the damaged one is kept")
    scene.test.equal(glusterd.brick_pid("stays", scene.home + "/stays"), pid, "its brick stays")
    scene.test.check(scene.worker.goes_on(), "and its mount (%s)" % scene.worker.error)


def disk_is_full(scene):
    """Each command says why it fails and changes nothing; a restart does not need room either."""
    test, glusterd, before = scene.test, scene.glusterd, scene.found()
    filler = scene.work_dir + "/filler"
    with open(filler, "wb") as out:
        subprocess.run(["dd", "if=/dev/zero", "bs=4k"], stdout=out, stderr=subprocess.DEVNULL,
                       check=False)
    commands = [("volume-create", {"volume": "full", "force": True, "bricks": [
                    "%s:%s/full" % (harness.ADDRESS, scene.home)]}),
                ("volume-set", {"volume": "stays", "pairs": [["user.first", "full"]]}),
                ("volume-stop", {"volume": "stays"})]
    for restarted in (False, True):
        for command, fields in commands:
            answer = glusterd.ask_any(command, **fields)
            test.check(answer["ret"] != 0 and "No space left on device" in answer["message"],
                       "%s on a full disk: %s" % (command, answer))
        test.equal(scene.found(), before, "nothing has changed")
        test.check(not os.path.exists(scene.home + "/full"), "nor is there a directory")
        if not restarted:
            glusterd.kill9()
            glusterd.start()
    os.unlink(filler)
    for command, fields in commands[:2]:
        glusterd.ask(command, **fields)
    glusterd.ask("volume-delete", volume="full")
    scene.check_processes("after a full disk", before)
    test.check(scene.worker.goes_on(), "the mount goes on (%s)" % scene.worker.error)


def disk_is_full_at_times(scene):
    """Somebody fills it, and makes room again, while commands run: also in the midst of one."""
    test, glusterd, done = scene.test, scene.glusterd, threading.Event()

    def flicker():
        while not done.is_set():
            with open(scene.work_dir + "/filler", "wb", buffering=0) as out:
                with contextlib.suppress(OSError):
                    while not done.is_set():
                        out.write(b"x" * 65536)
                done.wait(0.02)
            os.unlink(scene.work_dir + "/filler")
            done.wait(0.02)

    thread = threading.Thread(target=flicker, daemon=True)
    thread.start()
    refused, count = 0, test.number(100, 1000)
    for _ in range(count):
        command, fields, after = scene.model.next()
        answer = glusterd.ask_any(command, **fields)
        if answer["ret"] == 0:
            scene.model.volumes = after
        else:
            refused += 1
            test.check("No space left on device" in answer["message"], "%s: %s" % (command, answer))
    done.set()
    thread.join()
    print("  %d of %d commands refused" % (refused, count), flush=True)
    scene.check("the disk flickered", scene.model.volumes)
    glusterd.kill9()
    glusterd.start()
    scene.check("and glusterd was killed", scene.model.volumes)


def brick_hangs(scene):
    """`start force` says that it succeeded when every brick answers, and not before."""
    test, glusterd = scene.test, scene.glusterd
    pid = glusterd.brick_pid("stays", scene.home + "/stays")
    os.kill(pid, signal.SIGSTOP)
    answers = []
    asking = threading.Thread(target=lambda: answers.append(
        glusterd.ask_any("volume-start", volume="stays", force=True)), daemon=True)
    asking.start()
    asking.join(3)
    test.equal(answers, [], "no answer while a brick hangs")
    os.kill(pid, signal.SIGCONT)
    asking.join(BACK_S)
    test.check(answers and answers[0]["ret"] == 0, "but when it answers: %s" % answers)


def host_starts_again(scene):
    """All of it is killed, and comes back as after a power cut: the mounts of the host before
    glusterd or after it, the run directory empty, or with pids that are somebody else's by now. The
    mount that stays is another host's."""
    test, glusterd = scene.test, scene.glusterd
    started = scene.found()
    started = {name: one["brick"] for name, one in started.items() if one["status"] == STARTED}
    own = test.fresh_dir("own")
    stranger = subprocess.Popen(["sleep", "3600"])
    for number in range(test.number(4, 15)):
        pids = {name: glusterd.brick_pid(name, brick) for name, brick in started.items()}
        glusterd.kill9()
        for pid in pids.values():
            os.kill(pid, signal.SIGKILL)
        forget(glusterd.run_dir, stranger.pid if number % 4 > 1 else None)
        parts = [glusterd.start, lambda: scene.mount_at(own)]
        began = []
        for part in parts if number % 2 else reversed(parts):
            began.append(threading.Thread(target=part, daemon=True))
            began[-1].start()
            time.sleep(test.random.random() * 2)
        for thread in began:
            thread.join(BACK_S)
        scene.check_processes("start %d" % (number + 1), scene.model.volumes)
        test.check(harness.is_mount_point(own) and os.path.exists(own + "/file") == (number > 0),
                   "start %d: the host's mount is there" % (number + 1))
        with open(own + "/file", "w", encoding="ascii") as out:
            out.write("there")
        test.check(scene.worker.goes_on(), "the other host's goes on (%s)" % scene.worker.error)
        test.run(["umount", own])
    test.equal(stranger.poll(), None, "who has the pid of a former brick is left alone")
    stranger.kill()


def forget(run_dir, pid):
    """What a reboot leaves of the run directory: nothing; or files that name another process."""
    for folder, _, names in os.walk(run_dir):
        for name in names:
            path = os.path.join(folder, name)
            if pid and name.endswith(".pid"):
                with open(path, "w", encoding="ascii") as out:
                    out.write("%d\n" % pid)
            else:
                os.unlink(path)


def story(test):
    scene = Scene(test)
    for name, act, limit in (
            ("a volume with a mount", scene.set_up, 300),
            ("glusterd is killed", lambda: glusterd_is_killed(scene), 7200),
            ("a file is damaged", lambda: file_is_damaged(scene), 300),
            ("its disk is full", lambda: disk_is_full(scene), 300),
            ("its disk is full at times", lambda: disk_is_full_at_times(scene), 1200),
            ("a brick hangs", lambda: brick_hangs(scene), 300),
            ("the host starts again", lambda: host_starts_again(scene), 3600)):
        with test.step(name, limit=limit):
            act()
    with test.step("the end", limit=100):
        scene.worker.end()
        test.run(["umount", scene.mount])


harness.main(story, __doc__)
