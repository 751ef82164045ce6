#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Faults in the middle of a heal: a cut link, killed daemons, a full disk, a dead server."""
import os
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
from healing import MIB  # noqa: E402

SLOW_WRITES = ("debug.delay-gen posix delay-gen.enable write delay-gen.delay-percentage 100 "
               "delay-gen.delay-duration 150000").split()


def begin_slow_heal(test, volume):
    data = test.random.randbytes(24 * MIB)
    with volume.outage(1):
        healing.write(volume.dir + "/image", data)
        volume.command("set", *SLOW_WRITES)
    volume.await_true(lambda: re.search(r"Healing: /image - \d+% of 24.0MB, time left \d",
                                        volume.command("heal", "progress")), "progress is shown")
    return data


def finish_heal(test, volume, data):
    volume.command("reset", "debug.delay-gen")
    volume.check_healed()
    test.check(healing.read(volume.bricks[1].dir + "/image") == data, "the sink has the data")


def a_cut_link_does_not_leave_writers_locked_out(test, volume):
    with open(volume.dir + "/image", "wb", buffering=0) as image:
        data = begin_slow_heal(test, volume)
        volume.pool.cut(volume.pool[1])
        start = time.monotonic()
        image.write(b"new")
        pause = time.monotonic() - start
    print(f"  the write took {pause:.1f} s")
    test.timed(pause <= 5, "I/O pauses for at most 5 s")
    volume.pool.reconnect()
    finish_heal(test, volume, b"new" + data[3:])
    volume.await_true(lambda: "Disconnected" not in volume.pool[0].gluster("pool", "list"),
                      "the pool is whole")


def killed_daemons_resume_the_heal(test, volume):
    data = begin_slow_heal(test, volume)
    for server in volume.pool.servers:
        cluster.kill(server.pids("glustershd"))
    finish_heal(test, volume, data)


def a_dead_servers_brick_is_replaced_by_one_that_is_too_small_at_first(test, volume):
    expected, old = healing.snapshot(volume.bricks[0]), volume.bricks[1]
    disk = volume.pool[2].dir + "/disk"
    os.mkdir(disk)
    test.run(["mount", "-t", "tmpfs", "-o", "size=8m", "disk", disk])
    old.server.kill()
    volume.bricks[1] = cluster.Brick(volume.pool[2], disk + "/brick")
    words = "replace-brick", old.name, volume.bricks[1].name, "commit", "force"
    refusal = volume.pool[0].try_gluster("volume", words[0], "v", *words[1:], ok=(1,)).text
    test.check("which has 8.0 MiB free" in refusal, "a small disk is refused: " + refusal)
    volume.command("heal", "disable")
    test.run(["mount", "-o", "remount,size=64m", disk])
    volume.command(*words)
    test.run(["mount", "-o", "remount,size=8m", disk])
    volume.command("heal", "enable")
    volume.await_true(lambda: "Stuck: /image - a brick has no space left" in
                      volume.command("heal", "progress"), "the reason is given")
    test.run(["mount", "-o", "remount,size=64m", disk])
    volume.check_healed(expected)


def main(test):
    with test.step("start", limit=120):
        volume = healing.Replicas(cluster.Cluster(test), "v", "replica 3")
    for case in (a_cut_link_does_not_leave_writers_locked_out, killed_daemons_resume_the_heal,
                 a_dead_servers_brick_is_replaced_by_one_that_is_too_small_at_first):
        with test.step(case.__name__, limit=300):
            case(test, volume)


harness.main(main, __doc__)
