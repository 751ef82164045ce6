# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs each case on the targets in turn, so that a slow minute affects all of them alike."""
import dataclasses
import statistics
import sys
import time
from typing import Iterator

from .suites import Sample, Settings, Suite
from .target import BenchError, Target

LOG_INTERVAL_S = 15     # between progress lines when standard error is not a terminal


@dataclasses.dataclass
class Table:
    """`rows` holds the samples by row, target and round."""
    suite: Suite
    columns: list[str]
    rows: dict[str, dict[str, dict[int, Sample]]] = dataclasses.field(default_factory=dict)
    errors: dict[str, str] = dataclasses.field(default_factory=dict)

    def samples(self, row: str, column: str) -> list[Sample]:
        return sorted(self.rows[row][column].values(), key=lambda sample: sample.rate)

    def median(self, row: str, column: str) -> Sample:
        samples = self.samples(row, column)
        return samples[(len(samples) - 1) // 2]

    def ratio(self, row: str, column: str, base: str = "") -> float | None:
        """The median of each round's ratio, by default to the first column."""
        ours, theirs = (self.rows[row].get(name, {}) for name in (column, base or self.columns[0]))
        ratios = [ours[n].rate / theirs[n].rate for n in ours if n in theirs and theirs[n].rate]
        return statistics.median(ratios) if ratios else None

    def mean_ratio(self, column: str, base: str = "") -> float | None:
        ratios = [ratio for row in self.rows if (ratio := self.ratio(row, column, base))]
        return statistics.geometric_mean(ratios) if ratios else None


class Progress:
    def __init__(self, total: int) -> None:
        self.total, self.done = total, 0
        self.began, self.shown = time.monotonic(), 0.0

    def advance(self, what: str) -> None:
        self.done += 1
        now = time.monotonic()
        left_s = round((now - self.began) / self.done * (self.total - self.done))
        line = f"[{self.done}/{self.total}] {what}, about {left_s // 60}:{left_s % 60:02} left"
        if sys.stderr.isatty():
            print("\r\033[K" + line, end="", file=sys.stderr, flush=True)
        elif now - self.shown > LOG_INTERVAL_S:
            print(line, file=sys.stderr, flush=True)
            self.shown = now

    def clear(self) -> None:
        if sys.stderr.isatty():
            print("\r\033[K", end="", file=sys.stderr, flush=True)


def run_suite(suite: Suite, targets: list[Target], settings: Settings, progress: Progress) -> Table:
    table = Table(suite, [target.name for target in targets])
    for case in suite.cases:
        for number in range(settings.rounds):
            for target in reversed(targets) if number % 2 else targets:
                try:
                    rows = {} if target.name in table.errors else case(settings, target)
                except (BenchError, OSError) as error:
                    rows, table.errors[target.name] = {}, str(error)
                for row, sample in rows.items():
                    table.rows.setdefault(row, {}).setdefault(target.name, {})[number] = sample
                progress.advance(suite.name)
    progress.clear()
    return table


def can_run(suite: Suite, target: Target) -> bool:
    if suite.name == "cluster":
        return bool(target.other) or target.name == "local"
    return "fio" in suite.programs or not target.remote


def run(suites: list[Suite], targets: list[Target], settings: Settings) -> Iterator[Table]:
    """Programs other than fio need a mount. A target that fails skips the rest of that suite."""
    plan = [(suite, [one for one in targets if can_run(suite, one)]) for suite in suites]
    progress = Progress(sum(len(suite.cases) * len(able) for suite, able in plan) * settings.rounds)
    for suite, able in plan:
        yield run_suite(suite, able, settings, progress)
