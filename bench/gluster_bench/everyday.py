# SPDX-License-Identifier: LGPL-2.1-or-later
"""Small files, listings, git, log lines and plain copies."""
import io
import os
import pathlib
import shutil
import tarfile
import tempfile
import time
from typing import Callable, Collection, Iterator

from .target import Target

SETTLE_S = 1.5          # longer than the kernel's default attribute and entry timeouts
MB_PER_MIB = 1.048576
GROUPS = ("small", "tree", "log", "dd", "large")     # rows that work on the same files


def write_archive(path: str, files: int) -> None:
    with tarfile.open(path, "w") as archive:
        for number in range(files):
            text = b"line %d\n" % number * (1 + number * 37 % 1400)
            member = tarfile.TarInfo(f"tree/d{number // 30}/f{number}")
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text))


def append_lines(path: pathlib.Path, count: int) -> None:
    with open(path, "ab", buffering=0) as log:
        for _ in range(count):
            log.write(b"y" * 99 + b"\n")
        os.fsync(log.fileno())


def stopwatch(target: Target, home: pathlib.Path) -> Callable[..., tuple[str, float, str]]:
    """Returns a function that runs a task, or a shell command in `home`, and gives its rate."""
    def timed(name: str, amount: float, work: str | Callable[[], object],
              unit: str = "ops/s") -> tuple[str, float, str]:
        began = time.perf_counter()
        if callable(work):
            work()
        else:       # without the user's git configuration and GIT_DIR
            target.run(["env", "-i", "-C", str(home), "sh", "-ec", work])
        return name, amount / (time.perf_counter() - began), unit

    return timed


def measure(target: Target, files: int, large_mib: int,
            groups: Collection[str] = GROUPS) -> Iterator[tuple[str, float, str]]:
    """Yields the name, rate and unit of each task."""
    home = pathlib.Path(tempfile.mkdtemp(dir=target.directory))
    small = [home / "small" / f"f{number}" for number in range(files)]
    sources, lines, large_mb = files // 4, files * 10 // 3, large_mib * MB_PER_MIB

    timed = stopwatch(target, home)

    if "small" in groups:
        (home / "small").mkdir()
        yield timed("create 4k files", files,
                    lambda: [one.write_bytes(b"x" * 4096) for one in small])
        time.sleep(SETTLE_S)
        yield timed("ls -l", files, "ls -l small")
        for name in "read them", "read them again":
            yield timed(name, files, lambda: [one.read_bytes() for one in small])
        yield timed("missing names", files,
                    lambda: [os.path.exists(f"{home}/small/no{n % 30}") for n in range(files)])
        yield timed("rm -r", files, "rm -r small")
    if "tree" in groups:
        with tempfile.NamedTemporaryFile() as archive:
            write_archive(archive.name, sources)
            yield timed("untar", sources,
                        lambda: target.run(["tar", "-C", str(home), "-xf", archive.name]))
        yield timed("git add, commit", sources, "cd tree; git init -q; git add .; "
                    "git -c user.name=a -c user.email=a@example.org commit -qm a")
        time.sleep(SETTLE_S)
        yield timed("git status", sources, "git -C tree status -s")
    if "log" in groups:
        yield timed("append log lines", lines, lambda: append_lines(home / "log", lines))
    if "dd" in groups:
        yield timed("dd bs=4k", large_mb / 8,
                    f"dd if=/dev/zero of=a bs=4k count={large_mib * 32} conv=fsync", "MB/s")
    if "large" in groups:
        yield timed("dd bs=1M", large_mb,
                    f"dd if=/dev/zero of=b bs=1M count={large_mib} conv=fsync", "MB/s")
        for name in "cat", "cat again":
            yield timed(name, large_mb, "cat b >/dev/null", "MB/s")
    shutil.rmtree(home)
