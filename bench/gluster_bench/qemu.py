# SPDX-License-Identifier: LGPL-2.1-or-later
"""QEMU's block layer, driven by qemu-img bench."""
import dataclasses
import re
from typing import Callable

from .target import BenchError

TRIAL_REQUESTS = 400


@dataclasses.dataclass(frozen=True)
class Row:
    writes: bool
    depth: int
    aio: str

    @property
    def name(self) -> str:
        return f"{'write' if self.writes else 'read'}, depth {self.depth}, {self.aio}"


ROWS = [*(Row(writes, depth, "native") for depth in (1, 16) for writes in (False, True)),
        Row(True, 16, "threads")]


def rate(run: Callable[[list[str]], str], row: Row, image: str, count: int) -> float:
    """Requests are 12 KiB apart, so that nothing merges them."""
    output = run(["qemu-img", "bench", "-f", "raw", "-t", "none", "-i", row.aio, "-s", "4k", "-S",
                  "12k", "-d", str(row.depth), "-c", str(count), *["-w"] * row.writes, image])
    seconds = re.search(r"Run completed in ([\d.]+) seconds", output)
    if not seconds:
        raise BenchError(f"qemu-img bench printed no result: {output.strip()[-300:]}")
    return count / max(float(seconds[1]), 0.001)


def measure(run: Callable[[list[str]], str], row: Row, image: str, seconds: float) -> float:
    """Requests per second. A short trial tells how many fill the time."""
    count = int(rate(run, row, image, TRIAL_REQUESTS) * seconds)
    return rate(run, row, image, max(count, TRIAL_REQUESTS))
