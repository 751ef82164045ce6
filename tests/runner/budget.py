# SPDX-License-Identifier: LGPL-2.1-or-later
"""The budgets of a check and a release, in CPU-seconds. Two cores have 120 in a minute.

A check measures its own cost. What it spends on builds and cached parts depends on the caches, so
only the other parts can fail it, and a slow or busy machine is allowed for. A release is spread
over many runs, so it goes by the costs that its parts declare.
"""
import statistics

from .parts import Refused
from .schedule import DEMAND_MIN, TIMED_SHARE

CORES = 2
CHECK = 1800            # 15 minutes
RELEASE = 14400         # 120 minutes
RELEASE_BUILDS = 1500   # the four builds of jobs.BUILDS
YARDSTICK_MIN_S = 3     # a smaller declared cost is too coarse to tell the machine's speed


def slowness(tests):
    """How many times its declared cost the typical part has taken, and at least 1."""
    ratios = [result.cpu / result.declared_cpu for result in tests
              if result.declared_cpu >= YARDSTICK_MIN_S]
    return max(1, statistics.median(ratios or [1]))


def of_check(parts, results):
    """Returns whether the check has kept to its budget, and a line that says how."""
    uncached = {part.name for part in parts if not part.cached}
    tests = [result for result in results if result.name in uncached and not result.is_build]
    total, own = (sum(result.cpu for result in some) for some in (results, tests))
    factor = slowness(tests)
    is_kept = own / factor <= CHECK
    return is_kept, (
        f"the check took {total:.0f} of {CHECK} CPU-seconds: {total - own:.0f} for builds and "
        f"cached parts, and {own:.0f} for the others, or {own / factor:.0f} at the declared speed"
        + ("" if is_kept else ". FAILED: shorten a part, or move one to a higher level"))


def declared(part):
    """A part with time bounds leaves a share of the machine idle."""
    if part.alone:
        return CORES * part.seconds
    return max(part.cpu, DEMAND_MIN * part.seconds) / TIMED_SHARE if part.timed else part.cpu


def enforce_release(groups):
    """Returns a line that says what they declare, or refuses. Variants count by their mean."""
    total = RELEASE_BUILDS + sum(statistics.mean(map(declared, group)) for group in groups)
    line = f"a release declares {total:.0f} of {RELEASE} CPU-seconds"
    if total > RELEASE:
        raise Refused(line + ": shorten a part, or make it a variant of another")
    return line
