#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick's disk fails it, through a mount: full (really, and down to the reserve), out of inodes,
read-only, with blocks that cannot be written, given up by the brick, and with errors at random. The
application gets the errno that a local disk would give, what it has synced is there, deleting works,
the log says what is wrong once, and mount and brick go on by themselves when the fault is over."""
import contextlib
import errno
import mmap
import os
import re
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import loop_mount
import volfiles

MIB = 1 << 20
BACK_LIMIT_S = 15           # until room that was made is seen; a local disk needs none


class Disk:
    """A file system of its own on a loop device, whose image is in memory, or on another disk."""

    def __init__(self, test, kind, mib, *mkfs, below=None):
        self.test, self.home = test, below.dir if below else test.fresh_dir("disk")
        if not below:
            test.run(["mount", "-t", "tmpfs", "-o", "size=%dm" % (mib + 1), "disk", self.home])
        self.image, self.dir = self.home + "/image", test.fresh_dir("disk.dir")
        with open(self.image, "wb") as out:
            os.truncate(out.fileno(), mib * MIB)
            test.run(["mkfs." + kind, "-q", *mkfs, self.image])
            os.posix_fallocate(out.fileno(), 0, mib * MIB)
        test.run(["mount", "-o", "loop", self.image, self.dir])
        self.brick_dir = self.dir + "/brick"
        os.mkdir(self.brick_dir)

    def brick(self, reserve="1"):
        """One that looks at its disk often: a full one is no broken one."""
        return self.test.brick("ours", dir=self.brick_dir, options={"posix": {
            "reserve": reserve, "health-check-interval": "1"}})

    def free(self):
        stat = os.statvfs(self.dir)
        return stat.f_bavail * stat.f_bsize

    def leave(self, mib):
        """Others use this disk, too: so much is left."""
        with open(self.dir + "/ballast", "wb") as out:
            os.posix_fallocate(out.fileno(), 0, self.free() - mib * MIB)

    def take_inodes(self, name):
        """Others take what is left of them."""
        number = 0
        while not error_of(os.mknod, "%s/%s%d" % (self.dir, name, number)):
            number += 1

    def options(self, *options):
        return self.test.run(["mount", "-o", "remount," + ",".join(options), self.dir], ok=None)


def told(daemon, pattern):
    with open(daemon.log, encoding="utf-8", errors="replace") as lines:
        return [line for line in lines if re.search(r"^\[[^]]*\] [WEC] ", line) and
                re.search(pattern, line)]


def loud(daemon):
    """What it found worth a warning; how many files a host grants is not the disk's doing."""
    return [line for line in told(daemon, "") if "the limit on open files" not in line]


def error_of(act, *args):
    """Its errno's name, or None."""
    try:
        act(*args)
        return None
    except OSError as error:
        return errno.errorcode[error.errno]


def write_synced(path, data):
    with open(path, "wb", buffering=0) as out:
        written = 0
        while written < len(data):
            written += out.write(data[written:])
        os.fsync(out.fileno())


def write_over(path, data):
    with open(path, "r+b", buffering=0) as out:
        assert out.write(data) == len(data)
        os.fsync(out.fileno())


def read(path):
    with open(path, "rb") as data:
        return data.read()


def fill(path, bytes_max):
    """Writes until something says no: (how much was taken, the errno's name)."""
    block, taken = os.urandom(MIB), 0
    with open(path, "ab", buffering=0) as out:
        while taken < bytes_max:
            try:
                taken += out.write(block)
            except OSError as error:
                return taken, errno.errorcode[error.errno]
    return taken, None


def soon(test, what, act, *args):
    """Works again without anybody's help."""
    began = time.monotonic()
    errors = []
    while not errors or (errors[-1] and time.monotonic() < began + BACK_LIMIT_S):
        errors.append(error_of(act, *args))
    test.check(not errors[-1], "%s works again (%s)" % (what, errors[-1]))
    print("  %s after %d failures, %.1f s" % (what, len(errors) - 1, time.monotonic() - began),
          flush=True)


# ---------------------------------------------------------------- no room

def full(test, kind, mib, reserve):
    disk = Disk(test, kind, mib)
    disk.leave(24)
    brick = disk.brick(reserve=reserve)
    mount = test.mount("ours", brick, stack="ctime")
    kept, top = os.urandom(MIB), mount.dir
    long_name = "a-directory-whose-handle-needs-a-block-of-its-own-" + "x" * 150
    write_synced(top + "/kept", kept)
    for name in (long_name, "short"):
        os.mkdir(top + "/" + name)
        write_synced(top + "/" + name + "/inside", b"x")
    for i in range(20):
        write_synced(top + "/small%d" % i, b"y")
    held = open(top + "/small0", "rb", buffering=0)

    taken, error = fill(top + "/big", 64 * MIB)
    test.equal(error, "ENOSPC", "a full disk says")
    test.equal(os.stat(top + "/big").st_size, taken, "the file has what was taken")
    if reserve != "0":
        harness.wait_for(lambda: told(brick, "down to the reserve"), 10)
    test.equal(error_of(write_synced, top + "/more", bytes(8 * MIB)), "ENOSPC", "another file")
    test.equal(read(top + "/kept"), kept, "what was synced is there")
    test.equal(error_of(write_over, top + "/kept", kept), None, "and can be written over")

    os.rename(top + "/" + long_name, top + "/" + long_name[:-1])
    os.rename(top + "/short", top + "/" + long_name)
    test.equal(read(top + "/" + long_name + "/inside"), b"x", "a directory can be renamed")
    for i in range(20):
        os.unlink(top + "/small%d" % i)
    test.equal(held.read(), b"y", "a file that is open can be deleted and read")
    held.close()
    test.equal(len(loud(brick)), int(reserve != "0"),
               "warnings of the brick\n" + "".join(loud(brick)))
    test.equal(loud(mount), [], "warnings of the mount")

    os.truncate(top + "/big", MIB)
    soon(test, "writing", write_synced, top + "/after", bytes(4 * MIB))
    os.unlink(top + "/big")
    soon(test, "making a directory", os.mkdir, top + "/new")
    brick.restart()
    for name in long_name, long_name[:-1]:  # there was no room for their handles: now they get them
        os.stat(top + "/" + name)
    finish(test, disk, brick, mount, {"kept": kept, "after": bytes(4 * MIB)})


def times_wait_for_room(test):
    """The root's first times need a block for xattrs, and others have taken the last one."""
    disk = Disk(test, "ext4", 64, "-b", "4096", "-I", "256")
    brick = disk.brick(reserve="0")
    mount = test.mount("ours", brick, stack="ctime")

    def has_times():
        return "trusted.glusterfs.mdata" in os.listxattr(disk.brick_dir)

    with open(disk.dir + "/ballast", "wb") as out:
        for step in MIB, 4096:
            while not error_of(os.posix_fallocate, out.fileno(), out.seek(0, os.SEEK_END), step):
                pass
    os.chmod(mount.dir, 0o750)
    time.sleep(1.5)                         # the brick tries again meanwhile
    test.require(not has_times(), "the disk has no room for the times")
    os.unlink(disk.dir + "/ballast")
    test.check(harness.wait_for(has_times, BACK_LIMIT_S)[0], "they are stored once there is room")
    test.equal(loud(brick), [], "warnings of the brick")
    finish(test, disk, brick, mount, {})


def full_and_slow(test):
    """Before XFS says that there is no room, it writes out all that is dirty: who asked waits for
    that, and nobody else does."""
    below = Disk(test, "ext4", 400)
    disk = Disk(test, "xfs", 320, below=below)
    brick = disk.brick(reserve="0")
    mount = test.mount("ours", brick, stack="ctime")
    answers = []
    with open(mount.dir + "/log", "wb", buffering=0) as log:
        writer = threading.Thread(target=lambda: answers.append(write_on(log)))
        test.equal(fill(mount.dir + "/big", 320 * MIB)[1], "ENOSPC", "a full disk says")
        with loop_mount.frozen(below.dir):         # it takes no data until it is thawed
            writer.start()
            time.sleep(1)
            began = time.monotonic()
            test.equal(error_of(os.stat, mount.dir + "/nothing"), "ENOENT", "a look-up meanwhile")
            took_s = time.monotonic() - began
            test.equal(answers, [], "who writes waits for the disk")
        writer.join()
    test.timed(took_s < 0.5, "others have their answers at once (%.1f s)" % took_s)
    test.equal(answers, ["ENOSPC"], "who writes is told")
    mount.umount()
    brick.stop()
    test.run(["umount", disk.dir, below.dir, below.home])


def write_on(out):
    """In small pieces, to the error's name."""
    while True:
        error = error_of(out.write, bytes(4096))
        if error:
            return error


def mapped(test):
    """The kernel writes a mapping's pages in requests of its own, and the room ends inside of one."""
    disk = Disk(test, "ext4", 64)
    disk.leave(8)
    brick = disk.brick(reserve="0")
    mount = test.mount("ours", brick, stack="ctime")
    data = os.urandom(disk.free() // MIB * MIB + MIB // 2)
    error = error_of(write_mapped, mount.dir + "/mapped", data)
    there = read(disk.brick_dir + "/mapped")
    test.check(error in ("ENOSPC", "EIO") or there == data,
               "%d bytes of a mapping are missing: %s" % (sum(a != b for a, b in zip(data, there)), error))
    os.unlink(mount.dir + "/mapped")
    finish(test, disk, brick, mount, {})


def write_mapped(path, data):
    with open(path, "w+b") as file:
        file.truncate(len(data))
        with mmap.mmap(file.fileno(), len(data)) as area:
            area[:] = data
            area.flush()
        os.fsync(file.fileno())


def no_inodes(test):
    disk = Disk(test, "ext4", 64, "-N", "2000")
    brick = disk.brick()
    mount = test.mount("ours", brick, stack="ctime")
    top, made, error = mount.dir, 0, None
    os.mkdir(top + "/d")
    write_synced(top + "/kept", b"kept")
    while not error and made < 4000:
        error = error_of(os.mknod, top + "/d/%d" % made)
        made += not error
    test.equal(error, "ENOSPC", "without inodes, after %d files" % made)
    disk.take_inodes("a")                   # a file may need two: then one was left
    test.equal(error_of(os.mkdir, top + "/e"), "ENOSPC", "a directory")
    test.equal(error_of(os.symlink, "x", top + "/s"), "ENOSPC", "a symlink")
    test.equal(sorted(os.listdir(top)), ["d", "kept"], "what failed left no name")
    test.equal(len(os.listdir(top + "/d")), made, "none of the files, neither")
    error_of(os.unlink, disk.brick_dir + "/.glusterfs/health_check")    # if there was a check yet
    disk.take_inodes("b")                   # also that of the next health check
    time.sleep(2.5)
    write_synced(top + "/kept", b"there are blocks")
    os.rename(top + "/d", top + "/renamed-while-there-was-no-inode")
    for name in os.listdir(top + "/renamed-while-there-was-no-inode")[:100]:
        os.unlink(top + "/renamed-while-there-was-no-inode/" + name)
    soon(test, "making a file", write_synced, top + "/after", b"after")
    test.equal(loud(brick) + loud(mount), [], "warnings")
    finish(test, disk, brick, mount, {"kept": b"there are blocks", "after": b"after"})


# ---------------------------------------------------------------- no writing

def read_only(test):
    disk = Disk(test, "ext4", 64)
    brick = disk.brick()
    mount = test.mount("ours", brick, stack="ctime")
    top = mount.dir
    write_synced(top + "/kept", b"kept")
    made, result = harness.wait_for(lambda: disk.options("ro").status == 0, BACK_LIMIT_S)
    test.require(made, "an idle brick has nothing open for writing: remount,ro says %s" % result)
    for act, args in ((write_synced, (top + "/kept", b"new")), (write_synced, (top + "/f", b"x")),
                      (os.mkdir, (top + "/d",)), (os.unlink, (top + "/kept",)),
                      (os.rename, (top + "/kept", top + "/moved")), (os.chmod, (top + "/kept", 0)),
                      (os.setxattr, (top + "/kept", "user.x", b"x"))):
        test.equal(error_of(act, *args), "EROFS", "%s on a read-only disk" % act.__name__)
    test.equal(read(top + "/kept"), b"kept", "it can be read")
    test.equal(os.listdir(top), ["kept"], "and listed")
    harness.wait_for(lambda: loud(brick), 10)
    time.sleep(1.5)                         # and another look
    disk.options("rw")
    soon(test, "writing", write_synced, top + "/after", b"after")
    os.unlink(top + "/kept")
    test.check(len(loud(brick)) == 1 and "is read-only" in loud(brick)[0], "the brick's warning")
    test.equal(loud(mount), [], "warnings of the mount")
    finish(test, disk, brick, mount, {"after": b"after"})


# ---------------------------------------------------------------- project quotas

def give_project(test, disk, number, top):
    """All but symlinks belong to it, and so does what is made there from now on."""
    test.run(["xfs_quota", "-x", "-D", "/dev/null", "-P", "/dev/null", "-c",
              "project -s -p %s %d" % (top, number), disk.dir])


def project_quotas(test):
    """The kernel gives nothing a name in a project that was made outside."""
    disk = Disk(test, "xfs", 320)
    brick = disk.brick()
    mount = test.mount("ours", brick, stack="ctime")
    top = mount.dir
    os.mkdir(top + "/home")
    give_project(test, disk, 42, disk.brick_dir + "/home")
    os.symlink("target", top + "/home/link")
    os.mkfifo(top + "/home/fifo", 0o640)
    write_synced(top + "/home/file", b"x")
    test.equal(os.readlink(top + "/home/link"), "target", "a symlink in a project")
    test.equal(os.lstat(top + "/home/fifo").st_mode & 0o777, 0o640, "a fifo's mode in a project")
    for name in ("link", "fifo"):
        os.unlink(top + "/home/" + name)

    os.makedirs(top + "/old/sub")
    write_synced(top + "/old/sub/inside", b"inside")
    for name in ("link", "later"):
        os.symlink("target", top + "/" + name)
    give_project(test, disk, 7, disk.brick_dir)
    os.rename(top + "/old", top + "/new")
    os.rename(top + "/new/sub", top + "/moved")
    os.unlink(top + "/link")
    brick.kill9()
    brick.restart()
    os.unlink(top + "/later")               # somebody might have it open, were it a file
    finish(test, disk, brick, mount, {"moved/inside": b"inside", "home/file": b"x"})


def make_unwritable(test, disk, mib):
    """All that is free on the disk are blocks that its device cannot write: holes in its image, on
    a file system that has no room to fill them."""
    hole = disk.dir + "/hole"
    with open(hole, "wb") as out:
        os.posix_fallocate(out.fileno(), 0, mib * MIB)
    disk.leave(0)
    os.sync()
    extents = re.findall(r"^ *\d+: +\d+\.\. *\d+: +(\d+)\.\. *\d+: +(\d+):",
                         test.run(["filefrag", "-b4096", "-v", hole]).text, re.MULTILINE)
    os.unlink(hole)
    test.run(["sync", "-f", disk.dir])
    for start, count in extents:
        test.run(["fallocate", "-p", "-o", str(int(start) * 4096), "-l", str(int(count) * 4096),
                  disk.image])
    fill(disk.home + "/others", 1 << 30)


def unwritable_blocks(test):
    # Zeroing the inode table later would punch a hole into the image, which makes room.
    # Blocks reserved for root would stay writable, and could hold the control's 4 MiB.
    disk = Disk(test, "ext4", 64, "-b", "4096", "-m", "0", "-E", "lazy_itable_init=0")
    brick = disk.brick()
    mount = test.mount("ours", brick, stack="ctime")
    top, kept, more = mount.dir, os.urandom(MIB), os.urandom(4 * MIB)
    write_synced(top + "/kept", kept)
    make_unwritable(test, disk, 16)

    local = error_of(write_synced, disk.dir + "/control", more)
    test.check(local in ("EIO", "ENOSPC"), "the disk itself says %s" % local)
    with open(top + "/kept", "ab", buffering=0) as out:
        out.write(more)
        test.equal(error_of(os.fsync, out.fileno()), local, "fsync says what the disk says")
    with open(top + "/kept", "rb", buffering=0) as source:  # the disk cannot read the rest
        test.equal(source.read(MIB), kept, "what was synced before is there")
    write_synced(top + "/empty", b"")
    os.unlink(top + "/empty")
    os.truncate(top + "/kept", MIB)
    os.unlink(disk.dir + "/control")
    os.unlink(disk.home + "/others")
    soon(test, "writing", write_synced, top + "/after", more)
    test.equal(loud(mount), [], "warnings of the mount")
    finish(test, disk, brick, mount, {"kept": kept, "after": more})


# ---------------------------------------------------------------- given up

def given_up(test):
    """The brick's own check finds its disk broken: it serves nobody until it was started again."""
    brick = test.brick("ours", options={"posix": {"health-check-interval": "1"}})
    mount = test.mount("ours", brick)
    check, answers = brick.dir + "/.glusterfs/health_check", []
    write_synced(mount.dir + "/kept", b"kept")
    with contextlib.suppress(FileNotFoundError):
        os.unlink(check)
    os.mkdir(check)                         # what it writes there cannot be read again
    test.require(harness.wait_for(lambda: told(mount, "is down"), 30)[0], "the mount hears of it")
    brick.has_logged("health check")
    test.equal(len(told(brick, "health check")), 1, "the brick says why")
    reader = threading.Thread(target=lambda: answers.append(read(mount.dir + "/kept")))
    reader.start()
    time.sleep(1)
    test.equal(answers, [], "what a brick without a disk answers")
    brick.kill9()
    os.rmdir(check)
    brick.restart()
    reader.join(harness.BIG_BRICK_LIMIT_S)
    test.equal(answers, [b"kept"], "who waited has his answer when the brick is back")


# ---------------------------------------------------------------- errors from nowhere

ERRORS = """volume V-errors
    type debug/error-gen
    option failure %s%%
    option error-no %s
    option random-failure %s
    option enable %s
    subvolumes V-posix
end-volume

"""
PLAUSIBLE = {"ENOENT", "EACCES", "ENOSPC", "EIO", "EROFS"}


class Faulty:
    """A brick whose disk fails as it is told."""

    def __init__(self, test):
        directory, port = test.fresh_dir("faulty"), test.fresh_port()
        self.plain = volfiles.server("brick", directory, port, {})
        self.brick = test.brick("ours", dir=directory, port=port,
                                volfile=self.text("writev", 0, "EIO", "off"))

    def text(self, *how):
        operations, percent, error, at_random = how
        head, tail = self.plain.split("volume V-access-control", 1)
        return (head + ERRORS % (percent, error, at_random, operations) +
                "volume V-access-control" +
                tail.replace("subvolumes V-posix", "subvolumes V-errors", 1))

    def fail(self, operations, percent=100, error="EIO", at_random="off"):
        harness.write_text(self.brick.home + "/server.vol",
                           self.text(operations, percent, error, at_random))
        self.brick.signal(signal.SIGHUP)


def errors_at_random(test):
    faulty = Faulty(test)
    mount = test.mount("ours", faulty.brick, stack="ctime")
    top = mount.dir
    write_synced(top + "/kept", b"kept")
    for operation, act, args in (("writev", write_synced, (top + "/f", b"x")),
                                 ("fsync", write_synced, (top + "/f", b"x")),
                                 ("readv", read, (top + "/kept",)),
                                 ("mkdir", os.mkdir, (top + "/d",)),
                                 ("rename", os.rename, (top + "/kept", top + "/moved"))):
        for error in ("EIO", "ENOSPC", "EROFS"):
            faulty.fail(operation, error=error)
            _, got = harness.wait_for(lambda: error_of(act, *args) == error, 10)
            test.check(got, "%s says %s" % (operation, error))
    faulty.fail("mknod,mkdir,symlink,link,unlink,rmdir,rename", 30, at_random="on")
    time.sleep(1)
    names, failed = storm(test, top)
    faulty.fail("writev", 0)
    soon(test, "writing", write_synced, top + "/kept", b"new")
    test.check(failed > 10, "%d operations failed" % failed)
    test.equal(sorted(os.listdir(top + "/storm")), sorted(names), "what succeeded is there")
    mount.umount()
    faulty.brick.stop()
    judge_tree(test, faulty.brick.dir)


def storm(test, top):
    """(the names that must be there, how often it was told that something failed)"""
    names, failed, top = set(), 0, top + "/storm"
    while error_of(os.mkdir, top):
        failed += 1
    for number in range(300):
        old = test.random.choice(sorted(names) or [""])
        new, how = "n%d" % number, test.random.randrange(3 if old else 1)
        act, args = [(os.mknod, [new]), (os.unlink, [old]), (os.rename, [old, new])][how]
        error = error_of(act, *(top + "/" + name for name in args))
        if error:
            failed += 1
            test.check(error in PLAUSIBLE, "%s says %s" % (act.__name__, error))
        else:
            names -= {old}
            names |= set() if act is os.unlink else {new}
            names |= {old} - {""} if act is os.mknod else set()
    return names, failed


def judge_tree(test, brick_dir):
    dump = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tools", "treedump.py")
    result = test.run([sys.executable, dump, "--quiet", "--tolerate", "gfid2path", brick_dir],
                      ok=None)
    test.equal(result.text, "", "the brick's tree")


def finish(test, disk, brick, mount, expected):
    """The same from the disk itself, without any cache; and no harm was done to the brick."""
    mount.umount()
    brick.stop()
    test.run(["umount", disk.dir])
    test.run(["mount", "-o", "loop", disk.image, disk.dir])
    for name, data in expected.items():
        test.equal(read(disk.brick_dir + "/" + name), data, "%s is on the disk" % name)
    judge_tree(test, disk.brick_dir)
    test.run(["umount", disk.dir, disk.home])


def story(test):
    with test.step("full, ext4", limit=120):
        full(test, "ext4", 128, "0")
    with test.step("full, xfs", limit=120):
        full(test, "xfs", 320, "0")
    with test.step("down to the reserve", limit=120):
        full(test, "ext4", 128, "10")
    with test.step("times wait for room", limit=120):
        times_wait_for_room(test)
    with test.step("full and slow", limit=120):
        full_and_slow(test)
    with test.step("full below a mapping", limit=120):
        mapped(test)
    with test.step("no inodes", limit=120):
        no_inodes(test)
    with test.step("read-only", limit=120):
        read_only(test)
    with test.step("project quotas", limit=120):
        project_quotas(test)
    with test.step("blocks that cannot be written", limit=120):
        unwritable_blocks(test)
    with test.step("a disk that was given up", limit=120):
        given_up(test)
    with test.step("errors at random", limit=120):
        errors_at_random(test)


harness.main(story, __doc__)
