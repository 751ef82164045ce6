#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What has been removed gives ENOENT by name, and still answers fstat."""
import contextlib
import ctypes
import errno
import glob
import os
import random
import shutil
import stat
import subprocess

import workers
import harness


def ignoring(*errors):
    """Makes a step of several calls, each of which may fail with these errors."""
    def run(*calls):
        for call in calls:
            try:
                call()
            except OSError as error:
                if error.errno not in errors:
                    raise
    return run


def fill(top, *_):
    entry = top / str(random.randrange(3)) / "entry"
    ignoring(errno.ENOENT, errno.EEXIST)(entry.parent.mkdir, lambda: entry.write_bytes(b""),
                                         entry.read_bytes)


def fill_and_examine(top, *_):
    directory = top / str(random.randrange(3))
    entry = directory / "entry"
    ignoring(errno.ENOENT, errno.EEXIST)(
        directory.mkdir, lambda: entry.write_bytes(b"x"), entry.read_bytes, entry.stat,
        lambda: os.utime(entry), lambda: os.listdir(directory), lambda: os.utime(directory),
        lambda: os.link(entry, directory / "link"), (directory / "link").unlink)


def prune(top, *_):
    directory = top / str(random.randrange(3))
    ignoring(errno.ENOENT, errno.ENOTEMPTY)((directory / "entry").unlink, directory.rmdir)


def a_pruned_cache_gives_no_estale(test, volume):
    mounts = [volume.mount().path, volume.mount().path]
    steps = fill, fill_and_examine, prune
    errors = workers.together([(step, top) for top in mounts for step in steps], test.number(4, 40))
    test.equal(errors, [set()] * 6, "unexpected errors")


def a_name_is_made_in_the_directory_that_the_path_has_now(test, volume):
    """The kernel keeps an outdated entry here, so that no race is needed."""
    volume.set("performance.cache-lease", "off")
    mount = volume.mount(args=["--entry-timeout=600", "--attribute-timeout=600"]).path
    other = volume.mount().path
    (mount / "file").touch()
    calls = {"mkdir": lambda path: os.mkdir(f"{path}/"), "mknod": os.mkfifo,
             "symlink": lambda path: os.symlink("x", path),
             "link": lambda path: os.link(mount / "file", path)}
    for name, make in calls.items():
        for directory, expected in (f"{name}-replaced", 0), (f"{name}-removed", errno.ENOENT):
            (other / directory).mkdir()
            (mount / directory).stat()
            (other / directory).rmdir()
            if not expected:
                (other / directory).mkdir()
            test.equal(harness.errno_of(make, mount / directory / "new"), expected, directory)
    (other / "outer").mkdir()
    (mount / "outer").stat()
    (other / "outer").rmdir()
    (other / "outer/inner").mkdir(parents=True)
    test.equal(harness.errno_of(os.mkdir, mount / "outer/inner/new"), 0, "an outer directory")


def a_rename_in_a_moved_directory_changes_both_names(test, volume):
    """Another mount has given the directory a new parent, and this one has not looked since."""
    here, other = volume.mount().path, volume.mount().path
    for name in "incoming", "ready", "kept":
        (here / name).mkdir()
    for number, leaves in enumerate([True, False] * 3):
        inside, outside = here / f"ready/{number}/f", here / f"kept/{number}"
        (here / f"incoming/{number}").mkdir()
        (here / f"incoming/{number}/f").write_text("inside")
        outside.write_text("outside")
        (other / f"incoming/{number}").rename(other / f"ready/{number}")
        old, new = (inside, outside) if leaves else (outside, inside)
        old.rename(new)
        test.check(not old.exists(), "the old name is gone")
        old.write_text("next")
        test.equal(new.read_text(), "inside" if leaves else "outside", "the renamed file")


def a_bound_file_keeps_its_contents(test, volume):
    """Each is bound in a mount namespace of its own, as for a container."""
    top, containers = volume.mount().path, []
    for name in "replaced", "also removed":
        (top / name).write_text("former")
        containers.append(subprocess.Popen(
            ["unshare", "--mount", "sh", "-ec",
             'touch "$1"; mount --bind "$0" "$1"; echo; read -r _; cat "$1"; stat -c " %s" "$1"',
             top / name, test.fresh_dir("container") + "/bound"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        containers[-1].stdout.readline()
    (top / "draft").write_text("edited")
    (top / "draft").rename(top / "replaced")
    (top / "also removed").unlink()
    test.equal([one.communicate("\n")[0] for one in containers], ["former 6\n"] * 2, "they read")
    test.equal((top / "replaced").read_text(), "edited", "the name")
    test.await_true(lambda: not any(glob.glob(brick.path + "/.glusterfs/unlink/????????-*")
                                    for brick in volume.bricks),
                    "the bricks delete the files when the containers have ended")


def replace(top, number, _):
    (top / f"new{number}").write_bytes(b"new")
    (top / f"new{number}").replace(top / "file")


def use(top, *_):
    path = top / "file"
    path.stat(), path.read_bytes(), path.write_bytes(b"other"), path.chmod(0o600), os.utime(path)


def a_replaced_name_is_never_missing(test, volume):
    one, other = volume.mount().path, volume.mount().path
    (one / "file").touch()
    errors = workers.together([(replace, one), (use, other), (use, other)], test.number(3, 30))
    test.equal(errors, [set()] * 3, "errors")


def a_file_that_another_mount_appends_to_can_be_linked(test, volume):
    one, other = volume.mount().path, volume.mount().path
    for number in range(test.number(30, 1500)):
        replace(one, 0, number)
        with open(other / "file", "ab", 0) as file:
            file.write(b"more")
            os.fsync(file.fileno())
        os.link(one / "file", one / "link")
        test.require((one / "link").read_bytes() == b"newmore", "the link has both writes")
        with contextlib.suppress(FileNotFoundError):
            (random.choice((one, other)) / "link").unlink()


def what_is_in_use_answers_fstat(test, volume):
    mount = volume.mount().path
    kinds = {"fifo": (os.mkfifo, os.O_RDWR, os.unlink),
             "directory": (os.mkdir, os.O_PATH, os.rmdir),
             "file": (lambda path: path.write_bytes(b"12345"), os.O_PATH, os.unlink),
             "symlink": (lambda path: path.symlink_to("x"), os.O_PATH | os.O_NOFOLLOW, os.unlink)}
    for who, remover in (("this mount", mount), ("another mount", volume.mount().path)):
        for name, (make, flags, remove) in kinds.items():
            make(mount / name)
            fd = os.open(mount / name, flags)
            before = os.fstat(fd)
            remove(remover / name)
            test.await_true(lambda fd=fd: os.fstat(fd).st_nlink == 0, f"{name} has no links")
            after = os.fstat(fd)
            test.equal((after.st_mode, after.st_ino, after.st_size, after.st_mtime_ns),
                       (before.st_mode, before.st_ino, before.st_size, before.st_mtime_ns),
                       f"a {name} that {who} has removed")
            test.await_true(lambda name=name: not os.path.lexists(mount / name), "the name is gone")
            os.close(fd)


def a_removed_working_directory_is_empty(test, volume):
    mount, other = volume.mount().path, volume.mount().path
    for remover in mount, other:
        (mount / "d").mkdir()
        with contextlib.chdir(mount / "d"):
            (remover / "d").rmdir()
            test.check(stat.S_ISDIR(os.stat(".").st_mode), "stat of the working directory")
            for call in os.mkdir, os.stat, lambda name: open(name, "wb"):
                test.equal(harness.errno_of(call, "new"), errno.ENOENT, "a name in it")
        test.await_true(lambda: not (mount / "d").exists(), "the name is gone")


def the_listing_of_a_removed_directory_ends(test, volume):
    mount, other = volume.mount().path, volume.mount().path
    libc = ctypes.CDLL(None)
    (mount / "d").mkdir()
    for name in "abc":
        (mount / "d" / name).touch()
    first, second = (os.open(mount / "d", os.O_RDONLY) for _ in range(2))
    page = ctypes.create_string_buffer(32)
    test.require(libc.getdents64(first, page, len(page)) > 0, "one entry is listed")
    shutil.rmtree(other / "d")
    os.lseek(second, os.lseek(first, 0, os.SEEK_CUR), os.SEEK_SET)
    test.equal(os.listdir(second), [], "the entries after it")
    test.equal(harness.errno_of(os.fsync, first), 0, "fsync of the directory")
    os.close(first)
    os.close(second)


workers.main([a_pruned_cache_gives_no_estale, a_name_is_made_in_the_directory_that_the_path_has_now,
              a_rename_in_a_moved_directory_changes_both_names, a_replaced_name_is_never_missing,
              a_file_that_another_mount_appends_to_can_be_linked, what_is_in_use_answers_fstat,
              a_removed_working_directory_is_empty,
              a_bound_file_keeps_its_contents, the_listing_of_a_removed_directory_ends], __doc__)
