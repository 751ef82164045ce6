#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client on a server reads its own brick on a leased descriptor, unless that copy is stale."""
import mmap
import os
import re
import sys
import types

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
                for name in ("lib", "leases")]
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
import support  # noqa: E402

BLOCK, READS, LIMIT_S = 4096, 1000, 240


def counter(mount, name):
    """Its value for each brick."""
    paths = (f"{mount.dir}/.meta/graphs/active/v-client-{index}/private" for index in range(3))
    return [int(re.search(name + r" ?= ?(\d+)", healing.read(path).decode())[1]) for path in paths]


def read_directly(fd):
    with mmap.mmap(-1, BLOCK) as buffer:
        return {buffer[:os.preadv(fd, [buffer], 0)] for _ in range(READS)}


def read_in_process(holder):
    return {holder.call("read", BLOCK).encode() for _ in range(READS)}


def run(test):
    old, new = b"o" * BLOCK, b"n" * BLOCK
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        volume = healing.Replicas(pool, "v", "replica 3", {"cluster.self-heal-daemon": "off"})
        local = pool.mount("v", on=pool[1])
        volume.mounts.append(local)
        volume.await_clients()
        healing.write(local.dir + "/file", old * 64)     # too large for the cache
        holder = support.Holder(types.SimpleNamespace(server=pool[1], name="v"), 0, "")
        holder.call("open", "file", os.O_RDONLY)
    with open(local.dir + "/file", "rb", opener=lambda p, f: os.open(p, f | os.O_DIRECT)) as file:
        with test.step("reads send no requests", LIMIT_S):
            read_directly(file.fileno())
            before = sum(counter(local, "msgs_sent"))
            test.equal(read_directly(file.fileno()), {old}, "the data")
            sent = sum(counter(local, "msgs_sent")) - before
            test.check(sent < READS // 4, f"{sent} requests for {READS} reads")
            test.equal(read_in_process(holder), {old}, "the data through libgfapi")
            inode = os.stat(volume.bricks[1].dir + "/file").st_ino
            test.check(holder.call("descriptors", inode), "libgfapi has the brick's descriptor")
            volume.check_healed()
        with test.step("a stale local copy is not read", LIMIT_S):
            with volume.outage(1):
                healing.write(volume.dir + "/file", new, 0)
            test.check(healing.read(volume.bricks[1].dir + "/file") == old * 64, "the local copy")
            test.equal(read_directly(file.fileno()), {new}, "the data")
            test.equal(read_in_process(holder), {new}, "the data through libgfapi")
    holder.process.communicate()


if __name__ == "__main__":
    harness.main(run, __doc__, leases=True)
