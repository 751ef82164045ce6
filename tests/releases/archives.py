# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the archive of a release holds, and the servers that it belongs to.

    disk        an XFS image, with a directory for each server's bricks. Bricks tell by their inodes
                whether they were copied, so files in a tar archive would not pass for an upgrade.
    s1, s2, s3  glusterd's working directories
    expected    a Python literal: what that release showed
"""
import glob
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(HERE, "..", "lib"))
import cluster
import harness
import trees

BRICKS = "/run/disk"    # on every server
IMAGE_MIB = 300         # the least that mkfs.xfs takes
SUFFIX = ".tar.xz"


def path_of(release):
    return f"{HERE}/{release}{SUFFIX}"


def releases():
    names = (os.path.basename(path).removesuffix(SUFFIX) for path in glob.glob(path_of("*")))
    return sorted(names, key=number_of)


def number_of(release):
    return tuple(map(int, release.split(".")))


def describe(root):
    """Without the trash, which is described through what it restores."""
    return {path: facts for path, facts in trees.snapshot(root).items()
            if not path.startswith(b".trashcan")}


class Site:
    """Three servers that are not running, and `dir` for the archive's files."""

    def __init__(self, test):
        self.test, self.pool = test, cluster.Cluster(test, 0)
        self.pool.servers += [cluster.Server(self.pool, number, "ours") for number in (1, 2, 3)]
        self.dir, self.disk = test.fresh_dir("archive"), self.pool.dir + "/disk"
        os.mkdir(self.disk)

    def mount_disk(self):
        self.test.run(["mount", "-o", "loop", self.dir + "/disk", self.disk])
        for server in self.pool.servers:
            os.makedirs(f"{self.disk}/{server.name}", exist_ok=True)
            server.run(["mkdir", "-p", BRICKS])
            server.run(["mount", "--bind", f"{self.disk}/{server.name}", BRICKS])

    def unmount_disk(self):
        for server in self.pool.servers:
            server.run(["umount", BRICKS])
        cluster.unmount_disk(self.test, self.disk)

    def bricks(self, volume, count=3):
        bricks = [cluster.Brick(server, f"{BRICKS}/{volume}") for server in self.pool.servers]
        for brick in bricks:
            brick.dir = f"{self.disk}/{brick.server.name}/{volume}"
        return bricks[:count]

    def stop(self, server):
        """As docs/guide/upgrade.md says."""
        server.glusterd.stop()
        server.run([os.path.join(HERE, "..", "..", "scripts", "gluster-daemons"), "stop"])
        if not harness.comes_true(lambda: not server.pids()):
            raise harness.Failed(f"processes are left on {server.name}")
