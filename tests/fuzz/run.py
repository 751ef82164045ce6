#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs one fuzz target for some seconds: fuzz/run.py TARGET SECONDS.

It starts from tests/fuzz/corpus/NAME and from what earlier runs have kept in $MORTAR_CORPUS/NAME
(default: the build directory with "-corpus" appended). An input that fails is kept there too, so it
fails every later run until it is fixed. It is shown as hex, to become a file of the tree's corpus.
"""
import os
import pathlib
import re
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent


def main():
    if len(sys.argv) != 3 or not sys.argv[2].isdigit() or int(sys.argv[2]) == 0:
        return __doc__
    target, seconds = pathlib.Path(sys.argv[1]).absolute(), int(sys.argv[2])
    name = target.name.removeprefix("fuzz-")
    kept = pathlib.Path(os.environ.get("MORTAR_CORPUS") or f"{target.parents[2]}-corpus", name)
    kept.mkdir(parents=True, exist_ok=True)
    # libFuzzer adds new inputs to the first directory.
    corpora = [folder for folder in (kept, HERE / "corpus" / name) if folder.is_dir()]
    done = subprocess.run([target, f"-max_total_time={seconds}", "-timeout=10",
                           "-rss_limit_mb=2048", "-print_final_stats=1", "-max_len=65536",
                           f"-artifact_prefix={kept}/", *corpora],
                          capture_output=True, errors="backslashreplace", check=False)
    runs = re.search(r"number_of_executed_units: *(\d+)", done.stderr)
    print(f"{name}: {runs[1] if runs else 'no'} inputs in {seconds} s; "
          f"{len(os.listdir(kept))} are kept in {kept}")
    if done.returncode == 0 and runs:
        print("1 passed, 0 failed")
        return 0
    for found in re.findall(r"Test unit written to (.*)", done.stderr):
        print(f"{found}: {pathlib.Path(found).read_bytes()[:4096].hex()}")
    print(done.stderr[-6000:], "0 passed, 1 failed", sep="\n")
    return 1


if __name__ == "__main__":
    sys.exit(main())
