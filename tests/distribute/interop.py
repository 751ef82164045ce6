#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mortar and GlusterFS place names alike, and each serves the other's distributed volume."""
import fcntl
import os
import random

import tasks
import cluster
import harness

FOLDERS = ["", "/d1", "/d1/sub", "/naïve", "/d1/sub/.tmp.dir"]
LETTERS = "abcxyzABC0123456789...-_ é日"


def fill(top, seed, count):
    """Returns {path: contents}."""
    rng, model = random.Random(seed), {}
    for folder in FOLDERS[1:]:
        os.mkdir(top + folder)
    for number in range(count):
        name = "".join(rng.choices(LETTERS, k=rng.randrange(50))) + f"_{number}"
        path = f"{rng.choice(FOLDERS)}/{name}"
        harness.write_text(top + path, name)
        if number % 10 == 0:
            os.rename(top + path, top + (path := f"{rng.choice(FOLDERS)}/renamed{number}"))
        if number % 25 == 0:
            os.link(top + path, top + path + "~")
            model[path + "~"] = name.encode()
        model[path] = name.encode()
    return model


def placement(volume):
    found = {}
    for index, brick in enumerate(volume.bricks):
        for path, status in tasks.entries(brick.dir):
            found[index, path] = status.st_mode
        for folder in FOLDERS:
            found[index, folder] = os.getxattr(brick.dir + folder, tasks.LAYOUT)[4:].hex()
    return found


def check_contents(test, mount, model, message):
    by_name = {path: tasks.read(mount.dir + path) for path in model}
    tasks.check_same(test, by_name, model, message)
    test.check(sorted(path for path, _ in tasks.entries(mount.dir)) ==
               sorted([*model, *FOLDERS[1:]]), "and lists every name once")


def swap_server(pool, kind, volumes):
    for volume in volumes:
        pool[0].gluster("volume", "stop", volume.name)
    pool[0].glusterd.stop()
    pool[0].start(kind)
    for volume in volumes:
        pool[0].gluster("volume", "start", volume.name)


def append_during(task, mount, model):
    files = {path: open(mount.dir + path, "ab", 0) for path in model
             if "renamed" in path and path[-1] != "~" and path + "~" not in model}
    for is_last in iter(task.start().is_over, None):
        for path, file in files.items():
            model[path] += b"+" * file.write(b"+")
        if is_last:
            break
    for file in files.values():
        file.close()


def glusterfs_lock_pins_its_file(test, task, mount, model):
    """GlusterFS's client cannot take its lock to another brick."""
    path = next(path for path in model if "renamed" not in path and path[-1] != "~"
                and path + "~" not in model)
    holder = next(one for one in task.volume.bricks if path in tasks.data_files(one))
    removal = tasks.Task(task.pool, task.volume, [holder])
    with open(mount.dir + path, "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        removal.start()
        test.check(harness.wait_for(lambda: "cannot move" in removal.run("status"), 300)[0]
                   and os.path.getsize(holder.dir + path) == len(model[path]),
                   "a file that GlusterFS has locked stays")
    removal.wait().commit()


def story(test):
    count, bricks = test.number(check=300, soak=10000), test.number(check=3, soak=11)
    pool = cluster.Cluster(test, servers=1, kind="genuine")
    with test.step("GlusterFS writes, and Mortar's client reads from its servers", 900):
        theirs = pool.create("theirs", f"distribute {bricks}")
        mounts = [pool.mount("theirs", "genuine"), pool.mount("theirs")]
        model = fill(mounts[0].dir, test.seed, count)
        check_contents(test, mounts[1], model, "Mortar's client reads GlusterFS's volume")
        for mount in mounts:
            mount.umount()
    with test.step("Mortar writes the same names", 900):
        swap_server(pool, "ours", [theirs])
        ours = pool.create("ours", f"distribute {bricks}")
        mounts = [pool.mount("ours"), pool.mount("theirs"), pool.mount("ours", "genuine")]
        fill(mounts[0].dir, test.seed, count)
        tasks.check_same(test, placement(ours), placement(theirs), "same layouts and placement")
        check_contents(test, mounts[1], model, "Mortar serves GlusterFS's bricks")
    with test.step("a GlusterFS client writes during Mortar's rebalance", 900):
        task = tasks.Task(pool, ours)
        append_during(task, mounts[2], model)
        test.check(int(task.wait().total("files")) > 0, "renamed files have moved")
        glusterfs_lock_pins_its_file(test, task, mounts[2], model)
        for mount in mounts:
            mount.umount()
    with test.step("GlusterFS takes over", 900):
        swap_server(pool, "genuine", [theirs, ours])
        mount = pool.mount("ours", "genuine")
        check_contents(test, mount, model, "GlusterFS serves Mortar's bricks")
        mount.umount()
        pool[0].kill()


harness.main(story, __doc__)
