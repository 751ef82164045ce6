# SPDX-License-Identifier: LGPL-2.1-or-later
"""The command line of gluster-bench."""
import argparse
import contextlib
import dataclasses
import os
import pathlib
import shutil
import signal
import sys

from . import limits, report, runner, suites
from .suites import Settings, Suite
from .target import BenchError, Target, scratch

QUICK = Settings(size_mib=128, seconds=0.5, rounds=1, is_quick=True)
SIZE_MIN_MIB = 16


def add_settings(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--quick", action="store_true", help="short runs, about 3 minutes in all")
    parser.add_argument("--size", type=int, dest="size_mib", metavar="MIB", help="file size")
    parser.add_argument("--seconds", type=float, help="length of each timed run")
    parser.add_argument("--rounds", type=int, help="repetitions; the median is reported")
    parser.add_argument("--buffered", action="store_true", help="do not use O_DIRECT")


def settings_of(args: argparse.Namespace, default: Settings) -> Settings:
    given = {key: getattr(args, key) for key in ("size_mib", "seconds", "rounds")
             if getattr(args, key) is not None}
    settings = dataclasses.replace(QUICK if args.quick else default, direct=not args.buffered,
                                   **given)
    if (settings.size_mib < SIZE_MIN_MIB or settings.rounds < 1
            or not 0.01 <= settings.seconds < 1e6):
        raise BenchError(f"the minimum is --size {SIZE_MIN_MIB} --rounds 1 --seconds 0.01")
    return settings


def parse_args() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="gluster-bench", description="Measures a volume through "
                                     "FUSE, libgfapi and NFS, and compares it with a local disk.")
    parser.add_argument("mount", help="a directory on the mounted volume")
    parser.add_argument("--limits", action="store_true",
                        help="only stream one file, and name what limits that")
    parser.add_argument("--local", metavar="DIR", help="a local directory, outside any brick")
    parser.add_argument("--other", metavar="DIR",
                        help="the same directory on a second mount, for the suite cluster")
    nfs = parser.add_mutually_exclusive_group()
    nfs.add_argument("--nfs", metavar="DIR", help="a directory on an NFS mount of the volume")
    nfs.add_argument("--libnfs", action="store_true", help="measure NFS without a kernel mount")
    parser.add_argument("--no-gfapi", action="store_true", help="do not measure libgfapi")
    parser.add_argument("--suite", action="append", choices=suites.catalog(QUICK),
                        help="run only this suite; repeatable")
    parser.add_argument("--output", type=pathlib.Path, metavar="DIR",
                        help="a new directory for the text, CSV and SVG results")
    add_settings(parser)
    return parser.parse_args()


def chosen_suites(names: list[str] | None, settings: Settings, has_other: bool) -> list[Suite]:
    chosen = []
    if "cluster" in (names or ()) and not has_other:
        raise BenchError("the suite cluster needs a second mount: add --other DIR")
    for suite in suites.catalog(settings).values():
        if (names and suite.name not in names) or (suite.name == "cluster" and not has_other):
            continue
        missing = ", ".join(name for name in suite.programs if not shutil.which(name))
        if not missing:
            chosen.append(suite)
        elif names or missing == "fio":
            raise BenchError(f"the suite {suite.name} needs {missing}: install that package")
        else:
            print(f"skipping the suite {suite.name}: it needs {missing}", file=sys.stderr)
    return chosen


def check_directory(directory: str, needed_mib: int) -> None:
    path = pathlib.Path(directory).resolve()
    if not path.is_dir():
        raise BenchError(f"{directory} is not a directory")
    for parent in (path, *path.parents):
        if os.path.isdir(parent / ".glusterfs"):
            raise BenchError(f"{directory} is inside the brick {parent}: use a directory beside it")
    if shutil.disk_usage(path).free < needed_mib * suites.MIB:
        raise BenchError(f"{directory} needs {needed_mib} MiB of free space: lower --size")


def open_targets(args: argparse.Namespace, settings: Settings, helpers: str,
                 stack: contextlib.ExitStack) -> list[Target]:
    places = {name: directory for name, directory in
              (("local", args.local), ("fuse", args.mount), ("nfs", args.nfs)) if directory}
    for directory in places.values():       # all of them may be on one disk
        check_directory(directory, (2 * len(places) + 1) * settings.size_mib + 600)
    targets = {name: stack.enter_context(scratch(name, directory, helpers))
               for name, directory in places.items()}
    if args.other:
        other = os.path.join(os.path.realpath(args.other),
                             os.path.basename(targets["fuse"].directory))
        if other == targets["fuse"].directory or not os.path.isdir(other):
            raise BenchError(f"{args.other} is not {args.mount} on a second mount")
        targets["fuse"].other = other
    if not args.no_gfapi:
        targets["gfapi"] = targets["fuse"].through_gfapi("gfapi")
    if args.libnfs:
        targets["nfs"] = targets["fuse"].through_libnfs("nfs")
    return list(targets.values())


def measure(args: argparse.Namespace, helpers: str) -> bool:
    """Returns whether every run succeeded. Results are saved after each suite."""
    settings = settings_of(args, Settings())
    chosen, tables, texts = chosen_suites(args.suite, settings, bool(args.other)), [], []
    with contextlib.ExitStack() as stack:
        targets = open_targets(args, settings, helpers, stack)
        if args.output:
            args.output.mkdir()
        for table in runner.run(chosen, targets, settings):
            tables.append(table)
            texts.append(report.summary(table) + "\n" + report.details(table))
            print(texts[-1], flush=True)
            if args.output:
                (args.output / "results.txt").write_text("\n".join(texts))
                (args.output / "results.csv").write_text(report.as_csv(tables))
                (args.output / f"{table.suite.name}.svg").write_text(report.as_svg(table))
    return not any(table.errors for table in tables)


def find_limits(args: argparse.Namespace, helpers: str) -> bool:
    if (args.local or args.other or args.nfs or args.libnfs or args.suite or args.output
            or args.buffered):
        raise BenchError("--limits goes only with --quick, --size and --seconds")
    settings = settings_of(args, Settings())
    if not shutil.which("fio"):
        raise BenchError("--limits needs fio: install that package")
    check_directory(args.mount, settings.size_mib)
    with scratch("fuse", args.mount, helpers) as target:
        limits.mount_point(target.directory)
        print(limits.report(target, settings))
    return True


def main(helpers: str) -> int:
    args = parse_args()
    os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin"      # for bonnie++
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.default_int_handler)
    try:
        return 0 if (find_limits if args.limits else measure)(args, helpers) else 1
    except (BenchError, OSError) as error:
        print(f"gluster-bench: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\ngluster-bench: interrupted", file=sys.stderr)
        return 130
