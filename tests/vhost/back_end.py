# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-vhost-user-blk as an ordinary user's process, and volumes with images for it."""
import contextlib
import mmap
import os
import pathlib
import shutil
import signal
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, ROOT + "/tests/lib")
import front_end

import harness

USER, LIMIT_S = 65534, 300
BLOCK = 4 << 20
VIRT = {"group": "virt", "features.shard-block-size": "4MB"}


def program(test):
    """A copy that the user can reach."""
    path = test.scratch + "/gluster-vhost-user-blk"
    if not os.path.exists(path):
        shutil.copy(harness.build_dir() + "/src/vhost/gluster-vhost-user-blk", path)
        os.chmod(test.scratch, 0o755)
    return path


def install_groups(pool):
    shutil.copytree(ROOT + "/packaging/groups", pool[0].work + "/groups", dirs_exist_ok=True)


class BackEnd(harness.Daemon):
    def __init__(self, host, url, *options, env=None):
        super().__init__(host.test, "vhost", "ours", "glusterfs", env)
        os.chown(self.home, USER, USER)
        self.socket, self.log = self.home + "/socket", self.home + "/stderr"
        self.program, *self.argv = [
            *host.prefix, "setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups",
            program(host.test), "--socket", self.socket, *options, url]

    def count_logged(self, text):
        return pathlib.Path(self.log).read_text().count(text) if os.path.exists(self.log) else 0

    def start(self):
        before = self.count_logged("vhost: serving")
        self.spawn(self.argv)
        self.await_true("socket", lambda: self.count_logged("vhost: serving") > before, LIMIT_S)
        return self

    def refusal(self):
        """What it says when it does not start."""
        return self.test.run([self.program, *self.argv], ok=(1, 2), limit=LIMIT_S).text

    def guest(self, **more):
        return front_end.Guest(self.socket, **more).start()


class Image:
    def __init__(self, pool, volume, mount, name):
        self.pool, self.volume, self.name, self.back_ends = pool, volume, name, []
        self.path, self.size = pathlib.Path(mount.dir, name), 4 * BLOCK
        self.path.touch(0o600)
        os.truncate(self.path, self.size)
        os.chown(self.path, USER, USER)

    def back_end(self, *options, host=None, env=None):
        hosts = ",".join(server.name for server in self.pool.servers)
        url = f"gluster://{hosts}/{self.volume.name}/{self.name}"
        self.back_ends.append(BackEnd(host or self.pool[0], url, *options, env=env))
        return self.back_ends[-1]

    def serve(self, *options, **more):
        return self.back_end(*options, **more).start()

    def read(self, offset, size):
        with open(os.open(self.path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
            aligned = mmap.mmap(-1, size)
            return aligned[:os.preadv(file.fileno(), [aligned], offset)]

    def copies(self):
        return [pathlib.Path(brick.dir, self.name) for brick in self.volume.bricks]

    def qemu_write(self):
        """What QEMU says when it writes Q to the first sector on a mount, locking as a guest."""
        return self.pool.test.run(["qemu-io", "-f", "raw", "-n", "-c", "write -P 0x51 0 512",
                                   str(self.path)], ok=None).text


@contextlib.contextmanager
def frozen(pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def run_cases(pool, volume, cases):
    """Each gets a new image."""
    test, mount = pool.test, pool.mount(volume.name)
    for case in cases:
        name = f"{volume.name}: {case.__name__.replace('_', ' ')}"
        if test.args.only.takes(name):
            with test.step(name, LIMIT_S):
                image = Image(pool, volume, mount, case.__name__)
                case(test, image)
                for back_end in image.back_ends:
                    back_end.stop()
    mount.umount()
