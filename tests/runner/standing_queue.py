# SPDX-License-Identifier: LGPL-2.1-or-later
"""The standing queue: the parts with a guest or a container, in the order of their last results.

A result counts whether a release, the queue or a soak produced it. Being cut off by a crash counts
as one, so that a part that stops the machine goes to the back and cannot hold up the others.
"""
import time

from .record import result_lines
from .results import FAILED

CUT_OFF = "cut off by a crash"
DAY_S = 86400


def last_results(journal):
    last = {}
    for event in journal.events:
        if event["event"] == "result":
            last[event["name"]] = event
        elif event["event"] == "crash":
            last.update({name: {**event, "name": name, "verdict": CUT_OFF}
                         for name in event["suspects"]})
    return last


def oldest_first(journal, parts):
    """Those that never ran come first, in the order given."""
    last = last_results(journal)
    return sorted(parts, key=lambda part: last.get(part.name, {}).get("time", 0))


def verdicts(journal, parts):
    """None if it never ran."""
    last = last_results(journal)
    return [last.get(part.name, {}).get("verdict") for part in parts]


def summary(journal, parts):
    """Yields each part's last result with its age, in the order of the queue."""
    last = last_results(journal)
    for part in oldest_first(journal, parts):
        if result := last.get(part.name):
            age = f"{(time.time() - result['time']) / DAY_S:.1f} days ago, "
            yield from (age + line for line in result_lines(result))
        else:
            yield "never ran: " + part.name
    yield from journal.unfinished_lines()


def totals(journal, parts):
    found = verdicts(journal, parts)
    return (f"the queue has {len(parts)} parts: {found.count(None)} never ran, "
            f"{found.count(FAILED)} last failed, {found.count(CUT_OFF)} were {CUT_OFF}")


def due_line(journal, parts, since):
    """Each part is to have a result for every release."""
    last = last_results(journal)
    due = [part for part in parts if last.get(part.name, {}).get("time", 0) < since]
    return f"{len(due)} parts of the queue have not run since this release began"
