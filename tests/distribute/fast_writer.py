#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A large file that is overwritten at full speed is migrated, and keeps every write."""
import concurrent.futures

import tasks
import cluster
import harness
import writers


class LargeImage(writers.ImageWriter):
    BLOCK, BLOCKS = 1 << 20, 256


def story(test):
    pool, volume = cluster.from_arguments(test)
    image = LargeImage(pool.mount("v"), test.seed, 1)
    removal = tasks.Task(pool, volume, list(filter(tasks.data_files, volume.bricks)))
    with test.step("remove-brick", 2 * tasks.LIMIT_S), \
            concurrent.futures.ThreadPoolExecutor(1) as threads:
        done = threads.submit(lambda: removal.start().wait().commit())
        while not done.done():
            image.write((image.fds[0], image.random.randrange(image.BLOCKS)))
        done.result()
        image.verify()
        test.ok("every block has its latest contents")
    image.close()


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "distribute 2"))
