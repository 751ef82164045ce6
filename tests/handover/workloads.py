#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Hand-overs under programs that verify their data and locks."""
import contextlib
import fcntl
import itertools
import mmap
import multiprocessing
import os
import pathlib
import sqlite3
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import machine
import moving

FORK = multiprocessing.get_context("fork")
NAMES = sorted(f"{number}{'n' * 200}" for number in range(400))
GUEST = """
say started
while ! read -t 0.3 line; do
    { dd if=/dev/urandom of=/data bs=64k count=4 &&
        dd if=/data of=/dev/vda bs=64k oflag=direct conv=fsync &&
        dd if=/dev/vda of=/back bs=64k count=4 iflag=direct && cmp /data /back; } ||
        say wrong
done
say ended
"""


def fio(root, rounds):
    for number in rounds:
        subprocess.run(["fio", "--name=fio", f"--directory={root}", "--size=6m", "--bs=64k",
                        "--rw=randwrite", "--verify=crc32c", "--verify_state_save=0", "--rate=4m",
                        f"--randseed={number}", f"--direct={number % 2}", "--ioengine=libaio",
                        "--iodepth=4", "--output=/dev/null"], check=True)


def database(root, rounds):
    db = sqlite3.connect(root / "db", isolation_level=None)
    db.executescript("pragma journal_mode=wal; create table t(n)")
    for number in rounds:
        assert db.execute("select count(*) from t").fetchone() == (number,)
        db.execute("insert into t values(?)", (number,))
    assert db.execute("pragma integrity_check").fetchone() == ("ok",)


def mapping(root, rounds):
    with open(root / "mapped", "w+b") as file:
        file.truncate(1 << 16)
        memory, data = mmap.mmap(file.fileno(), 0), bytes(1 << 16)
        for _ in rounds:
            assert memory[:] == data == (root / "mapped").read_bytes()
            memory[:] = data = os.urandom(1 << 16)
            memory.flush()


def deleted_file(root, rounds):
    fd, data, offset = os.open(root / "deleted", os.O_RDWR | os.O_CREAT), b"first", (4 << 20) - 2
    os.pwrite(fd, data, offset)
    os.unlink(root / "deleted")
    for _ in rounds:
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(fd, 9, offset) == data and os.fstat(fd).st_nlink == 0
        os.pwrite(fd, data := os.urandom(5), offset)


def listing(root, rounds):
    for _ in rounds:
        names = []
        for entry in os.scandir(root / "listed"):
            names.append(entry.name)
            time.sleep(0.004)
        assert sorted(names) == NAMES


def appends_and_renames(root, rounds):
    (root / "new").mkdir()
    fd, data = os.open(root / "new/0", os.O_WRONLY | os.O_CREAT | os.O_APPEND), b""
    for number in rounds:
        os.write(fd, line := b"%d\n" % number)
        data += line
        assert (root / f"new/{number}").rename(root / f"new/{number + 1}").read_bytes() == data


def locked_counter(root, rounds, lock, holder, total):
    """`holder` and `total` are in shared memory."""
    fd = os.open(root / lock.__name__, os.O_RDWR)
    for _ in rounds:
        lock(fd, fcntl.LOCK_EX)
        assert holder.acquire(block=False), "a second holder"
        assert int(os.pread(fd, 20, 0)) == total.value
        time.sleep(0.1)
        total.value += 1
        os.pwrite(fd, b"%d" % total.value, 0)
        holder.release()
        lock(fd, fcntl.LOCK_UN)


def start_programs(root, other, stop):
    def rounds():
        return itertools.takewhile(lambda _: not stop.wait(0.05), itertools.count())

    (root / "listed").mkdir()
    for name in NAMES:
        (root / "listed" / name).touch()
    jobs = [(job, (root, rounds()))
            for job in (fio, database, mapping, deleted_file, listing, appends_and_renames)]
    for lock in fcntl.lockf, fcntl.flock:
        (root / lock.__name__).write_text("0")
        shared = lock, FORK.Lock(), FORK.Value("i")
        jobs += [(locked_counter, (place, rounds(), *shared)) for place in (root, root, other)]
    programs = [FORK.Process(target=job, args=args, name=job.__name__) for job, args in jobs]
    for program in programs:
        program.start()
    return programs


@contextlib.contextmanager
def guest_running(test, image):
    if not test.args.guest or not machine.can_run(test):
        yield
        return
    image.write_bytes(bytes(1 << 20))
    boots = machine.Root(test, machine.DISKS, [], GUEST).boots()
    with machine.Guest(test, boots + machine.drive(image, "raw", "none"), cpus=1) as guest:
        test.await_true(guest.said, "the guest has started", 300)
        yield
        guest.type("enough")
        guest.await_end(120)
        test.equal(guest.said(), ["started", "ended"], "what the guest said")


def story(test):
    harness.disown_orphans()
    pool, volume = cluster.from_arguments(test)
    mount = moving.Mount(pool, pool[0] if test.args.leases else None)
    other, stop = pathlib.Path(pool.mount("v").dir), FORK.Event()
    if test.args.server_down:
        pool[-1].kill()
    with test.step("hand-overs", limit=1800), guest_running(test, mount.dir / "image"):
        programs = start_programs(mount.dir, other, stop)
        try:
            for _ in range(test.args.count or test.number(5, 100)):
                pid = mount.hand_over()
            if test.args.leases:
                test.check(any(volume.bricks[0].dir in path for path in harness.opened(pid)),
                           "the new process has the leases of the files in passthrough")
        finally:
            stop.set()
        for program in programs:
            program.join()
            test.equal(program.exitcode, 0, program.name)
    mount.umount()


def add_arguments(parser):
    cluster.add_arguments(parser, "replica 3")
    parser.add_argument("--count", type=int, help="of hand-overs")
    parser.add_argument("--guest", action="store_true", help="also run a virtual machine")
    parser.add_argument("--server-down", action="store_true")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
