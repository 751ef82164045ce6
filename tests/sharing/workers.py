# SPDX-License-Identifier: LGPL-2.1-or-later
"""Processes that work on several mounts at once."""
import collections
import errno
import multiprocessing
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cache"))
import support

counter, dumped, main = support.counter, support.dumped, support.main


def repeat(step, directory, number, seconds, results):
    """Counts the rounds, and the errors by name."""
    seen, end = collections.Counter(), time.monotonic() + seconds
    while time.monotonic() < end or seen["rounds"] < 10:
        try:
            step(directory, number, seen["rounds"])
        except OSError as error:
            seen[errno.errorcode[error.errno]] += 1
        seen["rounds"] += 1
    results.put(seen)


def together(jobs, seconds):
    """Runs each (step, directory) in a process of its own. Returns each one's errors."""
    context = multiprocessing.get_context("fork")
    queues = [context.SimpleQueue() for _ in jobs]
    processes = [context.Process(target=repeat, args=(*job, number, seconds, queue))
                 for number, (job, queue) in enumerate(zip(jobs, queues))]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
        assert process.exitcode == 0
    return [set(queue.get()) - {"rounds"} for queue in queues]
