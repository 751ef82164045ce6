#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the management daemon asks of a brick over its socket (-S), against a brick that works: the
numbers agree with what programs did, orders are carried out, and nonsense harms nobody."""
import contextlib
import fcntl
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness  # noqa: E402
from commands import Control, call, opaque, read_answer, record  # noqa: E402

STRAY = {"auth.addr./bricks/oen.reject": "*"}                   # a name misspelt
PROFILED = {"io-stats": {"latency-measurement": "on", "count-fop-hits": "on"}}
WRITES, WRITE_BYTES = 100, 65536
TIME = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.?\d* \+0000"
TIMES = "DUMP-START-TIME: %s\n.*\nDUMP-END-TIME: %s\n*$" % (TIME, TIME)


def read(path):
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


class World:
    def __init__(self, test):
        self.test = test
        self.home = test.fresh_dir("control")
        self.socket = self.home + "/brick.socket"
        self.metrics = test.fresh_port()
        self.dumps = test.fresh_dir("dumps")
        self.brick = test.brick(
            "ours", stack="glusterd",
            options={**PROFILED, "server": {**STRAY, "statedump-path": self.dumps}},
            extra_args=["-S", self.socket, "--brick-name", "/bricks/one",
                        "--metrics-port=%d" % self.metrics])
        self.mount = test.mount("ours", self.brick)
        self.control = Control(self.socket)

    def ask(self, command, **fields):
        answer = self.control.ask(command, **fields)
        self.test.require(answer and answer["ret"] == 0, "%s %s answers: %.300r"
                          % (command, fields, answer))
        return answer

    def start_again(self):
        """A port that answers says too little: the sockets of a process with an io_uring outlive it for
        a moment."""
        def answers():
            with contextlib.suppress(OSError):
                return (self.control.ask("ping") or {}).get("ret") == 0
            return False

        harness.wait_for(lambda: not harness.socket_answers(self.socket), harness.STOP_LIMIT_S)
        self.brick.start()
        self.brick.await_true("answer to a ping", answers)


def is_for_root_only(test, world):
    test.equal(os.stat(world.socket).st_mode & 0o7777, 0o600, "the socket's mode")
    os.chmod(world.home, 0o755)
    program = "import socket; socket.socket(socket.AF_UNIX).connect('%s')" % world.socket
    done = subprocess.run(["setpriv", "--reuid=65534", "--clear-groups", sys.executable, "-c",
                           program], capture_output=True, text=True, timeout=60, check=False)
    test.check(done.returncode != 0, "another user cannot connect")
    world.ask("ping")


def a_rule_for_no_brick_is_told(test, world):
    lines = [line for line in read(world.brick.log).splitlines() if "has no effect" in line]
    test.check(len(lines) == 1 and " W [" in lines[0] and "auth.addr./bricks/oen.reject" in lines[0],
               "one warning names it, and no other: %s" % lines)


def figures_are_what_programs_did(test, world):
    world.ask("profile", verb="info", what="clear")
    path = world.mount.dir + "/written"
    test.run(["dd", "if=/dev/zero", "of=" + path, "bs=%d" % WRITE_BYTES, "count=%d" % WRITES])
    intervals = world.ask("profile", verb="info", what="")["intervals"]
    test.equal([interval["label"] for interval in intervals], ["cumulative", 0], "two intervals")
    for interval in intervals:
        test.equal(interval["written"], WRITES * WRITE_BYTES, "bytes written")
        blocks = {block["size"]: block["writes"] for block in interval["blocks"]}
        test.equal(blocks[WRITE_BYTES], WRITES, "writes of that size")
        test.equal(len(blocks), 32, "all powers of two are there")
        fops = {fop["name"]: fop for fop in interval["fops"]}
        write = fops["WRITE"]
        test.equal(write["calls"], WRITES, "calls of WRITE")
        test.check(0 < write["minimum"] <= write["average"] <= write["maximum"], "its latencies")
        test.check(abs(sum(fop["share"] for fop in interval["fops"]) - 100) < 0.1, "shares are 100 %")
        test.equal(fops["CREATE"]["calls"], 1, "calls of CREATE")
    again = world.ask("profile", verb="info", what="incremental")["intervals"]
    test.equal((again[0]["label"], again[0]["written"]), (1, 0), "the next interval is empty")


def busiest_files(test, world):
    for name, times in (("often", 5), ("seldom", 2)):
        for _ in range(times):
            with open(world.mount.dir + "/" + name, "a", encoding="ascii") as file:
                file.write("x")
    top = world.ask("top", verb="open", count=2)
    test.equal([(file["name"], file["count"]) for file in top["files"]],
               [("/often", 4), ("/seldom", 1)], "files by opens, without the call that made them")
    with open(world.mount.dir + "/written", "rb"):
        pass
    with open(world.mount.dir + "/often", encoding="ascii") as file:
        file.read(1)
        top = world.ask("top", verb="open", count=0, **{"block-size": 0, "blocks": 0})
        test.check(len(top["files"]) >= 3, "0 is as many as there are")
        test.equal(top["current-open"], 1, "one is open")
        test.check(top["max-open"] >= 1 and "max-open-time" in top, "the most that were")
    perf = world.ask("top", verb="write-perf", **{"block-size": 0, "blocks": 0})
    test.check("throughput" not in perf, "nothing is measured unless that is asked for")
    perf = world.ask("top", verb="write-perf", **{"block-size": 65536, "blocks": 64})
    test.check(perf["throughput"] > 0 and perf["seconds"] > 0, "the brick measured itself")
    test.equal(perf["files"][0]["name"], "/written", "the fastest writes")
    answer = world.control.ask("top", verb="write-perf", **{"block-size": 1 << 20, "blocks": 1 << 40})
    test.equal(answer["errno"], 22, "more than 10 GiB are refused")
    test.equal(sorted(os.listdir(world.brick.dir)), sorted([".glusterfs", "often", "seldom",
                                                            "written"]), "it left nothing behind")


def views_of_the_status(test, world):
    client, = world.ask("status", view="clients")["clients"]
    test.check(client["hostname"].startswith(harness.ADDRESS + ":"), "the client's address")
    test.check(client["read"] > WRITES * WRITE_BYTES and client["written"] > 0, "its bytes")
    test.equal((client["op-version"], client["kind"]), (100000, "fuse"), "what it is")
    test.check(world.ask("status", view="mem")["mem"]["arena"] > 0, "memory")
    test.check(world.ask("status", view="inode")["inode"][0]["active"] > 0, "inodes")
    with open(world.mount.dir + "/often", encoding="ascii"):
        table, = world.ask("status", view="fd")["fd"]
        test.equal((table["refs"], len(table["fds"])), (1, 1), "its open file")
    test.equal(world.ask("status", view="callpool")["callpool"]["pending"], 0, "no calls")
    test.equal(world.control.ask("status", view="tasks")["ret"], -1, "an unknown view")


def barrier_holds_answers(test, world):
    path = world.mount.dir + "/often"
    program = "import os; os.fsync(os.open('%s', os.O_RDWR))" % path
    world.ask("barrier", enable=True)
    test.check(world.control.ask("barrier", enable=True)["ret"] < 0, "it is up already")
    syncing = subprocess.Popen([sys.executable, "-c", program])
    test.check(harness.wait_for(lambda: [call_["op"] for call_ in world.ask(
        "status", view="callpool")["callpool"]["calls"]] == ["FSYNC"], 30)[0],
               "the fsync waits, and is shown")
    test.equal(read(path), "xxxxx", "others go on")
    test.equal(syncing.poll(), None, "it still waits")
    world.ask("barrier", enable=False)
    test.equal(syncing.wait(60), 0, "and is answered in the end")


def locks_are_cleared(test, world):
    path = world.mount.dir + "/often"
    with open(path, "r+", encoding="ascii") as holder:
        fcntl.lockf(holder, fcntl.LOCK_EX)
        program = "import fcntl; fcntl.lockf(open('%s', 'r+'), fcntl.LOCK_EX)" % path
        waiter = subprocess.Popen([sys.executable, "-c", program])
        test.check(harness.wait_for(lambda: [call_["op"] for call_ in world.ask(
            "status", view="callpool")["callpool"]["calls"]] == ["LK"], 30)[0],
                   "somebody waits for the lock")
        answer = world.ask("clear-locks", path="/often", kind="granted", type="posix")
        test.equal((answer["granted"], answer["blocked"]), (1, 0), "what was cleared")
        test.equal(waiter.wait(60), 0, "who waited has it")
    answer = world.control.ask("clear-locks", path="/nowhere", kind="all", type="posix")
    test.equal(answer["message"], "No such file or directory", "a file that is not there")
    for wrong in ("/../etc", "/./often"):
        test.equal(world.control.ask("clear-locks", path=wrong, kind="all", type="posix")["errno"],
                   22, "no way round: " + wrong)


def files_are_written(test, world):
    path = world.ask("statedump")["path"]
    test.check(os.path.basename(path).startswith("bricks-one.%d.dump." % world.brick.pid),
               "the statedump's name: " + path)
    text = read(path)
    test.check(re.match(TIMES, text, re.DOTALL), "its ends: %s ... %s" % (text[:80], text[-80:]))
    test.equal(os.stat(path).st_mode & 0o777, 0o600, "who may read it")
    for section in ("mallinfo", "global.callpool", "mempool", "iobuf.global", "lanes", "fibers",
                    "leases", "buffers", "storage/posix.V-posix"):
        test.check("\n[%s]\n" % section in text, "section " + section)
    os.unlink(path)
    text = read(world.ask("statedump", what=["mem"])["path"])
    test.check("[mallinfo]" in text and "[lanes]" not in text, "only what was asked for")
    test.equal(world.control.ask("statedump", what=["all", "x"])["errno"], 22, "an unknown part")

    world.ask("log-rotate")
    old = [name for name in os.listdir(world.brick.home) if name.startswith("log.")]
    test.equal(len(old), 1, "the old log has a new name")
    test.check("Started running version" in read(world.brick.home + "/" + old[0]), "it is the old one")
    test.check(os.path.exists(world.brick.log), "and there is a new one")


def statedumps_count(test, world):
    """The keys that scripts look for (spec/introspection.md)."""
    with open(world.mount.dir + "/held", "w", encoding="ascii") as file:
        file.write("x")
        file.flush()
        text = read(world.ask("statedump")["path"])
        for line in "fd-count=1", "active-fd-count=1":
            test.check("\n%s\n" % line in text, "the brick has one open file: " + line)
        text = world.mount.statedump()
        test.check("\n[protocol/client." in text and "\nconnected=1\n" in text,
                   "the mount has its brick")
        for key in "active_size", "lru_size":
            test.check("\nxlator.mount.fuse.itable.%s=" % key in text, "its inode table: " + key)
    os.unlink(file.name)


def figures_are_written(test, world):
    """At SIGUSR2: the page that monitors get."""
    path = "/run/gluster/metrics/gmetrics.%d" % world.brick.pid
    os.kill(world.brick.pid, signal.SIGUSR2)
    test.check(harness.wait_for(lambda: os.path.exists(path), 30)[0], "a file with figures")
    text = read(path)
    name = 'name="%s",fop="WRITE"}' % world.brick.dir
    test.check(re.search(r"\nmortar_fops_total{%s [1-9]\d*\n" % re.escape(name), text), text[-500:])
    test.check("\nmortar_fibers " in text, "the process's, too")
    test.equal(os.stat(path).st_mode & 0o777, 0o600, "who may read it")


def fetch(world, path, method="GET"):
    request = urllib.request.Request("http://127.0.0.1:%d%s" % (world.metrics, path), method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, ""


def monitors_are_served(test, world):
    status, text = fetch(world, "/metrics")
    test.equal(status, 200, "the page is there")
    values = dict(line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))
    name = 'name="%s"' % world.brick.dir
    test.check(int(values['mortar_fops_total{%s,fop="WRITE"}' % name]) >= WRITES, "writes")
    test.check(int(values["mortar_written_bytes_total{%s}" % name]) >= WRITES * WRITE_BYTES, "bytes")
    test.equal(values['mortar_fop_seconds_bucket{%s,fop="WRITE",le="+Inf"}' % name],
               values['mortar_fop_seconds_count{%s,fop="WRITE"}' % name], "the histogram adds up")
    test.equal((values["mortar_connections"], values["mortar_leases"]), ("1", "0"),
               "connections and leases")
    test.equal(fetch(world, "/")[0], 404, "nothing else is there")
    test.equal(fetch(world, "/metrics", "DELETE")[0], 405, "nor can anything be done")
    other = test.brick("ours", extra_args=["--metrics-port=%d" % world.metrics], name="other")
    test.check(other.has_logged("metrics are disabled"), "a taken port stops nobody")
    other.stop()
    idle = [socket.create_connection(("127.0.0.1", world.metrics)) for _ in range(40)]
    test.check(harness.wait_for(lambda: is_served(world), 60)[0], "idle connections make room")
    for connection in idle:
        connection.close()


def is_served(world):
    try:
        return fetch(world, "/metrics")[0] == 200
    except (OSError, urllib.error.URLError):
        return False


def nonsense_harms_nobody(test, world):
    control = world.control
    for text in ("", "{", "[" * 5000, "null", "[]", "7", "{}", '{"command": 7}', b"\xff\xfe{}",
                 '{"command": "ping", "command": "terminate"}', '{"command": "nothing"}',
                 '{"command": "status", "view": {}}', '{"command": "status", "view": "%s"}' % ("x" * 9999),
                 '{"command": "top", "verb": "open", "count": -1}', '{"command": "top"}',
                 '{"command": "profile", "what": []}', '{"command": "statedump", "what": [[]]}',
                 '{"command": "clear-locks"}', '{"command": "clear-locks", "path": "%s"}' % ("/a" * 9999),
                 '{"command": "top", "verb": "read-perf", "block-size": -1, "blocks": -1}',
                 '{"command": "top", "verb": "read-perf", "block-size": 0, "blocks": 1}',
                 '{"command": "barrier"}'):
        answer = control.ask_text(text)
        test.check(answer is None or "ret" in answer, "%.40r is answered" % text)
    for data in (bytes(100), b"GET / HTTP/1.0\r\n\r\n", struct.pack(">I", 0xffffffff) + bytes(64),
                 record(opaque(b"x" * 100)), call(b"{}", procedure=99), call(b"{}")[:30]):
        with control.connect() as connection:
            connection.sendall(data)
    with control.connect() as connection:
        connection.sendall(call(b'{"command": "ping"}') * 500)
        for _ in range(500):
            test.require(read_answer(connection)["ret"] == 0, "one of 500 at once")
    world.ask("ping")


def ends_and_begins(test, world):
    world.mount.umount()
    second = harness.Brick(test, "ours", name="second", extra_args=["-S", world.socket])
    path = second.home + "/server.vol"
    harness.write_text(path, second.text)
    for taken, what in (world.socket, "a socket that is in use"), (path, "a file"):
        done = test.run([second.program, "-N", "-f", path, "-l", second.log, "-S", taken], ok=None)
        test.check(done.status not in (0, None), what + " is not taken")
    test.check(os.path.exists(path), "nor removed")
    world.ask("ping")
    world.brick.kill9()
    test.check(os.path.exists(world.socket), "a killed brick leaves its socket")
    world.start_again()
    for _ in range(test.number(5, 50)):
        world.brick.expected = {0}
        world.ask("terminate")
        world.brick.await_end()
        test.check(not os.path.exists(world.socket), "a clean end takes it away")
        world.start_again()


def story(test):
    with test.step("start", limit=120):
        world = World(test)
    for tell in (is_for_root_only, a_rule_for_no_brick_is_told, figures_are_what_programs_did,
                 busiest_files, views_of_the_status, barrier_holds_answers, locks_are_cleared, files_are_written,
                 statedumps_count, figures_are_written, monitors_are_served, nonsense_harms_nobody,
                 ends_and_begins):
        with test.step(tell.__name__.replace("_", " "), limit=600):
            tell(test, world)


if __name__ == "__main__":
    harness.main(story, __doc__)
