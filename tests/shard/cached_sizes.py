#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's client relies on the size of a sharded file that it has cached. While it has the file
open for writing, changes of the size that would make it lose data are refused."""
import errno
import mmap
import os
import pathlib
import re
import sys
import time

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "distribute")]
import clinic as clinics
import harness
import healing
import tasks

BLOCK, PAGE = 4 << 20, 4096
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
APPENDING = os.O_WRONLY | os.O_APPEND


class Handle:
    """A descriptor whose changes return 0 or an error number."""

    def __init__(self, path, flags):
        self.fd = os.open(path, flags)

    def write(self, data, offset=0):
        return (harness.errno_of(os.pwrite, self.fd, data, offset)
                or harness.errno_of(os.fsync, self.fd))

    def truncate(self, size):
        return harness.errno_of(os.ftruncate, self.fd, size)

    def close(self):
        if self.fd >= 0:
            harness.errno_of(os.close, self.fd)
        self.fd = -1


class Site:
    """A volume with one mount of ours and two of GlusterFS."""

    def __init__(self, test, clinic, volume_type, options=None):
        self.test, self.clinic, self.type = test, clinic, volume_type
        self.bricks = clinic.create("v", volume_type, SHARDED | (options or {})).bricks
        self.ours = clinic.pool.mount("v")
        self.older, self.second = (clinic.pool.mount("v", "genuine") for _ in range(2))
        self.handles, self.files = [], 0

    def open(self, mount, flags=os.O_RDWR):
        self.handles.append(Handle(f"{mount.dir}/file{self.files}", flags))
        return self.handles[-1]

    def new_file(self, size, flags=os.O_RDWR):
        """Returns a handle of the GlusterFS mount that has written it."""
        self.files += 1
        pathlib.Path(self.older.dir, f"file{self.files}").touch()
        handle = self.open(self.older, flags)
        self.check(handle.write(aligned(b"o", size)), 0, "the first write")
        return handle

    def contents(self):
        return pathlib.Path(self.ours.dir, f"file{self.files}").read_bytes()

    def check(self, found, expected, what):
        self.test.equal(found, expected, f"{self.type}, file{self.files}: {what}")

    def check_contents(self, expected):
        harness.comes_true(lambda: self.contents() == expected)
        self.check(runs(self.contents()), runs(expected), "the contents")

    def await_heal(self):
        self.test.await_true(lambda: not any(map(healing.unfinished, self.bricks)),
                             "nothing is left to heal")

    def delete(self):
        for handle in self.handles:
            handle.close()
        self.await_heal()
        self.clinic.delete("v", self.ours, self.older, self.second)


def runs(data):
    """Each byte and how often it repeats. A backreference would take memory for each repeat."""
    found, start = [], 0
    while byte := data[start:start + 1]:
        end = re.compile(re.escape(byte) + b"+").match(data, start).end()
        found.append((byte, end - start))
        start = end
    return found


def aligned(letter, size):
    memory = mmap.mmap(-1, size)
    memory.write(letter * size)
    return memory


def a_shrink_is_refused_until_the_close(site):
    older, ours = site.new_file(BLOCK + PAGE), site.open(site.ours)
    site.check(ours.truncate(10), errno.ETXTBSY, "our truncate")
    site.check(older.write(b"a", BLOCK), 0, "a write below the cached size")
    site.check_contents(b"o" * BLOCK + b"a" + b"o" * (PAGE - 1))
    site.check(older.truncate(BLOCK + 1), 0, "its own truncate")
    older.close()
    site.check(ours.truncate(10), 0, "ours after the close")
    site.check_contents(b"o" * 10)


def a_shrink_by_glusterfs_is_refused(site):
    older = site.new_file(PAGE)
    site.check(site.open(site.second).truncate(10), errno.ETXTBSY, "the truncate")
    site.check(older.write(b"a", 20), 0, "a write below the cached size")
    site.check_contents(b"o" * 20 + b"a" + b"o" * (PAGE - 21))


def direct_writers_take_turns(site):
    """As in a live migration. If the last write failed, Linux would cut the second one off."""
    older = site.new_file(BLOCK + PAGE, os.O_RDWR | os.O_DIRECT)
    second = site.open(site.second, os.O_RDWR | os.O_DIRECT)
    site.check([second.write(aligned(b"a", BLOCK), BLOCK + PAGE),
                older.write(aligned(b"b", PAGE), 2 * BLOCK + PAGE)], [0, 0], "the writes")
    expected = b"o" * (BLOCK + PAGE) + b"a" * BLOCK + b"b" * PAGE
    site.check(site.contents().rstrip(b"\0") == expected, True, "the data")


def appends_in_the_first_block_are_kept(site):
    older, ours = site.new_file(PAGE, APPENDING), site.open(site.ours, APPENDING)
    rest = BLOCK - PAGE - 30
    site.check([ours.write(b"a" * 10), older.write(b"b" * 10), ours.write(b"c" * rest),
                older.write(b"d" * 20)], [0, 0, 0, errno.ETXTBSY], "until the block is full")
    site.check_contents(b"o" * PAGE + b"a" * 10 + b"b" * 10 + b"c" * rest)


def a_refused_append_leaves_the_first_block_alone(site):
    older = site.new_file(BLOCK - PAGE, APPENDING)
    site.check([site.open(site.ours, APPENDING).write(b"a" * 2 * PAGE), older.write(b"b")],
               [errno.ETXTBSY, 0], "our append across the boundary, and GlusterFS's")
    site.check_contents(b"o" * (BLOCK - PAGE) + b"b")


def an_append_in_a_later_block_overwrites_nothing(site):
    older = site.new_file(BLOCK + PAGE, APPENDING)
    ours, second = site.open(site.ours, APPENDING), site.open(site.second)
    site.check([ours.write(b"a"), second.write(b"b", BLOCK + PAGE), older.write(b"cc")],
               [errno.ETXTBSY, errno.ETXTBSY, 0], "two extensions, and the append")
    site.check(second.write(b"c", BLOCK + PAGE), errno.ETXTBSY, "a retry by GlusterFS")
    site.check_contents(b"o" * (BLOCK + PAGE) + b"cc")


def open_late(site, flags):
    """With performance.lazy-open, the client sends the OPEN only with the first write."""
    site.files += 1
    pathlib.Path(site.ours.dir, f"file{site.files}").write_bytes(b"o" * (BLOCK + PAGE))
    return site.open(site.older, flags)


def write_when_current(site, flags, data, offset=0):
    """The client's cached attributes last for a second."""
    def succeeds():
        handle = site.open(site.older, flags)
        error = handle.write(data, offset)
        handle.close()
        return error == 0
    site.check(harness.comes_true(succeeds), True, "a write after another open")


def a_late_open_after_a_shrink_is_refused(site):
    late = open_late(site, os.O_RDWR)
    site.check([site.open(site.ours).truncate(10), late.write(b"b", 20)], [0, errno.ESTALE],
               "our truncate and its write")
    late.close()
    write_when_current(site, os.O_RDWR, b"c", 20)
    site.check_contents(b"o" * 10 + b"\0" * 10 + b"c")


def a_late_open_for_appending_is_refused(site):
    late = open_late(site, APPENDING)
    site.check([site.open(site.ours).write(b"a", BLOCK + PAGE), late.write(b"b")],
               [0, errno.ESTALE], "our extension and its append")
    late.close()
    write_when_current(site, APPENDING, b"c")
    site.check_contents(b"o" * (BLOCK + PAGE) + b"ac")


def a_truncate_from_an_outdated_size_loses_nothing(site):
    site.new_file(PAGE).close()
    path = f"{site.older.dir}/file{site.files}"
    ours = site.open(site.ours)
    site.check(ours.truncate(PAGE - 1), 0, "our truncate, which waits for the close")
    harness.comes_true(lambda: os.stat(path).st_size == PAGE - 1)
    site.check(ours.truncate(100), 0, "our second truncate")
    harness.errno_of(os.truncate, path, PAGE - 50)  # it succeeds if its cache has expired
    site.check(runs(site.contents().rstrip(b"\0")), [(b"o", 100)], "the data")


def two_shrinks_do_not_add_up(site):
    site.files += 1
    pathlib.Path(site.ours.dir, f"file{site.files}").write_bytes(b"o" * 3 * BLOCK)
    paths = [f"{mount.dir}/file{site.files}" for mount in (site.older, site.second)]
    site.check([os.stat(path).st_size for path in paths], [3 * BLOCK] * 2, "the cached sizes")
    for path in paths:
        harness.errno_of(os.truncate, path, BLOCK + 100)
    site.check_contents(b"o" * (BLOCK + 100))


def clients_overwrite_a_file_in_turns(site):
    site.new_file(BLOCK + PAGE).close()
    for turn, mount in enumerate([site.second, site.older, site.ours, site.older, site.second]):
        data = bytes([turn + 1]) * (PAGE - turn)
        path = pathlib.Path(mount.dir, f"file{site.files}")
        site.check(harness.errno_of(path.write_bytes, data), 0, f"turn {turn}")
        site.check_contents(data)


def check_volume_type(test, clinic, volume_type):
    site = Site(test, clinic, volume_type, {"performance.lazy-open": "on"})
    a_shrink_is_refused_until_the_close(site)
    a_shrink_by_glusterfs_is_refused(site)
    direct_writers_take_turns(site)
    a_late_open_after_a_shrink_is_refused(site)
    a_truncate_from_an_outdated_size_loses_nothing(site)
    two_shrinks_do_not_add_up(site)
    clients_overwrite_a_file_in_turns(site)
    if "disperse" not in volume_type:  # its bricks do not see O_APPEND
        a_late_open_for_appending_is_refused(site)
        appends_in_the_first_block_are_kept(site)
        a_refused_append_leaves_the_first_block_alone(site)
        an_append_in_a_later_block_overwrites_nothing(site)
    site.delete()


def cached_sizes_on_plain_bricks(test, clinic):
    check_volume_type(test, clinic, "distribute 2")


def cached_sizes_on_replicas(test, clinic):
    check_volume_type(test, clinic, "replica 3")


def cached_sizes_with_an_arbiter(test, clinic):
    check_volume_type(test, clinic, "replica 3 arbiter 1")


def cached_sizes_on_fragments(test, clinic):
    check_volume_type(test, clinic, "disperse 3")


def by_default_a_writer_is_known_before_it_writes(test, clinic):
    site = Site(test, clinic, "distribute 2")
    older = open_late(site, os.O_RDWR)
    test.await_true(lambda: re.search(
        rf"(?m)^(\d+ +){{3}}{os.O_RDWR} *$", clinic.here.gluster("volume", "status", "v", "fd")),
                    "a brick lists its descriptor")
    site.check([site.open(site.ours).truncate(10), older.write(b"a", 20)], [errno.ETXTBSY, 0],
               "our truncate and its write")
    site.delete()


def a_size_from_a_listing_counts_on_every_replica(test, clinic):
    site = Site(test, clinic, "replica 3")
    path, ours = (pathlib.Path(mount.dir, "dir/file") for mount in (site.older, site.ours))
    path.parent.mkdir()
    ours.write_bytes(b"o" * PAGE)
    site.check(len(path.read_bytes()), PAGE, "the size at first")
    ours.write_bytes(b"short")
    time.sleep(3)  # until the client's caches have expired
    site.check(os.listdir(path.parent), ["file"], "the listing")
    site.check(harness.errno_of(path.write_bytes, b"new"), 0, "it overwrites the file")
    site.check(ours.read_bytes(), b"new", "the contents")
    site.delete()


def the_guard_outlasts_restarts_of_bricks(test, clinic):
    site = Site(test, clinic, "replica 3")
    older = site.new_file(PAGE)
    for brick in site.bricks:
        brick.kill()
        clinic.here.gluster("volume", "start", "v", "force")
        test.await_true(lambda: harness.bricks_connected(site.older.dir) == 3, "it reconnects")
        site.await_heal()
    site.check([site.open(site.ours).truncate(10), older.write(b"a", 20)], [errno.ETXTBSY, 0],
               "our truncate and its write")
    site.check_contents(b"o" * 20 + b"a" + b"o" * (PAGE - 21))
    site.delete()


def a_writer_continues_on_a_new_graph(test, clinic):
    """The bricks see it as another client."""
    site = Site(test, clinic, "replica 3")
    for flags, value in (APPENDING, "on"), (os.O_RDWR, "off"):
        older = site.new_file(BLOCK, flags)
        site.check(older.write(b"a", BLOCK), 0, "the write before")
        clinic.here.gluster("volume", "set", "v", "performance.io-cache", value)
        test.await_true(lambda value=value: (value == "on") == (
            b"performance/io-cache" in tasks.active_volfile(site.older)), "it switches")
        site.check([older.write(b"b", BLOCK + 1), older.write(b"c", BLOCK + 2)], [0, 0], "after")
        site.check_contents(b"o" * BLOCK + b"abc")
    site.delete()


def story(test):
    clinics.Clinic(test).run_cases([
        cached_sizes_on_plain_bricks, cached_sizes_on_replicas, cached_sizes_with_an_arbiter,
        cached_sizes_on_fragments, by_default_a_writer_is_known_before_it_writes,
        a_size_from_a_listing_counts_on_every_replica, the_guard_outlasts_restarts_of_bricks,
        a_writer_continues_on_a_new_graph])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
