# SPDX-License-Identifier: LGPL-2.1-or-later
"""Which parts a release runs, which it leaves to the queue, and in what order."""
import collections
import dataclasses
import re

# Its first word, or the simulator that search.py runs.
PROGRAM = re.compile(r"(?:tests/sim/search.py \S+ )?(\S+)")


def untimed(part):
    return dataclasses.replace(part, timed=False)


def program(part):
    return PROGRAM.match(part.run)[1]


def groups(parts):
    """Of each, a release runs one part. Only variants share a group."""
    found = collections.defaultdict(list)
    for part in sorted(parts, key=lambda part: part.name):
        if not part.guest:
            key = (part.group or program(part),) if part.level == "variant" else part.name
            found[key].append(part)
    return list(found.values())


def release(parts, seed):
    """The parts of the verdict. Each release has the next seed, so the variants take turns."""
    return [group[seed % len(group)] for group in groups(parts)]


def queue(parts):
    """A guest can take the whole machine, so nothing runs beside one that has time bounds."""
    return [dataclasses.replace(part, alone=part.alone or part.timed)
            for part in parts if part.guest]


def all_forms(parts):
    return [part for part in parts if not part.guest] + queue(parts)


def within(parts, seconds, cores):
    """The first parts that fit into the time, so that nothing is built for the others."""
    chosen, left = [], seconds * cores
    for part in parts:
        needed = cores * part.seconds if part.alone else part.cpu
        if part.seconds <= seconds and needed <= left:
            chosen.append(part)
            left -= needed
    return chosen


def stages(parts):
    """The gates are quick to fail and to fix, so nothing else is built until they have passed."""
    return [[part for part in parts if part.gate == is_gate] for is_gate in (True, False)]


def in_order(parts):
    """Long parts start early, so that none is left running by itself at the end."""
    return sorted(parts, key=lambda part: (part.alone, part.timed, not part.first, -part.seconds))
