# SPDX-License-Identifier: LGPL-2.1-or-later
"""Reads a part's verdict from its output, and prints results."""
import dataclasses
import re

PASSED, FAILED, GLUSTERFS = "passed", "failed", "failed in GlusterFS"

SUMMARY = re.compile(r"^(?:\S+: )?(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.MULTILINE)
MESON_COUNTS = [re.compile(rf"^(?:{words}):\s+(\d+)", re.MULTILINE)
                for words in ("Ok", "Fail|Unexpected Pass|Timeout", "Skipped")]
FAILURE = re.compile(r"^FAIL.*", re.MULTILINE)
EXPECTED_FAILURE = re.compile(r"^xfail +(.*)", re.MULTILINE)   # see Test.expected_failure
GLUSTERFS_MARK = "[GlusterFS "              # harness.py puts it in the line of such a failure
CONTROL_MARK = "with GlusterFS alone: "     # control.py puts it before that run's failures
SCRATCH = re.compile(r"/mortar-\w+-\w{8}")
# Two failures with one of these texts need not have one cause.
VAGUE = re.compile("the test itself broke|the test process died|over its time limit")

# What is shown of a part that passes: what it left out, and what it measured.
SHOWN = re.compile(r"^(?:seeds |skip |xfail |FAIL)|promised are|are allowed|grown by")
SHOWN_MAX = 20000       # of a failed part's output; of what came before, what follows a FAIL
EARLY = re.compile(r"^FAIL.*(?:\n(?!FAIL).*){0,30}", re.MULTILINE)
REASONS_MAX = 12        # lines that are repeated at the end, where a log is often read
REASON = re.compile(r"FAIL|TIMEOUT|ERROR: |[a-z]\.c:\d+: |not done after|Sanitizer: ")
OVERRUN_FACTOR, OVERRUN_MIN_S = 1.5, 5


@dataclasses.dataclass
class Result:
    name: str
    verdict: str
    counts: list        # of the part's own checks: passed, failed, skipped
    output: str
    seconds: float
    cpu: float
    declared_cpu: float
    is_build: bool

    @property
    def expected_failures(self):
        return EXPECTED_FAILURE.findall(self.output)


def counts_of(outcome):
    """A program that fails, or that passes no check, counts one failure at least."""
    if outcome.job.is_build:
        return [int(outcome.status == 0), int(outcome.status != 0), 0]
    if outcome.job.argv[0] == "meson":
        counts = [sum(map(int, rule.findall(outcome.output))) for rule in MESON_COUNTS]
    else:
        found = SUMMARY.findall(outcome.output)
        counts = [int(number or 0) for number in found[-1]] if found else [0, 0, 0]
    if counts[1] == 0 and (outcome.status != 0 or counts[0] == 0):
        counts[1] = 1
    return counts


def is_of_glusterfs(failure, output):
    """Its process crashed, or GlusterFS alone gave the same wrong result with the same seed."""
    return GLUSTERFS_MARK in failure or not VAGUE.search(failure) and (
        SCRATCH.sub("", CONTROL_MARK + failure) in SCRATCH.sub("", output).splitlines())


def of(outcome, excuses_glusterfs):
    counts, failures = counts_of(outcome), FAILURE.findall(outcome.output)
    is_excused = excuses_glusterfs and len(failures) >= counts[1] and all(
        is_of_glusterfs(line, outcome.output) for line in failures)
    verdict = PASSED if not counts[1] else GLUSTERFS if is_excused else FAILED
    return Result(outcome.job.name, verdict, counts, outcome.output, outcome.seconds, outcome.cpu,
                  outcome.job.cpu, outcome.job.is_build)


def show(result, is_verbose):
    text = result.output if result.verdict != PASSED or is_verbose else "\n".join(
        line for line in result.output.splitlines() if SHOWN.search(line))
    if text:
        print("\n".join(EARLY.findall(text[:-SHOWN_MAX]) + [text[-SHOWN_MAX:]]))
    checks = "" if result.is_build else " (checks: {} good, {} bad, {} skipped)".format(
        *result.counts)
    print(f"--- {result.name}: {result.verdict} in {result.seconds:.0f} s, "
          f"{result.cpu:.0f} s of CPU{checks}", flush=True)


def show_failures(results):
    failed = [result for result in results if result.verdict == FAILED]
    for result in failed:
        lines = [line.strip() for line in result.output.splitlines() if line.strip()]
        reasons = [line for line in lines if REASON.search(line)] or lines[-3:]
        print("failed: " + result.name)
        for reason in reasons[:max(2, REASONS_MAX // len(failed))]:
            print("    " + reason[:300])


def show_costs(results):
    """The schedule and the budgets rely on the declared times."""
    tests = [result for result in results if not result.is_build]
    for result in tests:
        if result.cpu > OVERRUN_FACTOR * result.declared_cpu + OVERRUN_MIN_S:
            print(f"over its declared cost: {result.name}: {result.cpu:.0f} s of CPU, "
                  f"not {result.declared_cpu:g}")
    print(f"the parts took {sum(result.cpu for result in tests):.0f} CPU-seconds and declare "
          f"{sum(result.declared_cpu for result in tests):.0f}; the builds took "
          f"{sum(result.cpu for result in results if result.is_build):.0f}")


def last_line(verdicts):
    """Counts parts. Those without a verdict, and GlusterFS's failures, are skipped."""
    passed, failed = verdicts.count(PASSED), verdicts.count(FAILED)
    return f"{passed} passed, {failed} failed, {len(verdicts) - passed - failed} skipped"
