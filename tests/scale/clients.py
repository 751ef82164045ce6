#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An operation on a shared file or directory costs at most twice as many packets with ten times as
many clients. The bricks have one server, whose link is counted."""
import concurrent.futures
import contextlib
import ctypes
import fcntl
import os
import pathlib
import re
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cache"))
import support
from support import cluster, glfs, harness, selection

FEW, MANY = 4, 40
SILENCE_S = 3.5     # after which a brick disconnects a client


def packets(volume):
    devices = pathlib.Path(f"/proc/{volume.server.holder.pid}/net/dev").read_text()
    fields = re.search(r"eth0:(.*)", devices)[1].split()
    return int(fields[1]) + int(fields[9])


def cost(volume, clients, total, operation):
    """The clients work at once. The first half of their operations is not counted."""
    def work(index):
        for turn in range(total // len(clients)):
            operation(clients[index], f"{half}-{index}-{turn}")

    for half in range(2):
        before = packets(volume)
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
            list(threads.map(work, range(len(clients))))
    return (packets(volume) - before) / total


def locked_increment(volume, mounts, name):
    def add(mount, _):
        with open(mount.path / name, "r+b", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            os.pwrite(file.fileno(), b"%9d" % (int(os.pread(file.fileno(), 9, 0)) + 1), 0)

    (mounts[0].path / name).write_bytes(b"%9d" % 0)
    result = cost(volume, mounts, 120, add)
    volume.test.equal({int((one.path / name).read_bytes()) for one in mounts}, {240}, "the sum")
    return result


def locked_increment_in_libgfapi(volume, mounts, name):
    def add(view, _):
        fd = view.api.open(view.fs, "/" + name, os.O_RDWR)
        view.api.posix_lock(fd, fcntl.F_SETLKW, ctypes.byref(glfs.Flock(fcntl.F_WRLCK)))
        view.api.pwrite(fd, b"%9d" % (int(view.api.get(fd, 9, 0)) + 1), 9, 0, 0, None, None)
        view.api.close(fd)

    (mounts[0].path / name).write_bytes(b"%9d" % 0)
    views = [support.ApiView(volume, "") for _ in mounts]
    result = cost(volume, views, 120, add)
    volume.test.equal({int(view.read(name)) for view in views}, {240}, "the sum")
    return result


def line_beside_idle_openers(volume, mounts, name):
    """Each opener checks the file once a second, whatever the writer's rate."""
    with contextlib.ExitStack() as stack:
        log = os.open(mounts[0].path / name, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
        stack.callback(os.close, log)
        idle = [stack.enter_context(open(one.path / name, "rb")) for one in mounts[1:]]
        result = cost(volume, [log], 500, lambda fd, _: os.write(fd, b"line\n"))
        volume.test.equal({file.read() for file in idle}, {b"line\n" * 1000}, "the log")
    return result


def file_in_a_shared_directory(volume, mounts, name):
    (mounts[0].path / name).mkdir()
    result = cost(volume, mounts, 400,
                  lambda mount, file: (mount.path / name / file).write_bytes(b"x"))
    volume.test.equal({len(os.listdir(one.path / name)) for one in mounts[:FEW]}, {800}, "names")
    return result


def frozen_clients_delay_others_once(test, mounts):
    """They freeze while they wait for the directory's lock."""
    def create(mount):
        done = [time.monotonic()]
        while not ending.is_set():
            harness.errno_of((mount.path / "frozen" / f"{mount.pid}-{len(done)}").touch)
            done.append(time.monotonic())
        return max(after - before for before, after in zip(done, done[1:]))

    (mounts[0].path / "frozen").mkdir()
    ending = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(12) as threads:
        pauses = threads.map(create, mounts[:12])
        time.sleep(2)
        for mount in mounts[6:12]:
            mount.signal(signal.SIGSTOP)
        time.sleep(3 * SILENCE_S)
        ending.set()
        longest_s = max(next(pauses) for _ in range(6))
        for mount in mounts[6:12]:
            mount.signal(signal.SIGCONT)
    print(f"# six frozen clients paused the others for {longest_s:.1f} s")
    test.timed(longest_s < 2 * SILENCE_S, f"a pause of {longest_s:.1f} s")


def a_killed_brick_pauses_no_writer(test, volume, mounts):
    def write(mount):
        done = [time.monotonic()]
        with open(mount.path / f"own-{mount.pid}", "w+b", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            while done[-1] < done[0] + 10:
                file.write(b"x")
                os.fsync(file.fileno())
                time.sleep(0.2)
                done.append(time.monotonic())
            assert os.pread(file.fileno(), 1000, 0) == b"x" * (len(done) - 1)
        return max(after - before - 0.2 for before, after in zip(done, done[1:]))

    with concurrent.futures.ThreadPoolExecutor(MANY) as threads:
        pauses = threads.map(write, mounts)
        time.sleep(3)
        volume.bricks[0].kill()
        longest_s = max(pauses)
    print(f"# a killed brick paused {MANY} writers for {longest_s:.1f} s")
    test.timed(longest_s < SILENCE_S, f"a pause of {longest_s:.1f} s")


def main(test):
    volume = support.Volume(cluster.Cluster(test, 1), "v")
    with volume.cleanup:
        with test.step("mounts", 300):
            mounts = [volume.mount() for _ in range(MANY)]
        for work in (line_beside_idle_openers, locked_increment, file_in_a_shared_directory,
                     locked_increment_in_libgfapi):
            if not test.args.only.takes(work.__name__):
                continue
            with test.step(work.__name__, 600):
                few, many = (work(volume, mounts[:count], f"{work.__name__}-{count}")
                             for count in (FEW, MANY))
                figures = f"{few:.0f} packets with {FEW} clients, {many:.0f} with {MANY}"
                print(f"# {work.__name__}: {figures}")
                test.timed(many <= 2 * few, figures)    # pings grow with the time taken
        if test.args.only.takes("faults"):
            with test.step("faults", 300):
                a_killed_brick_pauses_no_writer(test, volume, mounts)
                frozen_clients_delay_others_once(test, mounts)


def add_arguments(parser):
    cluster.add_arguments(parser, "replica 3")
    selection.add_argument(parser)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
