#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Draws the README's chart from the tables of docs/bench.md.

    bench/readme_chart.py >docs/speed.svg

A bar for several tasks is their geometric mean without the task that favours Mortar most, so no
bar rests on one outlier.
"""
import re
import statistics
from pathlib import Path

import bar_chart

PAGE = Path(__file__).resolve().parents[1] / "docs/bench.md"
COLORS = {"Mortar": "#a3401c", "GlusterFS": "#777777", "MooseFS": "#0072b2", "Ceph": "#009e73"}

Table = dict[str, dict[str, float]]     # by row, then by column
Speeds = dict[str, float]               # by system, relative to Mortar


def table_under(heading: str, page: str) -> Table:
    """The first table of that section without its means, and the first number of each cell."""
    lines = re.findall(r"(?m)(?:^\|.*\n)+", page.split(f"\n## {heading}\n")[1])[0].splitlines()
    head, _, *rows = ([cell.strip(" *") for cell in line.split("|")[1:-1]] for line in lines)
    return {row[0]: {column: float(cell.split()[0])
                     for column, cell in zip(head[1:], row[1:]) if cell}
            for row in rows if "mean" not in row[0]}


def cautious_mean(speeds: list[float]) -> float:
    return statistics.geometric_mean(sorted(speeds)[1:])


def on_links(row: str, page: str) -> Speeds:
    figures = table_under("Links of limited speed", page)[row]
    exponent = -1 if row.startswith("ms ") else 1
    return {system.replace("CephFS", "Ceph"): (figure / figures["Mortar"]) ** exponent
            for system, figure in figures.items()}


def of_images(page: str) -> Speeds:
    rows = table_under("Virtual machines and video streams", page).values()
    columns = {"Mortar": "FUSE", "GlusterFS": "GlusterFS FUSE", "Ceph": "Ceph RBD"}
    return {system: cautious_mean([row[column] / row["FUSE"] for row in rows])
            for system, column in columns.items()}


def of_tasks(heading: str, column_prefix: str, page: str) -> Speeds:
    """These tables have Mortar's speed divided by the other system's."""
    rows = table_under(heading, page).values()
    return {"Mortar": 1} | {system: cautious_mean([1 / row[column_prefix + system] for row in rows])
                            for system in ("GlusterFS", "MooseFS")}


def chart(page: str) -> str:
    release = re.findall(r"All figures are of release ([\d.]+)", page)[0]
    rows = {
        "Write a large file, at 400 Mbit/s": on_links("a client writes", page),
        "Read a large file, at 400 Mbit/s": on_links("a client reads", page),
        "Read while one server's link is slow": on_links("reading with one slow server", page),
        "Sync a write while a copy fills the link": on_links("ms for a commit beside a stream",
                                                             page),
        "Use a VM's disk image on a server *": of_images(page),
        "Everyday commands: ls, tar, git, rm *": of_tasks("Everyday work", "Replica 3: ", page),
        "Small files, 2 ms from the servers *": of_tasks("Small files on a network", "2 ms: ",
                                                         page),
        "Two clients that share files *": of_tasks("Work that no cache can answer", "/ ", page)}
    return bar_chart.draw(f"Speed relative to Mortar {release}, with three copies of the data",
                          {"Longer is faster": rows}, COLORS, label_width=290)


if __name__ == "__main__":
    print(chart(PAGE.read_text()), end="")
