# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds whose kind has "rotting": during the faults, one copy of each of some files rots, and
scrubs repair it. This takes the administrator's place, whose commands also use up redundancy."""
import contextlib
import itertools
import os
import pathlib
import random
import re
import threading

FILES, FILE_BYTES = 30, 150000


def contents_of(round_, number):
    return random.Random(f"{round_.seed}/{number}").randbytes(FILE_BYTES)


def status(round_):
    return round_.command("bitrot", "scrub", "status") or ""


def scrub(round_):
    round_.await_true(lambda: "(Idle)" in status(round_), lambda: "the scrub does not end")
    round_.command("bitrot", "scrub", "ondemand")
    round_.await_true(lambda: "(Idle)" in status(round_), lambda: "the scrub does not end")


def begin(round_):
    if "rotting" not in round_.kind:
        return
    for number in range(FILES):
        with open(f"{round_.clients[0].mount.dir}/rotting{number}", "wb") as file:
            file.write(contents_of(round_, number))
            os.fsync(file.fileno())
    round_.await_true(lambda: "Signing" not in status(round_), lambda: "the signing does not end")
    scrub(round_)
    for disk in round_.machines.disks.values():
        round_.test.run(["sync", "-f", disk.dir])


class Decay(threading.Thread):
    def __init__(self, round_):
        super().__init__()
        self.round, self.is_over, self.count = round_, threading.Event(), 0
        self.bricks = list(itertools.chain(*round_.layout().sets))

    def run(self):
        choice = random.Random(self.round.seed)
        for number in range(FILES):
            if self.is_over.wait(2):
                return
            paths = [f"{brick.dir}/rotting{number}" for brick in self.bricks]
            with contextlib.suppress(OSError, IndexError), open(  # its disk may have no power
                    choice.choice(list(filter(os.path.exists, paths))), "r+b") as file:
                times = os.fstat(file.fileno())
                os.pwrite(file.fileno(), b"rotten", choice.randrange(times.st_size - 6))
                os.utime(file.fileno(), ns=(times.st_atime_ns, times.st_mtime_ns))
                self.count += 1
                self.round.note(f"rot in {file.name}")
            self.round.command("bitrot", "scrub", "ondemand")

    def stop(self):
        self.is_over.set()
        self.join()
        print(f"      {self.count} files have rotted", flush=True)
        self.round.test.check(self.count > 0, "some files have rotted")


def check(round_):
    """Before the replicas are compared."""
    if "rotting" not in round_.kind:
        return
    top = pathlib.Path(round_.clients[-1].mount.dir)
    round_.test.equal([number for number in range(FILES)
                       if (top / f"rotting{number}").read_bytes() != contents_of(round_, number)],
                      [], "files with wrong bytes")
    scrub(round_)
    round_.await_true(lambda: not re.search("Error count: [^0]", status(round_)),
                      lambda: status(round_))
