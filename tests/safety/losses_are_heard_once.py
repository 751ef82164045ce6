#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Who hears of writes that a power cut has taken (docs/spec/mortar-losses.md), on each layout and
through each frontend."""
import contextlib
import errno
import os
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
sys.path += [TESTS + "/handover", TESTS + "/gfapi"]
import clinic as clinics
import glfs
import harness
import moving
import nfs
import power

# No write is held, and none is synced in the background before the cut.
OPTIONS = {**nfs.EXPORTED, "performance.write-behind": "off"}
REPLICATED = {"cluster.post-op-delay-secs": "60"}
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
VOLUMES = {"plain": ("distribute 3", {}), "shards": ("distribute 3", SHARDED),
           "replicas": ("replica 3", REPLICATED),
           "replicated-shards": ("replica 3", {**REPLICATED, **SHARDED}),
           "dispersed": ("disperse 3 redundancy 1", {"disperse.eager-lock-timeout": "60"})}
OFFSET = 5 << 20        # in the second shard
EIO = errno.EIO


class Mounted:
    """Another process has its files, because each child of this one would flush them."""

    def __init__(self, pool, volume):
        self.mount, self.count = moving.Mount(pool, volume=volume), 0
        self.program = moving.Program(pool.test)

    def run(self, line):
        if error := self.program.errno_of(line):
            raise OSError(error, line)

    def open(self, name, flags):
        self.count += 1
        self.run(f"fd{self.count} = os.open('{self.mount.dir / name}', {flags})")
        return f"fd{self.count}"

    def write(self, fd, data, offset):
        self.run(f"os.pwrite({fd}, {data}, {offset})")

    def sync(self, fd):
        self.run(f"os.fsync({fd})")

    def close(self, fd):
        self.run(f"os.close({fd})")

    def is_connected(self):
        with contextlib.suppress(OSError):
            return harness.bricks_connected(str(self.mount.dir)) == 3
        return False


class Library:
    def __init__(self, test, volume):
        self.api = glfs.Api(harness.build_dir() + "/src/api/libgfapi.so.0")
        self.fs, self.close = self.api.new(volume), self.api.close
        self.api.set_volfile_server(self.fs, "tcp", "s1", 0)
        self.api.set_logging(self.fs, test.fresh_dir("library") + "/log", 7)
        self.api.init(self.fs)

    def open(self, name, flags):
        if flags & os.O_CREAT:
            return self.api.creat(self.fs, name, flags, 0o644)
        return self.api.open(self.fs, name, flags)

    def write(self, fd, data, offset):
        self.api.pwrite(fd, data, len(data), offset, 0, None, None)

    def sync(self, fd):
        self.api.fsync(fd, None, None)


class File:
    def __init__(self, test, frontend, name):
        self.test, self.frontend, self.name = test, frontend, name
        self.writer = frontend.open(name, os.O_RDWR | os.O_CREAT)
        frontend.write(self.writer, b"old", OFFSET)
        frontend.sync(self.writer)
        self.reader = frontend.open(name, os.O_RDONLY)

    def change(self):
        self.frontend.write(self.writer, b"new", OFFSET)

    def syncs(self, *fds):
        """A frontend that has not reconnected yet fails without reporting anything."""
        def attempt(fd):
            error = harness.errno_of(self.frontend.sync, fd)
            return error != errno.ENOTCONN and [error]

        return [self.test.await_true(lambda: attempt(fd), "a reply", 60)[0] for fd in fds]

    def open_again(self):
        self.test.await_true(lambda: not harness.errno_of(
            lambda: self.frontend.close(self.frontend.open(self.name, os.O_RDONLY))), "an open", 60)
        return self.frontend.open(self.name, os.O_RDONLY)

    def check_descriptors(self):
        fds = [self.reader, self.writer, self.open_again()]
        self.test.equal(self.syncs(*fds * 2), [EIO] * 3 + [0] * 3, "each descriptor hears once")
        fds.append(self.open_again())
        self.test.equal(self.syncs(fds[-1]), [0], "one that is opened afterwards does not")
        for fd in fds:
            self.frontend.close(fd)

    def check_mount(self, error=EIO):
        meta = self.frontend.open(".meta", os.O_RDONLY)
        self.test.equal(self.syncs(meta, meta), [error, 0], ".meta hears once")
        self.frontend.close(meta)


def check_volume(test, fsync_first, syncfs_first, library):
    for file in fsync_first, syncfs_first:
        test.await_true(file.frontend.is_connected, "all bricks are connected", 90)
    fsync_first.check_descriptors()
    fsync_first.check_mount()
    fsync_first.frontend.mount.hand_over()
    fsync_first.check_mount(0)
    test.await_true(lambda: fsync_first.frontend.mount.log().count("syncfs waits for") == 2,
                    "the new holder's test, during which a report may be repeated")
    test.equal([harness.syncfs(fsync_first.frontend.mount) for _ in range(2)], [EIO, 0],
               "syncfs hears once, after all others")
    test.equal(harness.syncfs(syncfs_first.frontend.mount), EIO, "syncfs hears")
    syncfs_first.frontend.mount.hand_over()
    syncfs_first.check_mount()
    syncfs_first.check_descriptors()
    library.check_descriptors()
    library.frontend.api.fini(library.frontend.fs)
    for file in fsync_first, syncfs_first:
        file.frontend.program.end()
        file.frontend.mount.umount()


def story(test):
    harness.disown_orphans()
    clinic = clinics.Clinic(test, 4)    # the first has no brick, and serves NFS
    disks = [power.Disk(server) for server in clinic.pool.servers[1:]]
    with test.step("files with unsynced writes, and a power cut", limit=600):
        for name, (layout, options) in VOLUMES.items():
            clinic.create(name, layout, {**OPTIONS, **options}, [one.brick(name) for one in disks])
        files = {name: [File(test, Mounted(clinic.pool, name), "first"),
                        File(test, Mounted(clinic.pool, name), "second"),
                        File(test, Library(test, name), "third")] for name in VOLUMES}
        client = nfs.Client("s1")
        exported = {name: client.create(nfs.mount("s1", "/" + name), "nfs") for name in VOLUMES}
        test.run(["sync", "-f", *(disk.dir for disk in disks)])
        verifiers = {name: client.write(file, b"new") for name, file in exported.items()}
        for file in sum(files.values(), []):
            file.change()
        power.cut(disks)
        power.restore(disks)
    for name in VOLUMES:
        with test.step(name, limit=300):
            check_volume(test, *files[name])
            nfs.eventually(test, lambda: nfs.status(client.commit, exported[name]), 0, "a COMMIT")
            test.check(client.commit(exported[name]) != verifiers[name], "NFS has a new verifier")


harness.main(story, __doc__)
