#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Once a change has returned, no other client sees the old state: mounts, libgfapi and NFS, with
default options."""
import concurrent.futures
import contextlib
import fcntl
import itertools
import os
import signal
import threading
import time

import support
from support import harness

NAMES = ("a", "b", "c", "d")


class Changer:
    """Makes each change in a directory of the volume, and in a local one that is the model."""

    def __init__(self, test, mount):
        self.random, self.version = test.random, itertools.count(1000)
        self.model = support.MountView(test.fresh_dir("model"))
        (mount.path / "d").mkdir()
        self.dir = mount.path / "d"

    def change(self):
        name, other = self.random.sample(NAMES, 2)
        kind = self.random.choice(("write", "append", "rename", "unlink", "truncate", "chmod"))
        kind = kind if (self.model.dir / name).exists() else "write"
        data, mode = b"%d" % next(self.version), 0o600 | self.random.randrange(0o100)
        for path in self.dir / name, self.model.dir / name:
            if kind == "write":
                path.write_bytes(data)
            elif kind == "append":
                with open(path, "ab") as file:
                    file.write(data)
            elif kind == "rename":
                path.rename(path.with_name(other))
            elif kind == "unlink":
                path.unlink()
            elif kind == "truncate":
                os.truncate(path, path.stat().st_size // 2)
            else:
                path.chmod(mode)
        return f"{kind} of {name}"

    def stale_reads(self, views, rounds, pause_s=0):
        found = []
        for _ in range(rounds):
            what, expected = self.change(), self.model.snapshot(NAMES)
            for view in views:
                if (got := view.snapshot(NAMES)) != expected:
                    found.append((what, type(view).__name__, got, expected))
            time.sleep(pause_s)
        return found


@contextlib.contextmanager
def reading_meanwhile(views):
    done = threading.Event()

    def read():
        while not done.wait(0.002):
            for view in views:
                with contextlib.suppress(OSError):
                    view.snapshot(NAMES)

    reader = threading.Thread(target=read)
    reader.start()
    try:
        yield
    finally:
        done.set()
        reader.join()


def changes_show_at_once_in_every_frontend(test, volume):
    changer = Changer(test, volume.mount())
    mounts = [support.MountView(volume.mount(on=host).path / "d") for host in (None, volume.server)]
    views = [*mounts, support.ApiView(volume, "d"), support.NfsView(volume, "d")]
    test.equal(changer.stale_reads(views, test.number(60, 1500)), [], "stale reads")
    with reading_meanwhile(mounts):
        test.equal(changer.stale_reads(views, test.number(60, 1500)), [], "with racing readers")


def changes_of_a_glusterfs_client_show_at_once(test, volume):
    volume.set("performance.flush-behind", "off")       # else its close does not wait
    changer = Changer(test, volume.mount("genuine"))
    views = [support.MountView(volume.mount().path / "d"), support.ApiView(volume, "d")]
    test.equal(changer.stale_reads(views, test.number(60, 1000)), [], "stale reads")


def a_renaming_client_sees_the_directory_times_that_others_see(test, volume):
    mine, theirs = volume.mount().path / "d", volume.mount().path / "d"
    mine.mkdir()
    (mine / "0").touch()
    for number in range(test.number(10, 200)):
        mine.stat()
        (mine / str(number)).rename(mine / str(number + 1))
        seen = [(status.st_mtime_ns, status.st_ctime_ns) for status in (mine.stat(), theirs.stat())]
        test.equal(seen[0], seen[1], "the times")


def names_in_the_kernel_are_recalled(test, volume):
    """The kernel keeps no names of a directory that has just changed, so use new ones."""
    first, second = volume.mount(), volume.mount()
    stale = []
    for number in range(test.number(30, 300)):
        mine, theirs = first.path / str(number), second.path / str(number)
        (mine / "sub").mkdir(parents=True)
        (mine / "old").write_text("old")
        names = ("old", "new", "sub", "moved")
        for _ in range(3):
            before = [(theirs / name).exists() for name in names]
        (mine / "old").rename(mine / "new")
        (mine / "sub").rename(mine / "moved")
        after = [(theirs / name).exists() for name in names]
        if (before, after) != ([True, False] * 2, [False, True] * 2):
            stale.append((number, before, after))
    test.equal(stale, [], "stale names")


def changes_show_in_the_middle_of_a_listing(test, volume):
    writer, reader = volume.mount(), volume.mount()
    (writer.path / "d").mkdir()
    for number in range(600):       # several calls of getdents
        (writer.path / "d" / f"{number:0100}").touch()
    for size in 1, 2, 3:
        later = os.listdir(reader.path / "d")[300::30]
        with os.scandir(reader.path / "d") as listing:
            os.lstat(next(listing).path)
            for name in later:
                (writer.path / "new").write_bytes(bytes(size))
                (writer.path / "new").rename(writer.path / "d" / name)
            sizes = {entry.name: os.lstat(entry.path).st_size for entry in listing}
        test.equal({sizes.get(name, size) for name in later}, {size}, "the sizes of later entries")


def append_by_name_follows_a_log_rotation(test, volume):
    rotator, logger = volume.mount().path, volume.mount().path
    missed = 0
    for number in range(test.number(30, 300)):
        with open(logger / "log", "a", encoding="ascii") as log:
            log.write("before\n")
        (rotator / "log").rename(rotator / f"log.{number}")
        (rotator / "log").write_text("")
        with open(logger / "log", "a", encoding="ascii") as log:
            log.write("after\n")
        missed += (rotator / "log").read_text() != "after\n"
    test.equal(missed, 0, "appends that missed the new file")


def open_files_and_xattrs_follow_changes(test, volume):
    mine, theirs = volume.mount().path / "f", volume.mount().path / "f"
    api, stale = support.ApiView(volume, ""), []
    mine.write_bytes(b"0000")
    with open(theirs, "rb", 0) as file:
        for number in range(test.number(30, 500)):
            data = b"%04d" % number
            with open(mine, "r+b") as writer:
                writer.write(data)
            os.setxattr(mine, "user.version", data)
            got = os.pread(file.fileno(), 9, 0), os.getxattr(theirs, "user.version"), \
                api.xattr("f", "user.version")
            stale += [got] * (got != (data,) * 3)
    test.equal(stale, [], "stale reads")
    with open(theirs, "rb", 0) as file:
        mine.unlink()
        test.equal(file.read(), data, "an open file survives its removal")


def an_open_file_shows_synced_changes_at_once(test, volume):
    """The writer's burst ends while the reader's GETATTR is under way."""
    mine, theirs = volume.mount().path, volume.mount().path
    stale = []
    for number in range(test.number(4, 40)):
        data = test.random.randbytes(100)
        (theirs / str(number)).write_bytes(data)
        with open(theirs / str(number), "r+b", 0) as file:
            for step in range(6):
                os.pread(file.fileno(), 9999, 0)
                data = data * (number % 2) + test.random.randbytes(100)
                with open(mine / str(number), "r+b", 0) as writer:
                    writer.write(data)
                    os.fsync(writer.fileno())
                if number & 2:
                    os.fstat(file.fileno())
                stale += [(number, step)] * (os.pread(file.fileno(), 9999, 0) != data)
                time.sleep(0.03)
    test.equal(stale, [], "stale reads")


def concurrent_renames_do_not_deadlock(test, volume):
    mounts = [volume.mount().path for _ in range(3)]
    rounds, barrier = test.number(3, 30), threading.Barrier(len(mounts))
    for number in range(rounds):
        for side in "xy":
            (mounts[0] / f"{side}{number}").mkdir()
        for owner in range(len(mounts)):
            (mounts[0] / f"{'xy'[owner % 2]}{number}" / str(owner)).touch()

    def rename(owner):
        slowest_s = 0
        for number in range(rounds):
            paths = [mounts[owner] / f"{side}{number}" for side in "xy"]
            barrier.wait(support.LIMIT_S)
            for path, name in itertools.product(paths, range(len(mounts))):
                (path / str(name)).exists()         # the kernel now holds the others' names
            barrier.wait(support.LIMIT_S)
            for step in range(owner, owner + 20):
                began = time.monotonic()
                (paths[step % 2] / str(owner)).rename(paths[1 - step % 2] / str(owner))
                slowest_s = max(slowest_s, time.monotonic() - began)
        return slowest_s

    with concurrent.futures.ThreadPoolExecutor(len(mounts)) as threads:
        slowest_s = max(threads.map(rename, range(len(mounts))))
    print(f"  the slowest rename took {slowest_s:.2f} s")
    test.timed(slowest_s <= 2 * support.TERM_S, "no rename takes two lease terms")
    for mount in mounts:
        test.equal([sorted(os.listdir(mount / f"{side}{rounds - 1}")) for side in "xy"],
                   [["0", "2"], ["1"]], "every file is back")


def check_unresponsive_holder(test, volume, holder, silence, revive):
    changer = Changer(test, volume.mount())
    view = support.MountView(holder.path / "d")
    for _ in range(test.number(1, 8)):
        test.equal(changer.stale_reads([view], 8), [], "stale reads before")
        silence()
        began = time.monotonic()
        for _ in range(8):
            changer.change()
        delay_s = time.monotonic() - began
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            seen = threads.submit(view.snapshot, NAMES)
            time.sleep(0.2)
            revive()
            test.equal(seen.result(), changer.model.snapshot(NAMES), "what the holder serves")
        print(f"  the changes were delayed by {delay_s:.2f} s")
        test.timed(delay_s <= 2 * support.TERM_S, "the delay is at most two lease terms")


def stopped_holder_delays_briefly_and_serves_nothing_stale(test, volume):
    holder = volume.mount()
    check_unresponsive_holder(test, volume, holder, lambda: holder.signal(signal.SIGSTOP),
                              lambda: holder.signal(signal.SIGCONT))


def cut_off_holder_delays_briefly_and_serves_nothing_stale(test, volume):
    pool = volume.pool
    host = pool.add_server()
    pool.servers.remove(host)
    check_unresponsive_holder(test, volume, volume.mount(on=host),
                              lambda: pool.cut(host, pool.servers), pool.reconnect)


def writes_on_a_leased_descriptor_show_at_once(test, volume):
    local, remote = volume.mount(on=volume.server).path / "f", volume.mount().path / "f"
    remote.write_bytes(b"." * 4096)
    stale = []
    for number in range(test.number(3, 30)):
        harness.wait_for(remote.read_bytes, support.LIMIT_S)
        with open(local, "r+b", 0) as file:
            for step in range(10):
                data = b"%d %d" % (number, step) * (2000 + 10 * number + step)
                os.pwrite(file.fileno(), data, 0)
                os.fsync(file.fileno())
                stale += [(number, step)] * (remote.stat().st_size != len(data)
                                             or remote.read_bytes() != data)
        time.sleep(0.3)         # the descriptor goes back, and the file is cached again
    test.equal(stale, [], "stale reads")


@contextlib.contextmanager
def writing_meanwhile(path):
    done = threading.Event()

    def write(fd):
        while not done.wait(0.0002):
            os.pwrite(fd, b"x", 0)

    with open(path, "r+b", 0) as file, concurrent.futures.ThreadPoolExecutor(1) as threads:
        for _ in range(10):     # on the brick's host, these obtain a descriptor lease
            os.pwrite(file.fileno(), b"x", 0)
        writer = threads.submit(write, file.fileno())
        try:
            yield
        finally:
            done.set()
            writer.result()


def check_reads_beside_a_writer(test, mine, theirs, read):
    """Linux ignores the reply to a read's GETATTR if a write on its mount overtakes it."""
    size, stale = 200000, []
    mine.write_bytes(bytes(size))
    with writing_meanwhile(mine), open(mine, "rb", 0) as file:
        for number in range(test.number(200, 2000)):
            data = b"%08d" % number
            for at in size // 2, size + len(data) * number:
                os.pread(file.fileno(), len(data), at - len(data))
                with open(theirs, "r+b", 0) as writer:
                    os.pwrite(writer.fileno(), data, at)
                stale += [(number, at)] * (read(file.fileno(), len(data), at) != data)
    test.equal(stale, [], f"stale reads by {read.__name__}")


def own_leased_writes_hide_no_change(test, volume):
    volume.set("performance.kernel-passthrough", "off")
    mine, theirs = (volume.mount(on=volume.server).path / "f" for _ in range(2))
    check_reads_beside_a_writer(test, mine, theirs, os.pread)


def own_writes_hide_no_change_when_leases_are_off(test, volume):
    volume.set("performance.cache-lease", "off")
    mine, theirs = volume.mount().path / "f", volume.mount().path / "f"

    def new_open(_, count, at):
        with open(mine, "rb", 0) as file:
            return os.pread(file.fileno(), count, at)

    def new_lock(fd, count, at):
        fcntl.lockf(fd, fcntl.LOCK_SH, count, at)
        data = os.pread(fd, count, at)
        fcntl.lockf(fd, fcntl.LOCK_UN, count, at)
        return data

    for read in new_open, new_lock:
        check_reads_beside_a_writer(test, mine, theirs, read)


def close_to_open_holds_without_leases(test, volume):
    if test.args.brick == "ours":
        volume.set("performance.cache-lease", "off")
    writer, reader = volume.mount(), volume.mount()
    api, stale = support.ApiView(volume, ""), []
    for number in range(test.number(50, 1000)):
        data = b"%d" % number * (1 + number % 7)
        (writer.path / "f").write_bytes(data)
        stale += [number] * (((reader.path / "f").read_bytes(), api.read("f")) != (data, data))
    test.equal(stale, [], "stale reads")
    test.equal(support.counter(reader, "cache-hits"), 0, "nothing was served from the cache")


support.main([
    changes_show_at_once_in_every_frontend,
    changes_of_a_glusterfs_client_show_at_once,
    a_renaming_client_sees_the_directory_times_that_others_see,
    names_in_the_kernel_are_recalled,
    changes_show_in_the_middle_of_a_listing,
    append_by_name_follows_a_log_rotation,
    open_files_and_xattrs_follow_changes,
    an_open_file_shows_synced_changes_at_once,
    concurrent_renames_do_not_deadlock,
    stopped_holder_delays_briefly_and_serves_nothing_stale,
    cut_off_holder_delays_briefly_and_serves_nothing_stale,
    writes_on_a_leased_descriptor_show_at_once,
    own_leased_writes_hide_no_change,
    own_writes_hide_no_change_when_leases_are_off,
    close_to_open_holds_without_leases,
], __doc__, leases=True)
