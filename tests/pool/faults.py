#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Servers never disagree on the configuration under kills, partitions and full disks."""
import concurrent.futures
import itertools
import os
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import pools  # noqa: E402

CERTAIN_REFUSALS = ("Quorum not met", "No space left", "agreed on a leader")


def fill(server):
    server.test.run(["dd", "if=/dev/zero", f"of={server.work}/fill", "bs=64k"], ok=(1,))


def give_small_disk(server):
    server.kill()
    server.test.run(["mkdir", server.dir + "/work"])
    server.work = server.dir + "/work"
    server.test.run(["mount", "-t", "tmpfs", "-o", "size=8m", "small", server.work])
    server.run(["mount", "--bind", server.work, "/var/lib/glusterd"])
    server.start()


class Writers:
    """Sets new options through every server, and records what each server shows."""

    def __init__(self):
        self.acknowledged, self.refused, self.views = set(), set(), set()
        self.must_stop = threading.Event()

    def run(self, server):
        for number in itertools.count():
            key = f"user.{server.name}-{number}"
            result = server.try_gluster("volume", "set", "v", key, "1")
            if result.status == 0:
                self.acknowledged.add(key)
            elif any(reason in result.text for reason in CERTAIN_REFUSALS):
                self.refused.add(key)
            lines = server.try_gluster("volume", "info", "v").text.splitlines()
            self.views.add(tuple(line.split(":")[0] for line in reversed(lines)
                                 if line.startswith("user.")))
            if self.must_stop.wait(0.4):
                return

    def await_progress(self, test, what):
        before = len(self.acknowledged)
        test.await_true(lambda: len(self.acknowledged) >= before + 4, "progress: " + what)


def inject(test, pool, writers, fault):
    server = test.random.choice(pool.servers)
    if fault == "restart of all":
        for one in pool.servers:
            one.kill()
        for one in pool.servers:
            one.start()
        return
    other = pool[pool.servers.index(server) - 1]
    begin, end = {
        "kill": (server.kill, server.start),
        "power off": (server.power_off, server.start),
        "partition": (lambda: pool.cut(server), pool.reconnect),
        "one link": (lambda: pool.drop(server, other), pool.reconnect),
        "full disk": (lambda: fill(server), lambda: os.unlink(server.work + "/fill")),
    }[fault]
    begin()
    writers.await_progress(test, f"{fault} of {server.name}")
    end()


def histories_agree_under_faults(test, pool):
    faults = ["kill", "power off", "partition", "one link", "full disk", "restart of all"]
    faults *= test.number(1, 8)
    test.random.shuffle(faults)
    writers = Writers()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        running = threads.map(writers.run, pool.servers)
        try:
            for fault in faults:
                inject(test, pool, writers, fault)
        finally:
            writers.must_stop.set()
        list(running)
    pools.await_whole(pool.servers)
    pool[0].gluster("volume", "set", "v", "user.last", "1")
    history = tuple(reversed(pools.options(pool[0])))
    test.equal(writers.acknowledged - set(history), set(), "acknowledged changes that were lost")
    test.equal(writers.refused & set(history), set(), "refused changes that took effect")
    test.check(all(view == history[:len(view)] for view in writers.views),
               f"all {len(writers.views)} views are prefixes of one history")


def dead_originator_leaves_no_brick(test, pool):
    s1, s2, _ = pool.servers
    first, = pool.new_bricks(1, [s2])
    disk = test.mount("ours", test.brick("ours"), dir=make_dir(s1.dir + "/hanging"))
    disk.signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        threads.submit(s1.try_gluster, "volume", "create", "w", "replica", "2", first.name,
                       f"s1:{disk.dir}/b", "force")
        test.await_true(lambda: os.path.exists(first.dir), "s2 prepares its brick")
        s1.glusterd.expected = {-signal.SIGKILL}
        s1.glusterd.signal(signal.SIGKILL)
        disk.signal(signal.SIGCONT)
    began = time.monotonic()
    test.await_true(lambda: not os.path.exists(first.dir), "s2 removes it again")
    test.timed(time.monotonic() - began < 10, "within 10 s")


def make_dir(path):
    os.mkdir(path)
    return path


def main(test):
    pool = cluster.Cluster(test, probe=False)
    for server in pool.servers:
        give_small_disk(server)
    for server in pool.servers[1:]:
        pool.probe(server)
    pool[0].gluster("volume", "create", "v", pool.new_bricks(1)[0].name, "force")
    pools.run_steps(test, pool, [histories_agree_under_faults, dead_originator_leaves_no_brick])


if __name__ == "__main__":
    harness.main(main, __doc__)
