#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick with two mounts that work, and 500 connections of which half are idle and half do all that
no client should. The mounts are served, the brick stays small and says once whom it sent away, and
afterwards it is as it was before."""
import collections
import json
import os
import re
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
sys.path.insert(0, os.path.join(HERE, "..", "tools"))
import attackers
import harness

CONNECTIONS = 500
ENDS, ENDS_LIMIT_S, LOGGED_S = 3, 60, 10    # how often each kind is ended before the siege
# What requests may hold (128 MiB) with their fragmentation, locks that wait, stacks, connections.
RSS_MIB_MAX, RSS_MIB_AFTERWARDS_MAX = 384, 128
SANITIZED = re.search("[at]san", os.environ.get("MORTAR_BUILD", ""))    # takes memory of its own
SLOWER_MAX, PAUSE_S_MAX = 50, 10        # the attackers take the processors as well
FIO = """[global]
directory=%s
ioengine=psync
size=4m
verify=crc32c
verify_fatal=1
do_verify=1
verify_state_save=0
[small]
rw=randwrite
bs=4k
[large]
rw=write
bs=1m
direct=1
"""


def status_mib(pid, key):
    with open("/proc/%d/status" % pid, encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(key)) / 1024


def descriptors(brick):
    """Sockets, and files that are open more than twice: of those that it served lately a brick keeps
    one for each way to read them. The rings are those of its lanes, which stay."""
    found = collections.Counter(harness.opened(brick.pid))
    return [name for name in sorted(found.elements()) if not name.startswith("anon_inode:") and
            (found[name] > 2 or not name.startswith(brick.dir + "/"))]


class Honest:
    """A mount in use: fio writes and verifies, one file after the other, and a prober takes the time
    of what a shell does."""

    def __init__(self, test, mount):
        self.test, self.dir = test, os.path.join(mount.dir, mount.name)
        os.mkdir(self.dir)
        self.rounds, self.times, self.errors = 0, [], []
        self.stopping = False
        self.threads = []
        self.job = os.path.join(mount.home, "job.fio")
        with open(self.job, "w", encoding="ascii") as out:
            out.write(FIO % self.dir)

    def work(self):
        while not self.stopping:
            done = subprocess.run(["fio", "--output-format=terse", self.job], capture_output=True,
                                  stdin=subprocess.DEVNULL, text=True, check=False)
            if done.returncode != 0:
                self.errors.append((done.stdout + done.stderr)[-1000:])
                return
            self.rounds += 1

    def probe(self):
        path = self.dir + "/probe"
        while not self.stopping:
            began = time.monotonic()
            try:
                with open(path, "w", encoding="ascii") as out:
                    out.write("%r" % began)
                with open(path, encoding="ascii") as data:
                    if data.read() != "%r" % began:
                        self.errors.append("another text than was written")
                os.unlink(path)
            except OSError as error:
                self.errors.append(repr(error))
            self.times.append(time.monotonic() - began)
            time.sleep(0.02)

    def start(self):
        self.rounds, self.times, self.stopping = 0, [], False
        self.threads = [threading.Thread(target=one) for one in (self.work, self.probe)]
        for thread in self.threads:
            thread.start()

    def stop(self):
        """Median and longest time, in seconds."""
        self.stopping = True
        for thread in self.threads:
            thread.join()
        times = sorted(self.times)
        return times[len(times) // 2], times[-1]


def attackers_on(test, brick, directory, seconds, connections, *more):
    """The command that sends them, with a file of that directory, one below the brick's, as bait."""
    harness.write_text(directory + "/bait", "x" * (1 << 20))
    stored = os.path.join(brick.dir, os.path.basename(directory), "bait")
    return [sys.executable, os.path.join(HERE, "..", "tools", "attackers.py"), "--address",
            harness.ADDRESS, "--port", str(brick.port), "--brick", brick.subvolume,
            "--gfid", os.getxattr(stored, "trusted.gfid").hex(), "--connections", str(connections),
            "--seconds", str(seconds), "--seed", str(test.seed), *more]


def besiege(test, brick, mount, seconds):
    """Runs the attackers to their end; what they saw."""
    argv = attackers_on(test, brick, mount.dir, seconds, CONNECTIONS)
    if test.args.only:
        argv += ["--only", test.args.only]
    return json.loads(test.run(argv, limit=seconds * 3 + 120).output)


def compare(test, honest, before, after):
    for number, one in enumerate(honest):
        test.check(not one.errors, "mount %d saw no error\n%s" % (number, "\n".join(one.errors[:5])))
        test.check(one.rounds > 0, "mount %d wrote and verified" % number)
        print("  mount %d: median %.1f ms before, %.1f ms during, longest %.2f s; %d rounds of fio"
              % (number, before[number][0] * 1000, after[number][0] * 1000, after[number][1],
                 one.rounds), flush=True)
        test.timed(after[number][0] < SLOWER_MAX * max(before[number][0], 0.002),
                   "mount %d is not much slower: %r, %r" % (number, before[number], after[number]))
        test.timed(after[number][1] < PAUSE_S_MAX, "no long pause: %r" % (after[number],))


def log_of(brick):
    """Its text, and how often it says of each port of the attackers that the connection is closed."""
    with open(brick.log, encoding="utf-8", errors="backslashreplace") as lines:
        text = lines.read()
    return text, collections.Counter(re.findall(
        "closing the connection with %s:(\\d+): " % re.escape(attackers.HOSTS[0]), text))


def ends_are_told(test, brick, mount):
    """One line for each connection that the brick ends, while its host is not worth too many."""
    argv = attackers_on(test, brick, mount.dir, ENDS_LIMIT_S, 1, "--ends", str(ENDS))
    seen = json.loads(test.run(argv, limit=2 * ENDS_LIMIT_S).output)
    test.equal(sum(seen["closed"].values()), ENDS * len(attackers.ENDS), "connections that it ended")
    silent = lambda: collections.Counter(seen["closed"]) - log_of(brick)[1]
    test.check(harness.wait_for(lambda: not silent(), LOGGED_S)[0],
               "each has its line: not %r" % silent())
    return collections.Counter(seen["made"])


def check_log(test, brick, seen, made):
    """Of a siege it tells the first ends, and then how many there were. `made`: connections by port."""
    text, said = log_of(brick)
    host = attackers.HOSTS[0]
    test.check("messages about connections with %s within a minute" % host in text or test.args.only,
               "it counts the ends that it does not tell")
    ends = said + collections.Counter(re.findall("client %s:(\\d+) .* has disconnected" % re.escape(host), text))
    twice = [port for port, count in ends.items() if count > made[port]]
    test.check(not twice, "no end has two lines: not %r" % twice[:5])
    print("  the log: %d connections were ended in %d lines; %d KiB" %
          (sum(seen["closed"].values()), sum(said.values()), len(text) // 1024), flush=True)
    test.check(len(text.splitlines()) < 200 + 4 * (sum(seen["kinds"].values()) + CONNECTIONS),
               "no flood of lines")


def dumped(brick):
    """What the brick says of itself: key -> value."""
    return dict(line.split("=", 1) for line in brick.statedump().splitlines() if "=" in line)


def check_emptied(test, brick):
    """Nothing of what the attackers asked for is left."""
    left = ("requests-running", "locks-waiting", "request-memory", "connections-without-handshake")
    held = lambda: {key: value for key, value in dumped(brick).items() if key in left}
    empty = {key: "0" for key in left}
    test.check(harness.wait_for(lambda: held() == empty, 30)[0], "nothing is held: %r" % held())


def story(test):
    brick = test.brick("ours", options={"server": {"event-threads": "4"}})
    honest = [Honest(test, test.mount("ours", brick, name="mount%d" % n)) for n in range(2)]
    seconds = test.args.seconds or test.number(15, 90)

    with test.step("before", limit=120):
        for one in honest:
            one.start()
        time.sleep(4)
        before = [one.stop() for one in honest]
        open_before = descriptors(brick)

    with test.step("ends that are told", limit=3 * ENDS_LIMIT_S):
        made = ends_are_told(test, brick, honest[0])

    with test.step("under attack", limit=seconds * 4 + 300):
        for one in honest:
            one.start()
        seen = besiege(test, brick, honest[0], seconds)
        after = [one.stop() for one in honest]
        print("  " + ", ".join("%s %d" % pair for pair in sorted(seen["kinds"].items())))
        compare(test, honest, before, after)
        test.equal(seen["idle"], CONNECTIONS // 2, "idle connections that are still served")
        test.check(brick.is_running(), "the brick lives")

    with test.step("afterwards", limit=120):
        peak = status_mib(brick.pid, "VmHWM:")
        print("  the brick's memory: %.0f MiB at most, %.0f MiB now" %
              (peak, status_mib(brick.pid, "VmRSS:")), flush=True)
        if not SANITIZED:
            test.check(peak < RSS_MIB_MAX, "it stayed below %d MiB: %.0f" % (RSS_MIB_MAX, peak))
        test.check(SANITIZED or harness.wait_for(lambda: status_mib(brick.pid, "VmRSS:") <
                                                 RSS_MIB_AFTERWARDS_MAX, 30)[0],
                   "and gave back what it took: %.0f MiB" % status_mib(brick.pid, "VmRSS:"))
        test.check(harness.wait_for(lambda: len(descriptors(brick)) <= len(open_before), 30)[0],
                   "its descriptors are as before: not\n%s\nbut\n%s" %
                   (descriptors(brick), open_before))
        check_log(test, brick, seen, made + collections.Counter(seen["made"]))
        check_emptied(test, brick)


def add_arguments(parser):
    parser.add_argument("--only", help="one kind of attack, see tests/tools/attackers.py")
    parser.add_argument("--seconds", type=int, help="how long they attack")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
