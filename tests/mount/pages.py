#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the kernel of a mount keeps to itself, or leaves to the mount: nobody's data is lost by it, nobody
waits for nothing, and nobody is refused what a local file system lets him do."""
import ctypes
import errno
import fcntl
import functools
import mmap
import multiprocessing
import os
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import aio
import cluster
import harness
import volfiles

USER, GROUP = 1000, 1234
READERS = 30
GROWN = 3 << 20            # a read to the end is that of whole requests, of 1 MiB
FORGET_LIMIT_S = 20
BACK_LIMIT_S = 10           # half of what a request waits for its brick
SLOW_WRITES = """
volume V-slow
    type debug/delay-gen
    option delay-percentage 100%
    option delay-duration 1000000
    option enable writev
    subvolumes V-client-0
end-volume

volume V
    type debug/io-stats
    subvolumes V-slow
end-volume
"""


def keep_locking(path, stop):
    """Each lock that is granted lets the kernel drop the file's pages, after it wrote them back."""
    count = 0
    with open(path, "w+b") as file:
        file.truncate(mmap.PAGESIZE)
        with mmap.mmap(file.fileno(), mmap.PAGESIZE) as area:
            while not os.path.exists(stop):
                count += 1
                area[0:8] = count.to_bytes(8, "little")
                fcntl.lockf(file, fcntl.LOCK_EX)
                fcntl.lockf(file, fcntl.LOCK_UN)


def a_brick_that_is_back_is_found(test):
    """Its address is looked up, though many wait for pages that only it can take."""
    brick = test.brick("ours")
    text = volfiles.client("plain", "localhost", brick.port, brick.subvolume, {})
    mount = test.mount("ours", brick, volfile=text.split("volume V\n")[0] + SLOW_WRITES)
    stop, users = test.fresh_dir("stop") + "/now", []
    for number in range(40):
        user = os.fork()
        if user == 0:
            try:
                keep_locking("%s/%d" % (mount.dir, number), stop)
            except BaseException as error:      # pylint: disable=broad-except
                print("  a user: %r" % error, flush=True)
                os._exit(1)
            os._exit(0)
        users.append(user)
    time.sleep(1)
    brick.kill9()
    time.sleep(0.5)
    brick.start()
    began = time.monotonic()
    harness.write_text(stop, "")
    failed = sum(os.waitpid(user, 0)[1] != 0 for user in users)
    test.equal(failed, 0, "users who failed")
    test.timed(time.monotonic() - began < BACK_LIMIT_S, "they went on after %.1f s"
               % (time.monotonic() - began))
    mount.umount()


def as_user(act):
    """What it returns or raises, by a process of that user and group, in one more group."""
    with multiprocessing.get_context("fork").Pool(1, become_user) as pool:
        return pool.apply(act)


def become_user():
    os.setgroups([GROUP])
    os.setresgid(USER, USER, USER)
    os.setresuid(USER, USER, USER)


def overwrite(path, flags):
    fd = os.open(path, os.O_WRONLY | flags)
    written = os.write(fd, b"new")
    os.close(fd)
    return written, oct(os.stat(path).st_mode & 0o7777)


def set_id_files_are_overwritten(test):
    """Root is nobody to the brick, which is nothing to a user who writes what he may write."""
    brick = test.brick("ours", options={"server": {"root-squash": "on"}})
    mount = test.mount("ours", brick)
    for name, owner, group, mode, left in (("own", USER, USER, 0o4755, "0o755"),
                                           ("groups", 0, GROUP, 0o2775, "0o775"),
                                           ("anybodys", 0, 0, 0o6777, "0o777")):
        for flags in 0, os.O_TRUNC:
            path = "%s/%s%d" % (brick.dir, name, flags)
            harness.write_text(path, "before")
            os.chown(path, owner, group)
            os.chmod(path, mode)
            act = functools.partial(overwrite, "%s/%s%d" % (mount.dir, name, flags), flags)
            test.equal(as_user(act), (3, left), "%s file, flags %d" % (name, flags))
            test.equal(os.path.getsize(path), 3 if flags else 6, "its size")
    mount.umount()


def who_changes_no_owner_takes_no_rights(test):
    """Linux lets anybody call chown(2) with two -1, which makes a program lose its set-id bits."""
    brick = test.brick("ours")
    mount = test.mount("ours", brick)
    for name, owner, left in ("others", 0, "0o4755"), ("own", USER, "0o755"):
        harness.write_text(brick.dir + "/" + name, "program")
        os.chown(brick.dir + "/" + name, owner, owner)
        os.chmod(brick.dir + "/" + name, 0o4755)
        as_user(functools.partial(os.chown, mount.dir + "/" + name, -1, -1))
        test.equal(oct(os.stat(brick.dir + "/" + name).st_mode & 0o7777), left, name + " program")
    mount.umount()


def append_in_turn(paths):
    fds = [os.open(path, os.O_WRONLY | os.O_APPEND) for path in paths]
    for number in range(20):
        os.write(fds[number % len(fds)], b"line %02d\n" % number)
    for fd in fds:
        os.close(fd)


def appends_of_who_may_not_read(test):
    """The kernel cannot gather them, and does not know what others appended."""
    brick = test.brick("ours")
    mounts = [test.mount("ours", brick, name=name, extra_args=["--kernel-writeback-cache=yes"])
              for name in ("first", "second")]
    harness.write_text(brick.dir + "/log", "")
    os.chmod(brick.dir + "/log", 0o622)
    as_user(functools.partial(append_in_turn, [mount.dir + "/log" for mount in mounts]))
    with open(brick.dir + "/log", "rb") as log:
        test.equal(log.read(), b"".join(b"line %02d\n" % number for number in range(20)), "the log")
    for mount in mounts:
        mount.umount()


def a_failed_write_takes_nothing_with_it(test):
    """Linux truncates the file to the size it had when last it looked."""
    brick = test.brick("ours")
    mounts = [test.mount("ours", brick, name=name) for name in ("one", "other")]
    others = os.urandom(100 << 10)
    fd = os.open(mounts[0].dir + "/f", os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    test.equal(aio.write(fd, b"x" * 4096, 0), 4096, "a write")
    with open(mounts[1].dir + "/f", "ab") as file:
        file.write(others)
    test.equal(aio.write(fd, b"y" * 100, 4096), -errno.EINVAL, "one that disks refuse")
    with open(brick.dir + "/f", "rb") as file:
        test.check(file.read() == b"x" * 4096 + others, "what another mount wrote is there")
    os.close(fd)
    for mount in mounts:
        mount.umount()


def failed_writes_are_not_read_back(test):
    """The brick's disk is full, and the file is a hole."""
    disk, size = test.fresh_dir("small"), 1 << 20
    test.run(["mount", "-t", "tmpfs", "-o", "size=8M", "small", disk])
    pool = cluster.Cluster(test, 1)
    brick = cluster.Brick(pool[0], disk + "/brick")
    pool.create("small", "distribute 1", bricks=[brick])
    mount = pool.mount("small")
    for name in ("same", "reopened"):
        test.run(["truncate", "-s", str(size), f"{mount.dir}/{name}"])
    test.run(["dd", "if=/dev/zero", f"of={disk}/filler", "bs=4k"], ok=None)
    for name in ("same", "reopened"):
        time.sleep(0.1)  # pages are kept only if the latest change is older than a clock tick
        fd = os.open(f"{mount.dir}/{name}", os.O_RDWR)
        os.pread(fd, size, 0)
        errors = [harness.errno_of(os.pwrite, fd, b"x" * 10000, 1000),
                  harness.errno_of(os.fsync, fd)]
        test.check(errno.ENOSPC in errors, f"the write fails: {errors}")
        if name == "reopened":
            harness.errno_of(os.close, fd)
            fd = os.open(f"{mount.dir}/{name}", os.O_RDONLY)
        test.equal(os.pread(fd, size, 0).count(b"x"), 0, f"its bytes in the {name} descriptor")
        harness.errno_of(os.close, fd)
    mount.umount()


def count_directly(path):
    """The bytes up to the end, as a copy would find it."""
    fd, room, count = os.open(path, os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, GROWN), 0
    while (more := os.preadv(fd, [room], count)) > 0:
        count += more
    os.close(fd)
    return count


def a_direct_reader_finds_the_end(test):
    """Of a file that has grown on another host since somebody here looked at it."""
    brick = test.brick("ours")
    path, patient = brick.dir + "/grows", ["--attribute-timeout=600", "--entry-timeout=600"]
    for gathers in "no", "yes":
        mount = test.mount("ours", brick,
                           extra_args=patient + ["--kernel-writeback-cache=" + gathers])
        harness.write_text(path, "begin")
        test.equal(os.path.getsize(mount.dir + "/grows"), 5, "its size at first")
        os.truncate(path, GROWN)
        test.equal(count_directly(mount.dir + "/grows"), GROWN,
                   "what is read, writes gathered: " + gathers)
        mount.umount()


def replace_without_pause(path, until):
    while time.monotonic() < until:
        harness.write_text(path + ".new", "text")
        os.rename(path + ".new", path)


def open_now_and_then(path, until):
    """The errnos. Half of them come back when all that the kernel knew of the file is old."""
    failed, pause_s = set(), 1.05 if os.getpid() % 2 else 0.2
    while time.monotonic() < until:
        failed.add(harness.errno_of(lambda: os.close(os.open(path, os.O_RDONLY))))
        time.sleep(pause_s)
    return failed


def a_name_that_is_replaced_can_be_opened(test):
    """Always, though each step to its file takes a while, and another host replaces it meanwhile."""
    brick = test.brick("ours")
    near = test.mount("ours", brick, name="near")
    rows = volfiles.client_rows("plain", harness.ADDRESS, brick.port, brick.subvolume)
    rows.insert(1, ("V-delays", "debug/delay-gen", {"delay-percentage": "50%", "delay-duration": "4000",
                                                    "enable": "LOOKUP,OPEN,STAT,FSTAT"}))
    far = test.mount("ours", volfile=volfiles.rendered(rows, {}), name="far")
    harness.write_text(near.dir + "/file", "text")
    until = time.monotonic() + test.number(8, 30)
    with multiprocessing.get_context("fork").Pool(READERS + 1) as pool:
        writer = pool.apply_async(replace_without_pause, (near.dir + "/file", until))
        readers = [pool.apply_async(open_now_and_then, (far.dir + "/file", until)) for _ in range(READERS)]
        test.equal(set().union(*(reader.get() for reader in readers)), {0}, "errors")
        writer.get()
    for mount in near, far:
        mount.umount()


def text_of(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


FILES, LIMIT = 1000, 200
IN_CREATE = 0x100


def requests_of(mount):
    return int(re.search(r"^requests=(\d+)$", mount.statedump(), re.MULTILINE)[1])


def inodes_of(mount):
    return int(re.search(r"itable\.active_size=(\d+)", mount.statedump())[1])


def the_kernel_forgets_beyond_a_limit(test):
    """What nobody uses, and nothing else."""
    brick = test.brick("ours")
    for number in range(FILES):
        harness.write_text("%s/%d" % (brick.dir, number), "text")
    os.mkdir(brick.dir + "/here")
    mount = test.mount("ours", brick, extra_args=["--lru-limit=%d" % LIMIT, "--invalidate-limit=100"])
    here = os.open(mount.dir + "/here", os.O_PATH)
    with open(mount.dir + "/7", "r+b", buffering=0) as file:
        test.equal(len([os.stat(entry.path) for entry in os.scandir(mount.dir)]), FILES + 1, "files")
        in_use = 3          # with the root
        harness.wait_for(lambda: inodes_of(mount) <= LIMIT + in_use, FORGET_LIMIT_S)
        left = LIMIT / 2 if can_forget_some() else 1
        test.check(left < inodes_of(mount) <= LIMIT + in_use, "known are %d" % inodes_of(mount))
        test.equal((file.read(), file.write(b"more")), (b"text", 4), "an open file goes on")
        os.mkdir("below", dir_fd=here)
        test.equal(os.listdir(mount.dir + "/here"), ["below"], "and a directory where somebody stands")
    os.close(here)
    test.equal({text_of("%s/%d" % (mount.dir, number)) for number in range(8, FILES, 50)},
               {"text"}, "what was forgotten is found again")
    mount.umount()


def the_kernel_is_left_alone(test):
    """When it cannot forget: it watches more directories than the limit."""
    brick = test.brick("ours")
    for number in range(2 * LIMIT):
        os.mkdir("%s/%d" % (brick.dir, number))
    mount = test.mount("ours", brick, extra_args=[
        "--lru-limit=%d" % LIMIT, "--attribute-timeout=600", "--entry-timeout=600"])
    library = ctypes.CDLL(None)
    watcher = library.inotify_init()
    paths = [entry.path for entry in os.scandir(mount.dir)]
    watches = [library.inotify_add_watch(watcher, path.encode(), IN_CREATE)
               for path in paths[:LIMIT * 3 // 2]]
    test.require(min(watches) > 0, "they are watched")

    def is_quiet():
        known = [os.stat(path) for path in paths] and requests_of(mount)
        time.sleep(3)
        return ([os.stat(path) for path in paths] and requests_of(mount)) == known

    time.sleep(4)           # the mount asks once a second, and learns
    test.check(harness.wait_for(is_quiet, 30)[0], "no requests, while all is remembered")
    os.close(watcher)
    mount.umount()


def who_opens_sees_what_was_closed(test):
    """On another mount, however long this one's kernel believes attributes."""
    brick = test.brick("ours")
    writer = test.mount("ours", brick)
    looks = {"read": lambda fd: len(os.read(fd, 9999)), "fstat": lambda fd: os.fstat(fd).st_size,
             "seek": lambda fd: os.lseek(fd, 0, os.SEEK_END)}
    for flags in ([], ["--fopen-keep-cache"]):
        reader = test.mount("ours", brick, extra_args=["--attribute-timeout=600", "--entry-timeout=600", *flags])
        for name, look in looks.items():
            for data in (b"", b"old", b"new", b"new and longer", b"x" * 5000, b"short"):
                harness.write_text(writer.dir + "/" + name, data.decode())
                with open(reader.dir + "/" + name, "rb", buffering=0) as file:
                    test.equal(look(file.fileno()), len(data), "the size by %s %s" % (name, flags))
                    test.equal(os.pread(file.fileno(), 9999, 0), data, "the contents %s" % flags)
                    os.fstat(file.fileno())         # the kernel knows all of it again
        reader.umount()
    writer.umount()


def a_seek_finds_the_end_of_a_shortened_file(test):
    """The check that follows the previous open must not overtake the seek's GETATTR."""
    brick = test.brick("ours")
    writer, reader = test.mount("ours", brick), test.mount("ours", brick)
    wrong = []
    for data in ["x" * 5000, "short"] * 100:
        harness.write_text(writer.dir + "/file", data)
        with open(reader.dir + "/file", "rb", buffering=0) as file:
            if (end := os.lseek(file.fileno(), 0, os.SEEK_END)) != len(data):
                wrong.append(end)
            os.pread(file.fileno(), 9999, 0)
    test.equal(wrong, [], "wrong ends")
    reader.umount()
    writer.umount()


def a_truncation_shows_no_zeros(test):
    """The truncation of a set-id file takes a second request, which is slow here."""
    brick = test.brick("ours")
    text = volfiles.client("plain", "localhost", brick.port, brick.subvolume, {})
    slow = SLOW_WRITES.replace("writev", "fsetattr").replace("1000000", "500000")
    mount = test.mount("ours", brick, volfile=text.split("volume V\n")[0] + slow)
    harness.write_text(mount.dir + "/file", "x" * 9000)
    os.chmod(mount.dir + "/file", 0o4777)
    with open(mount.dir + "/file", "r+b", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        user = os.fork()
        if user == 0:
            os.setuid(USER)
            os.ftruncate(file.fileno(), 10)
            os._exit(0)
        while os.path.getsize(brick.dir + "/file") > 10:
            time.sleep(0.001)
        with open(test.fresh_dir("copy") + "/file", "w+b") as copy:
            os.sendfile(copy.fileno(), file.fileno(), 0, 9000)  # it asks for no attributes
            test.equal(os.pread(copy.fileno(), 9000, 0), b"x" * 10, "the file has no zeros")
        test.equal(os.waitpid(user, 0)[1], 0, "the truncation")
    mount.umount()


def can_forget_some():
    return [int(part) for part in os.uname().release.split(".")[:2]] >= [6, 18]


def story(test):
    with test.step("who opens sees what was closed", limit=120):
        who_opens_sees_what_was_closed(test)
    with test.step("a seek finds the end of a shortened file", limit=120):
        a_seek_finds_the_end_of_a_shortened_file(test)
    with test.step("a direct reader finds the end", limit=120):
        a_direct_reader_finds_the_end(test)
    with test.step("a name that is replaced can be opened", limit=120):
        a_name_that_is_replaced_can_be_opened(test)
    with test.step("the kernel forgets beyond a limit", limit=120):
        the_kernel_forgets_beyond_a_limit(test)
    with test.step("and is left alone when it cannot", limit=120):
        the_kernel_is_left_alone(test)
    with test.step("a failed write takes nothing with it", limit=120):
        a_failed_write_takes_nothing_with_it(test)
    with test.step("appends of who may not read", limit=120):
        appends_of_who_may_not_read(test)
    with test.step("set-id files are overwritten", limit=120):
        set_id_files_are_overwritten(test)
    with test.step("who changes no owner takes no rights", limit=120):
        who_changes_no_owner_takes_no_rights(test)
    with test.step("a brick that is back is found", limit=120):
        a_brick_that_is_back_is_found(test)
    with test.step("failed writes are not read back", limit=120):
        failed_writes_are_not_read_back(test)
    with test.step("a truncation shows no zeros", limit=120):
        a_truncation_shows_no_zeros(test)


harness.main(story, __doc__)
