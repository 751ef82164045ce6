#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Each kind of compound request and batches of writes are used by a real mount on real bricks."""
import concurrent.futures
import ctypes
import glob
import mmap
import os
import pathlib
import random
import re
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import placing

MIB = 1 << 20
IMAGES = {"features.shard": "on", "features.shard-block-size": "4MB",
          "performance.strict-o-direct": "on"}


def counter(text, key):
    return sum(map(int, re.findall(rf"^{re.escape(key)}=(\d+)$", text, re.M)))


def brick_counter(test, volume, key):
    server = volume.bricks[0].server
    pattern = server.run_dir + "/gluster/*.dump.*[0-9]"
    for path in glob.glob(pattern):
        os.unlink(path)
    server.gluster("volume", "statedump", volume.name)
    path, = test.await_true(lambda: glob.glob(pattern), "a statedump")
    return counter(pathlib.Path(path).read_text(errors="replace"), key)


def compounds(test, volume, kind):
    return brick_counter(test, volume, "compounds." + kind)


def carried_checksums(test, volume, prefix, files):
    """None if a sync on the host or a pause may have come between a create and its write."""
    rings = counter(volume.mounts[0].statedump(), "sync_rings")
    before, longest_s = brick_counter(test, volume, "carried_write_steps"), 0
    for number in range(files):
        began = time.monotonic()
        harness.write_text(f"{volume.dir}/{prefix}{number}", "new")
        longest_s = max(longest_s, time.monotonic() - began)
    volume.await_healed()
    count = brick_counter(test, volume, "carried_write_steps") - before
    is_disturbed = longest_s > 0.5 or rings != counter(volume.mounts[0].statedump(), "sync_rings")
    return None if count < files and is_disturbed else count


def small_files_take_their_locks_along(test, pool):
    volume = healing.Replicas(pool, "files", "replica 3")
    paths = [f"{volume.dir}/f{number}" for number in range(10)]
    for kind, change in (("CREATE", lambda path: harness.write_text(path, "new")),
                         ("SETATTR", lambda path: os.chmod(path, 0o600)),
                         ("WRITE", lambda path: healing.write(path, b"old", 0))):
        for path in paths:
            change(path)
        volume.await_healed()
        test.check(compounds(test, volume, kind) >= len(paths), f"each {kind} carries its lock")
    test.check(compounds(test, volume, "XATTROP") >= len(paths), "marks go with their unlocks")
    counts = (carried_checksums(test, volume, f"round{number}-", 10) for number in range(20))
    test.equal(next((count for count in counts if count is not None), None), 10,
               "first writes that store their checksums on their own worker")
    volume.stop()


def a_new_block_is_created_locked(test, pool):
    volume = healing.Replicas(pool, "thin", "replica 3", IMAGES)
    with open(volume.dir + "/image", "wb", 0) as image:
        image.truncate(400 * MIB)
        for block in range(1, 21):
            os.pwrite(image.fileno(), b"first", block * 4 * MIB)
    test.equal(compounds(test, volume, "MKNOD"), 20, "blocks that were created with their lock")
    test.check(brick_counter(test, volume, "carried_marks") >= 20, "their own worker marks them")
    handles = {os.getxattr(block, "trusted.gfid")[:2]
               for block in glob.glob(volume.bricks[0].dir + "/.shard/*")}
    test.check(0 < len(handles) <= 2, "their handles share a directory")
    volume.stop()


def overwrite(test, volume, depth, ok=(0,)):
    """Each block is written once and verified."""
    return test.run(["fio", "--name=guest", f"--filename={volume.dir}/image", "--size=6m",
                     "--rw=randwrite", "--bsrange=1k-16k", f"--iodepth={depth}", "--direct=1",
                     "--ioengine=libaio", "--verify=crc32c", "--verify_state_save=0",
                     "--fallocate=truncate", "--end_fsync=1"], ok=ok, limit=300)


def small_writes_share_requests(test, pool):
    for name, layout in ("images", "replica 3"), ("arbiter", "replica 3 arbiter 1"):
        volume = healing.Replicas(pool, name, layout, IMAGES)
        overwrite(test, volume, 1)
        test.equal(counter(volume.mounts[0].statedump(), "batches"), 0, "lone writes go alone")
        overwrite(test, volume, 32)
        dump = volume.mounts[0].statedump()
        test.check(counter(dump, "batched-writes") >= 2 * counter(dump, "batches") > 0, "batches")
        test.check(brick_counter(test, volume, "shared_write_stats") > 0, "writes share a stat")
        test.equal(counter(dump, "blames"), 0, "bricks that have missed a write")
        volume.check_healed()
        volume.stop()


def a_full_brick_fails_only_its_share(test, pool):
    disk = placing.Disk(pool[2], 16)
    bricks = [*pool.new_bricks(2), cluster.Brick(pool[2], disk.dir + "/brick")]
    volume = healing.Replicas(pool, "full", "replica 3", IMAGES, bricks=bricks)
    with open(disk.dir + "/filler", "wb") as filler:
        free = os.statvfs(disk.dir)
        os.posix_fallocate(filler.fileno(), 0, free.f_bavail * free.f_frsize - 3 * MIB)
    overwrite(test, volume, 32)
    dump = volume.mounts[0].statedump()
    test.check(counter(dump, "batches") > 0 and counter(dump, "blames") > 0, "it is blamed")
    os.unlink(disk.dir + "/filler")
    volume.command("heal")
    volume.check_healed()


def extending_direct_writes_go_in_runs(test, pool):
    """One brick becomes full in the middle of a call."""
    disk = placing.Disk(pool[2], 16)
    bricks = [*pool.new_bricks(2), cluster.Brick(pool[2], disk.dir + "/brick")]
    volume = healing.Replicas(pool, "film", "replica 3", bricks=bricks)
    with open(disk.dir + "/filler", "wb") as filler:
        free = os.statvfs(disk.dir)
        os.posix_fallocate(filler.fileno(), 0, free.f_bavail * free.f_frsize - 5 * MIB)
    film = random.Random(1).randbytes(8 * MIB)
    with mmap.mmap(-1, len(film)) as aligned:
        aligned[:] = film
        for _ in range(4):
            fd = os.open(volume.dir + "/film", os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_DIRECT)
            test.equal(os.write(fd, aligned), len(film), "bytes written")
            os.close(fd)
    # Only a write that arrives while the disk is busy can join.
    test.timed(brick_counter(test, volume, "joined_writes") > 0, "writes have joined a run")
    os.unlink(disk.dir + "/filler")
    volume.command("heal")
    volume.check_healed()
    for brick in bricks:
        test.check(pathlib.Path(brick.dir, "film").read_bytes() == film, f"the copy in {brick.dir}")
    volume.stop()


def aligned_read(fd, size, offset):
    with mmap.mmap(-1, size) as memory:
        return memory[:os.preadv(fd, [memory], offset)]


def long_direct_reads_are_parallel_and_current(test, pool):
    """Another mount rewrites the file before each call."""
    volume = healing.Replicas(pool, "edit", "replica 3")
    other, source = pool.mount("edit"), random.Random(1)
    healing.write(other.dir + "/film", b"")
    fd, position = os.open(volume.dir + "/film", os.O_RDWR | os.O_DIRECT), 0
    with mmap.mmap(-1, 21 * MIB) as memory, open(fd, "r+b", 0) as file:
        for skew, size in [(0, MIB), (0, 3 * MIB), (512, 2 * MIB + 4096), (0, 19 * MIB),
                           (0, 8 * MIB)]:
            film = source.randbytes(28 * MIB + 1000)
            healing.write(other.dir + "/film", film, 0)
            with memoryview(memory)[skew:skew + size] as buffer:
                count = file.readinto(buffer)
                test.check(buffer[:count] == film[position:position + size], f"a read of {size}")
            position += count
            test.check(aligned_read(fd, size, 4096) == film[4096:4096 + size], f"a pread of {size}")
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            frames = threads.map(lambda at: aligned_read(fd, 4 * MIB, at),
                                 range(0, len(film), 4 * MIB))
            test.check(b"".join(frames) == film, "what four threads read at once")
    test.equal(position, len(film), "the last read ends with the file")
    test.check(counter(volume.mounts[0].statedump(), "pieces_read_ahead") > 0, "pieces read ahead")
    other.umount()
    volume.stop()


def a_read_that_ends_at_a_bad_address_leaves_no_old_data(test, pool):
    volume = healing.Replicas(pool, "fault", "replica 3")
    other, libc = pool.mount("fault"), ctypes.CDLL(None)
    healing.write(other.dir + "/film", bytes(4 * MIB))
    fd, writer = (os.open(one.dir + "/film", os.O_RDWR | os.O_DIRECT) for one in (volume, other))
    with mmap.mmap(-1, 4 * MIB) as memory:
        start = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        test.equal(libc.mprotect(ctypes.c_void_p(start + MIB), 3 * MIB, 0), 0, "mprotect")
        for number in range(1, 9):
            count = libc.pread(fd, ctypes.c_void_p(start), 4 * MIB, 0)
            test.equal(count, MIB, "the read ends at the bad address")
            os.pwrite(writer, bytes([number]) * 4096, MIB)
            with mmap.mmap(-1, MIB) as rest:
                os.preadv(fd, [rest], MIB)
                test.equal(rest[0], number, "the next read shows the other mount's write")
    os.close(fd)
    os.close(writer)
    other.umount()
    volume.stop()


def main(test):
    pool = cluster.Cluster(test)
    for case in (small_files_take_their_locks_along, a_new_block_is_created_locked,
                 small_writes_share_requests, extending_direct_writes_go_in_runs,
                 long_direct_reads_are_parallel_and_current,
                 a_read_that_ends_at_a_bad_address_leaves_no_old_data,
                 a_full_brick_fails_only_its_share):
        with test.step(case.__name__.replace("_", " "), 600):
            case(test, pool)


if __name__ == "__main__":
    harness.main(main, __doc__)
