#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A snapshot with reflinks that is interrupted at two thirds goes on there, and is one instant."""
import contextlib
import fcntl
import glob
import os
import signal
import subprocess

import support

import cluster
import harness
import power
import selection

FILES = 90


def lock_of(path):
    """While the brick copies an inode, changes to those with the same number wait."""
    return os.getxattr(path, "trusted.gfid")[15]


class Story:
    def __init__(self, site, name):
        self.site, self.test, self.name = site, site.test, name
        self.brick, = site.volume(name, "distribute 1", disks=site.disks[-1:]).bricks
        self.mount = site.mount(name)
        self.root = self.mount.dir + "/wide"
        for path in ("old/inner", "early", "late"):
            os.makedirs(f"{self.root}/{path}")
            harness.write_text(f"{self.root}/{path}/file", path)
        for number in range(FILES):
            os.mknod(f"{self.root}/{number}")
        self.files = [name for name in os.listdir(self.brick.dir + "/wide") if name.isdigit()]
        os.link(f"{self.root}/{self.files[0]}", self.root + "/late/link")
        self.command, self.copied = None, {}

    def copies(self):
        """The finished copies of files, with the time at which each was made."""
        paths = glob.glob(f"{self.site.copies()[0]}/brick/.glusterfs/??/??/*")
        return {path: status.st_ctime_ns for path in paths
                if (status := os.lstat(path)).st_nlink > 1}

    @contextlib.contextmanager
    def stalled(self):
        """A lease stops the brick within the copy of one file. Meanwhile the tree changes."""
        wide = self.brick.dir + "/wide"
        needed = {*map(lock_of, [wide, *glob.glob(wide + "/[a-z]*/**", recursive=True)])}
        path = next(path for name in self.files[2 * FILES // 3:]
                    if lock_of(path := f"{wide}/{name}") not in needed)
        with open(path, "rb") as file:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            self.command = subprocess.Popen(
                [*self.site.here.prefix, cluster.program("ours", "gluster"), "snapshot", "create",
                 self.name, self.name, "no-timestamp"])
            self.test.await_true(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK and
                                 "basis" in self.site.records(self.name)[0], "the copy stalls")
            self.copied = self.copies()
            os.unlink(self.root + "/old/inner/file")
            os.rmdir(self.root + "/old/inner")
            self.change("early")
            yield

    def change(self, name):
        os.truncate(f"{self.root}/{name}/file", 1)
        os.rename(f"{self.root}/{name}/file", f"{self.root}/{name}-file")
        os.rename(f"{self.root}/{name}", f"{self.root}/old/{name}")

    def change_after_restart(self):
        self.test.await_true(lambda: not harness.errno_of(os.chmod, self.root, 0o700), "it serves")
        self.change("late")

    def check_resumed(self, expected):
        self.test.await_true(lambda: self.site.records(self.name)[0]["state"] == "ready", "ready")
        repeated = self.copied.items() - self.copies().items()
        self.test.check(len(self.copied) >= 2 * FILES // 3, "it had copied two thirds")
        self.test.check(len(repeated) < FILES // 10, f"{len(repeated)} files were copied again")
        mount = self.site.open(self.name, self.name)
        self.site.check_tree(mount.dir, expected, "the snapshot")
        mount.umount()
        self.site.snapshot("delete", self.name)

    def end(self):
        self.command.wait()
        self.test.await_true(lambda: not self.site.records(self.name) and not self.site.copies(),
                             "nothing is left")
        self.test.equal(glob.glob(self.brick.dir + "/.glusterfs/unlink/*.snapshot"), [], "logs")
        self.mount.umount()
        self.site.here.gluster("volume", "stop", self.name)


def brick_is_killed(story, expected):
    with story.stalled():
        story.brick.kill()
        story.change_after_restart()
    story.test.equal(story.command.wait(), 0, "the command waits for the brick")
    story.check_resumed(expected)


def all_daemons_are_killed(story, expected):
    with story.stalled():
        for server in story.site.pool.servers:
            server.kill()
        for server in story.site.pool.servers:
            server.start()
        story.change_after_restart()
    story.check_resumed(expected)


def server_reboots(story, expected):
    server = story.brick.server
    state = story.brick.dir + "/.glusterfs/mortar/capture/state"
    with story.stalled():
        running = os.stat(state).st_mtime_ns
        power.send_signal(server, signal.SIGTERM)
        story.test.await_true(lambda: os.stat(state).st_mtime_ns != running, "the brick stops")
        server.kill()
    power.restore(story.site.disks[-1:])
    story.check_resumed(expected)


def power_fails(story, _):
    disks = story.site.disks[-1:]
    with story.stalled():
        power.cut(disks, committing=disks)
    power.restore(disks)
    story.test.check(story.command.wait() != 0, "the snapshot fails")


def main(test):
    signal.signal(signal.SIGIO, lambda *_: None)    # the kernel asks for the lease
    site = support.Site(test, 2, mib=512)
    for case in (brick_is_killed, all_daemons_are_killed, server_reboots, power_fails):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=600):
                site.await_pool()
                story = Story(site, case.__name__)
                case(story, support.describe(story.mount.dir))
                story.end()


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument)
