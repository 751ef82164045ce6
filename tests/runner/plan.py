# SPDX-License-Identifier: LGPL-2.1-or-later
"""The budgets of a check and a release, and which parts a release leaves to the queue.

Costs are CPU-seconds on two cores, which have 1,800 in 15 minutes and 10,800 in 90. The budgets are
lower, because the cores are not busy all the time.
"""
import dataclasses

from .parts import Refused, levels_up_to

CORES = 2
CHECK_BUDGET, RELEASE_BUDGET = 1420, 9550
RELEASE_BUILDS = 1500   # the four builds of jobs.BUILDS
TIMED_SUFFIX = ", timed"


def cost(part):
    return CORES * part.seconds if part.alone else part.cpu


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


def check_cost(parts):
    return sum(map(cost, parts))


def release_cost(parts):
    return RELEASE_BUILDS + sum(map(cost, release(parts)))


def enforce_budgets(check_parts, release_parts):
    """Returns a line for each level, or refuses."""
    lines = []
    for level, total, budget in (("check", check_cost(check_parts), CHECK_BUDGET),
                                 ("release", release_cost(release_parts), RELEASE_BUDGET)):
        lines.append(f"a {level} declares {total:.0f} of {budget} CPU-seconds")
        if total > budget:
            raise Refused(lines[-1] + ": shorten a part, or move one to a higher level")
    return lines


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
