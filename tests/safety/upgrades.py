#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs the tests that need one earlier release. The first of them builds it.

    upgrades.py 0.2|0.3|0.4|0.5|0.6|0.7|0.8
"""
import os
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PROGRAMS = {
    "0.2": ["journal/earlier_release.py", "safety/rolling_upgrade.py", "health/upgrade.py",
            "shard/older_clients.py"],
    "0.3": ["snapshot/upgrade.py", "safety/upgrade_with_services.py"],
    "0.4": ["safety/heals_pending.py --other 0.4", "safety/rolling_upgrade.py --release 0.4"],
    "0.5": ["safety/rolling_upgrade.py --release 0.5", "links/full_links.py --only previous"],
    "0.6": ["safety/rolling_upgrade.py --release 0.6"],
    "0.7": ["safety/rolling_upgrade.py --release 0.7", "safety/crash_on_bricks_of_release.py",
            "jobs/du_older.py"],
    "0.8": ["safety/rolling_upgrade.py --release 0.8", "safety/mount_of_release.py",
            "access/older.py --release 0.8"],
}


def passes(program):
    print("# " + program, flush=True)
    path, *arguments = program.split()
    status = subprocess.run([sys.executable, os.path.join(TESTS, path), *arguments],
                            check=False).returncode
    if status:
        print("FAIL  " + program, flush=True)
    return status == 0


def main():
    if len(sys.argv) != 2 or sys.argv[1] not in PROGRAMS:
        return __doc__
    results = [passes(program) for program in PROGRAMS[sys.argv[1]]]
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return not all(results)


if __name__ == "__main__":
    sys.exit(main())
