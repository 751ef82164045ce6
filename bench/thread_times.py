# SPDX-License-Identifier: LGPL-2.1-or-later
"""The CPU time of each thread on a host of the test cluster, from the scheduler's statistics."""
import contextlib
import dataclasses
import threading
from pathlib import Path
from typing import Any, Iterator

SAMPLE_S = 0.03
LOAD_PROGRAMS = ("fio",)    # their own threads are the application, not the storage


@dataclasses.dataclass
class Spent:
    """Nanoseconds and time slices, of all threads, and nanoseconds of the busiest."""
    total_ns: int = 0
    slices: int = 0
    busiest_ns: int = 0


def sample(host: Any) -> dict[str, tuple[int, int]]:
    found = {}
    for pid in host.pids():
        with contextlib.suppress(OSError):
            for task in Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(OSError):
                    if (task / "comm").read_text().strip() not in LOAD_PROGRAMS:
                        time_ns, _, slices = map(int, (task / "schedstat").read_text().split())
                        found[task.name] = time_ns, slices
    return found


@contextlib.contextmanager
def watch(host: Any, has_brief_threads: bool = False) -> Iterator[Spent]:
    """Fills in the result at the end. Threads that end before that need repeated samples."""
    spent, before, done = Spent(), sample(host), threading.Event()
    latest = dict(before)

    def follow() -> None:
        while has_brief_threads and not done.wait(SAMPLE_S):
            latest.update(sample(host))

    follower = threading.Thread(target=follow)
    follower.start()
    try:
        yield spent
    finally:
        done.set()
        follower.join()
    for thread, (time_ns, slices) in (latest | sample(host)).items():
        earlier_ns, earlier_slices = before.get(thread, (0, 0))
        spent.total_ns += time_ns - earlier_ns
        spent.slices += slices - earlier_slices
        spent.busiest_ns = max(spent.busiest_ns, time_ns - earlier_ns)
