#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The cluster table of gluster-bench over a slow network, and the round trips that it implies.

The client's link runs through wirefilter, first without and then with a delay. The added time of a
task, divided by the added round-trip time, is the number of round trips that it waits for."""
import argparse
import contextlib
import socket
import statistics
import subprocess
import tempfile
import time
from typing import Any, Iterator

import systems
from gluster_bench import two_mounts
from gluster_bench.target import Target

import harness  # isort: skip (systems extends the path)

CLOSED_PORT = 9


def plug_servers(pool: Any, bridge: str) -> None:
    for server in pool.servers:
        pool.test.run(["ip", "link", "set", "to-" + server.name, "master", bridge])


def add_taps(test: Any) -> None:
    """The tap `near` is on the client's bridge, and `far` on a new one for the servers."""
    test.run(["sh", "-ec", """
        ip link add servers up type bridge
        ip tuntap add near mode tap; ip link set near master eth0 up
        ip tuntap add far mode tap; ip link set far master servers up"""])


def round_trip_ms(pool: Any) -> float:
    """The median time that the first server takes to refuse a connection."""
    times = []
    for _ in range(200):
        began = time.perf_counter()
        with contextlib.suppress(ConnectionRefusedError):
            socket.create_connection((pool[0].address, CLOSED_PORT), 10).close()
        times.append((time.perf_counter() - began) * 1000)
    return statistics.median(times)


@contextlib.contextmanager
def delayed(pool: Any, delay_ms: int) -> Iterator[None]:
    """In one direction, because wirefilter counts in whole milliseconds."""
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as stack:
        def start(*argv: str) -> None:
            process = stack.enter_context(subprocess.Popen(
                argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            time.sleep(0.5)

        start("vde_switch", "--hub", "--tap", "near", "--sock", home + "/hub")
        start("wirefilter", "-v", f"{home}/hub:tap://far", "-d", f"LR{delay_ms}")
        plug_servers(pool, "servers")
        stack.callback(plug_servers, pool, "eth0")
        yield


def measure(pool: Any, target: Target, delay_ms: int) -> tuple[float, dict[str, float]]:
    """The round-trip time, and the milliseconds of each operation."""
    with delayed(pool, delay_ms):
        return round_trip_ms(pool), {
            name: 1000 / rate
            for name, rate, unit in two_mounts.measure(target, pool.test.args.files, 2)
            if unit == "ops/s"}


def story(test: Any) -> None:
    volume_types = test.args.volume or ["replica 3"]
    pool = systems.new_pool(test, volume_types)
    add_taps(test)
    for volume_type in volume_types:
        for system in systems.chosen(test.args):
            with (test.step(f"{system}, {volume_type}", systems.LIMIT_S),
                  systems.mounted(pool, system, volume_type, [pool.client] * 2) as directories):
                target = Target(system, directories[0], "", other=directories[1])
                fast_ms, fast = measure(pool, target, 0)
                slow_ms, slow = measure(pool, target, test.args.round_trip_ms)
                test.require(slow_ms > fast_ms + 0.5, "wirefilter delays the link")
                print(f"\n{system}, {volume_type}\n{'round trip, ms':24}{fast_ms:8.2f}"
                      f"{slow_ms:8.2f}  round trips")
                for name, took_ms in slow.items():
                    trips = (took_ms - fast[name]) / (slow_ms - fast_ms)
                    print(f"{name:24}{fast[name]:8.2f}{took_ms:8.2f}{trips:13.1f}", flush=True)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    systems.add_arguments(parser)
    parser.add_argument("--files", type=int, default=300, help="number of files in the tree")
    parser.add_argument("--round-trip-ms", type=int, default=1, help="the delay to add")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
