# SPDX-License-Identifier: LGPL-2.1-or-later
"""The starts and results of every release, queue and soak on this machine, outside the tree.

The file has one JSON object on each line, and is only appended to. Each line is synced before the
runner goes on, so a start that nothing follows names a part that was running during a crash.

    event     fields                                         meaning
    release   seed                                           a new release begins
    start     name                                           a part or a build is about to start
    built     name                                           a build has ended
    result    name, area, level, seed, verdict, seconds,     a part has ended
              cpu, expected_failures, log unless it passed
    stop      suspects                                       the runner was told to end these
    crash     suspects                                       the next run found these unfinished

Every line also has `time` and `commit`.
"""
import contextlib
import fcntl
import json
import os
import re
import time

from .parts import Refused
from .results import PASSED

DEFAULT_FOLDER = "/var/lib/mortar-tests"


def sync_folder(folder):
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def append(path, text):
    is_new = not os.path.exists(path)
    with open(path, "a", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    if is_new:
        sync_folder(os.path.dirname(path))


def date_of(event):
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(event["time"]))


def suspects_line(event):
    """A shutdown of the machine looks like any other interruption, so those have suspects too."""
    what = "crashed after" if event["event"] == "crash" else "was interrupted at"
    return (f"{event['commit']} {what} {date_of(event)}; running then: "
            + "; ".join(event["suspects"]))


class Journal:
    def __init__(self, folder, commit):
        self.folder, self.commit = os.path.abspath(folder), commit
        self.path = os.path.join(self.folder, "journal")
        self.read()

    def read(self):
        """A crash can leave part of a line, which is ignored."""
        text, self.events = "", []
        with contextlib.suppress(FileNotFoundError), open(
                self.path, encoding="utf-8", errors="replace") as file:
            text = file.read()
        for line in text.splitlines():
            with contextlib.suppress(ValueError):
                self.events.append(json.loads(line))
        self.ends_in_line = bool(text) and not text.endswith("\n")

    def add(self, kind, **fields):
        event = {"event": kind, "time": time.time(), "commit": self.commit, **fields}
        append(self.path, "\n" * self.ends_in_line + json.dumps(event) + "\n")
        self.ends_in_line = False
        self.events.append(event)

    def add_result(self, part, result, level, seed):
        fields = {"name": part.name, "area": part.area, "level": level, "seed": seed,
                  "verdict": result.verdict, "seconds": round(result.seconds),
                  "cpu": round(result.cpu), "expected_failures": result.expected_failures}
        if result.verdict != PASSED:
            name = re.sub(r"\W+", "-", f"{len(self.events)} {part.name}")
            fields["log"] = os.path.join(self.folder, name + ".log")
            append(fields["log"], result.output)
        self.add("result", **fields)

    def unfinished(self):
        """The start of each part or build that is running, or was when the runner died."""
        running = {}
        for event in self.events:
            if event["event"] == "start":
                running[event["name"]] = event
            elif event["event"] in ("result", "built"):
                running.pop(event["name"], None)
            else:
                running.clear()
        return list(running.values())

    def unfinished_lines(self):
        return [f"{start['commit']} running, or cut off by a crash: {start['name']}, "
                f"since {date_of(start)}" for start in self.unfinished()]

    def lock(self):
        """Returns a file that keeps other runs out while it is open."""
        try:
            os.makedirs(self.folder, exist_ok=True)
            file = open(os.path.join(self.folder, "lock"), "wb")
        except OSError as error:
            raise Refused(f"cannot keep results in {self.folder}: {error.strerror}; "
                          "MORTAR_RESULTS names another directory") from error
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            file.close()
            raise Refused(f"another run is using {self.folder}") from error
        sync_folder(os.path.dirname(self.folder))
        return file

    @contextlib.contextmanager
    def writing(self):
        """For the length of a run. It first names the suspects if the previous one was cut off."""
        with self.lock():
            self.read()
            if starts := self.unfinished():
                self.add("crash", time=starts[-1]["time"], commit=starts[-1]["commit"],
                         suspects=[start["name"] for start in starts])
            if self.events and "suspects" in self.events[-1]:
                print(suspects_line(self.events[-1]), flush=True)
            try:
                yield
            finally:
                if starts := self.unfinished():
                    self.add("stop", suspects=[start["name"] for start in starts])
