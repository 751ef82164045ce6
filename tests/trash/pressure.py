#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The trash gives its space to writers and repairs, and deletes nothing in vain or too early."""
import contextlib
import glob
import os
import signal
import threading
import time

import bins
import clinic as clinics
import clocks
import cluster
import harness
import healing
import placing
from placing import MIB, Disk

ROUNDS_S = 8        # a slow round of the keeper, and its wait for free space


@contextlib.contextmanager
def volume(clinic, layout="distribute 1", options=None, **more):
    disks = [Disk(server, **more) for server in clinic.pool.servers[:cluster.layout(layout)[1]]]
    v = bins.Volume(clinic.pool, "v", layout, options, bricks=[disk.brick("b") for disk in disks])
    yield v, disks
    clinic.delete("v", *v.mounts)
    for disk in disks:
        cluster.unmount_disk(clinic.test, disk.dir)
        os.unlink(disk.image)


def percent_used(disk):
    space = os.statvfs(disk.dir)
    return 100 - 100 * space.f_bavail / space.f_blocks


def fill(disk, percent):
    """As another volume on that disk would."""
    assert os.path.ismount(disk.dir)
    space = os.statvfs(disk.dir)
    with open(disk.dir + "/filler", "ab") as file:
        os.posix_fallocate(file.fileno(), file.tell(), int(
            (percent - percent_used(disk)) / 100 * space.f_blocks * space.f_frsize))


def discard(top, prefix, count, size=MIB):
    """Writes files, and then deletes them all. Returns their paths."""
    paths = [f"/{prefix}{number:04}" for number in range(count)]
    for path in paths:
        healing.write(top + path, b"x" * size)
    for path in paths:
        os.unlink(top + path)
    return paths


def restart_keeper(v):
    cluster.kill(v.pool[0].pids("trash"))
    v.test.await_true(lambda: v.pool[0].try_gluster("volume", "trash", "v", "list").status == 0,
                      "the keeper is back", pause_s=0.5)


def churn(test, v, mib, count):
    for number in range(count):
        v.shell(f"dd if=/dev/zero of={number:03} bs=64K count={16 * mib} conv=fsync; "
                f"rm {number:03}")
        kept = v.paths()
        if not kept or kept[-1] != f"/{number:03}":
            raise harness.Failed(f"deletion {number} is not kept: {kept}")
    test.check(len(kept) > 2 and "/000" not in kept, f"the oldest have expired: {kept}")
    v.command("trash", "restore", kept[-1])
    test.equal(os.path.getsize(v.dir + kept[-1]), mib * MIB, "the newest is restored")


def steady_writers_find_room_and_keep_the_newest(test, clinic):
    with volume(clinic) as (v, _):
        churn(test, v, 4, 40)
        clinic.see("TRASH_EXPIRES_EARLY", None)


def one_users_churn_spares_the_others(test, clinic):
    for options in {}, {"features.trash-max-size": "10MB"}:
        with volume(clinic, options=options) as (v, _):
            os.chmod(v.dir, 0o777)
            v.shell("head -c 100K /dev/zero >thesis; rm thesis", uid=4001)
            v.shell("for n in $(seq 40); do dd if=/dev/zero of=out$n bs=1M count=4 conv=fsync; "
                    "rm out$n; done", uid=4002)
            test.await_true(lambda: len(v.paths()) < (4 if options else 30), "entries have gone")
            test.check({"/thesis", "/out40"} <= set(v.paths()), f"what is kept: {v.paths()}")


def every_layout_makes_room(test, clinic):
    sharded = {"features.shard": "on", "features.shard-block-size": "4MB"}
    for layout, options, mib in [("replica 3", {}, 4), ("distribute 2", sharded, 10),
                                 ("disperse 3 redundancy 1", {}, 8)]:
        with volume(clinic, layout, options) as (v, _):
            churn(test, v, mib, 30)


def several_clients_make_room_at_once(test, clinic):
    with volume(clinic, "replica 3", mib=300, kind="xfs") as (v, disks):
        for disk in disks:
            fill(disk, 80)
        tops = " ".join([v.dir, v.mount("ours"), v.mount("ours")] * 2)
        test.equal(v.shell(f"""for top in {tops}; do writer=$((writer + 1)); for n in $(seq 60); do
            mkdir $top/$writer-$n; head -c 1M /dev/zero >$top/$writer-$n/f; rm -r $top/$writer-$n
            done & done; wait"""), "", "errors")
        test.equal(glob.glob(v.dir + "/*"), [], "what is left")
        test.check(not [mount for mount in v.mounts if b"for good" in healing.read(mount.log)],
                   "no client has bypassed the trash")


def a_disk_filled_into_its_reserve_gets_room(test, clinic):
    with volume(clinic, options={"storage.reserve": "4"}, mib=300, kind="xfs") as (v, (disk,)):
        paths = discard(v.dir, "f", 60)
        fill(disk, 99.5)
        time.sleep(ROUNDS_S)        # until the brick has noticed
        v.shell("dd if=/dev/zero of=new bs=1M count=2 conv=fsync")
        test.check(paths[-1] in v.paths(), "the newest entry stays")


def inodes_are_given_back_too(test, clinic):
    with volume(clinic, mib=32) as (v, (disk,)):
        paths = discard(v.dir, "f", 700, 0)
        for number in range(os.statvfs(disk.dir).f_ffree):
            os.mknod(f"{disk.dir}/{number}")
        v.shell("touch a b c")
        test.equal(v.paths(paths[-1]), paths[-1:], "the newest deletion")


def a_squashed_client_waits_for_the_keeper(test, clinic):
    with volume(clinic) as (v, _):
        os.chmod(v.dir, 0o777)
        test.await_true(lambda: os.path.exists(v.dir + "/.trashcan"), "the trash is there")
        v.command("set", "server.root-squash", "on")
        v.dir = v.mount("ours")
        churn(test, v, 2, 35)


def an_allocation_gets_room_only_if_it_can_fit(test, clinic):
    for kind in "xfs", "ext4":      # on which a failed allocation keeps what it got
        with volume(clinic, mib=300, kind=kind) as (v, (disk,)):
            fill(disk, 50)
            paths = discard(v.dir, "f", 20, 4 * MIB)
            v.shell("! fallocate -l 200M image; truncate -s 0 image")
            test.check(set(paths[5:]) <= set(v.paths()), "a hopeless one leaves the trash")
            v.shell("fallocate -l 80M image")
            test.check(set(paths[-3:]) <= set(v.paths()), "the newest entries stay")


def a_quota_above_the_disks_size_is_no_lack_of_space(test, clinic):
    with volume(clinic) as (v, _):
        v.command("quota", "enable")
        v.command("quota", "limit-usage", "/", "1TB")
        paths = discard(v.mount("ours"), "f", 2)
        time.sleep(ROUNDS_S)
        test.equal(v.paths(), paths, "the trash")


def the_newest_deletion_outlasts_older_ones(test, clinic):
    with volume(clinic) as (v, (disk,)):
        discard(v.dir, "a", 1)
        first, = glob.glob(v.bricks[0].dir + "/.trashcan/0/*")
        top = v.mount("ours")
        older, newest = discard(top, "b", 1), discard(top, "c", 12)
        os.setxattr(first, "trusted.trash.born", int(time.time() - 2 * 86400).to_bytes(8, "big"))
        restart_keeper(v)
        for percent, left in (84, older + newest), (93, newest):
            fill(disk, percent)
            test.await_true(lambda left=left: len(v.paths()) <= len(left), "expiry", pause_s=0.5)
            time.sleep(2)
            test.equal(v.paths(), left, f"the trash at {percent}%")


def a_full_set_leaves_the_others_alone(test, clinic):
    with volume(clinic, "distribute 2") as (v, disks):
        discard(v.dir, "f", 20, MIB // 16)
        others = sorted("/" + os.path.basename(path) for path
                        in glob.glob(v.bricks[1].dir + "/.trashcan/0/*/*") if os.path.getsize(path))
        fill(disks[0], 98)
        test.await_true(lambda: len(v.paths()) <= len(others), "expiry", pause_s=0.5)
        time.sleep(2)
        test.equal(v.paths(), others, "the other set's entries")
        finding = clinic.see("TRASH_BYPASSED", None, text="95% full")
        os.unlink(disks[0].dir + "/filler")
        clinic.await_gone(finding)


def sets_on_one_disk_lose_the_older_entries_first(test, clinic):
    disk = Disk(clinic.here)
    v = bins.Volume(clinic.pool, "v", "distribute 2", bricks=[disk.brick("a"), disk.brick("b")])
    v.shell("touch $(seq 40)")
    first, second = ([name for name in os.listdir(b.dir) if name.isdigit()] for b in v.bricks)
    for name in second[:12] + first[:1]:
        v.shell(f"head -c 1M /dev/zero >{name}; rm {name}")
    fill(disk, 98)
    test.await_true(lambda: percent_used(disk) < 90, "expiry", pause_s=0.5)
    test.check("/" + first[0] in v.paths(), "the newest deletion stays")
    clinic.delete("v", *v.mounts)


def a_restarted_brick_causes_no_bypass(test, clinic):
    """It keeps deleted files for a while, because the client that it waits for may have them."""
    with volume(clinic) as (v, (disk,)):
        discard(v.dir, "old", 10)
        v.mount("ours")
        v.mounts[1].signal(signal.SIGSTOP)
        v.bricks[0].kill()
        v.shell("echo x >new")
        fill(disk, 96)
        v.shell("sleep 1; rm new")
        v.mounts[1].signal(signal.SIGCONT)
        test.await_true(lambda: clinic.here.try_gluster("volume", "trash", "v", "list").status == 0,
                        "the keeper is connected", pause_s=0.5)
        test.check("/new" in v.paths(), "the newest deletion is kept")


def a_restarted_brick_gives_its_space_at_once(test, clinic):
    with volume(clinic) as (v, _):
        paths = [f"/old{number:04}" for number in range(40)]
        for path in paths:
            healing.write(v.dir + path, b"x" * MIB)
        for part in paths[:32], paths[32:]:
            time.sleep(2.5)     # the brick stores other times only once a second
            for path in part:
                os.unlink(v.dir + path)
        v.bricks[0].kill()
        v.shell("dd if=/dev/zero of=new bs=1M count=20 conv=fsync; fallocate -l 10M image")
        kept = {"/" + os.path.basename(path)
                for path in glob.glob(v.bricks[0].dir + "/.trashcan/0/*/old*")}
        test.check(set(paths[-8:]) <= kept, f"the newest entries stay: {sorted(kept)}")


def a_creation_that_some_bricks_refuse_gets_room(test, clinic):
    with volume(clinic, "replica 3", {"cluster.self-heal-daemon": "off"}, mib=32) as (v, disks):
        discard(v.dir, "f", 700, 0)
        keepers = [pid for server in clinic.pool.servers for pid in server.pids("trash")]
        for pid in keepers:
            os.kill(pid, signal.SIGSTOP)
        for disk in disks[1:]:
            for number in range(os.statvfs(disk.dir).f_ffree - 40):
                os.mknod(f"{disk.dir}/{number}")
        for number in range(60):
            os.close(os.open(f"{v.dir}/{number}", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
            test.require(os.path.exists(f"{v.bricks[0].dir}/{number}"), "the roomy brick has it")
        for pid in keepers:
            os.kill(pid, signal.SIGCONT)


def an_open_entry_is_passed_over(test, clinic):
    with volume(clinic) as (v, _), open(v.dir + "/open", "wb", buffering=0) as file:
        file.write(bytes(10 * MIB))
        os.unlink(file.name)
        discard(v.dir, "f", 30)
        time.sleep(5)
        v.shell("dd if=/dev/zero of=new bs=1M count=25 conv=fsync")
        test.check("/open" in v.paths(), "it stays")


def sharded_entries_make_room_while_a_brick_is_down(test, clinic):
    sharded = {"features.shard": "on", "features.shard-block-size": "4MB"}
    for layout, mib in ("replica 3", 10), ("disperse 3 redundancy 1", 20):
        with volume(clinic, layout, sharded) as (v, disks):
            paths = discard(v.dir, "f", 3, mib * MIB)
            v.command("reset-brick", v.bricks[2].name, "start")
            fill(disks[0], 97)
            v.shell(f"dd if=/dev/zero of=new bs=1M count={mib} conv=fsync; : >new")
            test.check(paths[0] not in v.paths(), "the oldest entry has made room")
            v.command("start", "force")
            test.await_true(lambda v=v: len({len(os.listdir(brick.dir + "/.shard"))
                                             for brick in v.bricks}) == 1,
                            "the returned brick drops the blocks too", pause_s=0.5)
            test.check(paths[0] not in v.paths(), "the entry does not come back")


def an_allocation_gets_room_under_the_roots_quota_only(test, clinic):
    with volume(clinic) as (v, _):
        v.shell("mkdir small")
        v.command("quota", "enable")
        for path, size in ("/", "30MB"), ("/small", "5MB"):
            v.command("quota", "limit-usage", path, size)
        v.dir = v.mount("ours")
        paths = discard(v.dir, "f", 20)
        v.shell("! fallocate -l 15M small/image")
        test.equal(v.paths(), paths, "another quota's refusal leaves the trash")
        v.shell("fallocate -l 15M image")
        test.check(paths[-1] in v.paths(), "the newest entry stays")


def a_bypass_is_reported_afterwards(test, clinic):
    with volume(clinic) as (v, (disk,)):
        v.shell("fallocate -l 30M image")
        test.await_true(lambda: os.path.exists(v.dir + "/.trashcan"), "the trash is there")
        fill(disk, 97)
        v.shell("rm image")
        clinic.see("TRASH_WAS_BYPASSED", None, text="last hour")


def what_a_snapshot_holds_stays(test, clinic):
    with volume(clinic, mib=300, kind="xfs") as (v, (disk,)):
        held = discard(v.dir, "a", 10)
        time.sleep(1)
        clinic.here.gluster("snapshot", "create", "s", "v", "no-timestamp")
        discard(v.dir, "b", 3)
        fill(disk, 98)
        test.await_true(lambda: len(v.paths()) <= len(held), "expiry", pause_s=0.5)
        time.sleep(2)
        test.equal(v.paths(), held, "the entries that would free nothing")
        clinic.here.gluster("snapshot", "delete", "s")
        test.await_true(lambda: percent_used(disk) < 95, "then they expire too", pause_s=0.5)


def expiry_stops_when_it_frees_nothing(test, clinic):
    with volume(clinic, mib=300, kind="xfs") as (v, (disk,)):
        paths = discard(v.dir, "f", 20)
        test.run(["cp", "-r", "--reflink=always", v.bricks[0].dir + "/.trashcan", disk.dir])
        fill(disk, 98)
        test.await_true(lambda: v.paths() != paths, "expiry", pause_s=0.5)
        time.sleep(ROUNDS_S)
        test.check(len(v.paths()) >= 16, f"only 1% of the disk was tried: {v.paths()}")


def expiry_yields_to_another_servers_restore(test, clinic):
    with volume(clinic) as (v, _):
        paths = [f"{v.dir}/{number:03}" for number in range(100)]
        for path in paths:
            healing.write(path, b"x" * 4096)
        for path in reversed(paths):
            os.unlink(path)
        v.command("set", "debug.delay-gen", "posix", "delay-gen.enable", "rename",
                  "delay-gen.delay-percentage", "100", "delay-gen.delay-duration", "60000")
        restore = threading.Thread(target=clinic.pool[1].try_gluster,
                                   args=("volume", "trash", "v", "restore"))
        restore.start()
        test.await_true(lambda: os.path.exists(paths[0]), "the restore has begun")
        v.command("set", "features.trash-max-size", "8KB")
        test.check(restore.is_alive(), "it is still running")
        restore.join()
        test.equal(len(os.listdir(v.dir)), len(paths), "restored files")
        discard(v.dir, "later", 1)
        test.await_true(lambda: not v.paths(), "expiry goes on", pause_s=0.5)


def a_slow_clock_expires_nothing_after_a_restart(test, clinic):
    with volume(clinic) as (v, _):
        with clocks.wrong(clinic.pool.client, "-8d"):
            first, second = v.mount("ours"), v.mount("ours")
        paths = discard(first, "seen", 1)
        time.sleep(ROUNDS_S)
        paths += discard(second, "unseen", 1)
        restart_keeper(v)
        time.sleep(ROUNDS_S)
        test.equal(v.paths(), paths, "today's deletions")


def a_wrong_clock_does_not_decide_which_version_returns(test, clinic):
    with volume(clinic) as (v, _):
        time.sleep(ROUNDS_S)
        for offset in "+30d", "+0", "-30d":
            with clocks.wrong(clinic.pool.client, offset):
                top = v.mount("ours")
            healing.write(top + "/document", offset.encode())
            os.unlink(top + "/document")
            time.sleep(ROUNDS_S)
        v.command("trash", "restore", "/document")
        test.await_true(lambda: os.path.exists(v.dir + "/document"), "it is restored")
        test.equal(healing.read(v.dir + "/document"), b"-30d", "the version that was deleted last")


def restart_with_clock(v, offset):
    """The keeper of the first brick's server is the one that expires."""
    with clocks.wrong(v.pool[0], offset):
        clinics.restart_glusterd(v.pool[0])
    restart_keeper(v)


def a_wrong_clock_neither_expires_nor_keeps_entries(test, clinic):
    with volume(clinic) as (v, _):
        paths = []
        for number, offset in enumerate(["+30d", "-30d", "+0"]):
            paths += discard(v.mount("ours"), f"f{number}", 1)
            time.sleep(ROUNDS_S)
            restart_with_clock(v, offset)
            time.sleep(ROUNDS_S)
            test.equal(v.paths(), paths, f"the trash at {offset}")
        v.command("set", "features.trash-max-age", "5s")
        test.await_true(lambda: not v.paths(), "all of them expire", pause_s=0.5)


def a_batch_from_the_future_makes_no_other_look_old(test, clinic):
    with volume(clinic) as (v, (disk,)):
        restart_with_clock(v, "+30d")
        older = discard(v.dir, "a", 1)
        time.sleep(ROUNDS_S)
        restart_with_clock(v, "+0")
        newer = discard(v.mount("ours"), "b", 1)
        time.sleep(ROUNDS_S)
        fill(disk, 84)
        time.sleep(ROUNDS_S)
        test.equal(v.paths(), older + newer, "the last day's entries at 84%")
        fill(disk, 98)
        test.await_true(lambda: not v.paths(), "they give way at 98%", pause_s=0.5)


def a_directory_returns_with_its_quota(test, clinic):
    with volume(clinic) as (v, _):
        v.shell("mkdir -p home/ann; echo x >home/ann/f")
        v.command("quota", "enable")
        v.command("quota", "limit-usage", "/home/ann", "2MB")
        v.shell("rm -r home")
        time.sleep(23)      # glusterd looks for limits without a directory every 20 s
        v.command("trash", "restore", "/home")
        test.check("quota" in v.shell("dd if=/dev/zero of=home/ann/big bs=1M count=8 conv=fsync",
                                      ok=None), "the limit holds")


def a_repair_counts_the_trash_as_free(test, clinic):
    here, disks = clinic.here, [Disk(server).add() for server in clinic.pool.servers]
    here.gluster("volume", "create", "managed", "replica", "3", "auto")
    here.gluster("volume", "set", "managed", "features.trash", "on")
    here.gluster("volume", "start", "managed")
    paths = discard(clinic.pool.mount("managed").dir, "f", 34)
    disks[2].fail()
    spare = Disk(clinic.pool[2]).add()
    fill(spare, 50)
    here.gluster("pool", "manage", "managed", "repair-after", "1s")
    test.await_true(lambda: placing.bricks(here, "managed")[2].startswith(spare.name),
                    lambda: "no repair: " + here.gluster("pool", "disks"), pause_s=1)
    test.await_true(lambda: all(brick["filled"] and brick["pending"] == 0 for brick
                                in clinic.report()["volumes"][0]["sets"][0]["bricks"]),
                    "the set is whole", placing.LIMIT_S, 1)
    here.gluster("volume", "trash", "managed", "restore", paths[-1])


def a_large_trash_is_reported(_, clinic):
    with volume(clinic) as (v, _):
        discard(v.dir, "f", 34)
        clinic.cure(clinic.see("TRASH_LARGE", "healthy"), "10%")


CASES = [steady_writers_find_room_and_keep_the_newest, every_layout_makes_room,
         one_users_churn_spares_the_others,
         several_clients_make_room_at_once, inodes_are_given_back_too,
         a_disk_filled_into_its_reserve_gets_room,
         a_squashed_client_waits_for_the_keeper, an_allocation_gets_room_only_if_it_can_fit,
         a_quota_above_the_disks_size_is_no_lack_of_space,
         the_newest_deletion_outlasts_older_ones, a_full_set_leaves_the_others_alone,
         sets_on_one_disk_lose_the_older_entries_first, a_restarted_brick_causes_no_bypass,
         a_restarted_brick_gives_its_space_at_once, a_creation_that_some_bricks_refuse_gets_room,
         an_allocation_gets_room_under_the_roots_quota_only, an_open_entry_is_passed_over,
         sharded_entries_make_room_while_a_brick_is_down,
         a_bypass_is_reported_afterwards, what_a_snapshot_holds_stays,
         expiry_stops_when_it_frees_nothing, expiry_yields_to_another_servers_restore,
         a_slow_clock_expires_nothing_after_a_restart, a_directory_returns_with_its_quota,
         a_wrong_clock_neither_expires_nor_keeps_entries,
         a_batch_from_the_future_makes_no_other_look_old,
         a_wrong_clock_does_not_decide_which_version_returns,
         a_large_trash_is_reported, a_repair_counts_the_trash_as_free]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases(CASES), __doc__, clinics.add_arguments)
