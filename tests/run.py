#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Builds and runs the tests of one level.

    tests/run.py quick|check|soak [--build DIR] [--only PART]... [--list]
    tests/run.py quick --area NAME
    tests/run.py soak [--minutes N] [--all] [--summary]

The parts are listed in tests/parts/*.toml; docs/testing.md describes the levels and the format.
The last line of output is `N passed, N failed, N skipped`."""
import argparse
import compileall
import contextlib
import glob
import os
import re
import shlex
import shutil
import signal
import sys
import time
import tomllib

from lib import schedule, soak

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
LEVELS = ["quick", "check", "soak"]
SUMMARY = re.compile(r"^(?:\S+: )?(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.MULTILINE)
MESON_COUNTS = [re.compile(r"^(?:%s):\s+(\d+)" % words, re.MULTILINE)
                for words in ("Ok", "Fail|Unexpected Pass|Timeout", "Skipped")]
# What is shown of a program that passes: its seed, how much it did, and what was measured for a promise.
TOLD = re.compile(r"^(?:seed |  \d.* of soak's|skip |FAIL|rounds)|promised are|are allowed|grown by")
SHOWN_MAX = 20000       # of a program's output; of what came before, what follows a FAIL
EARLY = re.compile(r"^FAIL.*(?:\n(?!FAIL).*){0,30}", re.MULTILINE)
REASONS_MAX = 12        # lines told again at the end: a log is often read from there
REASON = re.compile(r"FAIL|TIMEOUT|ERROR: |[a-z]\.c:\d+: |not done after|Sanitizer: ")
PART_KEYS = {"run", "check_run", "soak_run", "level", "seconds", "cpu", "env", "build", "targets",
             "alone", "glusterfs", "control"}
CHECK_LIMIT_S, SOAK_LIMIT_S = 1200, 10800       # a part that takes longer is hung
AREA_LIMIT_S, AREA_CORES = 170, 2               # three minutes, with the build's check

# Decoders on the data path are fuzzed for longer.
DATA_TARGETS = ["dict", "dict_legacy", "fop_args", "fop_reply", "rpc_record", "volfile"]
FUZZ_DATA_S, FUZZ_OTHER_S = 250, 10

INSTRUMENTED = ["-Dwerror=false", "-Db_lundef=false", "-Ddebug=false", "-Dc_args=-g1"]
# gold links these large programs in a third of the time.
QUICK_LINKER = {"CC_LD": "gold"} if shutil.which("ld.gold") else {}
# name: (meson's options, the environment of the build and of its tests)
BUILDS = {
    "": ([], {}),
    "asan": ([*INSTRUMENTED, "-Db_sanitize=address,undefined", "-Doptimization=0"],
             {"ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=0",
              "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1", **QUICK_LINKER}),
    "tsan": ([*INSTRUMENTED, "-Db_sanitize=thread", "-Doptimization=g"],
             {"TSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:history_size=4"}),
    "fuzz": ([*INSTRUMENTED, "-Db_sanitize=address,undefined", "-Dfuzz=true"], {"CC": "clang"}),
}


class Tally:
    def __init__(self):
        self.passed = self.failed = self.skipped = 0
        self.broken = {}                    # name: the lines that say why

    def add(self, name, passed, failed, skipped=0, output=""):
        self.passed, self.failed = self.passed + passed, self.failed + failed
        self.skipped += skipped
        if failed:
            lines = [line.strip() for line in output.splitlines() if line.strip()]
            self.broken[name] = [line for line in lines if REASON.search(line)] or lines[-3:]

    def tell_broken(self):
        for name, reasons in self.broken.items():
            print("failed: " + name)
            for reason in reasons[:max(2, REASONS_MAX // len(self.broken))]:
                print("    " + reason[:300])


def fuzz_parts():
    """Each source in tests/fuzz is a target. A check replays its corpus; the soak also fuzzes it."""
    for source in sorted(glob.glob("tests/fuzz/*.c")):
        name = os.path.basename(source)[:-2]
        target = "tests/fuzz/fuzz-" + name
        corpus = shlex.join(sorted(glob.glob("%s/tests/fuzz/corpus/%s/*" % (ROOT, name))))
        seconds = FUZZ_DATA_S if name in DATA_TARGETS else FUZZ_OTHER_S
        yield "corpus/" + name, {"run": "{build}/%s %s" % (target, corpus), "level": "check",
                                 "seconds": 1, "cpu": 1, "build": "asan", "targets": [target]}
        yield "fuzz/fuzz-" + name, {"run": "tests/fuzz/run.py {build}/%s %d" % (target, seconds),
                                    "level": "soak", "seconds": seconds, "cpu": seconds,
                                    "build": "fuzz", "targets": [target]}


def all_parts():
    parts = dict(fuzz_parts())
    for path in sorted(glob.glob("tests/parts/*.toml")):
        with open(path, "rb") as table:
            for name, part in tomllib.load(table).items():
                if name in parts or set(part) - PART_KEYS:
                    sys.exit("%s: %s is listed twice or has an unknown key" % (path, name))
                parts[name] = {**part, "area": os.path.basename(path)[:-len(".toml")]}
    return parts


def parts_up_to(level):
    return {name: part for name, part in all_parts().items()
            if LEVELS.index(part["level"]) <= LEVELS.index(level)}


def unit_parts():
    """Each folder of tests/unit is a suite."""
    for folder in sorted(glob.glob("tests/unit/*/")):
        area = folder.split("/")[2]
        yield area + "/unit", {
            "run": "meson test -C {build} --no-rebuild --print-errorlogs -t 5 --suite " + area,
            "seconds": 20, "cpu": 15, "area": area}


def parts_in_time(args, parts):
    """Leaves out the longest parts until the rest fits, by their declared times."""
    jobs = sorted((test_job(args, name, part, None) for name, part in parts.items()),
                  key=lambda job: job.seconds)
    while schedule.expected_seconds(jobs, AREA_CORES) > AREA_LIMIT_S:
        name = jobs.pop().name
        if not args.list:
            print("left to the check, for lack of time: " + name)
    return {name: part for name, part in parts.items() if name in {job.name for job in jobs}}


def parts_of_area(area):
    """What a check runs of it, without sanitizers."""
    parts = {name: part for name, part in [*parts_up_to("check").items(), *unit_parts()]
             if "build" not in part}
    chosen = {name: part for name, part in parts.items()
              if part["area"] == area or name.startswith(area + "/")}
    if not chosen:
        sys.exit("no tests in the area '%s'; the areas are: %s"
                 % (area, " ".join(sorted({part["area"] for part in parts.values()}))))
    return chosen


def chosen_parts(args):
    parts = parts_up_to(args.rounds) if args.area is None else parts_of_area(args.area)
    for word in args.only or []:
        if not any(word in name for name in parts):
            sys.exit("--only '%s' matches no part of %s" % (word, args.area or args.rounds))
    parts = {name: part for name, part in parts.items()
             if any(word in name for word in args.only or [""])}
    return parts if args.area is None else parts_in_time(args, parts)


def build_dir(args, build):
    return os.path.join(ROOT, args.build) + ("-" + build if build else "")


def build_job(args, build, parts, after):
    """Builds the targets that these parts need."""
    options, env = BUILDS[build]
    folder = build_dir(args, build)
    targets = sorted({target for part in parts for target in part.get("targets", ["all"])})
    cores = len(os.sched_getaffinity(0))
    ninja = shlex.join(["ninja", "-C", folder, "--quiet", "-j", str(cores)])
    # A target that ends with a slash stands for all programs below that directory.
    command = " ".join([ninja] + [
        f"$({ninja} -t targets rule c_LINKER | grep ^{shlex.quote(target)})" if target.endswith("/")
        else shlex.quote(target) for target in targets])
    if any(target.endswith("/") for target in targets):  # or that list could be outdated
        command = f"{ninja} build.ninja && {command}"
    if not os.path.exists(os.path.join(folder, "build.ninja")):
        command = shlex.join(["meson", "setup", folder, "--prefix=/usr", *options]) + " && " + command
    return schedule.Job(("build " + build).strip(), ["sh", "-c", command],
                        1, cores, SOAK_LIMIT_S, env, after, is_build=True)


def test_job(args, name, part, after):
    is_soak, build = args.rounds == "soak", part.get("build", "")
    folder = build_dir(args, build)
    command = part.get(args.rounds + "_run", part["run"])
    argv = [word.replace("{build}", folder) for word in shlex.split(command)]
    if argv[0].endswith(".py"):
        argv.insert(0, sys.executable)
    if is_soak and "control" in part:
        argv = [sys.executable, os.path.join(ROOT, "tests/lib/control.py"), part["control"], *argv]
    env = {"MORTAR_BUILD": folder, "MORTAR_ROUNDS": "soak" if is_soak else "check",
           **({} if is_soak else {"MORTAR_SEED": os.environ.get("MORTAR_SEED", "1"), "PYTHONHASHSEED": "1"}),
           **BUILDS[build][1], **part.get("env", {})}
    return schedule.Job(name, argv, part["seconds"], part["cpu"], SOAK_LIMIT_S if is_soak else CHECK_LIMIT_S,
                        env, after, part.get("alone", False))


def jobs_of(args, parts):
    """The builds run one after another, each followed by its tests."""
    built = None
    for build in BUILDS:
        users = {name: part for name, part in parts.items() if part.get("build", "") == build}
        if users:
            built = build_job(args, build, users.values(), built)
            yield built
            yield from (test_job(args, name, part, built) for name, part in users.items())


def counts_of(outcome):
    """Passed, failed, skipped. A test that fails or ends without a summary counts as one failure."""
    if outcome.job.is_build:
        return [0, int(outcome.status != 0), 0]
    if outcome.job.argv[0] == "meson":
        counts = [sum(map(int, rule.findall(outcome.output))) for rule in MESON_COUNTS]
    else:
        found = SUMMARY.findall(outcome.output)
        counts = [int(number or 0) for number in found[-1]] if found else [0, 0, 0]
    if outcome.status != 0 and counts[1] == 0 or counts[0] + counts[1] == 0:
        counts[1] += 1
    return counts


def report(outcome, counts, verbose):
    interesting = outcome.output if counts[1] or verbose else "\n".join(
        line for line in outcome.output.splitlines() if TOLD.search(line))
    if interesting:
        print("\n".join(EARLY.findall(interesting[:-SHOWN_MAX]) + [interesting[-SHOWN_MAX:]]))
    print("--- %s: %d passed, %d failed, %d skipped in %.0f s, %.0f s of CPU"
          % (outcome.job.name, *counts, outcome.seconds, outcome.cpu), flush=True)


def planned(record, name, part):
    """A part that was stopped needs at least that long. If that was long, it now runs alone."""
    seconds = max(part["seconds"], record.get(name, "stopped_s", 0))
    return {**part, "seconds": seconds, "cpu": part["cpu"] * seconds / part["seconds"],
            "alone": part.get("alone", False) or record.get(name, "runs_alone", False)}


def soak_sitting(args, record, parts):
    """Returns the names of the parts that have a result now, or None if a build is broken."""
    limit_s, done, tally = args.minutes * 60, set(), Tally()
    jobs = jobs_of(args, {name: planned(record, name, part) for name, part in parts.items()})
    with contextlib.closing(schedule.run(jobs, limit_s)) as outcomes:
        for outcome in outcomes:
            name, counts = outcome.job.name, counts_of(outcome)
            is_too_long = outcome.was_stopped and outcome.seconds > limit_s / 2
            if outcome.was_stopped and not (is_too_long and outcome.job.alone):
                print("--- %s: stopped at the end of this sitting" % name, flush=True)
                if not outcome.job.is_build:
                    record.update(name, stopped_s=outcome.seconds, runs_alone=is_too_long)
                continue
            if outcome.was_stopped and outcome.seconds < limit_s * 0.8:
                record.update(name, stopped_s=limit_s)
                continue
            if outcome.was_stopped:
                outcome.output += "\nFAIL  it does not fit into a sitting of %g minutes\n" % args.minutes
                counts[1] += 1
            report(outcome, counts, args.verbose)
            if outcome.job.is_build and counts[1]:
                print("the build is broken: nothing else is run")
                return None
            if not outcome.job.is_build:
                done.add(name)
                if record.add(name, counts, outcome.output, outcome.seconds,
                              parts[name].get("glusterfs", False)) == soak.FAILED:
                    tally.add(name, *counts, outcome.output)
    tally.tell_broken()
    return done


def run_soak(args, chosen):
    """Runs what has no result for this commit yet; with --only, what is named."""
    record = soak.Record(os.path.join(build_dir(args, ""), "soak"), soak.version(ROOT))
    names, done = list(all_parts()), set()
    left = [] if args.summary else list(chosen) if args.only else record.pending(names)
    while left and done is not None:
        done = soak_sitting(args, record, {name: chosen[name] for name in left})
        left = [name for name in left if args.all and name not in (done or ())]
    is_good = record.summarize(names) and done is not None and bool(chosen)
    sys.exit(0 if is_good and not (args.summary and record.pending(names)) else 1)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rounds", choices=LEVELS)
    parser.add_argument("--build", default="build")
    parser.add_argument("--only", action="append", help="parts whose name contains this (or that)")
    parser.add_argument("--area", help="with quick: the tests of one area instead")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    parser.add_argument("--minutes", type=float, default=soak.SITTING_MINUTES,
                        help="the length of one sitting of the soak")
    parser.add_argument("--all", action="store_true", help="go on until the soak is complete")
    parser.add_argument("--summary", action="store_true",
                        help="only show the soak's state; fails unless it is complete and green")
    args = parser.parse_args()
    if args.minutes <= 0:
        parser.error("--minutes must be above 0")
    if args.area is not None and args.rounds != "quick":
        parser.error("--area goes with quick")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.chdir(ROOT)
    parts = chosen_parts(args)
    if args.list:
        print("\n".join(parts))
        return
    # Every test program starts twice. With PYTHONDONTWRITEBYTECODE, each start would compile these.
    compileall.compile_dir("tests/lib", quiet=2)
    if args.rounds == "soak":
        run_soak(args, parts)

    began, tally = time.monotonic(), Tally()
    with contextlib.closing(schedule.run(jobs_of(args, parts))) as outcomes:
        for outcome in outcomes:
            counts = counts_of(outcome)
            report(outcome, counts, args.verbose)
            tally.add(outcome.job.name, *counts, outcome.output)
            if outcome.job.is_build and counts[1]:
                print("the build is broken: nothing else is run")
                break
    tally.tell_broken()
    print("%s took %.1f minutes" % (args.rounds, (time.monotonic() - began) / 60))
    print("%d passed, %d failed, %d skipped" % (tally.passed, tally.failed, tally.skipped))
    sys.exit(1 if tally.failed or tally.passed == 0 else 0)


try:
    main()
except KeyboardInterrupt:
    sys.exit("interrupted")
