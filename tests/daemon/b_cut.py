#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""B: cables are cut and mended, a brick stands still, waiters are interrupted; nobody else notices.

    tests/daemon/b_cut.py [--cuts N] [--only cuts|grant|stopped|interrupts]

Two client hosts in network namespaces of their own, each on its cable. A cut takes one direction,
both, or a link, of one client or of both, for 0.5 to 15 s. The crew is that of a_kill.py.
"""
import ctypes
import fcntl
import os
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cable as cables
import crew as crews
import harness
import load
import locks
import volfiles

CUT_S = {"check": (0.5, 5), "soak": (0.5, 15)}
LONG_CUT_S = 12         # longer than a lock may have no holder who can use it
HONEST_AFTER_S = 15     # a brick that is silent for longer may be given up, with ENOTCONN
ANSWER_S = 1            # any request, whoever waits for a lock
LEAVE_S = 5             # a process that was interrupted or killed while it waited
WAITERS = 6             # at a time
INTERRUPTED = signal.SIGINT         # exit statuses: a handler's, and how a program failed
ERRNO, BROKEN = 100, 251            # ERRNO + an errno
C = ctypes.CDLL(None)


def story(test):
    hosts = [cables.Cable(number) for number in (1, 2)]
    brick = test.brick("ours")
    mounts = [mount_at(test, host, brick) for host in hosts]
    if test.args.only in (None, "cuts"):
        cuts = test.args.cuts or test.number(check=4, soak=60)
        with test.step("%d cuts under load" % cuts, limit=300 + 40 * cuts):
            cut_and_mend(test, hosts, brick, mounts, cuts)
    if test.args.only == "grant" or (not test.args.only and test.rounds == "soak"):
        with test.step("a lock that is granted during a cut", limit=120):
            granted_during_cut(test, hosts[0], mounts)
    if test.args.only in (None, "stopped"):
        seconds = test.number(check=5, soak=60)
        with test.step("a brick that stands still for %d s" % seconds, limit=300 + 3 * seconds):
            stopped(test, brick, mounts, seconds)
    if test.args.only in (None, "interrupts"):
        rounds = test.number(check=5, soak=100)
        with test.step("interrupted waiters, %d rounds" % rounds, limit=200 + 20 * rounds):
            interrupted(test, mounts, rounds)


def mount_at(test, host, brick):
    text = volfiles.client("plain", host.server, brick.port, brick.subvolume, {})
    with host.far_end():
        return test.mount("ours", volfile=text, name=host.links["client"])


def start_crew(test, mounts, name):
    """Each in directories of its own."""
    os.mkdir(os.path.join(mounts[0].dir, name))
    crew = crews.Crew(test, [os.path.join(mount.dir, name) for mount in mounts])
    crew.start(load.EVERYBODY + locks.CONTENDERS)
    crew.await_progress()
    return crew


# ---------------------------------------------------------------- cuts

def cut_and_mend(test, hosts, brick, mounts, cuts):
    crew = start_crew(test, mounts, "cuts")
    differ = load.Differ(test, mounts[0].dir)
    apart = crew.shared["apart"] = []
    for number in range(1, cuts + 1):
        crew.watch(test.random.uniform(0.5, 3))
        which, seconds = choose(test, crew, hosts, number)
        began = time.monotonic()
        try:
            cut(test, crew, which, brick.port, number, seconds)
        finally:
            for host in which:
                host.mend()
        crew.mark("mending cut %d" % number)
        if which == hosts:
            apart.append([began, time.monotonic()])
        crew.await_progress()       # else two cuts might be one
    differ.end()
    crew.end()


def choose(test, crew, hosts, number):
    """Whose cable, and for how long. The first cut and every fourth is a long one of a host that
    holds a lock: the other must not wait for ever, nor this one go on as if nothing were."""
    if number % 4 == 1:
        found, holder = harness.wait_for(lambda: locks.who_holds(crew), 10)
        if found:
            return [hosts[holder - 1]], LONG_CUT_S
    which = test.random.choice([hosts[:1], hosts[1:], hosts])
    return which, test.random.uniform(*CUT_S[test.rounds])


def cut(test, crew, hosts, port, number, seconds):
    way = test.random.choice(cables.WAYS)
    due = time.monotonic() + seconds
    what = "cut %d (%s, %s, %.1f s)" % (number, way, " and ".join(
        host.links["client"] for host in hosts), seconds)
    for host in hosts:
        host.cut(way)
    crew.mark(what)
    test.check(not hosts[0].carries(port, 0.3), what + ": nothing gets through")
    crew.watch(max(0, due - time.monotonic()))


def granted_during_cut(test, host, mounts):
    """The waiter hears of its lock at once. After the cut, somebody else may hold it."""
    cut_off, other = (os.path.join(mount.dir, "granted") for mount in mounts)
    asking, granted, seen = threading.Event(), threading.Event(), []

    def wait_and_read(fd):
        asking.set()
        fcntl.lockf(fd, fcntl.LOCK_EX)
        granted.set()
        seen.append(os.pread(fd, 10, 0))

    with open(other, "w+b", buffering=0) as holder, open(cut_off, "r+b", buffering=0) as waiter:
        fcntl.lockf(holder, fcntl.LOCK_EX)
        os.fstat(waiter.fileno())
        thread = threading.Thread(target=wait_and_read, args=[waiter.fileno()])
        thread.start()
        asking.wait()
        holder.write(b"data")
        os.fsync(holder.fileno())
        time.sleep(0.5)     # for the request to reach the brick
        host.cut("to server")
        try:
            fcntl.lockf(holder, fcntl.LOCK_UN)
            test.check(granted.wait(LEAVE_S), "the call returns while the cable is cut")
        finally:
            host.mend()
        thread.join()
        test.equal(seen, [b"data"], "what it reads under the lock")


# ---------------------------------------------------------------- a brick that stands still

def stopped(test, brick, mounts, seconds):
    """Programs wait, or are told so after a while. Who is killed meanwhile can leave."""
    crew = start_crew(test, mounts, "stopped")
    crew.excuse(seconds > HONEST_AFTER_S)
    crew.hang_s += seconds
    brick.signal(signal.SIGSTOP)
    began = time.monotonic()
    crew.mark("SIGSTOP")
    try:
        callers = [caller(lambda path=mount.dir: os.mkdir(path + "/stopped/%d" % os.getpid()))
                   for mount in mounts for _ in range(3)]
        crew.watch(1)
        for pid in callers:
            os.kill(pid, signal.SIGKILL)
        check_left(test, callers, [-signal.SIGKILL], "who is killed leaves a brick that stands still")
        crew.watch(max(0, began + seconds - time.monotonic()))
    finally:
        brick.signal(signal.SIGCONT)
    crew.mark("SIGCONT")
    crew.shared["apart"] = [[began, time.monotonic()]]
    crew.await_progress()
    crew.excuse(False)
    crew.watch(1)
    crew.end()


def caller(function):
    """A process that does one thing; its status is 0 if it could. Its handler is not Python's, which would
    only make a note of a SIGINT that comes just before a call that waits for ever."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])   # until the child can take it
    pid = os.fork()
    if pid == 0:
        status = BROKEN
        try:
            C.signal(signal.SIGINT, C._exit)            # with the signal's number
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
            function()
            status = 0
        except OSError as error:
            status = ERRNO + error.errno
        finally:
            os._exit(status)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
    return pid


def check_left(test, pids, good, what):
    """They end in time, with a status that is good. Who does not is shown."""
    due, wrong = time.monotonic() + LEAVE_S, []
    left = set(pids)
    while left and time.monotonic() < due:
        for pid in list(left):
            done, status = os.waitpid(pid, os.WNOHANG)
            if done:
                left.remove(pid)
                status = os.waitstatus_to_exitcode(status)
                wrong += [] if status in good else ["pid %d: %s" % (pid, harness.said(status))]
        time.sleep(0.005)
    wrong += ["pid %d is still there after %d s\n%s" % (pid, LEAVE_S, crews.where_it_waits(pid))
              for pid in left]
    for pid in left:
        os.kill(pid, signal.SIGKILL)
    test.check(not wrong, what + crews.shortened(wrong))


# ---------------------------------------------------------------- interrupts

class Asker(crews.Worker):
    """Asks all kinds of things. Each answer has to come within a second."""

    pause_s = 0.01

    def begin(self):
        with self.opened(self.path("file"), load.FRESH) as fd:
            self.write_all(fd, load.text("file", 0, 100))

    def turn(self):
        before, self.longest = self.longest, (0.0, 0.0, "")
        name = self.path("n%d" % self.count)
        self.fs.stat(self.path("file"))
        self.fs.listdir(self.home)
        with self.opened(self.path("file"), os.O_RDWR) as fd:
            self.read_from_brick(fd, 3200)
            self.write_all(fd, load.text("file", 0, 1))
        self.fs.mkdir(name)
        self.fs.rmdir(name)
        with self.opened(self.path("lock"), os.O_RDWR | os.O_CREAT) as fd:
            self.fs.do("flock", fcntl.flock, fd, fcntl.LOCK_EX)
            self.fs.do("lockf", fcntl.lockf, fd, fcntl.LOCK_EX)
        took, _, what = self.longest
        self.longest = max(before, self.longest)
        if took > ANSWER_S:
            raise crews.Wrong("%s took %.1f s" % (what, took))


def interrupted(test, mounts, rounds):
    """Some wait for locks that one of us holds. They are interrupted or killed at any moment."""
    for name in ("flock", "lockf"):
        harness.write_text(os.path.join(mounts[0].dir, name), "x")
    crew = crews.Crew(test, [mount.dir for mount in mounts])
    crew.start([(Asker, 0), (Asker, 1)])
    for number in range(1, rounds + 1):
        held = [os.open(os.path.join(mounts[0].dir, name), os.O_RDWR) for name in
                ("flock", "lockf")]
        fcntl.flock(held[0], fcntl.LOCK_EX)
        fcntl.lockf(held[1], fcntl.LOCK_EX)
        waiters = [waiter(test.random.choice(mounts).dir, test.random.choice(["flock", "lockf"]))
                   for _ in range(WAITERS)]
        crew.mark("round %d" % number)
        crew.watch(test.random.choice([0, 0.01, 0.1, 0.5]))
        for pid in waiters:
            os.kill(pid, test.random.choice([signal.SIGINT, signal.SIGKILL]))
        check_left(test, waiters, [-signal.SIGKILL, INTERRUPTED],
                   "round %d: who is interrupted leaves" % number)
        for fd in held:
            os.close(fd)
        after = [waiter(mount.dir, name) for mount in mounts for name in ("flock", "lockf")]
        check_left(test, after, [0], "round %d: the locks are free afterwards" % number)
    crew.end()
    test.check(not in_state_d(), "nobody is left in state D\n" + "\n".join(
        crews.where_it_waits(pid) for pid in in_state_d()))


def waiter(directory, name):
    """Gets the lock, and ends."""
    def wait():
        fd = os.open(os.path.join(directory, name), os.O_RDWR)
        getattr(fcntl, name)(fd, fcntl.LOCK_EX)
    return caller(wait)


def in_state_d():
    """Processes of ours that stay in it for a second."""
    stuck = None
    for _ in range(10):
        now = {int(name) for name in os.listdir("/proc") if name.isdigit() and is_in_d(name)}
        stuck = now if stuck is None else stuck & now
        if not stuck:
            break
        time.sleep(0.1)
    return stuck


def is_in_d(pid):
    try:
        with open("/proc/%s/stat" % pid, encoding="utf-8", errors="replace") as data:
            return data.read().rsplit(")", 1)[1].split()[0] == "D"
    except OSError:
        return False


def add_arguments(parser):
    parser.add_argument("--cuts", type=int, help="instead of the usual number")
    parser.add_argument("--only", choices=["cuts", "grant", "stopped", "interrupts"])


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
