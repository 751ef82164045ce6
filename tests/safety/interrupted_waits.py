#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A wait for a lock that a signal has ended leaves nothing behind: it changes no lock later, and
costs no connection."""
import collections
import ctypes
import errno
import fcntl
import multiprocessing
import os
import pathlib
import random
import signal
import struct
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import cluster
import harness

READ, WRITE, UNLOCK = fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK
WORKERS, TURNS = 8, 150
LIBC = ctypes.CDLL(None, use_errno=True)    # Python would repeat an interrupted call


def byte_range(kind, start, length):
    return struct.pack("hhqqi4x", kind, os.SEEK_SET, start, length, 0)


def lock(fd, kind, start, length, command=fcntl.F_OFD_SETLK):
    fcntl.fcntl(fd, command, byte_range(kind, start, length))


def error_within(seconds, call, *args):
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
    error = call(*args) and ctypes.get_errno()
    signal.setitimer(signal.ITIMER_REAL, 0)
    return error


def read_when_free(path, asks, has_it):
    fd = os.open(path, os.O_RDWR)
    asks.set()
    lock(fd, READ, 0, 5, fcntl.F_OFD_SETLKW)
    has_it.set()


def a_later_grant_converts_nothing(test, paths):
    asks, has_it = multiprocessing.Event(), multiprocessing.Event()
    reader = multiprocessing.Process(target=read_when_free, args=(paths[1], asks, has_it))
    writer, blocker = (os.open(path, os.O_RDWR | os.O_CREAT) for path in paths)
    lock(writer, WRITE, 0, 5)
    lock(blocker, WRITE, 8, 2)
    test.equal(error_within(0.3, LIBC.fcntl, writer, fcntl.F_OFD_SETLKW, byte_range(READ, 0, 10)),
               errno.EINTR, "the wait")
    reader.start()
    asks.wait()
    time.sleep(0.3)
    lock(blocker, UNLOCK, 0, 0)
    test.check(not has_it.wait(1), "nobody reads beside the writer")
    lock(writer, UNLOCK, 0, 0)
    test.check(has_it.wait(cluster.LIMIT_S), "the reader follows")
    reader.join()
    for fd in writer, blocker:
        os.close(fd)


def contend(path, witness_path, seed):
    """Each holder takes the same lock on a local file too, which must never be refused."""
    rng, counts = random.Random(seed), collections.Counter()
    fd, witness = (os.open(name, os.O_RDWR | os.O_CREAT) for name in (path, witness_path))
    for _ in range(TURNS):
        kind, start, length = rng.choice((READ, WRITE)), rng.randrange(4), rng.randrange(3)
        if path.endswith("flock"):
            start = length = 0
            take = (LIBC.flock, fd, fcntl.LOCK_SH if kind == READ else fcntl.LOCK_EX)
        else:
            take = (LIBC.fcntl, fd, fcntl.F_OFD_SETLKW, byte_range(kind, start, length))
        if error := error_within(rng.uniform(0.001, 0.02), *take):
            counts[errno.errorcode[error]] += 1
            continue
        counts["granted"] += 1
        counts["two holders"] += harness.errno_of(lock, witness, kind, start,
                                                  length) == errno.EAGAIN
        time.sleep(rng.uniform(0, 0.003))
        for one in witness, fd:
            lock(one, UNLOCK, 0, 0)
        fcntl.flock(fd, fcntl.LOCK_UN)
    for one in witness, fd:
        os.close(one)
    return counts


def waits_under_signals(test, mounts, name):
    witness = test.fresh_dir("witness") + "/f"
    with multiprocessing.Pool(WORKERS) as workers:
        counts = sum(workers.starmap(contend, [
            (f"{mounts[number % 2].dir}/{name}", witness, number) for number in range(WORKERS)],
            chunksize=1), collections.Counter())
    test.equal(set(counts), {"granted", "EINTR"}, f"{name}: {dict(counts)}")


def main(test):
    pool = cluster.Cluster(test, 1)
    for name, layout in (("one", "distribute 2"), ("copies", "replica 3"),
                         ("coded", "disperse 3 redundancy 1")):
        with test.step(layout, limit=cluster.LIMIT_S):
            pool.create(name, layout)
            mounts = [pool.mount(name) for _ in range(2)]
            a_later_grant_converts_nothing(test, [mount.dir + "/f" for mount in mounts])
            for kind in "ranges", "flock":
                waits_under_signals(test, mounts, kind)
            test.equal([line for mount in mounts
                        for line in pathlib.Path(mount.log).read_text().splitlines()
                        if "disconnected from" in line], [], "lost connections")
            for mount in mounts:
                mount.umount()


if __name__ == "__main__":
    harness.main(main, __doc__)
