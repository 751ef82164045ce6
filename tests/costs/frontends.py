#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The application of table.py. Runs the workload that each line of its input names, through one
frontend, and answers with an empty line."""
import ctypes
import fcntl
import json
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", name) for name in ("lib", "gfapi")]
import glfs
import nfs
import workloads

CHUNK = 1 << 20


class Frontend:
    """Paths are relative to the directory `top` of the volume. `other` is that on another host."""

    def __init__(self, job):
        self.top, self.other = job["top"], job["other"]

    def read(self, path):
        file, data = self.open(path, os.O_RDONLY), b""
        while chunk := self.pread(file, CHUNK, len(data)):
            data += chunk
        self.close(file)
        return data

    def create(self, path, data, is_synced=False):
        file = self.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        for offset in range(0, len(data), CHUNK):
            self.pwrite(file, data[offset:offset + CHUNK], offset)
        if is_synced:
            self.fsync(file)
        self.close(file)


class Fuse(Frontend):
    pread, pwrite, fsync, close, chmod, rename, remove, mkdir = map(staticmethod, (
        os.pread, os.pwrite, os.fsync, os.close, os.chmod, os.rename, os.remove, os.mkdir))

    def __init__(self, job):
        super().__init__(job)
        os.chdir(f"{job['mount']}/{self.top}")
        uid, gid, *groups = job["user"]
        os.setgroups(groups)
        os.setgid(gid)
        os.setuid(uid)

    def open(self, path, flags=os.O_RDWR):
        return os.open(path, flags, 0o660)

    def size(self, path):
        return os.stat(path).st_size

    def sizes(self, path):
        return {entry.name: entry.stat().st_size for entry in os.scandir(path)}

    def lock(self, file, is_taken):
        fcntl.lockf(file, fcntl.LOCK_SH if is_taken else fcntl.LOCK_UN)

    def sync_all(self):
        meta = os.open("../.meta", os.O_RDONLY)
        os.fsync(meta)
        os.close(meta)


class Libgfapi(Frontend):
    def __init__(self, job):
        super().__init__(job)
        self.api = glfs.Api(job["library"])
        self.fs = self.api.connect(job["volume"], job["server"])
        self.api.chdir(self.fs, self.top)
        uid, gid, *groups = job["user"]
        self.api.setfsgroups(len(groups), (ctypes.c_uint32 * len(groups))(*groups))
        self.api.setfsgid(gid)
        self.api.setfsuid(uid)

    def open(self, path, flags=os.O_RDWR):
        if flags & os.O_CREAT:
            return self.api.creat(self.fs, path, flags, 0o660)
        return self.api.open(self.fs, path, flags)

    def pread(self, file, count, offset):
        return self.api.get(file, count, offset)

    def pwrite(self, file, data, offset):
        self.api.pwrite(file, data, len(data), offset, 0, None, None)

    def fsync(self, file):
        self.api.fsync(file, None, None)

    def close(self, file):
        self.api.close(file)

    def size(self, path):
        return self.api.stat_of(self.fs, path).size

    def sizes(self, path):
        directory = self.api.opendir(self.fs, path)
        names = [name for name, _ in self.api.names(directory) if name not in (".", "..")]
        self.api.closedir(directory)
        return {name: self.size(f"{path}/{name}") for name in names}

    def chmod(self, path, mode):
        self.api.chmod(self.fs, path, mode)

    def rename(self, old, new):
        self.api.rename(self.fs, old, new)

    def remove(self, path):
        self.api.unlink(self.fs, path)

    def mkdir(self, path):
        self.api.mkdir(self.fs, path, 0o770)

    def lock(self, file, is_taken):
        lock = glfs.Flock(type=fcntl.F_RDLCK if is_taken else fcntl.F_UNLCK)
        self.api.posix_lock(file, fcntl.F_SETLK, ctypes.byref(lock))


class Nfs(Frontend):
    """Like the kernel's client it keeps directories and commits at close, but caches no data."""

    def __init__(self, job):
        super().__init__(job)
        self.client = nfs.Client("localhost", tuple(job["user"]))
        top = self.client.lookup(nfs.mount("localhost", "/" + job["volume"]), self.top)
        self.directories, self.is_dirty = {"": top}, False

    def directory(self, path):
        if path not in self.directories:
            self.directories[path] = self.client.lookup(self.directories[""], path)
        return self.directories[path]

    def entry(self, path):
        directory, name = os.path.split(path)
        return self.directory(directory), name

    def open(self, path, flags=os.O_RDWR):
        if flags & os.O_CREAT:
            return self.client.create(*self.entry(path), mode=0o660)
        if nfs.status(self.client.lookup, *self.entry(path)) == nfs.NOENT:
            raise FileNotFoundError(path)
        return self.client.lookup(*self.entry(path))

    def read(self, path):
        file, data, is_at_end = self.open(path), b"", False
        while not is_at_end:
            chunk, is_at_end = self.client.read(file, len(data), CHUNK)
            data += chunk
        return data

    def pread(self, file, count, offset):
        return self.client.read(file, offset, count)[0]

    def pwrite(self, file, data, offset):
        self.client.write(file, data, offset)
        self.is_dirty = True

    def fsync(self, file):
        self.client.commit(file)
        self.is_dirty = False

    def close(self, file):
        if self.is_dirty:
            self.fsync(file)

    def size(self, path):
        return self.client.stat(self.open(path)).size

    def sizes(self, path):
        return {entry.name: self.client.stat(entry.handle).size
                for entry in self.client.list(self.directory(path), size=32768)
                if entry.name not in (".", "..")}

    def chmod(self, path, mode):
        self.client.set(self.open(path), mode=mode)

    def rename(self, old, new):
        self.client.run(nfs.RENAME, *self.entry(old), *self.entry(new))

    def remove(self, path):
        self.client.run(nfs.REMOVE, *self.entry(path))

    def mkdir(self, path):
        self.client.mkdir(*self.entry(path))


FRONTENDS = {"fuse": Fuse, "libgfapi": Libgfapi, "nfs": Nfs}


def main(job):
    fs = FRONTENDS[job["frontend"]](job)
    print(flush=True)
    for line in sys.stdin:
        if line == "statedump\n":
            fs.api.sysrq(fs.fs, ord("s"))
        else:
            workloads.WORKLOADS[line.strip()][0](fs)
        print(flush=True)
    if isinstance(fs, Libgfapi):
        fs.api.fini(fs.fs)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
