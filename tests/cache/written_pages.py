#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount reads a file that it has just written without a READ, unless the file has changed."""
import concurrent.futures
import os
import pathlib
import re

import support

SIZE = 2 << 20
OLD, NEW = b"a" * SIZE, b"b" + b"a" * (SIZE - 1)


def bytes_read(mount):
    section = mount.statedump().split("[xlator.mount.fuse.priv]")[1]
    return int(re.search(r"^bytes_read=(\d+)$", section, re.M)[1])


def await_kept(test, mount, path, prepare=lambda: None):
    """Repeats, because a late RELEASE or a brick that is still connecting costs the pages."""
    def is_kept():
        prepare()
        before = bytes_read(mount)
        path.write_bytes(OLD)
        assert path.stat().st_size == SIZE and path.read_bytes() == path.read_bytes() == OLD
        return bytes_read(mount) == before
    test.await_true(is_kept, "the file is read without a READ", support.LIMIT_S)


def overwrite(path):
    """Changes the first byte, but neither the size nor the mtime."""
    before = path.stat()
    with open(path, "r+b") as file:
        file.write(NEW[:1])
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def new_and_truncated_files_stay_cached(test, volume):
    mount, other = volume.mount(), volume.mount()
    path = mount.path / "f"
    await_kept(test, mount, path, lambda: path.unlink(missing_ok=True))
    await_kept(test, mount, path)
    here, there = path.stat(), (other.path / "f").stat()
    test.equal(here.st_mtime_ns, there.st_mtime_ns, "the mtime on both mounts")
    test.check(min(here.st_atime, there.st_atime) > 0, "the atime is a real one")
    paths = [mount.path / str(number) for number in range(24)]
    with concurrent.futures.ThreadPoolExecutor(len(paths)) as threads:
        list(threads.map(pathlib.Path.write_bytes, paths, [OLD[:1 << 20]] * len(paths)))
    test.check(all(one.read_bytes() == OLD[:1 << 20] for one in paths), "many closes at once")


def changes_before_and_after_the_close_are_seen(test, volume):
    mount = volume.mount()
    path = mount.path / "f"
    for who, changed in (("another mount", volume.mount().path / "f"), ("this mount", path)):
        await_kept(test, mount, path)
        overwrite(changed)
        test.check(path.read_bytes() == NEW, f"a change by {who} after the close")
        await_kept(test, mount, path)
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
    await_kept(test, mount, mount.path / "first")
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
    new_and_truncated_files_stay_cached,
    changes_before_and_after_the_close_are_seen,
    a_change_without_a_recall_is_seen,
], __doc__)
