# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the safety cases share. Each is one sequence of ordinary events that once lost data."""
import contextlib
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

LIMIT_S = 150


def write_synced(path, data):
    healing.write(path, data)
    sync(path, os.path.dirname(path))


def sync(*paths):
    for path in paths:
        fd = os.open(path, os.O_RDONLY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)


def contents(path):
    """Of a file, or the error."""
    try:
        return healing.read(path)
    except OSError as error:
        return error.strerror


class Stage:
    """A pool for one volume, "v"."""

    def __init__(self, test, servers):
        self.test, self.pool, self.hosts = test, cluster.Cluster(test, servers), 0

    def client_host(self):
        """Another machine, without glusterd."""
        self.hosts += 1
        return cluster.Server(self.pool, cluster.HOSTS_MAX - self.hosts, "ours")

    def command(self, verb, *words):
        return self.pool[0].gluster("volume", verb, "v", *(getattr(w, "name", w) for w in words))

    def mount(self, on=None):
        return self.pool.mount("v", on=on).dir

    def await_true(self, is_true, what):
        self.test.await_true(is_true, what, LIMIT_S, pause_s=0.1)

    def await_reach(self, mount, bricks):
        """Until the mount is connected to just these bricks."""
        def reaches():
            with contextlib.suppress(OSError):
                found = os.getxattr(mount, "trusted.glusterfs.pathinfo").decode()
                return set(re.findall(r"POSIX\((.*?)\)", found)) == {one.dir for one in bricks}
            return False

        self.await_true(reaches, f"{mount} reaches {[one.name for one in bricks]}")

    def await_healed(self):
        def is_healed():
            text = self.pool[0].try_gluster("volume", "heal", "v", "info").text
            return set(re.findall(r"Number of entries: (.*)", text)) == {"0"}

        self.pool[0].try_gluster("volume", "heal", "v")
        self.await_true(is_healed, "heal ends")


def main(scenario, description, servers):
    def run(test):
        with test.step(scenario.__name__, limit=4 * LIMIT_S):
            scenario(test, Stage(test, servers))

    harness.main(run, description)
