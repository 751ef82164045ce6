#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A 4+2 volume beside GlusterFS: streams, creates, overwrites, heal, memory and the erasure code.

Each side has three servers in network namespaces and its own FUSE client, over TCP. The options are
the defaults, but for strict overwrites write-behind is off and remote-dio on, so that both sides
wait for the bricks. A write ends with fsync, and a read comes from the bricks' page cache.
A heal is timed from the first new name on the stale brick until the indexes are empty."""
import argparse
import contextlib
import os
import re
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import fio  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

MIB, BRICKS, ROUNDS, LIMIT_S = 1 << 20, 6, 3, 900
Figures = dict[str, float]


class Side:
    """One system's servers and volume."""

    def __init__(self, test: Any, pool: Any, kind: str) -> None:
        self.test, self.pool, self.kind = test, pool, kind
        pool.restart_as(kind)
        self.bricks = pool.create(kind, f"disperse {BRICKS} redundancy 2").bricks
        self.client_mib = 0.0

    def command(self, verb: str, *words: str) -> None:
        self.pool[0].gluster("volume", verb, self.kind, *words)

    @contextlib.contextmanager
    def mounted(self) -> Iterator[str]:
        """A new mount has nothing in its caches."""
        mount = self.pool.mount(self.kind, self.kind)
        os.listdir(mount.dir)
        time.sleep(0.5)  # for the last bricks to connect
        yield mount.dir
        peak, = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{mount.pid}/status").read_text())
        self.client_mib = max(self.client_mib, int(peak) / 1024)
        mount.umount()

    def is_healed(self) -> bool:
        return not any(map(healing.unfinished, self.bricks))

    def await_heal(self, is_done: Callable[[], bool], pause_s: float) -> None:
        """GlusterFS leaves new files to its next crawl, so one is requested every second."""
        asked = time.monotonic()
        while not is_done():
            if time.monotonic() > asked + 1:
                self.pool[0].try_gluster("volume", "heal", self.kind)
                asked = time.monotonic()
            time.sleep(pause_s)


def rate(amount: int, work: Callable[..., object], *arguments: object) -> float:
    start = time.monotonic()
    work(*arguments)
    return amount / (time.monotonic() - start)


def read_all(path: str) -> None:
    buffer = bytearray(MIB)
    with open(path, "rb", buffering=0) as file:
        while file.readinto(buffer):
            pass


def create_files(folder: str, count: int) -> None:
    data = os.urandom(4096)
    for number in range(count):
        Path(f"{folder}/{number}").write_bytes(data)


def streams(side: Side) -> Figures:
    mib, writes, reads = side.test.args.mib, [], []
    for _ in range(ROUNDS):
        with side.mounted() as root:
            writes.append(rate(mib, fio.prepare, root, mib))
        with side.mounted() as root:
            reads.append(rate(mib, read_all, root + "/fio.data"))
            os.unlink(root + "/fio.data")
    return {"streaming write, MiB/s": statistics.median(writes),
            "streaming read, MiB/s": statistics.median(reads)}


def creates(side: Side) -> Figures:
    count = side.test.args.files
    with side.mounted() as root:
        os.mkdir(root + "/new")
        return {"create of a 4 KiB file, per s": rate(count, create_files, root + "/new", count)}


def overwrite_rates(side: Side, label: str) -> Figures:
    with side.mounted() as root:
        path = fio.prepare(root, 64)
        figures = {f"{label}, depth {max(depth, 1)}, per s":
                   fio.measure(path, fio.Row("randwrite", "4k", 1, depth=depth),
                               side.test.args.time)[0] for depth in (0, 16)}
        os.unlink(path)
    return figures


def overwrites(side: Side) -> Figures:
    figures = overwrite_rates(side, "4 KiB overwrite")
    side.command("set", "performance.write-behind", "off", "network.remote-dio", "on")
    figures |= overwrite_rates(side, "strict overwrite")
    side.command("set", "performance.write-behind", "on", "network.remote-dio", "off")
    return figures


def heal_rate(side: Side, name: str, write: Callable[[str, int], object], amount: int) -> float:
    sink = side.bricks[-1]
    with side.mounted() as root:
        os.mkdir(f"{root}/{name}")
    side.await_heal(side.is_healed, 0.05)
    side.command("heal", "disable")
    if side.kind == "ours":
        side.command("reset-brick", sink.name, "start")
    for pid in sink.server.pids(sink.dir):
        cluster.kill([pid])
        with contextlib.suppress(ChildProcessError):
            os.waitpid(pid, 0)  # GlusterFS takes a zombie for a running brick
    with side.mounted() as root:
        write(f"{root}/{name}", amount)
        time.sleep(2)  # the client's locks end
    side.command("start", "force")
    os.sync()
    side.command("heal", "enable")
    side.await_heal(lambda: bool(os.listdir(f"{sink.dir}/{name}")), 0.005)
    start = time.monotonic()
    side.await_heal(side.is_healed, 0.05)
    seconds = time.monotonic() - start
    first, healed = ({path.name: path.stat().st_size for path in Path(brick.dir, name).iterdir()}
                     for brick in (side.bricks[0], sink))
    side.test.require(first == healed, "the brick has all fragments")
    return amount / seconds


def heals(side: Side) -> Figures:
    args = side.test.args
    return {"heal of a large file, MiB/s": heal_rate(side, "large", fio.prepare, args.mib),
            "heal of 4 KiB files, per s": heal_rate(side, "small", create_files, args.files // 2)}


WORK = {work.__name__: work for work in (streams, creates, overwrites, heals)}


def measure_side(test: Any, pool: Any, kind: str) -> Figures:
    side = Side(test, pool, kind)
    figures: Figures = {}
    for name in test.args.work:
        with test.step(f"{kind}: {name}", LIMIT_S):
            os.sync()
            measured = WORK[name](side)
            print("\n".join(f"{value:10.0f}  {label}" for label, value in measured.items()),
                  flush=True)
            figures |= measured
    for brick in side.bricks:
        brick.server.kill()
        shutil.rmtree(brick.dir)
    return figures | {"peak memory of the client, MiB": side.client_mib}


def run(test: Any) -> None:
    pool = cluster.Cluster(test, probe=False)
    sides = {kind: measure_side(test, pool, kind) for kind in test.args.sides}
    print(f"{'':36}{'Mortar':>10}{'GlusterFS':>11}{'ratio':>8}")
    for name in next(iter(sides.values())):
        ours, theirs = (sides.get(kind, {}).get(name, float("nan")) for kind in ("ours", "genuine"))
        print(f"{name:36}{ours:10.0f}{theirs:11.0f}{ours / theirs:8.2f}")
    if test.args.work == list(WORK):
        print(test.run([test.tool("unit/unit-disperse-code"), "speed"]).text, end="")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mib", type=int, default=256, help="the size of the large file")
    parser.add_argument("--files", type=int, default=1000, help="to create; half that are healed")
    parser.add_argument("--time", type=int, default=3, help="seconds for each kind of overwrite")
    parser.add_argument("--work", nargs="+", choices=WORK, default=list(WORK))
    parser.add_argument("--sides", nargs="+", choices=harness.KINDS, default=harness.KINDS)


if __name__ == "__main__":
    harness.main(run, __doc__, add_arguments)
