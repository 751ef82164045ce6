#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks on file systems that are frozen, have 4 KiB sectors, or behave like ZFS."""
import concurrent.futures
import errno
import mmap
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import loop_mount

MIB = 1 << 20
LIMIT_S = 60


def new_disk(test, kind, sector=512):
    image, folder = test.fresh_dir("disk") + "/image", test.fresh_dir("disk.dir")
    test.run(["truncate", "-s", "320M", image])
    device = test.run(["losetup", "--sector-size", str(sector), "--find", "--show",
                       image]).text.strip()
    try:
        test.run(["mkfs." + kind, "-q", device])
        test.run(["mount", device, folder])
    finally:
        test.run(["losetup", "--detach", device])       # takes effect at unmount
    return folder


def frozen_brick_serves_readers(test, kind, env):
    disk = new_disk(test, kind)
    brick = test.brick("ours", dir=disk, env=env, options={
        "posix": {"health-check-interval": "1", "health-check-timeout": "2"},
        "server": {"event-threads": "1"}})
    writer, reader = (test.mount("ours", brick, env=env) for _ in range(2))
    harness.write_text(writer.dir + "/old", "contents")
    modes = {"buffered": 0, "append": os.O_APPEND, "direct": os.O_DIRECT, "sync": os.O_SYNC}
    fds = [os.open(f"{writer.dir}/{name}", os.O_CREAT | os.O_WRONLY | flags)
           for name, flags in modes.items()]
    large = os.open(writer.dir + "/large", os.O_CREAT | os.O_WRONLY)
    for _ in range(5):
        os.write(large, bytes(MIB))
    page = mmap.mmap(-1, 4096)
    with concurrent.futures.ThreadPoolExecutor(len(fds) + 1) as threads, loop_mount.frozen(disk):
        writes = [threads.submit(os.write, fd, page) for fd in fds]
        threads.submit(os.close, large)
        log = pathlib.Path(brick.log)
        test.await_true(lambda: "is frozen" in log.read_text(),
                        "the health check recognises the freeze", LIMIT_S)
        for mount in reader, writer:
            read = threads.submit(pathlib.Path(mount.dir, "old").read_text)
            test.equal(read.result(LIMIT_S), "contents", "a read during the freeze")
        test.check(not any(write.done() for write in writes), "the writes wait")
    test.equal([write.result() for write in writes], [4096] * len(fds), "the writes succeed")
    for fd in fds:
        os.close(fd)
    test.stop_all()


def direct_io_of_512_bytes_works(test, mount):
    path = pathlib.Path(mount.dir, "f")
    expected = bytearray(test.random.randbytes(2 * MIB))
    path.write_bytes(expected)
    memory = memoryview(mmap.mmap(-1, 2 * MIB))
    fd = os.open(path, os.O_RDWR | os.O_DIRECT)
    for _ in range(test.number(60, 3000)):
        size = test.random.choice([512, 1536, 4096, MIB])
        offset = test.random.randrange(0, MIB, test.random.choice([512, 4096]))
        part = memory[test.random.choice([0, 512]):][:size]
        test.check(os.preadv(fd, [part], offset) == size
                   and bytes(part) == expected[offset:offset + size], f"read {size} at {offset}")
        part[:] = expected[offset:offset + size] = test.random.randbytes(size)
        test.equal(os.pwrite(fd, part, offset), size, f"write {size} at {offset}")
    test.equal(harness.errno_of(os.pwrite, fd, memory[:100], 0), errno.EINVAL, "100 bytes")
    os.close(fd)
    test.run(["dd", "if=/dev/zero", f"of={path}", "bs=512", "count=3", "oflag=direct,append",
              "conv=notrunc"])
    test.check(path.read_bytes() == expected + bytes(1536), "the file's contents")


def zfs_needs_no_tmpfile_or_rename_flags(test, pool):
    os.environ["LD_PRELOAD"] = test.tool("like-zfs.so")
    os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    server = pool[0]
    server.glusterd.env = dict(os.environ)
    del os.environ["LD_PRELOAD"]
    server.kill()
    server.start()
    brick = new_brick(test, pool, new_disk(test, "xfs"))
    pool.create("zfs", bricks=[brick])
    mount = pool.mount("zfs")
    os.mkdir(mount.dir + "/project")
    test.run(["xfs_io", "-c", "chproj 7", "-c", "chattr +P", brick.dir + "/project"])
    for name in "/f", "/project/f":
        harness.write_text(mount.dir + name, "contents")
        test.equal(pathlib.Path(brick.dir + name).read_text(), "contents", name)
        test.equal(os.stat(brick.dir + name).st_nlink, 2, "its name and its gfid link")
    server.gluster("volume", "log", "zfs", "rotate")
    test.equal(len(list(pathlib.Path(server.logs).glob("bricks/*.log.*"))), 1, "rotated logs")


def new_brick(test, pool, disk):
    brick, = pool.new_bricks(1)
    test.run(["mount", "--mkdir", "--bind", disk, brick.dir])
    return brick


def story(test):
    for kind, env in ("xfs", {}), ("ext4", {}), ("xfs", {"MORTAR_ENV": "plain"}):
        with test.step(f"frozen {kind} {env}", limit=5 * LIMIT_S):
            frozen_brick_serves_readers(test, kind, env)
    pool = cluster.Cluster(test, servers=1)
    pool.create("sectors", bricks=[new_brick(test, pool, new_disk(test, "xfs", 4096))])
    for host in pool.client, pool[0]:
        with test.step(f"4 KiB sectors, mounted on {host.name}", limit=10 * LIMIT_S):
            mount = pool.mount("sectors", on=host)
            direct_io_of_512_bytes_works(test, mount)
            mount.umount()
    with test.step("like ZFS", limit=5 * LIMIT_S):
        zfs_needs_no_tmpfile_or_rename_flags(test, pool)


harness.main(story, __doc__)
