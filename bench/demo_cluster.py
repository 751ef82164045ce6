#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Three servers in network namespaces share a replicated volume. One is cut off while a client
writes, then reconnected and healed. A fourth server then joins. Nothing is installed, and the
servers are removed. With --console they keep running, with their web console open to this machine.
"""
import argparse
import os
import pathlib
import re
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import demo_console
import harness
import placing

BLOCK, BLOCKS = 64 << 10, 512
PHASE_S, PAUSE_MAX_S, LIMIT_S = 3, 5, 300


class Writer:
    """Overwrites random blocks of a disk image, and keeps a copy of what was acknowledged."""

    def __init__(self, test: harness.Test, path: str) -> None:
        self.test, self.expected = test, bytearray(BLOCK * BLOCKS)
        self.fd = os.open(path, os.O_CREAT | os.O_RDWR | os.O_DSYNC)
        os.ftruncate(self.fd, len(self.expected))

    def write(self, phase: str) -> None:
        latencies: list[float] = []
        while sum(latencies[1:]) < PHASE_S:
            offset, data = self.test.random.randrange(BLOCKS) * BLOCK, os.urandom(BLOCK)
            began = time.monotonic()
            written = os.pwrite(self.fd, data, offset)
            latencies.append(time.monotonic() - began)
            self.expected[offset:offset + written] = data[:written]
        print(f"\n{phase}: {len(latencies)} synced writes without an error; "
              f"the slowest took {max(latencies):.2f} s\n", flush=True)
        self.test.timed(max(latencies) <= PAUSE_MAX_S, f"{phase}: no pause over {PAUSE_MAX_S} s")


def gluster(server: cluster.Server, line: str) -> None:
    print(f"{server.name}# gluster {line}\n{server.gluster(*line.split()).strip()}", flush=True)


def is_healed(server: cluster.Server) -> bool:
    listing = server.gluster("volume", "heal", "vms", "info")
    return re.findall(r"Number of entries: (\S+)", listing) == ["0"] * 3


def add_disk(server: cluster.Server) -> None:
    """A file system in memory, which needs no loop device."""
    path = server.dir + "/disk1"
    os.mkdir(path)
    server.test.run(["mount", "-t", "tmpfs", "-o", "size=900m", "disk", path])
    gluster(server, f"pool add-disk {server.name}:{path}")


def check_replicas(server: cluster.Server, writer: Writer) -> None:
    holders = placing.holders(placing.bricks(server, "vms"), "disk.img", writer.expected)
    server.test.require(len(holders) == 3, "three servers have the image")
    for name in sorted(holders):
        print(f"{name} has every acknowledged byte")


def grow(pool: cluster.Cluster, writer: Writer, image: pathlib.Path) -> None:
    before = shutil.disk_usage(image).total
    fourth = pool.add_server()
    print()
    gluster(pool[3], "peer accept s1")
    gluster(pool[0], "peer probe s4")
    add_disk(fourth)
    gluster(pool[0], "pool balance")
    writer.write("s4 joining")
    os.close(writer.fd)
    placing.await_plan(pool[0])
    gluster(pool[0], "pool disks")
    print(f"\ndf showed {before >> 20} MiB, and now {shutil.disk_usage(image).total >> 20} MiB")
    check_replicas(pool[0], writer)


def demonstrate(test: harness.Test, pool: cluster.Cluster) -> None:
    print("The servers' disks are in memory, so the times say nothing about real disks.\n")
    for server in pool.servers[1:]:
        gluster(server, "peer accept s1")
        gluster(pool[0], f"peer probe {server.name}")
    for server in pool.servers:
        add_disk(server)
    gluster(pool[1], "volume create vms replica 3 auto")
    gluster(pool[2], "volume start vms")
    gluster(pool[0], "volume allow vms client")
    image = pathlib.Path(pool.mount("vms").dir, "disk.img")
    writer = Writer(test, str(image))
    writer.write("All servers up")
    pool.cut(pool[2])
    writer.write("s3 cut off")
    gluster(pool[0], "volume heal vms info")
    pool.reconnect()
    writer.write("s3 reconnected")
    test.require(harness.wait_for(lambda: is_healed(pool[0]), LIMIT_S)[0], "the volume heals")
    gluster(pool[0], "volume heal vms info")
    check_replicas(pool[0], writer)
    grow(pool, writer, image)


def story(test: harness.Test) -> None:
    pool = cluster.Cluster(test, probe=False, closed=True)
    if test.args.console is not None:
        demo_console.start(pool[0])
    with test.step("demo", 2 * LIMIT_S):
        demonstrate(test, pool)
    if test.args.console is not None:
        demo_console.keep_running(test, pool)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--console", type=int, metavar="PORT",
                        help="keep running, with the web console on this port of 127.0.0.1")
    port = parser.parse_known_args()[0].console
    if port is not None:
        parser.set_defaults(limit=365 * 86400)
        demo_console.listen(port)


harness.main(story, __doc__, add_arguments, leases=True)
