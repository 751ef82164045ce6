#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount reads back what it has just written, and every later change of it."""
import concurrent.futures
import contextlib
import functools
import io
import itertools
import mmap
import os
import pathlib
import random
import tempfile

import support

SIZE = 2 << 20
OLD, NEW = b"a" * SIZE, b"b" + b"a" * (SIZE - 1)
RANDOM = random.Random(1).randbytes(SIZE + 1234)


def write_and_read(test, path, write=lambda path: path.write_bytes(OLD), data=OLD):
    path.unlink(missing_ok=True)
    write(path)
    test.check(path.name in os.listdir(path.parent) and path.stat().st_size == len(data),
               f"{path.name} is listed with its size")
    test.check(path.read_bytes() == path.read_bytes() == data, f"{path.name} reads as written")


def write_pieces(path, mode, sizes):
    source = io.BytesIO(RANDOM)
    with open(path, mode, 0) as file:
        for size in itertools.cycle(sizes):
            if not file.write(source.read(size)):
                break


def overwrite(path):
    """Changes the first byte, but neither the size nor the mtime."""
    before = path.stat()
    with open(path, "r+b") as file:
        file.write(NEW[:1])
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def ordinary_writers_read_back_their_files(test, volume):
    mount, other = volume.mount(), volume.mount()
    source = other.path / "source"
    source.write_bytes(RANDOM)
    for name, script in (("copied", 'cp -p "$0" "$1"'),
                         ("synced", 'dd if="$0" of="$1" bs=1M conv=fsync'),
                         ("truncated", 'echo old > "$1"; cat "$0" > "$1"'),
                         ("renamed", 'cat "$0" > "$1.new"; mv "$1.new" "$1"'),
                         ("examined", '(head -c 99999; stat "$1" >&2; cat) < "$0" > "$1"')):
        write_and_read(test, mount.path / name,
                       lambda path, script=script: test.run(["sh", "-ec", script, source, path]),
                       RANDOM)
    for mode in ("wb", "ab", "w+b"):
        for sizes in ([65536], [10240], [1, 40000, 4095, 700001, 3]):
            write_and_read(test, mount.path / f"{mode}-{sizes[0]}",
                           functools.partial(write_pieces, mode=mode, sizes=sizes), RANDOM)


def attributes_are_current(test, volume):
    mount, other = volume.mount(), volume.mount()
    path = mount.path / "f"
    path.write_bytes(OLD)
    for when in ("before", "after"):
        here, there = path.stat(), (other.path / "f").stat()
        test.equal(here.st_mtime_ns, there.st_mtime_ns, f"the mtime {when} the first read")
        test.check(min(here.st_atime, there.st_atime) > 0, "the atime is a real one")
        path.read_bytes()


def many_files_are_opened_at_once(test, volume):
    mount = volume.mount()
    paths = [mount.path / str(number) for number in range(24)]
    data = RANDOM[:200000]
    with concurrent.futures.ThreadPoolExecutor(len(paths)) as threads:
        list(threads.map(lambda path: path.write_bytes(data), paths))
        test.check(set(threads.map(pathlib.Path.read_bytes, paths)) == {data}, "their data")


def store_through_mapping(fd):
    with open(f"/proc/self/fd/{fd}", "r+b") as file, mmap.mmap(file.fileno(), 0) as mapping:
        mapping[-3:] = b"new"


def later_changes_by_the_writer_are_seen(test, volume):
    mount = volume.mount()
    changes = {"overwrite": lambda fd: os.pwrite(fd, b"new", len(RANDOM) - 5),
               "append": lambda fd: os.write(fd, b"new"),
               "truncate": lambda fd: (os.ftruncate(fd, 5), os.ftruncate(fd, len(RANDOM))),
               "mapping": store_through_mapping}

    def result(path, mode, change, is_read_first):
        with open(path, mode, 0) as writer, contextlib.ExitStack() as stack:
            writer.write(RANDOM)
            reader = stack.enter_context(open(path, "rb", 0)) if is_read_first else None
            change(writer.fileno())
            return reader.read() if reader else path.read_bytes()

    for name, mode, is_read_first in itertools.product(changes, ("wb", "w+b"), (False, True)):
        path = mount.path / f"{name}-{mode}-{is_read_first}"
        how = mode, changes[name], is_read_first
        with tempfile.NamedTemporaryFile() as local:
            test.check(result(path, *how) == result(pathlib.Path(local.name), *how), path.name)


def changes_before_and_after_the_close_are_seen(test, volume):
    mount = volume.mount()
    path = mount.path / "f"
    for who, changed in (("another mount", volume.mount().path / "f"), ("this mount", path)):
        write_and_read(test, path)
        overwrite(changed)
        test.check(path.read_bytes() == NEW, f"a change by {who} after the close")
        write_and_read(test, path)
        with open(path, "rb", 0) as reader:
            overwrite(changed)
            test.check(reader.read() == NEW, f"a change by {who} under a reader")
        path.unlink()
        with open(path, "wb", 0) as writer:
            writer.write(OLD)
            os.fsync(writer.fileno())
            overwrite(changed)
        test.check(path.read_bytes() == NEW, f"a change by {who} before the close")


def a_change_without_a_recall_is_seen(test, volume):
    mount, other = volume.mount(), volume.mount()
    write_and_read(test, mount.path / "first")
    with open(mount.path / "f", "wb", 0) as writer:
        writer.write(OLD[:SIZE // 2])
        os.fsync(writer.fileno())
        for command in ("stop", "start"):       # the bricks forget their leases
            volume.server.gluster("volume", command, volume.name)
        for one in (mount, other):
            test.await_true(lambda one=one: not test.run(["touch", one.dir], ok=None).status,
                            "the mount has reconnected", support.LIMIT_S)
        overwrite(other.path / "f")
        writer.write(OLD[SIZE // 2:])
    test.check((mount.path / "f").read_bytes() == NEW, "the other mount's change")


support.main([
    ordinary_writers_read_back_their_files,
    attributes_are_current,
    many_files_are_opened_at_once,
    later_changes_by_the_writer_are_seen,
    changes_before_and_after_the_close_are_seen,
    a_change_without_a_recall_is_seen,
], __doc__)
