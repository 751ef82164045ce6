#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Limits hold through FUSE, libgfapi and NFS, usage is what du says, and replicas stay equal."""
import concurrent.futures
import errno
import mmap
import os
import signal
import subprocess

import quotas
from quotas import KIB, MIB, du, refuses, write

import access
import cluster
import harness

NEW = os.O_RDWR | os.O_CREAT
OPTIONS = {"nfs.disable": "off", "nfs.register-with-portmap": "off", "nfs.nlm": "off",
           "cluster.self-heal-daemon": "off"}


def fill(way, file):
    """Writes until something fails. Returns the errno, and the bytes that were synced."""
    offset = synced = 0
    try:
        while offset < 30 * MIB:
            way.pwrite(file, b"q" * 64 * KIB, offset)
            offset += 64 * KIB
            if offset % (2 * MIB) == 0:
                way.fsync(file)
                synced = offset
    except OSError as error:
        return error.errno, synced
    finally:
        harness.errno_of(way.fsync, file)
        harness.errno_of(way.close, file)
    return 0, synced


def every_frontend_stops_at_the_limit(test, volume):
    directory = volume.limited("/full", "12MB")
    ways = {"fuse": access.Fuse(volume.root), "nfs": access.Nfs(volume.name, "s1"),
            "gfapi": access.Gfapi(volume.name, test.fresh_dir("gfapi") + "/log", "s1")}
    harness.comes_true(lambda: harness.errno_of(ways["nfs"].list, "full") == 0)
    for name, way in ways.items():
        error, synced = fill(way, way.open("full/" + name, NEW))
        test.equal(error, errno.EDQUOT, name + " is refused")
        volume.check_usage("/full")
        test.check(11 * MIB <= volume.usage("/full")[0] <= 13 * MIB, name + " fills the limit")
        with open(f"{directory}/{name}", "rb") as file:
            test.check(file.read(synced) == b"q" * synced and synced, "synced data is there")
        way.unlink("full/" + name)
    files = [way.open("full/all-" + name, NEW) for name, way in ways.items()]
    with concurrent.futures.ThreadPoolExecutor(len(ways)) as threads:
        results = list(threads.map(fill, ways.values(), files))
    test.equal([error for error, _ in results], [errno.EDQUOT] * 3, "all at once are refused")
    volume.check_usage("/full")
    test.check(11 * MIB <= volume.usage("/full")[0] <= 13 * MIB, "together they fill the limit")
    ways["gfapi"].api.fini(ways["gfapi"].fs)


def a_full_directory_stays_usable(test, volume):
    directory = volume.limited("/exact", "1MB")
    write(directory + "/a", MIB)
    test.check(refuses(write, directory + "/a", 1, os.O_APPEND), "one more byte is refused")
    test.check(refuses(write, directory + "/b", 0), "a new file is refused")
    test.equal(harness.errno_of(write, directory + "/a", MIB, 0), 0, "overwriting works")
    os.rename(directory + "/a", directory + "/renamed")
    figures = os.statvfs(directory)
    test.equal((figures.f_blocks * figures.f_frsize, figures.f_bavail), (MIB, 0), "df")
    os.truncate(directory + "/renamed", 512 * KIB)
    write(directory + "/b", 512 * KIB)
    volume.quota("limit-usage", "/exact", "1KB")
    os.unlink(directory + "/b")
    volume.quota("remove", "/exact")
    write(directory + "/b", 2 * MIB)


def what_needs_no_space_fits(test, volume):
    directory = volume.limited("/thin", "1MB", objects=3)
    write(directory + "/image", 512 * KIB)
    os.truncate(directory + "/image", 100 * MIB)
    write(directory + "/rest", 256 * KIB)
    volume.quota("limit-usage", "/thin", volume.usage("/thin")[0])
    test.equal(harness.errno_of(write, directory + "/image", 512 * KIB, 0), 0,
               "overwriting in a sparse file")
    test.check(refuses(write, directory + "/image", 516 * KIB, 0), "but not its first hole")
    write(volume.root + "/new", 256 * KIB)
    test.equal(harness.errno_of(os.rename, volume.root + "/new", directory + "/rest"), 0,
               "replacing a file from outside")
    copies = volume.limited("/copies", "600KB")
    test.run(["cp", directory + "/image", copies + "/fits"])
    result = test.run(["cp", directory + "/image", copies + "/more"], ok=None)
    test.check("Disk quota exceeded" in result.text, "a copy is charged for its data")
    volume.check_usage("/thin", "/copies")


def a_killed_client_has_paid(test, volume):
    volume.limited("/killed", "100MB")
    mount = volume.pool.mount(volume.name)
    image = os.open(mount.dir + "/killed/image", NEW | os.O_DIRECT)
    os.ftruncate(image, 50 * MIB)
    for offset in range(4 * MIB, 14 * MIB, 256 * KIB):
        os.pwrite(image, mmap.mmap(-1, 256 * KIB), offset)
    os.pwrite(image, mmap.mmap(-1, 256 * KIB), 20 * MIB)
    mount.expected = {-signal.SIGKILL}
    mount.signal(signal.SIGKILL)
    mount.await_end()
    harness.errno_of(os.close, image)
    test.run(["umount", "--lazy", mount.dir])
    test.check(10 * MIB + 256 * KIB <= volume.usage("/killed")[0] <= 13 * MIB,
               f"for every write, and little more: {volume.usage('/killed')}")
    os.truncate(volume.root + "/killed/image", 0)
    test.equal(volume.usage("/killed")[0], 0, "until the file is emptied")


def old_clients_stay_within_the_limit(test, volume, is_partial):
    """Four writers at once. Where a brick sees only part of the usage, they get no space."""
    write(volume.limited("/old", "4MB") + "/image", MIB)
    os.truncate(volume.root + "/old/image", 50 * MIB)
    write(volume.root + "/outside", 5 * MIB)
    mount = volume.pool.mount(volume.name, kind="genuine")
    directory = mount.dir + "/old"
    before = du(directory)[0]

    def write_at(path, offset):
        fd = os.open(path, NEW | os.O_SYNC)
        try:
            for done in range(0, 6 * MIB, 128 * KIB):
                os.pwrite(fd, b"q" * 128 * KIB, offset + done)
        finally:
            os.close(fd)

    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        results = threads.map(lambda args: refuses(write_at, *args), [
            (directory + "/image", 8 * MIB), *((f"{directory}/{name}", 0) for name in "abc")])
    test.equal(list(results), [True] * 4, "each is refused")
    test.check(refuses(os.link, mount.dir + "/outside", directory + "/in"), "a link must fit")
    # This client now and then reports success for a rename that its brick has refused.
    refuses(os.rename, mount.dir + "/outside", directory + "/in")
    test.check(os.path.exists(volume.root + "/outside"), "a rename must fit")
    used = du(directory)[0]
    if is_partial:
        test.equal(used, before, "nothing is added")
        test.check("QUOTA_OLD_CLIENT" in volume.pool[0].try_gluster("health", "--json").text,
                   "health says why")
    else:
        test.check(3 * MIB <= used <= 5 * MIB, f"they fill the limit: {used}")
    for path in ["/outside", *("/old/" + name for name in os.listdir(directory))]:
        os.unlink(mount.dir + path)
    mount.umount()


def blocks_past_the_end_are_no_gift(test, volume):
    directory = volume.limited("/gift", "1MB")
    for name, extend in (("cut", lambda fd: os.ftruncate(fd, 3 * MIB)),
                         ("gap", lambda fd: os.pwrite(fd, b"q", 3 * MIB))):
        write(f"{directory}/{name}", KIB)
        for path in (f"{brick.dir}/gift/{name}" for brick in volume.bricks):
            if os.path.exists(path) and os.path.getsize(path):      # as XFS does by itself
                test.run(["fallocate", "--keep-size", "-l", "3M", path])
        fd = os.open(f"{directory}/{name}", os.O_WRONLY | os.O_SYNC)
        extend(fd)
        os.close(fd)
        test.check(volume.usage("/gift")[0] < 100 * KIB, f"{name}: {volume.usage('/gift')}")
    test.check(refuses(write, directory + "/cut", 3 * MIB, 0), "filling them needs space")
    volume.check_usage("/gift")


def limits_nest(test, volume):
    outer = volume.limited("/outer", "3MB")
    inner = volume.limited("/outer/deep/inner", "2MB", objects=5)
    test.check(refuses(write, inner + "/a", 3 * MIB), "the inner limit holds")
    test.check(refuses(write, outer + "/b", 2 * MIB), "the outer one counts the inner")
    os.unlink(outer + "/b")
    os.unlink(inner + "/a")
    os.mkdir(inner + "/d")
    os.symlink("target", inner + "/s")
    os.mkfifo(inner + "/p")
    write(inner + "/f", 1)
    test.check(refuses(os.mkdir, inner + "/d/more"), "the limit on objects holds")
    test.equal(harness.errno_of(os.link, inner + "/f", inner + "/g"), 0, "a link is no new object")
    volume.check_usage("/outer", "/outer/deep/inner")


def names_carry_the_charge(test, volume):
    left, right = volume.limited("/left", "4MB"), volume.limited("/right", "1MB")
    write(left + "/big", 2 * MIB)
    write(left + "/small", 300 * KIB)
    test.check(refuses(os.rename, left + "/big", right + "/big"), "a rename must fit")
    test.check(refuses(os.link, left + "/big", right + "/big"), "a link must fit")
    os.link(left + "/small", right + "/small")
    test.check(refuses(write, left + "/small", MIB, os.O_APPEND), "both limits bind a linked file")
    volume.check_usage("/left", "/right")
    os.unlink(right + "/small")
    os.mkdir(left + "/tree")
    os.rename(left + "/big", left + "/tree/big")
    os.rename(left + "/tree", right + "/tree")
    test.check(refuses(write, right + "/more", 1), "a directory moves in, and counts at once")
    volume.check_usage("/left", "/right")
    os.rename(right, left + "/moved")
    test.equal(volume.json("list", "/left/moved")["limits"][0]["hardLimit"], MIB,
               "a limit follows its directory")
    volume.check_usage("/left", "/left/moved")


def users_cannot_get_around(test, volume):
    directory = volume.limited("/user", "2MB")
    os.chmod(directory, 0o777)
    with open(directory + "/hidden", "wb", buffering=0) as hidden:
        hidden.write(b"q" * MIB)
        os.unlink(directory + "/hidden")
        hidden.write(b"q" * MIB)
        os.fsync(hidden.fileno())
        test.check(refuses(write, directory + "/more", MIB), "an open, deleted file still counts")
    test.await_true(lambda: not refuses(write, directory + "/more", 2 * MIB), "until it is closed")
    os.truncate(directory + "/more", 0)
    for option in ([], ["--keep-size"]):
        result = test.run(["fallocate", *option, "-l", "3M", directory + "/more"], ok=None)
        test.check(result.status != 0, f"fallocate {option} is refused")
    os.chmod(directory + "/more", 0o1000)
    test.check(refuses(write, directory + "/more", 3 * MIB), "a linkto file's mode hides nothing")
    os.unlink(directory + "/more")
    write(directory + "/0", 0)
    names = [f"{directory}/{'n' * 200}{number}" for number in range(40)]
    for name in names:      # more than ext4 has space to record
        os.link(directory + "/0", name)
    for name in [directory + "/0", *names[:-1]]:
        os.unlink(name)
    test.check(refuses(write, names[-1], 3 * MIB), "many links hide nothing")
    volume.check_usage("/user")
    os.unlink(names[-1])
    with open(directory + "/sparse", "wb", buffering=0) as sparse:
        sparse.truncate(1 << 30)
        error = next(filter(None, (harness.errno_of(os.pwrite, sparse.fileno(), b"q", at * 8 * KIB)
                                   for at in range(2000))), 0)
        test.equal(error, errno.EDQUOT, "single bytes in a sparse file count as blocks")
        os.unlink(directory + "/sparse")
        harness.errno_of(sparse.close)
    for name in ("trusted.glusterfs.quota.limit-set", "trusted.glusterfs.shard.file-size"):
        result = subprocess.run(["setfattr", "-n", name, "-v", "0", directory], user=1000,
                                capture_output=True, check=False)
        test.check(result.returncode != 0, "a user cannot set " + name)


CASES = (every_frontend_stops_at_the_limit, a_full_directory_stays_usable,
         what_needs_no_space_fits, a_killed_client_has_paid, limits_nest,
         blocks_past_the_end_are_no_gift,
         names_carry_the_charge, users_cannot_get_around)
VOLUMES = (("2 x replica 3 arbiter 1", quotas.SHARDED), ("distribute 2", {}), ("replica 3", {}),
           ("distribute 1", quotas.SHARDED), ("distribute 1", {}))


def main(test):
    pool = cluster.Cluster(test, 1)
    for number, (volume_type, options) in enumerate(VOLUMES[:test.number(2, len(VOLUMES))]):
        own = {key: value for key, value in OPTIONS.items()
               if "replica" in volume_type or "heal" not in key}
        volume = quotas.Volume(pool, f"v{number}", volume_type, {**own, **options})
        volume.limited("/", "1GB")
        for case in CASES:
            with test.step(f"{volume_type}: {case.__name__.replace('_', ' ')}", limit=180):
                case(test, volume)
        with test.step(volume_type + ": totals", limit=180):
            volume.check_usage("/")
            test.check(du(volume.root)[0] > 0, "the volume has data")
            volume.check_no_drift()
            if "replica" in volume_type:
                harness.comes_true(lambda volume=volume: not volume.blames())
                test.equal(volume.blames(), [], "nothing is left to heal")
        with test.step(volume_type + ": clients of GlusterFS", limit=180):
            old_clients_stay_within_the_limit(test, volume, bool(options) or "2" in volume_type)
        os.chdir("/")
        volume.mount.umount()
        volume.gluster("stop")


if __name__ == "__main__":
    harness.main(main, __doc__)
