#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A volume stays: its brick is killed, its port taken, glusterd killed, all of it started in any
order; strangers send what they like. A mount at work beside it sees pauses and no error."""
import contextlib
import errno
import json
import os
import random
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import idler
import management
from worker import BACK_S, Worker

STRANGER = "10.77.0.9"
GROWTH_KB = 32 * 1024
PROMISED_S = 3                  # until a killed brick is back, and until an option acts
LATE_S = 22                     # a mount waits on after 20
TOLD_S = 1                      # until glusterd says so of a dead one
LABEL = "trusted.glusterfs.volume-id"


class Scene:
    def __init__(self, test):
        self.test = test
        self.brick = test.fresh_dir("brick")
        self.mount = test.fresh_dir("mount")
        self.glusterd = management.Glusterd(test).start()
        self.worker = None

    def pid(self):
        return self.glusterd.brick_pid("v", self.brick)

    def await_other_pid(self, old, what):
        began = time.monotonic()
        back = harness.wait_for(lambda: self.pid() not in (0, old) and
                                self.glusterd.port_of(self.brick), BACK_S)[0]
        took_s = time.monotonic() - began
        self.test.check(back, "%s: the brick is back after %.2f s" % (what, took_s))
        return took_s

    def kill_brick(self):
        pid = self.pid()
        os.kill(pid, signal.SIGKILL)
        return pid

    def check_worker(self, what):
        self.test.check(self.worker.goes_on(), "%s: the mount goes on (%s)" % (what,
                                                                               self.worker.error))


def set_up(scene):
    test, glusterd = scene.test, scene.glusterd
    glusterd.ask("volume-create", volume="v", transport="tcp", force=True,
                 bricks=["%s:%s" % (harness.ADDRESS, scene.brick)])
    test.equal(glusterd.port_of(scene.brick), 0, "no port before the start")
    glusterd.ask("volume-start", volume="v")
    port = glusterd.port_of(scene.brick)
    test.check(harness.port_answers(port), "started: its port answers")
    words = read_words(scene.pid())
    for flag, value in (("-s", harness.ADDRESS), ("--brick-name", scene.brick),
                        ("--brick-port", str(port)), ("--volfile-id", "v.%s.%s" % (
                            harness.ADDRESS, scene.brick.strip("/").replace("/", "-")))):
        test.check([flag, value] in [words[at:at + 2] for at in range(len(words))],
                   "%s %s is in the brick's command line: %s" % (flag, value, words))
    test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
              "--volfile-id=/v", "-l", glusterd.home + "/mount.log", scene.mount], limit=90)


def read_words(pid):
    with open("/proc/%d/cmdline" % pid, encoding="utf-8") as data:
        return data.read().split("\0")


def writes(directory):
    try:
        with open(directory + "/probe", "w", encoding="ascii") as out:
            out.write("x")
        return True
    except OSError as error:
        if error.errno != errno.EROFS:
            raise
        return False


def options_act(scene):
    """On the brick and in the mount, which hear of it: neither is started anew."""
    test, pid = scene.test, scene.pid()
    times, machine = [], idler.Idler(test.scratch)
    for value, expected in (("on", False), ("off", True)) * test.number(3, 8):
        began = time.monotonic()
        scene.glusterd.ask("volume-set", volume="v", pairs=[["features.read-only", value]])
        done = harness.wait_for(lambda: writes(scene.mount) == expected, BACK_S)[0]
        times.append(time.monotonic() - began)
        test.check(done, "read-only %s acts" % value)
    test.in_time("an option acts", times, PROMISED_S, machine)
    test.equal(scene.pid(), pid, "the brick's process is the same")
    scene.worker = Worker(scene.mount)
    scene.check_worker("options changed")


def brick_dies(scene):
    port = scene.glusterd.port_of(scene.brick)
    times, machine = [], idler.Idler(scene.test.scratch)
    for number in range(scene.test.number(8, 20)):
        times.append(scene.await_other_pid(scene.kill_brick(), "killed %d" % (number + 1)))
        scene.check_worker("killed")
    scene.test.in_time("a killed brick is back", times, PROMISED_S, machine)
    scene.test.equal(scene.glusterd.port_of(scene.brick), port, "it kept its port")


def brick_stays_away(scene):
    """Its directory is another's for a while: nobody is sent to its port."""
    times, machine = [], idler.Idler(scene.test.scratch)
    for _ in range(scene.test.number(3, 8)):
        label = os.getxattr(scene.brick, LABEL)
        os.setxattr(scene.brick, LABEL, b"0123456789abcdef")
        pid, began = scene.kill_brick(), time.monotonic()
        told = began
        while scene.glusterd.port_of(scene.brick) and told < began + BACK_S:
            told = time.monotonic()         # it thinks for a second before it says that there is none
        times.append(told - began)
        os.setxattr(scene.brick, LABEL, label)
        scene.await_other_pid(pid, "its directory is its own again")
        scene.check_worker("away")
    scene.test.in_time("the port of a dead brick is told for", times, TOLD_S, machine)


def disk_is_late(scene):
    """A mount that began before it waits; and when something is mounted, the brick is tried at once."""
    away, target = scene.brick + ".away", scene.test.fresh_dir("late")
    pid = scene.kill_brick()
    os.rename(scene.brick, away)
    late = subprocess.Popen([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                             "--volfile-id=/v", "-l", scene.glusterd.home + "/late.log", target],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    time.sleep(LATE_S)
    scene.test.equal(late.poll(), None, "the mount waits")
    os.rename(away, scene.brick)
    machine = idler.Idler(scene.test.scratch)
    scene.test.run(["mount", "-t", "tmpfs", "-o", "size=1m", "disk", scene.test.fresh_dir("disk")])
    scene.test.in_time("a brick whose disk was late", [scene.await_other_pid(pid, "late")], PROMISED_S,
                       machine)
    said = late.communicate(timeout=60)[0].decode()
    scene.test.check(harness.is_mount_point(target), "it is mounted: " + said)
    scene.test.check("no brick could be reached within 20 s" in said, "the reason was told: " + said)
    scene.test.run(["umount", target])
    scene.test.check(harness.wait_for(lambda: not harness.errno_of(os.statvfs, scene.mount),
                                      BACK_S)[0], "the earlier mount reconnects too")


def port_is_taken(scene):
    """While glusterd cannot act, so that the port is surely taken first."""
    old = scene.glusterd.port_of(scene.brick)
    scene.glusterd.signal(signal.SIGSTOP)
    pid = scene.kill_brick()
    with socket.socket() as thief:
        thief.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        harness.wait_for(lambda: not harness.port_answers(old), BACK_S)
        thief.bind(("0.0.0.0", old))
        thief.listen()
        scene.glusterd.signal(signal.SIGCONT)
        scene.await_other_pid(pid, "port taken")
        scene.test.check(scene.glusterd.port_of(scene.brick) != old, "it has another port")
        scene.check_worker("port taken")


def glusterd_dies(scene):
    pid, port = scene.pid(), scene.glusterd.port_of(scene.brick)
    scene.glusterd.kill9()
    scene.check_worker("without glusterd")
    scene.glusterd.start()
    scene.test.check(harness.wait_for(lambda: scene.glusterd.port_of(scene.brick) == port,
                                      BACK_S)[0], "the next one knows the port")
    scene.test.equal(scene.pid(), pid, "and left the brick alone")
    scene.glusterd.stop()
    scene.test.check(os.path.exists("/proc/%d" % pid), "a clean end leaves the brick, too")
    scene.glusterd.start()
    scene.await_other_pid(scene.kill_brick(), "a brick that was found, killed")
    scene.check_worker("found and killed")


def all_dies(scene):
    """As after a power cut, but for the mount, which is another host's."""
    pid = scene.pid()
    scene.glusterd.kill9()
    scene.kill_brick()
    time.sleep(scene.test.random.random())
    scene.glusterd.start()
    scene.await_other_pid(pid, "all of it killed")
    scene.check_worker("all of it killed")


def processes_of(path):
    """Pids of the bricks that serve path, by their command lines; without the program that waits
    until its brick does."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open("/proc/%s/cmdline" % pid, "rb") as data, \
                open("/proc/%s/stat" % pid, encoding="ascii", errors="replace") as stat:
            words = data.read().split(b"\0")
            if words[0].endswith(b"glusterfsd") and path.encode() in words:
                found[int(pid)] = int(stat.read().rsplit(")", 1)[1].split()[1])
    return [pid for pid in found if pid not in found.values()]


def serving(path):
    """Pids of those that have opened what is below path."""
    found = []
    for pid in processes_of(path):
        with contextlib.suppress(OSError):
            if path + "/.glusterfs" in harness.opened(pid):
                found.append(pid)
    return found


class Watch:
    """Looks all the time how many processes serve path."""

    def __init__(self, path):
        self.path, self.most, self.is_over = path, [], False
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over:
            self.most = max(self.most, serving(self.path), key=len)
            time.sleep(0.005)

    def end(self):
        self.is_over = True
        self.thread.join()
        return self.most


def start_begin(sock, volume):
    """Asks for it, and does not wait for the answer."""
    management.send(sock, management.COMMAND, 1,
                    management.request("volume-start", volume=volume, force=True))


def glusterd_dies_starting(scene):
    """At any moment of a brick's start: it runs once afterwards, and never twice at a time."""
    test, brick, glusterd = scene.test, scene.test.fresh_dir("second"), scene.glusterd
    glusterd.ask("volume-create", volume="w", transport="tcp", force=True,
                 bricks=["%s:%s" % (harness.ADDRESS, brick)])
    watch = Watch(brick)
    for _ in range(test.number(5, 60)):
        with management.connect(glusterd.socket) as sock:
            start_begin(sock, "w")
            time.sleep(test.random.random() * 0.15)
            glusterd.kill9()
        glusterd.start()
        glusterd.ask("volume-start", volume="w", force=True)
        test.equal(processes_of(brick), [glusterd.brick_pid("w", brick)], "one brick runs")
        glusterd.ask("volume-stop", volume="w", force=True)
        test.equal(processes_of(brick), [], "and none afterwards")
    test.equal(len(watch.end()), 1, "one at a time")


def a_start_is_no_answer(scene):
    """A brick that a new glusterd finds while it waits for its volume file, and which then fails."""
    test, glusterd = scene.test, scene.glusterd
    with open("/proc/%d/cmdline" % scene.pid(), encoding="utf-8") as data:
        argv = data.read().split("\0")[:-1]
    glusterd.stop()
    old = scene.kill_brick()
    test.require(harness.wait_for(lambda: not harness.socket_answers(argv[argv.index("-S") + 1]),
                                  BACK_S)[0], "the former one is gone")
    with socket.create_server((harness.ADDRESS, 0)) as silent:
        silent.settimeout(BACK_S)
        starter = subprocess.Popen(argv + ["--volfile-server-port=%d" % silent.getsockname()[1]],
                                   stderr=subprocess.DEVNULL)
        with silent.accept()[0]:
            early = scene.pid()
            test.check(early not in (0, old), "it has a pid file")
            glusterd.start()
            test.check(not harness.wait_for(lambda: glusterd.port_of(scene.brick) and scene.pid() == early,
                                            1)[0], "nobody is sent to it")
    glusterd.ask("volume-start", volume="v", force=True)
    test.check(scene.pid() not in (0, early) and glusterd.port_of(scene.brick), "another one serves")
    starter.wait()
    scene.check_worker("a start that failed")


def run_is_emptied(scene):
    """Under a running brick, by somebody who cleans up: one process serves in the end, and glusterd
    knows it; whether it was there meanwhile or not."""
    test, glusterd, watch = scene.test, scene.glusterd, Watch(scene.brick)
    for name, is_there in (("glusterd was away", False), ("glusterd was there", True)):
        old = scene.pid()
        if not is_there:
            glusterd.kill9()
        for entry in os.listdir(glusterd.run_dir):
            path = os.path.join(glusterd.run_dir, entry)
            if os.path.isdir(path):
                shutil.rmtree(path)
            elif path != glusterd.socket:           # it lies elsewhere, as a rule
                os.unlink(path)
        if not is_there:
            glusterd.start()
        glusterd.ask("volume-start", volume="v", force=True)
        test.check(scene.pid() not in (0, old), name + ": another process serves")
        test.equal(processes_of(scene.brick), [scene.pid()], name + ": and no other")
        shown = glusterd.ask("volume-status", volume="v")
        test.check('"pid": %d' % scene.pid() in json.dumps(shown), "%s: %s" % (name, shown))
        test.check(harness.port_answers(glusterd.port_of(scene.brick)), name + ": its port")
        scene.check_worker(name)
    test.equal(len(watch.end()), 1, "one at a time")


def somebody_else_serves(scene):
    """Then a start says who, and nothing is ended."""
    test, glusterd, brick = scene.test, scene.glusterd, scene.test.fresh_dir("third")
    glusterd.ask("volume-create", volume="x", transport="tcp", force=True,
                 bricks=["%s:%s" % (harness.ADDRESS, brick)])
    other = test.brick("ours", dir=brick, stack="s4", name="other")
    answer = glusterd.ask_any("volume-start", volume="x")
    test.check(answer["ret"] != 0 and "(pid %d)" % other.pid in answer["message"],
               "the start tells whose it is: %s" % answer)
    test.check(other.is_running(), "who goes on")
    other.stop()
    glusterd.ask("volume-start", volume="x", force=True)
    glusterd.ask("volume-stop", volume="x", force=True)
    glusterd.ask("volume-delete", volume="x")


def log_of(scene):
    with open(scene.glusterd.log, encoding="utf-8", errors="replace") as data:
        return data.read()


def resident_kb(pid):
    with open("/proc/%d/status" % pid, encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS"))


def strangers_ask(scene):
    """Nothing that a stranger says changes anything; what clients may ask is answered."""
    test, server = scene.test, (harness.ADDRESS, management.PORT)
    port = scene.glusterd.port_of(scene.brick)
    brick = management.opaque(scene.brick.encode())

    def say(program, procedure, body):
        with management.connect(server, STRANGER) as sock:
            return management.call(sock, program, procedure, body)

    with management.connect(server, STRANGER) as sock:
        answer = management.ask(sock, "volume-stop", volume="v", force=True)
        test.check(answer["ret"] != 0, "a stranger cannot stop a volume: %s" % answer)
        test.equal(management.ask(sock, "volume-list").get("errno"), errno.EACCES, "nor list them")
        for name in "v", "w":
            scene.glusterd.ask("volume-allow", volume=name, hosts=[STRANGER], **{"any-user": True})
        test.equal(management.ask(sock, "volume-list")["volumes"], ["v", "w"], "a client can")
        answer = management.ask(sock, "volume-stop", volume="v", force=True)
        test.check(answer["ret"] != 0, "but it cannot stop one: %s" % answer)
    answer = say(management.PORTMAP, management.SIGNIN, brick + struct.pack(">2I", 1, 1))
    test.equal(answer[:4], b"\xff\xff\xff\xff", "nor say where a brick is")
    say(management.PORTMAP, management.SIGNOUT, brick + struct.pack(">2I", port, 0))
    with management.connect(server) as sock:            # from this host, but not the brick
        management.call(sock, management.PORTMAP, management.SIGNOUT,
                        brick + struct.pack(">2I", port, 0))
    test.equal(scene.glusterd.port_of(scene.brick), port, "the port map is as before")
    for key in (b"../../../etc/passwd", b"v/../v", b"/", b"", b"v.", b"k" * 254):
        answer = say(management.HANDSHAKE, management.GETSPEC,
                     struct.pack(">I", 1) + management.opaque(key) + management.opaque(b""))
        test.equal(answer[:4], b"\xff\xff\xff\xff", "no volume file %r" % key)
    for key in (b"v\0v", b"k" * 65536):
        with contextlib.suppress(management.Refused, OSError):
            say(management.HANDSHAKE, management.GETSPEC,
                struct.pack(">I", 1) + management.opaque(key) + management.opaque(b""))
            test.fail("a key of %d bytes is answered" % len(key))


def strangers_babble(scene):
    test, server = scene.test, (harness.ADDRESS, management.PORT)
    before = resident_kb(scene.glusterd.pid)
    with management.connect(server, STRANGER) as sock:
        sock.sendall(bytes.fromhex("160301020001000001fc0303"))
        test.equal(sock.recv(1), b"", "TLS is not answered")
    test.check(harness.wait_for(lambda: "the peer uses TLS" in log_of(scene), BACK_S)[0],
               "and the log says why")
    source = random.Random(test.seed)
    for _ in range(test.number(300, 5000)):
        junk = source.randbytes(source.choice((4, 40, 400, 4000)))
        if source.random() < 0.7:                           # a record, at least
            body = struct.pack(">6I", 1, 0, 2, *source.choice((
                management.HANDSHAKE, management.PORTMAP, management.COMMAND, (123451501, 1))),
                               source.randrange(9)) + b"\0" * 16 + junk
            junk = struct.pack(">I", 0x80000000 | len(body)) + body
        with contextlib.suppress(OSError), management.connect(server, STRANGER) as sock:
            sock.sendall(junk)
    idle = [management.connect(server, STRANGER) for _ in range(600)]
    test.check(scene.glusterd.answers(), "it serves beside 600 silent connections")
    for sock in idle:
        sock.close()
    grown = resident_kb(scene.glusterd.pid) - before
    test.check(grown < GROWTH_KB, "memory is bounded: %d KB more" % grown)
    scene.check_worker("babble")


def tear_down(scene):
    scene.worker.end()
    print("  %d rounds, the longest %.2f s" % (scene.worker.rounds, scene.worker.longest_s))
    scene.test.run(["umount", scene.mount])
    pid = scene.pid()
    scene.glusterd.ask("volume-stop", volume="v", force=True)
    scene.test.check(not os.path.exists("/proc/%d/cmdline" % pid) or harness.wait_for(
        lambda: not open("/proc/%d/cmdline" % pid, "rb").read(), BACK_S)[0],
        "stopped: the process is gone")
    scene.test.equal(scene.glusterd.port_of(scene.brick), 0, "and its port forgotten")


SLOW = """#!%s
import os, sys
if os.path.exists("%s"):
    os.execv("%s", ["glusterfsd"] + sys.argv[1:])
os.execv(sys.executable, ["glusterfsd", "-c", "import time; time.sleep(1000)"] + sys.argv[1:])
"""


def glusterd_dies_too_early(scene):
    """Before its brick has a pid file: the next one finds that process, and ends it first."""
    test, folder = scene.test, scene.test.fresh_dir("sbin")
    scene.glusterd.stop()
    shutil.copy(scene.glusterd.program, folder)
    with open(folder + "/glusterfsd", "w", encoding="ascii") as out:
        out.write(SLOW % (os.path.realpath(sys.executable), folder + "/fast",
                          harness.program_path("ours", "glusterfsd")))
    os.chmod(folder + "/glusterfsd", 0o755)
    glusterd, brick = management.Glusterd(test, name="early"), test.fresh_dir("early-brick")
    glusterd.program = folder + "/glusterd"
    glusterd.start()
    glusterd.ask("volume-create", volume="e", transport="tcp", force=True,
                 bricks=["%s:%s" % (harness.ADDRESS, brick)])
    with management.connect(glusterd.socket) as sock:
        start_begin(sock, "e")
        test.require(harness.wait_for(lambda: processes_of(brick), BACK_S)[0], "it is starting")
        early = processes_of(brick)
        glusterd.kill9()
    test.equal(processes_of(brick), early, "and goes on without glusterd")
    harness.write_text(folder + "/fast", "")
    glusterd.start()
    glusterd.ask("volume-start", volume="e", force=True)
    test.equal(processes_of(brick), [glusterd.brick_pid("e", brick)], "one brick runs")
    glusterd.ask("volume-stop", volume="e", force=True)
    glusterd.stop()


HANGING = """#!%s
import os, signal, sys, time
if "good" in " ".join(sys.argv):
    os.execv("%s", ["glusterfsd"] + sys.argv[1:])
if os.fork() > 0:                       # as the program that waits until its brick serves
    os.wait()
os.execv(sys.executable, ["glusterfsd", "-c", '''import os, signal, sys, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
with open(sys.argv[sys.argv.index("-p") + 1], "w") as out:
    out.write(str(os.getpid()))
time.sleep(1000)'''] + sys.argv[1:])
"""
TURNS = 8                       # bricks that glusterd starts at once


def place_is_taken(scene):
    """By what is no socket: glusterd does not start, and removes nothing."""
    glusterd = scene.glusterd
    glusterd.stop()
    harness.write_text(glusterd.socket, "precious")
    done = scene.test.run([glusterd.program, "-N", "-l", glusterd.log] + glusterd.argv(), ok=None)
    scene.test.check(done.status not in (0, None), "glusterd does not start: %s" % done.text)
    scene.test.check(os.path.isfile(glusterd.socket), "the file is still there")


def bricks_hang(scene):
    """In their start, all that may start at once: others start in the end, and a stop ends them."""
    test, folder = scene.test, scene.test.fresh_dir("sbin")
    scene.glusterd.stop()
    shutil.copy(scene.glusterd.program, folder)
    with open(folder + "/glusterfsd", "w", encoding="ascii") as out:
        out.write(HANGING % (os.path.realpath(sys.executable),
                             harness.program_path("ours", "glusterfsd")))
    os.chmod(folder + "/glusterfsd", 0o755)
    glusterd = management.Glusterd(test, name="hanging")
    glusterd.program = folder + "/glusterd"
    glusterd.start()
    bricks = {name: test.fresh_dir(name) for name in ["bad%d" % n for n in range(TURNS)] + ["good"]}
    for name, brick in bricks.items():
        glusterd.ask("volume-create", volume=name, transport="tcp", force=True,
                     bricks=["%s:%s" % (harness.ADDRESS, brick)])
    said = []
    starts = [threading.Thread(target=lambda name: said.append(
        glusterd.ask_any("volume-start", volume=name)["message"]), args=(name,), daemon=True)
        for name in list(bricks)[:TURNS]]
    for start in starts:
        start.start()
    pids = lambda: [glusterd.brick_pid(name, brick) for name, brick in bricks.items()]
    test.require(harness.wait_for(lambda: sum(pid > 0 for pid in pids()) == TURNS, BACK_S)[0],
                 "all of them hang")
    hanging, began = pids()[:TURNS], time.monotonic()
    glusterd.ask("volume-start", volume="good")
    print("  another one starts after %.1f s" % (time.monotonic() - began), flush=True)
    began = time.monotonic()
    for name in bricks:
        glusterd.ask("volume-stop", volume=name, force=True)
    spent = time.monotonic() - began
    print("  all are stopped after %.1f s" % spent, flush=True)
    test.timed(spent < BACK_S, "a stop does not wait for a start that hangs: %.1f s" % spent)
    for start in starts:
        start.join(BACK_S)
    test.equal(said, ["the volume was stopped in the meantime"] * TURNS, "who started them is told")
    test.equal([pid for pid in hanging if os.path.exists("/proc/%d/exe" % pid)], [], "none is left")


def name_is_gone(scene):
    """The host's name stands nowhere any more, and no name server answers: its brick starts again
    all the same."""
    test, hosts = scene.test, os.path.join(scene.test.fresh_dir("etc"), "hosts")
    brick = test.fresh_dir("named")
    harness.write_text(hosts, "%s once\n" % harness.ADDRESS)
    test.run(["mount", "--bind", hosts, "/etc/hosts"])
    scene.glusterd.ask("volume-create", volume="named", force=True, bricks=["once:" + brick])
    scene.glusterd.ask("volume-start", volume="named")
    harness.write_text(hosts, "")
    scene.glusterd.ask("volume-stop", volume="named")
    scene.glusterd.ask("volume-start", volume="named")
    test.check(harness.port_answers(scene.glusterd.port_of(brick)), "it serves")
    scene.glusterd.ask("volume-stop", volume="named")
    scene.glusterd.ask("volume-delete", volume="named")
    test.run(["umount", "/etc/hosts"])


def story(test):
    subprocess.run(["ip", "address", "add", STRANGER + "/32", "dev", "lo"], check=True)
    scene = Scene(test)
    for name, act, limit in (
            ("a volume with a mount", set_up, 300),
            ("its disk is late", disk_is_late, 300),
            ("options change", options_act, 200),
            ("the brick is killed", brick_dies, 1800),
            ("it cannot come back", brick_stays_away, 1200),
            ("its port is taken meanwhile", port_is_taken, 200),
            ("glusterd is killed, and stopped", glusterd_dies, 400),
            ("everything is killed", all_dies, 300),
            ("glusterd is killed while a brick starts", glusterd_dies_starting, 3600),
            ("a brick that is found while it starts", a_start_is_no_answer, 200),
            ("the run directory is emptied", run_is_emptied, 400),
            ("somebody else serves the brick", somebody_else_serves, 300),
            ("strangers ask", strangers_ask, 200),
            ("strangers babble", strangers_babble, 1800),
            ("the host's name is gone", name_is_gone, 400),
            ("the end", tear_down, 200),
            ("a file is where its socket would be", place_is_taken, 200),
            ("glusterd is killed before its brick has a pid file", glusterd_dies_too_early, 300),
            ("bricks hang in their start", bricks_hang, 400)):
        with test.step(name, limit=limit):
            act(scene)


harness.main(story, __doc__)
