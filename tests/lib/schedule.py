# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs programs in parallel, by their recorded wall and CPU time.

The longest job starts first. Further jobs start while the expected demand fits the machine, so
many jobs that mostly wait run beside a few that compute.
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


def run(jobs):
    """Yields an Outcome for each job. Closing the generator ends the jobs that still run."""
    capacity = OVERCOMMIT * len(os.sched_getaffinity(0))
    waiting = sorted(jobs, key=lambda job: (job.alone, not job.is_build, -job.seconds))
    running, outcomes = {}, queue.Queue()
    try:
        while waiting or running:
            for job in list(waiting):
                if job.after in waiting or job.after in running:
                    continue
                if not running or sum(one.demand for one in [job, *running]) <= capacity:
                    waiting.remove(job)
                    running[job] = start(job, outcomes)
            outcome = outcomes.get()
            del running[outcome.job]
            yield outcome
    finally:
        for process in running.values():
            signal_group(process, signal.SIGTERM)
