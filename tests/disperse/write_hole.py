#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client and several bricks of 4+2 die in a write of 100 bytes that only some bricks have. The
file must then read as before the write or as after it, and alike from any four bricks."""
import os
import signal
import subprocess
import sys

import support
from support import LIMIT_S

import cluster  # isort: skip
import harness
import healing

OFFSET = 3000
# The first write leaves the lock and the stripe with the client, so the second needs no reply.
WRITER = f"""
import os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
os.pwrite(fd, os.pread(fd, 1, {OFFSET}), {OFFSET})
os.fsync(fd)
print("synced", flush=True)
sys.stdin.readline()
os.pwrite(fd, b"n" * 100, {OFFSET})
"""


def pids_of(bricks):
    return [pid for brick in bricks for pid in brick.server.pids(brick.dir)]


def stop(pid):
    os.kill(pid, signal.SIGSTOP)
    harness.wait_for(lambda: all(b") T " in healing.read(f"/proc/{pid}/task/{task}/stat")
                                 for task in os.listdir(f"/proc/{pid}/task")), LIMIT_S)


def tear(volume, name, missing, lost_server):
    """Leaves the write on all but the missing bricks. Those start again, unlike the server."""
    reached = [brick for brick in volume.bricks if brick not in missing]
    client, victims = volume.mounts.pop(), pids_of(missing)
    with subprocess.Popen([sys.executable, "-c", WRITER, f"{client.dir}/{name}"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as writer:
        volume.test.require(writer.stdout.readline(), "the writer has synced the file")
        before = {brick: healing.read(f"{brick.dir}/{name}") for brick in volume.bricks}

        def changed():
            return [brick for brick, old in before.items()
                    if healing.read(f"{brick.dir}/{name}") != old]

        for pid in victims:
            stop(pid)
        writer.stdin.close()
        volume.await_true(lambda: changed() == reached, f"{len(reached)} bricks have the write")
        stop(client.pid)
        if lost_server:
            lost_server.kill()
        cluster.kill(victims)
        client.kill9()
    volume.test.run(["umount", "-l", client.dir])
    volume.await_true(lambda: len(pids_of(missing)) == len(missing), "the dead bricks start again")


def check_case(volume, name, missing, lost_server=None):
    test, old = volume.test, volume.test.random.randbytes(10_000)
    new = old[:OFFSET] + b"n" * 100 + old[OFFSET + 100:]
    healing.write(f"{volume.mounts[0].dir}/{name}", old)
    tear(volume, name, [volume.bricks[index] for index in missing], lost_server)
    volume.mounts.append(volume.pool.mount(volume.name, args=support.UNCACHED))
    path = f"{volume.mounts[0].dir}/{name}"
    volume.await_true(lambda: not harness.errno_of(healing.read, path), "the file can be read")
    found = healing.read(path)
    test.check(found in (old, new), f"{name}: the write is complete or undone")
    if lost_server:
        lost_server.start()
    volume.await_clients()
    volume.await_healed()
    return name, found


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        volume = support.Dispersed(pool, "v", 4, 2, {"disperse.eager-lock-timeout": "60"})
    with test.step("torn writes", LIMIT_S):
        found = dict([check_case(volume, "two-miss-it", [1, 2]),
                      check_case(volume, "three-miss-it", [0, 1, 2]),
                      check_case(volume, "two-old-and-two-new", [0, 3], pool[1])])
    with test.step("any four bricks agree", LIMIT_S):
        volume.command("set", "disperse.eager-lock-timeout", "1")
        for away in [0, 1], [2, 3], [4, 5]:
            with volume.without(away):
                test.check(all(healing.read(f"{volume.mounts[0].dir}/{name}") == data
                               for name, data in found.items()), f"without bricks {away}")


if __name__ == "__main__":
    harness.main(run, __doc__)
