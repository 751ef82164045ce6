#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Many volumes on one server, and many changes of one: what it takes, in time and in memory."""
import os
import re
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import idler
import management

STATUS_S_MAX = 2
BRICK_KB_MAX = 8 * 1024         # of a brick that nobody uses
GROWTH_KB_MAX = 1024            # of any daemon, over all changes of options but the first
WARM_UP = 300                   # of them: each kind was made, and the log was compacted twice
# glusterd makes a health report 5 s after its start and then at least every 30 s. For 200 volumes
# one takes some 3 MB for a moment, and the first ones touch pages of the heap that stay resident.
WARM_UP_S = 40                  # at least
READINGS = 3                    # a second apart; the lowest counts, as a report may be under way
# glusterd has about eight fibers for each volume. They reuse each other's stacks, so each stack
# in time has as many pages as the deepest of them needs.
STACKS_KB_MAX = 32              # more for each volume, outside the heap
OPTIONS = [["performance.write-behind", ("on", "off")], ["features.read-only", ("off", "on")],
           ["diagnostics.client-log-level", ("INFO", "WARNING")], ["server.root-squash",
                                                                    ("off", "on")],
           ["performance.cache-size", ("32MB", "64MB", "128MB")]]


def resident_kb(pid, key="VmRSS:"):
    with open("/proc/%d/status" % pid, encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(key))


def heap_kb(pid):
    """glusterd has one heap, with everything below 64 KiB."""
    with open("/proc/%d/smaps" % pid, encoding="utf-8") as smaps:
        return sum(map(int, re.findall(r"(?ms)\[heap\]$.*?^Rss: +(\d+)", smaps.read())))


class Scene:
    def __init__(self, test):
        self.test = test
        self.bricks = test.fresh_dir("bricks")
        self.names = ["v%03d" % number for number in range(test.number(30, 200))]
        self.glusterd = management.Glusterd(test).start()

    def path(self, name):
        return self.bricks + "/" + name

    def nodes(self):
        """{volume: its brick's line of `volume status`}"""
        return {volume["name"]: volume["nodes"][0]
                for volume in self.glusterd.ask("volume-status")["volumes"] if volume["nodes"]}

    def pids(self):
        return {name: node["pid"] for name, node in self.nodes().items() if node["online"]}

    def await_online(self, what):
        began = time.monotonic()
        done = harness.wait_for(lambda: len(self.pids()) == len(self.names), 20 * len(self.names))[0]
        print("  %s: all online after %.1f s" % (what, time.monotonic() - began), flush=True)
        self.test.check(done, "%s: every brick is online" % what)


def make_all(scene):
    for command in ("volume-create", "volume-start"):
        began = time.monotonic()
        for name in scene.names:
            more = {"bricks": ["%s:%s" % (harness.ADDRESS, scene.path(name))], "force": True,
                    "transport": "tcp"} if command == "volume-create" else {}
            scene.glusterd.ask(command, volume=name, **more)
        spent = time.monotonic() - began
        print("  %s: %.1f s, %.0f ms each" % (command, spent, 1000 * spent / len(scene.names)),
              flush=True)
    scene.await_online("started")


def look(scene):
    times, machine = [], idler.Idler(scene.test.scratch)
    for _ in range(5):
        began = time.monotonic()
        text = scene.test.run(scene.glusterd.cli + ["volume", "status"]).text
        times.append(time.monotonic() - began)
    scene.test.in_time("volume status", times, STATUS_S_MAX, machine)
    scene.test.equal(text.count("Status of volume: "), len(scene.names), "volumes in the table")
    sizes = sorted(resident_kb(pid) for pid in scene.pids().values())
    print("  resident: glusterd %d KB, bricks from %d to %d KB; %d are allowed" %
          (resident_kb(scene.glusterd.pid), sizes[0], sizes[-1], BRICK_KB_MAX), flush=True)
    scene.test.check(sizes[-1] <= BRICK_KB_MAX, "an idle brick is small: %d KB" % sizes[-1])


def start_again(scene):
    before = scene.pids()
    scene.glusterd.stop()
    scene.glusterd.start()
    scene.await_online("glusterd again")
    scene.test.equal(scene.pids(), before, "the bricks never noticed")


def reboot(scene):
    before = scene.pids()
    scene.glusterd.kill9()
    for pid in before.values():
        os.kill(pid, signal.SIGKILL)
    scene.glusterd.start()
    scene.await_online("after a reboot")
    scene.test.check(not set(before.values()) & set(scene.pids().values()), "by new processes")


def change(scene, number):
    key, values = OPTIONS[number % len(OPTIONS)]
    value = values[number // len(OPTIONS) % len(values)]
    scene.glusterd.ask("volume-set", volume=scene.names[0], pairs=[[key, value]])


def mount_first(scene):
    """The pid of a mount of the first volume."""
    mount, pid_file = scene.test.fresh_dir("mount"), scene.glusterd.home + "/mount.pid"
    scene.test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                    "--volfile-id=" + scene.names[0], "-p", pid_file, "-l",
                    scene.glusterd.home + "/mount.log", mount], limit=90)
    os.listdir(mount)
    with open(pid_file, encoding="ascii") as data:
        return mount, int(data.read())


def lowest(sizes):
    readings = []
    for _ in range(READINGS):
        time.sleep(1)
        readings.append(sizes())
    return {who: min(reading[who] for reading in readings) for who in readings[0]}


def set_often(scene):
    test, count = scene.test, scene.test.number(300, 10000)
    mount, pid = mount_first(scene)
    pids = {"glusterd": scene.glusterd.pid, "brick": scene.pids()[scene.names[0]], "mount": pid}
    sizes = lambda: {"glusterd's heap": heap_kb(pids["glusterd"]),
                     **{who: resident_kb(pid) for who, pid in pids.items()}}
    fresh, warm_up, due = sizes(), 0, time.monotonic() + WARM_UP_S
    while warm_up < WARM_UP or time.monotonic() < due:
        change(scene, warm_up)
        warm_up += 1
    before, began = lowest(sizes), time.monotonic()
    for number in range(warm_up, warm_up + count):
        change(scene, number)
    print("  %.1f ms a change" % (1000 * (time.monotonic() - began) / count))
    for who, size in lowest(sizes).items():
        allowed = GROWTH_KB_MAX + (STACKS_KB_MAX * len(scene.names) if who == "glusterd" else 0)
        print("  %s: %d KB, %d after %d changes, %d at the end; %d more are allowed" %
              (who, fresh[who], before[who], warm_up, size, allowed), flush=True)
        test.check(size - before[who] <= allowed, "%s stays small: from %d to %d KB" %
                   (who, before[who], size))
    test.run(["umount", mount])


def tear_down(scene):
    for name in scene.names:
        scene.glusterd.ask("volume-stop", volume=name, force=True)
    scene.test.equal(scene.pids(), {}, "stopped: nothing runs")


def story(test):
    scene = Scene(test)
    for name, act, limit in (
            ("volumes are made and started", make_all, 6000),
            ("they are looked at", look, 200),
            ("glusterd is started again", start_again, 600),
            ("the server is started again", reboot, 6000),
            ("options are set", set_often, 6000),
            ("they are stopped", tear_down, 3000)):
        with test.step(name, limit=limit):
            act(scene)


os.environ.setdefault("MORTAR_TEST_DIR", "/dev/shm")     # not the disk is measured
harness.main(story, __doc__)
