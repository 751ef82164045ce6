#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every count that is over twice that of its neighbour has a reason in reasons.txt.
A setup's neighbour differs in one thing: it is for root, or else on a mount, or else on replica 3.
Layouts are compared by round trips alone, because they differ in their number of bricks.

It judges expected.tsv, and a sample that it measures on a real pool."""
import contextlib
import pathlib
import re

import expected
import table

import cluster
import distance
import harness

SMALL = expected.Cost(trips=8, requests=32, kib=64)     # differences that timers can make
MEASURED = ("replica/fuse/root", "replica/fuse/acl")
WORKLOADS = [name for name in table.workloads.WORKLOADS
             if re.search("list|stat|missing|read small", name)]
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


def measure(test):
    pool = cluster.Cluster(test, 1)
    far = distance.FarHost(pool, table.DELAY_MS)
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", pool[0].dir])
    costs = {}
    for name in MEASURED:
        with test.step(name, table.LIMIT_S), contextlib.ExitStack() as cleanup:
            setup = table.Setup(pool, far, name, cleanup)
            costs |= {(name, workload): cost for workload, cost in setup.measure(WORKLOADS)}
    test.check(any(cost.requests for cost in costs.values()), "requests have been counted")
    return costs


def story(test):
    patterns = re.findall(r"(?m)^[^#\s].*", REASONS.read_text())
    stored = expected.read()
    # Judged apart, or a measured gain would turn its stored neighbours into outliers.
    found = dict(outliers(stored)) | dict(outliers(measure(test)))
    for cell, counts in found.items():
        test.check(any(re.fullmatch(pattern, cell) for pattern in patterns), f"{cell}: {counts}")
    for pattern in patterns:
        if not any(re.fullmatch(pattern, cell) for cell in found):
            print(f"# no longer needed in reasons.txt: {pattern}")


if __name__ == "__main__":
    harness.main(story, __doc__)
