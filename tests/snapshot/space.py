#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What snapshots take, reservations, and snapshots on a full disk."""
import errno
import importlib.util
import json
import os
import pathlib
import re
import time
import xml.dom.minidom

import support
from support import MIB

import cluster
import harness
import schema

DISK_MIB = 400
CHUNK = os.urandom(MIB)


class Office:
    """Volumes `home` and `vms` on the same disks."""

    def __init__(self, test, site, kind, volume_type="distribute 1"):
        self.test, self.site, self.here, self.kind = test, site, site.here, kind
        self.disks = site.disks[:cluster.layout(volume_type)[1]] if kind == "xfs" else [site.btrfs]
        for disk in self.disks:
            self.require_own(disk)
        for name in "home", "vms":
            site.volume(name, volume_type, {"features.trash": "off"}, self.disks,
                        subvolumes=kind == "subvolumes")
        self.mounts = [site.mount("home"), site.mount("vms")]
        self.home, self.vms = (mount.dir for mount in self.mounts)

    def require_own(self, disk):
        device = self.test.run(["findmnt", "-n", "-v", "-o", "SOURCE", "-M", disk.dir]).text.strip()
        image = pathlib.Path("/sys/block", os.path.basename(device), "loop/backing_file")
        scratch = os.path.realpath(os.environ.get("MORTAR_TEST_DIR", "/var/tmp"))
        self.test.require(image.read_text().startswith(scratch + "/"), "the disk is the test's own")

    def close(self):
        for mount in self.mounts:
            mount.umount()
        for row in self.site.json("schedule")["schedules"]:
            self.site.snapshot("schedule", row["volume"], row["name"], "off")
        for row in self.site.json("list")["details"]:
            if row["held"]:
                self.site.snapshot("release", row["name"])
        self.site.snapshot("delete", "all")
        for name in "home", "vms":
            self.here.gluster("volume", "stop", name)
            self.here.gluster("volume", "delete", name)
        for disk in self.disks:
            self.test.run(["find", disk.dir, "-mindepth", "1", "-delete"])
        self.test.await_true(lambda: self.used() < 45 * MIB, "the disk is empty")

    def used(self):
        if self.kind != "xfs":      # that also frees deleted subvolumes
            self.test.run(["btrfs", "filesystem", "sync", self.disks[0].dir])
        return support.used_bytes(self.disks[0].dir)

    def gluster_json(self, *words):
        return json.loads(self.here.try_gluster("--json", *words).text)

    def ask(self, command, **fields):
        return control_of(self.here).ask(command, **fields)

    def schedule(self):
        """The test takes the snapshots in its place."""
        self.site.snapshot("schedule", "home", "yearly", "every", "366d", "keep", "50")

    def take_scheduled(self, name):
        reply = self.ask("snapshot", verb="create", name=name, volume="home", schedule="yearly",
                         **{"no-timestamp": True})
        self.test.require(reply["ret"] == 0, f"snapshot {name} is taken: {reply}")

    def shard_vms(self):
        self.here.gluster("volume", "set", "vms", "features.shard", "on")
        self.mounts[1].remount()

    def free_mib(self, index=0):
        disk = os.statvfs(self.disks[index].dir)
        return disk.f_bavail * disk.f_frsize // MIB

    def names(self):
        return self.site.json("list")["snapshots"]

    def near(self, got, expected, what, slack=4 * MIB):
        self.test.check(abs(got - expected) <= slack,
                        f"{what}: {got / MIB:.1f} MiB, expected {expected / MIB:.1f}")

    def advice(self, *codes):
        def found():
            report = self.gluster_json("health")
            self.test.require(schema.schema_errors("health", report) == [], "health's JSON")
            return [one["advice"] for one in report["findings"]
                    if one["code"] in codes and "files take" in one["advice"]]

        self.test.await_true(found, f"{codes} divides the space", limit_s=60, pause_s=0.5)
        return found()[0]


def control_of(server):
    """The commands.py beside this file hides that of the library."""
    path = support.SOURCE + "/tests/lib/commands.py"
    spec = importlib.util.spec_from_file_location("control", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module.Control(server.run_dir + "/glusterd.socket")


def write(path, mib, chunk=CHUNK):
    """In place. Returns the MiB that fitted."""
    if harness.errno_of(lambda: os.close(os.open(path, os.O_CREAT | os.O_WRONLY))) == errno.ENOSPC:
        return 0
    fd = os.open(path, os.O_WRONLY)
    done = 0
    try:
        while done < mib:
            os.write(fd, chunk)
            if done % 8 == 7 or done == mib - 1:
                os.fsync(fd)
            done += 1
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
    try:
        os.close(fd)
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
    return done


def figures_add_up(test, office):
    site = office.site
    write(office.home + "/kept", 20)
    write(office.home + "/shared", 16)
    site.take("small", "home")
    write(office.home + "/large", 60)
    site.take("large", "home")
    for name in "large", "shared":
        os.unlink(f"{office.home}/{name}")
    write(office.vms + "/image", 30)
    office.here.gluster("volume", "set", "home", "features.trash", "on")
    office.mounts[0].remount()
    write(office.home + "/deleted", 12)
    os.unlink(office.home + "/deleted")
    office.used()
    status = site.json("status")
    test.equal(schema.schema_errors("gluster", status), [], "the JSON of status")
    for row, mib in zip(status["details"], (0, 60)):
        office.near(row["freesBytes"], mib * MIB, f"{row['name']} would free")
    test.check(re.search(r"Deleting Frees : 6\d", site.snapshot("status", "large")), "as text")
    xml.dom.minidom.parseString(office.here.gluster("--xml", "snapshot", "status"))
    report = office.gluster_json("volume", "du", "home")
    test.equal(schema.schema_errors("gluster", report), [], "the JSON of du")
    space, df = report["space"], os.statvfs(office.home)
    for key, mib in ("files", 20), ("trash", 12), ("snapshots", 76), ("otherVolumes", 30):
        office.near(space[key], mib * MIB, key, 7 * MIB)
    parts = "files", "trash", "snapshots", "otherVolumes", "other", "reserved", "free"
    office.near(sum(space[key] for key in parts), df.f_blocks * df.f_frsize, "the sum", MIB)
    df = os.statvfs(office.vms)
    office.near(space["free"], df.f_bavail * df.f_frsize, "free space")
    test.check("snapshots" in office.here.gluster("volume", "du", "home"), "du's text")
    disk = office.gluster_json("pool", "disks")["fileSystems"][0]
    rows = disk["space"]["volumes"]
    test.equal(disk["space"]["other"] + sum(row[key] for row in rows for key in parts[:3]),
               disk["used"], "the parts of the disk")
    if len(office.disks) > 1:
        return
    office.near(disk["used"], office.used(), "its use")
    before = office.used()
    site.snapshot("delete", "large")
    test.await_true(lambda: abs(before - office.used() - status["details"][1]["freesBytes"])
                    < 4 * MIB, "the deletion frees what was shown")
    office.near(site.json("status", "small")["details"][0]["freesBytes"], 16 * MIB,
                "the other now frees what both had")


def a_reservation_is_kept(test, office):
    site = office.site
    for size, text in ("1TB", "lacks"), ("plenty", "storage.reservation"), ("-1", ""):
        site.refuses(f"volume set vms storage.reservation {size}", text)
    test.check("reservation" not in office.here.gluster("volume", "info", "vms"), "it is not set")
    office.here.gluster("volume", "set", "vms", "storage.reservation", "150MB")
    site.refuses("volume set home storage.reservation 300MB", "lacks")
    write(office.home + "/shared", 40)
    site.take("manual", "home")
    test.check(write(office.home + "/filler", DISK_MIB) < DISK_MIB - 150, "home is full early")
    test.check(write(office.home + "/shared", 40) < 16, "blocks of a snapshot are not overwritten")
    if office.kind == "xfs":
        test.equal(write(office.home + "/filler", 16), 16, "its own blocks are")
    test.check(os.statvfs(office.home).f_bavail * 4096 < 20 * MIB, "df shows it")
    test.check("reserved for other volumes" in office.advice("BRICK_FULL", "SPACE_LOW"), "advice")
    with open(office.home + "/shared", "r+b") as file:
        file.truncate(MIB)
    write(office.home + "/filler", DISK_MIB)
    site.snapshot("restore", "manual", "/shared", "no-undo")
    test.equal(os.path.getsize(office.home + "/shared"), 40 * MIB, "a restore needs no space")
    test.equal(write(office.vms + "/image", 140), 140, "the guest writes what is reserved")
    site.refuses("snapshot create late vms", "storage.reservation")
    test.equal(office.names(), ["manual"], "a manual snapshot stays")
    os.truncate(office.vms + "/image", 0)
    office.here.gluster("volume", "reset", "vms", "storage.reservation")
    office.used()
    test.equal(write(office.home + "/more", 100), 100, "without it, the space is for all")


def scheduled_ones_stay_on_a_full_disk(test, office):
    """A program overwrites what they have, and one falls in the middle of that."""
    def warning():
        return [one for one in office.gluster_json("health")["findings"]
                if one["code"] == "SNAPSHOTS_FILL_DISK"]

    office.here.gluster("volume", "set", "vms", "features.shard", "on")
    office.schedule()
    mib = office.free_mib() * 3 // 5
    write(office.home + "/file", mib)
    office.take_scheduled("good")
    test.equal(warning(), [], "no warning while there is room")
    write(office.home + "/file", mib * 2 // 5)
    office.take_scheduled("middle")
    test.await_true(
        lambda: "SNAPSHOTS_FILL_DISK" in office.here.try_gluster("health", "--json").text,
        "health warns before writes fail", pause_s=0.5)
    found, = warning()
    test.check("good, middle" in found["text"] and "would stop: vms" in found["advice"], found)
    test.check(write(office.home + "/file", mib, b"x" * MIB) < mib, "the program gets ENOSPC")
    test.check(office.free_mib() >= 3, "and leaves the reserve")
    test.equal(office.names(), ["good", "middle"], "the snapshots stay")
    office.site.snapshot("restore", "good", "/file", "no-undo")
    test.await_true(lambda: write(office.home + "/new", 8) == 8, "a restore frees its blocks",
                    pause_s=0.5)
    office.site.snapshot("release", "good")
    office.site.snapshot("activate", "good")
    for disk in office.disks:
        write(disk.dir + "/foreign", DISK_MIB)
    for name in "good", "middle":
        test.check("later" not in office.site.snapshot("delete", name), "no block is needed")
    test.await_true(lambda: write(office.home + "/new", 40) == 40, "their space is free",
                    pause_s=0.5)


def no_heal_takes_a_reservation(test, office):
    """Only one disk of `home` has one, so the others would outvote it."""
    def is_healed():
        return office.here.gluster("volume", "heal", "home", "info").count("entries: 0") == 3

    office.site.volume("db", "distribute 1", {"features.trash": "off"}, office.disks[:1])
    mount = office.site.mount("db")
    office.here.gluster("volume", "set", "db", "storage.reservation", "200MB")
    test.check(100 < write(office.home + "/bulk", DISK_MIB) < 260, "the set refuses as a whole")
    test.await_true(is_healed, "and keeps its redundancy", pause_s=0.5)
    brick = office.gluster_json("health", "home")["volumes"][0]["sets"][0]["bricks"][0]
    office.here.gluster("volume", "reset-brick", "home", brick["name"], "start")
    test.await_true(lambda: write(office.home + "/more", 100) == 100, "without it the set goes on",
                    pause_s=0.5)
    office.here.gluster("volume", "start", "home", "force")
    test.await_true(lambda: os.path.exists(brick["name"].split(":")[1] + "/more"), "a heal begins")
    office.here.gluster("volume", "heal", "home")
    test.equal(write(mount.dir + "/table", 190), 190, "the reserved space is there")
    mount.umount()
    for verb in "stop", "delete":
        office.here.gluster("volume", verb, "db")


def a_reservation_is_the_volumes_own(test, office):
    office.here.gluster("volume", "set", "vms", "storage.reservation", "200MB")
    office.site.take("origin", "vms")
    office.site.snapshot("activate", "origin")
    office.site.snapshot("clone", "copy", "origin")
    test.check("reservation" not in office.here.gluster("volume", "info", "copy"), "not a clone's")
    office.here.gluster("volume", "delete", "copy")
    rows = office.gluster_json("pool", "disks")["reservations"]
    test.equal([(row["volume"], row["size"]) for row in rows], [("vms", 200 * MIB)], "it is listed")
    write(office.disks[0].dir + "/foreign", 250)
    test.await_true(lambda: "RESERVATION_SHORT" in office.here.try_gluster("health", "--json").text,
                    "health reports a disk that others have filled", pause_s=0.5)
    os.unlink(office.disks[0].dir + "/foreign")


def a_roomy_disk_is_rarely_looked_at(test, office):
    def looks():
        office.here.gluster("volume", "statedump", "home")
        pid = office.gluster_json("health", "home")["volumes"][0]["sets"][0]["bricks"][0]["pid"]
        paths = list(pathlib.Path(f"/proc/{pid}/root/run/gluster").glob(f"*.{pid}.dump.*"))
        return int(re.search(r"room_looks=(\d+)", paths[-1].read_text(errors="replace"))[1])

    office.here.gluster("volume", "set", "vms", "storage.reservation", "10MB")
    began = time.monotonic()
    fd = os.open(office.home + "/file", os.O_CREAT | os.O_WRONLY | os.O_SYNC)
    for _ in range(300):
        os.write(fd, CHUNK[:4096])
    os.close(fd)
    periods = (time.monotonic() - began) * 10
    test.check(0 < looks() <= periods + 3, "the brick looks once in 100 ms, not at each write")


def a_list_of_sizes_reads_a_sample(test, office):
    """Many snapshots leave each a small sample, which probably lacks the one large file."""
    count, many = test.args.files, 40
    office.schedule()
    for number in range(count):
        os.close(os.open(f"{office.home}/{number}", os.O_CREAT))
    write(office.home + "/file", 60)
    office.take_scheduled("large")
    os.unlink(office.home + "/file")
    office.take_scheduled("newest")
    for number in range(many):
        office.site.take(f"filler{number}", "vms")
    counts = [office.ask("snapshot", verb="status", space=True)["files-read"] for _ in range(2)]
    test.check(counts[0] < 20000 and counts[1] - counts[0] < 10000,
               f"of {3 * count} files, a list reads a bounded number: {counts}")
    exact = office.site.json("status", "large")["details"][0]
    test.check(not exact["freesIsEstimate"] and exact["freesBytes"] >= 60 * MIB, f"exact: {exact}")
    test.check(office.site.json("status", "volume", "home")["details"][0]["freesIsEstimate"],
               "a list has estimates")


def a_vast_allocation_of_shards_takes_no_space(test, office):
    office.shard_vms()
    with open(office.vms + "/vast", "wb") as file:
        try:
            os.posix_fallocate(file.fileno(), 0, 10240 * MIB)
            test.fail("an allocation beyond the disk succeeds")
        except OSError as error:
            test.equal(error.errno, errno.ENOSPC, "the error")
        test.run(["fallocate", "--zero-range", "-l", "10G", file.name], ok=(1,))
        size = (office.free_mib() - 90) * MIB
        for _ in range(2):      # the second needs no space
            os.posix_fallocate(file.fileno(), 0, size)
        test.equal(os.fstat(file.fileno()).st_size, size, "one that fits succeeds")
    os.unlink(office.vms + "/vast")
    test.run(["fallocate", "-l", str(size), office.vms + "/next"])      # while its blocks go


def shards_can_be_overwritten_once(test, office):
    """XFS allocates beyond the end of the last block, which is no use of the reservation."""
    office.shard_vms()
    office.here.gluster("volume", "set", "vms", "storage.reservation", "106MB")
    write(office.vms + "/image", 100)
    office.site.take("manual", "vms")
    test.check(write(office.home + "/filler", DISK_MIB) < DISK_MIB - 200, "home is full early")
    test.equal(write(office.vms + "/image", 100), 100, "the guest overwrites its image")


def overwrite_randomly(test, path, mib):
    """Each block once, without a sync in between."""
    offsets = list(range(0, mib * MIB, 1 << 16))
    test.random.shuffle(offsets)
    with open(path, "r+b", 0) as file:
        for offset in offsets:
            os.pwrite(file.fileno(), CHUNK[:1 << 16], offset)
        os.fsync(file.fileno())


def undo_logs_leave_a_reservation_whole(test, office):
    """Each block of the image has a log of its own."""
    office.here.gluster("volume", "set", "vms", "features.shard-block-size", "16MB")
    office.shard_vms()
    office.here.gluster("volume", "set", "vms", "storage.reservation", "160MB")
    write(office.vms + "/image", 160)
    office.site.take("manual", "vms")
    test.check(write(office.home + "/filler", 2 * DISK_MIB) < 2 * DISK_MIB - 320, "home is full")
    for _ in "shared blocks", "its own":
        overwrite_randomly(test, office.vms + "/image", 160)
    test.equal(office.here.gluster("volume", "heal", "vms", "info").count("Number of entries: 0"),
               3, "no brick has missed a write")


def zfs_has_figures_of_its_own(test, office):
    """tests/storage/zfs_fuse.py tries the real script. This one reports 8, 1 and 20 MiB."""
    store = office.here.dir + "/devices"
    script = pathlib.Path(office.here.work, "snapshot-methods", "zfs")
    script.parent.mkdir(exist_ok=True)
    script.write_text(f"""#!/bin/sh -e
case $1 in
probe) printf 'mortar-%s\\n/b\\n' "$3" ;;
create) mkdir -p {store}/$3 && cp -a "$2" {store}/$3/b ;;
mount) mount --bind {store}/$2 "$3" ;;
unmount) umount "$3" ;;
delete) rm -rf "{store}/${{2:?}}" ;;
space) echo {8 * MIB} {MIB} {20 * MIB} ;;
esac
""")
    script.chmod(0o755)
    disk = support.OtherDisk(office.here, "ext4", 64)
    office.site.volume("sets", "distribute 1", disks=[disk])
    office.site.take("cloned", "sets")
    row = office.site.json("status", "cloned")["details"][0]
    test.equal((row["bricks"][0]["method"], row["freesBytes"]), ("zfs", 9 * MIB), "status")
    test.check("ZFS keeps another 20" in office.here.gluster("volume", "du", "sets"), "du")
    office.site.snapshot("delete", "cloned")
    script.unlink()


CASES = [(kind, "distribute 1", case) for kind in ("xfs", "btrfs", "subvolumes")
         for case in (figures_add_up, a_reservation_is_kept, scheduled_ones_stay_on_a_full_disk)]
CASES += [("xfs", "distribute 1", zfs_has_figures_of_its_own),
          ("xfs", "distribute 1", a_reservation_is_the_volumes_own),
          ("xfs", "distribute 1", a_roomy_disk_is_rarely_looked_at),
          ("xfs", "distribute 1", a_list_of_sizes_reads_a_sample),
          ("xfs", "distribute 1", a_vast_allocation_of_shards_takes_no_space),
          ("xfs", "distribute 1", shards_can_be_overwritten_once),
          ("xfs", "replica 3", figures_add_up),
          ("xfs", "replica 3", scheduled_ones_stay_on_a_full_disk),
          ("xfs", "replica 3", a_reservation_is_kept),
          ("xfs", "replica 3", no_heal_takes_a_reservation),
          ("xfs", "disperse 3 redundancy 1", undo_logs_leave_a_reservation_whole)]


def main(test):
    titled = {f"{kind}, {volume_type}: {case.__name__.replace('_', ' ')}": (kind, volume_type, case)
              for kind, volume_type, case in CASES}
    titles = [title for title in titled if re.search(test.args.cases, title)]
    servers = max(cluster.layout(titled[title][1])[1] for title in titles)
    site = support.Site(test, servers, DISK_MIB + 64)
    if not all(title.startswith("xfs") for title in titles):
        site.btrfs = support.OtherDisk(site.here, "btrfs", DISK_MIB)
    for title in titles:
        kind, volume_type, case = titled[title]
        if test.failed:
            return
        with test.step(title, limit=300):
            office = Office(test, site, kind, volume_type)
            case(test, office)
            office.close()


def add_arguments(parser):
    parser.add_argument("--cases", default="", help="a pattern for their titles")
    parser.add_argument("--files", type=int, default=4000, help="in the case of the sample")


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
