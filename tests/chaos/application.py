#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The program on a client host: runs every workload through one access, and records the answers.

    application.py FOLDER NAME NUMBER SEED PAUSE ACCESS ARGUMENT...

Each line of its input names a method of Application. It answers with a line: "ok" or a complaint.
"""
import contextlib
import itertools
import os
import random
import sys
import threading
import time

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "gfapi")]
import access
import appends
import copies
import discards
import fillers
import history
import mapped
import names
import registers
import streams

WORKLOADS = [registers.Blocks, registers.Sizes, registers.Xattrs, registers.Replacements,
             registers.Locks, appends.Appends, names.Names, fillers.Fillers, mapped.Mappings,
             mapped.Databases, discards.Discards]
if os.environ.get("MORTAR_ROUNDS") == "soak":
    WORKLOADS += [mapped.Mixed, copies.Copies]
if streams.IS_ON:
    WORKLOADS.append(streams.Streams)
NUMBERS_MAX = 100       # of applications in one round
RECOVERY_S = 60


class Application:
    def __init__(self, folder, name, number, seed, pause_s, kind, *arguments):
        self.access = access.KINDS[kind](*arguments)
        self.recorder = history.Recorder(folder, name)
        self.pause_s, self.must_stop, self.threads = float(pause_s), threading.Event(), []
        values = itertools.count(NUMBERS_MAX + int(number), NUMBERS_MAX)
        self.workloads = [
            workload(self.access, self.recorder, random.Random(f"{seed} {name} {workload.name}"),
                     values) for workload in WORKLOADS]

    def prepare(self):
        for workload in self.workloads:
            self.access.mkdir(workload.name)
            workload.prepare()
            self.access.sync_directory(workload.name)
        self.access.sync_directory(".")

    def work(self, workload):
        while not self.must_stop.wait(workload.random.random() * 2 * workload.pause * self.pause_s):
            workload.step()

    def start(self):
        self.must_stop.clear()
        self.threads = [threading.Thread(target=self.work, args=[workload], daemon=True)
                        for workload in self.workloads]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.must_stop.set()
        due = time.monotonic() + RECOVERY_S
        for thread in self.threads:
            thread.join(max(0, due - time.monotonic()))
        hung = [workload.name for workload, thread in zip(self.workloads, self.threads)
                if thread.is_alive()]
        return hung and f"an operation hangs in {', '.join(hung)}"

    def contend(self):
        """A dead client keeps its lock until another wants it, and its file cannot migrate."""
        paths = ["locks/f0", "locks/f1", "mappings/f0"]
        with contextlib.suppress(OSError):
            paths += ["sqlite/" + name for name in self.access.list("sqlite")]
            paths += [f"mixed/{run}/{name}" for run in self.access.list("mixed")
                      for name in ("ranges", "flocked")]
        for path in () if "lock" in self.access.lacks else paths:
            with contextlib.suppress(OSError), self.access.opened(path) as file:
                self.access.lock(file, waits=False)

    def survey(self):
        """Errors must end once the faults have. Every attempt is part of the history."""
        due = time.monotonic() + RECOVERY_S
        for workload in self.workloads:
            while True:
                self.recorder.errors.clear()
                workload.survey()
                if not self.recorder.errors:
                    break
                if time.monotonic() > due:
                    return f"{workload.name} stays unreadable: {self.recorder.errors[0]}"
                time.sleep(1)
        return None


def exit_on_exception(details):
    sys.excepthook(details.exc_type, details.exc_value, details.exc_traceback)
    os._exit(1)


def main():
    threading.excepthook = exit_on_exception
    application = Application(*sys.argv[1:])
    for line in sys.stdin:
        print(getattr(application, line.strip())() or "ok", flush=True)


if __name__ == "__main__":
    main()
