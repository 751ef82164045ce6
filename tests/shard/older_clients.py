#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients of GlusterFS do not repeat a write whose data another client has
removed as unfinished. So an extension over what may be their data is refused. Nor do they finish
an interrupted truncate, so their own extensions are refused until somebody has."""
import concurrent.futures
import errno
import glob
import os
import pathlib
import signal
import struct
import sys
import time
import uuid

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "bitrot", "distribute")]
import clinic as clinics
import harness
import healing
import rot
import tasks

BLOCK, PAGE = 4 << 20, 4096
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB",
           "performance.write-behind": "off"}
SIZE_XATTR, TIME_XATTR = "trusted.glusterfs.shard.file-size", "trusted.mortar.older-writer"


def error_of(change, *args):
    try:
        change(*args)
    except OSError as error:
        return error.errno
    return 0


def extension_error(path):
    return error_of(rot.write, path, b"far", 3 * BLOCK)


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


def has_stopped(mount):
    """SIGSTOP reaches the threads one by one."""
    return all("\nState:\tT" in path.read_text()
               for path in pathlib.Path(f"/proc/{mount.process.pid}/task").glob("*/status"))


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
        has_sent = harness.comes_true(lambda: has_request(bricks[1]))
        older.signal(signal.SIGSTOP)
        has_sent = has_sent and harness.comes_true(lambda: has_stopped(older))
        os.kill(pid, signal.SIGCONT)
        has_landed = harness.comes_true(lambda: os.path.getsize(block) == 3 * PAGE)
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


def dispersed_bricks_know_glusterfs_writers(test, clinic):
    bricks = clinic.create("v", "disperse 3", SHARDED).bricks
    leave_unfinished(clinic, bricks, "genuine")
    check_refused_until_a_truncate(test, clinic)


def a_brick_that_glusterfs_has_served_assumes_glusterfs_writers(test, clinic):
    bricks = clinic.create("v", "distribute 1", SHARDED).bricks
    leave_unfinished(clinic, bricks, "ours")
    for seal in pathlib.Path(bricks[0].dir, ".glusterfs/unlink").iterdir():
        seal.unlink()  # as its start does
    check_refused_until_a_truncate(test, clinic)


def glusterfs_writers_are_forgotten_after_a_day(test, clinic):
    bricks = clinic.create("v", "distribute 1", SHARDED).bricks
    leave_unfinished(clinic, bricks, "genuine")
    os.setxattr(bricks[0].dir + "/.glusterfs/mortar", TIME_XATTR,
                int(time.time() - 26 * 3600).to_bytes(8, "big"), os.XATTR_REPLACE)
    clinic.here.gluster("volume", "start", "v")
    mount = clinic.pool.mount("v")
    check_extension_gives_zeros(test, mount)
    clinic.delete("v", mount)


def set_size_words(bricks, is_truncating):
    """With the flag: as after a crash of a client that has stored the size and cut nothing yet."""
    for base in (brick.dir + "/file" for brick in bricks):
        sectors = struct.unpack(">4Q", os.getxattr(base, SIZE_XATTR))[2]
        os.setxattr(base, SIZE_XATTR, struct.pack(">4Q", 6, is_truncating, sectors, 2 * BLOCK))


def write_and_sync(fd, offset):
    os.pwrite(fd, b"again", offset)
    os.fsync(fd)


def check_contents(test, clinic, expected):
    mount = clinic.pool.mount("v")
    test.equal(pathlib.Path(mount.dir, "file").read_bytes()[:100], expected, "the file")
    mount.umount()


def check_interrupted_truncate(test, clinic, volume_type, mount_older):
    bricks = clinic.create("v", volume_type, SHARDED).bricks
    ours = clinic.pool.mount("v")
    rot.write(ours.dir + "/file", b"kept".ljust(2 * BLOCK, b"o"), 0)
    ours.umount()
    set_size_words(bricks, is_truncating=False)
    older = mount_older("v")
    fd = os.open(older.dir + "/file", os.O_RDWR)
    os.pwrite(fd, b"kept", 0)
    os.fsync(fd)
    set_size_words(bricks, is_truncating=True)
    test.equal([error_of(write_and_sync, fd, offset) for offset in (BLOCK + PAGE,) * 2 + (PAGE,)],
               [errno.EBUSY] * 3, "writes to a file that was open before")
    error_of(os.close, fd)
    older.umount()
    check_contents(test, clinic, b"keptoo")

    older = mount_older("v")
    path = older.dir + "/file"
    os.truncate(path, 4)
    test.equal([extension_error(path), error_of(os.truncate, path, BLOCK + 1),
                error_of(rot.write, path, b"near", PAGE)], [errno.EBUSY] * 3, "extensions")
    older.umount()
    check_contents(test, clinic, b"kept")
    logs = pathlib.Path(bricks[0].server.logs, "bricks")
    test.await_true(lambda: any(b"truncate -s +0 FILE" in log.read_bytes()
                                for log in logs.iterdir()), "the log has the remedy")

    ours, older = clinic.pool.mount("v"), mount_older("v")
    test.run(["truncate", "-s", "+0", ours.dir + "/file"])
    check_extension_gives_zeros(test, older)
    test.await_true(lambda: not any(map(healing.unfinished, bricks)), "heal ends")
    clinic.delete("v", older, ours)


def glusterfs_cannot_extend_a_file_before_its_truncate_is_finished(test, clinic):
    for volume_type in "distribute 1", "replica 3":
        check_interrupted_truncate(test, clinic, volume_type,
                                   lambda volume: clinic.pool.mount(volume, "genuine"))


def two_truncates_leave_no_negative_size(test, clinic):
    """GlusterFS subtracts the size that it has cached. The first truncate is made on the brick,
    which would refuse it while the file is open."""
    bricks = clinic.create("v", "distribute 1", SHARDED).bricks
    older = clinic.pool.mount("v", "genuine")
    with open(older.dir + "/file", "wb", buffering=0) as file:
        file.write(b"o" * PAGE)
        os.setxattr(bricks[0].dir + "/file", SIZE_XATTR, bytes(32))
        file.truncate(0)
    test.equal(os.getxattr(bricks[0].dir + "/file", SIZE_XATTR)[:8], bytes(8), "the stored size")
    check_contents(test, clinic, b"")
    clinic.delete("v", older)


def no_task_starts_while_glusterfs_uses_a_sharded_volume(test, clinic):
    volume = clinic.create("v", "distribute 2", SHARDED)
    older, before = clinic.pool.mount("v", "genuine"), clinic.here.gluster("volume", "info", "v")
    removal = tasks.Task(clinic.pool, volume, volume.bricks[:1])
    for words in (["volume", "rebalance", "v", "start"], [*removal.words, "start"],
                  ["volume", "rebalance", "v", "start", "force"],
                  ["volume", "rebalance", "v", "fix-layout", "start"]):
        result = clinic.here.try_gluster(*words)
        test.check(result.status != 0 and "runs GlusterFS" in result.text, result.text)
    test.equal(clinic.here.gluster("volume", "info", "v"), before, "the volume")
    older.umount()
    test.await_true(lambda: clinic.here.try_gluster(*removal.words, "start").status == 0,
                    "it starts without that client")
    removal.wait().commit()
    clinic.delete("v")


def glusterfs_finds_blocks_after_a_rebalance_that_it_has_missed(test, clinic):
    """It never looks /.shard up again, so it keeps the layout that it has read."""
    volume = clinic.create("v", "distribute 2", SHARDED)
    older, ours = clinic.pool.mount("v", "genuine"), clinic.pool.mount("v")
    names = [f"/file{number}" for number in range(60)]
    for name in [*names, "/first"]:
        rot.write(ours.dir + name, b"a", BLOCK)
    tasks.add_bricks(clinic.pool, volume, 1)
    test.await_true(lambda: b"client-2" in tasks.active_volfile(older), "it has the new brick")
    tasks.read(older.dir + "/first")
    with tasks.disconnected(clinic.pool, volume, older):
        tasks.Task(clinic.pool, volume).start().wait()
    test.equal({tasks.read(older.dir + name)[BLOCK:] for name in names}, {b"a"}, "what it reads")
    for name in names:
        rot.write(older.dir + name, b"b", BLOCK)
    extended = [name for name in names
                if not error_of(rot.write, older.dir + name, b"b", 2 * BLOCK)]
    test.check(0 < len(extended) < len(names), "only blocks on the wrong brick are refused")
    fresh = clinic.pool.mount("v")
    test.equal([tasks.read(fresh.dir + name)[BLOCK::BLOCK] for name in names],
               [b"bb" if name in extended else b"b" for name in names], "what it has written")
    older.umount()
    older = clinic.pool.mount("v", "genuine")
    test.equal({error_of(rot.write, older.dir + name, b"c", 3 * BLOCK) for name in names}, {0},
               "results after a new mount")
    clinic.delete("v", older, ours, fresh)


def story(test):
    clinic = clinics.Clinic(test)
    clinic.run_cases([
        a_stalled_write_of_glusterfs_is_kept,
        one_brick_that_knows_is_enough, dispersed_bricks_know_glusterfs_writers,
        a_brick_that_glusterfs_has_served_assumes_glusterfs_writers,
        glusterfs_writers_are_forgotten_after_a_day,
        glusterfs_cannot_extend_a_file_before_its_truncate_is_finished,
        two_truncates_leave_no_negative_size, no_task_starts_while_glusterfs_uses_a_sharded_volume,
        glusterfs_finds_blocks_after_a_rebalance_that_it_has_missed])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
