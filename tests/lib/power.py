# SPDX-License-Identifier: LGPL-2.1-or-later
"""XFS disks for the servers of cluster.py that lose unsynced data when the power fails.

    disk = power.Disk(pool[0])          # bricks go below disk.dir
    power.cut([disk])                   # the server dies, and its peers hear nothing
    power.restore([disk])
"""
import contextlib
import os
import signal
import uuid

import cluster
import harness
import loop_mount


class Disk:
    def __init__(self, server, mib=1024):
        self.server, self.test, self.dir = server, server.test, server.dir + "/disk"
        memory = self.test.fresh_dir("image")
        self.image = memory + "/image"
        # Tests keep one copy of the image beside it.
        self.test.run(["mount", "-t", "tmpfs", "-o", f"size={2 * mib + 4}m", "image", memory])
        self.test.run(["mkfs.xfs", "-q", "-d", f"file,name={self.image},size={mib}m"])
        os.mkdir(self.dir)
        self.mount()

    def mount(self):
        self.test.run(["mount", "-o", "loop", self.image, self.dir])

    def brick(self, name):
        return cluster.Brick(self.server, f"{self.dir}/{name}")

    def shut_down(self, commits_journal):
        loop_mount.shut_down(self.dir, commits_journal)

    def remount(self):
        cluster.unmount_disk(self.test, self.dir)
        self.mount()


def send_signal(server, number):
    for pid in server.pids():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def set_link(host, is_up):
    host.test.run(["ip", "link", "set", "to-" + host.name,
                   *(["master", "eth0"] if is_up else ["nomaster"])])


def cut(disks, committing=()):
    """The disks' servers lose power together. Those in `committing` keep their metadata changes."""
    for disk in disks:
        send_signal(disk.server, signal.SIGSTOP)
    for disk in disks:
        set_link(disk.server, False)
        disk.shut_down(disk in committing)
    for disk in disks:
        disk.server.kill()


def renew_boot_id(server):
    """By this, clients and bricks know that the server's page cache is gone."""
    path = server.glusterd.home + "/boot_id"
    is_mounted = os.path.exists(path)
    harness.write_text(path, f"{uuid.uuid4()}\n")
    if not is_mounted:
        server.run(["mount", "--bind", path, "/proc/sys/kernel/random/boot_id"])


def restore(disks):
    for disk in disks:
        disk.remount()
        renew_boot_id(disk.server)
        disk.server.start()
