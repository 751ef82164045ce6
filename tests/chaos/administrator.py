#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A random administrator grows, drains, fills, fails, reinstalls, restores, deletes, sidelines and
sets a wrong clock, while an application works through two clients."""
import errno
import itertools
import os
import pathlib
import re
import shutil
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import clocks
import harness
import placing
import site_checks
import site_writer
from placing import MIB
from schema import schema_errors

# With the bytes on disks for one byte of a file.
LAYOUTS = {"replica 3": 3, "replica 3 arbiter 1": 2, "disperse 3 redundancy 1": 1.5}
VOLUMES_MAX, SNAPSHOTS_MAX, DISKS_MAX = 2, 2, 6
DISK_MIB, QUOTA_MIB = 72, 2
SHARED_MIN = 4 * MIB    # smaller copies pass through the client, and share no blocks
SHARD_BYTES = 4 * MIB
STEP_LIMIT_S = 900
LACKS_HARDWARE = re.compile(r"space|needs 3 disks|\bfull\b")


class Volume:
    """`files` has the seed and size of each file, and `snapshots` a copy of that for each."""
    FOLDERS = ("a", "b", "limited")

    def __init__(self, site, name, overhead, files, client):
        self.name, self.overhead, self.files, self.snapshots = name, overhead, dict(files), {}
        self.has_trash = self.has_quota = self.has_shards = False
        self.client, self.work = client, None
        # Only a server's mount can be exempt from squashing.
        self.mount = (site.clinic.pool.mount(name, on=site.here, args=["--no-root-squash=yes"])
                      if client == "squashed" else site.clinic.pool.mount(name))

    def path(self, name):
        return pathlib.Path(self.mount.dir, name)

    def add(self, name, file, make=None):
        """False: there is no space."""
        try:
            (make or (lambda path: path.write_bytes(site_checks.contents(*file))))(self.path(name))
            with open(self.path(name), "rb") as written:
                os.fsync(written.fileno())
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            self.path(name).unlink(missing_ok=True)
            return False
        self.files[name] = file
        return True

    def remove(self, name):
        self.path(name).unlink()
        return self.files.pop(name)


class Site:
    def __init__(self, test):
        self.test, self.random, self.clinic = test, test.random, clinics.Clinic(test, 4)
        self.here, self.servers = self.clinic.here, self.clinic.pool.servers
        self.disks, self.volumes, self.numbers = [], {}, itertools.count()
        self.stopped_plans = 0      # because they waited for space
        self.wrong_clock = None     # the server that has it
        for server in self.servers[:3]:
            self.add_disk(server, 1)

    def note(self, text):
        print("#", text.replace(self.clinic.pool.dir, ""), flush=True)

    def server_named(self, name):
        return next(server for server in self.servers if server.name == name)

    def add_disk(self, server, scale=None):
        scale = scale or self.random.choice((1, 1, 1.4))
        disk = placing.Disk(server, int(scale * DISK_MIB), "xfs").add()
        disk.size, disk.empty_bytes, _ = shutil.disk_usage(disk.dir)
        self.note(f"new disk {disk.name} of {disk.size // MIB} MiB")
        self.disks.append(disk)

    def try_command(self, line):
        """Only a lack of hardware may make it fail."""
        result = self.here.try_gluster(*line.split())
        self.note(f"{line}: {' '.join(result.text.split())[:300]}")
        self.test.require(result.status == 0 or LACKS_HARDWARE.search(result.text), result.text)
        return result.status == 0

    def fresh(self, prefix):
        return f"{prefix}{next(self.numbers)}"

    def add_file(self, volume, size, folder=None):
        return volume.add(self.fresh((folder or self.random.choice("ab")) + "/f"),
                          (next(self.numbers), size))

    def start(self, name, overhead, files, client):
        if not self.try_command("volume start " + name):
            self.here.gluster("volume", "delete", name)
            return None
        self.volumes[name] = Volume(self, name, overhead, files, client)
        return self.volumes[name]


# A step that does not apply returns False.

def has_full_brick(site, volume):
    names = placing.bricks(site.here, volume.name)
    return any(shutil.disk_usage(disk.dir).used >= 0.95 * disk.size for disk in site.disks
               if any(name.startswith(disk.name + "/") for name in names))


def create(site, _):
    name, layout = site.fresh("v"), site.random.choice([*LAYOUTS, "replica 3"])
    client = site.random.choice(site_writer.CLIENTS)
    if len(site.volumes) >= VOLUMES_MAX:
        return False
    if not site.try_command(f"volume create {name} {layout} auto"):
        return True
    site.note("its second client: " + client)
    if client == "squashed":
        site.try_command(f"volume set {name} server.root-squash on")
    # GlusterFS's client can use neither shards nor quota on all of these layouts.
    has_shards = client != "glusterfs" and site.random.random() < 0.6 and site.try_command(
        f"volume set {name} features.shard on features.shard-block-size {SHARD_BYTES}")
    if volume := site.start(name, LAYOUTS[layout], {}, client):
        volume.has_shards = has_shards
        try:
            for folder in volume.FOLDERS:
                volume.path(folder).mkdir()
            site_writer.Work.prepare(volume)
        except OSError as error:
            if error.errno != errno.ENOSPC or not has_full_brick(site, volume):
                raise
            return destroy(site, volume)
        volume.has_trash = site.random.random() < 0.5 and site.try_command(
            f"volume set {name} features.trash on")
        volume.has_quota = (
            client != "glusterfs" and site.random.random() < 0.5
            and site.try_command(f"volume quota {name} enable")
            and site.try_command(f"volume quota {name} limit-usage /limited {QUOTA_MIB}MB"))
        volume.mount.remount()
        volume.work = site_writer.Work(site.clinic.pool, volume, client)
        write(site, volume)
    return True


def reflink(source, target):
    with open(source, "rb") as old, open(target, "wb") as new:
        while os.copy_file_range(old.fileno(), new.fileno(), 64 * MIB):
            pass


def write(site, volume):
    for _ in range(20):
        site.add_file(volume, site.random.choice((0, 100, 5000, 200000, MIB // 2 + 1)))
    names = sorted(name for name in volume.files if not name.startswith("limited"))
    chosen = site.random.sample(names, min(len(names), 6))
    if not any(size >= SHARED_MIN for _, size in volume.files.values()) and volume.add(
            large := site.fresh("a/f"), (next(site.numbers), SHARED_MIN)):
        volume.add(site.fresh("b/c"), volume.files[large],
                   lambda path: reflink(volume.path(large), path))
    if volume.has_shards and all(size <= SHARD_BYTES for _, size in volume.files.values()):
        site.add_file(volume, SHARD_BYTES + MIB // 2)
    for name in chosen:
        copy = site.random.choice((os.link, reflink))
        volume.add(site.fresh("b/c"), volume.files[name],
                   lambda path, copy=copy, name=name: copy(volume.path(name), path))
    if volume.has_quota:
        site.add_file(volume, MIB // 4, "limited")
        site.test.check(not site.add_file(volume, 2 * QUOTA_MIB * MIB, "limited"), "quota holds")
    return True


def fill(site, volume):
    goal = site.random.choice((0.45, 0.6, 0.82, 1))
    site.note(f"to {goal:.0%}")
    for _ in range(80):
        if (any(shutil.disk_usage(disk.dir).used > goal * disk.size for disk in site.disks)
                or not site.add_file(volume, 3 * MIB // 2)):
            break
    return True


def delete(site, volume):
    names = site.random.sample(sorted(volume.files), len(volume.files) * 3 // 4)
    has_room = all(shutil.disk_usage(disk.dir).used < 0.75 * disk.size for disk in site.disks)
    removed = {name: volume.remove(name) for name in names}
    if names and volume.has_trash and has_room:
        site.here.gluster("volume", "trash", volume.name, "restore", "/" + names[-1])
        site.test.await_true(volume.path(names[-1]).exists, "the newest deletion comes back")
        volume.files[names[-1]] = removed[names[-1]]
    return bool(names)


def snapshot(site, volume):
    if len(volume.snapshots) == SNAPSHOTS_MAX:
        oldest = next(iter(volume.snapshots))
        site.here.gluster("snapshot", "delete", oldest)
        del volume.snapshots[oldest]
    name = site.fresh("s")
    if site.try_command(f"snapshot create {name} {volume.name} no-timestamp"):
        volume.snapshots[name] = dict(volume.files)
    return True


def restore(site, volume):
    if not volume.snapshots:
        return False
    name = site.random.choice(sorted(volume.snapshots))
    site.note(name)
    volume.work.pause()
    placing.restore(site.here, name, volume.name, volume.mount)
    volume.work.resume()
    volume.files = volume.snapshots.pop(name)
    return True


def clone(site, volume):
    if not volume.snapshots or len(site.volumes) > VOLUMES_MAX:
        return False
    source, name = site.random.choice(sorted(volume.snapshots)), site.fresh("v")
    if site.try_command("snapshot activate " + source):
        if site.try_command(f"snapshot clone {name} {source}") and (
                copy := site.start(name, volume.overhead, volume.snapshots[source], volume.client)):
            copy.has_shards = volume.has_shards
            copy.work = site_writer.Work(site.clinic.pool, copy, copy.client)
        site.here.gluster("snapshot", "deactivate", source)
    return True


def destroy(site, volume):
    if len(site.volumes) == 1:
        return False
    for name in volume.snapshots:
        site.here.gluster("snapshot", "delete", name)
    if volume.work:
        volume.work.pause()
    site.clinic.delete(volume.name, volume.mount)
    del site.volumes[volume.name]
    return True


def grow(site, _):
    if len(site.disks) >= DISKS_MAX:
        return False
    site.add_disk(min(site.random.sample(site.servers, 3),
                      key=lambda server: sum(disk.server is server for disk in site.disks)))
    site.try_command("pool balance")
    return True


def drain(site, _):
    disk = site.random.choice(site.disks)
    if len(site.disks) == 3 or site.random.random() < 0.3:
        site.add_disk(site.random.choice((disk.server, site.servers[3])))
    if site.try_command("pool drain " + disk.name):
        site.stopped_plans = 0
        report = site_checks.follow_fixes(site)
        if placing.row_of(site.here, disk)["state"] != "drained":
            site.note("it stays")
            site.test.check(site.stopped_plans or any(
                map(site_checks.asks_for_space, report["findings"])),
                "only a lack of space ends a drain early:\n" + site.clinic.screen())
            disk.add()
            return True
        site.here.gluster("pool", "remove-disk", disk.name)
        site.disks.remove(disk)
        disk.fail()
    return True


def fail(site, _):
    if any(row["redundancy"] < 1 for volume in site.clinic.report()["volumes"]
           for row in [volume, *volume["snapshots"]["all"]]):
        return False
    disk = site.random.choice(site.disks)
    site.note(disk.name)
    site.disks.remove(disk)
    disk.fail()
    for volume in site.volumes.values():        # it can lose what health has said
        site_checks.check_files(site.test, volume)
    return True


def await_bricks(site):
    site.clinic.await_report(lambda report: all(
        brick["state"] == "up" for volume in report["volumes"] for one in volume["sets"]
        for brick in one["bricks"]), "its bricks run")


def reinstall(site, _):
    server = site.random.choice(site.servers[1:])
    site.note(server.name)
    server.kill()
    site.test.run(["find", server.work, "-mindepth", "1", "-delete"])
    server.start()
    if site.wrong_clock is server:
        site.wrong_clock = None
    site.test.await_true(lambda: site.here.try_gluster("peer", "probe", server.name).status == 0
                         and "s1" in server.gluster("pool", "list"), "it joins again", 60, 1)
    await_bricks(site)
    return True


def trash_entries(site):
    """Nothing else may make them expire meanwhile."""
    if any(shutil.disk_usage(disk.dir).used > 0.7 * disk.size for disk in site.disks):
        return set()
    return {(volume.name, path) for volume in site.volumes.values() if volume.has_trash
            for path in re.findall(r"/(?:a|b|limited)/\S+",
                                   site.here.gluster("volume", "trash", volume.name, "list"))}


def clock(site, _):
    """Boots a server a month ahead or behind, or corrects the one whose clock is wrong."""
    server = site.wrong_clock or site.random.choice(site.servers[1:])
    offset = "+0" if site.wrong_clock else site.random.choice(("+30d", "+30d", "-30d"))
    site.note(f"{server.name} {offset}")
    kept = trash_entries(site)
    server.kill()
    with clocks.wrong(server, offset):
        server.start()
    site.wrong_clock = None if site.wrong_clock else server
    await_bricks(site)
    site_checks.follow_fixes(site)
    site.test.equal(kept - trash_entries(site), set(), "entries that have left the trash")
    return True


def sideline(site, volume):
    """Files change without one brick, which then returns."""
    row, = site.clinic.report(volume.name)["volumes"]
    if volume.overhead != LAYOUTS["replica 3"] or row["status"] != "healthy":
        return False
    brick = site.random.choice(placing.bricks(site.here, volume.name))
    site.try_command(f"volume set {volume.name} cluster.sideline {brick}")
    write(site, volume)
    delete(site, volume)
    site_checks.check_files(site.test, volume)
    site.try_command(f"volume reset {volume.name} cluster.sideline")
    return True


STEPS = {create: 1, write: 2, fill: 2, delete: 3, snapshot: 4, restore: 2, clone: 1, destroy: 1,
         grow: 2, drain: 3, fail: 2, reinstall: 1, clock: 2, sideline: 3}


def take_step(site, steps):
    """The first of `steps` that applies."""
    with site_writer.running(site):
        for step in steps:
            volume = site.random.choice(list(site.volumes.values()) or [None])
            site.note(f"--- {step.__name__} {volume.name if volume else ''}")
            if step(site, volume):
                break
        site_checks.follow_fixes(site)
    site_checks.check_all(site)


def main(test):
    os.environ["MORTAR_MONITOR_INTERVAL"] = "120"   # else all servers report after every change
    site = Site(test)
    named = [[globals()[name]] for name in ["create", *test.args.first]]
    for number in range(1 + max(test.args.steps, len(test.args.first))):
        with test.step(f"seed {test.seed}, step {number}", STEP_LIMIT_S):
            take_step(site, named[number] if number < len(named)
                      else test.random.choices(list(STEPS), list(STEPS.values()), k=20))
        if test.failed:
            return
    with test.step("every snapshot is restored", STEP_LIMIT_S):
        for volume in site.volumes.values():
            while restore(site, volume):
                site_checks.check_all(site)
        test.equal(schema_errors("health", *site.clinic.reports), [], "violations")


def add_arguments(parser):
    parser.add_argument("--steps", type=int, default=20)
    parser.add_argument("--first", nargs="*", default=[], help="steps to begin with",
                        choices=[step.__name__ for step in STEPS])


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
