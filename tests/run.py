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

from runner import budget, jobs, journal, parts, plan, published, record, results, schedule
from runner import standing_queue

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def enforce_release_budget():
    print(budget.enforce_release(plan.groups(parts.load("queue"))), file=sys.stderr)


def execute(args, chosen, seed, on_result, before_start=lambda job: None):
    """Runs the parts in their order, as far as time and the builds allow."""
    if args.due:
        chosen = plan.within(chosen, args.due - time.monotonic(), len(os.sched_getaffinity(0)))
    # Every test program starts twice. With PYTHONDONTWRITEBYTECODE, each start would compile these.
    compileall.compile_dir("tests/lib", quiet=2)
    todo = jobs.of(chosen, args.build, args.level, seed)
    with contextlib.closing(schedule.run(todo, args.due, before_start)) as outcomes:
        for outcome in outcomes:
            result = results.of(outcome, excuses_glusterfs=args.level in parts.RECORDED_LEVELS)
            on_result(result)
            results.show(result, args.verbose)


def execute_recorded(args, chosen, seed, history, done):
    """Also writes each start and each result to the journal, and appends the results to `done`."""
    by_name = {part.name: part for part in chosen}

    def add(result):
        done.append(result)
        if result.is_build:
            history.add("built", name=result.name)
        else:
            history.add_result(by_name[result.name], result, args.level, seed)

    execute(args, chosen, seed, add, lambda job: history.add("start", name=job.name))


def open_journal():
    return journal.Journal(os.environ.get("MORTAR_RESULTS") or journal.DEFAULT_FOLDER,
                           record.version(ROOT))


def new_seed(args):
    return args.seed or random.randrange(1, record.SEED_MAX)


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
        enforce_release_budget()
    chosen = parts.load(args.level) if args.area is None else parts.of_area(args.area)
    chosen = plan.in_order(map(plan.untimed, parts.named(chosen, args.only)))
    if args.list:
        return list_parts(chosen)
    done = []
    for stage in plan.stages(chosen):
        if all(result.verdict == results.PASSED for result in done):
            execute(args, stage, args.seed or 1, done.append)
    conclude(args, done)
    ran = {result.name: result.verdict for result in done}
    verdicts = [ran.get(part.name) for part in chosen] + broken_builds(done)
    if args.level == "check":
        is_kept, costs = budget.of_check(chosen, done)
        print(costs)
        verdicts += [] if is_kept else [results.FAILED]
    print(results.last_line(verdicts))
    return set(verdicts) == {results.PASSED}


def release_plan(everything, kept):
    """Any other part belongs to the release once it has been named for it and has failed."""
    wanted = {part.name for part in plan.release(everything, kept.seed)} | kept.names_of_failed()
    return [part for part in plan.all_forms(everything) if part.name in wanted]


def run_release(args):
    """--only also reaches the other variants, and the parts of the queue."""
    enforce_release_budget()
    everything = parts.load("queue")
    named = args.only and parts.named(plan.all_forms(everything), args.only)
    if args.list:
        return list_parts(plan.in_order(named or plan.release(everything, args.seed or 1)))
    kept = record.Record(open_journal())
    if args.summary:
        if kept.seed is None:
            raise parts.Refused("no release has begun in " + kept.journal.folder)
        return show_release(everything, kept) == "green"
    with kept.journal.writing():
        if kept.seed is None or args.restart or kept.is_finished_earlier(
                release_plan(everything, kept)):
            kept.begin(args.seed)
        if args.seed not in (None, kept.seed):
            raise parts.Refused(f"the release in {kept.journal.folder} has the seed {kept.seed}; "
                                "--restart begins another")
        return resume_release(args, everything, kept, named)


def show_release(everything, kept, done=()):
    """Returns its state."""
    planned = release_plan(everything, kept)
    print(*kept.summary(planned), standing_queue.totals(kept.journal, plan.queue(everything)),
          standing_queue.due_line(kept.journal, plan.queue(everything), kept.began),
          results.last_line(kept.verdicts(planned) + broken_builds(done)), sep="\n")
    return kept.state(planned)


def resume_release(args, everything, kept, named):
    """A run that is limited to some parts or minutes succeeds unless a part has failed."""
    chosen, done = named or kept.pending(release_plan(everything, kept)), []
    print(f"release with seed {kept.seed} on {kept.commit}: {len(chosen)} parts to run", flush=True)
    execute_recorded(args, plan.in_order(chosen), kept.seed, kept.journal, done)
    conclude(args, done)
    good = ("green", "incomplete") if args.only or args.due else ("green",)
    return show_release(everything, kept, done) in good and not broken_builds(done)


def run_queue(args):
    """One pass. It is judged by the parts that it ran, and the summary by each last result."""
    queued, history = parts.named(plan.queue(parts.load("queue")), args.only), open_journal()
    if args.list:
        return list_parts(standing_queue.oldest_first(history, queued))
    if args.summary:
        verdicts = standing_queue.verdicts(history, queued)
        print(*standing_queue.summary(history, queued), standing_queue.totals(history, queued),
              results.last_line(verdicts), sep="\n")
        return not {results.FAILED, standing_queue.CUT_OFF} & set(verdicts)
    seed, done = new_seed(args), []
    with history.writing():
        print(f"queue with seed {seed} on {history.commit}", flush=True)
        execute_recorded(args, standing_queue.oldest_first(history, queued), seed, history, done)
    conclude(args, done)
    ran = {result.name: result.verdict for result in done}
    verdicts = [ran.get(part.name) for part in queued] + broken_builds(done)
    print(standing_queue.totals(history, queued), results.last_line(verdicts), sep="\n")
    return results.FAILED not in verdicts


def run_soak(args):
    """Passes over all parts at full length, each with a new seed, until it is interrupted."""
    everything = parts.named(plan.all_forms(parts.load("soak")), args.only)
    if args.list:
        return list_parts(everything)
    seed, done, history = new_seed(args), [], open_journal()
    with history.writing(), contextlib.suppress(KeyboardInterrupt):
        earlier = len(history.events)
        while not broken_builds(done):
            history.commit, before = record.version(ROOT), len(done)
            print(f"soak with seed {seed} on {history.commit}", flush=True)
            chosen = random.Random(seed).sample(everything, len(everything))
            execute_recorded(args, sorted(chosen, key=lambda part: (part.alone, part.timed)),
                             seed, history, done)
            if all(result.is_build for result in done[before:]):
                break
            seed += 1
    findings = [f"{run['commit']} {run['verdict']} with seed {run['seed']}: {run['name']}: "
                + run["log"] for run in history.events[earlier:] if "log" in run]
    verdicts = [result.verdict for result in done if not result.is_build] + broken_builds(done)
    print(*findings, results.last_line(verdicts), sep="\n")
    return results.FAILED not in verdicts


def publish(_args):
    """Runs nothing: it adds the journal's results to those that the repository keeps."""
    names = [part.name for part in plan.all_forms(parts.load("soak"))]
    print(published.publish(names, open_journal().events))
    return True


def parse_args():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("level", choices=["quick", "check", *parts.RECORDED_LEVELS, "publish"])
    parser.add_argument("--build", default="build")
    parser.add_argument("--only", action="append", default=[], metavar="TEXT",
                        help="parts whose name contains this; may be repeated")
    parser.add_argument("--area", help="with quick: the tests of one area instead")
    parser.add_argument("--seed", type=int, default=os.environ.get("MORTAR_SEED") or None)
    parser.add_argument("--minutes", type=float,
                        help="with release, queue or soak: start only parts that should fit")
    parser.add_argument("--restart", action="store_true", help="with release: begin another")
    parser.add_argument("--summary", action="store_true",
                        help="with release or queue: only show the results")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    args = parser.parse_args()
    if args.area is not None and args.level != "quick":
        parser.error("--area goes with quick")
    if args.restart and args.level != "release":
        parser.error("--restart goes with release")
    if args.summary and args.level not in ("release", "queue"):
        parser.error("--summary goes with release or queue")
    if args.minutes is not None and (args.level in ("quick", "check") or not args.minutes > 0):
        parser.error("--minutes goes with release, queue or soak, and must be above 0")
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
        runs = {"release": run_release, "queue": run_queue, "soak": run_soak, "publish": publish}
        return not runs.get(args.level, run_fixed)(args)
    except parts.Refused as refusal:
        return str(refusal)
    except KeyboardInterrupt:
        return "interrupted"


if __name__ == "__main__":
    sys.exit(main())
