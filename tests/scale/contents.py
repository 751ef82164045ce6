# SPDX-License-Identifier: LGPL-2.1-or-later
"""The files of a large volume, and a writer that verifies what it adds to them."""
import concurrent.futures
import functools
import os
import random
import threading
import time

import planting

BLOCK = 4096
IMAGE_BYTES_PER_FILE = 4_000_000    # 4 TB beside a million files
FILES_PER_DIRECTORY = 100
THREADS, PROCESSES = 4, 6
MODELS = 17     # different contents
READ_SHARE = 101    # one file in so many is read through the mount at the end


def write(path, data, offset=0, syncs=False):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        if os.pwrite(fd, data, offset) != len(data):
            raise OSError("short write to " + path)
        if syncs:
            os.fsync(fd)
    finally:
        os.close(fd)


def read(path, offset=0):
    with open(path, "rb", buffering=0) as file:
        return os.pread(file.fileno(), BLOCK, offset)


def in_processes(function, *arguments):
    """Like map. Each process spends much of its time waiting for a disk."""
    with concurrent.futures.ProcessPoolExecutor(PROCESSES) as processes:
        return list(processes.map(function, *arguments))


def model_of(path):
    return int(os.path.basename(path)) % MODELS


def data_of(path):
    return b"%d," % model_of(path) * (1 + model_of(path))


class Contents:
    """A fifth of the files are in one directory. The first few are the models of the others."""

    def __init__(self, count):
        self.image_blocks = count * IMAGE_BYTES_PER_FILE // BLOCK
        self.count, self.models = count, []     # for each, what the bricks of a set store
        self.blocks = {}    # of the image: the seed of their data
        self.paths = [f"/data/wide/{number}" if number < count // 5 else
                      f"/data/tree/{number // FILES_PER_DIRECTORY}/{number}"
                      for number in range(count)]

    @staticmethod
    def select(function, paths):
        """The paths for which the function is true."""
        size = -(-len(paths) // THREADS)
        with concurrent.futures.ThreadPoolExecutor(THREADS) as threads:
            return sum(threads.map(lambda at: list(filter(function, paths[at:at + size])),
                                   range(0, len(paths), size)), [])

    def create(self, root):
        for folder in sorted(set(map(os.path.dirname, self.paths))):
            os.makedirs(root + folder)
        for path in self.paths[:MODELS]:
            write(root + path, data_of(path))
        write(root + "/data/image", b"")
        os.truncate(root + "/data/image", self.image_blocks * BLOCK)

    def plant(self, bricks):
        self.models = [[planting.Model(brick + path) for brick in bricks]
                       for path in self.paths[:MODELS]]
        size = -(-(self.count - MODELS) // PROCESSES)
        in_processes(functools.partial(self.plant_some, bricks),
                     [self.paths[at:at + size] for at in range(MODELS, self.count, size)])

    def plant_some(self, bricks, paths):
        for path in paths:
            planting.plant(bricks, path, self.models[model_of(path)])

    def lacking_on(self, bricks, position):
        """The files that none of these bricks, which have one position in their sets, stores."""
        def is_on(brick, path):
            try:
                return read(brick + path) == self.models[model_of(path)][position].data
            except FileNotFoundError:
                return False

        return [path for path in self.paths if not any(is_on(brick, path) for brick in bricks)]

    def add(self, root, choice):
        path, block = f"/data/wide/{len(self.paths)}", choice.randrange(self.image_blocks)
        write(root + path, data_of(path), syncs=True)
        self.paths.append(path)
        self.blocks[block] = path
        write(root + "/data/image", random.Random(path).randbytes(BLOCK), block * BLOCK, True)
        return block

    def is_wrong_block(self, root, block):
        expected = random.Random(self.blocks[block]).randbytes(BLOCK)
        return read(root + "/data/image", block * BLOCK) != expected

    def wrong(self, root):
        listed = {f"{folder}/{name}" for folder in set(map(os.path.dirname, self.paths))
                  for name in os.listdir(root + folder)}
        sample = self.paths[:self.count:READ_SHARE] + self.paths[self.count:]
        return (sorted(listed ^ set(self.paths)) +
                self.select(lambda path: read(root + path) != data_of(path), sample) +
                [block for block in self.blocks if self.is_wrong_block(root, block)])


class Writer:
    """Once a second it syncs a new file and a block of the image, and reads both kinds."""

    def __init__(self, contents, root, seed):
        self.contents, self.root, self.choice = contents, root, random.Random(seed)
        self.must_stop, self.longest_s = threading.Event(), 0.0
        self.threads = concurrent.futures.ThreadPoolExecutor(1)
        self.running = None

    def run(self):
        while not self.must_stop.is_set():
            began = time.monotonic()
            block = self.contents.add(self.root, self.choice)
            path = self.choice.choice(self.contents.paths)
            assert read(self.root + path) == data_of(path), path
            assert not self.contents.is_wrong_block(self.root, block), block
            self.longest_s = max(self.longest_s, time.monotonic() - began)
            self.must_stop.wait(1)

    def __enter__(self):
        self.running = self.threads.submit(self.run)
        return self

    def __exit__(self, *_):
        self.must_stop.set()
        self.threads.shutdown()
        self.running.result()
