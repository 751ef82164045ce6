#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Replica sets are added, rebalanced and removed while one brick after another is killed or
replaced. Verifying writers see no error, a lock is kept, and the replicas end up identical."""
import concurrent.futures
import errno
import fcntl
import os
import threading
import time

import tasks
import cluster
import harness
import healing
import writers


def kill_brick(volume):
    volume.test.random.choice(volume.bricks).kill()
    time.sleep(volume.test.random.random())


def kill_server(volume):
    brick = volume.test.random.choice(volume.bricks)
    brick.server.kill()
    time.sleep(2)
    brick.server.start()


def recover(volume):
    """Two faults in a row may stop a replica set, so each is healed before the next."""
    volume.await_true(lambda: all(one.server.pids(one.dir) for one in volume.bricks), "bricks run")
    volume.await_clients()
    volume.await_daemon()
    volume.await_true(lambda: all(map(is_healed, volume.bricks)), "the bricks are healed")


def is_healed(brick):
    index = brick.dir + "/.glusterfs/indices/xattrop"
    return (healing.standing_of(brick) == "filled"
            and not any(len(name) == 36 for name in os.listdir(index)))


def finish_despite_faults(volume, task):
    for fault in (kill_brick, kill_server):
        time.sleep(volume.test.random.random())
        fault(volume)
        recover(volume)
    task.wait()
    volume.test.equal(task.total("failures"), "0", "failures")
    return task


def replace_brick(volume):
    index = volume.test.random.randrange(len(volume.bricks))
    old = volume.bricks[index]
    new, = volume.pool.new_bricks(1, [old.server])
    volume.command("replace-brick", old.name, new.name, "commit", "force")
    volume.bricks[index] = new
    recover(volume)


def cycle(volume):
    tasks.add_bricks(volume.pool, volume, 3)
    finish_despite_faults(volume, tasks.Task(volume.pool, volume).start())
    replace_brick(volume)
    removal = tasks.Task(volume.pool, volume, volume.bricks[:3])
    finish_despite_faults(volume, removal.start())
    # A restarted brick keeps deleted files for 30 s, in case a client has them open.
    volume.await_true(lambda: volume.pool[0].try_gluster(*removal.words, "commit").status == 0,
                      "the removal is committed")
    del volume.bricks[:3]


def check_locked(test, path):
    with open(path, "rb") as rival:
        test.equal(harness.errno_of(fcntl.flock, rival, fcntl.LOCK_SH | fcntl.LOCK_NB),
                   errno.EAGAIN, "the image is still locked")


def story(test):
    pool = cluster.Cluster(test)
    volume = healing.Replicas(pool, "v", test.args.volume,
                              dict(pair.split("=", 1) for pair in test.args.set))
    other = volume.mount("ours")
    folders = ["one", "two"]
    for folder in folders:
        os.mkdir(f"{volume.dir}/{folder}")
    images = writers.ImageWriter(volume.mounts[0], test.seed, 2)
    fcntl.flock(images.fds[0], fcntl.LOCK_EX)
    crew = [images, *(writers.NameWriter(writers.Fuse(mount, folder), test.seed, 40)
                      for mount, folder in zip(volume.mounts, folders))]
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(crew)) as threads:
        results = [threads.submit(writers.run_until, stop, writer) for writer in crew]
        try:
            for number in range(test.number(check=1, soak=4)):
                with test.step(f"grow and shrink {number + 1}", 3 * tasks.LIMIT_S):
                    cycle(volume)
                    check_locked(test, other + "/image-0")
                if any(result.done() for result in results):
                    break
        finally:
            stop.set()
        for result in results:
            result.result()
            test.ok("a writer met no error and finds what it wrote")
    images.close()
    volume.check_healed()


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3"))
