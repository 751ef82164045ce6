#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What `volume set` changes, seen from where users are: a volume that runs, a client on another host.
Of each option in the tables below: without it nothing is to be seen, set it acts, reset it is gone.
Then the whole table of options: what it takes, what it refuses and in which words; and that a command
that fails leaves everything as it was."""
import contextlib
import ctypes
import errno
import mmap
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import unittest.mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cable as cables
import harness
import management

PATIENCE_S = 60                 # 3 s are promised; a machine may be far slower
PIDFD_GETFD = 438
CALLER = 4242                   # a group that no host knows
CLOSING = ("auth.allow", "auth.any-user", "server.allow-insecure",
           "client.bind-insecure")  # a new volume has them; the tables begin without any option
TCP = {"idle": 4, "interval": 5, "count": 6, "user-timeout": 18}


def read(path):
    with open(path, encoding="utf-8", errors="replace") as data:
        return data.read()


def failure(change, *args):
    """errno of what fails, 0 of what does not."""
    try:
        change(*args)
        return 0
    except OSError as error:
        return error.errno


# ---------------------------------------------------------------- the volume and its client

class World:
    """glusterd, a volume `v` of one brick, and a mount on a host of its own."""

    def __init__(self, test):
        self.test = test
        with unittest.mock.patch.dict(os.environ, MORTAR_SAME_HOST="on"):   # for lanes_for_many
            self.glusterd = management.Glusterd(test).start()
        self.brick, self.dumps = test.fresh_dir("brick"), test.fresh_dir("dumps")
        self.number, self.is_member = 0, False
        self.groups = test.fresh_dir("etc") + "/group"      # the brick's host's; ours is private
        shutil.copy("/etc/group", self.groups)
        test.run(["mount", "--bind", self.groups, "/etc/group"])
        self.cable = cables.Cable(1)
        self.cable.lead_to(harness.ADDRESS)
        self.run("volume create v %s:%s force" % (harness.ADDRESS, self.brick))
        self.reset(CLOSING)
        self.run("volume start v")
        self.mount = harness.Mount(test, "ours", volfile="from glusterd")
        self.dir, self.meta = self.mount.dir, self.mount.dir + "/.meta"
        self.connect()

    def connect(self):
        with self.cable.far_end():
            self.mount.detach(["-s", harness.ADDRESS, "--volfile-id=/v", "-l", self.mount.log,
                               self.dir])

    def renew(self):
        """Brick and client start again: what is said of connections holds from their start on."""
        self.mount.umount()
        self.run("volume stop v")
        self.run("volume start v")
        self.connect()

    def run(self, line, status=0):
        return self.test.run(self.glusterd.cli + line.split(), limit=200, ok=(status,)).text

    def set(self, pairs):
        if pairs:
            self.run("volume set v " + " ".join("%s %s" % pair for pair in pairs))

    def reset(self, keys):
        for key in keys:
            self.run("volume reset v " + key)

    # -- what a user does

    def path(self):
        self.number += 1
        return "%s/n%d" % (self.dir, self.number)

    def file(self, mode=0o666):
        path = self.path()
        os.close(os.open(path, os.O_CREAT | os.O_WRONLY, mode))
        return path

    def directory(self, mode=0o777):
        path = self.path()
        os.mkdir(path, mode)
        return path

    def labels(self):
        """Names of the extended attributes that a new file has on the brick."""
        return " ".join(os.listxattr(self.brick + "/" + os.path.basename(self.file())))

    def brick_pid(self):
        return self.glusterd.brick_pid("v", self.brick)

    def flags_of(self, name):
        """With which the brick has a file open."""
        folder, wanted = "/proc/%d/" % self.brick_pid(), os.stat(self.brick + "/" + name)
        for number in os.listdir(folder + "fd"):
            with contextlib.suppress(OSError):
                if os.path.samestat(os.stat(folder + "fd/" + number), wanted):
                    yield int(read(folder + "fdinfo/" + number).split("flags:")[1].split()[0], 8)

    def threads(self, name):
        """How many of that name the brick has."""
        found = 0
        for number in os.listdir("/proc/%d/task" % self.brick_pid()):
            with contextlib.suppress(OSError):
                found += read("/proc/%d/task/%s/comm" % (self.brick_pid(), number)) == name + "\n"
        return found

    def brick_log(self):
        return read("%s/logs/bricks/%s.log" % (self.glusterd.home,
                                               self.brick.strip("/").replace("/", "-")))

    def volfile(self):
        return read(self.meta + "/graphs/active/volfile")

    def profile(self):
        """{operation: its row} of what came since the last question."""
        words = read("/proc/%d/cmdline" % self.brick_pid()).split("\0")
        self.directory()
        with management.connect(words[words.index("-S") + 1]) as sock:
            answer = management.ask(sock, "profile", verb="info", what="incremental")
        return {row["name"]: row for row in answer["intervals"][-1]["fops"]}


# ---------------------------------------------------------------- sockets of others

def sockets_of(pid):
    """Copies of its TCP sockets: they share all options."""
    process = os.pidfd_open(pid)
    for number in os.listdir("/proc/%d/fd" % pid):
        with contextlib.suppress(OSError):
            if not os.readlink("/proc/%d/fd/%s" % (pid, number)).startswith("socket:"):
                continue
            copy = ctypes.CDLL(None).syscall(PIDFD_GETFD, process, int(number), 0)
            if copy < 0:  # it has been closed since the listing
                continue
            with socket.socket(fileno=copy) as sock:
                if sock.family == socket.AF_INET:
                    yield sock
    os.close(process)


def port_of(sock):
    """The other end's; 0: it listens."""
    try:
        return sock.getpeername()[1]
    except OSError:
        return 0


def tcp_option(world, pid, name):
    """Of the connection between brick and mount."""
    port = world.glusterd.port_of(world.brick)
    for sock in sockets_of(pid):
        if port_of(sock) and port in (port_of(sock), sock.getsockname()[1]):
            if name == "keepalive":
                return sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
            if name == "own port":
                return sock.getsockname()[1]
            return sock.getsockopt(socket.IPPROTO_TCP, TCP[name])
    return None


def backlog(world):
    port = world.glusterd.port_of(world.brick)
    for sock in sockets_of(world.brick_pid()):
        if not port_of(sock) and sock.getsockname()[1] == port:
            return struct.unpack_from("I", sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 64),
                                      28)[0]
    return None


def brick_socket(name, value):
    return lambda w: tcp_option(w, w.brick_pid(), name) == value


def client_socket(name, value):
    return lambda w: tcp_option(w, w.mount.pid, name) == value


# ---------------------------------------------------------------- what is to be seen

def links(world):
    path = world.file()
    return [failure(os.link, path, world.path()) for _ in range(4)]


def xattr(world, name):
    path = world.file()
    os.link(path, path + "-too")
    return os.getxattr(path, name).decode()


def is_checked_again(world):
    """The brick tests its disk more than once in a few seconds."""
    def latest():
        path = world.brick + "/.glusterfs/health_check"
        return os.path.exists(path) and os.stat(path).st_mtime_ns

    before = latest()
    time.sleep(1.3)
    return latest() != before


def read_raises_recent_atime(world):
    path, recent = world.path(), int(time.time()) - 10   # relatime leaves it for a minute
    with open(path, "w", encoding="ascii") as out:
        out.write("x")
    os.utime(path, (recent, recent))
    read(path)
    time.sleep(1.1)                                         # the kernel believes attributes for 1 s
    return os.stat(path).st_atime > recent


def as_member(world):
    """A file that only a group may read, by one who says to be of it."""
    path = world.file(0o040)
    os.chown(path, 0, CALLER)
    return subprocess.run(["setpriv", "--reuid=65534", "--regid=65534", "--groups=%d" % CALLER, "cat",
                           path], stderr=subprocess.DEVNULL, check=False).returncode == 0


def reads_others(world):
    """Root of the client is nobody on the brick: the kernel lets it pass, the brick does not."""
    path = world.brick + "/secret"
    if not os.path.exists(path):
        with open(path, "w", encoding="ascii") as out:
            out.write("secret")
        os.chmod(path, 0o600)
    return failure(read, world.dir + "/secret") == 0


def is_direct_on_brick(world):
    """Whether the brick writes past its cache what a client wrote past its own."""
    path, page = world.file(), mmap.mmap(-1, 4096)
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    try:
        os.write(fd, page)
        return any(flags & os.O_DIRECT for flags in world.flags_of(os.path.basename(path)))
    finally:
        os.close(fd)


def dump_is_written(world):
    for name in os.listdir(world.dumps):
        os.unlink(world.dumps + "/" + name)
    world.run("volume statedump v")
    return bool(os.listdir(world.dumps))


def grows(text, world, *needles):
    """Whether a new directory leaves a line with all needles in a log."""
    before = len(text())
    world.directory()
    return any(all(needle in line for needle in needles) for line in text()[before:].splitlines())


def history(world):
    """What debug/trace keeps of a new directory and a look at the root."""
    path = world.meta + "/graphs/active/v-trace/private"
    if not os.path.exists(path):
        return ""
    before = read(path)
    failure(world.directory)
    failure(os.statvfs, world.dir)
    return read(path)[len(before):] if len(before) < 10000 else read(path)[-2000:]


def seconds_of(change):
    began = time.monotonic()
    change()
    return time.monotonic() - began


def mkdir_errors(world, count=12):
    return {failure(world.directory) for _ in range(count)}


def connected(world):
    """The brick's word. It looks at new rules when a client asks for something."""
    def clients():
        answer = world.glusterd.ask("volume-status", volume="v", view="clients")
        return answer["volumes"][0]["nodes"][0]["clients"]

    if clients():                                           # who is sent away asks for 20 s more
        asking = threading.Thread(target=failure, args=(os.statvfs, world.dir), daemon=True)
        asking.start()
        asking.join(0.5)
    return bool(clients())


def calls_from_high_port(world):
    port = tcp_option(world, world.mount.pid, "own port")
    return port is not None and port >= 1024


def refuses_high_ports(world):
    """The brick turns away a mount from a port that any user may have."""
    folder = world.test.fresh_dir("high")
    with world.cable.far_end():
        world.test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                        "--volfile-id=/v", "--xlator-option=v-client-0.client-bind-insecure=on",
                        "-l", folder + ".log", folder], limit=200, ok=None)
    is_served = harness.is_mount_point(folder) and failure(os.listdir, folder) == 0
    world.test.run(["umount", folder], ok=None)
    return not is_served


def follows_groups(world):
    """A user's groups change on the brick's host: whether the brick knows a moment later."""
    world.is_member = not world.is_member
    lines = [line for line in read("/etc/group").splitlines() if not line.startswith("callers:")]
    with open(world.groups, "w", encoding="utf-8") as out:
        out.write("\n".join(lines + ["callers:x:%d:%s" % (CALLER, "nobody" * world.is_member), ""]))
    time.sleep(1.2)
    return as_member(world) == world.is_member


def together(world, count=3):
    """Seconds that as many new directories take, asked for at once."""
    paths = [world.directory() + "/x" for _ in range(count)]
    threads = [threading.Thread(target=failure, args=(os.mkdir, path)) for path in paths]
    began = time.monotonic()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return time.monotonic() - began


def lanes_for_many(world):
    """Threads that the brick has besides its first, when more local clients have come than it has.
    Those cannot move between lanes, so they need no load to get one."""
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            folder = world.test.fresh_dir("local")
            world.test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                            "--volfile-id=/v", folder], env={"MORTAR_SAME_HOST": "on"}, limit=200)
            stack.callback(world.test.run, ["umount", folder])
        harness.wait_for(lambda: world.threads("lane") > 2, 1)
        return world.threads("lane")


# ---------------------------------------------------------------- the tables: key, value, is it seen

FILES = [
    ("storage.create-mask", "0770", lambda w: os.stat(w.file(0o666)).st_mode & 0o007 == 0),
    ("storage.force-create-mode", "0020", lambda w: os.stat(w.file(0o600)).st_mode & 0o020),
    ("storage.create-directory-mask", "0770",
     lambda w: os.stat(w.directory(0o777)).st_mode & 0o007 == 0),
    ("storage.force-directory-mode", "0020",
     lambda w: os.stat(w.directory(0o700)).st_mode & 0o020),
    ("storage.max-hardlinks", "3", lambda w: errno.EMLINK in links(w)),
    ("storage.build-pgfid", "on", lambda w: "trusted.pgfid." in w.labels()),
    ("storage.gfid2path-separator", "+", lambda w: "+/" in xattr(w, "glusterfs.gfidtopath")),
    ("storage.node-uuid-pathinfo", "on",
     lambda w: re.search(r":[0-9a-f-]{36}:", xattr(w, "trusted.glusterfs.pathinfo"))),
    ("storage.health-check-interval", "1", is_checked_again),
    ("ctime.noatime", "off", read_raises_recent_atime),
    ("network.remote-dio", "on", lambda w: not is_direct_on_brick(w)),
    ("network.ping-timeout", "17",
     lambda w: "ping_timeout = 17\n" in read(w.meta + "/graphs/active/v-client-0/private")),
    ("diagnostics.client-log-level", "DEBUG", lambda w: read(w.meta + "/logging/loglevel") == "8\n"),
]
LABELS = [
    ("storage.gfid2path", "off", lambda w: "trusted.gfid2path." not in w.labels()),
    ("features.ctime", "off", lambda w: "trusted.glusterfs.mdata" not in w.labels()),
    ("server.statedump-path", "DUMPS", dump_is_written),
]
FULL = [("storage.reserve", "100", lambda w: failure(w.directory) == errno.ENOSPC)]
READ_ONLY = [("features.read-only", "on", lambda w: failure(w.directory) == errno.EROFS)]
ONCE = [("features.worm", "on", lambda w: failure(os.unlink, w.file()) == errno.EROFS)]
ROOT = [("server.root-squash", "on", lambda w: os.stat(w.file()).st_uid == 65534)]
SQUASHED = [
    ("server.anonuid", "107", lambda w: os.stat(w.file()).st_uid == 107),
    ("server.anongid", "108", lambda w: os.stat(w.file()).st_gid == 108),
    ("features.acl", "off", reads_others),
]
EVERYBODY = [("server.all-squash", "on", lambda w: os.stat(w.file()).st_uid == 65534)]
GROUPS = [("server.manage-gids", "on", lambda w: not as_member(w))]
COUNTED = [("diagnostics.count-fop-hits", "on", lambda w: "MKDIR" in w.profile())]
TIMED = [("diagnostics.latency-measurement", "on",
          lambda w: w.profile().get("MKDIR", {"average": 0})["average"] > 0)]
TRACING = [("debug.trace", "client",
            lambda w: grows(lambda: read(w.mount.log), w, "v-trace", "MKDIR"))]
TRACED = [
    ("debug.log-file", "on", lambda w: grows(lambda: read(w.mount.log), w, "v-trace", "MKDIR")),
    ("debug.log-history", "on", lambda w: "MKDIR" in history(w)),
]
TRACED_SOME = [("debug.include-ops", "STATFS",
                lambda w: "MKDIR" not in history(w) and "STATFS" in history(w))]
TRACED_OTHERS = [("debug.exclude-ops", "MKDIR",
                  lambda w: "MKDIR" not in history(w) and "STATFS" in history(w))]
FAILING = [("debug.error-gen", "client", lambda w: mkdir_errors(w) == {errno.EBUSY})]
FAILING_HOW = [
    ("debug.error-failure", "100%", lambda w: 0 not in mkdir_errors(w)),
    ("debug.error-number", "EXDEV", lambda w: errno.EXDEV in mkdir_errors(w, 60)),
]
FAILING_WHAT = [("debug.error-fops", "STATFS", lambda w: mkdir_errors(w) == {0})]
FAILING_AT_RANDOM = [("debug.random-failure", "on", lambda w: errno.EBUSY not in mkdir_errors(w))]
LOUD = [("diagnostics.brick-log-level", "DEBUG",
         lambda w: failure(w.directory) and "MKDIR fails with the injected error EBUSY" in w.brick_log()
         [-2000:])]
SLOW = [("debug.delay-gen", "client", lambda w: seconds_of(w.directory) > 0.3)]
SLOW_LONG = [("delay-gen.delay-duration", "300000", lambda w: seconds_of(w.directory) > 0.3)]
SLOW_OFTEN = [("delay-gen.delay-percentage", "100%",
               lambda w: min(seconds_of(w.directory) for _ in range(6)) > 0.3)]
SLOW_WHAT = [("delay-gen.enable", "MKDIR", lambda w: seconds_of(lambda: os.statvfs(w.dir)) < 0.3)]
IMPATIENT = [("network.frame-timeout", "1", lambda w: failure(w.directory) != 0)]
ONE_BY_ONE = [("server.outstanding-rpc-limit", "1", lambda w: together(w) > 0.9)]
REMEMBERED = [("server.gid-timeout", "1", follows_groups)]
CONNECTIONS = [
    ("server.keepalive-time", "31", brick_socket("idle", 31)),
    ("server.keepalive-interval", "7", brick_socket("interval", 7)),
    ("server.keepalive-count", "5", brick_socket("count", 5)),
    ("server.tcp-user-timeout", "33", brick_socket("user-timeout", 33000)),
    ("client.keepalive-time", "32", client_socket("idle", 32)),
    ("client.keepalive-interval", "8", client_socket("interval", 8)),
    ("client.keepalive-count", "6", client_socket("count", 6)),
    ("client.tcp-user-timeout", "34", client_socket("user-timeout", 34000)),
    ("client.bind-insecure", "on", calls_from_high_port),
]
RENEWED = [                     # they count from the next start on
    ("transport.listen-backlog", "77", lambda w: backlog(w) == 77),
    ("server.event-threads", "4", lambda w: lanes_for_many(w) == 3),
]
SILENT = [("transport.keepalive", "off", brick_socket("keepalive", 0))]
DOOR = [
    [("auth.allow", "10.99.0.1", lambda w: not connected(w))],
    [("auth.reject", "10.78.1.*", lambda w: not connected(w))],
]
LOW_PORTS = [("server.allow-insecure", "off",
              lambda w: refuses_high_ports(w) and failure(w.directory) == 0)]


TRACE = [("debug.trace", "client")]
HISTORY = [*TRACE, ("debug.log-history", "on")]
ERRORS = [("debug.error-number", "EBUSY"), ("debug.error-fops", "MKDIR")]
OFTEN, LONG = ("delay-gen.delay-percentage", "100%"), ("delay-gen.delay-duration", "300000")
MAKING = ("delay-gen.enable", "MKDIR")
DELAYED, BRICK_DELAYED = ("debug.delay-gen", "client"), ("debug.delay-gen", "posix")


ROOT_IS_NOBODY = ("server.root-squash", "on")
LOUD_TRACE = ("debug.log-file", "on")
FAIL_CLIENT, FAIL_ALWAYS = ("debug.error-gen", "client"), ("debug.error-failure", "100%")
STEPS = [                       # name, rows that are tried together, what makes them visible
    ("files", FILES, []),
    ("labels", LABELS, []),
    ("a full disk", FULL, []),
    ("read-only", READ_ONLY, []),
    ("write once", ONCE, []),
    ("root", ROOT, []),
    ("squashed", SQUASHED, [ROOT_IS_NOBODY]),
    ("everybody", EVERYBODY, []),
    ("groups", GROUPS, []),
    ("groups remembered", REMEMBERED, [("server.manage-gids", "on")]),
    ("counted", COUNTED, []),
    ("timed", TIMED, []),
    ("trace", TRACING, [LOUD_TRACE]),
    ("where to", TRACED, TRACE),
    ("trace some", TRACED_SOME, HISTORY),
    ("trace others", TRACED_OTHERS, HISTORY),
    ("errors", FAILING, [*ERRORS, FAIL_ALWAYS]),
    ("which errors", FAILING_HOW, [FAIL_CLIENT, ("debug.error-fops", "MKDIR")]),
    ("whose errors", FAILING_WHAT, [FAIL_CLIENT, FAIL_ALWAYS]),
    ("random errors", FAILING_AT_RANDOM, [FAIL_CLIENT, *ERRORS, FAIL_ALWAYS]),
    ("a loud brick", LOUD, [("debug.error-gen", "posix"), *ERRORS, FAIL_ALWAYS]),
    ("delays", SLOW, [OFTEN, LONG, MAKING]),
    ("delays at a brick's top", [("debug.delay-gen", "io-stats", SLOW[0][2])],
     [OFTEN, LONG, MAKING]),
    ("how long", SLOW_LONG, [DELAYED, OFTEN, MAKING]),
    ("how often", SLOW_OFTEN, [DELAYED, LONG, MAKING]),
    ("what is slow", SLOW_WHAT, [DELAYED, OFTEN, LONG]),
    ("one by one", ONE_BY_ONE, [BRICK_DELAYED, OFTEN, LONG, MAKING]),
    *(("the door", rows, []) for rows in DOOR),
    ("low ports", LOW_PORTS, [("client.bind-insecure", "off")]),
    ("connections", CONNECTIONS, []),
    ("silent connections", SILENT, []),
]


def act(test, world, rows, needs=(), renew=None):
    """All rows at once: their effects are told apart. needs: what makes them visible."""
    rows = [(key, world.dumps if value == "DUMPS" else value, seen) for key, value, seen in rows]
    world.set(needs)
    for key, _, seen in rows:
        test.check(harness.wait_for(lambda: not seen(world), PATIENCE_S)[0], key + " is not set yet")
    world.set([(key, value) for key, value, _ in rows])
    if renew:
        renew()
    for key, value, seen in rows:
        test.check(harness.wait_for(lambda: seen(world), PATIENCE_S)[0], "%s %s acts" % (key, value))
    world.reset([key for key, _, _ in rows])
    if renew:
        renew()
    for key, _, seen in rows:
        test.check(harness.wait_for(lambda: not seen(world), PATIENCE_S)[0], key + " is gone")
    world.reset([key for key, _ in needs])
    return len(rows)


def late_rules(test, world):
    """With dynamic-auth off, new rules are for those who come: who is there stays."""
    world.set([("server.dynamic-auth", "off")])
    world.set([("auth.reject", "10.78.1.*")])
    time.sleep(1)
    test.check(connected(world), "server.dynamic-auth off acts")
    world.reset(["server.dynamic-auth"])
    test.check(harness.wait_for(lambda: not connected(world), PATIENCE_S)[0], "and is gone")
    world.reset(["auth.reject"])
    test.check(harness.wait_for(lambda: connected(world), PATIENCE_S)[0], "the client is back")
    return 1


def barrier(test, world):
    """Answers wait until the barrier comes down by itself, long before its usual two minutes."""
    world.set([("features.barrier-timeout", "1")])
    path = world.directory()
    world.set([("features.barrier", "enable")])
    test.check(harness.wait_for(lambda: 0.5 < seconds_of(lambda: (os.rmdir(path), os.mkdir(path)))
                                < 100, PATIENCE_S)[0], "features.barrier and its timeout act")
    world.reset(["features.barrier", "features.barrier-timeout"])
    test.check(harness.wait_for(lambda: seconds_of(lambda: (os.rmdir(path), os.mkdir(path))) < 0.5,
                                PATIENCE_S)[0], "and are gone")
    return 2


def owners(test, world):
    """Given to the brick's root; a reset leaves it to whoever owns it then."""
    world.set([("performance.md-cache-timeout", "600")])    # no cache may hide the new owner
    for key, value, what in (("storage.owner-uid", 36, "st_uid"), ("storage.owner-gid", 37, "st_gid")):
        world.set([(key, str(value))])
        test.check(harness.wait_for(lambda: getattr(os.stat(world.dir), what) == value,
                                    PATIENCE_S)[0], key + " acts")
        world.reset([key])
    world.reset(["performance.md-cache-timeout"])
    os.chown(world.dir, 0, 0)
    test.equal((os.stat(world.brick).st_uid, os.stat(world.brick).st_gid), (0, 0), "and goes again")
    return 2


def profiles(test, world):
    """Those that glusterd comes with are taken; what this version lacks is left out, and said."""
    groups = "/var/lib/glusterd/groups"
    if not os.path.ismount(os.path.dirname(groups)):
        return test.skip("profiles: this host has no /var/lib/glusterd that could be hidden")
    shutil.copytree(world.glusterd.options["working-directory"] + "/groups", groups)
    for name in os.listdir(groups):
        said = world.run("volume set v group " + name).splitlines()
        test.equal(said[0], "volume set: success", name)
        test.check(all(line.startswith(("Left out: ", "Note: ")) for line in said[1:]),
                   "\n".join(said))
        if "features.shard=on" in read(groups + "/" + name).splitlines():
            test.check("features.shard: on" in world.run("volume info v"), name + " shards")
        if name == "virt":
            test.check("network.ping-timeout: 20" in world.run("volume info v"), "the rest is set")
        world.reset(["all"])
    return None


def commands_wait_for_a_slow_brick(test, world):
    for command in "set v diagnostics.brick-log-level INFO", "profile v start", "reset v":
        pid, resumed = world.brick_pid(), threading.Event()
        os.kill(pid, signal.SIGSTOP)
        timer = threading.Timer(0.5, lambda: (resumed.set(), os.kill(pid, signal.SIGCONT)))
        timer.start()
        world.run("volume " + command)
        test.check(resumed.is_set(), "volume %s waits for the brick" % command)
        timer.join()
    for _ in range(10):
        world.run("volume profile v start")
        test.equal(world.profile()["MKDIR"]["calls"], 1, "the next operation is counted")
        world.run("volume profile v stop")


def story(test):
    os.umask(0)
    count = 0
    with test.step("a volume and a client", limit=200):
        world = World(test)
    for name, rows, needs in STEPS:
        with test.step(name, limit=900):
            count += act(test, world, rows, needs)
    if test.number("none", "all") == "all":                 # a call that is given up takes its time
        with test.step("impatience", limit=900):
            count += act(test, world, IMPATIENT, [BRICK_DELAYED, OFTEN, MAKING,
                                                  ("delay-gen.delay-duration", "1500000")])
    with test.step("the next start", limit=900):
        count += act(test, world, RENEWED, renew=world.renew)
    for name, special in ("owners", owners), ("late rules", late_rules), ("barrier", barrier):
        with test.step(name, limit=600):
            count += special(test, world)
    with test.step("a slow brick", limit=300):
        commands_wait_for_a_slow_brick(test, world)
    with test.step("profiles", limit=300):
        profiles(test, world)
    test.check(count >= 60, "%d options act" % count)


harness.main(story, __doc__)
