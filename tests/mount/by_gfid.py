#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""--aux-gfid-mount: files are reached as .gfid/GFID, and those who use the same by their names notice
nothing of it. On bricks of both kinds."""
import errno
import fcntl
import multiprocessing
import os
import re
import sys
import time
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
from genuine import read

ROOT = "00000000-0000-0000-0000-000000000001"
UNKNOWN = "11111111-2222-4333-8444-555555555555"
DIRECTORIES = 200           # that are forgotten again


class Tree:
    """d/sub/deep and f of a mount, and their gfids."""

    def __init__(self, mount):
        self.top, self.door = mount.dir, mount.dir + "/.gfid/"
        os.makedirs(self.top + "/d/sub")
        harness.write_text(self.top + "/d/sub/deep", "deep")
        harness.write_text(self.top + "/f", "text")
        self.f, self.d, self.sub = (self.by_gfid(name) for name in ("f", "d", "d/sub"))

    def by_gfid(self, name):
        return self.door + os.getxattr(self.top + "/" + name, "glusterfs.gfid.string",
                                       follow_symlinks=False).decode()


def identity(path):
    stat = os.lstat(path)
    return stat.st_ino, stat.st_dev, oct(stat.st_mode), stat.st_nlink, stat.st_size


def files(test, tree):
    test.check(".gfid" not in os.listdir(tree.top), "the root does not list it")
    for name in "f", "d", "d/sub", "d/sub/deep":
        test.equal(identity(tree.by_gfid(name)), identity(tree.top + "/" + name), name)
    test.equal(read(tree.f), "text", "a file is read")
    harness.write_text(tree.f, "longer text")
    os.chmod(tree.f, 0o640)
    os.setxattr(tree.f, "user.a", b"value")
    test.equal(read(tree.top + "/f"), "longer text", "and written")
    test.equal(os.stat(tree.top + "/f").st_mode & 0o777, 0o640, "its mode")
    test.equal(os.getxattr(tree.top + "/f", "user.a"), b"value", "an xattr")
    os.link(tree.f, tree.top + "/again")
    test.equal(os.stat(tree.top + "/f").st_nlink, 2, "it gets another name")
    os.symlink("f", tree.top + "/link")
    test.equal(os.readlink(tree.by_gfid("link")), "f", "a symbolic link")


def directories(test, tree):
    test.equal(os.listdir(tree.d), ["sub"], "a directory is listed")
    test.equal(sorted(os.listdir(tree.door + ROOT)), sorted(os.listdir(tree.top)), "the root, too")
    test.equal(os.getxattr(tree.sub, "glusterfs.ancestry.path").rstrip(b"\0"), b"/d/sub", "its path")
    test.equal(read(tree.d + "/sub/deep"), "deep", "a file below it")
    harness.write_text(tree.d + "/new", "new")
    os.makedirs(tree.d + "/a/b")
    test.equal(read(tree.top + "/d/new"), "new", "a new file")
    test.check(os.path.isdir(tree.top + "/d/a/b"), "new directories")
    os.rename(tree.d + "/new", tree.sub + "/moved")
    os.rename(tree.d + "/a", tree.top + "/a")
    test.check(os.path.isdir(tree.top + "/a/b"), "a directory moves out")
    os.rename(tree.top + "/a", tree.sub + "/a")
    test.equal(sorted(os.listdir(tree.top + "/d/sub")), ["a", "deep", "moved"], "and in again")
    os.rmdir(tree.sub + "/a/b")
    os.rmdir(tree.sub + "/a")
    os.unlink(tree.sub + "/moved")
    test.equal(os.listdir(tree.top + "/d/sub"), ["deep"], "removals")


def locks(test, tree):
    fds = [os.open(path, os.O_RDONLY) for path in (tree.f, tree.top + "/f")]
    fcntl.flock(fds[0], fcntl.LOCK_EX)
    test.equal(harness.errno_of(fcntl.flock, fds[1], fcntl.LOCK_EX | fcntl.LOCK_NB), errno.EAGAIN,
               "a file that is locked by its gfid")
    os.close(fds[0])
    fcntl.flock(fds[1], fcntl.LOCK_EX)
    os.close(fds[1])


def refusals(test, tree):
    door, top = tree.door, tree.top
    for number, what, function, *args in (
            (errno.ENOENT, "an unknown gfid", os.stat, door + UNKNOWN),
            (errno.ENOENT, "no gfid", os.stat, door + "f"),
            (errno.ENOENT, "the null gfid", os.stat, door + ROOT[:-1] + "0"),
            (errno.EOPNOTSUPP, "a list of all", os.listdir, door),
            (errno.EPERM, "a new file", os.mknod, door + UNKNOWN),
            (errno.EPERM, "a new directory", os.mkdir, door + UNKNOWN),
            (errno.EPERM, "unlink", os.unlink, tree.f), (errno.EPERM, "rmdir", os.rmdir, tree.sub),
            (errno.EPERM, "rename from", os.rename, tree.f, top + "/x"),
            (errno.EPERM, "rename to", os.rename, top + "/f", door + UNKNOWN),
            (errno.EPERM, "link to", os.link, top + "/f", door + UNKNOWN),
            (errno.EPERM, "its own rename", os.rename, top + "/.gfid", top + "/x"),
            (errno.EPERM, "its own removal", os.rmdir, top + "/.gfid"),
            (errno.EPERM, "its mode", os.chmod, door, 0o700)):
        test.equal(harness.errno_of(function, *args), number, what)
    test.equal(read(top + "/f"), "longer text", "the file is where it was")


def names_stay(test, tree):
    """Linux would move a directory to where it was found last."""
    os.chdir(tree.top + "/d/sub")
    for path in tree.sub, tree.d + "/sub", tree.door + ROOT + "/d/sub", tree.sub:
        test.equal(os.listdir(path), ["deep"], path[len(tree.top):])
        test.equal(os.getcwd(), tree.top + "/d/sub", "who works there stays")
    os.chdir(tree.sub)
    test.equal(os.listdir(tree.d + "/sub"), os.listdir(tree.top + "/d/sub"), "the other way round")
    test.equal(os.getcwd(), tree.sub, "who came by gfid stays")
    os.chdir("/")


def changes_are_seen(test, tree):
    """At once, though names are believed for a second."""
    harness.write_text(tree.top + "/d/gone", "")
    file, folder = tree.by_gfid("d/gone"), tree.d + "/gone"
    test.check(os.path.exists(file) and os.path.exists(folder), "it is there")
    os.unlink(tree.top + "/d/gone")
    test.check(not os.path.exists(file) and not os.path.exists(folder), "it is gone")
    named = tree.top + "/d/gone"
    harness.write_text(named, "")
    os.unlink(folder)
    test.check(not os.path.exists(named), "what is removed by gfid is gone by name")
    harness.write_text(tree.top + "/moving", "")
    os.rename(tree.top + "/moving", folder)
    os.unlink(named)
    test.check(not os.path.exists(folder), "what was renamed by gfid is gone after its removal")
    for changed, other, mode in (tree.d, tree.top + "/d", 0o700), (tree.top + "/d", tree.d, 0o755):
        os.stat(other)
        os.chmod(changed, mode)
        test.equal(os.stat(other).st_mode & 0o777, mode, "the mode through the other path")


def walk(paths, until):
    while time.monotonic() < until:
        for path in paths:
            os.listdir(path)
            os.stat(path + "/deep")


def walks_do_not_disturb(test, tree):
    """Each way to a directory has a number of its own, so none takes it from another."""
    paths = [tree.sub, tree.d + "/sub", tree.door + ROOT + "/d/sub", tree.top + "/d/sub"]
    until = time.monotonic() + test.number(1, 20)
    with multiprocessing.get_context("fork").Pool(len(paths)) as pool:
        pool.starmap(walk, [(paths[i:] + paths[:i], until) for i in range(len(paths))])
    test.ok("nobody met an error")


def inodes(mount):
    return int(re.search(r"itable\.active_size=(\d+)", mount.statedump()).group(1))


def what_is_gone_is_forgotten(test, mount, tree):
    before = inodes(mount)
    names = ["x%d" % number for number in range(DIRECTORIES)]
    for name in names:
        os.mkdir(tree.d + "/" + name)
    paths = [tree.by_gfid("d/" + name) for name in names]
    for path in paths:
        os.stat(path)
    test.check(inodes(mount) >= before + DIRECTORIES, "they are known")
    for name in names:
        os.rmdir(tree.top + "/d/" + name)
    paths += [tree.d + "/" + name for name in names]
    test.equal({harness.errno_of(os.stat, path) for path in paths}, {errno.ENOENT}, "they are gone")
    test.check(harness.wait_for(lambda: inodes(mount) <= before + 5, 10)[0],
               "and forgotten: %d, %d before" % (inodes(mount), before))


def a_limit_counts_them(test, brick):
    """Directories that were only ever looked at by their gfids."""
    maker = test.mount("ours", brick, name="maker")
    for number in range(DIRECTORIES):
        os.mkdir("%s/many%d" % (maker.dir, number))
    maker.umount()
    mount = test.mount("ours", brick, name="limited",
                       extra_args=["--aux-gfid-mount", "--lru-limit=%d" % (DIRECTORIES // 4)])
    for number in range(DIRECTORIES):
        gfid = os.getxattr("%s/many%d" % (brick.dir, number), "trusted.gfid")
        os.stat("%s/.gfid/%s" % (mount.dir, uuid.UUID(bytes=gfid)))
    test.check(harness.wait_for(lambda: inodes(mount) <= DIRECTORIES // 4 + 5, 10)[0],
               "most are forgotten: %d" % inodes(mount))
    mount.umount()


def not_without_the_flag(test, brick):
    mount = test.mount("ours", brick, name="plain")
    test.equal(harness.errno_of(os.stat, mount.dir + "/.gfid"), errno.ENOENT, "there is no .gfid")
    os.mkdir(mount.dir + "/.gfid")
    os.rmdir(mount.dir + "/.gfid")
    mount.umount()


def story(test):
    for kind in harness.KINDS:
        with test.step("a brick of " + kind, limit=120):
            brick = test.brick(kind)
            mount = test.mount("ours", brick, extra_args=["--aux-gfid-mount"])
            tree = Tree(mount)
            files(test, tree)
            directories(test, tree)
            locks(test, tree)
            refusals(test, tree)
            names_stay(test, tree)
            changes_are_seen(test, tree)
            walks_do_not_disturb(test, tree)
            what_is_gone_is_forgotten(test, mount, tree)
            mount.umount()
            not_without_the_flag(test, brick)
            if kind == "ours":
                a_limit_counts_them(test, brick)
            brick.stop()


harness.main(story, __doc__)
