#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots of a volume that keeps changing, lacks a server, loses power or fills its disks."""
import contextlib
import errno
import itertools
import os
import random
import re
import subprocess
import threading
import time

import support
import cluster
import harness
import healing
import power
import trees


class Mover(threading.Thread):
    """Changes a tree step by step. Replaying its steps gives every state that it has had."""

    def __init__(self, root, seed):
        super().__init__(daemon=True)
        self.root, self.random, self.steps = root, random.Random(seed), 0
        self.dirs, self.files = {0: (None, ".")}, {}
        self.must_stop, self.error = False, None
        for _ in range(150):
            self.step()

    def path(self, directory, name=None):
        parent, own = self.dirs[directory]
        above = self.root if parent is None else self.path(parent, own)
        return f"{above}/{name}" if name else above

    def is_inside(self, directory, outer):
        return directory == outer or (directory != 0 and
                                      self.is_inside(self.dirs[directory][0], outer))

    def step(self):
        number, choose = self.steps + 1, self.random.choice
        target, name = choose(list(self.dirs)), f"n{number}"
        file = choose(list(self.files)) if self.files else None
        directory = choose(list(self.dirs))
        action = self.random.randrange(10) if file else 9
        if action == 0:
            os.mkdir(self.path(target, name))
            self.dirs[number] = (target, name)
        elif action == 1 and not self.is_inside(target, directory):
            os.rename(self.path(directory), self.path(target, name))
            self.dirs[directory] = (target, name)
        elif action == 2:
            os.rename(self.path(*self.files[file]), self.path(target, name))
            self.files[file] = (target, name)
        elif action == 3:
            os.unlink(self.path(*self.files.pop(file)))
        elif action == 4:
            os.link(self.path(*self.files[file]), self.path(target, name))
            self.files[number] = (target, name)
        elif action == 5:
            healing.write(self.path(*self.files[file]), b"%8d" % number, 0)
        elif action == 6 and directory and not os.listdir(self.path(directory)):
            os.rmdir(self.path(directory))
            del self.dirs[directory]
        else:
            os.mknod(self.path(target, name))
            self.files[number] = (target, name)
        self.steps = number

    def run(self):
        try:
            while not self.must_stop:
                self.step()
        except OSError as error:
            self.error = error


def contents(root):
    return {path[len(root):]: os.path.isdir(path) or (healing.read(path), os.stat(path).st_nlink)
            for path in healing.paths_in(root)}


def a_snapshot_is_one_instant(test, site):
    volume = site.volume("busy", "replica 3")
    live = site.mount("busy")
    for name in ("ballast", "tree"):
        os.mkdir(f"{live.dir}/{name}")
    for number in range(test.number(300, 3000)):  # the copy reaches the tree late
        os.mknod(f"{live.dir}/ballast/{number}")
    mover, windows = Mover(live.dir + "/tree", test.seed), []
    mover.start()
    for number in range(test.number(2, 10)):
        before = mover.steps
        site.take(f"busy{number}", "busy")
        windows.append((before, mover.steps + 1))
    mover.must_stop = True
    mover.join()
    test.equal(mover.error, None, "the application saw no error")
    replay = Mover(test.fresh_dir("replay"), test.seed)
    for number, (first, last) in enumerate(windows):
        mount = site.open(f"busy{number}", "busy")
        found = contents(mount.dir + "/tree")
        while replay.steps < first:
            replay.step()
        while replay.steps < last and contents(replay.root) != found:
            replay.step()
        test.check(contents(replay.root) == found, f"it is a state from step {first} to {last}")
        test.check(last - first > 2, "the tree changed meanwhile")
        mount.umount()
    site.snapshot("delete", "all")
    live.umount()
    site.here.gluster("volume", "stop", volume.name)


def check_replicas(test, site, bricks, expected):
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "self-heal ends")
    test.equal(len({frozenset(healing.snapshot(brick)) for brick in bricks}), 1, "equal replicas")
    site.check_mounted("v", expected, "the volume")


def a_server_is_down(test, site, volume):
    live = site.mount("v")
    site.take("whole", "v")
    site.pool[2].kill()
    trees.change(live.dir + "/tree", test.random, 20)
    expected = support.describe(live.dir)
    live.umount()
    site.take("partial", "v")
    mount = site.open("partial", "v")
    site.check_tree(mount.dir, expected, "a snapshot of two bricks")
    mount.umount()
    test.check("freed later" in site.snapshot("delete", "whole"), "delete names what is left")
    site.here.gluster("volume", "stop", "v")
    site.refuses("snapshot restore partial", "s3")
    site.pool[2].start()
    site.await_pool()
    site.await_true(lambda: len(site.copies()) == 2, "the server removes its copy")
    site.here.gluster("volume", "start", "v")
    live = site.mount("v")
    trees.change(live.dir + "/tree", test.random, 20)
    live.umount()
    site.restore("partial", "v")
    site.check_mounted("v", expected, "the brick without a copy has no say")
    check_replicas(test, site, volume.bricks, expected)


def pending_heals_are_kept(test, site, volume):
    site.here.gluster("volume", "set", "v", "cluster.self-heal-daemon", "off")
    site.here.gluster("volume", "reset-brick", "v", volume.bricks[0].name, "start")
    live = site.mount("v")
    trees.change(live.dir + "/tree", test.random, 20)
    expected = support.describe(live.dir)
    live.umount()
    site.here.gluster("volume", "start", "v", "force")
    site.take("stale", "v")
    site.take("source", "v")
    site.here.gluster("volume", "set", "v", "cluster.self-heal-daemon", "on")
    site.restore("stale", "v")
    check_replicas(test, site, volume.bricks, expected)
    site.snapshot("activate", "source")
    site.snapshot("clone", "c", "source")
    site.here.gluster("volume", "start", "c")
    test.equal(len({re.search(r"cluster/replicate.*?option volume-id (\S+)",
                              site.here.gluster("system::", "getspec", name), re.DOTALL)[1]
                    for name in ("v", "/snaps/source/v", "c")}), 1,
               "each finds what the self-heal of its origin has parked")
    bricks = [cluster.Brick(site.here, path + "/brick") for path in site.copies()
              if path.rsplit("/", 1)[1][:32] != site.records("v")[0]["id"]]
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the clone heals")
    test.equal({frozenset(healing.snapshot(brick)) for brick in bricks},
               {frozenset(healing.snapshot(volume.bricks[1]))}, "the clone's replicas")
    site.snapshot("delete", "source")
    site.here.gluster("volume", "stop", "c")
    site.here.gluster("volume", "delete", "c")
    test.run(["rm", "-rf", *site.copies()])


def a_snapshot_is_whole_before_it_is_healed(test, site):
    """One brick has no copy, and another has missed the tree."""
    bricks = site.volume("behind", "replica 3", {"cluster.self-heal-daemon": "off"}).bricks
    site.here.gluster("volume", "reset-brick", "behind", bricks[2].name, "start")
    live = site.mount("behind")
    for number in range(test.number(15, 40)):
        os.makedirs(f"{live.dir}/{number}/a/b")
        support.write_synced(f"{live.dir}/{number}/a/b/file", b"data")
    expected = support.describe(live.dir)
    live.umount()
    site.here.gluster("volume", "start", "behind", "force")
    site.here.gluster("volume", "reset-brick", "behind", bricks[0].name, "start")
    site.take("behind", "behind")
    mount = site.open("behind", "behind")
    site.check_tree(mount.dir, expected, "the snapshot")
    mount.umount()
    site.snapshot("delete", "behind")
    site.here.gluster("volume", "stop", "behind")


def the_only_current_copy_is_needed(site):
    """Two bricks have each missed a change of one directory, and the third is down."""
    bricks = site.volume("torn", "replica 3", {"cluster.self-heal-daemon": "off"}).bricks
    for number, brick in enumerate(bricks[:2]):
        site.here.gluster("volume", "reset-brick", "torn", brick.name, "start")
        live = site.mount("torn")
        support.write_synced(f"{live.dir}/file{number}", b"data")
        live.umount()
        site.here.gluster("volume", "start", "torn", "force")
    site.here.gluster("volume", "reset-brick", "torn", bricks[2].name, "start")
    site.refuses("snapshot create torn torn", "each of its replicas waits for self-heal")
    site.await_true(lambda: not site.copies(), "the refused snapshot leaves no copy")
    site.here.gluster("volume", "stop", "torn")


def replicas_have_the_same_renames(test, site):
    def rename():
        for number in itertools.takewhile(lambda _: not must_stop.is_set(), itertools.count()):
            os.rename(f"{live.dir}/{number % 2}/{number}",
                      f"{live.dir}/{1 - number % 2}/{number + 1}")

    site.volume("moving", "replica 3")
    live, must_stop = site.mount("moving"), threading.Event()
    for name in "01":
        os.mkdir(f"{live.dir}/{name}")
    support.write_synced(live.dir + "/0/0", b"data")
    renamer = threading.Thread(target=rename, daemon=True)
    renamer.start()
    for _ in range(20):
        site.take("moving", "moving")
        names = [tuple(tuple(os.listdir(f"{copy}/brick/{name}")) for name in "01")
                 for copy in site.copies()]
        test.equal(len(set(names)), 1, f"the copies agree: {names}")
        site.snapshot("delete", "moving")
    must_stop.set()
    renamer.join()
    live.umount()
    site.here.gluster("volume", "stop", "moving")


def renames_of_self_heal_stop_nothing(test, site):
    bricks = site.volume("healing", "replica 3", {"cluster.self-heal-daemon": "off"}).bricks
    live, count = site.mount("healing"), 600
    for name in ("old", "new", *(f"old/{number}" for number in range(count))):
        os.mkdir(f"{live.dir}/{name}")
    site.here.gluster("volume", "reset-brick", "healing", bricks[0].name, "start")
    for number in range(count):
        os.rename(f"{live.dir}/old/{number}", f"{live.dir}/new/{number}")
    expected = support.describe(live.dir)
    live.umount()
    site.here.gluster("volume", "start", "healing", "force")
    site.here.gluster("volume", "set", "healing", "cluster.self-heal-daemon", "on")
    site.await_true(lambda: len(os.listdir(bricks[0].dir + "/old")) < count, "self-heal begins")
    site.take("healing", "healing")
    site.snapshot("activate", "healing")
    site.snapshot("clone", "healed", "healing")
    site.here.gluster("volume", "start", "healed")
    site.check_mounted("healed", expected, "a clone of a snapshot that is being healed")
    site.snapshot("delete", "healing")
    for name in ("healing", "healed"):
        site.here.gluster("volume", "stop", name)
    site.here.gluster("volume", "delete", "healed")
    test.run(["rm", "-rf", *site.copies()])


def interrupt(test, site, words, has_begun):
    """Cuts the power of some servers at a random moment of the command."""
    command = subprocess.Popen(
        [*site.here.prefix, cluster.program("ours", "gluster"), "--mode=script", "snapshot",
         *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while command.poll() is None and not has_begun():
        time.sleep(0.001)
    time.sleep(test.random.choice([0, 0.003, 0.01, 0.03, 0.1]))
    victims = test.random.choice([site.disks, site.disks[:1], site.disks[1:2]])
    power.cut(victims, committing=victims[:test.random.randrange(2)])
    power.restore(victims)
    command.wait()
    site.await_pool()
    site.await_true(lambda: site.here.try_gluster("volume", "set", "v", "user.round",
                                                  "1").status == 0, "the pool takes changes")
    site.await_true(lambda: all(one["state"] == "ready" for one in site.records("v")),
                    "the pool completes the command, or gives it up")
    test.equal(len(site.copies()), sum("method" in brick for one in site.records("v")
                                       for brick in one["bricks"]), "no copy is leaked")


def power_fails(test, site, volume):
    def is_in(state):
        return lambda: state in [one["state"] for one in site.records("v")]

    def start():
        site.here.gluster("volume", "start", "v", "force")

    live = site.mount("v")
    kept = support.describe(live.dir)
    site.take("kept", "v")
    live.umount()
    for _ in range(test.number(1, 6)):
        interrupt(test, site, ["create", "cut", "v", "no-timestamp"], is_in("creating"))
        start()
        if "cut" not in site.json("list")["snapshots"]:
            site.take("cut", "v")
        live = site.mount("v")
        support.write_synced(live.dir + "/later", b"later")
        live.umount()
        site.here.gluster("volume", "stop", "v")
        interrupt(test, site, ["restore", "cut"], is_in("deleting"))
        start()
        check_replicas(test, site, volume.bricks, kept)
        site.take("doomed", "v")
        interrupt(test, site, ["delete", "doomed"], is_in("deleting"))
        start()
    mount = site.open("kept", "v")
    site.check_tree(mount.dir, kept, "the other snapshot")
    mount.umount()
    site.snapshot("deactivate", "kept")
    return kept


@contextlib.contextmanager
def full(disk):
    with open(disk.dir + "/filler", "wb") as file:
        size, step = 0, 256 * support.MIB
        while step >= 4096:
            if harness.errno_of(os.posix_fallocate, file.fileno(), size, step) == errno.ENOSPC:
                step //= 2
            else:
                size += step
    yield
    os.unlink(disk.dir + "/filler")


def a_disk_is_full(test, site, volume, kept):
    site.take("doomed", "v")
    with full(site.disks[1]):
        site.refuses("snapshot create more v", "No space left")
        site.snapshot("activate", "doomed")
        site.check_mounted("/snaps/doomed/v", kept, "a snapshot that is first activated now")
        site.snapshot("delete", "doomed")
    with full(site.disks[1]):
        site.here.gluster("volume", "stop", "v")
        site.snapshot("restore", "kept")
    site.await_true(lambda: not site.records("v") and not site.copies(), "nothing is left")
    site.here.gluster("volume", "start", "v")
    check_replicas(test, site, volume.bricks, kept)


def main(test):
    site = support.Site(test, mib=512)
    with test.step("a snapshot is one instant", limit=900):
        a_snapshot_is_one_instant(test, site)
    with test.step("a snapshot that is not healed yet", limit=600):
        a_snapshot_is_whole_before_it_is_healed(test, site)
    with test.step("a brick that is needed is down", limit=600):
        the_only_current_copy_is_needed(site)
    if test.number(0, 1):
        with test.step("renames under way", limit=600):
            replicas_have_the_same_renames(test, site)
        with test.step("renames of self-heal", limit=600):
            renames_of_self_heal_stop_nothing(test, site)
    volume = site.volume("v", "replica 3")
    live = site.mount("v")
    trees.fill(live.dir, test.random, 60)
    live.umount()
    with test.step("a server is down", limit=600):
        a_server_is_down(test, site, volume)
    with test.step("pending heals are kept", limit=600):
        pending_heals_are_kept(test, site, volume)
    with test.step("power fails", limit=1800):
        kept = power_fails(test, site, volume)
    with test.step("a disk is full", limit=600):
        a_disk_is_full(test, site, volume, kept)


if __name__ == "__main__":
    harness.main(main, __doc__)
