#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""libgfapi over TCP beside bare_pair.c, which costs only TCP and the disk: one synchronous job with
O_DIRECT, by block size. Ratios are medians of the rounds' own."""
import argparse
import functools
import os
import subprocess
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import fio  # noqa: E402
import harness  # noqa: E402
import volumes  # noqa: E402

BLOCKS_KIB = (4, 64, 256, 1024, 4096, 8192)
FILE_MIB, LIMIT_S = 256, 3600


def bare_pair(program: str, path: str, row: Any, seconds: int) -> tuple[float, float]:
    argv = [program, path, row.rw.removeprefix("rand"), str(int(row.bs[:-1]) << 10), str(seconds)]
    rate = float(subprocess.run(argv, capture_output=True, check=True).stdout)
    return rate, 1e6 / rate


def run(test: Any) -> None:
    with test.step("measure", LIMIT_S):
        brick, _ = volumes.start(test, "ours", "v", harness.ADDRESS)
        mount = test.fresh_dir("mount")
        test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                  "--volfile-id=v", mount], limit=120)
        path = os.path.join(brick, os.path.basename(fio.prepare(mount, FILE_MIB)))
        test.run(["umount", mount])
        library = fio.WithoutMount(path, harness.ADDRESS, "v",
                                   volumes.environment()["LD_LIBRARY_PATH"])
        library.env["LD_PRELOAD"] = test.tool("fio-preload.so")
        places = {"ours": library,
                  "bare": functools.partial(bare_pair, test.tool("bare_pair"), path)}
        print(f"{'MB/s':26}{'libgfapi':>10}{'bare':>10}{'ratio':>8}")
        for pattern in "randread", "randwrite":
            for kib in test.args.kib or BLOCKS_KIB:
                row = fio.Row(pattern, f"{kib}k", 1)
                table = fio.Table([row], list(places))
                table.run(places, test.args.time, test.args.runs)
                rates = "".join(f"{table.iops(row, one) * kib * 1.024e-3:10.0f}" for one in places)
                test.check(table.iops(row, "ours") > 0, row.name + " makes progress")
                print(f"{row.name:26}{rates}{table.ratio(row, 'ours', 'bare'):8.2f}", flush=True)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--kib", type=int, action="append", help="block size")
    parser.add_argument("--time", type=int, default=1, help="seconds for each figure")
    parser.add_argument("--runs", type=int, default=5, help="rounds")


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
