# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the benchmarks on disks with latency share."""
import argparse
import statistics
import time
from typing import Callable

import images

LATENCIES_MS = (0.2, 4.0)

Seconds = dict[str, list[float]]    # by row, for each round


def virt_options() -> dict[str, str]:
    lines = (images.ROOT / "packaging/groups/virt").read_text().split()
    return dict(line.split("=", 1) for line in lines)


def seconds_of(action: Callable[..., object], *args: object) -> float:
    start = time.monotonic()
    action(*args)
    return time.monotonic() - start


def print_table(title: str, local: Seconds, others: dict[str, Seconds]) -> None:
    """Each cell is the median, with the range, of the local time divided by the system's."""
    print(f"\n| {title} | Local, s | {' | '.join(others)} |\n" + "|---" * (len(others) + 2) + "|")
    for row, bases in local.items():
        shares = ([base / own for base, own in zip(bases, other.get(row, []))]
                  for other in others.values())
        cells = (f"{statistics.median(one):.2f} ({min(one):.2f} to {max(one):.2f})" if one else ""
                 for one in shares)
        print(f"| {row} | {statistics.median(bases):.2f} | {' | '.join(cells)} |", flush=True)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--ms", type=float, action="append", help="default: 0.2 and 4")
    parser.add_argument("--mb-per-s", type=float, default=0, help="default: no limit")
    parser.add_argument("--seek-ms", type=float, default=0,
                        help="needs a rate. A hard disk is --ms 0 --mb-per-s 180 --seek-ms 8")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="", metavar="REGEX", help="of the rows")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")
