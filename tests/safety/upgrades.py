#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs the upgrades that a release must pass. The first of them builds the previous release."""
import os
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PROGRAMS = ["safety/rolling_upgrade.py", "safety/mount_of_release.py", "safety/mixed_pool.py"]


def passes(program):
    print("# " + program, flush=True)
    path, *arguments = program.split()
    status = subprocess.run([sys.executable, os.path.join(TESTS, path), *arguments],
                            check=False).returncode
    if status:
        print("FAIL  " + program, flush=True)
    return status == 0


def main():
    results = [passes(program) for program in PROGRAMS]
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return not all(results)


if __name__ == "__main__":
    sys.exit(main())
