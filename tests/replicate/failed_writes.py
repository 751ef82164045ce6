#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One brick's disk fails to write data for a while, as a full thin pool does. Its log works. Once
self-heal has finished, that disk has every file, not only its page cache."""
import contextlib
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

LIMIT_S, MIB = 240, 1 << 20


class ThinDisk:
    def __init__(self, server):
        self.test, self.dir = server.test, server.dir + "/disk"
        self.pool = self.test.fresh_dir("thin")
        self.image = self.pool + "/image"
        os.mkdir(self.dir)
        self.test.run(["mount", "-t", "tmpfs", "-o", "size=150M", "thin", self.pool])
        self.test.run(["truncate", "-s", "400M", self.image])
        self.test.run(["mkfs.xfs", "-q", self.image])
        log = self.ask("sb 0", "print logstart").split()[-1]
        offset = re.search(r"\((\d+)\)", self.ask(f"convert fsb {log} byte"))[1]
        self.test.run(["fallocate", "-o", offset, "-l", "64M", self.image])
        self.mount()
        self.brick = cluster.Brick(server, self.dir + "/brick")

    def ask(self, *commands):
        return self.test.run(["xfs_db", "-r", *("-c" + one for one in commands), self.image]).text

    def mount(self):
        self.test.run(["mount", "-o", "loop", self.image, self.dir])

    def mount_again(self):
        is_unmounted, _ = harness.wait_for(
            lambda: self.test.run(["umount", self.dir], ok=None).status == 0, cluster.LIMIT_S)
        self.test.require(is_unmounted, "the disk is unmounted")
        self.mount()

    @contextlib.contextmanager
    def failing(self):
        self.test.run(["sync", "-f", self.dir])
        self.test.run(["dd", "if=/dev/zero", f"of={self.pool}/ballast", "bs=1M"], ok=None)
        yield
        os.unlink(self.pool + "/ballast")


def write_synced(path, data, flags=0):
    fd = os.open(path, os.O_CREAT | os.O_WRONLY | flags)
    os.write(fd, data)
    os.fsync(fd)
    os.close(fd)


def run(test):
    data = test.random.randbytes(2 * MIB)
    files = {"new": data, "allocated": data, "synchronous": data, "zeros": data + bytes(MIB),
             "chmod": data[:20000]}
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        disk = ThinDisk(pool[0])
        volume = healing.Replicas(pool, "v", "replica 3",
                                  bricks=[disk.brick, *pool.new_bricks(2, pool.servers[1:])])
        other = volume.mount("ours")
        test.run(["fallocate", "-l", "2M", volume.dir + "/allocated"])
    with test.step("write while the disk fails", LIMIT_S), disk.failing():
        for name in "new", "allocated", "synchronous", "zeros":
            write_synced(f"{volume.dir}/{name}", files[name], os.O_SYNC * (name == "synchronous"))
        with open(volume.dir + "/chmod", "wb", buffering=0) as file:
            file.write(files["chmod"])
            os.fchmod(file.fileno(), 0o640)
        os.chmod(other + "/chmod", 0o600)       # the metadata's post-op is the first to sync
        test.check(healing.unfinished(volume.bricks[1]), "the other bricks have marks")
    with test.step("heal", LIMIT_S):
        volume.command("heal")
        volume.check_healed()
        volume.command("stop")
        disk.mount_again()
        for name, expected in files.items():
            test.check(healing.read(f"{disk.brick.dir}/{name}") == expected, f"{name} is on disk")


if __name__ == "__main__":
    harness.main(run, __doc__)
