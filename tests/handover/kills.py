#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount's process is killed at random moments, also during a hand-over or a recovery. What fsync
or close has confirmed is there, nothing happens twice, locks exclude, and nothing hangs."""
import contextlib
import errno
import fcntl
import itertools
import mmap
import multiprocessing
import os
import pathlib
import random
import signal
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

FORK = multiprocessing.get_context("fork")
DATA = random.randbytes(5 << 20)
LINE = b"%015d\n"
LIMIT_S = 180


@contextlib.contextmanager
def may_fail():
    """Any other error would come from a request that ran twice, or from a dead mount."""
    try:
        yield
    except OSError as error:
        if error.errno != errno.EIO:
            raise


@contextlib.contextmanager
def opened(path, flags):
    fd = os.open(path, flags)
    try:
        yield fd
    finally:
        os.close(fd)


def check_appends(path, confirmed):
    numbers = list(map(int, path.read_bytes().split()))
    assert numbers == sorted(set(numbers)), "an append is there twice, or out of order"
    assert confirmed and not confirmed - set(numbers), f"lost: {confirmed - set(numbers)}"


def synced_appends(root, other, rounds):
    confirmed = set()
    for _ in rounds:
        with may_fail(), opened(root / "synced", os.O_WRONLY | os.O_CREAT | os.O_APPEND) as fd:
            for number in rounds:
                os.write(fd, LINE % number)
                if number % 3 == 0:
                    os.fsync(fd)
                    confirmed.add(number)
    check_appends(other / "synced", confirmed)


def closed_appends(root, other, rounds):
    confirmed = set()
    for number in rounds:
        with may_fail():
            with opened(root / "closed", os.O_WRONLY | os.O_CREAT | os.O_APPEND) as fd:
                os.write(fd, LINE % number)
            confirmed.add(number)
    check_appends(other / "closed", confirmed)


def streams(root, other, rounds):
    """Each file crosses a shard's end, and is checked after the next one."""
    start, previous = (4 << 20) - 100000, None
    for number in rounds:
        data, name, is_confirmed = DATA[number:number + 200000], f"stream{number}", False
        with may_fail():
            with opened(root / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as fd:
                for at in range(0, len(data), 20000):
                    os.pwrite(fd, data[at:at + 20000], start + at)
            is_confirmed = True
        if previous:
            with opened(previous[0], os.O_RDONLY) as fd:
                assert os.pread(fd, 1 << 20, start) == previous[1], previous[0]
            previous[0].unlink()
        previous = (other / name, data) if is_confirmed else None


def renames(root, other, rounds):
    (other / "names").mkdir()
    (other / "names/0").touch()
    at = 0
    for _ in rounds:
        with may_fail():
            (root / f"names/{at}").rename(root / f"names/{at + 1}")
            at += 1
            continue
        names = [n for n in random.sample([at, at + 1], 2) if (other / f"names/{n}").exists()]
        assert len(names) == 1, names
        at, = names
    assert os.listdir(other / "names") == [str(at)]


def reader(root, _, rounds):
    """It has nothing to lose, so it never sees an error."""
    os.chdir(root / "place")
    with opened("data", os.O_RDONLY) as fd:
        for number in rounds:
            at = number * 65537 % len(DATA)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(fd, 70000, at) == DATA[at:at + 70000]
            assert os.stat("data").st_size == len(DATA)


def mapping(root, other, rounds):
    """A mapping that has failed raises SIGBUS, so each one has its own process."""
    confirmed = FORK.Value("q", lock=False)

    def store():
        with may_fail(), opened(root / "mapped", os.O_RDWR) as fd:
            memory = mmap.mmap(fd, 0)
            for _ in itertools.islice(rounds, 50):
                memory[:16] = LINE % (confirmed.value + 1)
                memory.flush()
                confirmed.value += 1

    (other / "mapped").write_bytes(LINE % 0)
    for _ in rounds:
        child = FORK.Process(target=store)
        child.start()
        child.join()
        assert child.exitcode in (0, -signal.SIGBUS), child.exitcode
        assert int((other / "mapped").read_bytes()) - confirmed.value in (0, 1)


def counter(root, lock, taken, rounds):
    """Two holders would take the same number."""
    for _ in rounds:
        with may_fail(), opened(root / lock.__name__, os.O_RDWR) as fd:
            lock(fd, fcntl.LOCK_EX)
            number = int(os.pread(fd, 16, 0))
            time.sleep(0.05)
            os.pwrite(fd, LINE % (number + 1), 0)
            os.fsync(fd)
            assert not taken[number], "a second holder"
            taken[number] = True


def start_programs(root, other, stop):
    def rounds():
        return itertools.takewhile(lambda _: not stop.wait(0.03), itertools.count())

    (other / "place").mkdir()
    (other / "place/data").write_bytes(DATA)
    jobs = [(job, (root, other)) for job in
            (synced_appends, closed_appends, streams, renames, reader, mapping)]
    for lock in fcntl.lockf, fcntl.flock:
        (other / lock.__name__).write_bytes(LINE % 0)
        taken = FORK.Array("b", 1 << 20, lock=False)
        jobs += [(counter, (place, lock, taken)) for place in (root, root, other)]
    programs = [FORK.Process(target=job, args=(*args, rounds()), name=job.__name__)
                for job, args in jobs]
    for program in programs:
        program.start()
    return programs


def kill_soon(test, mount):
    time.sleep(random.uniform(0, 0.7))
    cluster.kill(test.await_true(mount.processes, "a process", LIMIT_S))


def kill_during_hand_over(mount):
    """Half of the kills come at the commit, which the old process logs."""
    old, before = mount.processes(), mount.log().count(" over to process")
    command = None
    while not command or command.poll() == 1:       # refused, because a recovery has not ended
        command = subprocess.Popen([mount.program, "--hand-over", mount.dir])
        time.sleep(0.5)
    with command:
        victims = random.choice([old, list(set(mount.processes()) - set(old)) or old])
        if random.randrange(2):
            time.sleep(random.uniform(0.5, 0.9))
        else:
            while command.poll() is None and mount.log().count(" over to process") == before:
                time.sleep(0.001)
        for pid in victims:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def await_service(test, mount):
    os.statvfs(mount.dir)
    test.await_true(lambda: len(mount.processes()) == 1, "one process is left", LIMIT_S)
    os.statvfs(mount.dir)


def story(test):
    harness.disown_orphans()
    pool, _ = cluster.from_arguments(test)
    mount = moving.Mount(pool, pool[0] if test.args.leases else None,
                         [f"--reader-thread-count={test.args.readers}"])
    stop = FORK.Event()
    programs = start_programs(mount.dir, pathlib.Path(pool.mount("v").dir), stop)
    try:
        for number in range(0, test.args.count or test.number(8, 100), 4):
            with test.step(f"kills {number + 1} to {number + 4}", limit=2 * LIMIT_S):
                kill_soon(test, mount)
                await_service(test, mount)
                kill_during_hand_over(mount)
                await_service(test, mount)
                kill_soon(test, mount)
                kill_soon(test, mount)
                await_service(test, mount)
                mount.hand_over()   # or the next crash might be the fifth in a row
    finally:
        stop.set()
    with test.step("the programs end", limit=LIMIT_S):
        for program in programs:
            program.join()
            test.equal(program.exitcode, 0, program.name)
    print(mount.log().count("recovered "), "recoveries")
    mount.umount()


def add_arguments(parser):
    cluster.add_arguments(parser, "replica 3")
    parser.add_argument("--count", type=int, help="of kills")
    parser.add_argument("--readers", type=int, default=1, help="the mount's reader-thread-count")


harness.main(story, __doc__, add_arguments)
