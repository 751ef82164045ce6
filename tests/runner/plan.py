# SPDX-License-Identifier: LGPL-2.1-or-later
"""The budgets of a check and a release, and the parts that a seed selects for them.

Costs are CPU-seconds on two cores, which have 1,800 in 15 minutes and 14,400 in two hours. The
budgets are lower, because the cores are not busy all the time.
"""
import dataclasses

from .parts import Refused

CORES = 2
CHECK_BUDGET, RELEASE_BUDGET = 1400, 12500
RELEASE_BUILDS = 1500   # the four builds of jobs.BUILDS
TIMED_S = 600           # of wall time, for the parts whose time bounds are asserted
# What one release spends on each group of variants.
ROTATIONS = {
    "emulated": 480,
    "features": 230,
    "guest": 100,
    "integrations": 200,
    "layouts": 110,
    "openzfs": 420,
    "posix": 320,
    "sanitized": 260,
    "upgrades": 470,
    "variants": 300,
}


def cost(part):
    return CORES * part.seconds if part.alone else part.cpu


def shares(parts, size_of, budget):
    """Divides the parts into shares that each fit the budget and are about equally large."""
    for part in parts:
        if size_of(part) > budget:
            raise Refused(f"{part.name} is larger than its rotation's budget of {budget}")

    def size(share):
        return sum(map(size_of, share))

    for count in range(1, len(parts) + 1):
        result = [[] for _ in range(count)]
        for part in sorted(parts, key=lambda part: (-size_of(part), part.name)):
            min(result, key=size).append(part)
        if max(map(size, result)) <= budget:
            return result
    return [[]]


def rotation_shares(parts):
    """For each rotation, its shares."""
    for part in parts:
        if part.rotation and (part.rotation not in ROTATIONS or part.timed):
            raise Refused(f"{part.name}: a rotation is one of {', '.join(ROTATIONS)}, "
                          "and its parts are not timed")
    return [shares([part for part in parts if part.rotation == name], cost, budget)
            for name, budget in ROTATIONS.items()]


def timed_shares(parts):
    return shares([part for part in parts if part.timed], lambda part: part.seconds, TIMED_S)


def untimed(part):
    return dataclasses.replace(part, timed=False)


def timed(part):
    """Time bounds hold only on an idle machine."""
    return dataclasses.replace(part, alone=True) if part.timed else part


def with_time_bounds(parts, seed):
    """One share of the timed parts asserts its bounds. The others run like any part, except those
    that must always run alone, which are left out."""
    choices = timed_shares(parts)
    share = choices[seed % len(choices)]
    return [timed(part) if part in share else untimed(part) for part in parts
            if part in share or not (part.timed and part.alone)]


def release(parts, seed, changed=()):
    """Consecutive seeds take consecutive shares, and so reach every part. The parts of the changed
    areas run whatever the seed, and beyond the budget."""
    due = [part for choices in rotation_shares(parts) for part in choices[seed % len(choices)]]
    chosen = with_time_bounds([part for part in parts if not part.rotation or part in due], seed)
    names = {part.name for part in chosen}
    return chosen + [timed(part) for part in parts
                     if part.area in changed and part.name not in names]


def check_cost(parts):
    return sum(map(cost, parts))


def release_cost(parts):
    """With the most expensive seed."""
    def extra(part):
        return cost(timed(part)) - (0 if part.alone else part.cpu)

    always = [part for part in parts if not part.rotation and not (part.timed and part.alone)]
    return (RELEASE_BUILDS + sum(map(cost, always))
            + sum(max(sum(map(cost, share)) for share in choices)
                  for choices in rotation_shares(parts))
            + max(sum(map(extra, share)) for share in timed_shares(parts)))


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


def in_order(parts):
    """Long parts start early, so that none is left running by itself at the end."""
    return sorted(parts, key=lambda part: (part.alone, not part.first, -part.seconds))
