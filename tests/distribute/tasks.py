# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs rebalance and remove-brick, and inspects bricks. Importing it makes tests/lib available."""
import contextlib
import os
import signal
import stat
import sys
from xml.etree import ElementTree

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [HERE + "/../lib", HERE + "/../gfapi"]
import harness

LIMIT_S = 300
LINKTO_MODE = stat.S_IFREG | stat.S_ISVTX
LAYOUT = "trusted.glusterfs.dht"


class Task:
    """A rebalance, or the removal of some bricks."""

    def __init__(self, pool, volume, leaving=()):
        self.pool, self.volume, self.leaving = pool, volume, list(leaving)
        self.words = ["volume", "remove-brick" if leaving else "rebalance", volume.name,
                      *(brick.name for brick in leaving)]

    def run(self, *verb):
        return self.pool[0].gluster(*self.words, *verb)

    def start(self):
        self.run("start")
        return self

    def total(self, field):
        return ElementTree.fromstring(self.run("status", "--xml")).findtext("*/aggregate/" + field)

    def is_over(self):
        return "progress" not in self.total("statusStr")

    def wait(self):
        harness.wait_for(self.is_over, LIMIT_S)
        self.pool.test.require(self.total("statusStr").endswith("completed"),
                               f"{self.words[1]} completes\n" + self.run("status"))
        return self

    def commit(self):
        self.run("commit")
        self.volume.bricks = [one for one in self.volume.bricks if one not in self.leaving]

    def pids(self):
        return [pid for server in self.pool.servers for pid in server.pids("rebalance")]


def add_bricks(pool, volume, count, bricks=None):
    bricks = bricks or pool.new_bricks(count)
    pool[0].gluster("volume", "add-brick", volume.name, *(one.name for one in bricks), "force")
    volume.bricks = volume.bricks + bricks
    return bricks


def active_volfile(mount):
    """Empty while a GlusterFS client switches graphs, which a request makes it do."""
    try:
        os.listdir(mount.dir)
        return read(mount.dir + "/.meta/graphs/active/volfile")
    except OSError:
        return b""


def await_bricks(test, mount, volume):
    """Waits until the mount's graph has exactly the volume's bricks."""
    def has_them():
        return active_volfile(mount).count(b"protocol/client") == len(volume.bricks)

    test.await_true(has_them, "the mount follows the change", LIMIT_S)


def await_all_reached(test, mount, volume):
    """A GlusterFS client shows a new volfile before its requests use that graph."""
    def reaches_all():
        with contextlib.suppress(OSError):
            found = os.getxattr(mount.dir, "trusted.glusterfs.pathinfo")
            return found.count(b"POSIX(") == len(volume.bricks)

    test.await_true(reaches_all, "the client reaches every brick", LIMIT_S)


@contextlib.contextmanager
def disconnected(pool, volume, mount):
    """The client is stopped and has no connection. Afterwards it reaches every brick again."""
    os.kill(mount.pid, signal.SIGSTOP)
    try:
        for verb in "stop", "start":
            pool[0].gluster("volume", verb, volume.name)
        yield
    finally:
        os.kill(mount.pid, signal.SIGCONT)
    await_all_reached(pool.test, mount, volume)


def entries(top):
    """Yields (relative path, lstat) below a mount or a brick."""
    def fail(error):
        raise error

    for folder, folders, files in os.walk(top, onerror=fail):
        folders[:] = [name for name in folders if not name.startswith(".glusterfs")]
        for path in (f"{folder}/{name}" for name in folders + files):
            yield path[len(top):], os.lstat(path)


def is_linkto(path, status):
    return status.st_mode == LINKTO_MODE and LAYOUT + ".linkto" in os.listxattr(path)


def data_files(brick):
    return {path for path, status in entries(brick.dir)
            if not stat.S_ISDIR(status.st_mode) and not is_linkto(brick.dir + path, status)}


def read(path):
    with open(path, "rb") as file:
        return file.read()


def snapshot(top):
    """Everything that a user can see of a tree, except access times."""
    found = {}
    for name, status in entries(top):
        path, mode = top + name, status.st_mode
        assert name not in found, name + " is listed twice"
        xattrs = {key: os.getxattr(path, key, follow_symlinks=False)
                  for key in os.listxattr(path, follow_symlinks=False)}
        contents = (hash(read(path)) if stat.S_ISREG(mode) else
                    os.readlink(path) if stat.S_ISLNK(mode) else status.st_rdev)
        found[name] = (oct(mode), status.st_ino, status.st_nlink, status.st_uid, status.st_gid,
                       status.st_mtime_ns, status.st_ctime_ns, xattrs, contents)
    return found


def check_same(test, got, expected, message):
    wrong = [f"{name}: {got.get(name)} instead of {expected.get(name)}"
             for name in sorted({*got, *expected}) if got.get(name) != expected.get(name)]
    test.check(not wrong, "\n".join([message, *wrong[:5]]))
