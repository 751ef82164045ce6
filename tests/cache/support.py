# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the cache tests share: a fresh volume for each case, and one way to look at a directory
through a mount, libgfapi or NFS."""
import contextlib
import ctypes
import errno
import os
import pathlib
import re
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in ("lib", "gfapi")]
import cluster      # noqa: E402
import glfs         # noqa: E402
import harness      # noqa: E402
import nfs          # noqa: E402
import selection
import volumes      # noqa: E402

LIMIT_S = 120
TERM_S = 2


class View:
    """state(name) is None for a missing file, else its size, mode and data."""

    def snapshot(self, names):
        return sorted(self.names()), [self.state(name) for name in names]


class MountView(View):
    def __init__(self, directory):
        self.dir = pathlib.Path(directory)

    def names(self):
        return os.listdir(self.dir)

    def state(self, name):
        try:
            stat = (self.dir / name).stat()
        except FileNotFoundError:
            return None
        return stat.st_size, stat.st_mode & 0o777, (self.dir / name).read_bytes()


class ApiView(View):
    def __init__(self, volume, directory):
        self.api, self.dir = glfs.Api(volumes.library("ours")), directory
        self.fs = self.api.connect(volume.name, volume.server.address)
        volume.cleanup.callback(self.api.fini, self.fs)

    def names(self):
        directory = self.api.opendir(self.fs, self.dir)
        found = [name for name, _ in self.api.names(directory) if name not in (".", "..")]
        self.api.closedir(directory)
        return found

    def read(self, name):
        fd = self.api.open(self.fs, f"{self.dir}/{name}", os.O_RDONLY)
        data = self.api.get(fd, 1 << 20)
        self.api.close(fd)
        return data

    def xattr(self, name, key):
        value = ctypes.create_string_buffer(64)
        count = self.api.getxattr(self.fs, f"{self.dir}/{name}", key, value, len(value))
        return value.raw[:count]

    def state(self, name):
        try:
            stat = self.api.stat_of(self.fs, f"{self.dir}/{name}")
        except OSError as error:
            assert error.errno == errno.ENOENT
            return None
        return stat.size, stat.mode & 0o777, self.read(name)


class NfsView(View):
    def __init__(self, volume, directory):
        volume.set("nfs.disable", "off")

        def root():
            with contextlib.suppress(OSError, nfs.Error):
                return nfs.mount(volume.server.name, "/" + volume.name)
            return None

        handle = harness.wait_for(root, LIMIT_S)[1]
        self.client = nfs.Client(volume.server.name)
        self.dir = self.client.lookup(handle, directory)

    def names(self):
        return [one.name for one in self.client.list(self.dir) if one.name not in (".", "..")]

    def state(self, name):
        if nfs.status(self.client.lookup, self.dir, name) == nfs.NOENT:
            return None
        file = self.client.lookup(self.dir, name)
        stat = self.client.stat(file)
        return stat.size, stat.mode & 0o777, self.client.read(file)[0]


class Volume:
    def __init__(self, pool, name):
        self.pool, self.test, self.server, self.name = pool, pool.test, pool[0], name
        self.cleanup = contextlib.ExitStack()
        options = dict(pair.split("=", 1) for pair in self.test.args.set)
        self.bricks = pool.create(name, self.test.args.volume, options).bricks

    def mount(self, kind="ours", on=None, args=()):
        mount = self.pool.mount(self.name, kind, on, args)
        self.cleanup.callback(mount.umount)
        mount.path = pathlib.Path(mount.dir)
        return mount

    def set(self, key, value):
        return self.server.gluster("volume", "set", self.name, key, value)


def dumped(mount, key):
    """Each value that the mount's statedump has for the key."""
    return [int(value) for value in re.findall(rf"^{key}=(\d+)$", mount.statedump(), re.M)]


def counter(mount, key):
    """The sum of a statedump value over the mount's connections."""
    return sum(dumped(mount, key))


def main(cases, description, leases=False):
    def story(test):
        pool = cluster.Cluster(test, test.args.servers, test.args.brick)
        wanted = [one for one in cases if test.args.only.takes(one.__name__)]
        for number, case in enumerate(wanted):
            with test.step(case.__name__, limit=test.args.limit):
                volume = Volume(pool, f"v{number}")
                with volume.cleanup:
                    case(test, volume)
                pool[0].gluster("volume", "stop", volume.name, "force")

    def add_arguments(parser):
        cluster.add_arguments(parser, "distribute 1")
        selection.add_argument(parser)

    harness.main(story, description, add_arguments, leases)
