#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A new file's attributes and a log's sync travel with the write, and no promise gets weaker."""
import errno
import itertools
import os
import pathlib
import random
import re
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
                for name in ("lib", "gfapi")]
import cluster
import glfs
import harness
import healing
import placing
import selection
import trees
import volumes

FILES, KIB = 100, 1024
USER = ["setpriv", "--reuid=1500", "--regid=1500", "--clear-groups"]
COPIES = ["mkdir t; tar -xf $0/tree.tar -C t", "cp -a $0/tree t"]


class Replicas(healing.Replicas):
    def mount(self, kind):
        """With the usual timeouts: without them, the kernel's requests end every stream."""
        self.mounts.append(self.pool.mount(self.name, kind, args=["--acl"]))
        self.await_clients()
        return self.mounts[-1].dir


def counter(volume, key):
    return sum(map(int, re.findall(rf"^{key}=(\d+)$", volume.mounts[0].statedump(), re.M)))


def sources(test):
    home = test.fresh_dir("sources")
    trees.fill_with_sources(home + "/tree", random.Random(1), FILES)
    test.run(["sh", "-ec", """find tree -type f | xargs chmod 640
              find tree | xargs touch -d 2020-02-02; chown -R 1500:1500 tree
              tar -cf tree.tar -C tree .; chmod 755 . .."""], cwd=home)
    return home


def contents(top):
    return {path.relative_to(top): (stat.st_mode, stat.st_uid, stat.st_gid, stat.st_mtime,
                                    path.read_bytes())
            for path in pathlib.Path(top).rglob("*.c") for stat in [path.stat()]}


def home_of_user(volume, name):
    os.mkdir(path := f"{volume.dir}/{name}")
    os.chown(path, 1500, 1500)
    return path


def attributes_travel_with_the_data(test, pool):
    volume = Replicas(pool, "copies", "replica 3", {"features.trash": "on"})
    volume.command("quota", "enable")
    volume.command("quota", "limit-usage", "/", "1GB")
    home, other = sources(test), volume.mount("ours")
    for number, (user, command) in enumerate((user, command) for user in ([], USER)
                                             for command in COPIES):
        before = counter(volume, "riders_delivered")
        test.run([*user, "sh", "-ec", command, home], cwd=home_of_user(volume, number))
        test.check(contents(f"{other}/{number}/t") == contents(home + "/tree"),
                   f"another mount sees the result of {command}")
        test.check(counter(volume, "riders_delivered") > before,
                   f"writes have carried attributes: {user} {command}")
    volume.check_healed()
    volume.stop()


def closed_files_survive_the_client(test, pool):
    volume, home = Replicas(pool, "killed", "replica 3"), sources(test)
    test.run(["sh", "-ec", COPIES[1], home], cwd=volume.dir)
    volume.mounts.pop().kill9()
    test.check(contents(volume.mount("ours") + "/t") == contents(home + "/tree"), "all is there")
    volume.stop()


def a_renamed_file_is_whole_before_its_close(test, pool):
    volume = Replicas(pool, "published", "replica 3")
    other = volume.mount("ours")
    for number in range(20):
        fd = os.open(volume.dir + "/new", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
        os.write(fd, b"text %d" % number)
        os.utime(fd, (number, number))
        os.rename(volume.dir + "/new", volume.dir + "/current")
        test.equal((healing.read(other + "/current"), os.stat(other + "/current").st_mtime),
                   (b"text %d" % number, number), "what another mount reads")
        os.close(fd)
    test.check(counter(volume, "writes_held") > 0, "first writes were held")
    volume.stop()


def a_damaged_file_is_not_published(test, pool):
    volume = Replicas(pool, "saved", "replica 3")
    home, pieces = volume.dir + "/home", [b"h" * 8 * KIB, b"b" * 100 * KIB]
    os.mkdir(home)
    volume.command("quota", "enable")
    volume.command("quota", "limit-usage", "/home", "2MB")
    healing.write(home + "/old", b"old")
    test.await_true(lambda: harness.errno_of(healing.write, home + "/others", bytes(4096 * KIB)),
                    "the limit applies")
    healing.write(home + "/others", bytes(1990 * KIB))
    results = set()
    for publish, flags, has_failed in itertools.product(
            (os.rename, os.link), (os.O_EXCL, os.O_TRUNC), (False, True)):
        fd = os.open(home + "/new", os.O_CREAT | os.O_WRONLY | flags)
        if not any(harness.errno_of(os.write, fd, piece) for piece in pieces):
            if has_failed:      # before the call, which then finds nothing held
                harness.errno_of(os.fchmod, fd, 0o600)
            results.add(harness.errno_of(publish, home + "/new", home + "/target"))
        test.equal(harness.errno_of(os.rename, home + "/old", home + "/old2")
                   or harness.errno_of(os.rename, home + "/old2", home + "/old"), 0,
                   "other files are renamed")
        harness.errno_of(os.close, fd)
        os.unlink(home + "/new")
        test.check(not os.path.exists(home + "/target"), "nothing is published")
    test.equal(results, {errno.EDQUOT}, "the results of rename and link after held writes")
    volume.stop()


def fill_up(test, where):
    """Each program either fails, or its file is whole."""
    home = test.fresh_dir("source")
    data = random.Random(2).randbytes(100 * KIB)
    healing.write(home + "/file", data)
    test.run(["tar", "-cf", "file.tar", "file"], cwd=home)
    healing.write(home + "/text", data.hex()[:len(data)].encode())
    for kind, (source, command) in enumerate((
            ("file", "cp -a $0/file file"), ("file", "tar -xf $0/file.tar"),
            ("text", 'printf %s "$(cat $0/text)" > file'),
            ("text", 'set -C; printf %s "$(cat $0/text)" > file'))):
        for number in range(FILES):
            os.makedirs(f"{where}/{kind}/{number}")
        for number in range(FILES):
            folder = f"{where}/{kind}/{number}"
            result = test.run(["bash", "-ec", command, home], cwd=folder, ok=None)
            if result.status != 0:
                break
            test.require(healing.read(folder + "/file") == healing.read(f"{home}/{source}"),
                         f"file {number} of {command} is whole")
        test.check(re.search("No space left|quota exceeded|Wrote only", result.text),
                   f"{command} reports the error after {number} files: {result.text}")
        test.run(["rm", "-r", f"{where}/{kind}"])
        test.await_true(lambda: harness.errno_of(healing.write, where + "/probe", data * 4) == 0,
                        "the space returns")


def a_quota_fails_the_program(test, pool):
    volume = Replicas(pool, "limited", "replica 3")
    os.mkdir(volume.dir + "/home")
    volume.command("quota", "enable")
    volume.command("quota", "limit-usage", "/home", "2MB")
    fill_up(test, volume.dir + "/home")
    volume.stop()


def a_full_disk_fails_the_program(test, pool):
    disk = placing.Disk(pool[0], 320, "xfs")
    volume = Replicas(pool, "full", "distribute 1",
                      bricks=[cluster.Brick(pool[0], disk.dir + "/brick")])
    with open(disk.dir + "/filler", "wb") as filler:
        free = os.statvfs(volume.dir)
        os.posix_fallocate(filler.fileno(), 0, free.f_bavail * free.f_frsize - 2000 * KIB)
    fill_up(test, volume.dir)
    volume.stop()


def a_sync_travels_with_its_write(test, pool):
    volume = Replicas(pool, "log", "replica 3")
    volume.command("profile", "start")
    with open(volume.dir + "/log", "wb", 0) as log:
        for _ in range(50):
            log.write(b"record\n")
            os.fdatasync(log.fileno())
    test.check(counter(volume, "riders_delivered") > 0, "writes have carried syncs")
    syncs = re.findall(r" (\d+) +FSYNC$", volume.command("profile", "info", "cumulative"), re.M)
    test.check(len(syncs) == 3 and min(map(int, syncs)) >= 50, f"each brick has synced: {syncs}")
    volume.check_healed()
    volume.stop()


def libgfapi_creates_a_file(test, pool):
    volume = Replicas(pool, "library", "replica 3")
    api = glfs.Api(volumes.library("ours"))
    fs = api.connect("library", pool[0].address)
    for number in range(10):
        fd = api.creat(fs, f"/{number}", os.O_WRONLY | os.O_EXCL, 0o600)
        api.put(fd, b"text")
        api.fchmod(fd, 0o644)
        api.close(fd)
        path = pathlib.Path(volume.dir, str(number))
        test.equal((path.read_text(), path.stat().st_mode & 0o777), ("text", 0o644), "on a mount")
    api.fini(fs)
    volume.check_healed()
    volume.stop()


def main(test):
    pool = cluster.Cluster(test, 1)
    for case in (attributes_travel_with_the_data, closed_files_survive_the_client,
                 a_renamed_file_is_whole_before_its_close, a_damaged_file_is_not_published,
                 a_quota_fails_the_program, a_full_disk_fails_the_program,
                 a_sync_travels_with_its_write, libgfapi_creates_a_file):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), 600):
                case(test, pool)


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument)
