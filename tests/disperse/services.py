#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Caches, O_DIRECT, quota, bitrot repair, snapshots and health on a dispersed volume."""
import errno
import json
import mmap
import os
import re
import sys

import support
from support import LIMIT_S, MIB

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("quota", "bitrot")]
import cluster  # isort: skip
import harness
import healing
import power
import quotas
import rot

CACHES = ("io-cache", "quick-read", "read-ahead", "stat-prefetch", "nl-cache", "open-behind")


def caches_follow_another_mount(volume):
    test, path = volume.test, "/cached"
    volume.command("set", *(word for cache in CACHES for word in ("performance." + cache, "on")))
    roots = [volume.dir, volume.mount("ours")]
    for size in 100, 100, 300_001, 300_001, 5:
        data = test.random.randbytes(size)
        healing.write(roots[0] + path, data)
        volume.await_true(lambda data=data: healing.read(roots[1] + path) == data,
                          f"the other mount reads {size} new bytes")
        test.check(healing.read(roots[0] + path) == data, "and so does the writer")
        roots.reverse()
    os.unlink(roots[0] + path)
    volume.await_true(lambda: not os.path.exists(roots[1] + path), "the name goes")
    volume.mounts.pop().umount()


def the_kernel_keeps_paths(volume):
    def count_of_requests():
        volume.command("profile", "info", "clear")
        for _ in range(100):
            os.stat(mount.dir + "/deep/er")
        text = volume.pool[0].gluster("volume", "profile", volume.name, "info", "cumulative")
        return sum(map(int, re.findall(r"(\d+) +(?:LOOKUP|STAT)$", text, re.MULTILINE)))

    mount = volume.pool.mount(volume.name)
    os.makedirs(volume.dir + "/deep/er")
    volume.command("profile", "start")
    volume.await_true(lambda: 0 < count_of_requests() < 100, "most lookups stay in the kernel")
    volume.command("profile", "stop")
    mount.umount()


def direct_io_needs_alignment(volume):
    fd = os.open(volume.dir + "/direct", os.O_RDWR | os.O_CREAT | os.O_DIRECT)
    with mmap.mmap(-1, 512) as sector:
        volume.test.equal([harness.errno_of(call, fd, [sector], offset) or 0
                           for offset in (512, 100) for call in (os.pwritev, os.preadv)],
                          [0, 0, errno.EINVAL, errno.EINVAL], "O_DIRECT at offsets 512 and 100")
    os.close(fd)


def quota_counts_whole_files(volume):
    test, root = volume.test, volume.dir + "/limited"

    def usage():
        row = json.loads(volume.command("quota", "list", "/limited", "--json"))["limits"][0]
        return None if row["provisional"] else (row["used"], row["files"] + row["directories"])

    def check_usage(what):
        harness.comes_true(lambda: usage() == quotas.du(root))
        test.equal(usage(), quotas.du(root), what)

    os.mkdir(root)
    quotas.write(root + "/earlier", 70_001)
    volume.command("quota", "enable")
    volume.command("quota", "limit-usage", "/limited", "8MB")
    for size in 1, 513, 2049:
        quotas.write(f"{root}/{size}", size)
    os.truncate(root + "/earlier", 69_000)
    check_usage("usage is that of du")
    gaps = 0
    for _ in range(10):
        test.check(quotas.refuses(quotas.write, root + "/large", 9 * MIB), "a write past it fails")
        gaps += b"\0" in read_uncached(root + "/large")
        test.check(7 * MIB < quotas.du(root)[0] <= 9 * MIB, f"near the limit: {quotas.du(root)}")
        os.unlink(root + "/large")
    test.check(gaps <= 3, f"delayed writes get the last space in order: {gaps} of 10 left a gap")
    test.check(quotas.refuses(quotas.write, root + "/large", 9 * MIB, os.O_SYNC), "so does O_SYNC")
    test.check(7 * MIB < quotas.du(root)[0] <= 8 * MIB, f"at the limit: {quotas.du(root)}")
    healing.write(root + "/large", b"an overwrite needs no space", 2040)
    volume.await_healed()
    volume.command("heal", "disable")
    with volume.without([0]):
        os.unlink(root + "/large")
    test.check(not quotas.refuses(quotas.write, root + "/again", 4 * MIB),
               "a stale brick does not hold on to the space")
    volume.command("heal", "enable")
    volume.await_healed()
    check_usage("usage after the heal")
    volume.command("quota", "disable")


def read_uncached(path):
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return file.read()


def rot_is_rebuilt_from_fragments(volume):
    """Three bricks are damaged, but no block on more than two."""
    test, path = volume.test, volume.dir + "/rotting"
    data = test.random.randbytes(2 * volume.data * rot.BLOCK + 777)

    def status():
        return volume.command("bitrot", "scrub", "status")

    for words in ["enable"], ["signing-time", "1"], ["scrub-throttle", "aggressive"]:
        volume.command("bitrot", *words)
    rot.write(path, data)
    volume.await_healed()
    volume.await_true(lambda: not re.search("Signing:|Note:", status()), "all is signed")
    fragments = [healing.read(brick.dir + "/rotting") for brick in volume.bricks]
    for index, block in (0, 0), (1, 0), (2, 1), (3, 2), (0, 2):
        rot.flip(volume.bricks[index].dir + "/rotting", block * rot.BLOCK + 7)
    test.check(read_uncached(path) == data, "reads avoid the bad blocks")
    volume.await_true(lambda: "(Idle)" in status(), "no scrub runs")
    volume.command("bitrot", "scrub", "ondemand")
    volume.await_true(lambda: [healing.read(brick.dir + "/rotting")
                               for brick in volume.bricks] == fragments, "all five are repaired")
    for brick in volume.bricks[:3]:
        rot.flip(brick.dir + "/rotting", 7)
    test.equal(harness.errno_of(read_uncached, path), errno.EIO, "a block that is bad on three")
    os.unlink(path)
    volume.command("bitrot", "disable")


def health_speaks_of_fragments(volume):
    def report():
        return json.loads(volume.pool[0].try_gluster("health", "--json").text)

    volume.await_healed()
    volume.await_true(lambda: report()["volumes"][0]["redundancy"] == 2, "two bricks may fail")
    volume.test.equal(report()["volumes"][0]["layout"], "disperse 6 redundancy 2", "the layout")
    volume.test.check("REPLICAS" not in json.dumps(report()), "two bricks may share a server")
    with volume.without([0]):
        volume.await_true(lambda: report()["volumes"][0]["redundancy"] < 2, "one is down")
        text = volume.pool[0].try_gluster("health").text
        volume.test.check("replica" not in text.lower(), "no word of replicas in: " + text)


def fragments_are_not_restored_as_files(volume):
    healing.write(volume.dir + "/deleted", b"x" * 5000)
    with volume.without([0]):
        os.unlink(volume.dir + "/deleted")
    volume.await_healed()
    volume.refuses("heal quarantine restore /deleted", "Each entry is one fragment")
    volume.test.check(not os.path.exists(volume.dir + "/deleted"), "no file has appeared")


def snapshots_have_unsynced_writes(volume):
    """The file has an undo log when the snapshot is taken."""
    test, here, path = volume.test, volume.pool[0], volume.dir + "/open"
    rot.write(path, test.random.randbytes(50_000))
    volume.command("set", "performance.write-behind", "off", "disperse.eager-lock-timeout", "60")
    with open(path, "r+b", buffering=0) as file:
        file.write(b"overwritten")
        os.pwrite(file.fileno(), b"appended", 50_000)
        expected = support.tree(volume.dir)
        here.gluster("snapshot", "create", "s", "v", "no-timestamp")
        file.write(b"too late")
        os.fsync(file.fileno())
    os.unlink(volume.dir + "/direct")
    here.gluster("snapshot", "activate", "s")
    mount = volume.pool.mount("/snaps/s/v", args=support.UNCACHED)
    volume.check_tree(mount.dir, expected, "the mounted snapshot")
    test.equal(harness.errno_of(healing.write, mount.dir + "/open", b""), errno.EROFS, "a change")
    mount.umount()
    here.gluster("snapshot", "clone", "clone", "s")
    here.gluster("volume", "start", "clone")
    mount = volume.pool.mount("clone", args=support.UNCACHED)
    volume.check_tree(mount.dir, expected, "a clone")
    mount.umount()
    volume.mounts.pop().umount()
    volume.command("stop")
    here.gluster("snapshot", "restore", "s")
    volume.command("start")
    volume.check_rebuilt(volume.mount("ours"), expected, [0, 1])


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        disks = [power.Disk(server, 1024) for server in pool.servers]
        volume = support.Dispersed(pool, "v", 4, 2, bricks=[disks[index % 3].brick(f"v{index}")
                                                            for index in range(6)])
    for case in (caches_follow_another_mount, the_kernel_keeps_paths, direct_io_needs_alignment,
                 quota_counts_whole_files, rot_is_rebuilt_from_fragments,
                 health_speaks_of_fragments, fragments_are_not_restored_as_files,
                 snapshots_have_unsynced_writes):
        with test.step(case.__name__.replace("_", " "), LIMIT_S):
            case(volume)


if __name__ == "__main__":
    harness.main(run, __doc__)
