#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Access rules hold on every path: caches obey new rules at once, and a user's change to a file
clears its set-ID bits."""
import contextlib
import ctypes
import errno
import os
import subprocess

import support
from support import glfs, harness, nfs

USER, GROUP = 1002, 1003
SET_ID, CLEARED = 0o6775, 0o775


def private_file(volume):
    mount = volume.pool.mount(volume.name)
    os.mkdir(mount.dir + "/d")
    with open(os.open(mount.dir + "/d/f", os.O_CREAT | os.O_WRONLY, 0o600), "wb") as file:
        file.write(b"secret")
    mount.umount()


def caches_obey_new_rules_at_once(test, volume):
    private_file(volume)
    api, mount = support.ApiView(volume, "d"), support.MountView(volume.mount().path / "d")
    for key in ("server.root-squash", "server.all-squash"):
        for _ in range(3):
            test.equal([view.state("f")[2] for view in (api, mount)], [b"secret"] * 2, "root reads")
        volume.set(key, "on")
        test.equal([harness.errno_of(view.state, "f") for view in (api, mount)],
                   [errno.EACCES] * 2, key)
        volume.set(key, "off")


def the_nfs_server_obeys_new_rules_at_once(test, volume):
    private_file(volume)
    view = support.NfsView(volume, "d")
    file = view.client.lookup(view.dir, "f")
    for key, value in (("server.root-squash", "on"), ("nfs.rpc-auth-reject", "*")) * 2:
        test.equal(view.client.read(file)[0], b"secret", "root reads")
        volume.set(key, value)
        test.equal(nfs.status(view.client.read, file), nfs.ACCES, key)
        volume.server.gluster("volume", "reset", volume.name, key)


class Program:
    """A file of root that USER may write as a member of GROUP."""

    def __init__(self, volume, path=None):
        self.test, self.path = volume.test, path or volume.mount().path / "prog"
        self.backing = [brick.dir + "/prog" for brick in volume.bricks]
        self.path.write_bytes(bytes(1 << 18))
        os.chown(self.path, 0, GROUP)
        self.path.chmod(CLEARED)

    def check(self, what, change, expected=CLEARED, mode=SET_ID):
        self.path.chmod(mode)
        change()
        self.test.equal({os.stat(path).st_mode & 0o7777 for path in self.backing
                         if os.path.exists(path)}, {expected}, what)


@contextlib.contextmanager
def as_user(api):
    api.setfsuid(USER)
    api.setfsgid(USER)
    api.setfsgroups(1, ctypes.byref(ctypes.c_uint32(GROUP)))
    yield
    api.setfsuid(0)
    api.setfsgid(0)
    api.setfsgroups(0, None)


def libgfapi_clears_set_id_bits(test, volume):
    program = Program(volume)
    view = support.ApiView(volume, "/")
    api, fs = view.api, view.fs
    with as_user(api):
        fd, source = api.open(fs, "prog", os.O_RDWR), api.open(fs, "prog", os.O_RDONLY)
        handle = api.h_lookupat(fs, None, "prog", ctypes.byref(glfs.Stat()), 0)
        for what, change in {
            "write": lambda: (api.put(fd, b"x"), api.fsync(fd, None, None)),
            "a large write": lambda: api.put(fd, bytes(3 << 20)),
            "a write to a later shard": lambda: api.pwrite(fd, b"x", 1, 100 << 20, 0, None, None),
            "anonymous write": lambda: (api.h_anonymous_write(fs, handle, b"x", 1, 0),
                                        api.fsync(fd, None, None)),
            "fallocate": lambda: api.fallocate(fd, 0, 0, 4096),
            "discard": lambda: api.discard(fd, 0, 4096),
            "zerofill": lambda: api.zerofill(fd, 0, 4096),
            "copy_file_range": lambda: api.copy_file_range(source, None, fd, None, 9, 0,
                                                           None, None, None),
            "ftruncate": lambda: api.ftruncate(fd, 9, None, None),
            "truncate": lambda: api.truncate(fs, "prog", 5),
            "O_TRUNC": lambda: api.close(api.open(fs, "prog", os.O_WRONLY | os.O_TRUNC)),
            "creat": lambda: api.close(api.creat(fs, "prog", os.O_WRONLY | os.O_TRUNC, 0o600)),
        }.items():
            program.check(what, change)
        for _ in range(test.number(1, 300)):
            for _ in range(8):      # enough for write-behind
                api.put(fd, b"x")
            program.check("a write in a stream",
                          lambda: (api.put(fd, b"x"), api.fsync(fd, None, None)))
    program.check("root keeps them", lambda: (api.put(fd, b"x"), api.fsync(fd, None, None)), SET_ID)
    api.h_close(handle)
    api.close(source)
    api.close(fd)


def nfs_clears_set_id_bits(test, volume):
    program = Program(volume)
    view = support.NfsView(volume, ".")
    file, user = view.client.lookup(view.dir, "prog"), nfs.Client("s1", (USER, GROUP))
    for _ in range(2):          # the second time the permission is cached
        program.check("WRITE", lambda: user.write(file, b"x"))
        program.check("truncation", lambda: user.set(file, size=5))


def a_mount_clears_bits_that_another_has_set(test, volume):
    program, path = Program(volume), volume.mount(on=volume.server).path / "prog"
    with subprocess.Popen(["sh", "-c", 'exec 3<>"$0"; while read _; do echo >&3; echo; done', path],
                          user=USER, group=GROUP, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          bufsize=0) as writer:
        def write():
            writer.stdin.write(b"\n")
            writer.stdout.readline()

        write()
        program.check("a write to a file that was open before", write)


def a_squashed_root_clears_set_id_bits(test, volume):
    admin = volume.mount(on=volume.server, args=["--no-root-squash"]).path
    program = Program(volume, admin / "prog")
    path, view = volume.mount().path / "prog", support.ApiView(volume, "/")
    api, fs = view.api, view.fs
    program.path.chmod(0o777)
    fd, handle = os.open(path, os.O_RDWR), api.open(fs, "prog", os.O_RDWR)
    on_open_files = {
        "write": lambda: (os.write(fd, b"x"), os.fsync(fd)),
        "ftruncate": lambda: os.ftruncate(fd, 9000),
        "fallocate": lambda: os.posix_fallocate(fd, 0, 4096),
        "copy_file_range": lambda: os.copy_file_range(fd, fd, 9, 0, 100),
        "glfs_write": lambda: (api.put(handle, b"x"), api.fsync(handle, None, None)),
        "glfs_ftruncate": lambda: api.ftruncate(handle, 9, None, None),
    }
    by_path = {
        "truncate": lambda: os.truncate(path, 5),
        "O_TRUNC": lambda: os.close(os.open(path, os.O_WRONLY | os.O_TRUNC)),
        "glfs_truncate": lambda: api.truncate(fs, "prog", 5),
        "glfs_open": lambda: api.close(api.open(fs, "prog", os.O_WRONLY | os.O_TRUNC)),
    }
    for what, change in (on_open_files | by_path).items():
        program.check(f"root keeps them: {what}", change, SET_ID)
    for key in ("server.root-squash", "server.all-squash"):
        volume.set(key, "on")
        for what, change in (on_open_files | by_path).items():
            program.check(f"{key}: {what}", change, 0o777, 0o6777)
        for what, change in on_open_files.items():
            program.check(f"{key}: {what} after the permission has gone", change)
        program.check("an exempt root keeps them", lambda: program.path.write_bytes(b"x"), SET_ID)
        volume.set(key, "off")
    api.close(handle)
    os.close(fd)


support.main([
    caches_obey_new_rules_at_once,
    the_nfs_server_obeys_new_rules_at_once,
    libgfapi_clears_set_id_bits,
    nfs_clears_set_id_bits,
    a_mount_clears_bits_that_another_has_set,
    a_squashed_root_clears_set_id_bits,
], __doc__, leases=True)
