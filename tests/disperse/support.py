# SPDX-License-Identifier: LGPL-2.1-or-later
"""Dispersed volumes in tests: outages, and what a mount and the bricks must show."""
import contextlib
import hashlib
import os
import stat
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

LIMIT_S, MIB = 240, 1 << 20
UNCACHED = ["--acl", "--attribute-timeout=0", "--entry-timeout=0"]


def tree(root):
    """What an application sees."""
    found = {}
    for path in healing.paths_in(root):
        status = os.lstat(path)
        facts = [status.st_mode, status.st_uid, status.st_gid, healing.xattrs_of(path, ("user.",))]
        if stat.S_ISLNK(status.st_mode):
            facts.append(os.readlink(path))
        if stat.S_ISREG(status.st_mode):
            facts += [status.st_nlink, status.st_size, hashlib.sha1(healing.read(path)).hexdigest()]
        found[path[len(root):]] = facts
    return found


def marks(brick):
    """A missing mark means zeros, and GlusterFS's heal leaves such marks out."""
    keys = "trusted.ec.version", "trusted.ec.size"
    return {path[len(brick.dir):]:
            {key: value for key, value in healing.xattrs_of(path, keys).items() if any(value)}
            for path in healing.paths_in(brick.dir) if not os.path.islink(path)}


def undo_logs(brick):
    folder = brick.dir + "/.glusterfs/undo"
    return [name for name in os.listdir(folder) if len(name) == 36]


def small_brick(server, name, size):
    """On a file system of its own."""
    disk = f"{server.dir}/disk-{name}"
    os.mkdir(disk)
    server.test.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "disk", disk])
    return cluster.Brick(server, disk + "/brick")


@contextlib.contextmanager
def filled(bricks):
    """By another user of the file systems, who takes every block."""
    paths = [os.path.dirname(brick.dir) + "/filler" for brick in bricks]
    for path in paths:
        with open(path, "wb", buffering=0) as file:
            for size in MIB, 4096, 4096, 4096:      # a sync can free blocks
                while not harness.errno_of(file.write, bytes(size)):
                    pass
                os.fsync(file.fileno())
    yield
    for path in paths:
        os.unlink(path)


class Dispersed(healing.Replicas):
    """A started and mounted volume with one set."""

    def __init__(self, pool, name, data, redundancy, options=None, client="ours", bricks=None):
        super().__init__(pool, name, f"disperse {data + redundancy} redundancy {redundancy}",
                         options, client, bricks)
        self.data, self.redundancy = data, redundancy

    @contextlib.contextmanager
    def without(self, indexes):
        with contextlib.ExitStack() as stack:
            for index in indexes:
                self.command("reset-brick", self.bricks[index].name, "start")
            stack.callback(self.await_clients)
            stack.callback(self.command, "start", "force")
            yield

    def check_tree(self, root, expected, what):
        found = tree(root)
        self.test.equal([path for path in sorted(found.keys() | expected.keys())
                         if found.get(path) != expected.get(path)][:5], [], what)

    def await_checked(self):
        """A restored brick keeps that flag for two crawls after its last file is healed."""
        self.await_true(lambda: not any(
            healing.read(brick.dir + "/.glusterfs/mortar/standing")[22] & 4
            for brick in self.bricks), "no brick counts as restored")

    def check_rebuilt(self, root, expected, rebuilt):
        """Reads everything with those bricks and as few others as possible."""
        self.await_healed()
        first = marks(self.bricks[0])
        self.test.check(all(marks(brick) == first for brick in self.bricks[1:]),
                        "the bricks have the same names, versions and sizes")
        others = [index for index in range(len(self.bricks)) if index not in rebuilt]
        with self.without(others[:self.redundancy]):
            self.check_tree(root, expected, f"the files, read from bricks {rebuilt} among others")
