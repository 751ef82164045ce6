#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients of GlusterFS and of release 0.2 do not repeat a write whose data another client has
removed as unfinished. So an extension over what may be their data is refused."""
import concurrent.futures
import errno
import glob
import os
import pathlib
import signal
import sys
import time
import uuid

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "health", "safety", "bitrot")]
import clinic as clinics
import harness
import rolling_upgrade
import rot

BLOCK, PAGE = 4 << 20, 4096
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB",
           "performance.write-behind": "off"}
SIZE_XATTR, TIME_XATTR = "trusted.glusterfs.shard.file-size", "trusted.mortar.older-writer"


def extension_error(path):
    try:
        rot.write(path, b"far", 3 * BLOCK)
    except OSError as error:
        return error.errno
    return 0


def mount_release(clinic, volume):
    with rolling_upgrade.programs_from(clinic.release):
        return clinic.pool.mount(volume)


def file_across_bricks(mount, bricks):
    """Returns the name of a file with its size on the first brick, and its block on the second."""
    while True:
        name = uuid.uuid4().hex
        rot.write(f"{mount.dir}/{name}", b"a" * PAGE, BLOCK)
        for base in glob.glob(f"{bricks[0].dir}/{name}"):
            gfid = uuid.UUID(bytes=os.getxattr(base, "trusted.gfid"))
            if os.path.exists(block := f"{bricks[1].dir}/.shard/{gfid}.1"):
                return name, block


def has_request(brick):
    """Whether a stopped brick has a write's worth of bytes to read."""
    pid = brick.server.pids(brick.dir)[0]
    sockets = brick.server.run(["ss", "-tnpH"]).text.splitlines()
    return any(f"pid={pid}," in line and int(line.split()[1]) >= PAGE for line in sockets)


def check_stalled_write(test, clinic, mount_older):
    bricks = clinic.create("v", "distribute 2", SHARDED).bricks
    older, ours = mount_older("v"), clinic.pool.mount("v")
    name, block = file_across_bricks(ours, bricks)
    fd = os.open(f"{older.dir}/{name}", os.O_RDWR)
    os.pwrite(fd, b"a" * PAGE, BLOCK + PAGE)
    os.fsync(fd)
    pid = bricks[1].server.pids(bricks[1].dir)[0]
    os.kill(pid, signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        written = pool.submit(os.pwrite, fd, b"A" * PAGE, BLOCK + 2 * PAGE)
        has_sent = clinics.await_true(lambda: has_request(bricks[1]))
        older.signal(signal.SIGSTOP)
        os.kill(pid, signal.SIGCONT)
        has_landed = clinics.await_true(lambda: os.path.getsize(block) == 3 * PAGE)
        error = extension_error(f"{ours.dir}/{name}")
        older.signal(signal.SIGCONT)
    test.require(has_sent and has_landed, "the older client stalls between the data and the size")
    test.equal(written.result(), PAGE, "its write")
    os.fsync(fd)
    os.close(fd)
    test.equal(error, errno.EBUSY, "the extension meanwhile")
    test.equal(extension_error(f"{ours.dir}/{name}"), 0, "the extension afterwards")
    test.equal(pathlib.Path(ours.dir, name).read_bytes()[BLOCK + 2 * PAGE:][:PAGE + 1],
               b"A" * PAGE + b"\0", "the older client's data")
    clinic.delete("v", older, ours)


def a_stalled_write_of_glusterfs_is_kept(test, clinic):
    check_stalled_write(test, clinic, lambda volume: clinic.pool.mount(volume, "genuine"))


def a_stalled_write_of_an_earlier_release_is_kept(test, clinic):
    if clinic.release:
        check_stalled_write(test, clinic, lambda volume: mount_release(clinic, volume))


def leave_unfinished(clinic, bricks, kind, offset=2 * BLOCK):
    """As after a power cut that has taken the size back. The volume ends stopped."""
    mount = clinic.pool.mount("v", kind)
    rot.write(mount.dir + "/file", b"kept", 0)
    rot.write(mount.dir + "/file", b"unfinished", offset)
    mount.umount()
    clinic.here.gluster("volume", "stop", "v")
    for base in (brick.dir + "/file" for brick in bricks):
        os.setxattr(base, SIZE_XATTR, (4).to_bytes(8, "big") + os.getxattr(base, SIZE_XATTR)[8:])


def check_extension_gives_zeros(test, mount):
    test.equal(extension_error(mount.dir + "/file"), 0, "the extension")
    test.check(pathlib.Path(mount.dir, "file").read_bytes()
               == b"kept".ljust(3 * BLOCK, b"\0") + b"far", "the skipped range has zeros")


def check_refused_until_a_truncate(test, clinic):
    clinic.here.gluster("volume", "start", "v")
    mount = clinic.pool.mount("v")
    test.equal(extension_error(mount.dir + "/file"), errno.EBUSY, "the extension")
    test.equal(os.path.getsize(mount.dir + "/file"), 4, "the size")
    test.check(mount.has_logged("truncate -s +0 FILE"), "the log has the remedy")
    test.run(["truncate", "-s", "+0", mount.dir + "/file"])
    check_extension_gives_zeros(test, mount)
    clinic.delete("v", mount)


def one_brick_that_knows_is_enough(test, clinic):
    bricks = clinic.create("v", "replica 3", SHARDED).bricks
    leave_unfinished(clinic, bricks, "genuine")
    for brick in bricks[:2]:
        os.removexattr(brick.dir + "/.glusterfs/mortar", TIME_XATTR)
    check_refused_until_a_truncate(test, clinic)


def dispersed_bricks_know_older_writers(test, clinic):
    bricks = clinic.create("v", "disperse 3", SHARDED).bricks
    leave_unfinished(clinic, bricks, "genuine")
    check_refused_until_a_truncate(test, clinic)


def a_brick_that_glusterfs_has_served_assumes_older_writers(test, clinic):
    bricks = clinic.create("v", "distribute 1", SHARDED).bricks
    leave_unfinished(clinic, bricks, "ours")
    for seal in pathlib.Path(bricks[0].dir, ".glusterfs/unlink").iterdir():
        seal.unlink()  # as its start does
    check_refused_until_a_truncate(test, clinic)


def older_writers_are_forgotten_after_a_day(test, clinic):
    bricks = clinic.create("v", "distribute 1", SHARDED).bricks
    leave_unfinished(clinic, bricks, "genuine")
    os.setxattr(bricks[0].dir + "/.glusterfs/mortar", TIME_XATTR,
                int(time.time() - 26 * 3600).to_bytes(8, "big"), os.XATTR_REPLACE)
    clinic.here.gluster("volume", "start", "v")
    mount = clinic.pool.mount("v")
    check_extension_gives_zeros(test, mount)
    clinic.delete("v", mount)


def a_truncate_of_an_earlier_release_hides_no_unfinished_write(test, clinic):
    if not clinic.release:
        return
    leave_unfinished(clinic, clinic.create("v", "distribute 1", SHARDED).bricks, "ours", 20 * BLOCK)
    clinic.here.gluster("volume", "start", "v")
    older = mount_release(clinic, "v")
    os.truncate(older.dir + "/file", 2)
    ours = clinic.pool.mount("v")
    os.truncate(ours.dir + "/file", 21 * BLOCK)
    with open(ours.dir + "/file", "rb") as file:
        test.equal(os.pread(file.fileno(), 10, 20 * BLOCK), bytes(10), "the skipped range")
    clinic.delete("v", older, ours)


def story(test):
    clinic = clinics.Clinic(test)
    clinic.release = rolling_upgrade.build_release(test)
    if not clinic.release:
        test.skip("the cases with an earlier release need the git history")
    clinic.run_cases([
        a_stalled_write_of_glusterfs_is_kept, a_stalled_write_of_an_earlier_release_is_kept,
        one_brick_that_knows_is_enough, dispersed_bricks_know_older_writers,
        a_brick_that_glusterfs_has_served_assumes_older_writers,
        older_writers_are_forgotten_after_a_day,
        a_truncate_of_an_earlier_release_hides_no_unfinished_write])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
