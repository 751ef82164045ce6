# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of quota share: a volume with quota, a mount, and `du` as the judge."""
import errno
import json
import os
import stat
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", name) for name in ("lib", "gfapi", "chaos")]
import cluster
import harness

KIB, MIB = 1 << 10, 1 << 20
LIMIT_S = 60
EXTENT_MAP_BYTES = 4 * KIB      # of a small file with more extents than its inode holds
PATHINFO = "trusted.glusterfs.pathinfo"
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
ANY_DISK = {"cluster.min-free-disk": "1MB", "cluster.min-free-inodes": "0"}


def du(root):
    """(bytes, objects) below a directory. A file with several names counts once."""
    files, directories = {}, 0
    for folder, subfolders, names in os.walk(root):
        directories += 1
        for name in names + subfolders:
            status = os.lstat(os.path.join(folder, name))
            if not stat.S_ISDIR(status.st_mode):
                files[status.st_ino] = status.st_blocks * 512
    return sum(files.values()), len(files) + directories


def write(path, size, flags=os.O_TRUNC):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o666)
    try:
        while size > 0:
            size -= os.write(fd, b"q" * min(size, 128 * KIB))
    finally:
        os.close(fd)


def refuses(function, *args):
    return harness.errno_of(function, *args) == errno.EDQUOT


class Volume:
    def __init__(self, pool, name, volume_type, options=None, enable=True):
        self.pool, self.test, self.name = pool, pool.test, name
        self.bricks = pool.create(name, volume_type, {**ANY_DISK, **(options or {})}).bricks
        self.mount = pool.mount(name, kind=pool.kind)
        self.root = self.mount.dir
        if enable:
            self.quota("enable")

    def gluster(self, verb, *words):
        return self.pool[0].gluster("volume", verb, self.name, *words)

    def quota(self, *words):
        return self.gluster("quota", *map(str, words))

    def json(self, *words):
        return json.loads(self.quota(*words, "--json"))

    def limited(self, path, size=None, objects=None):
        """Makes the directory if it is missing. Returns its path on the mount."""
        os.makedirs(self.root + path, exist_ok=True)
        if size:
            self.quota("limit-usage", path, size)
        if objects:
            self.quota("limit-objects", path, objects)
        return self.root + path

    def usage(self, path):
        """(bytes, objects) of a directory with a limit on bytes; None while it is provisional."""
        row = self.json("list", path)["limits"][0]
        return None if row["provisional"] else (row["used"], row["files"] + row["directories"])

    def spread(self, path):
        """By how many bytes the replicas of the sparse files below a directory differ. A file
        system counts the blocks that map a file's extents, and lays out each replica by itself."""
        total = 0
        for folder, _, names in os.walk(self.root + path):
            for name in names:
                size = os.lstat(f"{folder}/{name}").st_size
                copies = [f"{brick.dir}{folder[len(self.root):]}/{name}" for brick in self.bricks]
                found = [min(status.st_blocks * 512, size)
                         for status in map(os.lstat, filter(os.path.lexists, copies))
                         if status.st_size == size]
                total += min(max(found, default=0) - min(found, default=0), EXTENT_MAP_BYTES)
        return total

    def check_usage(self, *paths):
        """Sharded files report their blocks a moment late, and the mount caches attributes. A
        sparse file can gain a block when the brick writes it back, so the first match counts."""
        def matches(path):
            usage, seen = self.usage(path), du(self.root + path)
            return usage == seen or (usage and usage[1] == seen[1] and
                                     abs(usage[0] - seen[0]) <= self.spread(path))

        for path in paths:
            self.test.check(harness.comes_true(lambda path=path: matches(path)),
                            f"usage of {path} is du's: {self.usage(path)}, {du(self.root + path)}")

    def check_no_drift(self):
        """No brick's running total differs from its recount."""
        harness.comes_true(
            lambda: not any(row["provisional"] for row in self.json("list")["limits"]))
        drift = [row for row in self.json("verify")["verified"]
                 if row["bytesCorrected"] or row["objectsCorrected"]]
        self.test.equal(drift, [], "corrections by a recount")

    def await_bricks(self, bricks):
        """Until the mount is connected to them."""
        def is_connected():
            if harness.errno_of(os.getxattr, self.root, PATHINFO):
                return False
            return all(brick.dir in os.getxattr(self.root, PATHINFO).decode() for brick in bricks)

        self.test.await_true(is_connected, "the mount reaches the bricks")

    def restart(self, bricks):
        """Kills them, and glusterd starts them again."""
        old = {pid for brick in bricks for pid in brick.server.pids(brick.dir)}
        cluster.kill(old)
        harness.comes_true(lambda: all(set(brick.server.pids(brick.dir)) - old for brick in bricks))
        self.await_bricks(self.bricks)

    def is_healed(self):
        return self.gluster("heal", "info").count("Number of entries: 0\n") == len(self.bricks)

    def blames(self):
        """The files on the bricks that say that another replica has missed a change."""
        found = []
        for brick in self.bricks:
            index = brick.dir + "/.glusterfs/indices/xattrop"
            found += [name for name in os.listdir(index) if not name.startswith("xattrop-")]
        return found
