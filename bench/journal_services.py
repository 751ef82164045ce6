#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Measures what the change journal and bitrot detection cost, and how fast geo-replication is.

Every volume has one brick. The client and the secondary are in other network namespaces."""
import argparse
import asyncio
import contextlib
import functools
import mmap
import os
import pathlib
import re
import statistics
import sys
import threading
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import harness
import sites

MIB = 1 << 20
BATCH_FILES, FILE_BYTES = 100, 4096
LARGE_MIB = 512
SIGNING_S = 5  # longer than a run of writes, so that signing does not overlap it
SCRUB_MIB = 8  # that a scrub has in flight
PROXY_PORT, ONE_WAY_S = 2222, 0.05
LIMIT_S = 900


def timed(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def await_true(is_true: Callable[[], object], pause_s: float = 0.02) -> None:
    while not is_true():
        time.sleep(pause_s)


def compare(what: str, rounds: int, plain: Callable[[], object],
            other: Callable[[], object], settle: Callable[[], object] = lambda: None) -> None:
    """The two alternate, and each pair gives a ratio."""
    pairs = []
    for turn in range(rounds):
        pairs.append((timed(plain), timed(other)) if turn % 2 else
                     (timed(other), timed(plain))[::-1])
        settle()
    low, median, high = statistics.quantiles([100 * (b / a - 1) for a, b in pairs], n=4)
    print(f"{what}: {statistics.median(a for a, _ in pairs) * 1000:.1f} ms without; "
          f"{median:+.1f}% (quartiles {low:+.1f}, {high:+.1f})")


def fill(root: str, count: int, size: int = FILE_BYTES) -> list[str]:
    """Returns the paths of the new files, below root."""
    top = os.urandom(4).hex()
    paths = [f"{top}-{number // BATCH_FILES}/{number}" for number in range(count)]
    for number, path in enumerate(paths):
        if number % BATCH_FILES == 0:
            os.mkdir(f"{root}/{os.path.dirname(path)}")
        if size:
            pathlib.Path(root, path).write_bytes(os.urandom(size))
        else:
            os.mknod(f"{root}/{path}")
    return paths


def await_copies(brick: cluster.Brick, paths: list[str], size: int = FILE_BYTES) -> None:
    def has_arrived(path: str) -> bool:
        with contextlib.suppress(FileNotFoundError):
            return os.stat(f"{brick.dir}/{path}").st_size == size
        return False

    for path in paths:
        await_true(functools.partial(has_arrived, path))


def read_direct(path: str, size: int, count: int) -> None:
    """In steps that cover the file."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
    with mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE) as room:
        room.madvise(mmap.MADV_HUGEPAGE)  # as the brick's buffers are
        for number in range(count):
            os.preadv(fd, [room], number * (LARGE_MIB * MIB // count))
    os.close(fd)


def write_direct(path: str, size: int, count: int) -> None:
    """In steps that cover the file."""
    fd = os.open(path, os.O_WRONLY | os.O_DIRECT)
    with mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE) as room:
        room.write(os.urandom(size))
        for number in range(count):
            os.pwrite(fd, room, number * (LARGE_MIB * MIB // count))
    os.fsync(fd)
    os.close(fd)


def journal(test: harness.Test, site: sites.Site) -> None:
    site.pool.create("plain")
    site.pool.create("logged", options={"changelog.changelog": "on"})
    plain, logged = (site.pool.mount(name).dir for name in ("plain", "logged"))
    compare(f"{BATCH_FILES} creates, journal", test.args.batches,
            lambda: fill(plain, BATCH_FILES), lambda: fill(logged, BATCH_FILES))


def bitrot(_: harness.Test, site: sites.Site) -> None:
    def command(*words: str) -> str:
        return str(site.pool[0].gluster("volume", "bitrot", "signed", *words))

    def scrub() -> None:
        command("scrub", "ondemand")
        await_true(lambda: "(Idle)" in command("scrub", "status"), 0.05)

    def await_signed() -> None:
        await_true(lambda: "Signing" not in command("scrub", "status"), 0.2)

    def read_all() -> None:
        for file_path in files:
            read_direct(file_path, SCRUB_MIB * MIB, LARGE_MIB // SCRUB_MIB)

    bricks = [site.pool.create(name).bricks[0] for name in ("unsigned", "signed")]
    command("enable")
    paths = [site.pool.mount(name).dir + "/large" for name in ("unsigned", "signed")]
    for path in paths:
        with open(path, "wb") as file:
            file.writelines([os.urandom(MIB)] * LARGE_MIB)
            os.fsync(file.fileno())
    for number in range(3):
        pathlib.Path(f"{paths[1]}{number}").write_bytes(os.urandom(MIB) * LARGE_MIB)
    os.sync()
    await_signed()
    requests = (MIB, LARGE_MIB), (4096, 1024)
    for size, count in requests:
        compare(f"{count} reads of {size >> 10} KiB, verified", 7,
                *(functools.partial(read_direct, path, size, count) for path in paths))
    files = [str(path) for path in pathlib.Path(bricks[1].dir).glob("large*")]
    for throttle in ["lazy"] * 2 + ["aggressive"] * 3:
        command("scrub-throttle", throttle)
        disk_s = timed(read_all)
        scrub_s, total = timed(scrub), len(files) * LARGE_MIB
        print(f"{throttle} scrub: {total / scrub_s:.0f} MiB/s; "
              f"the disk: {total / disk_s:.0f} MiB/s")
    command("signing-time", str(SIGNING_S))
    for size, count in requests:
        plain, signed = (functools.partial(write_direct, path, size, count) for path in paths)
        compare(f"{count} writes of {size >> 10} KiB to signed blocks", 5, plain, signed,
                await_signed)


def first_sync(test: harness.Test, site: sites.Site) -> None:
    """From `start` until every file has its size on the secondary's brick."""
    kind = site.pool.kind
    site.pool.create("first")
    brick, = site.create("first")
    paths = fill(site.pool.mount("first", kind).dir, test.args.small_files)
    if kind == "genuine":
        session = site.glusterfs_session("first", "first", test.args.rsync)
    else:
        session = site.session("first", "first")
        session.command("create", "push-pem")
    seconds = timed(lambda: session.command("start")) + timed(lambda: await_copies(brick, paths))
    print(f"first sync of {len(paths)} files: {seconds:.1f} s")
    session.command("stop")


def lag(_: harness.Test, site: sites.Site) -> None:
    site.pool.create("lag")
    brick, = site.create("lag")
    root, session = site.pool.mount("lag").dir, site.session("lag", "lag").start()
    session.checkpoint()
    lags = []
    for number in range(15):
        time.sleep(number / 15)
        lags.append(timed(functools.partial(await_copies, brick, fill(root, 1))))
    print(f"lag: median {statistics.median(lags):.2f} s, longest {max(lags):.2f} s")
    session.command("stop")


async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    loop = asyncio.get_running_loop()
    with contextlib.suppress(ConnectionError):
        while data := await reader.read(MIB):
            loop.call_later(ONE_WAY_S, writer.write, data)
    loop.call_later(ONE_WAY_S, writer.close)


async def delay_line(here: str, there: str) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection(there, 22)
        await asyncio.gather(relay(reader, far_writer), relay(far_reader, writer))

    await (await asyncio.start_server(serve, here, PROXY_PORT)).serve_forever()


def far_away(test: harness.Test, site: sites.Site) -> None:
    """A relay delays ssh's stream, so TCP's own behaviour on a long path is left out."""
    address = site.pool.client.address
    threading.Thread(target=asyncio.run, args=[delay_line(address, site.server.address)],
                     daemon=True).start()
    site.pool.create("far")
    brick, = site.create("far")
    root, session = site.pool.mount("far").dir, site.session("far", "far").start()
    session.command("pause")
    session.command("config", "ssh-options", "-oHostName=" + address)
    session.command("config", "ssh-port", str(PROXY_PORT))
    paths = fill(root, test.args.small_files)
    session.command("resume")
    await_true(lambda: os.path.exists(f"{brick.dir}/{os.path.dirname(paths[0])}"))
    seconds = timed(lambda: await_copies(brick, paths))
    print(f"100 ms away: {len(paths) / seconds:.0f} files a second")
    pathlib.Path(root, "large").write_bytes(os.urandom(MIB) * 64)
    seconds = timed(lambda: await_copies(brick, ["large"], 64 * MIB))
    print(f"100 ms away: {64 / seconds:.0f} MiB/s")
    session.command("stop")


def memory(test: harness.Test, site: sites.Site) -> None:
    """The journal, a scrub, a first sync, and a backlog of as many files."""
    here = site.pool[0]
    near, = site.pool.create("many", options={"changelog.changelog": "on"}).bricks
    far, = site.create("many")
    root = site.pool.mount("many", on=here).dir
    here.gluster("volume", "bitrot", "many", "enable")
    fill(root, test.args.files // 2, 0)
    session = site.session("many", "many").start()
    for count in test.args.files // 2, test.args.files:
        await_copies(far, fill(root, 1))
        session.checkpoint()
        here.gluster("volume", "bitrot", "many", "scrub", "ondemand")
        peaks = {name: int(re.findall(r"VmHWM:\s*(\d+)", pathlib.Path(
            f"/proc/{server.pids(word)[0]}/status").read_text("ascii"))[0]) >> 10
                 for name, server, word in [("brick", here, near.dir),
                                            ("worker", here, "gsyncd/many"),
                                            ("agent", site.server, "agent")]}
        print(f"peaks in MiB with {count} files: {peaks}")
        if count < test.args.files:
            session.command("pause")
            fill(root, test.args.files - count, 0)
            session.command("resume")


PARTS = {"journal": journal, "bitrot": bitrot, "first-sync": first_sync, "lag": lag,
         "far-away": far_away, "memory": memory}


def main(test: harness.Test) -> None:
    site = sites.Site(cluster.Cluster(test, 1, "genuine" if test.args.glusterfs else "ours"))
    for name in ["first-sync"] if test.args.glusterfs else test.args.part or PARTS:
        with test.step(name, limit=max(LIMIT_S, test.args.files // 100)):
            PARTS[name](test, site)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--part", action="append", choices=PARTS, help="default: all")
    parser.add_argument("--glusterfs", action="store_true",
                        help="GlusterFS's first sync; needs MORTAR_ROUNDS=soak")
    parser.add_argument("--rsync", help="an rsync before 3.5 for GlusterFS; default: it uses tar")
    parser.add_argument("--batches", type=int, default=60, help=f"of {BATCH_FILES} creates")
    parser.add_argument("--small-files", type=int, default=5000)
    parser.add_argument("--files", type=int, default=100000, help="for the memory")


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
