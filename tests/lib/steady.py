# SPDX-License-Identifier: LGPL-2.1-or-later
"""Work that goes on in the background, and must see no error.

    with steady.running(steady.commits(mount.dir + "/image")) as done:
        ...                 # done[0] counts its rounds
"""
import concurrent.futures
import contextlib
import fcntl
import itertools
import os
import threading
import time

import healing


@contextlib.contextmanager
def running(*works):
    """Each is a generator that yields after a round."""
    done, is_over = [0], threading.Event()

    def run(work):
        with contextlib.closing(work):
            while not is_over.is_set():
                next(work)
                done[0] += 1

    with concurrent.futures.ThreadPoolExecutor(len(works)) as threads:
        futures = [threads.submit(run, work) for work in works]
        try:
            yield done
        finally:
            is_over.set()
    for future in futures:
        future.result()


def commits(path, pause_s=0.05):
    """A guest: it holds a lock, and checks each block before it overwrites and syncs it."""
    blocks = [b""] * 16
    with open(path, "w+b", buffering=0) as image:
        fcntl.lockf(image, fcntl.LOCK_EX)
        for index in itertools.cycle(range(len(blocks))):
            assert os.pread(image.fileno(), 4096, index * 4096) == blocks[index], path
            blocks[index] = os.urandom(4096)
            os.pwrite(image.fileno(), blocks[index], index * 4096)
            os.fdatasync(image.fileno())
            time.sleep(pause_s)
            yield


def copies(path, mib, pause_s=0):
    data = os.urandom(mib << 20)
    while True:
        healing.write(path, data)
        assert healing.read(path) == data, path
        time.sleep(pause_s)
        yield
