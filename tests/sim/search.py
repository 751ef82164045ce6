#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs a simulator on consecutive seeds until it has used some CPU time, or fails.

    search.py SECONDS PROGRAM [WORD...]

{first} and {count} in the words stand for a batch of seeds. MORTAR_SEED determines the first one,
so a repeated search meets the same failure.
"""
import os
import random
import re
import resource
import shlex
import subprocess
import sys

SEED_MAX = 1 << 30      # some simulators keep a seed in an int
BATCH_MIN = 2           # with a single seed, some print every step
BATCH_GROWTH = 4
SUMMARY = re.compile(r"^(\d+) passed, 0 failed", re.MULTILINE)


def cpu_spent_s():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def batch_passes(words, first, count):
    argv = [word.replace("{first}", str(first)).replace("{count}", str(count)) for word in words]
    done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                          errors="backslashreplace")
    if done.returncode == 0 and any(map(int, SUMMARY.findall(done.stdout))):
        return True
    print(done.stdout)
    print("FAIL  " + shlex.join(argv))
    return False


def main():
    if len(sys.argv) < 3 or not re.fullmatch(r"[\d.]+", sys.argv[1]) or "{first}" not in sys.argv:
        return __doc__
    budget_s, words = float(sys.argv[1]), sys.argv[2:]
    # Builds of one simulator get different seeds, wherever the tree is.
    name = " ".join([*words[0].split("/tests/")[0].split("/")[-1:], *words[1:]])
    seed = os.environ.get("MORTAR_SEED")
    start = random.Random(seed and f"{seed} {name}").randrange(1, SEED_MAX)
    began_s, tried, count = cpu_spent_s(), 0, BATCH_MIN
    while count >= BATCH_MIN:
        if not batch_passes(words, start + tried, count):
            print(f"{tried} passed, 1 failed")
            return 1
        tried += count
        spent_s = max(cpu_spent_s() - began_s, 1e-3)
        count = min(BATCH_GROWTH * count, int((budget_s - spent_s) * tried / spent_s))
    print(f"seeds {start} to {start + tried - 1}\n{tried} passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
