#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick counts only what arrives under a limit, and keeps its counters across a clean stop
unless something has outdated them."""
import concurrent.futures
import os
import random
import re
import shutil
import threading
import time

import quotas
from quotas import KIB, MIB, refuses, write

import cluster
import harness

TOTALS = "/.glusterfs/unlink/mortar-served.quota"


def work_done(volume):
    """The brick process's recounts and transferred inodes, once all usage is exact."""
    volume.test.await_true(
        lambda: not any(row["provisional"] for row in volume.json("list")["limits"]), "counts end")
    volume.gluster("statedump")
    dump = volume.pool[0].run(["sh", "-c", "cat /run/gluster/*dump*; rm /run/gluster/*dump*"]).text
    return [int(re.search(rf"\b{key}=(\d+)", dump)[1])
            for key in ("recounts", "transferred_inodes")]


def cost_of(volume, function, *args):
    before = work_done(volume)
    function(*args)
    return [now - then for now, then in zip(work_done(volume), before)]


def fill(directory, count):
    os.makedirs(directory)
    for number in range(count):
        write(f"{directory}/{number}", KIB)


def stop(volume):
    volume.mount.umount()
    volume.gluster("stop")


def start(volume):
    volume.gluster("start")
    volume.mount.mount()


def only_what_arrives_is_counted(test, volume):
    limited = volume.limited("/a", "1GB")
    for stored in (20, 200):
        tree, moved = f"{volume.root}/tree{stored}", f"{limited}/tree{stored}"
        fill(f"{limited}/{stored}", stored)
        fill(tree + "/sub", 5)
        os.link(tree + "/sub/0", f"{limited}/link{stored}")
        os.link(tree + "/sub/1", tree + "/link")
        for step in ((os.rename, tree, moved), (os.rename, moved, tree),
                     (volume.limited, f"/tree{stored}", "1GB")):
            test.equal(cost_of(volume, *step), [0, 7], f"the cost beside {stored} files")
            volume.check_usage("/a")
        volume.check_usage(f"/tree{stored}")


def churn(folders, seed, must_stop):
    """Through descriptors, since the directories move."""
    def append(name, folder):
        fd = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_APPEND, dir_fd=folder)
        with open(fd, "wb", 0) as file:
            file.write(b"q" * 700)

    choice = random.Random(seed)
    steps = (lambda a, at, *_: append(a, at), lambda a, at, *_: os.unlink(a, dir_fd=at),
             lambda a, at, b, to: os.rename(a, b, src_dir_fd=at, dst_dir_fd=to),
             lambda a, at, b, to: os.link(a, b, src_dir_fd=at, dst_dir_fd=to))
    while not must_stop.wait(0.002):
        names = [(str(choice.randrange(60)), choice.choice(folders)) for _ in range(2)]
        harness.errno_of(choice.choice(steps), *names[0], *names[1])


def moving_trees_are_counted_exactly_under_load(test, volume):
    def move(source, target):
        os.rename(volume.root + source, volume.root + target)

    paths, must_stop = ("/b", "/free", "/b/t", "/b/t/u", "/b/t/u/v"), threading.Event()
    for path in paths:
        fill(volume.root + path, 60)
    folders = [os.open(volume.root + path, os.O_RDONLY) for path in (*paths, "/a")]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        workers = [threads.submit(churn, folders, f"{test.seed} {number}", must_stop)
                   for number in range(3)]
        try:
            for _ in range(test.number(2, 50)):
                for step in ((volume.limited, "/b", "1GB"), (move, "/b/t", "/a/t"),
                             (move, "/a/t", "/free/t"), (move, "/free/t", "/b/t")):
                    test.equal(cost_of(volume, *step)[0], 0, "recounts")
                volume.check_no_drift()
                recount = threads.submit(volume.quota, "verify")
                for step in (("/b/t", "/a/t"), ("/a/t/u", "/b/u"), ("/a/t", "/b/t"),
                             ("/b/u", "/b/t/u")):
                    move(*step)
                recount.result()
                volume.check_no_drift()
                volume.quota("remove", "/b")
        finally:
            must_stop.set()
        for worker in workers:
            worker.result()
    for folder in folders:
        os.close(folder)
    volume.check_usage("/a")


def a_clean_stop_keeps_the_counters(test, volume):
    write(volume.limited("/full", "1MB") + "/file", MIB)
    write(volume.root + "/a/sparse", 64 * KIB)
    os.truncate(volume.root + "/a/sparse", 10 * MIB)
    stop(volume)
    # As XFS trims what it has allocated ahead.
    test.run(["fallocate", "--punch-hole", "-l", "32K", volume.bricks[0].dir + "/a/sparse"])
    start(volume)
    test.check(refuses(write, volume.root + "/full/more", 1), "the limit holds")
    volume.check_usage("/a", "/full")
    test.equal(work_done(volume), [0, 0], "nothing was counted")


def outdated_counters_are_recounted(test, volume):
    brick, backup = volume.bricks[0].dir, test.fresh_dir("backup") + "/"

    def shorten():
        os.truncate(brick + "/full/file", os.path.getsize(brick + "/full/file") - 8 * KIB)

    def a_run_without_quota():
        volume.gluster("set", "features.quota", "off")
        start(volume)
        test.check(not os.path.exists(brick + TOTALS), "the start has removed them")
        shorten()
        volume.quota("enable")
        volume.check_usage("/full")
        volume.gluster("set", "features.quota", "off")
        stop(volume)
        test.check(not os.path.exists(brick + TOTALS), "and nothing has saved them")
        start(volume)
        volume.quota("enable")

    def an_older_copy_of_the_counters():
        shutil.copy(brick + TOTALS, backup + "totals")
        start(volume)
        write(volume.root + "/full/new", KIB)
        stop(volume)
        shutil.copy(backup + "totals", brick + TOTALS)
        start(volume)

    def a_restore_in_place():
        rsync = ["rsync", "-aHX", "--inplace"]
        start(volume)
        test.run([*rsync, brick + "/", backup])
        os.truncate(volume.root + "/full/file", 100 * KIB)
        time.sleep(1)       # rsync compares whole seconds
        stop(volume)
        test.run([*rsync, backup, brick])
        start(volume)

    for event in (a_run_without_quota, an_older_copy_of_the_counters, a_restore_in_place):
        stop(volume)
        test.check(os.path.exists(brick + TOTALS), "the counters are saved")
        event()
        test.check(work_done(volume)[0] > 0, "a recount follows " + event.__name__)
        volume.check_usage("/full")


def main(test):
    volume = quotas.Volume(cluster.Cluster(test, 1), "v", "distribute 1")
    for case in (only_what_arrives_is_counted, moving_trees_are_counted_exactly_under_load,
                 a_clean_stop_keeps_the_counters, outdated_counters_are_recounted):
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, volume)


if __name__ == "__main__":
    harness.main(main, __doc__)
