# SPDX-License-Identifier: LGPL-2.1-or-later
"""expected.tsv has a line for each setup and workload."""
import collections
import fcntl
import pathlib

PATH = pathlib.Path(__file__).resolve().with_suffix(".tsv")
Cost = collections.namedtuple("Cost", "trips requests kib")


def read():
    rows = [line.split("\t") for line in PATH.read_text().splitlines()[1:]]
    return {(setup, workload): Cost(*map(int, counts)) for setup, workload, *counts in rows}


def update(costs, setups, workloads):
    """Several runs may record at once. Lines of unknown setups and workloads are dropped."""
    with PATH.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        merged = read() | costs
        rows = [("setup", "workload", *Cost._fields)] + [
            (setup, workload, *merged[setup, workload]) for setup in setups
            for workload in workloads if (setup, workload) in merged]
        PATH.write_text("".join("\t".join(map(str, row)) + "\n" for row in rows))
