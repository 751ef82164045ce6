#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What is wrong is said: one clear message on stderr, the right exit status, nothing left behind.
Wrong volfiles, wrong flags, a missing, unfit or served brick directory, a busy port, no /dev/fuse, no root,
no brick to connect to."""
import os
import signal
import socket
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import roce

USER = 1000


def posix(directory):
    return "volume p\n type storage/posix\n option directory %s\nend-volume\n" % directory


class Case:
    """Runs our daemon until it says no."""

    def __init__(self, test):
        self.test = test
        self.home = test.fresh_dir("errors")
        os.chmod(self.home, 0o777)
        self.count = 0

    def file(self, text):
        self.count += 1
        path = os.path.join(self.home, "v%d.vol" % self.count)
        with open(path, "wb") as out:
            out.write(text if isinstance(text, bytes) else text.encode())
        return path

    def read(self, path):
        with open(path, encoding="utf-8", errors="backslashreplace") as data:
            return data.read()

    def run(self, program, argv, limit=40, prefix=()):
        self.count += 1
        log = os.path.join(self.home, "log%d" % self.count)
        more = [] if any(word.startswith("-l") for word in argv) else ["-l", log]
        done = subprocess.run(list(prefix) + [harness.program_path("ours", program)] + more + argv,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, timeout=limit, text=True, cwd=self.home,
                              errors="backslashreplace", check=False)
        return done

    def refused(self, what, done, status, said, lines=1):
        self.test.equal(done.returncode, status, "%s: exit status" % what)
        self.test.check(said in done.stderr, "%s: stderr says %r\n%s" % (what, said, done.stderr))
        count = len(done.stderr.strip().split("\n"))
        self.test.check(count <= lines, "%s: in %d line(s)\n%s" % (what, lines, done.stderr))
        self.test.equal(done.stdout, "", "%s: stdout" % what)
        self.test.check(not our_processes(), "%s: no process is left" % what)

    def volfile(self, what, text, said, lines=1):
        path = self.file(text)
        self.refused(what, self.run("glusterfsd", ["-f", path]), 1, said, lines)
        self.refused(what + ", -N", self.run("glusterfsd", ["-N", "-f", path]), 1, said, lines)


def our_processes():
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/stat" % pid, encoding="ascii", errors="replace") as data:
                name, rest = data.read().split("(", 1)[1].rsplit(")", 1)
            if name in ("glusterfs", "glusterfsd") and rest.split()[0] != "Z":
                found.append(pid)
        except OSError:
            pass
    return found


def wrong_volfiles(case, brick):
    base = posix(brick)
    case.volfile("an unknown type", base + "volume a\n type cluster/foo\n subvolumes p\nend-volume",
                 "Volume 'a', line 6: type 'cluster/foo' is not valid or not found on this machine")
    case.volfile("a type that is not built yet",
                 base + "volume a\n type features/cloudsync\n subvolumes p\nend-volume",
                 "type 'features/cloudsync' cannot be loaded: it is not in this version")
    case.volfile("a mount in a volfile", "volume a\n type mount/fuse\n option x y\nend-volume",
                 "fuse xlator cannot be specified in volume file")
    case.volfile("a missing subvolume",
                 base + "volume a\n type debug/trace\n subvolumes q\nend-volume",
                 "Volume 'a', line 7: subvolume 'q' is not defined prior to usage", lines=2)
    case.volfile("a volume over itself",
                 base + "volume a\n type debug/trace\n subvolumes a\nend-volume",
                 "Volume 'a', line 7: has 'a' itself as subvolume", lines=2)
    case.volfile("a cycle", base + "volume a\n type debug/trace\n subvolumes b\nend-volume\n"
                 "volume b\n type debug/trace\n subvolumes a\nend-volume",
                 "Volume 'a', line 7: subvolume 'b' is not defined prior to usage", lines=2)
    case.volfile("a duplicate", base + base, "Line 5: volume 'p' defined again")
    case.volfile("a bad value", base + "volume a\n type performance/io-threads\n"
                 " option thread-count lots\n subvolumes p\nend-volume",
                 "a: validation failed: invalid number format \"lots\" in option \"thread-count\"")
    case.volfile("a value out of range", base + "volume a\n type performance/io-threads\n"
                 " option thread-count 65\n subvolumes p\nend-volume",
                 "'65' in 'option thread-count 65' is out of range [1 - 64]")
    for transport in ("rdma", "ib-sdp", "ib-verbs") if roce.absence() else ():
        refusal = "cannot use transport-type %s: %s" % (transport, roce.absence())
        case.volfile("a brick over " + transport, base + "volume s\n type protocol/server\n"
                     " option transport-type %s\n subvolumes p\nend-volume" % transport, refusal)
        case.volfile("a client over " + transport, "volume c\n type protocol/client\n"
                     " option transport-type %s\n option remote-host h\n"
                     " option remote-subvolume b\nend-volume" % transport, refusal)
    case.volfile("no end", "volume a\n type storage/posix\n option directory /x\n",
                 "'end-volume' not defined for volume 'a' (line 1)")
    case.volfile("an empty file", "", "no volume is defined: the file is empty")
    case.volfile("a command in back-quotes", "volume a\n type `id`\nend-volume",
                 "line (2), column (7): commands in back-quotes are never run")
    with open("/bin/ls", "rb") as junk:
        case.volfile("binary junk", junk.read(30000), "line 1 has a NUL byte: this is not a volume file")
    case.volfile("text junk", bytes(range(1, 32)), "syntax error in line")
    case.volfile("what cannot be switched on",
                 base + "volume a\n type features/trash\n option trash on\n subvolumes p\nend-volume",
                 "the trash directory is not supported")


def an_unknown_option(test, case, brick):
    """Is no error: one warning, and on it goes."""
    path = case.file(posix(brick).replace(
        "end-volume", " option never-heard-of x\n option log-level INFO\nend-volume"))
    log = os.path.join(case.home, "unknown.log")
    done = case.run("glusterfsd", ["-f", path, "-l" + log, "-p", os.path.join(case.home, "pid")])
    test.equal(done.returncode, 0, "an unknown option: exit status")
    test.equal(done.stderr, "", "an unknown option: stderr")
    warnings = [line for line in case.read(log).splitlines() if " W [" in line and " 0-p: " in line]
    test.check(len(warnings) == 1 and "option 'never-heard-of' is not recognized" in warnings[0],
               "an unknown option: one warning: %s" % warnings)
    for pid in our_processes():
        os.kill(int(pid), 15)
    test.check(harness.wait_for(lambda: not our_processes(), 20)[0], "it ends at SIGTERM")


def missing_files(case):
    nothing = os.path.join(case.home, "nothing.vol")
    said = "loading volume file failed [{volume_file=%s}, {errno=2}" % nothing
    case.refused("no volfile", case.run("glusterfsd", ["-f", nothing]), 1, said)
    case.refused("no volfile, -N", case.run("glusterfsd", ["-N", "-f", nothing]), 250, said)
    case.refused("no default volfile", case.run("glusterfs", ["/tmp"]), 255,
                 "USAGE: glusterfs [options] [mountpoint]")


def bricks(test, case, brick):
    case.volfile("no brick directory", posix(case.home + "/missing"),
                 "brick directory %s/missing does not exist" % case.home)
    case.volfile("a brick that is a file", posix(case.file("x")), "is not a directory")
    case.volfile("no xattrs", posix("/proc/self"),
                 "is on a file system without extended attributes")
    case.volfile("no directory option", "volume p\n type storage/posix\n option x y\nend-volume",
                 "p: validation failed: option 'directory' is missing")
    with socket.socket() as one:
        one.bind(("0.0.0.0", test.fresh_port()))
        one.listen()
        port = one.getsockname()[1]
        case.volfile("a busy port", posix(brick) + "volume s\n type protocol/server\n"
                     " option transport-type tcp\n option transport.socket.listen-port %d\n"
                     " option auth.addr.p.allow *\n subvolumes p\nend-volume" % port,
                     "cannot listen on 0.0.0.0:%d" % port)


def listing(top):
    return sorted((path, os.lstat(path).st_ctime_ns) for folder, folders, files in os.walk(top)
                  for path in [folder] + [os.path.join(folder, name) for name in folders + files]
                  if "health_check" not in path)


def a_served_brick(test, case, brick):
    """The second process leaves it alone, also under another name; the end of the first, however it
    comes, is all that the next one needs."""
    log, other = os.path.join(case.home, "first.log"), test.fresh_dir("bound")
    volfile = case.file(posix(brick))
    first = subprocess.Popen([harness.program_path("ours", "glusterfsd"), "-N", "-l", log, "-f",
                              volfile], stdin=subprocess.DEVNULL)
    served = lambda: os.path.exists(brick + "/.glusterfs/mortar/in-use")
    test.require(harness.wait_for(served, 30)[0], "the first one serves")
    harness.write_text(volfile, posix(brick).replace("volume p", "volume q"))
    first.send_signal(signal.SIGHUP)
    test.check(harness.wait_for(lambda: "volume q" in case.read(log), 30)[0],
               "an edit of its graph puts another translator on the directory")
    test.run(["mount", "--bind", brick, other])
    before = listing(brick)
    done = case.run("glusterfsd", ["-f", case.file(posix(other))])
    test.equal(done.returncode, 1, "a second process: exit status")
    said = "brick directory %s is served by another process (pid %d)" % (other, first.pid)
    test.check(said in done.stderr, "a second process: stderr says %r\n%s" % (said, done.stderr))
    test.equal(done.stderr.count("\n"), 1, "a second process: in one line")
    test.equal(listing(brick), before, "and has touched nothing")
    test.equal(our_processes(), [str(first.pid)], "the first one goes on")
    first.kill()
    pid_file = os.path.join(case.home, "next.pid")
    done = case.run("glusterfsd", ["-f", case.file(posix(brick)), "-p", pid_file])
    test.equal((done.returncode, done.stderr), (0, ""), "the next one starts at once")
    first.wait()
    test.run(["umount", other])
    for pid in our_processes():
        os.kill(int(pid), 15)
    test.check(harness.wait_for(lambda: not our_processes(), 20)[0], "and ends")


def mounts(test, case, brick):
    path = case.file(posix(brick))
    target = test.fresh_dir("target")

    def refused(what, done, said):
        case.refused(what, done, 1, said)
        test.check(not harness.is_mount_point(target), what + ": nothing is mounted")

    refused("no mount point", case.run("glusterfs", ["-f", path, case.home + "/missing"]),
            "cannot mount on %s/missing: there is no such directory" % case.home)
    refused("a mount point that is a file", case.run("glusterfs", ["-f", path, path]),
            "cannot mount on %s: it is not a directory" % path)
    refused("a device for the copy of the traffic",
            case.run("glusterfs", ["-f", path, "--dump-fuse=/dev/null", target]),
            "dump-fuse: cannot create /dev/null")
    test.check(os.path.exists("/dev/null"), "which stays")
    refused("no /dev/fuse", case.run("glusterfs", ["-f", path, target], prefix=[
        "unshare", "-m", "sh", "-c", "mount -t tmpfs -o size=1m none /dev && exec \"$@\"", "sh"]),
            "/dev/fuse is missing")
    as_user = ["setpriv", "--reuid=%d" % USER, "--regid=%d" % USER, "--clear-groups"]
    user_brick = test.fresh_dir("user-brick")
    os.chown(user_brick, USER, USER)
    done = case.run("glusterfs", ["-f", case.file(posix(user_brick)), target], prefix=as_user)
    test.equal(done.returncode, 1, "not root: exit status")
    test.check("CAP_SYS_ADMIN" in done.stderr or "root" in done.stderr,
               "not root: stderr says what is needed\n" + done.stderr)
    test.check(not our_processes(), "not root: no process is left")


def no_brick(test, case):
    os.environ["MORTAR_TIMEOUT_MAX"] = str(test.number(check=2, soak=80))
    client = ("volume c\n type protocol/client\n option transport-type tcp\n option remote-host %s\n"
              " option remote-port %d\n option remote-subvolume brick\nend-volume\n"
              % (harness.ADDRESS, test.fresh_port()))
    target = test.fresh_dir("target")
    began = time.monotonic()
    done = case.run("glusterfs", ["-f", case.file(client), target], limit=60)
    test.timed(time.monotonic() - began < 40, "no brick: told within 40 s")
    case.refused("no brick", done, 1, "no brick could be reached", lines=2)
    test.check(not harness.is_mount_point(target), "no brick: nothing is mounted")
    case.refused("no management daemon",
                 case.run("glusterfs", ["-s", harness.ADDRESS, "--volfile-id=v", target],
                          limit=200), 1,
                 "failed to fetch volume file 'v' from %s: Connection refused" % harness.ADDRESS,
                 lines=2)


FLAGS = [
    (["--log-level=FOO"], "unknown log level FOO"),
    (["--log-format=x"], "unknown log format x"),
    (["--logger=x"], "unknown logger x"),
    (["--log-buf-size=33"], "Invalid log buf size 33. Valid range: [0,20]"),
    (["--log-flush-timeout=1"], "Invalid log flush timeout 1. Valid range: [30,300]"),
    (["--oom-score-adj=9999"], "unknown oom_score_adj value 9999"),
    (["--direct-io-mode=foo"], "unknown direct I/O mode setting \"foo\""),
    (["--negative-timeout=-1"], "unknown negative timeout -1"),
    (["--entry-timeout=abc"], "unknown entry timeout abc"),
    (["--gid-timeout=x"], "unknown group list timeout x"),
    (["--lru-limit=abc"], "unknown LRU limit option abc"),
    (["--invalidate-limit=x"], "unknown invalidate limit option x"),
    (["--poll-usec=1001"], "invalid poll-usec 1001: the range is 0 to 1000"),
    (["--background-qlen=x"], "unknown background qlen option x"),
    (["--congestion-threshold=x"], "unknown congestion threshold option x"),
    (["--reader-thread-count=99"], "Invalid reader thread count 99. Valid range: [\"1, 64\"]"),
    (["--attr-times-granularity=2000000000"],
     "Invalid attribute times granularity value 2000000000. Valid range: [\"0, 1000000000\"]"),
    (["--volfile-server-port=x"], "unknown volfile server port x"),
    (["--brick-port=x"], "unknown brick (listen) port x"),
    (["--client-pid=x"], "unknown client pid x"),
    (["--use-readdirp=x"], "unknown use-readdirp setting \"x\""),
    (["--event-history=x"], "unknown event-history setting \"x\""),
    (["--kernel-writeback-cache=x"], "unknown kernel writeback cache setting \"x\""),
    (["--fopen-keep-cache=x"], "unknown cache setting \"x\""),
    (["--mac-compat=x"], "invalid value \"x\" for mac-compat"),
    (["--global-threading=x"], "Invalid value for global threading \"x\""),
    (["--secure-mgmt=x"], "unknown secure-mgmt setting \"x\""),
    (["--user-map-root=nosuchuser"], "user nosuchuser does not exist"),
    (["--subdir-mount=abc"], "expect '/abc', provided just \"abc\""),
    (["--xlator-option=a.b"], "invalid xlator option  a.b"),
    (["--xlator-option=ab=c"], "invalid xlator option  ab=c"),
    (["--aux-gfid-mount", "--subdir-mount=/d"], "--aux-gfid-mount would give access to files outside "),
    (["--brick-mux"], "in this version"),
    (["--thin-client"], "--thin-client needs a --volfile-server, on which the proxy runs"),
    (["--volfile-server-transport=sctp"],
     "--volfile-server-transport=sctp is invalid: use tcp, socket, unix or rdma"),
]


def flags(test, case, brick):
    path = case.file(posix(brick))
    for argv, said in FLAGS:
        case.refused(" ".join(argv), case.run("glusterfs", ["-f", path] + argv), 255,
                     "glusterfs: " + said if not said.endswith("version") else said)
    done = case.run("glusterfsd", ["--bla"])
    case.refused("an unknown flag", done, 64, "unrecognized option '--bla'", lines=2)
    case.refused("two mount points", case.run("glusterfs", ["-f", path, "/a", "/b"]), 64,
                 "Usage: glusterfs [OPTION...]", lines=5)
    case.refused("an empty mount point", case.run("glusterfs", ["-f", path, ""]), 64,
                 "Usage: glusterfs [OPTION...]", lines=5)
    case.refused("a server without an id", case.run("glusterfs", ["-s", "h", "/mnt"]), 255,
                 "USAGE: glusterfs [options] [mountpoint]", lines=2)
    done = case.run("glusterfsd", ["-f", path, "-l/proc/nowhere/log"])
    case.refused("a log that cannot be", done, 1, "failed to open logfile \"/proc/nowhere/log\"")
    test.check(os.listdir(brick) == [], "no wrong start has touched the brick")


def a_log_without_a_disk(test, case):
    """Nothing goes down for want of a log: it starts, and finds what is wrong with its volume file."""
    place = test.fresh_dir("full")
    test.run(["mount", "-t", "tmpfs", "-o", "ro,size=1m", "full", place])
    path = case.file("")
    for log in "/log", "/new/log":
        done = case.run("glusterfsd", ["-f", path, "-l" + place + log])
        case.refused("a read-only disk's log", done, 1, "the file is empty", lines=2)
        test.check("(Read-only file system): logging to syslog" in done.stderr, done.stderr)
    test.run(["umount", place])


def story(test):
    case, brick = Case(test), test.fresh_dir("brick")
    with test.step("wrong flags", limit=60):
        flags(test, case, brick)
        a_log_without_a_disk(test, case)
    with test.step("wrong volfiles", limit=60):
        wrong_volfiles(case, test.fresh_dir("brick"))
        missing_files(case)
    with test.step("an unknown option is none", limit=60):
        an_unknown_option(test, case, test.fresh_dir("brick"))
    with test.step("wrong bricks", limit=60):
        bricks(test, case, test.fresh_dir("brick"))
    with test.step("a brick that is served", limit=120):
        a_served_brick(test, case, test.fresh_dir("brick"))
    with test.step("wrong mounts", limit=60):
        mounts(test, case, test.fresh_dir("brick"))
    with test.step("nobody to connect to", limit=240):
        no_brick(test, case)


harness.main(story, __doc__)
