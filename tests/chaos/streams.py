# SPDX-License-Identifier: LGPL-2.1-or-later
"""Large writes and reads side by side, which several threads of a client and of a brick carry. It
runs only if MORTAR_BUSY_LANES is set."""
import concurrent.futures
import os
import random

import workloads

IS_ON = "MORTAR_BUSY_LANES" in os.environ
BLOCK_BYTES, BLOCKS = 256 << 10, 4


class Streams(workloads.Workload):
    """Each client has a file of its own, and reads back what it has synced."""
    name, pause = "streams", 3

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.path = f"{self.name}/{next(self.values)}"
        self.threads = concurrent.futures.ThreadPoolExecutor(BLOCKS)

    def on_each_block(self, action):
        """Waits for all, so that none runs after a failure."""
        futures = [self.threads.submit(action, block, block * BLOCK_BYTES)
                   for block in range(BLOCKS)]
        concurrent.futures.wait(futures)
        return [future.result() for future in futures]

    def step(self):
        # Without a reply, a write may still arrive during a later step.
        path, self.path = self.path, f"{self.name}/{next(self.values)}"
        value = next(self.values)
        data = [random.Random(f"{value} {block}").randbytes(BLOCK_BYTES) for block in range(BLOCKS)]
        with self.operation("stream", path=path, wrong=[]) as op:
            with self.access.opened(path, os.O_RDWR | os.O_CREAT | os.O_DIRECT) as file:
                self.on_each_block(lambda block, at: self.access.pwrite(file, data[block], at))
                self.access.fsync(file)
                read = self.on_each_block(lambda _, at: self.access.pread(file, BLOCK_BYTES, at))
            op.wrong = [block for block in range(BLOCKS) if read[block] != data[block]]
            self.path = path

    def survey(self):
        self.step()

    @classmethod
    def check(cls, ops):
        for op in ops:
            if op.wrong:
                yield f"blocks {op.wrong} differ from what was written and synced: {op}"
