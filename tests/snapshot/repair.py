#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots outlive the disks that they were taken on: they stay usable while enough copies exist,
health and the disk commands say when copies are lost, and `snapshot repair` rebuilds them."""
import glob
import itertools
import os
import struct
import subprocess
import sys
import uuid

import support
import clinic as clinics
import cluster
import harness
import power
import trees

sys.path.append(os.path.join(support.SOURCE, "tests", "bitrot"))
import rot

SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
LARGE = 9 * support.MIB


class Site(support.Site, clinics.Clinic):
    def __init__(self, test):
        clinics.Clinic.__init__(self, test)
        self.disks = [power.Disk(server) for server in self.pool.servers]
        self.numbers, self.make_brick = itertools.count(), os.mkdir

    def new_brick(self, index):
        """Its parent directory stands for a disk of its own."""
        brick = self.disks[index % len(self.disks)].brick(f"d{next(self.numbers)}/brick")
        os.mkdir(os.path.dirname(brick.dir))
        self.make_brick(brick.dir)
        return brick


class Volume:
    """Volume v with snapshot s, which alone has the file `gone`."""

    def __init__(self, site, layout, options=None):
        self.site, self.test = site, site.test
        self.bricks = [site.new_brick(i) for i in range(cluster.layout(layout)[1])]
        site.create("v", layout, options, self.bricks)
        live = site.mount("v")
        trees.fill(live.dir, self.test.random, 12)
        support.write_synced(live.dir + "/large", self.test.random.randbytes(LARGE))
        support.write_synced(live.dir + "/gone", b"precious")
        self.expected = support.describe(live.dir)
        site.take("s", "v")
        os.unlink(live.dir + "/gone")
        live.umount()

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if error:
            print(self.site.snapshot("repair", "all", "status"), self.site.screen("v"))
            return
        self.site.snapshot("delete", "volume", "v")
        self.site.await_true(lambda: not self.site.records("v"), "the snapshots are deleted")
        self.test.equal([path for brick in self.bricks for path in slots_of(brick)], [], "copies")
        self.site.delete("v")

    def command(self, verb, *words):
        return self.site.here.gluster("volume", verb, "v", *(getattr(w, "name", w) for w in words))

    def await_heal(self):
        def is_healed():
            text = self.command("heal", "info")
            return text.count("Number of entries: 0\n") == text.count("Brick ")

        self.site.await_true(is_healed, "self-heal ends")

    def swap_disk(self, index):
        """As the guide does it. Returns what the commands said."""
        brick = self.bricks[index]
        said = self.command("reset-brick", brick, "start")
        self.test.equal([pid for slot in slots_of(brick)
                         for pid in brick.server.pids(slot + "/brick")], [], "users of the disk")
        erase(self.test, brick)
        os.mkdir(os.path.dirname(brick.dir))
        self.site.make_brick(brick.dir)
        said += self.command("reset-brick", brick, brick, "commit")
        self.await_heal()
        return said

    def replace(self, index):
        old, self.bricks[index] = self.bricks[index], self.site.new_brick(index)
        self.command("replace-brick", old, self.bricks[index], "commit", "force")
        self.await_heal()
        return old

    def see(self, state, copies, redundancy, name="s"):
        wanted = {"name": name, "state": state, "copies": copies, "redundancy": redundancy}
        self.site.await_report(lambda report: any(
            wanted.items() <= row.items() for row in report["volumes"][-1]["snapshots"]["all"]),
            f"health shows {wanted}")

    def check_snapshot(self):
        self.site.check_mounted("/snaps/s/v", self.expected, "the snapshot")

    def check_clone(self):
        self.site.snapshot("clone", "c", "s")
        self.site.here.gluster("volume", "start", "c")
        self.site.check_mounted("c", self.expected, "the clone")
        info = self.site.here.gluster("volume", "info", "c")
        self.site.delete("c")
        self.test.run(["rm", "-r", *(slot for brick in self.bricks for slot in slots_of(brick)
                                     if slot in info)])

    def check_restore(self):
        self.site.restore("s", "v")
        self.site.check_mounted("v", self.expected, "the restored volume")
        if len(self.bricks) > 1:
            self.await_heal()


def erase(test, brick):
    test.await_true(lambda: not brick.server.pids(brick.dir), "the brick has stopped")
    test.run(["rm", "-r", os.path.dirname(brick.dir)])


def slots_of(brick):
    return glob.glob(f"{os.path.dirname(brick.dir)}/{support.STORE}/*")


def plant_interrupted_heal(root, name):
    """The file was being written, and self-heal had begun to copy another replica over it."""
    path, demoted_and_interrupted = f"{root}/{name}", 3 << 23
    os.setxattr(path, "trusted.afr.dirty", struct.pack(">3I", demoted_and_interrupted + 1, 0, 0))
    gfid = uuid.UUID(bytes=os.getxattr(path, "trusted.gfid"))
    harness.write_text(f"{root}/.glusterfs/indices/dirty/{gfid}", "")


def check_asks(site, *words):
    before = site.here.gluster("volume", "info", "v"), site.here.gluster("volume", "status", "v")
    answers = b"y\nn\n" if words[0] == "remove-brick" and words[-1] == "force" else b"n\n"
    result = site.here.run([cluster.program("ours", "gluster"), "volume", *words], ok=None,
                           input=answers)
    site.test.check(result.status == 1 and "last usable copy: s." in result.text,
                    f"{words[0]} names the snapshot and asks: {result.text}")
    site.test.equal(site.here.gluster("volume", "info", "v"), before[0], "the volume")
    site.test.equal(site.here.gluster("volume", "status", "v").count(" N "),
                    before[1].count(" N "), "bricks that are offline")


def every_replica_gets_a_new_disk(test, site):
    with Volume(site, "replica 3") as volume:
        volume.see("healthy", 3, 2)
        test.check("nothing needs repair" in site.snapshot("repair"), "a whole snapshot")
        site.refuses("snapshot repair other", "does not exist")
        site.refuses("snapshot repair s stop", "No repair")
        site.refuses("snapshot repair volume", "Usage")
        site.snapshot("activate", "s")
        said = volume.swap_disk(0)
        plant_interrupted_heal(slots_of(volume.bricks[2])[0] + "/brick", "gone")
        said += volume.swap_disk(1)
        test.check("snapshot repair volume v" in said and "Warning" not in said, "advice: " + said)
        volume.see("degraded", 1, 0)
        volume.check_snapshot()
        last = volume.bricks[2].name
        check_asks(site, "reset-brick", "v", last, "start")
        check_asks(site, "replace-brick", "v", last, site.new_brick(2).name, "commit", "force")
        check_asks(site, "remove-brick", "v", "replica", "2", last, "force")
        copies = site.json("repair", "s", "plan")["snapshots"][0]["copies"]
        test.equal([(copy["brick"], LARGE < copy["bytes"] < 3 * LARGE) for copy in copies],
                   [(brick.name, True) for brick in volume.bricks[:2]], f"the plan: {copies}")
        used = support.used_bytes(site.disks[0].dir)
        site.cure(site.see("SNAPSHOT_DEGRADED", "degraded"))
        test.check(support.used_bytes(site.disks[0].dir) - used < LARGE / 2, "blocks are shared")
        volume.see("healthy", 3, 2)
        test.check("Warning" not in volume.swap_disk(2), "the last old disk is not needed")
        volume.check_restore()


def fragments_are_rebuilt(_, site):
    with Volume(site, "disperse 3 redundancy 1", SHARDED) as volume:
        volume.swap_disk(0)
        volume.see("degraded", 2, 0)
        check_asks(site, "reset-brick", "v", volume.bricks[1].name, "start")
        site.snapshot("repair", "s")
        volume.see("healthy", 3, 1)
        volume.swap_disk(1)
        site.snapshot("activate", "s")
        volume.check_snapshot()
        volume.check_clone()
        volume.check_restore()


def one_copy_is_enough(_, site):
    for layout, lost in ("replica 3", (0, 1)), ("replica 3 arbiter 1", (0, 2)), ("replica 2", (0,)):
        with Volume(site, layout, SHARDED) as volume:
            for index in lost:
                erase(site.test, volume.replace(index))
            site.snapshot("activate", "s")
            volume.check_snapshot()
            volume.check_clone()
            volume.check_restore()


def copies_follow_replaced_bricks(test, site):
    for layout in "2 x replica 2", "replica 3 arbiter 1", "disperse 3 redundancy 1":
        with Volume(site, layout, {"features.uss": "on"}) as volume:
            site.snapshot("activate", "s")
            mounts = site.mount("/snaps/s/v"), site.mount("v")
            os.listdir(mounts[1].dir + "/.snaps/s")
            old = [volume.replace(index) for index in range(len(volume.bricks))]
            site.snapshot("repair", "volume", "v")
            test.await_true(lambda: not any(map(slots_of, old)), "the old disks are free")
            site.check_tree(mounts[0].dir, volume.expected, "a mount from before")
            test.equal(test.run(["cat", mounts[1].dir + "/.snaps/s/gone"]).text, "precious",
                       "a file in .snaps")
            for mount in mounts:
                mount.umount()
            volume.check_restore()


def copies_follow_the_replica_count(test, site):
    with Volume(site, "replica 3") as volume:
        volume.command("remove-brick", "replica", "2", volume.bricks[0], "force")
        erase(test, volume.bricks.pop(0))
        volume.bricks.append(site.new_brick(0))
        volume.command("add-brick", "replica", "3", volume.bricks[2], "force")
        volume.await_heal()
        site.snapshot("repair")
        volume.see("healthy", 3, 2)
        for count in 2, 1:
            volume.command("remove-brick", "replica", str(count), volume.bricks.pop(0), "force")
            site.snapshot("repair")
            volume.see("healthy", count, count - 1)
        volume.check_restore()


def a_removed_set_keeps_its_copies(test, site):
    with Volume(site, "distribute 2") as volume:
        check_asks(site, "remove-brick", "v", volume.bricks[1].name, "force")
        volume.command("remove-brick", volume.bricks[1], "force")
        site.see("SNAPSHOT_STRANDED", "healthy")
        site.refuses("snapshot repair s", "Keep that disk")
        erase(test, volume.bricks[1])
        site.refuses("snapshot activate s", "too few copies")
        site.cure(site.see("SNAPSHOT_LOST", "critical"), "s")


def take_while_behind(site, volume):
    """Takes s again. The third brick lacks the file `late`."""
    site.snapshot("delete", "s")
    volume.command("heal", "disable")
    clinics.unplug_disk(volume.bricks[2])
    live = site.mount("v")
    support.write_synced(live.dir + "/late", b"late")
    volume.expected = support.describe(live.dir)
    live.umount()
    clinics.plug_disk(volume.bricks[2])
    volume.command("start", "force")
    site.take("s", "v")
    volume.command("heal", "enable")
    volume.await_heal()


def a_stale_replica_does_not_count(test, site):
    with Volume(site, "replica 3") as volume:
        take_while_behind(site, volume)
        volume.see("partial", 3, 1)
        volume.swap_disk(0)
        test.check("last usable copy" in volume.swap_disk(1), "a script is warned")
        volume.command("stop")
        site.refuses("snapshot restore s", "is needed")
        volume.command("start")
        for verb in "activate", "repair":
            site.refuses(f"snapshot {verb} s", "out of date")
        site.cure(site.see("SNAPSHOT_LOST", "critical"))
        volume.see("healthy", 3, 2)


def stale_fragments_do_not_count(_, site):
    with Volume(site, "disperse 3 redundancy 1") as volume:
        take_while_behind(site, volume)
        volume.see("partial", 3, 0)
        check_asks(site, "reset-brick", "v", volume.bricks[0].name, "start")
        slot, = slots_of(volume.bricks[0])
        os.rename(slot, slot + ".away")
        volume.command("stop")
        site.refuses("snapshot restore s", "wait for self-heal")
        volume.command("start")
        os.rename(slot + ".away", slot)
        site.cure(site.see("SNAPSHOT_PARTIAL", "healthy"))
        volume.swap_disk(0)
        volume.check_restore()


def interrupt_repair(site):
    """Returns once a new copy is being filled."""
    with subprocess.Popen([*site.here.prefix, site.bin + "/gluster", "snapshot", "repair", "s"],
                          stdout=subprocess.DEVNULL) as command:
        site.await_true(lambda: any("filling" in entry and "lost" not in entry
                                    for entry in site.records("v")[0]["bricks"]), "it has begun")
        command.kill()


def a_repair_is_interrupted(test, site):
    for layout in "replica 3", "disperse 3 redundancy 1":
        with Volume(site, layout) as volume:
            old = volume.replace(1)
            interrupt_repair(site)
            site.snapshot("repair", "s", "stop")
            test.await_true(lambda: not slots_of(volume.bricks[1]), "the unfinished copy goes")
            test.equal(len(slots_of(old)), 1, "copies on the old disk")
            interrupt_repair(site)
            power.cut(site.disks)
            power.restore(site.disks)
            site.await_pool()
            volume.see("healthy", 3, 2 if "replica" in layout else 1)
            volume.swap_disk(0)
            interrupt_repair(site)
            volume.check_restore()


def a_copy_does_not_fit(test, site):
    with Volume(site, "replica 3") as volume:
        live = site.mount("v")
        os.unlink(live.dir + "/large")      # otherwise the copy shares its blocks, and fits
        live.umount()
        volume.swap_disk(0)
        ballast, space = site.disks[0].dir + "/ballast", os.statvfs(site.disks[0].dir)
        test.run(["fallocate", "-l", str((space.f_bavail - space.f_blocks // 20) * space.f_frsize
                                         - LARGE // 2), ballast])
        site.refuses("snapshot repair s", "the copy needs")
        test.check("lacked space" in site.here.try_gluster("health").text, "health says why")
        test.equal(slots_of(volume.bricks[0]), [], "copies")
        os.unlink(ballast)


def all_disks_are_copied(test, site):
    for layout in "replica 3", "disperse 3 redundancy 1":
        with Volume(site, layout) as volume:
            for slot in itertools.chain(*map(slots_of, volume.bricks)):
                test.run(["sh", "-ec", 'mv $0 $0.old; cp -a $0.old $0; rm -r $0.old', slot])
            site.snapshot("activate", "s")
            volume.check_snapshot()
            volume.check_restore()


def four_of_six_fragments_suffice(_, site):
    with Volume(site, "disperse 6 redundancy 2") as volume:
        for pair in (0, 1), (2, 3), (4, 5):
            site.snapshot("repair", "s")
            volume.see("healthy", 6, 2)
            for index in pair:
                volume.swap_disk(index)
            volume.see("degraded", 4, 0)
        site.snapshot("activate", "s")
        volume.check_snapshot()
        volume.check_clone()
        volume.check_restore()


def renew_all_disks(site, volume):
    for index in range(len(volume.bricks)):
        volume.swap_disk(index)
        site.snapshot("repair", "s")
    site.snapshot("activate", "s")
    volume.check_snapshot()


def subvolumes_are_rebuilt(test, site):
    disks, site.disks = site.disks, [support.OtherDisk(one, "btrfs") for one in site.pool.servers]
    site.make_brick = lambda path: test.run(["btrfs", "subvolume", "create", path])
    for layout in "replica 3", "disperse 3 redundancy 1":
        with Volume(site, layout) as volume:
            test.equal({entry["method"] for entry in site.records("v")[0]["bricks"]}, {"btrfs"},
                       "the method")
            renew_all_disks(site, volume)
            volume.check_clone()
            volume.check_restore()
    site.disks, site.make_brick = disks, os.mkdir


def plant_rot(brick, offset):
    """The snapshot must be inactive, so that no cache hides it."""
    slot, = slots_of(brick)
    rot.flip(slot + "/brick/large", offset)


def rot_is_not_copied(test, site):
    for layout in "replica 3", "disperse 6 redundancy 2":
        with Volume(site, layout) as volume:
            site.snapshot("delete", "s")
            volume.command("bitrot", "enable")
            volume.command("bitrot", "signing-time", "1")
            test.await_true(lambda: "Signing:" not in volume.command("bitrot", "scrub", "status"),
                            "all is signed")
            live = site.mount("v")
            volume.expected = support.describe(live.dir)
            live.umount()
            site.take("s", "v")
            for index in 1, 2:
                plant_rot(volume.bricks[index], index * support.MIB)
            renew_all_disks(site, volume)
            site.snapshot("deactivate", "s")
            for index, brick in enumerate(volume.bricks):  # the new copies have checksums too
                plant_rot(brick, index * support.MIB // 4)
            site.snapshot("activate", "s")
            volume.check_snapshot()
            volume.check_restore()


def a_reinstalled_server_keeps_its_copies(test, site):
    with Volume(site, "distribute 3") as volume:
        site.pool[1].kill()
        test.run(["find", site.pool[1].work, "-mindepth", "1", "-delete"])
        site.pool.probe(site.pool[1].start())
        volume.see("healthy", 3, 0)
        site.restore("s", "v")
        site.check_mounted("v", volume.expected, "the restored volume")


def a_server_is_replaced(_, site):
    with Volume(site, "replica 3") as volume:
        site.take("t", "v")
        site.pool[2].kill()
        site.refuses("snapshot repair s", "does not respond")
        old, volume.bricks[2] = volume.bricks[2], site.new_brick(0)
        volume.command("replace-brick", old, volume.bricks[2], "commit", "force")
        site.snapshot("repair")
        site.here.gluster("peer", "detach", "s3", "force")
        for name in "st":
            volume.see("healthy", 3, 2, name)
        volume.check_restore()


CASES = [every_replica_gets_a_new_disk, fragments_are_rebuilt, one_copy_is_enough,
         copies_follow_replaced_bricks, copies_follow_the_replica_count,
         a_removed_set_keeps_its_copies, a_stale_replica_does_not_count,
         stale_fragments_do_not_count, a_repair_is_interrupted, a_copy_does_not_fit,
         all_disks_are_copied, four_of_six_fragments_suffice, subvolumes_are_rebuilt,
         rot_is_not_copied, a_reinstalled_server_keeps_its_copies, a_server_is_replaced]

if __name__ == "__main__":
    harness.main(lambda test: Site(test).run_cases(CASES), __doc__, clinics.add_arguments)
