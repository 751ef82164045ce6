# SPDX-License-Identifier: LGPL-2.1-or-later
"""Work that no cache can answer: one mount writes, and another reads or competes."""
import contextlib
import errno
import multiprocessing
import os
import pathlib
import shlex
import shutil
import sqlite3
import sys
import tempfile
import time
from typing import Iterator

from .everyday import MB_PER_MIB, SETTLE_S, stopwatch, write_archive
from .target import Target

BLOCK = b"x" * 4096


def make_directories(count: int, parent: pathlib.Path) -> None:
    for number in range(count):
        (parent / f"d{number}").mkdir()


def create_files(count: int, syncs: bool, directory: pathlib.Path) -> None:
    directory.mkdir(exist_ok=True)
    for number in range(count):
        with open(directory / f"{os.getpid()}.{number}", "wb", buffering=0) as file:
            file.write(BLOCK)
            if syncs:
                os.fsync(file.fileno())


def run_writer(count: int, directory: pathlib.Path) -> None:
    try:
        create_files(count, False, directory)
    except OSError as error:
        sys.exit(error.errno or errno.EIO)
    except KeyboardInterrupt:
        sys.exit(errno.EINTR)


def create_in_parallel(count: int, directories: list[pathlib.Path]) -> None:
    """The writers share no lock: a multiprocessing.Pool can hang when a signal ends a worker."""
    writers = []
    try:
        for directory in directories:
            writer = multiprocessing.Process(target=run_writer, args=(count, directory))
            writer.start()
            writers.append(writer)
        for writer, directory in zip(writers, directories):
            writer.join()
            if writer.exitcode:
                number = writer.exitcode if writer.exitcode > 0 else errno.EINTR
                raise OSError(number, os.strerror(number), str(directory))
    finally:
        for writer in writers:
            writer.kill()
            writer.join()


def commit_rows(count: int, path: pathlib.Path) -> None:
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.execute("create table numbers(value)")
        for number in range(count):
            database.execute("insert into numbers values(?)", (number,))
            database.commit()


def publish_and_read(count: int, here: pathlib.Path, there: pathlib.Path) -> None:
    for number in range(count):
        (here / "draft").write_text(str(number))
        (here / "draft").rename(here / "final")
        with contextlib.suppress(OSError):      # some systems let the other mount lag
            (there / "final").read_text()


def overwrite_and_sync(count: int, path: pathlib.Path) -> None:
    blocks = path.stat().st_size // len(BLOCK)
    with open(path, "r+b", buffering=0) as file:
        for number in range(count):
            os.pwrite(file.fileno(), BLOCK, number * 7919 % blocks * len(BLOCK))
            os.fdatasync(file.fileno())


def measure(target: Target, files: int, large_mib: int) -> Iterator[tuple[str, float, str]]:
    """Yields the name, rate and unit of each task. `files` is the size of the tree."""
    here = pathlib.Path(tempfile.mkdtemp(dir=target.directory))
    there = pathlib.Path(target.other or target.directory, here.name)
    timed, few, large_mb = stopwatch(target, here), files // 3, large_mib * MB_PER_MIB
    other = shlex.quote(str(there))

    with tempfile.TemporaryDirectory() as source:
        write_archive(f"{source}/archive", files)
        target.run(["tar", "-C", source, "-xf", f"{source}/archive"])
        yield timed("copy a tree", files, f"cp -a {shlex.quote(source)}/tree .")
    time.sleep(SETTLE_S)
    yield timed("find, other mount", files, f"find {other}/tree -size +1")
    yield timed("tar, other mount", files, f"tar -C {other} -c tree | cat >/dev/null")
    yield timed("chmod -R", files, "chmod -R g+w tree")
    yield timed("mkdir", few, lambda: make_directories(few, here))
    yield timed("create, fsync", few, lambda: create_files(few, True, here / "mail"))
    mounts = here, there, here, there
    yield timed("4 writers, own dirs", 4 * few, lambda: create_in_parallel(
        few, [mount / f"own{number}" for number, mount in enumerate(mounts)]))
    yield timed("4 writers, one dir", 4 * few,
                lambda: create_in_parallel(few, [mount / "shared" for mount in mounts]))
    yield timed("SQLite commits", few // 2, lambda: commit_rows(few // 2, here / "database"))
    yield timed("write, rename, read", few // 2, lambda: publish_and_read(few // 2, here, there))
    yield timed("large write", large_mb,
                f"dd if=/dev/zero of=large bs=1M count={large_mib} conv=fsync", "MB/s")
    time.sleep(SETTLE_S)
    yield timed("read, other mount", large_mb, f"cat {other}/large >/dev/null", "MB/s")
    yield timed("synced 4k writes", files, lambda: overwrite_and_sync(files, here / "large"))
    yield timed("rm -r", files, "rm -r tree")
    shutil.rmtree(here)
