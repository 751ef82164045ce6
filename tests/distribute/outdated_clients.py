#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients that miss a change of the volume's bricks change nothing until they have followed it."""
import concurrent.futures
import errno
import fcntl
import itertools
import os
import threading
import unittest.mock

import tasks
import cluster
import harness

FILES = 20


def append(path, text):
    handle = os.open(path, os.O_WRONLY | os.O_APPEND)
    try:
        os.write(handle, text)
        os.fsync(handle)
    finally:
        os.close(handle)


def populate(top):
    os.mkdir(top + "/d")
    names = [f"/d/f{number}" for number in range(FILES)]
    for name in names:
        harness.write_text(top + name, "old ")
    return names


def check_appended(test, mount, names):
    test.equal({tasks.read(mount.dir + name) for name in names}, {b"old new"}, "the files")
    test.equal(len(os.listdir(mount.dir + "/d")), FILES, "the number of names")


class Writer:
    """Appends numbered records through write-behind, until it is stopped."""

    def __init__(self, threads, path):
        self.is_over, self.count = threading.Event(), 0
        self.result = threads.submit(self.run, path)

    def run(self, path):
        with open(path, "ab", buffering=0) as file:
            while not self.is_over.wait(0.005):
                file.write(b"%07d\n" % self.count)
                self.count += 1
            os.fsync(file.fileno())

    def advance(self):
        wanted = self.count + 20
        harness.wait_for(lambda: self.count >= wanted or self.result.done(), tasks.LIMIT_S)

    def check(self, test, path):
        self.advance()
        self.is_over.set()
        self.result.result()
        test.check(tasks.read(path) == b"".join(b"%07d\n" % n for n in range(self.count)),
                   "every record is there once, and in order")


def client_is_cut_off(test, pool, threads):
    volume = pool.create("cut", "replica 3")
    mount, near = pool.mount("cut"), pool.mount("cut", on=pool[0])
    names = populate(mount.dir)
    pool.cut(pool.client)
    tasks.add_bricks(pool, volume, 3)
    tasks.Task(pool, volume).start().wait()
    pool.reconnect()
    harness.wait_for(lambda: not harness.errno_of(append, mount.dir + names[0], b""), tasks.LIMIT_S)
    list(threads.map(lambda name: append(mount.dir + name, b"new"), names))
    check_appended(test, near, names)


def a_lost_lock_of_an_absent_client_delays_no_removal(test, pool, _threads):
    """When that client returns, it must not write under the lock that it has lost."""
    volume = pool.create("absent", "distribute 2")
    mount, near = pool.mount("absent"), pool.mount("absent", on=pool[0])
    name = next(name for name in populate(mount.dir) if os.path.exists(volume.bricks[1].dir + name))
    holder = os.open(mount.dir + name, os.O_RDWR)
    fcntl.lockf(holder, fcntl.LOCK_EX)
    pool.cut(pool.client)
    with open(near.dir + name, "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        file.write(b"new")
    removal = tasks.Task(pool, volume, volume.bricks[1:]).start().wait()
    pool.reconnect()
    harness.wait_for(lambda: not harness.errno_of(os.mkdir, mount.dir + "/back"), tasks.LIMIT_S)
    test.check(harness.errno_of(os.pwrite, holder, b"old", 0) or harness.errno_of(os.fsync, holder),
               "the former holder cannot write")
    harness.errno_of(os.close, holder)
    removal.commit()
    test.equal(tasks.read(near.dir + name), b"new ", "the file")


def local_volfile(test, pool, threads, volume_type, added):
    """Only the bricks can tell this client of the change."""
    volume = pool.create(f"local{added}", volume_type)
    served = f"{pool[0].work}/vols/{volume.name}/{volume.name}.tcp-fuse.vol"
    mount = test.mount("ours", volfile=tasks.read(served).decode())
    current = pool.mount(volume.name)
    names = populate(mount.dir)
    writer = Writer(threads, mount.dir + "/stream")
    writer.advance()
    tasks.add_bricks(pool, volume, added)
    tasks.Task(pool, volume).start().wait()
    appends = [threads.submit(append, mount.dir + name, b"new") for name in names[:4]]
    test.await_true(lambda: "graph-is-outdated=1" in mount.statedump(),
                    "the bricks refuse the client", 60)
    test.equal({tasks.read(current.dir + name) for name in names}, {b"old "}, "nothing is appended")
    harness.write_text(mount.home + "/new.vol", tasks.read(served).decode())
    os.rename(mount.home + "/new.vol", mount.home + "/client.vol")
    for one in appends:
        one.result()
    for name in names[4:]:
        append(mount.dir + name, b"new")
    writer.check(test, current.dir + "/stream")
    check_appended(test, current, names)


def glusterfs_client_follows(test, pool, threads):
    volume = pool.create("mixed", "replica 3")
    theirs, ours = pool.mount("mixed", "genuine"), pool.mount("mixed")
    writers = {name: Writer(threads, f"{mount.dir}/{name}")
               for name, mount in (("theirs", theirs), ("ours", ours))}
    for writer in writers.values():
        writer.advance()
    new = pool.new_bricks(1)[0]
    pool[0].gluster("volume", "replace-brick", "mixed", volume.bricks[2].name, new.name, "commit",
                    "force")
    harness.write_text(ours.dir + "/after", "text")
    for name, writer in writers.items():
        writer.check(test, f"{ours.dir}/{name}")


def outdated_directory(test, pool, volume, added):
    """Returns a GlusterFS mount, and a descriptor of /d from before a rebalance."""
    theirs = pool.mount(volume.name, "genuine")
    populate(theirs.dir)
    tasks.add_bricks(pool, volume, added)
    tasks.await_all_reached(test, theirs, volume)
    return theirs, os.open(theirs.dir + "/d", os.O_RDONLY)


def try_names(test, change, what):
    """Returns the numbers for which the change has succeeded."""
    errors = [harness.errno_of(change, number) for number in range(3 * FILES)]
    test.equal(set(errors), {0, errno.ESTALE}, "results of " + what)
    return [number for number, error in enumerate(errors) if not error]


def replace(directory, number):
    handle = os.open(f"new{number}", os.O_WRONLY | os.O_CREAT, dir_fd=directory)
    os.write(handle, b"new")
    os.close(handle)
    os.rename(f"new{number}", f"f{number}", src_dir_fd=directory, dst_dir_fd=directory)


def check_no_name_twice(test, volume, set_size):
    names = [name for brick in volume.bricks[::set_size] for name in tasks.data_files(brick)]
    test.equal(sorted({name for name in names if names.count(name) > 1}), [], "doubled names")


def glusterfs_client_keeps_a_directory_open(test, pool, _threads, volume_type, set_size):
    """It places names by the layout from before the rebalance."""
    volume = pool.create(f"open{set_size}", volume_type)
    theirs, directory = outdated_directory(test, pool, volume, set_size)
    for number in range(3 * FILES):
        harness.write_text(f"{theirs.dir}/d/f{number}", "old ")
    task = tasks.Task(pool, volume).start().wait()
    test.check("mount them again" in task.run("status"), "the status tells of the client")
    replaced = try_names(test, lambda number: replace(directory, number), "renames")
    links = try_names(test, lambda n: os.symlink("text", f"link{n}", dir_fd=directory), "symlinks")
    pipes = try_names(test, lambda n: os.mkfifo(f"pipe{n}", dir_fd=directory), "mkfifo")
    hard = try_names(test, lambda n: os.link(f"f{n}", f"hard{n}", src_dir_fd=directory,
                                             dst_dir_fd=directory), "hard links")
    os.close(directory)
    check_no_name_twice(test, volume, set_size)
    ours = pool.mount(volume.name)
    test.equal([number for number in range(3 * FILES)
                if tasks.read(f"{ours.dir}/d/f{number}") == b"new"], replaced, "replaced files")
    for name, created in ("link", links), ("pipe", pipes), ("hard", hard):
        test.equal([number for number in range(3 * FILES)
                    if os.path.lexists(f"{ours.dir}/d/{name}{number}")], created, name + "s")

    def can_rename_by_path():
        directory = os.open(theirs.dir + "/d", os.O_RDONLY)
        errors = {harness.errno_of(replace, directory, number) for number in range(3 * FILES)}
        os.close(directory)
        return errors == {0}

    test.await_true(can_rename_by_path, "the remedy works", tasks.LIMIT_S)
    test.equal({harness.errno_of(os.link, f"{theirs.dir}/d/f0", f"{theirs.dir}/d/second{number}")
                for number in range(FILES)}, {0}, "hard links by path")
    check_no_name_twice(test, volume, set_size)


def glusterfs_client_was_away_during_the_rebalance(test, pool, _threads):
    volume = pool.create("away", "distribute 2")
    theirs, directory = outdated_directory(test, pool, volume, 1)
    with tasks.disconnected(pool, volume, theirs):
        tasks.Task(pool, volume).start().wait()
    try_names(test, lambda number: replace(directory, number), "renames")
    try_names(test, lambda number: os.mkfifo(f"pipe{number}", dir_fd=directory), "mkfifo")
    os.close(directory)
    check_no_name_twice(test, volume, 1)


def bricks_know_the_hash_patterns(test, pool, _threads):
    volume = pool.create("patterns", "distribute 2", {"cluster.extra-hash-regex": r"^(.+)\.part$",
                                                      "cluster.rsync-hash-regex": "none"})
    theirs, directory = outdated_directory(test, pool, volume, 1)
    os.close(directory)
    tasks.Task(pool, volume).start().wait()
    os.mkdir(theirs.dir + "/new")
    names = [form % number for number in range(FILES) for form in ("%d.part", ".%d.tmp")]
    test.equal({harness.errno_of(os.symlink, "text", f"{theirs.dir}/new/{name}") for name in names},
               {0}, "results")


def glusterfs_client_follows_a_reset_of_the_patterns(test, pool, _threads):
    patterns = {"cluster.extra-hash-regex": r"^(.+)\.part$", "cluster.rsync-hash-regex": "none"}
    volume = pool.create("reset", "distribute 3", patterns)
    theirs, ours = pool.mount("reset", "genuine"), pool.mount("reset")
    for option in patterns:
        pool[0].gluster("volume", "reset", "reset", option)
    rounds = itertools.count()

    def is_placed_alike():
        """By the patterns, each of these names hashes as another string does."""
        top = f"/d{next(rounds)}"
        os.mkdir(ours.dir + top)
        places = []
        for mount in theirs, ours:
            paths = [f"{top}/{form % number}" for number in range(FILES)
                     for form in ("%d.part", ".%d.tmp")]
            for path in paths:
                harness.write_text(mount.dir + path, "text")
            places.append([sorted(os.listdir(brick.dir + top)) for brick in volume.bricks])
            for path in paths:
                os.unlink(mount.dir + path)
        return places[0] == places[1]

    test.await_true(is_placed_alike, "both clients use the same bricks", 60)


def names_in_another_encoding_are_found(test, pool, _threads):
    """In a UTF-8 locale, GlusterFS's pattern for temporary names does not match them."""
    volume = pool.create("latin", "distribute 3")
    with unittest.mock.patch.dict(os.environ, LC_ALL="C.UTF-8"):
        theirs = pool.mount("latin", "genuine")
    ours = pool.mount("latin")
    os.mkdir(ours.dir + "/ours")
    os.mkdir(theirs.dir + "/theirs")
    names = [os.fsdecode(b"/%s/.caf\xe9%d.txt" % (folder, number))
             for folder in (b"ours", b"theirs") for number in range(FILES)]
    for name in names:
        harness.write_text(theirs.dir + name, "old ")
        with open(ours.dir + name, "ab") as file:
            file.write(b"new")
    check_no_name_twice(test, volume, 1)
    for number, name in enumerate(names):
        os.rename(theirs.dir + name, f"{theirs.dir}/{number}")
    test.equal({tasks.read(f"{ours.dir}/{number}") for number in range(len(names))}, {b"old new"},
               "the files")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    steps = [(client_is_cut_off,), (a_lost_lock_of_an_absent_client_delays_no_removal,),
             (local_volfile, "distribute 1", 1),
             (local_volfile, "replica 3", 3), (glusterfs_client_follows,),
             (glusterfs_client_keeps_a_directory_open, "distribute 2", 1),
             (glusterfs_client_keeps_a_directory_open, "2 x replica 3", 3),
             (glusterfs_client_was_away_during_the_rebalance,), (bricks_know_the_hash_patterns,),
             (glusterfs_client_follows_a_reset_of_the_patterns,),
             (names_in_another_encoding_are_found,)]
    threads = concurrent.futures.ThreadPoolExecutor(8)
    for step, *arguments in steps:
        with test.step(" ".join(map(str, [step.__name__, *arguments])), tasks.LIMIT_S):
            step(test, pool, threads, *arguments)


harness.main(story, __doc__)
