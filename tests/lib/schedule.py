# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs programs in parallel, by their recorded wall and CPU time.

The longest job starts first. Further jobs start while the expected demand fits the machine, so
many jobs that mostly wait run beside a few that compute. With a time limit, a job starts only if it
is expected to end in time, and what still runs at the limit is stopped.
"""
import contextlib
import dataclasses
import os
import queue
import signal
import subprocess
import tempfile
import threading
import time

OVERCOMMIT = 1.4        # expected demand per core
STOP_S = 20             # from SIGTERM to SIGKILL
DEMAND_MIN = 0.15       # even a job that sleeps has bursts


@dataclasses.dataclass(eq=False)
class Job:
    name: str
    argv: list
    seconds: float
    cpu: float
    limit_s: float
    env: dict
    after: "Job | None" = None      # must have finished first
    alone: bool = False
    is_build: bool = False

    @property
    def demand(self):
        return float("inf") if self.alone else max(DEMAND_MIN, self.cpu / self.seconds)


@dataclasses.dataclass
class Outcome:
    job: Job
    status: int
    output: str
    seconds: float
    cpu: float
    was_stopped: bool = False       # at the time limit of the whole run


def signal_group(process, number):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)


def follow(job, process, log, outcomes):
    began = time.monotonic()
    timer = threading.Timer(job.limit_s, signal_group, [process, signal.SIGKILL])
    timer.start()
    _, status, usage = os.wait4(process.pid, 0)
    timer.cancel()
    process.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.monotonic() - began
    with log:
        log.seek(0)
        output = log.read().decode(errors="backslashreplace")
    if seconds >= job.limit_s:
        output += f"\n(not done after {job.limit_s} s: killed)\n"
    outcomes.put(Outcome(job, process.returncode, output, seconds, usage.ru_utime + usage.ru_stime))


def start(job, outcomes):
    print("=== " + job.name, flush=True)
    log = tempfile.TemporaryFile()
    process = subprocess.Popen(["env", *job.argv], env={**os.environ, **job.env},
                               stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                               start_new_session=True)
    threading.Thread(target=follow, args=(job, process, log, outcomes)).start()
    return process


@contextlib.contextmanager
def signals_deferred():
    """An interruption must not come between starting a process and recording it."""
    caught = []
    handlers = {number: signal.signal(number, lambda number, _: caught.append(number))
                for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for number in caught:
            signal.raise_signal(number)


def stop(running, outcomes):
    """Yields the outcomes of the jobs that are running."""
    number = signal.SIGTERM
    while running:
        for process in running.values():
            signal_group(process, number)
        number = signal.SIGKILL
        with contextlib.suppress(queue.Empty):
            due = time.monotonic() + STOP_S
            while running:
                outcome = outcomes.get(timeout=max(0, due - time.monotonic()))
                del running[outcome.job]
                yield dataclasses.replace(outcome, was_stopped=True)


def in_order(jobs):
    return sorted(jobs, key=lambda job: (job.alone, not job.is_build, -job.seconds))


def fits(job, running, cores):
    return not running or sum(one.demand for one in [job, *running]) <= OVERCOMMIT * cores


def expected_seconds(jobs, cores):
    """How long `run` takes for independent jobs, if each is slowed by the full overcommit."""
    waiting, ends, now = in_order(jobs), {}, 0
    while waiting or ends:
        for job in list(waiting):
            if fits(job, ends, cores):
                waiting.remove(job)
                ends[job] = now + OVERCOMMIT * max(job.seconds, job.cpu / cores)
        now = ends.pop(min(ends, key=ends.get))
    return now


def run(jobs, limit_s=None):
    """Yields an Outcome for each job that starts. Closing the generator ends those that run."""
    cores, waiting = len(os.sched_getaffinity(0)), in_order(jobs)
    running, outcomes, has_tested = {}, queue.Queue(), False
    due = limit_s and time.monotonic() + limit_s - min(STOP_S, limit_s / 10)

    def has_time(job):
        """The first test starts in any case, so that every run makes progress."""
        return not due or job.is_build or not has_tested or \
            time.monotonic() + OVERCOMMIT * job.seconds <= due

    try:
        while waiting or running:
            for job in list(waiting):
                if job.after in waiting or job.after in running or not has_time(job):
                    continue
                if fits(job, running, cores):
                    waiting.remove(job)
                    with signals_deferred():
                        running[job] = start(job, outcomes)
                    has_tested |= not job.is_build
            if not running:
                return
            try:
                outcome = outcomes.get(timeout=due and max(0, due - time.monotonic()))
            except queue.Empty:
                yield from stop(running, outcomes)
                return
            del running[outcome.job]
            yield outcome
    finally:
        for process in running.values():
            signal_group(process, signal.SIGTERM)
