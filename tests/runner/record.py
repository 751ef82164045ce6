# SPDX-License-Identifier: LGPL-2.1-or-later
"""The record of a release run, which can be interrupted and resumed, also on a later commit.

A result stands until a part of its area has failed and the sources have changed since. Then the
whole area runs again. A failure stands until the sources change, even if the part passes later.
"""
import collections
import fcntl
import hashlib
import json
import os
import random
import re
import subprocess

from .parts import Refused
from .results import FAILED, PASSED

SEED_MAX = 1 << 30
SOURCES = ("meson.build", "bench", "packaging", "scripts", "src", "tests")


def digest(root, paths):
    total = hashlib.sha256()
    for path in sorted(paths):
        total.update(os.fsencode(path) + b"\0")
        if os.path.isfile(os.path.join(root, path)):
            with open(os.path.join(root, path), "rb") as file:
                total.update(hashlib.sha256(file.read()).digest())
    return total.hexdigest()[:8]


def version(root):
    """The commit, with a digest of uncommitted changes. Without git, a digest of the sources."""
    def git(*words):
        return os.fsdecode(subprocess.run(["git", "-c", "safe.directory=*", "-C", root, *words],
                                          capture_output=True, check=True).stdout)

    try:
        commit = git("rev-parse", "HEAD")[:12]
        changed = (git("diff", "--name-only", "-z", "HEAD") +
                   git("ls-files", "--others", "--exclude-standard", "-z")).split("\0")[:-1]
        return f"{commit}+{digest(root, changed)}" if changed else commit
    except (OSError, subprocess.CalledProcessError):
        return "tree-" + digest(root, [*SOURCES, *(
            os.path.relpath(os.path.join(folder, name), root) for top in SOURCES
            for folder, _, names in os.walk(os.path.join(root, top))
            if "__pycache__" not in folder for name in names)])


def save(path, text):
    """Atomically, so that the run may be killed at any time."""
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path + ".new", "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(path + ".new", path)


def keep_output(folder, label, result):
    path = os.path.join(folder, re.sub(r"\W+", "-", f"{label} {result.name}") + ".log")
    save(path, result.output)
    return path


def lock(folder):
    """Returns a file that keeps other runs out while it is open."""
    os.makedirs(folder, exist_ok=True)
    file = open(os.path.join(folder, "lock"), "wb")
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as error:
        file.close()
        raise Refused(f"another run is using {folder}") from error
    return file


class Record:
    def __init__(self, folder, commit):
        self.folder, self.commit = folder, commit
        self.path, self.seed, self.runs = os.path.join(folder, "results.json"), None, []
        if os.path.exists(self.path):
            with open(self.path, encoding="utf-8") as file:
                stored = json.load(file)
            self.seed, self.runs = stored["seed"], stored["runs"]

    def write(self):
        save(self.path, json.dumps({"seed": self.seed, "runs": self.runs}, indent=1))

    def begin(self, seed=None):
        """By default the seed follows the previous one, so that the rotations advance."""
        if seed is None:
            seed = random.randrange(1, SEED_MAX) if self.seed is None else self.seed + 1
        self.seed, self.runs = seed, []
        self.write()

    def add(self, part, result):
        run = {"name": part.name, "area": part.area, "commit": self.commit,
               "verdict": result.verdict, "seconds": round(result.seconds),
               "cpu": round(result.cpu)}
        if result.verdict != PASSED:
            run["log"] = keep_output(self.folder, f"{self.seed} {len(self.runs)}", result)
        self.runs.append(run)
        self.write()

    def standing(self):
        """For each part that has one, the run that counts."""
        runs = list(enumerate(self.runs))
        for at, failure in enumerate(self.runs):
            if failure["verdict"] == FAILED and failure["commit"] != self.commit:
                runs = [(index, run) for index, run in runs if run["area"] != failure["area"]
                        or index > at and run["commit"] != failure["commit"]]
        runs.sort(key=lambda item: item[1]["verdict"] == FAILED)
        return {run["name"]: run for _, run in runs}

    def names_of_failed(self):
        return {run["name"] for run in self.runs if run["verdict"] == FAILED}

    def pending(self, parts):
        standing = self.standing()
        return [part for part in parts if part.name not in standing]

    def verdicts(self, parts):
        """Of the planned parts, with None if pending, and of others that were run by name."""
        standing = {name: run["verdict"] for name, run in self.standing().items()}
        return list({**dict.fromkeys(part.name for part in parts), **standing}.values())

    def state(self, parts):
        verdicts = self.verdicts(parts)
        return "red" if FAILED in verdicts else "incomplete" if None in verdicts else "green"

    def is_finished_earlier(self, parts):
        """It was completed, and the sources have changed since."""
        if not self.runs or self.runs[-1]["commit"] == self.commit:
            return False
        return Record(self.folder, self.runs[-1]["commit"]).state(parts) == "green"

    def summary(self, parts):
        """Yields a line for each result and each earlier failure, and then the totals."""
        standing = self.standing()
        for name, run in sorted(standing.items(), key=lambda item: ("log" in item[1], item[0])):
            yield f"{run['commit']} {run['verdict']}: {name}" + (
                ": " + run["log"] if "log" in run else "")
        for run in self.runs:
            if run["verdict"] == FAILED and run is not standing.get(run["name"]):
                yield f"{run['commit']} failed earlier: {run['name']}: {run['log']}"
        commits = collections.Counter(run["commit"] for run in standing.values())
        counts = [f"{count} results from {commit}" for commit, count in commits.items()]
        yield (f"release with seed {self.seed}: {self.state(parts)}; "
               + ", ".join([*counts, f"{len(self.pending(parts))} parts still to run"]))
