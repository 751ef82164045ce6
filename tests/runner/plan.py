# SPDX-License-Identifier: LGPL-2.1-or-later
"""Which parts a release runs, which it leaves to the queue, and in what order."""
import dataclasses

from .parts import levels_up_to

TIMED_SUFFIX = ", timed"


def untimed(part):
    return dataclasses.replace(part, timed=False)


def timed(part):
    """Time bounds hold only on an idle machine."""
    return dataclasses.replace(part, alone=True) if part.timed else part


def is_in_release(part):
    return part.level in levels_up_to("release") and not part.guest


def release(parts):
    """The parts of the verdict. They share the machine, and so assert no time bounds."""
    return [untimed(part) for part in parts if is_in_release(part)]


def queue(parts):
    """All other parts, and those of the verdict that have time bounds, again under another name."""
    others = [part for part in parts if not is_in_release(part)]
    again = [dataclasses.replace(part, name=part.name + TIMED_SUFFIX)
             for part in parts if is_in_release(part) and part.timed]
    return [timed(part) for part in others + again]


def all_forms(parts):
    return release(parts) + queue(parts)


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
    return sorted(parts, key=lambda part: (part.alone, not part.first, -part.seconds))
