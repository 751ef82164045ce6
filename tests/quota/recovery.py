#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Usage stays exact through recounts under load, a server's crash, heal and rebalance."""
import concurrent.futures
import contextlib
import os
import random
import threading

import quotas
from quotas import KIB, MIB, refuses, write

import cluster
import harness
import healing


def churn(root, seed, must_stop, pause_s=0.005):
    """Any step may collide with another worker's."""
    choice = random.Random(seed)
    steps = (lambda a, _: write(a, choice.randrange(200 * KIB)),
             lambda a, _: write(a, choice.randrange(20 * KIB), os.O_APPEND),
             lambda a, _: os.truncate(a, choice.randrange(100 * KIB)),
             lambda a, _: os.unlink(a), os.rename, os.link)
    while not must_stop.is_set():
        names = [f"{root}/{choice.choice(['a', 'a/in', 'b', 'free'])}/{choice.randrange(12)}"
                 for _ in range(2)]
        harness.errno_of(choice.choice(steps), *names)
        must_stop.wait(pause_s)


def recounts_are_exact_under_load(test, volume):
    must_stop = threading.Event()
    for path in ("/a/in", "/b", "/free"):
        os.makedirs(volume.root + path)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        workers = [threads.submit(churn, volume.root, f"{test.seed} {number}", must_stop)
                   for number in range(3)]
        try:
            volume.quota("enable")
            for path in ("/", "/a", "/a/in", "/b"):
                volume.limited(path, "1GB")
            for _ in range(test.number(3, 100)):
                volume.check_no_drift()
        finally:
            must_stop.set()
        for worker in workers:
            worker.result()
    volume.check_usage("/", "/a", "/a/in", "/b")


def limits_hold_while_a_server_is_down(test, volume):
    write(volume.limited("/emptied", "1MB") + "/file", MIB)
    volume.gluster("heal", "disable")
    volume.pool[2].kill()
    os.unlink(volume.root + "/emptied/file")
    directory = volume.limited("/outage", "2MB")
    write(directory + "/fits", MIB)
    test.check(refuses(write, directory + "/more", 2 * MIB), "the limit holds")
    for name in os.listdir(volume.root + "/b"):
        os.unlink(f"{volume.root}/b/{name}")
    os.rename(volume.root + "/a/in", volume.root + "/b/in")
    volume.quota("limit-usage", "/outage", "1KB")
    volume.pool[2].start()
    harness.comes_true(lambda: volume.gluster("heal", "info").count("Status: Connected") == 3)
    test.await_true(lambda: volume.usage("/emptied") == (0, 1),
                    "a replica that has missed a deletion is outvoted")
    volume.gluster("heal", "enable")
    test.await_true(lambda: volume.pool[0].try_gluster("volume", "heal", volume.name)
                    and volume.is_healed(), "heal fills a directory that is full")
    volume.check_usage("/", "/a", "/b", "/b/in", "/outage")
    volume.check_no_drift()


@contextlib.contextmanager
def recounts_stalled(bricks):
    """A recount fails, and is tried again, while a folder of handles is a file."""
    folders = [brick.dir + "/.glusterfs/7f/" for brick in bricks]
    unused = {f"{number:02x}" for number in range(256)}.difference(*map(os.listdir, folders))
    obstacles = [folder + min(unused) for folder in folders]
    for path in obstacles:
        os.mknod(path)
    try:
        yield
    finally:
        for path in obstacles:
            os.unlink(path)


def ordinary_work_starts_no_recount(test, volume):
    """A brick looks for a reason every 5 s."""
    must_stop = threading.Event()
    threading.Timer(6, must_stop.set).start()
    with recounts_stalled(volume.bricks):
        for number in range(5):
            os.mkdir(f"{volume.root}/free/new{number}")
            write(f"{volume.root}/free/new{number}/file", KIB)
        churn(volume.root, test.seed, must_stop, 0.1)
        test.check(volume.usage("/"), "the usage is not provisional")


def limits_hold_during_long_recounts(test, volume):
    def is_reported():
        return "QUOTA_RECOUNT" in volume.pool[0].try_gluster("health", "--json").text

    def is_saved(brick):
        xattr = brick.dir + "/recounted", "trusted.glusterfs.quota.mortar-usage"
        return (not harness.errno_of(os.getxattr, *xattr) and
                int.from_bytes(os.getxattr(*xattr)[:8], "big") == 4 * MIB + KIB)

    directory = volume.limited("/recounted", "6MB")
    write(directory + "/doomed", KIB)
    write(directory + "/first", 3 * MIB)
    with recounts_stalled(volume.bricks):
        volume.restart(volume.bricks[:1])
        write(directory + "/first", MIB, os.O_APPEND)       # the other two know the usage
        test.await_true(lambda: all(map(is_saved, volume.bricks[1:])), "they save it")
        volume.restart(volume.bricks[1:])
        test.await_true(is_reported, "health reports the recount")
        os.unlink(directory + "/doomed")
        write(directory + "/first", MIB, os.O_APPEND)
        test.check(refuses(write, directory + "/first", 4 * MIB, os.O_APPEND),
                   "a writer goes on, and stops at the limit")
        test.equal(volume.usage("/recounted"), None, "while the usage is provisional")
    volume.check_usage("/recounted")
    test.check(volume.usage("/recounted")[0] <= 6 * MIB, "which is not exceeded")


def limits_hold_with_unhealed_replicas(test, volume):
    """Two replicas have each missed another write of one size, so their figures are equal."""
    directory = volume.limited("/unhealed", "5MB")
    for name in "abc":
        write(f"{directory}/{name}", 0)
    test.await_true(lambda: volume.gluster("heal") and not any(
        map(healing.unfinished, volume.bricks)), "no heal is pending")
    volume.gluster("heal", "disable")
    for brick, name in zip(volume.bricks, "ab"):
        volume.gluster("reset-brick", brick.name, "start")
        write(f"{directory}/{name}", 2 * MIB, os.O_SYNC)
        volume.gluster("start", "force")
        volume.await_bricks(volume.bricks)
    test.await_true(lambda: volume.usage("/unhealed") == (4 * MIB, 4),
                    "the replica that nobody blames counts")
    test.check(refuses(write, directory + "/c", 3 * MIB), "the limit holds")
    os.truncate(directory + "/c", 0)
    if test.number(0, 1):       # the refusal comes after 12 s
        volume.gluster("reset-brick", volume.bricks[2].name, "start")
        test.check(refuses(write, directory + "/c", 3 * MIB), "also without that replica")
        volume.gluster("start", "force")
    volume.gluster("heal", "enable")
    harness.comes_true(lambda: volume.pool[0].try_gluster("volume", "heal", volume.name) and
                       volume.is_healed())
    volume.check_usage("/unhealed")
    test.check(volume.usage("/unhealed")[0] <= 5 * MIB, "it is not exceeded")


def rebalance_moves_the_charge(test, volume):
    full = volume.limited("/full")
    for number in range(20):
        write(f"{full}/{number}", 50 * KIB)
    volume.quota("limit-usage", "/full", 20 * 50 * KIB)
    bricks = volume.pool.new_bricks(3)
    volume.gluster("add-brick", *(brick.name for brick in bricks), "force")
    volume.bricks += bricks
    volume.gluster("rebalance", "start", "force")
    harness.comes_true(lambda: "in progress" not in volume.gluster("rebalance", "status"))
    test.check(any(os.path.getsize(f"{bricks[0].dir}/full/{name}")
                   for name in os.listdir(bricks[0].dir + "/full")), "a full directory migrates")
    test.check(refuses(write, full + "/more", 1), "and stays full")
    volume.check_usage("/", "/a", "/b", "/b/in", "/full")
    volume.check_no_drift()


def a_mounted_subdirectory_has_its_limit(test, volume):
    volume.limited("/claim", "3MB")
    root = volume.pool.mount(volume.name, args=["--subdir-mount=/claim"]).dir
    write(root + "/file", 3 * MIB)
    test.check(refuses(write, root + "/file", 1, os.O_APPEND), "the limit holds")
    figures = os.statvfs(root)
    test.equal((figures.f_blocks * figures.f_frsize, figures.f_bavail), (3 * MIB, 0), "df")


def soft_limits_are_logged_again(test, volume):
    def alerts():
        with open(volume.pool[0].glusterd.log, encoding="utf-8") as log:
            return sum("used by /claim on" in line for line in log)

    volume.quota("alert-time", "1")
    test.await_true(lambda: alerts() >= 2, "after alert-time")


def a_stale_brick_and_the_arbiter_keep_writing(test, other):
    """The brick has missed one file, and is back when the other data brick fails."""
    volume = quotas.Volume(other.pool, "arbitrated", "replica 3 arbiter 1")
    volume.await_bricks(volume.bricks)
    os.mkdir(volume.limited("/team", "20MB") + "/sub")
    write(old := volume.root + "/team/sub/old", KIB)
    test.await_true(volume.is_healed, "all bricks have the old file")
    volume.gluster("heal", "disable")
    volume.gluster("reset-brick", volume.bricks[0].name, "start")
    write(volume.root + "/team/new", KIB)
    test.await_true(volume.blames, "the brick is blamed")
    volume.pool[1].kill()
    volume.gluster("start", "force")
    test.await_true(lambda: not harness.errno_of(healing.read, old), "the old file can be read")
    write(old, 2 * MIB)
    test.check(refuses(write, old, 30 * MIB), "the limit still holds")
    volume.pool[1].start()


def enable_needs_every_server(test, volume):
    volume.quota("disable")
    volume.pool[2].kill()
    result = volume.pool[0].try_gluster("volume", "quota", volume.name, "enable")
    test.check(result.status and "Server s3 does not respond" in result.text, result.text)


def main(test):
    volume = quotas.Volume(cluster.Cluster(test, 3), "v", "replica 3", enable=False)
    slow = [soft_limits_are_logged_again] * test.number(0, 1)
    for case in (recounts_are_exact_under_load, ordinary_work_starts_no_recount,
                 limits_hold_while_a_server_is_down,
                 limits_hold_during_long_recounts, limits_hold_with_unhealed_replicas,
                 rebalance_moves_the_charge, a_mounted_subdirectory_has_its_limit, *slow,
                 a_stale_brick_and_the_arbiter_keep_writing, enable_needs_every_server):
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, volume)


if __name__ == "__main__":
    harness.main(main, __doc__)
