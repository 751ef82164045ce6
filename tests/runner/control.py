#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs a test of Mortar with GlusterFS and, if it fails, the same seed with GlusterFS alone.

    control.py "--brick genuine" python3 tests/interop/g_cluster_bricks.py

The first argument is appended to the second run, of which only the failures are printed.
"""
import os
import re
import shlex
import subprocess
import sys

import results

SEED = re.compile(r"^seed (\d+)", re.MULTILINE)


def main():
    words, argv, lines = shlex.split(sys.argv[1]), sys.argv[2:], []
    with subprocess.Popen(argv, stdout=subprocess.PIPE, errors="replace") as test:
        for line in test.stdout:
            lines.append(line)
            print(line, end="", flush=True)
    if test.returncode and (seed := SEED.search("".join(lines))):
        control = subprocess.run(
            argv + words, stdout=subprocess.PIPE, errors="replace", check=False,
            env={**os.environ, "MORTAR_SEED": seed[1], "MORTAR_CONTROL": "1"})
        for line in results.FAILURE.findall(control.stdout) or ["nothing fails"]:
            print(results.CONTROL_MARK + line)
    sys.exit(test.returncode)


main()
