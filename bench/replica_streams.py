#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A large file is written to replica 3 and synced, then read through another mount. The bare
program moves the same bytes over the same links to the same disks, without FUSE or a protocol."""
import argparse
import os
import socket
import statistics
import subprocess
import sys
import time
from typing import Any, Callable

import systems

import harness  # isort: skip (systems extends the path)

MIB, PORT = 1 << 20, 7000


def serve(address: str, path: str, mib: int) -> None:
    """Writes, reads or deletes the file, as each command byte says."""
    block = bytearray(MIB)
    with socket.create_server((address, PORT)) as listener:
        print("ready", flush=True)
        peer = listener.accept()[0]
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while command := peer.recv(1):
        if command == b"w":
            with open(path, "wb", buffering=0) as file:
                for _ in range(mib):
                    peer.recv_into(block, MIB, socket.MSG_WAITALL)
                    file.write(block)
                os.fsync(file.fileno())
        elif command == b"r":
            with open(path, "rb", buffering=0) as file:
                while file.readinto(block):
                    peer.sendall(block)
        else:
            os.unlink(path)
        peer.sendall(b".")


def connect(server: Any, mib: int) -> socket.socket:
    process = subprocess.Popen([*server.prefix, sys.executable, os.path.abspath(__file__), "serve",
                                server.address, server.dir + "/bare", str(mib)],
                               stdout=subprocess.PIPE)
    server.test.require(process.stdout and process.stdout.readline(), "the bare server listens")
    return socket.create_connection((server.address, PORT))


def bare(peers: list[socket.socket], command: bytes, mib: int) -> None:
    block = bytearray(MIB)
    for peer in peers:
        peer.sendall(command)
    for peer in peers * mib:
        if command == b"w":
            peer.sendall(block)
        else:
            peer.recv_into(block, MIB, socket.MSG_WAITALL)
    for peer in peers:
        if peer.recv(1) != b".":
            raise harness.Failed("a bare server has ended")


def story(test: Any) -> None:
    mib, pool = test.args.mib, systems.new_pool(test, ["replica 3"])
    rates: dict[str, list[tuple[float, float]]] = {"write": [], "read": []}

    def rate(work: Callable[..., Any], *args: Any) -> float:
        began = time.perf_counter()
        work(*args)
        return float(mib / (time.perf_counter() - began))

    with (test.step("measure", systems.LIMIT_S),
          systems.mounted(pool, "mortar", "replica 3", [pool.client] * 2) as (one, other)):
        peers, dd = [connect(server, mib) for server in pool.servers], ["dd", "bs=1M"]
        for _ in range(test.args.rounds):
            limits = rate(bare, peers, b"w", mib), rate(bare, peers[:1], b"r", mib)
            bare(peers, b"d", 0)
            ours = (rate(test.run, [*dd, "if=/dev/zero", f"of={one}/f", f"count={mib}",
                                    "conv=fsync"]),
                    rate(test.run, [*dd, f"if={other}/f", "of=/dev/null"]))
            os.unlink(one + "/f")
            time.sleep(1)       # the bricks free the space in the background
            for pairs, pair in zip(rates.values(), zip(ours, limits)):
                pairs.append(pair)
    print(f"{'MiB/s':8}{'Mortar':>8}{'bare':>8}{'ratio':>8}")
    for name, pairs in rates.items():
        medians = "".join(f"{statistics.median(column):8.0f}" for column in zip(*pairs))
        print(f"{name:8}{medians}{statistics.median(a / b for a, b in pairs):8.2f}")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--mib", type=int, default=512)
    parser.add_argument("--rounds", type=int, default=3, help="the median is reported")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")


if sys.argv[1:2] == ["serve"]:
    serve(sys.argv[2], sys.argv[3], int(sys.argv[4]))
else:
    harness.main(story, __doc__, add_arguments)
