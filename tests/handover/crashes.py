#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After its process has crashed, a mount goes on: which open files fail, and when it ends."""
import contextlib
import errno
import fcntl
import mmap
import os
import pathlib
import resource
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

LIMIT_S = 120
TRY_LOCK = fcntl.LOCK_EX | fcntl.LOCK_NB


def close_all(fds):
    for fd in fds:
        with contextlib.suppress(OSError):
            os.close(fd)


def holder_of(test, path, *lines):
    """Its `fd` has a lock, which a child has taken, as in a shell."""
    return moving.Program(test, f"fd = os.open('{path}', os.O_RDWR | os.O_CREAT)",
                          "subprocess.run(['flock', str(fd)], pass_fds=[fd], check=True)", *lines)


def lose_locks(mount, name, volume="v"):
    """The bricks then have nothing that the next process could inherit."""
    mount.pool[0].gluster("volume", "clear-locks", volume, "/" + name, "kind", "granted", "posix")


def unlock(fd):
    fcntl.flock(fd, fcntl.LOCK_UN)


def open_files(mount, other):
    """Returns those that must go on, and those that must fail. This process loses a write, so its
    locks do not save its files."""
    good = "read", "synced", "unlocked", "halves", "dsync"
    bad = "written", "lockf", "flock", "deleted", "half"
    for name in good + bad:
        (other / name).write_bytes(b"old")
    fds = {name: os.open(mount.dir / name, os.O_RDWR | os.O_DSYNC * (name == "dsync"))
           for name in good + bad}
    fds["sibling"] = os.open(mount.dir / "lockf", os.O_RDONLY)
    fds["bystander"] = os.open(mount.dir / "written", os.O_RDONLY)
    for name in "synced", "dsync", "written":
        os.write(fds[name], b"old")
    os.fsync(fds["synced"])
    fcntl.lockf(fds["unlocked"], fcntl.LOCK_EX)
    fcntl.lockf(fds["unlocked"], fcntl.LOCK_UN)
    for name in "halves", "half":
        fcntl.lockf(fds[name], fcntl.LOCK_EX, 10, 5)
        fcntl.lockf(fds[name], fcntl.LOCK_UN, 5, 5)
    fcntl.lockf(fds["halves"], fcntl.LOCK_UN, 5, 10)
    fcntl.lockf(fds["lockf"], fcntl.LOCK_EX)
    fcntl.flock(fds["flock"], fcntl.LOCK_EX)
    os.unlink(mount.dir / "deleted")
    return fds, good, (*bad, "sibling")


def only_files_that_may_have_lost_something_fail(test, mount, other):
    fds, good, bad = open_files(mount, other)
    for step in mount.crash, mount.hand_over, mount.crash:
        step()
        for lock in fcntl.lockf, fcntl.flock:
            test.equal(harness.errno_of(lock, fds[lock.__name__], fcntl.LOCK_UN), errno.EIO,
                       "an unlock")
        harness.errno_of(fcntl.lockf, fds["half"], fcntl.LOCK_UN)
        for name in good:
            test.equal(os.pread(fds[name], 9, 0), b"old", name)
            os.pwrite(fds[name], b"old", 0)
            os.fsync(fds[name])
        for name in bad:
            test.equal(harness.errno_of(os.pread, fds[name], 9, 0), errno.EIO, "reading " + name)
    test.equal([harness.errno_of(os.fsync, fds["bystander"]) for _ in range(2)], [errno.EIO, 0],
               "another descriptor's fsync reports the loss once")
    for name in bad:
        for call in os.fsync, os.fsync, os.close:
            test.equal(harness.errno_of(call, fds[name]), errno.EIO, f"{call.__name__} {name}")
        del fds[name]
    for lock in fcntl.lockf, fcntl.flock:
        with open(mount.dir / lock.__name__, "r+b") as file:
            test.equal(harness.errno_of(lock, file, TRY_LOCK), 0, "a new " + lock.__name__)
    close_all(fds.values())
    test.check("6 of 12 open files fail" in mount.log(), "the log")


def a_failed_write_reaches_nobody(test, mount, _):
    """The kernel changes its pages before it asks."""
    mount.hand_over()
    fds = [os.open(mount.dir / "written", flags) for flags in (os.O_RDWR, os.O_RDONLY)]
    writer, earlier = fds
    os.write(writer, b"old")
    mount.crash()
    fds.append(later := os.open(mount.dir / "written", os.O_RDONLY))

    def write_often():
        return {harness.errno_of(os.pwrite, writer, b"bad", 0) for _ in range(300)}

    os.pread(earlier, 9, 0)
    with ThreadPoolExecutor() as threads:
        errors, seen = threads.submit(write_often), {b"old"}
        while not errors.done():
            seen.add(os.pread(later, 9, 0))
    test.equal((errors.result(), seen), ({errno.EIO}, {b"old"}), "the writes, and a later opener")
    test.equal(os.pread(earlier, 9, 0), b"old", "an earlier opener afterwards")
    close_all(fds)


def store_in_mapping(memory, data):
    """In a child, which may get SIGBUS. Returns whether it has."""
    if not (child := os.fork()):
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        signal.signal(signal.SIGBUS, signal.SIG_DFL)
        memory[:len(data)] = data
        harness.errno_of(memory.flush)
        os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGBUS


def a_former_holders_mapping_changes_nothing(test, mount, other):
    mount.hand_over()
    (other / "shared").write_bytes(b"old")
    former = holder_of(test, mount.dir / "shared", "memory = mmap.mmap(fd, 3)",
                       "import resource; resource.setrlimit(resource.RLIMIT_CORE, (0, 0))",
                       "child = lambda: (memory.write(b'bad'), memory.flush(), os._exit(0))")
    lose_locks(mount, "shared")
    for step in mount.crash, mount.hand_over, mount.crash, mount.hand_over:
        step()
    with open(mount.dir / "shared", "r+b", buffering=0) as file, \
            mmap.mmap(file.fileno(), 3) as memory:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.write(b"new")
        os.fsync(file.fileno())
        test.check(store_in_mapping(memory, b"new"), "no mapping works beside the former holder")
        test.equal(former.errno_of("raise OSError(os.waitpid(os.fork() or child(), 0)[1], '')"),
                   signal.SIGBUS, "the former holder's signal")
        test.equal((other / "shared").read_bytes(), b"new", "the file")
        former.end()
        test.await_true(lambda: not store_in_mapping(memory, b"end"), "mappings work again")
    test.equal((other / "shared").read_bytes(), b"end", "the file afterwards")


def a_former_holder_changes_no_other_file(test, mount, other):
    """As SQLite would remove or empty the journal, which is the next holder's by then."""
    journal = mount.dir / "journal"
    stranger = moving.Program(test, prefix=["setsid", "--fork"])    # a child of init
    for lock, gives_up in (fcntl.lockf, os.close), (fcntl.flock, unlock):
        (other / "journal").write_bytes(b"old")
        fds = [os.open(mount.dir / name, os.O_RDWR) for name in ("shared", "journal")]
        changes = ((os.unlink, journal), (os.rename, journal, mount.dir / "moved"),
                   (os.truncate, journal, 0), (os.open, journal, os.O_RDWR),
                   (os.pwrite, fds[1], b"bad", 0), (os.mkdir, mount.dir / "made"))
        lock(fds[0], fcntl.LOCK_EX)
        lose_locks(mount, "shared")
        for step in mount.crash, mount.hand_over, mount.crash:
            mount.hand_over()
            step()
            with ThreadPoolExecutor() as threads:
                test.equal(set(threads.map(lambda call: harness.errno_of(*call), changes)),
                           {errno.EIO}, "the changes of its threads")
            test.equal(journal.read_bytes(), b"old", "it can read, and the journal is unchanged")
            test.equal(test.run(["touch", str(journal)], ok=None).status, 1, "its child")
            test.equal(stranger.errno_of(f"os.utime('{journal}')"), 0, "another process")
        test.equal(harness.errno_of(gives_up, fds[0]), errno.EIO, "it gives the lock up")
        journal.unlink()
        close_all(fds[gives_up is os.close:])
    stranger.end()


def a_job_stops_with_its_lock(test, mount, other):
    """The next one waits on the same mount, and has the same file open."""
    lock, change = mount.dir / "job", f"os.mkdir('{mount.dir}/work'); os.rmdir('{mount.dir}/work')"
    for prefix in (["flock", lock], ["flock", "--close", lock],
                   ["sh", "-c", f'exec 9>>{lock}; flock 9; exec setsid --fork "$@"', "-"]):
        (other / "job").touch()
        mount.hand_over()
        first = moving.Program(test, change, prefix=prefix)
        second = moving.Program(test, prefix=["flock", lock])
        test.await_true(lambda: "SETLKW" in (mount.dir / ".meta/frames").read_text(), "it waits")
        lose_locks(mount, "job")
        for step in mount.crash, mount.hand_over:
            step()
            test.equal([job.errno_of(change) for job in (first, second)], [errno.EIO, 0],
                       f"the changes of both jobs after a {step.__name__}, with {prefix}")
        first.end()
        second.end()


def a_renamed_subdirectory_stays_mounted(test, first, other):
    (other / "before").mkdir()
    mount = moving.Mount(first.pool, args=["--subdir-mount=/before"])
    (other / "before").rename(other / "after")
    for step in mount.hand_over, mount.crash, mount.hand_over:
        step()
        (mount.dir / step.__name__).touch()
    test.equal(sorted(os.listdir(other / "after")), ["crash", "hand_over"], "its files")
    mount.umount()


def places_and_caches(test, mount, other):
    (other / "dir").mkdir()
    for number in range(600):
        (other / f"dir/{number:0200}").touch()
    (other / "mapped").write_bytes(b"old")
    test.run(["mount", "--bind", f"{mount.dir}/dir", bound := test.fresh_dir("bound")])
    fds = [os.open(mount.dir / name, os.O_RDONLY) for name in ("dir", ".meta/version", "mapped")]
    with os.scandir(mount.dir / "dir") as listing, \
            mmap.mmap(fds[2], 0, prot=mmap.PROT_READ) as memory:
        next(listing)
        test.equal(memory[:], b"old", "the mapping")
        cluster.kill(mount.processes())
        (other / "mapped").write_bytes(b"new")
        test.await_true(lambda: memory[:] == b"new", "it follows a change in the gap", LIMIT_S)
        test.equal(harness.errno_of(list, listing), errno.EIO, "a listing under way")
    test.equal([len(os.listdir(place)) for place in (fds[0], bound)], [600, 600], "new listings")
    test.equal(harness.errno_of(os.read, fds[1], 9), errno.ESTALE, "an open file of .meta")
    test.check((mount.dir / ".meta/version").read_text(), "it opens again")
    close_all(fds)
    test.run(["umount", bound])
    test.equal([test.run([mount.program, "--sync", mount.dir], ok=None).status for _ in range(2)],
               [1, 0], "a sync of the mount fails once")


def health_reports_it(test, mount, _):
    mount.hand_over()
    text = mount.pool[0].gluster("health", "--json")
    test.check("MOUNT_RECOVERED" in mount.pool[0].gluster("health", "--json"), text)
    test.check("has had 3 crashes" in text, text)


def a_wait_for_a_lock_goes_on(test, mount, other):
    with open(other / "flock", "rb") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        waiter = subprocess.Popen(["flock", mount.dir / "flock", "true"])
        test.await_true(lambda: "SETLKW" in (mount.dir / ".meta/frames").read_text(), "it waits")
        os.kill(old := mount.processes()[0], signal.SIGSEGV)
        test.await_true(lambda: old not in mount.processes(), "the crash", LIMIT_S)
        os.statvfs(mount.dir)
        test.equal(waiter.poll(), None, "it still waits")
    test.equal(waiter.wait(), 0, "it gets the lock")


def a_change_under_way_fails(test, mount, other):
    fd = os.open(mount.dir / "read", os.O_WRONLY | os.O_APPEND | os.O_SYNC)
    with ThreadPoolExecutor() as threads:
        write = threads.submit(lambda: [os.write(fd, b"%d\n" % n) for n in range(1 << 20)])
        test.await_true(lambda: (other / "read").stat().st_size > 3, "it writes", LIMIT_S)
        while not write.done():     # a crash between two writes loses nothing
            mount.crash()
            mount.hand_over()
        test.equal(write.exception().errno, errno.EIO, "the writer's error")
    close_all([fd])
    numbers = list(map(int, (other / "read").read_bytes()[3:].split()))
    test.equal(numbers, list(range(len(numbers))), "each append is there once")


def await_end(test, mount):
    test.await_true(lambda: not mount.processes() and
                    harness.errno_of(os.statvfs, mount.dir) == errno.ENOTCONN, "its end", LIMIT_S)
    test.run(["umount", "-il", str(mount.dir)])


def repeated_crashes_end_it(test, mount, _):
    mount.hand_over()
    while "so the mount ends" not in mount.log():
        with contextlib.suppress(OSError):
            mount.crash()
    await_end(test, mount)


def a_missing_program_ends_it(test, first, _):
    mount = moving.Mount(first.pool)
    mount.installed.unlink()
    cluster.kill(mount.processes())
    await_end(test, mount)


def a_deliberate_end_starts_nothing(test, first, _):
    for ends in lambda: os.kill(pid, signal.SIGTERM), lambda: mount.umount():
        mount = moving.Mount(first.pool)
        mount.crash()
        pid, = mount.processes()
        ends()
        test.await_true(lambda: not mount.processes() + cluster.guards_of(pid), "its end", LIMIT_S)
        test.equal((mount.log().count("recovering"), os.path.ismount(mount.dir)), (1, False),
                   "recoveries, and the mount")


def passthrough_goes_on_unless_it_has_lost_a_lock(test, first, _):
    brick = first.pool.create("local", "distribute 1").bricks[0]
    mount = moving.Mount(first.pool, first.pool[0], volume="local")
    for name in "plain", "locked", "data":
        (mount.dir / name).write_bytes(b"old")
    plain = os.open(mount.dir / "plain", os.O_RDWR)
    writes = "os.pwrite(fd, b'old', 0)", "os.pwrite(data, b'old', 0)"
    holder = holder_of(test, mount.dir / "locked", f"data = os.open('{mount.dir}/data', os.O_RDWR)",
                       *writes)
    lose_locks(mount, "locked", "local")
    for step in mount.crash, mount.hand_over, mount.crash:
        step()
        test.await_true(lambda: set(map(holder.errno_of, writes)) == {errno.EIO},
                        "the holder can write neither file", LIMIT_S)
        with open(mount.dir / "locked", "rb") as file:
            test.equal(harness.errno_of(fcntl.flock, file, TRY_LOCK), errno.EIO, "a new lock")
        os.pwrite(plain, b"new", 0)
        os.fsync(plain)
        test.equal((mount.dir / "plain").read_bytes(), b"new", "another open")
        pid, = test.await_true(lambda: len(pids := mount.processes()) == 1 and pids,
                               "the fence's helper ends", LIMIT_S)
        test.await_true(lambda: any(brick.dir in path for path in harness.opened(pid)),
                        "the new process has leases", LIMIT_S)
    holder.end()
    close_all([plain])
    (mount.dir / "locked").write_bytes(b"new")
    mount.umount()


def a_small_file_in_passthrough_stays_open(test, first, _):
    """The cache would defer its next open, which then could get no lease."""
    mount = moving.Mount(first.pool, first.pool[0], volume="local")
    with open(mount.dir / "small", "wb", buffering=0) as writer:
        writer.write(b"old")
        reader = os.open(mount.dir / "small", os.O_RDONLY)
    for _ in range(2):
        mount.crash()
        mount.hand_over()
    test.equal([harness.errno_of(call, reader) for call in (os.fsync, os.close)], [0, 0], "its end")
    mount.umount()


def story(test):
    harness.disown_orphans()
    pool = cluster.Cluster(test, 1)
    pool.create("v", "replica 3")
    mount, other = moving.Mount(pool), pathlib.Path(pool.mount("v").dir)
    for case in (only_files_that_may_have_lost_something_fail, places_and_caches, health_reports_it,
                 a_failed_write_reaches_nobody, a_former_holders_mapping_changes_nothing,
                 a_former_holder_changes_no_other_file, a_job_stops_with_its_lock,
                 a_renamed_subdirectory_stays_mounted, a_wait_for_a_lock_goes_on,
                 a_change_under_way_fails, repeated_crashes_end_it,
                 a_missing_program_ends_it, a_deliberate_end_starts_nothing,
                 passthrough_goes_on_unless_it_has_lost_a_lock,
                 a_small_file_in_passthrough_stays_open):
        with test.step(case.__name__, limit=300):
            case(test, mount, other)


harness.main(story, __doc__, leases=True)
