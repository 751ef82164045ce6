#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks join and leave replica sets while a client keeps writing to a locked file."""
import concurrent.futures
import fcntl
import os
import shutil
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402


def with_writer(test, volume, case):
    def append(file):
        written = b""
        while not stop.wait(0.02):
            record = b"%d\n" % len(written)
            file.write(record)
            written += record
        os.fsync(file.fileno())
        return written

    stop, name = threading.Event(), "/" + case.__name__
    with open(volume.dir + name, "wb", buffering=0) as file, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        volume.await_true(lambda: "trusted.afr.dirty" not in healing.unfinished(volume.bricks[0]),
                          "the client has released the root")
        fcntl.lockf(file, fcntl.LOCK_EX)  # as QEMU does
        writer = threads.submit(append, file)
        try:
            case(test, volume)
            volume.await_clients()
        finally:
            stop.set()
        written = writer.result()
    if len(volume.bricks) > 1:
        volume.check_healed()
    test.check(healing.read(volume.bricks[0].dir + name) == written, "every write is on the bricks")


def add(volume, *words):
    volume.bricks += volume.pool.new_bricks(len(volume.bricks) + 1)[-1:]
    volume.command("add-brick", "replica", *words, volume.bricks[-1].name, "force")


def one_brick_becomes_two_replicas(test, volume):
    spare = volume.pool.new_bricks(2)
    volume.refuses(f"add-brick replica 3 {spare[0].name} force", "Incorrect number of bricks")
    os.makedirs(spare[1].dir + "/precious")
    volume.refuses(f"add-brick replica 2 {spare[1].name} force", "new, empty directory")
    test.equal((os.listdir(spare[1].dir), healing.xattrs_of(spare[1].dir, "trusted.")),
               (["precious"], {}), "the refused directory is untouched")
    add(volume, "2")


def an_arbiter_is_added(test, volume):
    add(volume, "3", "arbiter", "1")
    volume.has_arbiter = True
    test.check("1 x (2 + 1) = 3" in volume.command("info"), "volume info shows the arbiter")


def a_running_brick_is_replaced(test, volume):
    old, volume.bricks[0] = volume.bricks[0], volume.pool.new_bricks(1)[0]
    volume.command("heal", "disable")
    volume.command("replace-brick", old.name, volume.bricks[0].name, "commit", "force")
    volume.await_clients()
    volume.await_daemon()
    test.check("tree" in os.listdir(volume.dir), "clients do not believe the empty brick")
    volume.refuses(f"replace-brick {volume.bricks[1].name} {old.name}-new commit force",
                   "lack changes")
    volume.command("heal", "enable")
    volume.await_true(lambda: not old.server.pids(old.dir), "the old brick's process ends")


def a_brick_is_reset_with_a_new_disk(test, volume):
    brick = volume.bricks[1]
    volume.command("reset-brick", brick.name, "start")
    volume.refuses(f"reset-brick {brick.name} {brick.name} commit", "force")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    volume.command("reset-brick", brick.name, brick.name, "commit")


def the_arbiter_is_removed(test, volume):
    volume.refuses(f"remove-brick replica 2 {volume.bricks[0].name} force", "arbiter")
    volume.refuses(f"remove-brick replica 2 {volume.bricks[2].name} start", "'force' option")
    volume.command("remove-brick", "replica", "2", volume.bricks.pop().name, "force")
    volume.has_arbiter = False


def a_third_replica_is_added(test, volume):
    add(volume, "3")


def only_the_newest_brick_stays(test, volume):
    *leaving, staying = volume.bricks
    volume.command("remove-brick", "replica", "1", *(brick.name for brick in leaving), "force")
    volume.bricks = [staying]
    test.check("Type: Distribute" in volume.command("info"), "the volume is no longer replicated")


def every_set_of_a_distributed_volume_gains_a_replica(test, pool):
    volume = healing.Replicas(pool, "d", "distribute 2")
    healing.populate(volume.dir, test.random)
    expected, new = [healing.snapshot(brick) for brick in volume.bricks], pool.new_bricks(2)[::-1]
    volume.command("add-brick", "replica", "2", *(brick.name for brick in new), "force")
    volume.bricks += new
    for index in range(2):
        volume.check_healed(expected[index], volume.bricks[index::2])
    volume.refuses(f"remove-brick replica 1 {volume.bricks[0].name} {new[0].name} force",
                   "from each replica set")


def main(test):
    with test.step("start", limit=120):
        pool = cluster.Cluster(test, test.args.servers)
        volume = healing.Replicas(pool, "v", "distribute 1")
        healing.populate(volume.dir + "/tree", test.random)
        healing.change(volume.dir + "/tree", test.random)
        original = {entry for entry in healing.snapshot(volume.bricks[0]) if entry[0]}
    for case in (one_brick_becomes_two_replicas, an_arbiter_is_added, a_running_brick_is_replaced,
                 a_brick_is_reset_with_a_new_disk, the_arbiter_is_removed, a_third_replica_is_added,
                 only_the_newest_brick_stays):
        with test.step(case.__name__, limit=300):
            with_writer(test, volume, case)
            test.equal(original - healing.snapshot(volume.bricks[0]), set(), "nothing is lost")
    with test.step("distributed", limit=300):
        every_set_of_a_distributed_volume_gains_a_replica(test, pool)


harness.main(main, __doc__, cluster.add_arguments)
