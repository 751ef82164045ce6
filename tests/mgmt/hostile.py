#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterd and a brick among strangers, who send what no client would, from many connections, and
among users of this server who are not root. Nothing that they say manages anything; who manages, and
who works, is served meanwhile; memory is bounded, and nothing is left of it afterwards."""
import contextlib
import errno
import json
import os
import random
import socket
import struct
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
sys.path.insert(0, os.path.join(HERE, "..", "tools"))
import attackers
import harness
import management

CONNECTIONS, IDLE = 120, 2000
GROWTH_MIB_MAX, LEFT_MIB_MAX = 160, 24      # 64 MiB of requests and answers, stacks, fragmentation
PAUSE_S_MAX = 20                            # the attackers take the processors as well
SANITIZED = "asan" in os.environ.get("MORTAR_BUILD", "")
NOBODY = 65534
CHANGES = ["volume-create", "volume-start", "volume-stop", "volume-delete", "volume-set",
           "volume-reset", "volume-add-brick", "volume-remove-brick", "volume-replace-brick",
           "volume-reset-brick", "volume-log-rotate", "volume-statedump", "volume-clear-locks",
           "volume-profile", "volume-top", "volume-barrier", "volume-sync", "peer-probe",
           "peer-detach", "uuid-reset", "snapshot"]
READS = ["volume-info", "volume-status", "volume-options", "get-state", "volume-list", "getspec",
         "portmap", "pool-list"]
# Of a genuine glusterd: its command line, its peers, its own operations, its bricks.
FOREIGN = [(1238463, 2), (1238437, 2), (1238433, 2), (1238433, 3), (4867634, 2), (1298437, 400)]
VERSIONS = attackers.pairs_old([(b"min-op-version", b"1\0"), (b"max-op-version", b"100000\0")])
KEYS = [b"../../../etc/shadow", b"v/../../options", b"v", b"/v", b"v.tcp", b"gluster/v", b"shd/v",
        b"rebalance/v", b"gfproxyd/v", b"", b"/", b".", b"v" * 255, b"v\0v", b"%s%n", b"v." + b"-" *
        4000, b"k" * 65536]


class Enemy(attackers.Enemy):
    """Of glusterd. The kinds that need no brick are those of tests/tools/attackers.py."""

    def shake_hands(self, brick=None):
        """Who has fetched a volume file is no stranger any more, and gets more room."""
        self.socket.sendall(attackers.call(management.HANDSHAKE, management.GETSPEC, self.spec(b"v")))
        if self.answer()[24:28] == b"\xff\xff\xff\xff":
            raise harness.Failed("no volume file for a client")

    def spec(self, key, pairs=VERSIONS):
        return struct.pack(">I", 1) + attackers.opaque(key) + attackers.opaque(pairs)

    def request(self, command, **fields):
        text = json.dumps({"command": command, **fields}).encode()
        return attackers.call(management.COMMAND, 1, attackers.opaque(text))

    # -- kinds

    def manages(self):
        for command in self.random.sample(CHANGES, 5):
            self.socket.sendall(self.request(
                command, volume="v", force=True, line="x", pairs=[["features.read-only", "on"]],
                key="", verb="start", host="10.77.0.9", bricks=["%s:/tmp/x" % harness.ADDRESS]))
            self.answer()

    def speaks_genuine(self):
        for program in FOREIGN:
            for procedure in range(0, 40, 3):
                self.socket.sendall(attackers.call(program, procedure, attackers.opaque(
                    attackers.pairs_old([(b"volname", b"v\0"), (b"force", b"1\0")]))))
                self.answer()

    def asks_for_files(self):
        for key in KEYS + [self.random.randbytes(self.random.randrange(300)) for _ in range(20)]:
            self.socket.sendall(attackers.call(management.HANDSHAKE, management.GETSPEC,
                                               self.spec(key)))
            self.answer()

    def dictionaries(self):
        self.shake_hands()
        many = attackers.pairs_old([(b"k%d" % i, b"v") for i in range(20000)])
        for procedure in (2, 6, 7, 5):
            for text in (many, many[:999], struct.pack(">I", 0xffffffff), self.random.randbytes(99)):
                body = attackers.opaque(text)
                if procedure == 2:
                    body = self.spec(b"v", text)
                self.socket.sendall(attackers.call(management.HANDSHAKE, procedure, body))
                self.answer()

    def maps_ports(self):
        for _ in range(50):
            name = self.random.choice(KEYS + [b"/" * 5000, self.random.randbytes(60)])
            self.socket.sendall(attackers.call(
                management.PORTMAP, self.random.randrange(8),
                attackers.opaque(name) + struct.pack(">2I", self.random.randrange(1 << 17), 1)))
            self.answer()

    def json_bombs(self):
        self.shake_hands()
        for text in (b"[" * 500000, b'{"a":' * 100000, b'"' * 999, b"{}", b"[]", b"1", b"",
                     b'{"command": "volume-info", "volume": "' + b"x" * 900000 + b'"}',
                     b'{"command": "volume-info", "volume": 1e999}', b'{"command": 7}',
                     b'{"command": "volume-status", "volume": "v", "view": "%s\\u0001", "brick": []}',
                     b"[" + b"0," * 400000 + b"0]"):
            self.socket.sendall(attackers.call(management.COMMAND, 1, attackers.opaque(text)))
            self.answer()

    def deaf_to_answers(self):
        """Asks for long answers and reads none."""
        self.shake_hands()
        self.flood(b"".join(self.request(command, key="v", view="detail") for command in READS) * 20,
                   4)

    def deaf_to_news(self):
        """Is told of each change, and does not listen."""
        self.shake_hands()
        self.linger(5)


KINDS = ["truncated", "noise", "gigabyte", "fragments", "dump_flood", "known_dump_flood", "manages",
         "speaks_genuine", "asks_for_files", "dictionaries", "maps_ports", "json_bombs",
         "deaf_to_answers", "deaf_to_news"]


def attack(args):
    """In a process of its own. Writes how often each kind ran."""
    counts, mutex = dict.fromkeys(KINDS, 0), threading.Lock()

    def one(number):
        enemy, turn = Enemy(args, number), number
        while time.monotonic() < enemy.until:
            kind, turn = KINDS[turn % len(KINDS)], turn + 1
            with contextlib.suppress(OSError):          # closed, or not answered: both are fine
                enemy.connect()
                with enemy.socket:
                    getattr(enemy, kind)()
            with mutex:
                counts[kind] += 1

    threading.stack_size(256 * 1024)
    threads = [threading.Thread(target=one, args=(number,)) for number in range(CONNECTIONS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return counts


class Scene:
    def __init__(self, test):
        self.test = test
        self.brick, self.mount = test.fresh_dir("brick"), test.fresh_dir("mount")
        self.glusterd = management.Glusterd(test).start()
        self.glusterd.ask("volume-create", volume="v", transport="tcp", force=True,
                          bricks=["%s:%s" % (harness.ADDRESS, self.brick)])
        self.glusterd.ask("volume-set", volume="v", pairs=[["auth.allow", harness.ADDRESS]])
        self.glusterd.ask("volume-start", volume="v")
        test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                  "--volfile-id=v", "-l", self.glusterd.home + "/mount.log", self.mount], limit=90)

    def state(self):
        """All that somebody could have managed."""
        info = self.glusterd.ask("volume-info")["volumes"]
        peers = self.glusterd.ask("peer-status")
        return info, peers, self.glusterd.port_of(self.brick), \
            self.glusterd.brick_pid("v", self.brick)

    def resident_mib(self, key="VmRSS:"):
        with open("/proc/%d/status" % self.glusterd.pid, encoding="ascii") as lines:
            return next(int(line.split()[1]) for line in lines if line.startswith(key)) / 1024

    def descriptors(self):
        return len(os.listdir("/proc/%d/fd" % self.glusterd.pid))


class Honest(threading.Thread):
    """Manages, fetches, and works through the mount; the longest time that each of it took."""

    def __init__(self, scene):
        super().__init__(daemon=True)
        self.scene, self.must_end, self.errors, self.rounds = scene, False, [], 0
        self.longest = {"command": 0, "port": 0, "file": 0}
        self.start()

    def timed(self, what, act):
        began = time.monotonic()
        try:
            act()
        except (OSError, harness.Failed, management.Refused) as error:
            self.errors.append("%s: %r" % (what, error))
        self.longest[what] = max(self.longest[what], time.monotonic() - began)

    def touch(self):
        with open(self.scene.mount + "/file", "w", encoding="ascii") as out:
            out.write("x")
        os.unlink(self.scene.mount + "/file")

    def run(self):
        glusterd = self.scene.glusterd
        while not self.must_end:
            self.timed("command", lambda: glusterd.ask("volume-set", volume="v", pairs=[
                ["diagnostics.client-log-level", "INFO" if self.rounds % 2 else "WARNING"]]))
            self.timed("port", lambda: glusterd.port_of(self.scene.brick))
            self.timed("file", self.touch)
            self.rounds += 1
            time.sleep(0.1)

    def end(self):
        self.must_end = True
        self.join(200)
        print("  %d rounds beside it; longest: %s" % (self.rounds, ", ".join(
            "%s %.2f s" % pair for pair in self.longest.items())), flush=True)
        self.scene.test.check(not self.errors, "who manages and works sees no error: %s" %
                              self.errors[:3])
        self.scene.test.timed(max(self.longest.values()) < PAUSE_S_MAX, "nor a long pause: %r" %
                              self.longest)


def forked(act):
    """What act says, in a process of its own."""
    inlet, outlet = os.pipe()
    child = os.fork()
    if child == 0:
        with os.fdopen(outlet, "w") as out:
            json.dump(act(), out)
            out.flush()
        os._exit(0)
    os.close(outlet)
    with os.fdopen(inlet) as data:
        text = data.read()
    os.waitpid(child, 0)
    return json.loads(text)


def enemy_args(scene, port, seconds):
    class Args:
        address, brick, gfid, only = harness.ADDRESS, scene.brick, "00" * 15 + "01", None
    Args.port, Args.seconds, Args.seed = port, seconds, scene.test.seed
    return Args


def strangers_attack(scene):
    """They are admitted meanwhile, or they would get no long answer."""
    test, seconds = scene.test, scene.test.number(15, 120)
    scene.glusterd.ask("volume-allow", volume="v", hosts=["all"], **{"any-user": True})
    before, mib, files = scene.state(), scene.resident_mib(), scene.descriptors()
    honest = Honest(scene)
    counts = forked(lambda: attack(enemy_args(scene, management.PORT, seconds)))
    honest.end()
    print("  " + ", ".join("%s %d" % pair for pair in counts.items()), flush=True)
    test.check(min(counts.values()) > 0, "each kind of attack ran")
    after = scene.state()
    for volume in before[0] + after[0]:
        volume["options"] = [pair for pair in volume["options"] if "log-level" not in pair[0]]
    test.equal(after, before, "nobody managed anything")
    scene.glusterd.ask("volume-disallow", volume="v", hosts=["all"])
    peak = scene.resident_mib("VmHWM:")
    settled = harness.wait_for(lambda: scene.resident_mib() < mib + LEFT_MIB_MAX, 40)[0]
    print("  glusterd: %.0f MiB before, %.0f at most, %.0f now" % (mib, peak, scene.resident_mib()),
          flush=True)
    test.check(SANITIZED or peak - mib < GROWTH_MIB_MAX, "memory is bounded: %.0f MiB" % peak)
    test.check(SANITIZED or settled, "and given back: %.0f MiB" % scene.resident_mib())
    test.check(harness.wait_for(lambda: scene.descriptors() <= files + 4, 60)[0],
               "no descriptor is left: %d, before %d" % (scene.descriptors(), files))


def strangers_wait(scene):
    """Thousands of silent connections, and one that says a byte a second."""
    test, held = scene.test, []
    server = (harness.ADDRESS, management.PORT)
    honest = Honest(scene)
    for number in range(IDLE):
        with contextlib.suppress(OSError):
            one = socket.create_connection(server, 5, ("127.0.0.%d" % (21 + number % 4), 0))
            one.sendall(b"\x80"[:number % 2])
            held.append(one)
    test.check(scene.glusterd.answers(), "it serves beside %d silent connections" % len(held))
    honest.end()
    for one in held:
        one.close()


def brick_is_attacked(scene):
    """The port of a brick that glusterd started; tests/daemon/hostile.py does it at length."""
    test, pid = scene.test, scene.glusterd.brick_pid("v", scene.brick)
    honest = Honest(scene)
    argv = [sys.executable, os.path.join(HERE, "..", "tools", "attackers.py"), "--address",
            harness.ADDRESS, "--port", str(scene.glusterd.port_of(scene.brick)), "--brick",
            scene.brick, "--gfid", "00" * 15 + "01", "--connections", "60", "--seconds",
            str(test.number(5, 30)), "--seed", str(test.seed)]
    test.run(argv, limit=1000)
    honest.end()
    test.equal(scene.glusterd.brick_pid("v", scene.brick), pid, "the brick lives")


def volume_file(sock):
    text = management.call(sock, management.HANDSHAKE, management.GETSPEC, struct.pack(">I", 1) +
                           management.opaque(b"v") + management.opaque(VERSIONS))
    if b"protocol/client" not in text:
        raise management.Refused("no volume file: %r" % text[:100])
    return text


def as_nobody(scene):
    """What a user of this server gets who is not root: (what, answer) each."""
    said = {}
    os.setgroups([])
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    try:
        with management.connect(scene.glusterd.socket) as sock:
            said["socket"] = management.ask(sock, "volume-stop", volume="v", force=True)["ret"]
    except (OSError, management.Refused) as error:
        said["socket"] = type(error).__name__
    with management.connect((harness.ADDRESS, management.PORT), harness.ADDRESS) as sock:
        for command in CHANGES:
            said[command] = management.ask(sock, command, volume="v", force=True)["errno"]
        said["password"] = b"password" in volume_file(sock)
    return said


def users_try(scene):
    test, before = scene.test, scene.state()
    os.chmod(scene.glusterd.home, 0o755)
    said = forked(lambda: as_nobody(scene))
    test.equal(said.pop("socket"), "PermissionError", "the socket is root's")
    test.equal(said.pop("password"), False, "nor do they get the password of the pool's clients")
    test.equal(set(said.values()), {errno.EACCES}, "TCP manages nothing: %r" % said)
    test.equal(scene.state(), before, "nothing has changed")
    scene.glusterd.ask("volume-allow", volume="v", hosts=[harness.ADDRESS], **{"any-user": True})
    before, said = scene.state(), forked(lambda: as_nobody(scene))
    test.equal({said[command] for command in CHANGES}, {errno.EPERM}, "nor for an admitted user")
    test.equal((said["password"], scene.state()), (False, before), "who changes nothing either")
    with management.connect((harness.ADDRESS, management.PORT), harness.ADDRESS) as sock:
        test.check(b"password" in volume_file(sock), "root's own clients do")


def story(test):
    random.seed(test.seed)
    scene = Scene(test)
    for name, act, limit in (("users who are not root", users_try, 200),
                             ("strangers attack glusterd", strangers_attack, 2400),
                             ("strangers wait", strangers_wait, 400),
                             ("strangers attack the brick", brick_is_attacked, 1200)):
        with test.step(name, limit=limit):
            act(scene)
    test.run(["umount", scene.mount])
    scene.glusterd.ask("volume-stop", volume="v", force=True)


harness.main(story, __doc__)
