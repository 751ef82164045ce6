# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of features/bitrot-stub share."""
import os
import random
import re
import subprocess
import sys
import tempfile

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness

PAGE = 4096         # has one checksum
BLOCK = 32 * PAGE   # is listed and repaired together
ANCHOR = "trusted.bit-rot.mortar"
UNCACHED = ["--direct-io-mode=enable", "--attribute-timeout=0"]


def flip(path, offset):
    """As a disk does it: the file's times stay."""
    times = os.stat(path)
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)
    os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))


def read(path, offset=0, size=1 << 24):
    with open(path, "rb", buffering=0) as file:
        return os.pread(file.fileno(), size, offset)


def write(path, data, offset=0):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        os.pwrite(fd, data, offset)
        os.fsync(fd)
    finally:
        os.close(fd)


def contents_or_errno(path):
    data = b""
    try:
        while block := read(path, len(data), BLOCK):
            data += block
    except OSError as error:
        return error.errno
    return data


def changed(data, operation):
    """What an operation on a path makes of a local file."""
    with tempfile.NamedTemporaryFile(buffering=0) as local:
        local.write(data)
        operation(local.name)
        return read(local.name)


def append(path):
    with open(path, "ab", buffering=0) as file:
        file.write(b"line")


def punch(path, offset, size):
    subprocess.run(["fallocate", "--punch-hole", f"--offset={offset}", f"--length={size}", path],
                   check=True)


class Volume:
    def __init__(self, clinic, name, volume_type, options=None, bricks=None):
        self.test, self.clinic, self.name = clinic.test, clinic, name
        self.random = random.Random(self.test.seed)
        self.bricks = clinic.create(name, volume_type, {
            "performance.io-cache": "off", "performance.quick-read": "off", **(options or {})},
                                    bricks).bricks
        self.mount = clinic.pool.mount(name, args=UNCACHED)
        self.root = self.mount.dir

    def gluster(self, verb, *words):
        return self.clinic.here.gluster("volume", verb, self.name, *words)

    def enable(self):
        for words in ["enable"], ["signing-time", "1"], ["scrub-throttle", "aggressive"]:
            self.gluster("bitrot", *words)
        return self

    def status(self):
        return self.gluster("bitrot", "scrub", "status")

    def count(self, label):
        return sum(map(int, re.findall(label + r": (\d+)", self.status())))

    def await_true(self, is_true, what):
        self.test.await_true(is_true, what)

    def await_signed(self):
        self.await_true(lambda: not re.search("Signing:|Note:", self.status()), "all is signed")

    def put(self, **sizes):
        """Writes files, and returns their contents when they are signed."""
        files = {name: self.random.randbytes(size) for name, size in sizes.items()}
        for name, data in files.items():
            write(f"{self.root}/{name}", data)
        self.await_signed()
        return files

    def scrub(self):
        self.await_true(lambda: "(Idle)" in self.status(), "no scrub runs")
        self.gluster("bitrot", "scrub", "ondemand")
        self.await_true(lambda: "(Idle)" in self.status(), "the scrub ends")

    def await_repaired(self):
        self.await_true(lambda: self.count("Error count") == 0, "all is repaired")

    def remount(self):
        self.mount.umount()
        self.mount = self.clinic.pool.mount(self.name, args=UNCACHED)
        self.root = self.mount.dir

    def bring_back(self, *bricks):
        for brick in bricks:
            clinics.plug_disk(brick)
        self.gluster("start", "force")

    def await_contents(self, files):
        def wrong():
            return [name for name, data in files.items()
                    if contents_or_errno(f"{self.root}/{name}") != data]

        harness.comes_true(lambda: not wrong())
        self.test.equal(wrong(), [], self.name + ": files that are wrong or unreadable")
        self.await_repaired()

    def end_with(self, files):
        self.await_contents(files)
        self.delete()

    def delete(self):
        self.clinic.delete(self.name, self.mount)
