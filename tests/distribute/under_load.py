#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A volume grows and shrinks under verifying writers on FUSE, libgfapi and NFS, while the
rebalance processes are killed again and again."""
import concurrent.futures
import os
import random
import threading
import time

import tasks
import cluster
import harness
import nfs
import writers


def finish_despite_kills(test, task, kills):
    for _ in range(kills):
        harness.wait_for(lambda: task.pids() or task.is_over(), tasks.LIMIT_S)
        time.sleep(random.random() / 3)
        cluster.kill(task.pids())
    task.wait()
    test.equal(task.total("failures"), "0", "failures")
    return task


def cycle(test, pool, volume, set_size, kills):
    """Adds two subvolumes and removes the two oldest, so that every file moves."""
    added = tasks.add_bricks(pool, volume, 2 * set_size)
    finish_despite_kills(test, tasks.Task(pool, volume).start(), kills)
    test.check(all(os.listdir(brick.dir + "/fuse") for brick in added), "new bricks get files")
    removal = tasks.Task(pool, volume, volume.bricks[:2 * set_size])
    finish_despite_kills(test, removal.start(), kills).commit()
    test.check(not any(map(tasks.data_files, removal.leaving)), "the removed bricks are empty")


def start_writers(test, pool):
    mount, local = pool.mount("v"), pool.mount("v", on=pool[0])
    for folder in ("fuse", "library", "nfs"):
        os.mkdir(f"{mount.dir}/{folder}")
    frontends = [writers.Fuse(mount, "fuse"), writers.Library("v", "library"),
                 writers.Nfs("v", "nfs")]
    return [writers.ImageWriter(local, test.seed, 2),
            *(writers.NameWriter(one, test.seed, 40) for one in frontends)]


def story(test):
    pool, volume = nfs.export(test)
    # A file in passthrough cannot move until it is closed.
    pool[0].gluster("volume", "set", "v", "performance.kernel-passthrough", "off")
    words = cluster.layout(test.args.volume)[0]
    crew, stop = start_writers(test, pool), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(crew)) as threads:
        results = [threads.submit(writers.run_until, stop, writer) for writer in crew]
        try:
            for number in range(test.number(check=1, soak=5)):
                with test.step(f"grow and shrink {number + 1}", 3 * tasks.LIMIT_S):
                    cycle(test, pool, volume, int(words[1]) if words else 1, 2 + (number > 0))
        finally:
            stop.set()
        for result in results:
            result.result()
            test.ok("a writer met no error and finds what it wrote")
    crew[0].close()


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "distribute 1", 2),
             leases=True)
