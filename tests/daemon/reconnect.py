#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount outlives its brick: programs that write, create, remove, rename, append and lock go on
while the brick is killed and started anew, stopped, or cut off, and see no error that a local file
system would not give."""
import contextlib
import errno
import fcntl
import os
import signal
import struct
import subprocess
import sys
import time
import traceback

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

RECORD = 4096
WORKERS_EACH = 2


# ---------------------------------------------------------------- what runs meanwhile
# Each does one round of its work in a directory of its own; an exception is a failure.

def writes(home, number):
    """What was written is read back, after fsync and without."""
    record = struct.pack("<Q", number) * (RECORD // 8)
    with open(home + "/data", "r+b" if number else "w+b", buffering=0) as data:
        data.seek(number % 64 * RECORD)
        assert data.write(record) == RECORD
        if number % 4 == 0:
            os.fsync(data.fileno())
        data.seek(number % 64 * RECORD)
        assert data.read(RECORD) == record, "what was written is not there"


def creates(home, number):
    """O_EXCL: a name is made once, and by us."""
    path = "%s/file%d" % (home, number)
    os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600 if number % 2 else 0o400))
    if number >= 50:
        os.unlink("%s/file%d" % (home, number - 50))


def makes(home, number):
    """Everything else that has a name, and goes again."""
    path = "%s/dir%d" % (home, number)
    os.mkdir(path)
    os.symlink("target", path + "/symlink")
    os.mkfifo(path + "/fifo")
    os.link(path + "/fifo", path + "/link")
    assert sorted(os.listdir(path)) == ["fifo", "link", "symlink"], os.listdir(path)
    for name in ("link", "fifo", "symlink"):
        os.unlink("%s/%s" % (path, name))
    os.rmdir(path)


def renames(home, number):
    """One file under changing names, also over another."""
    before, after = "%s/name%d" % (home, number), "%s/name%d" % (home, number + 1)
    if number == 0:
        harness.write_text(before, "mine")
    if number % 3 == 0:
        harness.write_text(after, "other")
    os.rename(before, after)
    assert os.listdir(home) == [os.path.basename(after)], os.listdir(home)
    with open(after, encoding="ascii") as data:
        assert data.read() == "mine"


def sets(home, number):
    """Attributes, sizes and extended attributes."""
    path = home + "/file"
    harness.write_text(path, "x" * (number % 100))
    os.chmod(path, 0o600 + number % 8)
    os.truncate(path, number % 5000)
    os.setxattr(path, "user.number", b"%d" % number)
    stat = os.stat(path)
    assert (stat.st_mode & 0o777, stat.st_size) == (0o600 + number % 8, number % 5000), stat
    assert os.getxattr(path, "user.number") == b"%d" % number
    os.removexattr(path, "user.number")
    os.unlink(path)


def appends(home, number):
    """Each line is there once, and in order."""
    with open(home + "/log", "ab", buffering=0) as log:
        log.write(b"%08d\n" % number)
    if number % 50 == 0:
        appended(home)


def appended(home):
    with open(home + "/log", "rb") as log:
        lines = log.read().split()
    assert lines == [b"%08d" % i for i in range(len(lines))], \
        "appended twice, or not: %r" % [line for i, line in enumerate(lines) if int(line) != i][:9]


WORKS = [writes, creates, makes, renames, sets]


class Worker:
    """A process that repeats a work until it is told to stop."""

    def __init__(self, home, work):
        self.work, self.home = work, home
        os.mkdir(home)
        self.report, out = os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            self.run(out)
        os.close(out)

    def run(self, out):
        stopped, number, slowest = [], 0, 0
        signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
        text = ""
        try:
            while not stopped:
                began = time.monotonic()
                self.work(self.home, number)
                slowest = max(slowest, time.monotonic() - began)
                number += 1
        except BaseException:
            text = "round %d: %s" % (number, traceback.format_exc(limit=-2))
        with contextlib.suppress(OSError):
            os.write(out, ("%d %.1f %s" % (number, slowest, text)).encode()[:4000])
        os._exit(0)

    def end(self, test, limit_s=90):
        """Its rounds, and the longest of them in seconds."""
        os.kill(self.pid, signal.SIGTERM)
        ended = harness.wait_for(lambda: os.waitpid(self.pid, os.WNOHANG)[0], limit_s)[0]
        if not test.check(ended, "%s hangs" % self.work.__name__):
            return 0, limit_s
        rounds, slowest, text = os.read(self.report, 4096).decode().split(" ", 2)
        os.close(self.report)
        test.equal(text, "", "%s goes on without an error" % self.work.__name__)
        test.check(int(rounds) > 0, "%s got on" % self.work.__name__)
        return int(rounds), float(slowest)


@contextlib.contextmanager
def under_load(test, mount, works):
    """Ends the workers, and says how they fared."""
    home = "%s/%s" % (mount.dir, test.random.randrange(1 << 40))
    os.mkdir(home)
    workers = [Worker("%s/%s%d" % (home, work.__name__, i), work)
               for work in works for i in range(WORKERS_EACH)]
    try:
        yield
    finally:
        ends = [worker.end(test) for worker in workers]
        print("  %d rounds of work, the longest took %.1f s"
              % (sum(rounds for rounds, _ in ends), max(slowest for _, slowest in ends)),
              flush=True)


# ---------------------------------------------------------------- what happens to the brick

def killed_and_started(test, brick, rounds):
    for _ in range(rounds):
        time.sleep(test.random.uniform(0.05, 1.5))
        brick.kill9()
        time.sleep(test.random.choice([0, 0, 0.3, 2]))
        brick.start()


def cut_off(test, rounds, longest_s):
    for _ in range(rounds):
        time.sleep(test.random.uniform(0.5, 2))
        test.run(["ip", "link", "set", "lo", "down"])
        time.sleep(test.random.uniform(0.1, longest_s))
        test.run(["ip", "link", "set", "lo", "up"])
    time.sleep(1)


def stopped(brick, seconds):
    brick.signal(signal.SIGSTOP)
    time.sleep(seconds)
    brick.signal(signal.SIGCONT)
    time.sleep(1)


# ---------------------------------------------------------------- single promises

def open_files_and_locks_stay(test, brick, mount):
    """Over a new start of the brick, and over a cut: as if nothing had been."""
    path = mount.dir + "/locked"
    with open(path, "w+b", buffering=0) as mine:
        mine.write(b"before")
        fcntl.lockf(mine, fcntl.LOCK_EX, 10, 5)
        for what in ("a new start", "a cut"):
            if what == "a cut":
                cut_off(test, 1, 1)
            else:
                brick.kill9()
                brick.start()
            test.equal(os.pread(mine.fileno(), 6, 0), b"before", "%s: the file reads" % what)
            test.equal(locked_by_others(path), True, "%s: its lock is held" % what)
        fcntl.lockf(mine, fcntl.LOCK_UN)
        test.equal(locked_by_others(path), False, "and can be given back")


def locked_by_others(path):
    """Whether another process is refused the lock."""
    done = subprocess.run([sys.executable, "-c", "import fcntl, sys\n"
                           "fcntl.lockf(open(sys.argv[1], 'r+b'), fcntl.LOCK_EX | fcntl.LOCK_NB)",
                           path], stderr=subprocess.DEVNULL, timeout=60, check=False)
    return done.returncode != 0


@contextlib.contextmanager
def as_user(uid):
    os.setegid(uid)
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def a_users_files_stay_where_root_is_squashed(test):
    """They are opened again as the user who had them open: root is nobody there."""
    brick = test.brick("ours", name="squashing", options={"server": {"root-squash": "on"}})
    os.chmod(brick.dir, 0o1777)
    home = os.open(test.mount("ours", brick, name="squashed").dir, os.O_RDONLY)
    with as_user(1000):
        locked = os.open("locked", os.O_RDWR | os.O_CREAT, 0o600, dir_fd=home)
        fcntl.flock(locked, fcntl.LOCK_EX)
        unlinked = os.open("unlinked", os.O_RDWR | os.O_CREAT, 0o600, dir_fd=home)
        os.write(unlinked, b"before")
        os.unlink("unlinked", dir_fd=home)
        os.mkdir("private", 0o700, dir_fd=home)
        private = os.open("private", os.O_RDONLY, dir_fd=home)
    brick.kill9()
    brick.start()
    with as_user(1000):
        test.equal(os.write(locked, b"after"), 5, "the locked file is written")
        test.equal(os.pread(unlinked, 6, 0), b"before", "the unlinked one is read")
        test.equal(os.listdir(private), [], "his directory is listed")
        again = os.open("locked", os.O_RDWR, dir_fd=home)
        test.equal(harness.errno_of(fcntl.flock, again, fcntl.LOCK_EX | fcntl.LOCK_NB),
                   errno.EWOULDBLOCK, "the lock is still held")
    for fd in (locked, unlinked, private, again, home):
        os.close(fd)


def who_lost_a_lock_overwrites_nothing(test, brick, mount):
    """Nothing is heard of a mount, and its lock goes to another: a lock of fcntl is its process's,
    which may write through any descriptor of the file."""
    other = test.mount("ours", brick)
    with open(mount.dir + "/taken", "w+b", buffering=0) as locked, \
            open(mount.dir + "/taken", "r+b", buffering=0) as second, \
            open(other.dir + "/taken", "r+b", buffering=0) as taker:
        fcntl.lockf(locked, fcntl.LOCK_EX)
        mount.signal(signal.SIGSTOP)
        fcntl.lockf(taker, fcntl.LOCK_EX)
        taker.write(b"taker")
        mount.signal(signal.SIGCONT)
        for name, file in (("its", locked), ("another", second)):
            try:
                os.pwrite(file.fileno(), b"late", 0)
                test.fail("the former holder writes through %s descriptor" % name)
            except OSError as error:
                test.equal(error.errno, errno.EBADFD, "the former holder hears of it")
        test.equal(os.pread(taker.fileno(), 9, 0), b"taker", "the next holder's data stands")
    with open(mount.dir + "/taken", "r+b", buffering=0) as again:
        fcntl.lockf(again, fcntl.LOCK_EX)
        test.equal(again.write(b"again"), 5, "opened again, it works")
    other.umount()


def who_waits_can_be_killed(test, brick, mount):
    brick.kill9()
    waiting = subprocess.Popen(["stat", mount.dir + "/none"], stderr=subprocess.DEVNULL,
                               stdout=subprocess.DEVNULL)
    time.sleep(1)
    test.equal(waiting.poll(), None, "it waits for the brick")
    waiting.kill()
    began = time.monotonic()
    waiting.wait(timeout=60)
    test.timed(time.monotonic() - began < 5, "a killed process does not wait any more")
    brick.start()


def a_brick_that_stays_away_is_said(test, brick, mount):
    brick.kill9()
    began = time.monotonic()
    for limit_s in (40, 5):             # patience once, then none
        try:
            os.stat(mount.dir + "/none")
            test.fail("a file of no brick")
        except OSError as error:
            test.equal(error.errno, errno.ENOTCONN, "one honest error")
        test.timed(time.monotonic() - began < limit_s, "in time")
        began = time.monotonic()
    brick.start()
    test.check(harness.wait_for(lambda: os.path.isdir(mount.dir), 20)[0], "and it is back")


def story(test):
    brick = test.brick("ours", stack="brick")
    mount = test.mount("ours", brick)
    knows_appends = os.path.exists(brick.dir + "/.glusterfs/mortar/appends")
    works = WORKS + ([appends] if knows_appends else [])
    if not knows_appends:
        test.skip("this brick keeps no journal of appends")
    with test.step("open files and locks", limit=120):
        open_files_and_locks_stay(test, brick, mount)
    with test.step("a lock that is lost", limit=120):
        who_lost_a_lock_overwrites_nothing(test, brick, mount)
    with test.step("killed under load", limit=1200):
        with under_load(test, mount, works):
            killed_and_started(test, brick, test.number(12, 20))
    with test.step("cut off under load", limit=1200):
        with under_load(test, mount, works):
            cut_off(test, test.number(4, 10), test.number(4, 12))
    with test.step("stopped under load", limit=300):
        with under_load(test, mount, works):
            stopped(brick, test.number(9, 20))
    with test.step("killed while it waits", limit=120):
        who_waits_can_be_killed(test, brick, mount)
    with test.step("no brick", limit=120):
        a_brick_that_stays_away_is_said(test, brick, mount)
    with test.step("root is squashed", limit=120):
        a_users_files_stay_where_root_is_squashed(test)


harness.main(story, __doc__)
