#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What a GlusterFS client appends, links and unlinks is kept while its files are migrated."""
import concurrent.futures
import contextlib
import itertools
import os
import random
import threading

import tasks
import cluster
import harness
import selection

WORKERS, NAMES = 6, 10


def migrate_under(test, volume, work):
    """Runs work(number, is_over) in threads while each subvolume is emptied in turn."""
    is_over, size = threading.Event(), len(volume.bricks) // 3
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as threads:
        results = [threads.submit(work, number, is_over) for number in range(WORKERS)]
        moved = 0
        try:
            for turn in range(test.number(check=3, soak=12)):
                task = tasks.Task(test.pool, volume, volume.bricks[turn % 3 * size:][:size]).start()
                harness.wait_for(task.is_over, 4)
                harness.wait_for(lambda task=task: task.is_over() or int(task.total("files")),
                                 tasks.LIMIT_S)
                moved += int(task.total("files"))
                task.run("stop")
        finally:
            is_over.set()
    test.check(moved > 0, "files have moved")
    return [result.result() for result in results]


def appends_to_dispersed_files_are_kept(test):
    """Its writes have O_APPEND, but begin at the last stripe."""
    volume = test.pool.create("dispersed", "3 x disperse 3 redundancy 1")
    theirs = test.pool.mount(volume.name, "genuine")

    def append(number, is_over):
        rng = random.Random(test.seed + number)
        written = {f"/{number}-{count}": bytearray() for count in range(4)}
        with contextlib.ExitStack() as stack:
            files = {name: stack.enter_context(open(theirs.dir + name, "ab", buffering=0))
                     for name in written}
            while not all(written.values()) or not is_over.is_set():
                for name, data in written.items():
                    data += rng.randbytes(1500)
                    files[name].write(data[-1500:])
            for file in files.values():
                os.fsync(file.fileno())
        return written

    results = migrate_under(test, volume, append)
    ours = test.pool.mount(volume.name)
    test.equal([name for written in results for name, data in written.items()
                if tasks.read(ours.dir + name) != data], [], "damaged files")


def links_and_unlinks_that_succeed_are_kept(test):
    volume = test.pool.create("plain", "distribute 3")
    theirs = test.pool.mount(volume.name, "genuine")

    def change(number, is_over):
        """Returns the names that must exist, and those that must not."""
        rng, present, removed = random.Random(test.seed + number), [], []
        for name in (f"/{number}-{count}" for count in itertools.count()):
            if is_over.wait(0.002):
                break
            with contextlib.suppress(OSError):  # the name is in neither list afterwards
                if len(present) > NAMES:
                    name = present.pop(rng.randrange(len(present)))
                    os.unlink(theirs.dir + name)
                    removed.append(name)
                    continue
                if present and rng.random() < 0.7:
                    os.link(theirs.dir + rng.choice(present), theirs.dir + name)
                else:
                    harness.write_text(theirs.dir + name, "data")
                present.append(name)
        return present, removed

    results = migrate_under(test, volume, change)
    ours = test.pool.mount(volume.name)
    test.equal([name for present, _ in results for name in present
                if harness.errno_of(tasks.read, ours.dir + name)], [], "lost names")
    test.equal([name for _, removed in results for name in removed
                if os.path.exists(ours.dir + name)], [], "names that have stayed")


def story(test):
    test.pool = cluster.Cluster(test, servers=1)
    for case in appends_to_dispersed_files_are_kept, links_and_unlinks_that_succeed_are_kept:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), 2 * tasks.LIMIT_S):
                case(test)


harness.main(story, __doc__, selection.add_argument)
