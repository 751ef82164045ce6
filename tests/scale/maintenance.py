#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What maintenance costs on a large volume and on one of a tenth of its size, under a writer."""
import collections
import contextlib
import itertools
import json
import os
import re
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import contents
import harness
import meters
import selection

LAYOUTS = {"replica": "replica 3", "dispersed": "disperse 6 redundancy 2"}
PAUSE_MAX_S, MEMORY_MAX_MIB = 5, 256
MISSED_FILES = 5
SHORT_INDEX = 20
MOVED_FILES = 10_000    # about so many at most: the added set has smaller disks
# Unpaced: that is the hardest case for the writer, and the default would stretch the run.
OPTIONS = {"cluster.background-rate-min": "1GB"}


class Volume:
    def __init__(self, pool, layout, files):
        self.pool, self.test, self.layout, self.files = pool, pool.test, layout, files
        self.name, self.disks, self.requests = f"{layout}{files}", [], collections.Counter()
        self.contents = contents.Contents(files)
        self.width = cluster.layout(LAYOUTS[layout])[1]
        gib = max(1, self.test.args.files // MOVED_FILES)
        pool.create(self.name, LAYOUTS[layout], OPTIONS, self.new_set(gib))
        self.mount = pool.mount(self.name)
        self.command("profile", "start")

    def new_set(self, gib):
        disks = [meters.Disk(self.pool[index % 3], 1024 * gib) for index in range(self.width)]
        self.disks += disks
        return [disk.brick for disk in disks]

    def gluster(self, *words):
        return self.pool[0].run([cluster.program("ours", "gluster"), "--mode=script", *words],
                                limit=self.test.args.limit).text

    def command(self, verb, *words):
        return self.gluster("volume", verb, self.name, *words)

    def await_true(self, is_true, what):
        self.test.await_true(is_true, what, self.test.args.limit, 1 + self.files / 50_000)

    def count_requests(self):
        """Also due before a brick stops, which forgets its count."""
        profile = self.command("profile", "info", "incremental")
        for count, operation in re.findall(r"s +(\d+) +([A-Z_]+)$", profile, re.M):
            self.requests[operation] += int(count)
        return self.requests.copy()

    def stop_brick(self, disk):
        self.count_requests()
        self.command("reset-brick", disk.brick.name, "start")

    def has_no_pending_heal(self):
        """The summary would inspect up to 1,000 entries of each brick, and distort the counts."""
        for disk in self.disks:
            with (contextlib.suppress(FileNotFoundError),
                  os.scandir(disk.brick.dir + "/.glusterfs/indices/xattrop") as index):
                entries = (entry for entry in index if not entry.name.startswith("xattrop"))
                if any(itertools.islice(entries, SHORT_INDEX, None)):
                    return False
        summary = self.command("heal", "info", "summary")
        return summary.count("in heal pending: 0\n") == len(self.disks)

    def await_healed(self):
        def is_healed():
            return (self.has_no_pending_heal() and
                    harness.bricks_connected(self.mount.dir) == len(self.disks) and
                    "HEAL_" not in self.pool[0].try_gluster("health", self.name, "--json").text)

        self.await_true(is_healed, "all is healed")

    def await_counted(self):
        def is_counted():
            limit, = json.loads(self.command("quota", "list", "--json"))["limits"]
            return not limit["provisional"]

        self.await_true(is_counted, "the usage is exact")

    def discard(self):
        """Deleting the snapshot would remove each of its files."""
        self.mount.umount()
        self.command("stop")
        for disk in self.disks:
            disk.remove()


def create_the_files(volume):
    volume.contents.create(volume.mount.dir)
    volume.mount.umount()
    volume.await_true(volume.has_no_pending_heal, "the models have no marks")
    volume.count_requests()
    volume.command("stop")
    volume.contents.plant([disk.brick.dir for disk in volume.disks])
    volume.command("start")
    volume.mount = volume.pool.mount(volume.name)


def read_the_files(volume):
    volume.mount.remount()
    volume.test.equal(volume.contents.wrong(volume.mount.dir), [], "wrong files and blocks")
    positions = range(volume.width)
    bricks = [[disk.brick.dir for disk in volume.disks[at::volume.width]] for at in positions]
    lacking = contents.in_processes(volume.contents.lacking_on, bricks, positions)
    for at, paths in enumerate(lacking):
        volume.test.equal(paths[:10], [], f"not on {bricks[at]}")


def set_a_quota(volume):
    volume.command("quota", "enable")
    volume.command("quota", "limit-usage", "/data", "10TB")
    volume.await_counted()


def restart_each_brick(volume):
    for disk in volume.disks:
        volume.stop_brick(disk)
        disk.remount()
        volume.command("start", "force")
        volume.await_healed()
    volume.await_counted()


def heal_after_an_outage(volume):
    brick = volume.disks[1].brick
    volume.count_requests()
    os.rename(brick.dir, brick.dir + ".away")   # so that glusterd cannot start it again
    brick.kill()
    missed = len(volume.contents.paths) + MISSED_FILES
    volume.test.await_true(lambda: len(volume.contents.paths) >= missed, "the writer goes on")
    os.rename(brick.dir + ".away", brick.dir)
    volume.command("start", "force")
    volume.await_healed()
    volume.await_counted()


def replace_a_disk(volume):
    disk = volume.disks[2]
    volume.stop_brick(disk)
    disk.remount(is_new=True)
    os.mkdir(disk.brick.dir)
    volume.command("reset-brick", disk.brick.name, disk.brick.name, "commit", "force")
    volume.await_healed()
    volume.test.check(all(os.path.exists(disk.brick.dir + path)
                          for path in volume.contents.paths[:volume.files]), "it has all files")


def take_a_snapshot(volume):
    volume.gluster("snapshot", "create", volume.name, volume.name)


def add_a_set_and_rebalance(volume):
    volume.command("add-brick", *(brick.name for brick in volume.new_set(1)), "force")
    volume.command("rebalance", "start")
    volume.await_true(lambda: "in progress" not in volume.command("rebalance", "status"), "it ends")
    status = volume.command("rebalance", "status")
    volume.test.check("completed" in status and " failed " not in status, status)


MAINTENANCE = (set_a_quota, restart_each_brick, heal_after_an_outage, replace_a_disk,
               take_a_snapshot, add_a_set_and_rebalance)


def measure(volume, step):
    """Prints a row of the table."""
    test, name, began = volume.test, step.__name__.replace("_", " "), time.monotonic()
    requests, reads = volume.count_requests(), sum(disk.reads() for disk in volume.disks)
    cpu_s = meters.cpu_seconds()
    writer = contents.Writer(volume.contents, volume.mount.dir, f"{test.seed} {name}")
    with (meters.PeakMemory(volume.pool) as memory,
          writer if step in MAINTENANCE else contextlib.nullcontext()):
        step(volume)
    test.check(memory.mib <= MEMORY_MAX_MIB, f"{name}: a process has taken {memory.mib} MiB")
    test.timed(writer.longest_s <= PAUSE_MAX_S, f"{name}: a pause of {writer.longest_s:.1f} s")
    requests = volume.count_requests() - requests
    print(f"| {volume.layout} | {volume.files:,} | {name} | {time.monotonic() - began:,.0f} "
          f"| {meters.cpu_seconds() - cpu_s:,.1f} | {requests.total():,} "
          f"| {sum(disk.reads() for disk in volume.disks) - reads:,} "
          f"| {sum(disk.used_mib() for disk in volume.disks):,.0f} "
          f"| {memory.mib} | {writer.longest_s:.1f} |", flush=True)
    if test.args.operations:
        print("   ", ", ".join(f"{op} {count}" for op, count in requests.most_common()), flush=True)


def main(test):
    test.require(test.args.files >= 200, "--files is at least 200")
    pool = cluster.Cluster(test, 3)
    steps = [step for step in MAINTENANCE if step.__name__ not in test.args.skip]
    print("| Layout | Files | Step | Seconds | CPU, s | Requests | Disk reads | Disks, MiB "
          "| Peak MiB | Pause, s |")
    for layout, files in itertools.product(LAYOUTS, (test.args.files // 10, test.args.files)):
        if test.args.only.takes(name := f"{layout}, {files} files"):
            with test.step(name, limit=test.args.limit):
                volume = Volume(pool, layout, files)
                for step in (create_the_files, *steps, read_the_files):
                    measure(volume, step)
                volume.discard()


def add_arguments(parser):
    parser.add_argument("--files", type=int, default=1_000_000, help="of the larger volume")
    parser.add_argument("--operations", action="store_true", help="list each step's requests")
    parser.add_argument("--skip", nargs="+", default=[], help="steps to leave out",
                        choices=[step.__name__ for step in MAINTENANCE if step is not set_a_quota])
    selection.add_argument(parser)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
