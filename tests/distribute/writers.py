# SPDX-License-Identifier: LGPL-2.1-or-later
"""Writers that compare every result with a model, through FUSE, libgfapi or NFS."""
import itertools
import os
import random
import time

import tasks
import glfs
import nfs
import volumes


class Fuse:
    def __init__(self, mount, folder):
        self.dir = f"{mount.dir}/{folder}/"

    def append(self, name, data, _size):
        fd = os.open(self.dir + name, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(fd, data)
        os.close(fd)

    def chmod(self, name, mode):
        os.chmod(self.dir + name, mode)

    def rename(self, old, new):
        os.rename(self.dir + old, self.dir + new)

    def link(self, old, new):
        os.link(self.dir + old, self.dir + new)

    def unlink(self, name):
        os.unlink(self.dir + name)

    def read(self, name):
        return [tasks.read(self.dir + name), os.stat(self.dir + name).st_mode & 0o7777]

    def names(self):
        return os.listdir(self.dir)


class Library:
    def __init__(self, volume, folder):
        self.api = glfs.Api(volumes.library("ours"))
        self.fs = self.api.connect(volume, "s1")
        self.api.chdir(self.fs, folder)

    def append(self, name, data, _size):
        fd = self.api.creat(self.fs, name, os.O_WRONLY | os.O_APPEND, 0o644)
        self.api.put(fd, data)
        self.api.close(fd)

    def __getattr__(self, call):
        return lambda *args: getattr(self.api, call)(self.fs, *args)

    def read(self, name):
        fd = self.api.open(self.fs, name, os.O_RDONLY)
        data = self.api.get(fd, 1 << 20, 0)
        self.api.close(fd)
        return [data, self.api.stat_of(self.fs, name).mode & 0o7777]

    def names(self):
        directory = self.api.opendir(self.fs, ".")
        names = [name for name, _ in self.api.names(directory)]
        self.api.closedir(directory)
        return names


class Nfs:
    OLD_COOKIE, has_restarted = 5, False  # NFS3ERR_IO

    def __init__(self, volume, folder):
        self.client = nfs.Client("s1")
        self.dir = self.client.lookup(nfs.mount("s1", "/" + volume), folder)

    def handle(self, name):
        return self.client.lookup(self.dir, name)

    def append(self, name, data, size):
        file = self.handle(name) if size else self.client.create(self.dir, name)
        self.client.write(file, data, size)
        self.client.commit(file)

    def chmod(self, name, mode):
        self.client.set(self.handle(name), mode=mode)

    def rename(self, old, new):
        self.client.run(nfs.RENAME, self.dir, old, self.dir, new)

    def link(self, old, new):
        self.client.run(nfs.LINK, self.handle(old), self.dir, new)

    def unlink(self, name):
        self.client.run(nfs.REMOVE, self.dir, name)

    def read(self, name):
        file = self.handle(name)
        return [self.client.read(file)[0], self.client.stat(file).mode & 0o7777]

    def names(self):
        """Cookies change once, when the volume gets its second subvolume."""
        try:
            return [entry.name for entry in self.client.list(self.dir)]
        except nfs.Error as error:
            if error.args[0] != self.OLD_COOKIE or self.has_restarted:
                raise
            self.has_restarted = True
            return self.names()


class NameWriter:
    """Renames, appends, links, unlinks and changes modes in one directory."""

    def __init__(self, frontend, seed, count):
        self.frontend, self.random, self.model = frontend, random.Random(seed), {}
        self.names = [f"file-{number}" for number in range(count)]
        for name in self.names:
            self.change(name)

    def change(self, name):
        file = self.model.setdefault(name, [b"", 0])
        data = self.random.randbytes(self.random.randrange(1, 2000))
        self.frontend.append(name, data, len(file[0]))
        file[:] = file[0] + data, self.random.randrange(0o1000)
        self.frontend.chmod(name, file[1])

    def step(self):
        name, other = self.random.sample(self.names, 2)
        choice = self.random.randrange(8)
        if name not in self.model or choice < 3:
            self.change(name)
        elif choice == 3 and self.model[name] is not self.model.get(other):
            self.frontend.rename(name, other)
            self.model[other] = self.model.pop(name)
        elif choice == 4 and other not in self.model:
            self.frontend.link(name, other)
            self.model[other] = self.model[name]
        elif choice == 5:
            self.frontend.unlink(name)
            del self.model[name]
        else:
            self.verify([name])

    def verify(self, names=None):
        listed = sorted(name for name in self.frontend.names() if name[0] != ".")
        assert listed == sorted(self.model), (len(listed), set(listed) ^ set(self.model))
        for name in names or listed:
            assert self.frontend.read(name) == self.model[name], name + " has wrong bytes or mode"


class ImageWriter:
    """Overwrites large files through descriptors that stay open, as virtual machines do."""
    BLOCK, BLOCKS = 65536, 160

    def __init__(self, mount, seed, count):
        self.random, self.stamps = random.Random(seed), itertools.count()
        self.fds = [os.open(f"{mount.dir}/image-{number}", os.O_RDWR | os.O_CREAT)
                    for number in range(count)]
        self.model = {}
        for place in itertools.product(self.fds, range(self.BLOCKS)):
            self.write(place)

    def write(self, place):
        self.model[place] = b"%8d" % next(self.stamps)
        os.pwrite(place[0], self.model[place] * (self.BLOCK // 8), place[1] * self.BLOCK)

    def step(self):
        for fd in self.fds:
            place = fd, self.random.randrange(self.BLOCKS)
            self.verify([place])
            self.write(place)

    def verify(self, places=None):
        for fd, block in places or self.model:
            os.posix_fadvise(fd, block * self.BLOCK, self.BLOCK, os.POSIX_FADV_DONTNEED)
            expected = self.model[fd, block] * (self.BLOCK // 8)
            assert os.pread(fd, self.BLOCK, block * self.BLOCK) == expected, f"block {block}"

    def close(self):
        for fd in self.fds:
            os.close(fd)


def run_until(stop, writer):
    while not stop.is_set():
        writer.step()
        time.sleep(0.02)
    writer.verify()
