# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs programs in parallel, by their declared wall time, CPU time and memory.

Jobs start in their order while the expected demand fits the machine, so many jobs that mostly wait
run beside a few that compute. If the processors are idle nevertheless, a further job starts.
Jobs with time bounds run only beside each other, and leave half of the machine idle.
Memory is never overcommitted, and only one job at a time has a guest or a container.
"""
import contextlib
import dataclasses
import os
import pathlib
import queue
import signal
import subprocess
import tempfile
import threading
import time

OVERCOMMIT = 1.4        # expected demand per core
IDLE_OVERCOMMIT = 2.2   # the same, while the processors are idle
IDLE_SHARE = 0.2        # of their time, from which they count as idle
TIMED_SHARE = 0.5       # expected demand per core, of jobs with time bounds
SAMPLE_S = 1.5
DEMAND_MIN = 0.15       # even a job that sleeps has bursts
MEMORY_SHARE = 0.75     # of the memory, for the jobs
STOP_S = 40             # from SIGTERM to SIGKILL


@dataclasses.dataclass(eq=False)
class Job:
    name: str
    argv: list
    seconds: float
    cpu: float
    limit_s: float
    env: dict
    after: "Job | None" = None      # must have succeeded first
    alone: bool = False
    is_build: bool = False
    memory: int = 0                 # MiB
    guest: bool = False
    timed: bool = False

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


class Processors:
    def __init__(self):
        self.names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        self.count = len(self.names)
        self.sampled, self.idle_s = time.monotonic(), self.read_idle_s()

    def read_idle_s(self):
        with open("/proc/stat", encoding="ascii") as lines:
            ticks = sum(int(row[4]) for row in map(str.split, lines) if row[0] in self.names)
        return ticks / os.sysconf("SC_CLK_TCK")

    def were_idle(self):
        """True at most once for each sample."""
        span_s, before_s = time.monotonic() - self.sampled, self.idle_s
        if span_s < SAMPLE_S:
            return False
        self.sampled, self.idle_s = time.monotonic(), self.read_idle_s()
        return self.idle_s - before_s > IDLE_SHARE * span_s * self.count


def cgroup_memory_limits(root):
    """In bytes, of our cgroup and of those above it, in either version of the hierarchy."""
    for line in pathlib.Path(root, "proc/self/cgroup").read_text(encoding="utf-8").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers and "memory" not in controllers.split(","):
            continue
        name, own = "memory.limit_in_bytes" if controllers else "memory.max", pathlib.Path(path[1:])
        top = pathlib.Path(root, "sys/fs/cgroup", controllers)
        for group in own, *own.parents:
            with contextlib.suppress(OSError, ValueError):      # no controller, or "max"
                yield int((top / group / name).read_bytes())


def usable_memory_mib(root="/"):
    installed = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return MEMORY_SHARE * (min([installed, *cgroup_memory_limits(root)]) >> 20)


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
                for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for number in caught:
            signal.raise_signal(number)


def stop(processes):
    due = time.monotonic() + STOP_S
    for process in processes:
        signal_group(process, signal.SIGTERM)
    for process in processes:
        while process.returncode is None and time.monotonic() < due:
            time.sleep(0.05)
        if process.returncode is None:
            signal_group(process, signal.SIGKILL)


def fits(job, running, capacity):
    return not running or sum(one.demand for one in [job, *running]) <= capacity


def keeps_time_bounds(job, running, cores):
    timed = {one.timed for one in [job, *running]}
    return timed == {False} or timed == {True} and fits(job, running, TIMED_SHARE * cores)


def host_has_room(job, running, memory_mib):
    """A job that declares more memory than there is runs by itself."""
    together = [job, *running]
    return not running or (sum(one.memory for one in together) <= memory_mib
                           and sum(one.guest for one in together) <= 1)


def run(jobs, due=None, before_start=lambda job: None):
    """Yields an Outcome for each job that starts. Closing the generator ends those that run.

    A job does not start if the one before it failed, or if it is expected to end after `due`."""
    waiting, running, succeeded = list(jobs), {}, {None}
    processors, outcomes, memory_mib = Processors(), queue.Queue(), usable_memory_mib()

    def may_start(job):
        return job.after in succeeded and (not due or time.monotonic() + job.seconds <= due)

    try:
        while True:
            is_idle = processors.were_idle()
            for job in list(filter(may_start, waiting)):
                if not (host_has_room(job, running, memory_mib)
                        and keeps_time_bounds(job, running, processors.count)):
                    continue
                if not fits(job, running, OVERCOMMIT * processors.count):
                    if not (is_idle and fits(job, running, IDLE_OVERCOMMIT * processors.count)):
                        continue
                    is_idle = False
                waiting.remove(job)
                before_start(job)
                with signals_deferred():
                    running[job] = start(job, outcomes)
            if not running:
                return
            try:
                outcome = outcomes.get(timeout=SAMPLE_S)
            except queue.Empty:
                continue
            del running[outcome.job]
            if outcome.status == 0:
                succeeded.add(outcome.job)
            yield outcome
    finally:
        stop(running.values())
