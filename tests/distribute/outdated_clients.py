#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients that miss a change of the volume's bricks change nothing until they have followed it."""
import concurrent.futures
import os
import threading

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
    test.require(harness.wait_for(lambda: "graph-is-outdated=1" in mount.statedump(), 60)[0],
                 "the bricks refuse the client")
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


def glusterfs_client_keeps_a_directory_open(test, pool, _threads):
    """It places names by the layout from before the rebalance."""
    volume = pool.create("open", "distribute 2")
    theirs = pool.mount("open", "genuine")
    os.mkdir(theirs.dir + "/d")
    tasks.add_bricks(pool, volume, 1)
    test.require(harness.wait_for(lambda: os.listdir(theirs.dir) and b"client-2" in tasks.read(
        theirs.dir + "/.meta/graphs/active/volfile"), tasks.LIMIT_S)[0], "it has the new brick")
    directory = os.open(theirs.dir + "/d", os.O_RDONLY)
    task = tasks.Task(pool, volume).start().wait()
    names = [f"link{number}" for number in range(FILES)]
    for name in names:
        os.symlink("text", name, dir_fd=directory)
    os.close(directory)
    ours = pool.mount("open")
    test.equal([name for name in names if not os.path.islink(f"{ours.dir}/d/{name}")], [],
               "hidden names")
    test.check("mount them again" in task.run("status"), "the status tells of the client")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    steps = [(client_is_cut_off,), (local_volfile, "distribute 1", 1),
             (local_volfile, "replica 3", 3), (glusterfs_client_follows,),
             (glusterfs_client_keeps_a_directory_open,)]
    threads = concurrent.futures.ThreadPoolExecutor(8)
    for step, *arguments in steps:
        with test.step(" ".join(map(str, [step.__name__, *arguments])), tasks.LIMIT_S):
            step(test, pool, threads, *arguments)


harness.main(story, __doc__)
