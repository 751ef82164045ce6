#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every stored count that is over twice that of its neighbour has a reason in reasons.txt.
A setup's neighbour differs in one thing: it is for root, or else on a mount, or else on replica 3.
Layouts are compared by round trips alone, because they differ in their number of bricks."""
import pathlib
import re
import sys

import expected

SMALL = expected.Cost(trips=8, requests=32, kib=64)     # differences that timers can make
REASONS = pathlib.Path(__file__).with_name("reasons.txt")


def neighbour_of(setup):
    layout, frontend, variant = setup.split("/")
    if variant != "root":
        return f"{layout}/{frontend}/root", expected.Cost._fields
    if frontend != "fuse":
        return f"{layout}/fuse/root", expected.Cost._fields
    return "replica/fuse/root", ("trips",)


def outliers(costs):
    for (setup, workload), cost in costs.items():
        neighbour, fields = neighbour_of(setup)
        other = costs[neighbour, workload]
        if any(getattr(cost, field) > 2 * getattr(other, field) + getattr(SMALL, field)
               for field in fields):
            yield f"{setup}: {workload}", f"{cost} against {other} of {neighbour}"


def main():
    patterns = re.findall(r"(?m)^[^#\s].*", REASONS.read_text())
    found = dict(outliers(expected.read()))
    unexplained = [f"FAIL {cell}: {found[cell]}" for cell in found
                   if not any(re.fullmatch(pattern, cell) for pattern in patterns)]
    for pattern in patterns:
        if not any(re.fullmatch(pattern, cell) for cell in found):
            print(f"# no longer needed in reasons.txt: {pattern}")
    print(*unexplained, f"{len(found) - len(unexplained)} passed, {len(unexplained)} failed, "
          "0 skipped", sep="\n")
    return bool(unexplained)


if __name__ == "__main__":
    sys.exit(main())
