#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Graphs of a mount and its brick are edited by SIGHUP, between eight shapes each, while programs
read and write, wait for locks, use files without a name, list directories and map memory. None of
them sees an error or a long pause, and the daemons do not grow."""
import contextlib
import fcntl
import json
import mmap
import os
import random
import signal
import statistics
import sys
import time
import traceback

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import growth
import harness
import idler
import volfiles

PAUSE_MAX_S = 2
EDIT_LIMIT_S = 60               # of one edit, on a slow machine, with a back-off before it
WAIT_MAX_S = 20                 # for a lock that six programs want, half a second each
BLOCK = 4096
NAMES = 2000                    # of the directory that is read in pieces
PIECE = 500
# Edits before those that count: until a brick keeps as many inodes at hand as it ever will, which the
# programs give it as they go on, it grows by some 2 MiB. A short run does not come so far.
WARM_UP = {"soak": 800, "check": 30}
# A mount keeps the gfids of the inodes that the kernel forgot last. By default that list grows to
# 2 MiB, as fast as the programs remove names; one of this length is full after the warm-up.
FILE_HANDLE_LIMIT = 1024
GROWTH_MAX_KIB = {"soak": 1024, "check": 4096}


# ---------------------------------------------------------------- shapes

def stacked(rows):
    return volfiles.rendered(rows, {})


def client_shapes(brick, leaf="V-client-0"):
    """The same brick below, and another way to it each time."""
    base = volfiles.client_rows("plain", harness.ADDRESS, brick.port, brick.subvolume)
    client, top = (leaf,) + base[0][1:], base[-1]
    utime, trace = ("V-utime", "features/utime", {}), ("V-trace", "debug/trace", {})
    rules = ("V-read-only", "features/read-only", {"read-only": "off"})
    threads = ("V-threads", "performance/io-threads", {})
    empty = ("V-md-cache", "performance/md-cache", {})
    errors = ("V-errors", "debug/error-gen", {"failure": "0"})
    spare = "\n".join(["volume spare", "type protocol/client", "option transport-type tcp",
                       "option remote-host " + harness.ADDRESS, "option remote-port 9",
                       "option remote-subvolume nothing", "end-volume", ""])
    return [
        stacked([client, top]),
        stacked([client, utime, top]),
        stacked([client, utime, trace, top]),
        stacked([client, trace, utime, top]),                   # in another order
        stacked([client, empty, rules, threads, top]),
        spare + stacked([client, errors, top]),                 # and a brick that nobody needs
        stacked([client, top, ("W", "debug/io-stats", {})]),    # another top
        stacked([client, ("V-trace", "features/utime", {}), top]),  # the name's type changes
    ]


def brick_shapes(brick):
    posix, control, locks, index, threads, top, server = volfiles.brick_rows(brick.dir)
    server[2]["transport.socket.listen-port"] = str(brick.port)
    trace, rules = ("V-trace", "debug/trace", {}), ("V-read-only", "features/read-only", {})
    delays = ("V-delays", "debug/delay-gen", {"delay-percentage": "0"})
    return [stacked([posix] + middle + [top, server]) for middle in (
        [control, locks, index, threads],
        [locks],
        [locks, index],
        [index, locks],
        [control, trace, locks, rules],
        [locks, trace, control, threads],
        [delays, locks, index],
        [threads, locks, ("V-upcall", "features/upcall", {}), trace],
    )]


class Editor:
    """Gives a daemon the next volfile, and waits until its graph follows."""

    def __init__(self, test, daemon, path, shapes):
        self.test, self.daemon, self.shapes = test, daemon, shapes
        self.path = os.path.join(daemon.home, path)
        self.now, self.seen = 0, 0

    def edits(self):
        """Counts the edits that the log tells of, reading on from where it was."""
        with open(self.daemon.log, "rb") as log:
            log.seek(self.seen)
            data = log.read()
        whole = data.rfind(b"\n") + 1
        self.seen += whole
        return data[:whole].count(b"the graph was edited")

    def begin(self, text):
        self.edits()
        harness.write_text(self.path + ".new", text)
        os.rename(self.path + ".new", self.path)
        self.daemon.signal(signal.SIGHUP)

    def followed(self):
        done, _ = harness.wait_for(self.edits, EDIT_LIMIT_S)
        return done

    def edit(self):
        choice = self.test.random.choice([i for i in range(len(self.shapes)) if i != self.now])
        self.now = choice
        self.begin(self.shapes[choice])
        if not self.followed():
            raise harness.Failed("%s does not take over shape %d" % (self.daemon.name, choice))


# ---------------------------------------------------------------- programs on the mount

class Worker:
    """A process that does `step` over and over, and notes its longest one."""

    def __init__(self, test, name, make, *args):
        self.test, self.name = test, name
        self.result = os.path.join(test.scratch, "result-" + name)
        self.stop_path = os.path.join(test.scratch, "stop")
        self.pid = os.fork()
        if self.pid == 0:
            self.run(make, args)

    def run(self, make, args):
        told = {"steps": 0, "longest_s": 0.0, "error": ""}
        try:
            random.seed(os.getpid())
            step = make(*args)
            while not os.path.exists(self.stop_path):
                began = time.monotonic()
                waited = step() or 0        # for others, on purpose
                told["longest_s"] = max(told["longest_s"], time.monotonic() - began - waited)
                told["steps"] += 1
        except BaseException:               # pylint: disable=broad-except
            told["error"] = traceback.format_exc()
        harness.write_text(self.result, json.dumps(told))
        os._exit(0)

    def finish(self):
        os.waitpid(self.pid, 0)
        with open(self.result, encoding="utf-8") as data:
            told = json.load(data)
        self.test.check(not told["error"], "%s: no error\n%s" % (self.name, told["error"]))
        self.test.check(told["steps"] > 0, "%s: it did something" % self.name)
        return told


def files(home):
    """One file is rewritten and read again; names come and go."""
    fd = os.open(home + "/file", os.O_RDWR | os.O_CREAT, 0o644)

    def step():
        block = os.urandom(16) * (BLOCK // 16)
        at = random.randrange(64) * BLOCK
        assert os.pwrite(fd, block, at) == BLOCK
        if random.random() < 0.05:
            os.fsync(fd)
        assert os.pread(fd, BLOCK, at) == block
        name = home + "/name-%d" % random.randrange(8)
        os.mkdir(name)
        os.rename(name, name + "-moved")
        assert os.path.isdir(name + "-moved")
        os.rmdir(name + "-moved")
    return step


def nameless(home):
    """A file is used after its name is gone, for some time; then comes the next."""
    held = {"fd": -1, "left": 0, "data": bytearray()}

    def step():
        if held["left"] == 0:
            if held["fd"] >= 0:
                os.close(held["fd"])
            held["fd"] = os.open(home + "/nameless", os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
            os.unlink(home + "/nameless")
            held["left"], held["data"] = 300, bytearray()
        held["left"] -= 1
        more = os.urandom(100)
        assert os.pwrite(held["fd"], more, len(held["data"])) == len(more)
        held["data"] += more
        assert os.pread(held["fd"], 1 << 20, 0) == held["data"]
        time.sleep(0.005)
    return step


def listing(home):
    """A directory is read in pieces, with time between them: every name comes once."""
    def step():
        names, longest_s, began = [], 0, time.monotonic()
        with os.scandir(home) as entries:
            asked = time.monotonic()
            for entry in entries:
                longest_s = max(longest_s, time.monotonic() - asked)
                names.append(entry.name)
                if len(names) % PIECE == 0:
                    time.sleep(0.2)
                asked = time.monotonic()
        assert sorted(names) == ["n%05d" % i for i in range(NAMES)], len(names)
        return time.monotonic() - began - longest_s     # one answer is what counts
    return step


def mapping(home):
    fd = os.open(home + "/mapped", os.O_RDWR | os.O_CREAT, 0o644)
    os.ftruncate(fd, 64 * BLOCK)
    memory = mmap.mmap(fd, 64 * BLOCK)
    through = os.open(home + "/mapped", os.O_RDONLY)

    def step():
        at = random.randrange(64) * BLOCK
        memory[at:at + 16] = os.urandom(16)
        if random.random() < 0.1:
            memory.flush()
        assert os.pread(through, 16, at) == memory[at:at + 16]
        time.sleep(0.002)
    return step


def locking(path, held, lock, unlock):
    """Several of these want one lock: whoever has it is alone, and some always wait."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)

    def step():
        began = time.monotonic()
        lock(fd)
        waited = time.monotonic() - began
        os.close(os.open(held, os.O_CREAT | os.O_EXCL))     # local: there when two have it
        time.sleep(random.random() * 0.5)
        os.unlink(held)
        unlock(fd)
        assert waited < WAIT_MAX_S, "waited for %d s" % waited
        return waited + 0.5
    return step


def range_lock(fd):
    fcntl.lockf(fd, fcntl.LOCK_EX, 10, 5)


def range_unlock(fd):
    fcntl.lockf(fd, fcntl.LOCK_UN, 10, 5)


def file_lock(fd):
    fcntl.flock(fd, fcntl.LOCK_EX)


def file_unlock(fd):
    fcntl.flock(fd, fcntl.LOCK_UN)


def fill(home):
    os.makedirs(home)
    for i in range(NAMES):
        os.close(os.open(home + "/n%05d" % i, os.O_CREAT))


@contextlib.contextmanager
def programs(test, edited, other, excused_s=0):
    """They run meanwhile, and are judged afterwards."""
    machine, workers = idler.Idler(), []
    for make in (files, nameless, mapping):
        workers.append(Worker(test, make.__name__, make, edited.dir))
    workers.append(Worker(test, "listing", listing, edited.dir + "/many"))
    for i, mount in enumerate((edited, edited, other)):
        workers.append(Worker(test, "fcntl-%d" % i, locking, mount.dir + "/ranges",
                              test.scratch + "/held-range", range_lock, range_unlock))
        workers.append(Worker(test, "flock-%d" % i, locking, mount.dir + "/whole",
                              test.scratch + "/held-file", file_lock, file_unlock))
    try:
        yield
    finally:
        judge_workers(test, workers, machine, excused_s)


def judge_workers(test, workers, machine, excused_s):
    harness.write_text(workers[0].stop_path, "")
    told = [worker.finish() for worker in workers]
    os.unlink(workers[0].stop_path)
    limit_s = PAUSE_MAX_S + excused_s + machine.excuse_s()
    for worker, one in zip(workers, told):
        print("  %-10s %7d steps, the longest %.2f s" % (worker.name, one["steps"],
                                                         one["longest_s"]), flush=True)
        test.timed(one["longest_s"] < limit_s, "%s: no pause over %.1f s (%.1f)"
                   % (worker.name, limit_s, one["longest_s"]))


# ---------------------------------------------------------------- the story

def rss_kib(daemon):
    """Without payload buffers, which growth.py says more about."""
    return growth.resident_bytes(daemon.pid)[0] // 1024


def edits_go_on(test, editors, count):
    """Returns by how much each daemon grew meanwhile. A single reading is off by some hundred KiB, by
    the stacks and buffers in use just then: medians are compared."""
    before = WARM_UP[test.rounds]
    readings = {editor: [] for editor in editors}
    for _ in range(before + count):
        test.random.choice(editors).edit()
        time.sleep(test.random.random() * 0.15)     # for waits and half lists to come up
        for editor in editors:
            readings[editor].append(rss_kib(editor.daemon))
    some = min(before, 100)
    return {editor.daemon.name: statistics.median(of[-some:]) -
            statistics.median(of[before - some:before]) for editor, of in readings.items()}


def edits_of_a_silent_brick(test, mount_editor, brick, seconds):
    """What the mount has under way does not end: the edit has to wait, and comes when it may."""
    mount_editor.now = (mount_editor.now + 1) % len(mount_editor.shapes)
    brick.signal(signal.SIGSTOP)
    mount_editor.begin(mount_editor.shapes[mount_editor.now])
    time.sleep(seconds)
    brick.signal(signal.SIGCONT)
    test.check(mount_editor.followed(), "the edit comes after the brick is back")


def another_way_to_the_brick(test, editor, brick):
    """Even the connection is replaced: open files are opened anew, also those without a name."""
    path = editor.daemon.dir + "/moves"
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    gone = os.open(path + "-gone", os.O_RDWR | os.O_CREAT, 0o644)
    os.unlink(path + "-gone")
    for i in range(6):
        os.pwrite(fd, b"%d" % i, i)
        os.pwrite(gone, b"%d" % i, i)
        editor.begin(client_shapes(brick, leaf="V-client-%d" % (i + 1))[i])
        test.require(editor.followed(), "connection %d is taken over" % (i + 1))
    test.equal(os.pread(fd, 10, 0), b"012345", "a file goes on")
    test.equal(os.pread(gone, 10, 0), b"012345", "and one without a name")
    os.close(fd)
    os.close(gone)


def serves(mount):
    with contextlib.suppress(OSError):
        return len(os.listdir(mount.dir + "/many")) == NAMES
    return False


def the_export_goes_and_comes(test, editor, mount):
    """Who is served from what the new volfile has no more is disconnected; and served again."""
    text = editor.shapes[0]
    other = text.replace("volume %s\n" % editor.daemon.dir, "volume other\n") \
                .replace("subvolumes %s\n" % editor.daemon.dir, "subvolumes other\n")
    editor.begin(other)
    test.require(editor.followed(), "the export has another name")
    test.check(harness.wait_for(lambda: not serves(mount), 30)[0], "its client is not served")
    editor.begin(text)
    test.require(editor.followed(), "the export is back")
    test.check(harness.wait_for(lambda: serves(mount), 60)[0], "so is its client")


def the_brick_moves(test, editor, brick):
    """Its files are served by another process, and the mount is told where."""
    fd = os.open(editor.daemon.dir + "/follows", os.O_RDWR | os.O_CREAT, 0o644)
    os.pwrite(fd, b"before", 0)
    brick.stop()
    port = test.fresh_port()
    there = harness.Brick(test, "ours", dir=brick.dir, port=port, name="brick-2").start()
    harness.write_text(editor.path, client_shapes(there)[0])
    editor.daemon.signal(signal.SIGHUP)
    test.check(harness.wait_for(lambda: serves(editor.daemon), 60)[0], "the mount finds it")
    os.pwrite(fd, b" after", 6)
    test.equal(os.pread(fd, 20, 0), b"before after", "an open file goes on there")
    os.close(fd)


def story(test):
    with test.step("start", limit=180):
        brick = harness.Brick(test, "ours")
        of_brick = brick_shapes(brick)
        brick.text = of_brick[0]
        brick.start()
        edited = harness.Mount(test, "ours", brick,
                               extra_args=["--file-handle-limit=%d" % FILE_HANDLE_LIMIT])
        edited.text = client_shapes(brick)[0]
        edited.mount()
        other = test.mount("ours", brick, name="other")
        fill(edited.dir + "/many")
    editors = [Editor(test, edited, "client.vol", client_shapes(brick)),
               Editor(test, brick, "server.vol", of_brick)]
    count = test.args.edits or test.number(check=60, soak=3000)
    limit_s = 120 + 3 * (WARM_UP[test.rounds] + count)
    with test.step("%d edits" % count, limit=limit_s), programs(test, edited, other):
        grown = edits_go_on(test, editors, count)
        print("  grown by %s KiB" % grown, flush=True)
        for name, kib in grown.items():
            test.check(kib < GROWTH_MAX_KIB[test.rounds], "%s grows by less than %d KiB (%d)"
                       % (name, GROWTH_MAX_KIB[test.rounds], kib))
    with test.step("a silent brick", limit=240), programs(test, edited, other, excused_s=3):
        for _ in range(test.number(check=1, soak=10)):
            edits_of_a_silent_brick(test, editors[0], brick, 3)
            editors[0].edit()
            time.sleep(1)
    with test.step("another connection", limit=240):
        another_way_to_the_brick(test, editors[0], brick)
    with test.step("another export", limit=240):
        the_export_goes_and_comes(test, editors[1], other)
    with test.step("another brick", limit=240):
        the_brick_moves(test, editors[0], brick)
    with test.step("stop", limit=120):
        test.stop_all()


def add_arguments(parser):
    parser.add_argument("--edits", type=int, help="instead of the usual number")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
