#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every disk's space is accounted for, and plans, repairs and snapshots go by it."""
import errno
import os
import pathlib
import shutil
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import placing
from monitoring import refused
from placing import MIB, Disk, clear, create

LEADER_ROUND_S = 5
XFS = {"mib": 320, "kind": "xfs"}


def await_space(clinic, disk, **mibs):
    def found():
        space = placing.row_of(clinic.here, disk)["space"] or {"volumes": []}
        return {key: sum(row.get(key, 0) for row in [space, *space["volumes"]]) // MIB
                for key in mibs}

    clinic.test.await_true(lambda: found() == mibs, lambda: f"{found()} is {mibs}", 45, 0.5)


def shared_blocks_count_once_and_plans_expand_them(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    here.gluster("volume", "bitrot", "v", "disable")    # each clone's checksums take space too
    placing.populate(mount.dir, 2, 16 * MIB)
    for number in range(30):
        test.run(["cp", mount.dir + "/d0/f0", f"{mount.dir}/copy{number}"])
    os.link(mount.dir + "/copy0", mount.dir + "/link")
    await_space(clinic, disks[0], files=32, snapshots=0)
    Disk(clinic.pool[3], **XFS).add()
    refused(test, here, "pool balance", "would run out of space")
    test.equal(clinic.see("BALANCE_ADVISED", "healthy")["fix"], None, "the advised command")
    here.gluster("snapshot", "create", "s", "v", "no-timestamp")
    os.unlink(mount.dir + "/d1/f1")
    await_space(clinic, disks[0], files=16, snapshots=16)
    test.equal(placing.state(here)["managed"][0]["hardLinked"] // MIB, 16, "MiB with hard links")
    here.gluster("snapshot", "delete", "s")
    clear(clinic, mount)


def plant(test, brick, count):
    for _ in range(count):
        name = test.random.randbytes(16).hex()
        handle = pathlib.Path(brick, ".glusterfs", name[:2], name[2:4], name)
        handle.parent.mkdir(parents=True, exist_ok=True)
        handle.write_bytes(bytes(8192))


def samples_divide_many_files_fairly(test, clinic):
    """A hundred other bricks make each sample as small as 1,500 files."""
    disk = Disk(clinic.here, **XFS).add()
    clinic.here.gluster("volume", "create", "v", "auto")
    brick = pathlib.Path(placing.bricks(clinic.here, "v")[0][3:])
    for number in range(100):
        brick.with_name(str(number)).mkdir()
        os.setxattr(brick.with_name(str(number)), "trusted.gfid", bytes(16))

    def is_fair(count):
        space = placing.row_of(clinic.here, disk)["space"] or {"former": 0}
        return (space["former"] >= 0.9 * count * 8192
                and 1.7 <= space["volumes"][0]["files"] / space["former"] <= 2.3)

    for count in 500, 5000:
        plant(test, brick, 2 * count)
        plant(test, brick.with_name("0"), count)
        clinics.restart_glusterd(clinic.here)
        test.await_true(lambda count=count: is_fair(count), f"2 : 1 with {count} more", 45, 1)
    clinic.here.gluster("volume", "delete", "v")
    clinic.here.gluster("pool", "remove-disk", disk.name)


def full_disks_get_no_new_bricks(test, clinic):
    disks, mount = create(clinic, "replica 3")
    placing.populate(mount.dir, int(0.85 * shutil.disk_usage(mount.dir).total) // MIB, MIB)
    test.check("add-disk" in clinic.see("DISK_FILLING", "degraded")["fix"], "health asks for disks")
    test.run(["dd", "if=/dev/zero", f"of={disks[0].dir}/foreign", "bs=64k"], ok=(1,))
    Disk(clinic.pool[3]).add()
    refused(test, clinic.here, "pool balance", "too full to start")
    test.check("add-brick" not in clinic.screen(), "no advice adds bricks by hand")
    shutil.rmtree(mount.dir + "/d0")
    clear(clinic, mount)


def a_plan_that_cannot_move_files_ends_or_says_so(test, clinic):
    """ext4 has no room for these xattrs."""
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    files = placing.populate(mount.dir, 12, 100)
    for name in files:
        os.setxattr(f"{mount.dir}/{name}", "user.large", bytes(20000))
    for server in clinic.pool.servers[:3]:
        Disk(server, 256).add()
    here.gluster("pool", "balance")
    placing.await_plan(here)
    clinic.see("REBALANCE_FAILED", "degraded")
    here.gluster("pool", "drain", disks[0].name)
    clinic.see("PLAN_WAITING", None, text="could not be moved", limit_s=placing.LIMIT_S)
    here.gluster("pool", "balance", "stop")
    placing.check_files(here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def repairs_know_each_volumes_size(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    placing.populate(mount.dir, 30, MIB)
    here.gluster("volume", "create", "empty", "replica", "3", "auto", "repair-after", "1s")
    here.gluster("pool", "manage", "v", "repair-after", "1s")
    spare = Disk(clinic.pool[2], 32).add()
    disks[2].fail()
    clinic.see("REPAIR_WAITING", "degraded", text="85% full")
    test.equal(clinic.see("DISK_UNAVAILABLE", None)["fix"], "gluster volume start empty force",
               "the fix for a stopped volume")
    here.try_gluster("volume", "start", "empty", "force")
    test.await_true(lambda: placing.bricks(here, "empty")[2].startswith(spare.name), "one fits", 60)
    test.check(placing.bricks(here, "v")[2].startswith(disks[2].name), "the other waits")
    clinic.delete("empty")
    clear(clinic, mount)


def only_unneeded_bricks_are_cleaned(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 4, MIB), placing.bricks(here, "v")[2]
    here.gluster("volume", "create", "deleted", "replica", "3", "auto")
    here.gluster("volume", "start", "deleted")
    orphan = placing.bricks(here, "deleted")[2][3:]
    clinic.delete("deleted")
    here.gluster("volume", "replace-brick", "v", old, disks[0].name + "/close", "commit", "force")
    clinic.see("COPIES_TOO_CLOSE", "degraded")
    clinic.see("FORMER_BRICKS", None, disks[2].name)
    test.check("1 brick, 0 disks" in clinic.screen(), "it can lose no disk")
    here.gluster("volume", "stop", "v")
    test.check("stays until" in here.gluster("pool", "clean"), "a stopped volume proves nothing")
    here.gluster("volume", "start", "v")
    clinic.cure(clinic.see("FORMER_BRICKS", None, disks[2].name))
    test.equal(clinic.see("ORPHANED_BRICKS", None, disks[2].name)["fix"], None, "the fix")
    test.await_true(lambda: list(map(str, pathlib.Path(orphan).parent.iterdir())) == [orphan],
                    "only the deleted volume's brick is left")
    placing.check_files(here, "v", mount.dir, files)
    clear(clinic, mount)


def a_reused_former_brick_is_an_orphan(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    old = placing.bricks(here, "v")[2]
    Disk(clinic.pool[2]).add()
    here.gluster("pool", "drain", disks[2].name)
    clinic.see("FORMER_BRICKS", None, disks[2].name, limit_s=placing.LIMIT_S)
    here.gluster("volume", "create", "rescue", old, "force")
    here.gluster("volume", "delete", "rescue")
    clinic.see("ORPHANED_BRICKS", None, disks[2].name)
    test.check("pool clean" not in clinic.screen(), "nothing advises deleting it")
    clear(clinic, mount)


def left_bricks_are_reported_on_a_disk_that_is_added_again(test, clinic):
    here = clinic.here
    (disk,), mount = create(clinic, "", 1, **XFS)
    for line in ("snapshot create s v no-timestamp", "snapshot activate s", "snapshot clone c s",
                 "snapshot delete s"):
        here.gluster(*line.split())
    left = [placing.bricks(here, name)[0][3:] for name in ("c", "v")]
    here.gluster("volume", "delete", "c")
    clinic.see("ORPHANED_BRICKS", None, disk.name, left[0])
    clear(clinic, mount)
    disk.add()
    clinic.see("ORPHANED_BRICKS", None, disk.name, "2 bricks")
    here.gluster("pool", "clean")
    test.check(all(map(os.path.isdir, left)), "both are kept")
    here.gluster("pool", "remove-disk", disk.name)


def an_arbiter_volume_keeps_its_size_in_restores_and_clones(test, clinic):
    def await_size(mounted):
        test.await_true(lambda: shutil.disk_usage(mounted.dir).total > size, "its full size")

    here = clinic.here
    disks, mount = create(clinic, "replica 3 arbiter 1", **XFS)
    size = 1.4 * shutil.disk_usage(disks[0].dir).total
    for line in "snapshot create s v no-timestamp", "snapshot activate s", "snapshot clone c s":
        here.gluster(*line.split())
    placing.restore(here, "s", "v", mount)
    await_size(mount)
    here.gluster("volume", "start", "c")
    here.gluster("pool", "balance")
    clone = clinic.pool.mount("c")
    await_size(clone)
    clinic.delete("c", clone)
    clear(clinic, mount)


def a_brick_inside_a_former_one_is_kept(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    old = placing.bricks(here, "v")[2]
    Disk(clinic.pool[2]).add()
    here.gluster("pool", "drain", disks[2].name)
    clinic.see("FORMER_BRICKS", None, disks[2].name, limit_s=placing.LIMIT_S)
    alias = clinic.pool[2].dir + "/alias"
    os.symlink(old[3:], alias)
    here.gluster("volume", "create", "aliased", f"s3:{alias}/aliased", "force")
    said = here.gluster("pool", "clean")
    test.check("Deleting 0 former" in said and os.path.isdir(alias + "/aliased"),
               "a brick behind a symlink counts: " + said)
    here.gluster("volume", "create", "nested", old + "/nested", "force")
    here.gluster("pool", "clean")
    test.check({"aliased", "nested"} <= set(os.listdir(old[3:])), "both bricks are there")
    test.check("pool clean" not in clinic.screen(), "nothing advises deleting them")
    refused(test, here, f"volume create lost {disks[2].name}/.discard-1 force", "deletes by itself")
    for name in "aliased", "nested":
        here.gluster("volume", "delete", name)
    clear(clinic, mount)


def a_repair_ends_a_stopped_drain(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    here.gluster("volume", "set", "v", "cluster.background-rate-max", "64KB")
    Disk(clinic.pool[2]).add()
    here.gluster("pool", "drain", disks[2].name)
    here.gluster("pool", "balance", "stop")
    finding = clinic.see("BALANCE_ADVISED", None, text="was stopped")
    disks[2].fail()
    clinic.run_fix(clinic.see("REPAIR_WAITING", None, text="will be rebuilt"))
    clinic.await_gone(finding)
    test.equal(placing.state(here)["managed"][0]["plan"], None, "the plan")
    clear(clinic, mount)


def a_snapshot_hides_the_trash(test, clinic):
    here = clinic.here
    _, mount = create(clinic, "replica 3", **XFS)
    here.gluster("volume", "set", "v", "features.trash", "on")
    mount.remount()
    placing.populate(mount.dir, 2, 100)
    shutil.rmtree(mount.dir + "/d1")
    here.gluster("snapshot", "create", "s", "v", "no-timestamp")
    here.gluster("snapshot", "activate", "s")
    shown = clinic.pool.mount("/snaps/s/v")
    test.equal(os.listdir(shown.dir), ["d0"], "the snapshot's names")
    test.check(os.listdir(shown.dir + "/.trashcan"), "its trash can be read by name")
    test.equal(harness.errno_of(os.unlink, shown.dir + "/d0/f0"), errno.EROFS, "a removal")
    shown.umount()
    here.gluster("snapshot", "delete", "s")
    clear(clinic, mount)


def snapshots_outlive_their_sets(test, clinic):
    """A fixed quorum makes the drain empty whole sets, so fewer bricks than copies are left."""
    here = clinic.here
    disks, mount = create(clinic, "replica 3", servers=4, **XFS)
    here.gluster("volume", "set", "v", "cluster.quorum-type", "fixed", "cluster.quorum-count", "2")
    files = placing.populate(mount.dir, 24, 5000)
    for name in "repaired", "restored":
        here.gluster("snapshot", "create", name, "v", "no-timestamp")
    for slot in pathlib.Path(disks[3].dir).glob("*/.mortar-snapshots/*"):
        shutil.rmtree(slot)
    here.gluster("snapshot", "create", "moved", "v", "no-timestamp")
    here.gluster("pool", "drain", "s4")
    placing.await_plan(here)
    test.equal(len(placing.bricks(here, "v")), 3, "bricks")
    here.gluster("pool", "clean")
    here.gluster("pool", "remove-disk", "s4")
    here.gluster("snapshot", "repair", "repaired")
    clinic.await_report(lambda report: {
        row["name"]: (row["copies"], row["serverRedundancy"])
        for row in report["volumes"][0]["snapshots"]["all"]
    } == {"moved": (12, 2), "repaired": (12, 2), "restored": (9, 1)}, "the copies")
    for name in "restored", "moved", "repaired":
        placing.restore(here, name, "v", mount)
        clinic.await_report(lambda report: report["volumes"][0].get("serverRedundancy") == 1,
                            f"after restoring '{name}', the volume can lose a server")
        placing.check_files(here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def snapshots_are_rebuilt_on_full_disks(test, clinic):
    here = clinic.here
    for layout, size in ("replica 3", 4 * MIB + 5), ("disperse 3 redundancy 1", 8 * MIB + 5):
        disks, mount = create(clinic, layout, **XFS)
        usage = shutil.disk_usage(disks[0].dir)
        files = placing.populate(mount.dir, int(0.72 * usage.total - usage.used) // (4 * MIB), size)
        here.gluster("snapshot", "create", "s", "v", "no-timestamp")
        placing.populate(mount.dir, 2, size)
        Disk(clinic.pool[2], **XFS).add()
        disks[2].fail()
        clinic.run_fix(clinic.see("REPAIR_WAITING", None, text="will be rebuilt"))
        test.await_true(lambda: clinic.report()["volumes"][0]["snapshots"]["all"][0]["state"]
                        == "healthy", clinic.screen, placing.LIMIT_S, 1)
        placing.restore(here, "s", "v", mount)
        disks[1].fail()
        placing.check_files(here, "v", mount.dir, files)
        clear(clinic, mount)


def a_trash_yields_to_another_volume(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    here.gluster("volume", "set", "v", "features.trash", "on")
    here.gluster("volume", "create", "images", "replica", "3", "auto")
    here.gluster("volume", "start", "images")
    images = clinic.pool.mount("images")
    for number in range(16):
        test.run(["fallocate", "-l", "10M", f"{mount.dir}/{number}"])
        os.unlink(f"{mount.dir}/{number}")
    await_space(clinic, disks[0], trash=160)
    test.run(["fallocate", "-l", "1G", images.dir + "/vm"], ok=(1,))
    time.sleep(LEADER_ROUND_S + 2)
    await_space(clinic, disks[0], trash=160)
    test.await_true(lambda: test.run(["fallocate", "-l", "120M", images.dir + "/vm"],
                                     ok=None).status == 0, "a later attempt fits", 60, 2)
    test.check("/15" in here.gluster("volume", "trash", "v", "list"), "the newest entries stay")
    clinic.delete("images", images)
    clear(clinic, mount)


def values_are_repeated_with_their_unit(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    for line, text in (("pool hold 8", "8 s"), ("pool hold 1h30m", "90 min"), ("pool hold OFF", ""),
                       ("pool manage v repair-after 2H", "2 h"),
                       ("pool manage v size 20MiB", "20"), ("pool manage v size 0.02G", "MiB"),
                       ("volume set v features.trash on features.trash-max-age 30", "30 s"),
                       ("volume set v network.ping-timeout 150", "is 150 s"),
                       ("volume set v cluster.min-free-disk 10", "is 10%"),
                       ("volume set v cluster.background-rate-max 1.5G", "is 1.5 GiB"),
                       ("volume trash v list within 6m", "is 6 min"), ("events since 1d", "1 day"),
                       ("volume quota v enable", ""), ("volume quota v alert-time 1w", "7 days"),
                       ("volume quota v limit-usage / 500", "is 500 B"),
                       ("volume top v read-perf bs 4k count 1", "is 4.0 KiB"),
                       ("volume bitrot v enable", ""), ("volume bitrot v signing-time 90", "90 s")):
        test.check(text in here.try_gluster(*line.split(), ok=(0,)).text, f"'{line}' says '{text}'")
    refused(test, here, "pool manage v size 1t", "space for only")
    disks[0].add("zone", "Rack1")
    disks[1].add("zone", "rack1")
    refused(test, here, "volume create w replica 3 auto", "needs 3 disks")
    clinic.see("COPIES_TOO_CLOSE", "degraded")
    clear(clinic, mount)


CASES = [values_are_repeated_with_their_unit, shared_blocks_count_once_and_plans_expand_them,
         full_disks_get_no_new_bricks, repairs_know_each_volumes_size,
         only_unneeded_bricks_are_cleaned, snapshots_outlive_their_sets,
         a_trash_yields_to_another_volume, a_plan_that_cannot_move_files_ends_or_says_so,
         samples_divide_many_files_fairly, snapshots_are_rebuilt_on_full_disks,
         a_reused_former_brick_is_an_orphan, a_repair_ends_a_stopped_drain,
         a_snapshot_hides_the_trash, a_brick_inside_a_former_one_is_kept,
         left_bricks_are_reported_on_a_disk_that_is_added_again,
         an_arbiter_volume_keeps_its_size_in_restores_and_clones]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases(CASES), __doc__,
                 clinics.add_arguments)
