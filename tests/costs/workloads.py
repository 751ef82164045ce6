# SPDX-License-Identifier: LGPL-2.1-or-later
"""Everyday work, in the order in which it runs. Each function checks what it reads. `fs` is one of
frontends.py. A workload that reads starts with a directory that the client has not seen."""
import contextlib
import os

FILES, LISTED, STEPS = 32, 100, 16
SMALL, LARGE = bytes(range(256)) * 16, bytes(range(256)) * 4096 * 2
NEW_FILES = 64      # from so many on, a mount has each brick sync its file system
WORKLOADS = {}


def names(count=FILES):
    return [f"f{number:03}" for number in range(count)]


def plant(top):
    """What the workloads find. `top` is a pathlib.Path on another mount."""
    for directory, count, data in (("listed", LISTED, b""), ("named", FILES, b""),
                                   ("read", FILES, SMALL), ("large", 1, LARGE),
                                   ("database", 1, SMALL * 64), ("new", 0, b""),
                                   ("shared", 0, b"")):
        (top / directory).mkdir(0o770)
        for name in names(count):
            (top / directory / name).write_bytes(data)


def workload(name, needs=None):
    """`needs` is a method that not every frontend has."""
    def add(function):
        WORKLOADS[name] = (function, needs)
        return function
    return add


@workload("list again")
@workload("list")
def list_with_attributes(fs):
    assert fs.sizes("listed") == dict.fromkeys(names(LISTED), 0)


@workload("stat by name")
def stat_by_name(fs):
    assert [fs.size("named/" + name) for name in names()] == [0] * FILES


@workload("missing names")
def look_for_missing_names(fs):
    for name in names():
        with contextlib.suppress(FileNotFoundError):
            assert fs.size("listed/no" + name) is None


@workload("read small again")
@workload("read small")
def read_small_files(fs):
    assert [fs.read("read/" + name) for name in fs.sizes("read")] == [SMALL] * FILES


@workload("read large")
def read_a_large_file(fs):
    assert fs.read("large/f000") == LARGE


@workload("create")
def create_small_files(fs):
    for name in names(NEW_FILES):
        fs.create("new/" + name, SMALL)


@workload("sync mount", needs="sync_all")
def sync_the_mount(fs):
    fs.sync_all()


@workload("read own")
def read_own_files(fs):
    assert [fs.read("new/" + name) for name in names()] == [SMALL] * FILES


@workload("chmod")
def change_modes(fs):
    for name in names():
        fs.chmod("new/" + name, 0o640)


@workload("rename")
def rename_files(fs):
    for name in names():
        fs.rename("new/" + name, "new/x" + name)


@workload("remove")
def remove_files(fs):
    for name in names(NEW_FILES)[FILES:]:
        fs.remove("new/" + name)


@workload("mkdir")
def make_directories(fs):
    for name in names(STEPS):
        fs.mkdir("new/d" + name)


@workload("write large")
def write_a_large_file(fs):
    fs.create("new/large", LARGE, is_synced=True)


@workload("play own")
def read_a_large_file_that_was_just_written(fs):
    fs.create("new/frame", LARGE, is_synced=True)
    file = fs.open("new/frame", os.O_RDONLY)
    for offset in range(0, len(LARGE), 16384):
        assert fs.pread(file, 16384, offset) == LARGE[:16384]
    fs.close(file)


@workload("update")
def read_write_and_sync_blocks(fs):
    file = fs.open("database/f000")
    for step in range(STEPS):
        assert fs.pread(file, len(SMALL), (63 - step) * len(SMALL)) == SMALL
        fs.pwrite(file, SMALL, step * len(SMALL))
        fs.fsync(file)
    fs.close(file)


@workload("locked reads", needs="lock")
def read_under_locks(fs):
    file = fs.open("database/f000")
    for _ in range(STEPS):
        fs.lock(file, True)
        assert fs.pread(file, len(SMALL), 0) == SMALL
        fs.lock(file, False)
    fs.close(file)


@workload("create in turns")
def create_in_turns_with_another_host(fs):
    for name in names(STEPS):
        os.mknod(f"{fs.other}/shared/other{name}")
        fs.create("shared/" + name, b"")
