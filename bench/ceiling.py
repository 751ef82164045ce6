#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Computes ceilings: the work that was done, divided by the CPU time of the busiest thread, on the
client and on a server. A ceiling is what enough cores, links and disks could reach at most. It is
not a measured speed. All I/O is direct, from a client on its own host, and figures are medians.

With fewer than four processors, Mortar keeps small requests and a brick's payloads on one thread.
--busy makes it act as on a large machine whose event loops are busy."""
import argparse
import collections
import contextlib
import dataclasses
import os
import random
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any, Callable, Iterator

import images
import systems
import thread_times
from gluster_bench.target import VolumePath

sys.path.insert(0, str(images.ROOT / "tests/vhost"))
import back_end  # isort: skip
import front_end  # isort: skip

import cluster  # isort: skip (systems extends the path)
import harness  # isort: skip
import selection  # isort: skip
import shaping  # isort: skip
import volumes  # isort: skip

MIB, FILE_MIB, SMALL_DEPTH = images.MIB, 128, 32
THIN_BYTES, THIN_WRITES, THIN_WRITES_PER_FLUSH = 100 << 30, 240, 8
FLUSHES_FIELD = 15      # of a block device's statistics


@dataclasses.dataclass(frozen=True)
class Load:
    name: str
    pattern: str
    size: int
    depth: int
    count: int

    def ceiling(self, time_ns: float) -> str:
        rate = 1e9 / time_ns
        return f"{rate * self.size / 1e6:,.0f} MB/s" if self.size >= MIB else f"{rate:,.0f}/s"


WRITE = Load("write 1 MiB", "write", MIB, 8, 512)
READ = Load("read 1 MiB", "read", MIB, 8, 1024)
SMALL = Load("write 4 KiB at depth 32", "randwrite", 4096, SMALL_DEPTH, 16000)
FRONTENDS = ("mount", "libgfapi", "vhost-user")
SYSTEM_FRONTENDS = {"mortar": FRONTENDS, "glusterfs": FRONTENDS[:2], "moosefs": FRONTENDS[:1]}


@dataclasses.dataclass(frozen=True)
class Setup:
    name: str
    systems: tuple[str, ...]
    loads: tuple[Load, ...] = (WRITE, READ)
    frontends: tuple[str, ...] = FRONTENDS[:1]
    layout: str = "replica 3"
    options: tuple[tuple[str, str], ...] = ()


SETUPS = (
    Setup("replica 3", tuple(systems.KINDS), (WRITE, READ, SMALL), FRONTENDS),
    Setup("secured", ("mortar", "glusterfs")),
    Setup("relayed and spread", ("mortar",), options=(
        ("network.bulk-connection", "always"), ("cluster.relay-writes", "always"),
        ("cluster.spread-reads", "always"))),
    Setup("4+2", ("mortar", "glusterfs"), layout="disperse 6 redundancy 2"),
)


def run_in_guest(guest: Any, load: Load) -> None:
    pending: collections.deque[Any] = collections.deque()
    data, blocks = os.urandom(load.size), FILE_MIB * MIB // load.size
    for number in range(load.count + load.depth):
        if number >= load.depth and pending.popleft().wait() != front_end.OK:
            raise harness.Failed("a request of the guest has failed")
        block = random.randrange(blocks) if load.pattern == "randwrite" else number % blocks
        if number < load.count:
            pending.append(guest.submit(front_end.IN, block * load.size, room=load.size)
                           if load.pattern == "read" else
                           guest.submit(front_end.OUT, block * load.size, data))


class Bench:
    def __init__(self, test: Any) -> None:
        self.test, self.pool = test, systems.new_pool(test, ["replica 3"])
        self.client = shaping.new_client(self.pool)
        self.small_write_ns = 0.0   # of Mortar's mount and bricks together

    def start_volume(self, system: str, setup: Setup) -> None:
        """GlusterFS has no secured pools, so it gets TLS through the volume's options."""
        pool, options = self.pool, dict(setup.options)
        pool.restart_as(systems.KINDS[system])
        if setup.name == "secured" and system == "mortar":
            pool[0].gluster("pool", "secure")
        elif setup.name == "secured":
            options |= shaping.tls_options(self.test)
        pool.create("v", setup.layout, options)
        if setup.name == "secured" and system == "mortar":
            self.client.run([cluster.program("ours", "gluster-join"), "s1",
                             cluster.invite(pool[0], "client", "v")])

    @contextlib.contextmanager
    def mounted(self, system: str, setup: Setup) -> Iterator[str]:
        with contextlib.ExitStack() as stack:
            if system == "moosefs":
                yield systems.mount_moosefs(self.pool, setup.layout, [self.client], stack)[0]
            else:
                self.start_volume(system, setup)
                mount = self.pool.mount("v", self.pool.kind, on=self.client)
                stack.callback(mount.umount)
                yield mount.dir
        self.test.run(["find", self.client.work, "-mindepth", "1", "-delete"])
        for server in self.pool.servers:
            server.kill()
            self.test.run(["find", server.dir, "-mindepth", "1", "-delete"], limit=systems.LIMIT_S)

    @contextlib.contextmanager
    def frontend(self, name: str, image: images.Image) -> Iterator[Callable[[Load], object]]:
        if name == "vhost-user":
            os.chown(image.directory + "/image", back_end.USER, back_end.USER)
            daemon = back_end.BackEnd(self.client, "gluster://s1/v/image").start()
            with daemon.guest() as guest:
                yield lambda load: run_in_guest(guest, load)
            daemon.stop()
            return
        if name == "libgfapi":
            image = dataclasses.replace(image, env=volumes.environment(self.pool.kind),
                                        remote=VolumePath("s1", "v", ""))
        yield lambda load: image.fio({"rw": load.pattern, "bs": load.size, "iodepth": load.depth,
                                      "io_size": load.count * load.size})

    def measure_once(self, frontend: str, load: Load, run: Callable[[Load], object]) -> list[float]:
        with contextlib.ExitStack() as stack:
            servers = [stack.enter_context(thread_times.watch(one)) for one in self.pool.servers]
            client = stack.enter_context(thread_times.watch(self.client, frontend == "libgfapi"))
            run(load)
        return [figure / load.count for figure in (
            client.busiest_ns, max(one.busiest_ns for one in servers), client.total_ns,
            sum(one.total_ns for one in servers), client.slices)]

    def measure(self, system: str, setup: Setup) -> None:
        rows = {frontend: [load for load in setup.loads if self.test.args.only.takes(
                    f"{setup.name}, {frontend}, {load.name}")]
                for frontend in setup.frontends if frontend in SYSTEM_FRONTENDS[system]}
        if not any(rows.values()):
            return
        with self.mounted(system, setup) as directory:
            image = images.Image(system, directory, harness.build_dir() + "/bench",
                                 prefix=tuple(self.client.prefix), mib=FILE_MIB).fill()
            for frontend in filter(rows.get, rows):
                with self.frontend(frontend, image) as run:
                    for load in rows[frontend]:
                        rounds = [self.measure_once(frontend, load, run)
                                  for _ in range(self.test.args.rounds)]
                        self.show((setup.name, frontend, system), load,
                                  [statistics.median(column) for column in zip(*rounds)])

    def show(self, names: tuple[str, str, str], load: Load, figures: list[float]) -> None:
        client, server, client_ns, servers_ns, slices = figures
        print(f"| {names[0]}, {names[1]}, {load.name} | {names[2]} | {load.ceiling(client)} | "
              f"{load.ceiling(server)} | {client_ns / 1e3:,.0f} | {servers_ns / 1e3:,.0f} | "
              f"{slices:.1f} |", flush=True)
        if names == ("replica 3", "mount", "mortar") and load is SMALL:
            self.small_write_ns = client_ns + servers_ns

    def bare_write_ns(self) -> float:
        """The CPU time of a bare client and three bare servers for one write."""
        program, servers = harness.build_dir() + "/bench/bare_replicas", self.pool.servers
        with contextlib.ExitStack() as stack:
            for server in servers:
                self.test.run(["dd", "if=/dev/zero", f"of={server.dir}/bare", "bs=1M",
                               f"count={FILE_MIB}", "oflag=direct", "conv=fsync"])
                stack.callback(stack.enter_context(subprocess.Popen(
                    [*server.prefix, program, "serve", server.dir + "/bare"])).terminate)
            addresses = [server.address for server in servers]
            self.test.await_true(lambda: self.client.run([program, "1", *addresses],
                                                         ok=None).status == 0, "they listen")
            spent = [stack.enter_context(thread_times.watch(server)) for server in servers]
            before = os.times()
            self.client.run([program, str(4 * SMALL.count // SMALL_DEPTH), *addresses],
                            limit=systems.LIMIT_S)
            client_s = sum(os.times()[2:4]) - sum(before[2:4])
        return (client_s * 1e9 + sum(one.total_ns for one in spent)) / (4 * SMALL.count)

    def thin_image_flushes(self) -> float:
        """Of one brick's own XFS disk, against a local file on the same disk."""
        pool, disk = self.pool, self.pool.dir + "/disk"
        self.test.run(["sh", "-ec", f"truncate -s 2G {disk}.img; mkfs.xfs -q {disk}.img; "
                                    f"mkdir {disk}; mount -o loop {disk}.img {disk}"])
        pool.restart_as("ours")
        back_end.install_groups(pool)
        bricks = [cluster.Brick(pool[0], disk + "/brick"), *pool.new_bricks(2, pool.servers[1:])]
        pool.create("v", "replica 3", {"group": "virt"}, bricks)
        mount = pool.mount("v", on=self.client)
        ratio = first_write_flushes(mount.dir, disk) / first_write_flushes(disk, disk)
        mount.umount()
        return ratio


def first_write_flushes(directory: str, disk: str) -> int:
    device = os.stat(disk).st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    with open(directory + "/thin", "wb") as file:
        file.truncate(THIN_BYTES)
    before = int(counters.read_text(encoding="ascii").split()[FLUSHES_FIELD])
    images.Image("thin", directory, harness.build_dir() + "/bench").fio({
        "filename": "thin", "rw": "randwrite", "bs": "64k", "size": THIN_BYTES,
        "number_ios": THIN_WRITES, "fdatasync": THIN_WRITES_PER_FLUSH})
    return int(counters.read_text(encoding="ascii").split()[FLUSHES_FIELD]) - before


def story(test: Any) -> None:
    if test.args.busy:
        os.environ["MORTAR_BUSY_LANES"] = "1"
    bench, chosen = Bench(test), systems.chosen(test.args)
    print("\n| Computed, not measured | System | Ceiling of the client | Ceiling of a server | "
          "Client's CPU, us a request | All servers' CPU | Client's switches |")
    print("|---" * 7 + "|")
    for setup in SETUPS:
        for system in (name for name in chosen if name in setup.systems):
            with test.step(f"{setup.name}, {system}", 2 * systems.LIMIT_S):
                bench.measure(system, setup)
    with test.step("floors", systems.LIMIT_S):
        if test.args.only.takes("bare program") and bench.small_write_ns:
            print("\nCPU time of Mortar's mount and bricks for the 4 KiB writes, against a bare "
                  f"program: {bench.small_write_ns / bench.bare_write_ns():.1f} times")
        if test.args.only.takes("thin image") and "mortar" in chosen:
            print("Disk flushes for first writes to a thin image on Mortar, against a local file: "
                  f"{bench.thin_image_flushes():.1f} times")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    selection.add_argument(parser)
    parser.add_argument("--system", action="append", choices=systems.KINDS)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--busy", action="store_true", help="sets MORTAR_BUSY_LANES")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
