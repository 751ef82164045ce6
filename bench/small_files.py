# SPDX-License-Identifier: LGPL-2.1-or-later
"""Operations on small files, from one mount and from two mounts in turn."""
import os
import shlex
import tempfile
import time
from pathlib import Path
from typing import Callable, Iterator

from gluster_bench.everyday import SETTLE_S, stopwatch, write_archive
from gluster_bench.target import Target

Row = tuple[str, float, str]
BLOCK = b"x" * 4096


def append(path: Path) -> None:
    with open(path, "ab", buffering=0) as file:
        file.write(b"a line\n")


def create_synced(path: Path) -> None:
    with open(path, "wb", buffering=0) as file:
        file.write(BLOCK)
        os.fsync(file.fileno())


def tasks(target: Target, files: int) -> Iterator[Row]:
    here = Path(tempfile.mkdtemp(dir=target.directory))
    there = Path(target.other or target.directory, here.name)
    timed, mounts, few = stopwatch(target, here), (here, there), max(files // 4, 2)

    def repeated(name: str, count: int, operation: Callable[[int], object]) -> Row:
        return timed(name, count, lambda: [operation(number) for number in range(count)])

    for name in ("in", "out"):
        (here / name).mkdir()
    with tempfile.TemporaryDirectory() as source:
        write_archive(f"{source}/archive", files)
        target.run(["tar", "-C", source, "-xf", f"{source}/archive"])
        yield timed("copy a tree", files, f"cp -a {shlex.quote(source)}/tree .")
    yield timed("find, other mount", files, f"find {shlex.quote(str(there))}/tree -size +1")
    yield timed("rm -r", files, "rm -r tree")
    yield repeated("mkdir", files, lambda n: (here / f"d{n}").mkdir())
    yield repeated("create", files, lambda n: (here / f"in/{n}").write_bytes(BLOCK))
    yield repeated("chmod", files, lambda n: (here / f"in/{n}").chmod(0o600))
    yield repeated("move", files, lambda n: (here / f"in/{n}").rename(here / f"out/{n}"))
    yield repeated("overwrite", few, lambda n: (here / f"out/{n}").write_bytes(BLOCK))
    yield repeated("create, fsync", few, lambda n: create_synced(here / f"in/synced{n}"))
    yield repeated("create in turn", few, lambda n: (mounts[n % 2] / f"in/t{n}").write_bytes(BLOCK))
    yield repeated("append in turn", few, lambda n: append(mounts[n % 2] / "log"))


def measure(target: Target, files: int) -> Iterator[Row]:
    """Yields each task's name, rate and unit once its delayed work has had time to finish."""
    for row in tasks(target, files):
        time.sleep(SETTLE_S)
        yield row
