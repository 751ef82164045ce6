#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-bench's suites on one-brick volumes of Mortar and GlusterFS, with default options.

Targets: fuse and gfapi use the same-host paths, -tcp has them turned off, and g- is GlusterFS."""
import argparse
import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import genuine
import harness
import volumes
from gluster_bench import cli, report, runner, suites
from gluster_bench.target import Target, scratch

GLUSTERFS_ADDRESS = "10.77.0.3"
DEFAULTS = suites.Settings(size_mib=256, seconds=1, rounds=3)
TCP = {"MORTAR_SAME_HOST": "off"}
SINGLE = suites.Suite("single", "One job, direct", [
    suites.load(pattern, block, depth=depth) for block, depth in
    (("4k", 1), ("4k", 16), ("64k", 1), ("1m", 1)) for pattern in ("randread", "randwrite")])


def start(test: harness.Test, stack: contextlib.ExitStack) -> list[Target]:
    helpers = os.path.join(harness.build_dir(), "bench")

    def mounted(name: str, kind: str, address: str, env: dict[str, str]) -> Target:
        directory = test.fresh_dir(name)
        test.run([harness.program_path(kind, "glusterfs"), "-s", address, "--volfile-id=" + kind,
                  directory], limit=120, env=env)
        return stack.enter_context(scratch(name, directory, helpers))

    volumes.start(test, "ours", "ours", harness.ADDRESS)
    genuine.glusterd_start_at(test, GLUSTERFS_ADDRESS)
    genuine.gluster(test, "volume", "create", "genuine",
                    f"{GLUSTERFS_ADDRESS}:{test.fresh_dir('glusterfs-brick')}", "force")
    genuine.gluster(test, "volume", "start", "genuine")
    fuse = mounted("fuse", "ours", harness.ADDRESS, {})
    tcp = mounted("fuse-tcp", "ours", harness.ADDRESS, TCP)
    theirs = mounted("g-fuse", "genuine", GLUSTERFS_ADDRESS, {})
    return [stack.enter_context(scratch("local", test.fresh_dir("local"), helpers)),
            fuse, fuse.through_gfapi("gfapi", **volumes.environment()),
            tcp, tcp.through_gfapi("gfapi-tcp", **volumes.environment(), **TCP),
            theirs, theirs.through_gfapi("g-gfapi")]


def show_memory() -> None:
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            argv = genuine.read(f"/proc/{pid}/cmdline").rstrip("\0").split("\0")
            if os.path.basename(argv[0]).startswith("glusterfs"):
                name = argv[argv.index("--brick-name") + 1] if "--brick-name" in argv else argv[-1]
                peak_kib = int(genuine.read(f"/proc/{pid}/status").split("VmHWM:")[1].split()[0])
                print(f"peak memory {peak_kib / 1024:5.1f} MiB  {name}")


def story(test: harness.Test) -> None:
    settings = cli.settings_of(test.args, DEFAULTS)
    chosen = [suite for suite in (SINGLE, *suites.catalog(settings).values())
              if suite.name in (test.args.suite or [suite.name])]
    with contextlib.ExitStack() as stack:
        targets = {target.name: target for target in start(test, stack)}
        names = test.args.targets.split(",") if test.args.targets else targets
        for table in runner.run(chosen, [targets[name] for name in names], settings):
            print(report.summary(table), flush=True)
            test.equal(table.errors, {}, "every run succeeds")
        show_memory()


def add_arguments(parser: argparse.ArgumentParser) -> None:
    cli.add_settings(parser)
    parser.add_argument("--suite", action="append", choices=["single", *suites.catalog(DEFAULTS)])
    parser.add_argument("--targets", help="comma-separated; ratios are to the first")


harness.main(story, __doc__, add_arguments, leases=True)
