#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A thin image of 100 GiB on disks with latency, as a share of one local file's speed.

Each of three servers has its own disk. Mortar and GlusterFS serve replica 3 with the options of
Mortar's `group virt`, through a mount on a server. Ceph RBD keeps three copies, and is reached
through fio's engine, so it lacks the rows in which a file system runs in the image. It needs the
packages ceph-mon and ceph-osd. The systems take turns in each round, with a new image."""
import argparse
import contextlib
import dataclasses
import os
import re
import shutil
import subprocess
import time
import uuid
from pathlib import Path
from typing import Any, Iterator

import images
import slow_disks
import systems
from gluster_bench.target import FioOptions
from slow_disks import Seconds, seconds_of

import cluster  # isort: skip (images extends the path)
import disk_latency  # isort: skip
import harness  # isort: skip

LIMIT_S, IMAGE_MIB = 3600, 100 << 10
NAMES = {"mortar": "Mortar", "glusterfs": "GlusterFS", "ceph": "Ceph RBD"}
SCATTERED: FioOptions = {"rw": "randwrite", "bs": "64k", "iodepth": 16, "number_ios": 512,
                         "fdatasync": 64, "randseed": 1}
OVERWRITING = "overwriting them 2 s later"
LOADS: dict[str, FioOptions] = {
    "a restore: 64 KiB at depth 16": {"rw": "write", "bs": "64k", "iodepth": 16,
                                      "offset": 1 << 30, "size": 128 << 20},
    "4 KiB into holes at depth 16": {"rw": "randwrite", "bs": "4k", "iodepth": 16,
                                     "offset": 2 << 30, "size": 256 << 20, "number_ios": 2048},
    "scattered first writes at depth 16": SCATTERED,
    OVERWRITING: SCATTERED,
    "commits: 4 KiB and a flush": {"rw": "write", "bs": "4k", "offset": 1 << 30, "size": 512 << 10,
                                   "fdatasync": 1},
}
# In a loop device with direct I/O, as a guest's kernel would send it.
GUEST_WORK = {
    "`mkfs.ext4` in the image": "mkfs.ext4 -qF -E nodiscard $DEVICE",
    "`tar x` there": "mount -o noinit_itable $DEVICE $ROOT; tar -xf $TREE -C $ROOT; sync -f $ROOT",
    "small files with syncs there":
        "for n in $(seq 50); do echo x | dd of=$ROOT/$n conv=fsync status=none; done",
}


class Site:
    """Each system gets its own servers and disks, so that all can run."""

    def __init__(self, test: Any, stack: contextlib.ExitStack) -> None:
        self.test, self.stack, self.pool = test, stack, cluster.Cluster(test, servers=0)
        self.disks = disk_latency.Disks(test, self.pool.dir, test.args.mb_per_s, test.args.seek_ms)
        self.tree, self.root = test.fresh_dir("tree") + "/tar", test.fresh_dir("guest")
        test.run(["tar", "-cf", self.tree, "-C", "/usr/include", "linux", "c++"])

    def image(self, name: str, directory: str, host: Any) -> images.Image:
        return images.Image(name, directory, harness.build_dir() + "/bench",
                            prefix=tuple(host.prefix), mib=IMAGE_MIB)

    def new_servers(self, count: int) -> None:
        first = len(self.pool.hosts)
        self.pool.servers = [cluster.Server(self.pool, first + n, "ours") for n in range(count)]
        for server in self.pool.servers:
            self.stack.callback(server.kill)

    def local(self) -> images.Image:
        folder = self.stack.enter_context(self.disks.file_system())
        return self.image("Local", folder, self.pool.client)

    def volume(self, system: str) -> images.Image:
        folders = [self.stack.enter_context(self.disks.file_system()) for _ in range(3)]
        self.new_servers(3)
        self.pool.restart_as(systems.KINDS[system])
        options = slow_disks.virt_options() | dict(one.split("=", 1) for one in self.test.args.set)
        if system == "mortar":      # as its glusterd chooses for the group
            options.setdefault("features.shard-block-size", "64GB")
        self.pool.create("v", "replica 3", options, [
            cluster.Brick(self.pool[n], folder + "/b") for n, folder in enumerate(folders)])
        mount = self.pool.mount("v", self.pool.kind, on=self.pool[0])
        self.stack.callback(mount.umount)
        return self.image(NAMES[system], mount.dir, self.pool[0])

    def ceph(self) -> images.Image:
        devices = [self.stack.enter_context(self.disks.device()) for _ in range(3)]
        self.new_servers(1)
        server, home = self.pool[0], self.test.fresh_dir("ceph")
        values = {"fsid": uuid.uuid4(), "address": server.address, "home": home, "mib": 4,
                  "bytes": 0}
        env = {"CEPH_CONF": home + "/ceph.conf"}
        Path(env["CEPH_CONF"]).write_text(images.CEPH_CONFIG.format(**values) + "".join(
            f"[osd.{n}]\nbluestore_block_path = {path}\n" for n, path in enumerate(devices)))
        script = images.CEPH_START.format(**values)
        with open(home + "/out", "wb") as out:
            done = subprocess.run([*server.prefix, "sh", "-efc", script], env=os.environ | env,
                                  stdout=out, stderr=out, check=False)
        self.test.require(done.returncode == 0, Path(home, "out").read_text()[-500:])
        return dataclasses.replace(images.RbdImage(**vars(self.image(NAMES["ceph"], home, server))),
                                   env=env)

    @contextlib.contextmanager
    def guest(self, image: images.Image) -> Iterator[dict[str, str]]:
        image.run(["truncate", "-s", "8G", "guest"])
        device = self.test.run(["losetup", "--direct-io=on", "--find", "--show",
                                image.directory + "/guest"]).text.strip()
        try:
            yield {"DEVICE": device, "ROOT": self.root, "TREE": self.tree}
        finally:
            self.test.run(["umount", self.root], ok=None)
            self.test.run(["losetup", "--detach", device])
            image.run(["rm", "guest"])

    def run_round(self, image: images.Image, ms: float) -> Iterator[tuple[str, float]]:
        is_rbd = isinstance(image, images.RbdImage)
        image.run(["sh", "-ec", f"rbd rm --no-progress image; rbd create --size {IMAGE_MIB}M image"
                   if is_rbd else f"rm -f image; truncate -s {IMAGE_MIB}M image; sync image"])
        # A guest keeps its image open, and the bricks forget the busy regions of a closed one.
        held = os.devnull if is_rbd else image.directory + "/image"
        with open(held, "r+b"), self.disks.latency(ms):
            for row, job in LOADS.items():
                if re.search(self.test.args.only, row):
                    time.sleep(2 * (row == OVERWRITING))
                    flush = "fsync" if is_rbd else "fdatasync"      # its engine has only that
                    report, = image.fio({key.replace("fdatasync", flush): value
                                         for key, value in job.items()} | {"end_fsync": 1})
                    yield row, report["job_runtime"] / 1000
        if is_rbd or not any(re.search(self.test.args.only, row) for row in GUEST_WORK):
            return
        with self.guest(image) as env, self.disks.latency(ms):
            for row, script in GUEST_WORK.items():
                yield row, seconds_of(
                    lambda: self.test.run(["sh", "-ec", script], env=env, limit=LIMIT_S))


def story(test: Any) -> None:
    chosen = test.args.system or [name for name in NAMES
                                  if name != "ceph" or shutil.which("ceph-osd")]
    with test.step("measure", LIMIT_S), contextlib.ExitStack() as stack:
        site = Site(test, stack)
        targets = [site.local(), *(site.ceph() if name == "ceph" else site.volume(name)
                                   for name in chosen)]
        for ms in test.args.ms or slow_disks.LATENCIES_MS:
            results: dict[str, Seconds] = {target.name: {} for target in targets}
            for target in targets * test.args.rounds:
                for row, seconds in site.run_round(target, ms):
                    results[target.name].setdefault(row, []).append(seconds)
            slow_disks.print_table(f"Disks of {ms:g} ms", results.pop("Local"), results)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    slow_disks.add_arguments(parser)
    parser.add_argument("--system", action="append", choices=NAMES, help="default: all")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
