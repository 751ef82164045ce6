# SPDX-License-Identifier: LGPL-2.1-or-later
"""A release as the journal shows it. It can be interrupted and resumed, also on a later commit.

A result stands until a part of its area has failed and the sources have changed since. Then the
whole area runs again. A failure stands until the sources change, even if the part passes later.
"""
import collections
import hashlib
import os
import random
import subprocess

from .journal import suspects_line
from .results import FAILED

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


def result_lines(run):
    yield f"{run['commit']} {run['verdict']}: {run['name']}" + (
        f": seed {run['seed']}: {run['log']}" if "log" in run else "")
    for text in run.get("expected_failures", ()):
        yield f"{run['commit']} expected failure: {run['name']}: {text}"


class Record:
    """The latest release, judged for the sources that `commit` names."""

    def __init__(self, journal, commit=None):
        self.journal, self.commit = journal, commit or journal.commit

    def events(self, kind):
        """Since the release began."""
        events = self.journal.events
        began = [at for at, event in enumerate(events) if event["event"] == "release"]
        return [event for event in events[began[-1]:] if event["event"] == kind] if began else []

    @property
    def seed(self):
        return next((event["seed"] for event in self.events("release")), None)

    @property
    def began(self):
        return next(event["time"] for event in self.events("release"))

    @property
    def runs(self):
        return [run for run in self.events("result") if run["level"] == "release"]

    def begin(self, seed=None):
        """By default the seed follows the previous one, so that each release tries new cases."""
        if seed is None:
            seed = random.randrange(1, SEED_MAX) if self.seed is None else self.seed + 1
        self.journal.add("release", seed=seed)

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
        return Record(self.journal, self.runs[-1]["commit"]).state(parts) == "green"

    def summary(self, parts):
        """Yields a line for each result, earlier failure and crash, and then the totals."""
        standing = self.standing()
        for run in sorted(standing.values(), key=lambda run: ("log" in run, run["name"])):
            yield from result_lines(run)
        for run in self.runs:
            if run["verdict"] == FAILED and run is not standing.get(run["name"]):
                yield f"{run['commit']} failed earlier: {run['name']}: {run['log']}"
        yield from map(suspects_line, self.events("stop") + self.events("crash"))
        yield from self.journal.unfinished_lines()
        commits = collections.Counter(run["commit"] for run in standing.values())
        counts = [f"{count} results from {commit}" for commit, count in commits.items()]
        yield (f"release with seed {self.seed}: {self.state(parts)}; "
               + ", ".join([*counts, f"{len(self.pending(parts))} parts still to run"]))
