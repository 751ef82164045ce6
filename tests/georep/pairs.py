# SPDX-License-Identifier: LGPL-2.1-or-later
"""A primary volume, its secondary and their session. Import it before the modules of lib."""
import contextlib
import glob
import os
import random
import shutil
import sys

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "journal")]
import backups
import clinic as clinics
import harness
import sites
import trees

MOUNTING = [*backups.UNCACHED, "--acl"]
UNCACHED = {f"performance.{name}": "off" for name in ("stat-prefetch", "quick-read", "io-cache")}


class Pair:
    def __init__(self, clinic, name, types=("distribute 1", "distribute 1"), options=None,
                 bricks=None):
        self.test, self.clinic, self.site, self.name = clinic.test, clinic, clinic.site, name
        self.random = random.Random(self.test.seed)
        options = {**UNCACHED, **(options or {})}
        self.bricks = clinic.create(name, types[0], options, bricks).bricks
        self.far_bricks = self.site.create(name + "2", types[1], options)
        self.mounts = clinic.pool.mount(name, args=MOUNTING), self.site.mount(name + "2", MOUNTING)
        self.near, self.far = (mount.dir for mount in self.mounts)
        self.session = self.site.session(name, name + "2")
        self.mark = self.far_bricks[0].dir, "trusted.glusterfs.geo-mark"
        trees.fill_named(self.near, "tree", self.random, 20, with_acls=True)

    def remount(self):
        """Adds mounts that have seen only the present bricks."""
        self.mounts += (self.clinic.pool.mount(self.name, args=MOUNTING),
                        self.site.mount(self.name + "2", MOUNTING))
        self.near, self.far = (mount.dir for mount in self.mounts[-2:])

    def change(self):
        trees.change(self.near + "/tree", self.random, 4)
        backups.shuffle(self.near, self.random, 6)

    def differences(self):
        return trees.differences(*(trees.snapshot(root) for root in (self.far, self.near)))

    def check(self, what):
        self.session.checkpoint()
        self.test.equal(self.differences(), [], what)

    def refused(self, words, text, status=1):
        result = self.session.attempt(*words.split())
        self.test.check(result.status == status and text in result.text, f"{words}: {result.text}")

    def end(self):
        self.session.command("stop")
        self.session.command("delete")
        self.clinic.delete(self.name, *self.mounts)
        self.site.server.gluster("volume", "stop", self.name + "2")


def replace_disk(server, volume, brick):
    server.gluster("volume", "reset-brick", volume, brick.name, "start")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    server.gluster("volume", "reset-brick", volume, brick.name, brick.name, "commit", "force")


def wrap_journal(pair, brick):
    """The brick's journal loses its beginning."""
    for turn in range(40):
        harness.write_text(f"{pair.near}/{turn:0240}", "")
    names = [f"{pair.near}/{name}" for name in os.listdir(brick.dir) if len(name) == 240]
    for turn in range(3000):
        os.rename(names[turn % 2], names[1 - turn % 2])
    for path in glob.glob(pair.near + "/000*"):
        os.unlink(path)


def lose_positions(pair):
    for brick in pair.far_bricks:
        with contextlib.suppress(OSError):
            os.removexattr(brick.dir, "trusted.glusterfs.geo-position")
    for server in pair.clinic.pool.servers:
        for path in glob.glob(f"{server.work}/geo-replication/{pair.name}_*/state-*"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)


def two_sites(test):
    """A pool, whose `site` is a second pool with an sshd."""
    clinic = clinics.Clinic(test)
    clinic.site = sites.Site(clinic.pool)
    return clinic
