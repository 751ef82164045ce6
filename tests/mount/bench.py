#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-bench on a user's volume: its reports, its refusals, and what it leaves behind."""
import csv
import glob
import os
import re
import signal
import subprocess
import sys
from xml.etree import ElementTree

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
import cluster
import harness
import nfs
import volumes

BENCH = [sys.executable, os.path.join(HERE, "..", "..", "bench", "gluster-bench"), "--quick",
         "--size=16", "--seconds=0.05"]


def reports_every_target(test, local, mounted):
    output = test.scratch + "/results"
    suites = ["aio", "blocks", "dd"] + ["matrix", "everyday"] * test.number(check=0, soak=1)
    text = test.run([*BENCH, "--local", local, "--output", output, "--libnfs", mounted,
                     *("--suite=" + name for name in suites)], limit=600).text
    with open(output + "/results.csv", encoding="utf-8") as table:
        rows = list(csv.DictReader(table))
    test.equal({row["suite"] for row in rows}, set(suites), "suites in the CSV")
    test.check(all(float(row["median"]) > 0 for row in rows), "every rate is positive")
    rates = {row["target"]: float(row["median"]) for row in rows if row["row"] == "read 1m, direct"}
    test.equal(set(rates), {"local", "fuse", "gfapi", "nfs"}, "targets of a row")
    line = [line for line in text.splitlines() if line.startswith("read 1m, direct")][-1]
    test.equal([rates[name] for name in line.split()[-1].split(">")],
               sorted(rates.values(), reverse=True), "the ranking follows the rates")
    bars = ElementTree.parse(output + "/aio.svg").findall("{*}rect[@x]")
    test.equal(len(bars), sum(row["suite"] == "aio" for row in rows), "one bar per result")


def measures_two_mounts_and_qemu(test, mounted, other):
    text = test.run([*BENCH, "--no-gfapi", "--other", other, "--suite=cluster", "--suite=qemu",
                     mounted], limit=600).text
    for row in "find, other mount", "4 writers, one dir", "write, depth 16, threads":
        rates = re.findall(rf"(?m)^{row} +ops/s +([\d.]+)", text)
        test.check(rates and float(rates[0]) > 0, f"a rate for {row}: {text}")


def ends_its_parallel_writers(test, local):
    program = ("import pathlib, signal, sys; from gluster_bench import two_mounts\n"
               "signal.signal(signal.SIGTERM, signal.default_int_handler)\n"
               f"for _ in range({test.number(check=40, soak=1000)}):\n"
               "    two_mounts.create_in_parallel(0, [pathlib.Path(sys.argv[1])] * 4)")
    python = ["env", f"PYTHONPATH={HERE}/../../bench", sys.executable, "-c"]
    text = test.run([*python, program, local], limit=250).text
    test.equal(text, "", "no writer is interrupted")
    text = test.run([*python, program, local + "/data"], ok=(1,)).text
    test.check("FileExistsError" in text, f"a writer's error reaches the caller: {text}")


def refuses_bad_input(test, local, mounted, brick):
    for words, message in ((["--local", brick, mounted], "inside the brick"),
                           ([local], "not a volume"), ([local + "/none"], "not a directory"),
                           (["--output", local, mounted], "File exists"),
                           (["--size=999999999", mounted], "free space"),
                           (["--suite=cluster", mounted], "second mount"),
                           (["--other", local, mounted], "second mount"),
                           (["--rounds=0", mounted], "minimum")):
        text = test.run(BENCH + words, ok=(1,)).text
        test.check(message in text and "Traceback" not in text, f"{words}: {text}")


def stops_on_a_signal(test, mounted):
    with subprocess.Popen([*BENCH, "--seconds=600", mounted], stderr=subprocess.DEVNULL) as bench:
        test.await_true(lambda: glob.glob(mounted + "/*/aio-16"), "it runs")
        bench.send_signal(signal.SIGTERM)
    test.equal(bench.returncode, 130, "exit status")


def story(test):
    os.environ.update(volumes.environment(), GLUSTER_BENCH_LIBDIR=harness.build_dir() + "/bench")
    pool = cluster.Cluster(test, servers=1)
    nfs.start_rpcbind(pool[0])
    volume = pool.create("v", options=nfs.EXPORTED)
    local, root = test.fresh_dir("local"), pool.mount("v").dir
    mounted = root + "/my: films"
    os.mkdir(mounted)
    for directory in local, root, mounted:
        harness.write_text(directory + "/data", "the user's own")
    with test.step("reports", 700):
        reports_every_target(test, local, mounted)
    with test.step("two mounts and QEMU", 700):
        measures_two_mounts_and_qemu(test, mounted, pool.mount("v").dir + "/my: films")
    with test.step("parallel writers", 300):
        ends_its_parallel_writers(test, local)
    with test.step("bad input", 300):
        refuses_bad_input(test, local, mounted, volume.bricks[0].dir)
    with test.step("a signal", 300):
        stops_on_a_signal(test, mounted)
    for directory in local, root, mounted:
        test.equal(set(os.listdir(directory)) - {"my: films"}, {"data"}, "nothing is left behind")
        with open(directory + "/data", encoding="utf-8") as data:
            test.equal(data.read(), "the user's own", "other files are untouched")


harness.main(story, __doc__)
