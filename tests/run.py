#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Builds and runs the tests of one level.

The parts are listed in tests/parts/*.toml; docs/testing.md describes the levels and the format.
The last line of output counts parts: `N passed, N failed, N skipped`."""
import argparse
import compileall
import contextlib
import os
import random
import signal
import sys
import time

from runner import changes, jobs, parts, plan, record, results, schedule

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def enforce_budgets():
    print(*plan.enforce_budgets(parts.load("check"), parts.load("release")), sep="\n",
          file=sys.stderr)


def execute(args, chosen, seed, on_result):
    """Runs the parts in their order, as far as time and the builds allow."""
    if args.due:
        chosen = plan.within(chosen, args.due - time.monotonic(), len(os.sched_getaffinity(0)))
    # Every test program starts twice. With PYTHONDONTWRITEBYTECODE, each start would compile these.
    compileall.compile_dir("tests/lib", quiet=2)
    todo = jobs.of(chosen, args.build, args.level, seed)
    with contextlib.closing(schedule.run(todo, args.due)) as outcomes:
        for outcome in outcomes:
            result = results.of(outcome, excuses_glusterfs=args.level in ("release", "soak"))
            on_result(result)
            results.show(result, args.verbose)


def broken_builds(done):
    return [result.verdict for result in done
            if result.is_build and result.verdict == results.FAILED]


def conclude(args, done):
    results.show_costs(done)
    results.show_failures(done)
    print(f"{args.level} took {(time.monotonic() - args.began) / 60:.1f} minutes")


def list_parts(chosen):
    print(*(part.name + (" (timed)" if part.timed else "") for part in chosen), sep="\n")
    return True


def run_fixed(args):
    """quick and check: a fixed list with a fixed seed."""
    if args.level == "check":
        enforce_budgets()
    chosen = parts.load(args.level) if args.area is None else parts.of_area(args.area)
    chosen = plan.in_order(map(plan.untimed, parts.named(chosen, args.only)))
    if args.list:
        return list_parts(chosen)
    done = []
    execute(args, chosen, args.seed or 1, done.append)
    conclude(args, done)
    ran = {result.name: result.verdict for result in done}
    verdicts = [ran.get(part.name) for part in chosen] + broken_builds(done)
    print(results.last_line(verdicts))
    return set(verdicts) == {results.PASSED}


def release_plan(everything, kept):
    """A part that has failed belongs to the release, even if its seed had left it out."""
    planned = plan.release(everything, kept.seed, changes.changed_areas(ROOT, everything))
    added = kept.names_of_failed() - {part.name for part in planned}
    return planned + [plan.timed(part) for part in everything if part.name in added]


def named_for_release(args, everything, planned):
    """--only also reaches the parts that the seed leaves out."""
    forms = {part.name: part for part in planned}
    return [forms.get(part.name) or plan.timed(part) for part in parts.named(everything, args.only)]


def run_release(args):
    enforce_budgets()
    everything, folder = parts.load("release"), os.path.join(args.build, "release")
    parts.named(everything, args.only)
    if args.list or args.summary:
        return show_release(args, everything, record.Record(folder, record.version(ROOT)))
    with record.lock(folder):
        kept = record.Record(folder, record.version(ROOT))
        if kept.seed is None or args.restart or kept.is_finished_earlier(
                release_plan(everything, kept)):
            kept.begin(args.seed)
        if args.seed not in (None, kept.seed):
            raise parts.Refused(f"the release in {folder} has the seed {kept.seed}; "
                                "--restart discards its results")
        return resume_release(args, everything, kept)


def show_release(args, everything, kept):
    if args.list:
        planned = plan.release(everything, args.seed or kept.seed or 1,
                               changes.changed_areas(ROOT, everything))
        return list_parts(plan.in_order(named_for_release(args, everything, planned)
                                        if args.only else planned))
    if kept.seed is None:
        raise parts.Refused("no release has begun in " + args.build)
    planned = release_plan(everything, kept)
    print(*kept.summary(planned), results.last_line(kept.verdicts(planned)), sep="\n")
    return kept.state(planned) == "green"


def resume_release(args, everything, kept):
    """A run that is limited to some parts or minutes succeeds unless a part has failed."""
    planned, done = release_plan(everything, kept), []
    chosen = named_for_release(args, everything, planned) if args.only else kept.pending(planned)
    by_name = {part.name: part for part in chosen}

    def add(result):
        done.append(result)
        if not result.is_build:
            kept.add(by_name[result.name], result)

    print(f"release with seed {kept.seed} on {kept.commit}: {len(chosen)} parts to run", flush=True)
    execute(args, plan.in_order(chosen), kept.seed, add)
    conclude(args, done)
    print(*kept.summary(planned), sep="\n")
    print(results.last_line(kept.verdicts(planned) + broken_builds(done)))
    good = ("green", "incomplete") if args.only or args.due else ("green",)
    return kept.state(planned) in good and not broken_builds(done)


def run_soak(args):
    """Passes over all parts at full length, each with a new seed, until it is interrupted."""
    everything = parts.named(parts.load("soak"), args.only)
    if args.list:
        return list_parts(everything)
    folder = os.path.join(args.build, "soak")
    seed, done, findings = args.seed or random.randrange(1, record.SEED_MAX), [], []

    def add(result):
        done.append(result)
        if result.verdict != results.PASSED:
            log = record.keep_output(folder, f"{commit} {seed}", result)
            findings.append(f"{commit} {result.verdict} with seed {seed}: {result.name}: {log}")

    with contextlib.suppress(KeyboardInterrupt):
        while not broken_builds(done):
            commit = record.version(ROOT)
            print(f"soak with seed {seed} on {commit}", flush=True)
            chosen, before = plan.with_time_bounds(everything, seed), len(done)
            random.Random(seed).shuffle(chosen)
            execute(args, sorted(chosen, key=lambda part: part.alone), seed, add)
            if all(result.is_build for result in done[before:]):
                break
            seed += 1
    verdicts = [result.verdict for result in done if not result.is_build] + broken_builds(done)
    print(*findings, results.last_line(verdicts), sep="\n")
    return results.FAILED not in verdicts


def parse_args():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("level", choices=["quick", "check", "release", "soak"])
    parser.add_argument("--build", default="build")
    parser.add_argument("--only", action="append", default=[], metavar="TEXT",
                        help="parts whose name contains this; may be repeated")
    parser.add_argument("--area", help="with quick: the tests of one area instead")
    parser.add_argument("--seed", type=int, default=os.environ.get("MORTAR_SEED") or None)
    parser.add_argument("--minutes", type=float,
                        help="with release or soak: start only parts that should end by then")
    parser.add_argument("--restart", action="store_true", help="with release: discard its results")
    parser.add_argument("--summary", action="store_true",
                        help="with release: only show its results; fails unless it is green")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    args = parser.parse_args()
    if args.area is not None and args.level != "quick":
        parser.error("--area goes with quick")
    if (args.restart or args.summary) and args.level != "release":
        parser.error("--restart and --summary go with release")
    if args.minutes is not None and (args.level in ("quick", "check") or not args.minutes > 0):
        parser.error("--minutes goes with release or soak, and must be above 0")
    if args.seed is not None and args.seed < 1:
        parser.error("--seed must be above 0")
    args.began = time.monotonic()
    args.due = args.minutes and args.began + 60 * args.minutes
    return args


def main():
    args = parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    os.chdir(ROOT)
    try:
        return not {"release": run_release, "soak": run_soak}.get(args.level, run_fixed)(args)
    except parts.Refused as refusal:
        return str(refusal)
    except KeyboardInterrupt:
        return "interrupted"


if __name__ == "__main__":
    sys.exit(main())
