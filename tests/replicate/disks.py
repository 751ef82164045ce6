# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks on small ext4 file systems of their own, which can fill up and lose power."""
import contextlib
import os
import tempfile

import cluster
import loop_mount

MIB = 1 << 20


class Disk:
    def __init__(self, server, mib):
        self.test, self.dir = server.test, tempfile.mkdtemp(prefix="disk", dir=server.dir)
        memory = self.test.fresh_dir("image")
        self.image = memory + "/image"
        # Tests keep up to three copies of the image beside it.
        self.test.run(["mount", "-t", "tmpfs", "-o", f"size={4 * mib + 8}m", "image", memory])
        self.test.run(["mkfs.ext4", "-q", "-m0", "-b4096", "-I512", self.image, f"{mib}M"])
        self.mount()
        self.brick = cluster.Brick(server, self.dir + "/brick")

    def mount(self):
        self.test.run(["mount", "-o", "loop", self.image, self.dir])

    def lose_power(self):
        """Discards the page cache and the uncommitted journal. Its server must be dead."""
        loop_mount.shut_down(self.dir)
        cluster.unmount_disk(self.test, self.dir)
        self.mount()

    def fill(self):
        """Takes every free block, including the brick's reserve."""
        with open(self.dir + "/ballast", "wb") as ballast, contextlib.suppress(OSError):
            os.posix_fallocate(ballast.fileno(), 0, 1 << 32)

    def empty(self):
        os.unlink(self.dir + "/ballast")
