#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick that is empty, partial or old has no vote until it is filled, however it came to be so."""
import contextlib
import errno
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import disks  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
from healing import read, standing_of  # noqa: E402

SCHEMA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "gluster.rng")
OLD = {"shorter": b"old old old", "same": b"old", "longer": b"old", "deleted": b"old"}
NEW = {"shorter": b"new", "same": b"new", "longer": b"new new", "created": b"new"}


def files_in(root):
    return {name: read(f"{root}/a/b/{name}") for name in os.listdir(root + "/a/b")}


def store(root, files):
    os.makedirs(root + "/a/b", exist_ok=True)
    for name in set(os.listdir(root + "/a/b")) - set(files):
        os.unlink(f"{root}/a/b/{name}")
    for name, data in files.items():
        with open(f"{root}/a/b/{name}", "wb", buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())


def volume_with(pool, name, files, volume_type="replica 3", **more):
    volume = healing.Replicas(pool, name, volume_type, **more)
    store(volume.dir, files)
    if len(volume.bricks) > 1:
        volume.await_healed()
    return volume


def take_out(volume, *indexes):
    for brick in (volume.bricks[index] for index in indexes):
        volume.command("reset-brick", brick.name, "start")


def restart(volume):
    volume.command("start", "force")
    volume.await_daemon()


def await_standings(volume, *states):
    volume.await_true(lambda: tuple(map(standing_of, volume.bricks)) == states, f"bricks {states}")


def end_with(test, volume, files):
    volume.check_healed()
    test.equal(files_in(volume.bricks[0].dir), files, "the files on the bricks")
    test.equal(files_in(volume.mount("ours")), files, "the files in a mount")
    volume.stop()


def is_unavailable(root):
    return harness.errno_of(os.mkdir, root + "/probe") == errno.ENOTCONN


def two_new_disks_do_not_outvote_the_old_one(test, pool):
    volume = volume_with(pool, "disks", NEW, options={"cluster.quorum-wait": "0"})
    volume.command("heal", "disable")
    take_out(volume, 0, 1)
    shutil.rmtree(volume.bricks[0].dir)
    os.mkdir(volume.bricks[0].dir)
    shutil.rmtree(volume.bricks[1].dir + "/a")  # as by rm -r brick/*
    restart(volume)
    await_standings(volume, "filling", "filling", "filled")
    volume.await_true(lambda: not harness.errno_of(store, volume.dir, OLD), "the volume serves")

    info = volume.command("heal", "info")
    test.equal(info.count("Not filled: it has no vote yet"), 2, info)
    volume.await_true(lambda: "unknown age" not in volume.command("status"), "status is current")
    status = volume.command("status")
    test.equal([f"Replica {one.name}\n    Not filled" in status for one in volume.bricks],
               [True, True, False], status)
    xml = volume.command("heal", "info", "--xml")
    test.equal(xml.count("<standing>filling</standing>"), 2, xml)
    test.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"], input=xml.encode())
    full, spare = volume.bricks[2].name, pool.new_bricks(1)[0].name
    for words in (f"reset-brick {full} start", f"replace-brick {full} {spare} commit force",
                  f"remove-brick replica 2 {full} force"):
        volume.refuses(words, "none has a complete copy")
    volume.refuses(f"heal accept-brick {volume.bricks[0].name}", "no complete copy")

    pool.cut(pool.client, [volume.bricks[2].server])
    volume.await_true(lambda: is_unavailable(volume.dir), "two empty bricks are no quorum")
    pool.reconnect()
    volume.command("heal", "enable")
    end_with(test, volume, OLD)


def a_backup_is_noticed_without_a_command(test, pool):
    volume = volume_with(pool, "backup", OLD)
    for brick in volume.bricks[:2]:
        test.run(["cp", "-a", brick.dir, brick.dir + ".backup"])
    store(volume.dir, NEW)
    volume.await_healed()
    volume.stop()
    shutil.rmtree(volume.bricks[0].dir)
    os.rename(volume.bricks[0].dir + ".backup", volume.bricks[0].dir)
    test.run(["rsync", "-aHAX", "--delete", "--checksum", volume.bricks[1].dir + ".backup/",
              volume.bricks[1].dir])
    volume.command("start")
    volume.mounts.clear()
    end_with(test, volume, NEW)


def a_disk_snapshot_is_noticed_by_its_stamp(test, pool):
    def stamp_of(brick, offset=32):
        return read(brick.dir + "/.glusterfs/mortar/standing")[offset:offset + 8]

    disk = disks.Disk(pool[0], 64)
    bricks = [disk.brick, *pool.new_bricks(2, pool.servers[1:])]
    volume = volume_with(pool, "snapshot", OLD, bricks=bricks)
    test.run(["fsfreeze", "--freeze", disk.dir])
    shutil.copy(disk.image, disk.dir + ".snapshot")
    stamp = stamp_of(disk.brick)
    test.run(["fsfreeze", "--unfreeze", disk.dir])
    store(volume.dir, NEW)
    volume.await_healed()
    volume.await_true(lambda: stamp_of(bricks[1], 52) > stamp, "the others know a later stamp")
    take_out(volume, 0)
    disk.lose_power()
    test.run(["umount", disk.dir])
    shutil.copy(disk.dir + ".snapshot", disk.image)
    disk.mount()
    test.equal((standing_of(disk.brick), files_in(disk.brick.dir)), ("filled", OLD), "the old disk")
    restart(volume)
    test.equal(files_in(volume.dir), NEW, "the files right after the restart")
    volume.await_true(lambda: not harness.errno_of(read, disk.brick.dir + "/a/b/created"),
                      "the brick is filled again")
    end_with(test, volume, NEW)


def bricks_that_are_moved_together_keep_their_votes(test, pool):
    volume = volume_with(pool, "moved", NEW)
    volume.stop()
    for brick in volume.bricks:
        os.rename(brick.dir, brick.dir + ".old")
        test.run(["cp", "-a", brick.dir + ".old", brick.dir])
    volume.command("start")
    volume.mounts.clear()
    end_with(test, volume, NEW)


def a_volume_is_created_over_one_brick_with_files(test, pool):
    bricks = pool.new_bricks(3)
    store(bricks[2].dir, NEW)
    end_with(test, healing.Replicas(pool, "existing", "replica 3", bricks=bricks), NEW)


def lost_bricks_are_dropped_only_after_a_decision(test, pool):
    volume = volume_with(pool, "lost", OLD)
    survivor, *lost = (one.name for one in volume.bricks)
    volume.refuses(f"heal accept-brick {survivor}", "needs no decision")
    take_out(volume, 0)
    store(volume.dir, NEW)
    volume.command("heal", "disable")
    restart(volume)
    take_out(volume, 1, 2)
    volume.refuses(f"remove-brick replica 1 {' '.join(lost)} force", "accept-brick")
    volume.refuses(f"heal accept-brick {lost[0]}", "not connected")
    volume.command("heal", "accept-brick", survivor)
    volume.await_true(lambda: not harness.errno_of(files_in, volume.dir), "the survivor serves")
    test.equal(files_in(volume.dir), OLD, "what the survivor has")
    volume.command("heal", "enable")
    restart(volume)
    await_standings(volume, "filled", "filled", "filled")
    volume.await_true(lambda: not harness.errno_of(read, volume.bricks[1].dir + "/a/b/deleted"),
                      "the others are filled from it")
    end_with(test, volume, OLD)


def a_reset_does_not_discard_the_only_current_copy(test, pool):
    volume = volume_with(pool, "reset", OLD)
    current = volume.bricks[0]
    volume.command("heal", "disable")
    for index, files in ((1, {**OLD, "same": b"1"}), (2, NEW)):
        with volume.outage(index):
            store(volume.dir, files)
    volume.await_daemon()
    take_out(volume, 0)
    volume.command("reset-brick", current.name, current.name, "commit", "force")
    await_standings(volume, "filled", "filled", "filled")
    volume.command("heal", "enable")
    end_with(test, volume, NEW)


def a_set_shrinks_only_to_current_bricks(test, pool):
    volume = volume_with(pool, "shrunk", OLD)
    removal = f"remove-brick replica 2 {volume.bricks[2].name} force"
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
        volume.refuses(removal, "not running")
    volume.await_daemon()
    volume.refuses(removal, "lack changes")
    volume.command("heal", "enable")
    volume.await_healed()
    volume.command(*removal.split())
    volume.bricks.pop()
    end_with(test, volume, NEW)


def a_copy_of_the_only_current_brick_waits_for_a_decision(test, pool):
    volume = volume_with(pool, "two", OLD, "replica 2")
    current = volume.bricks[0]
    volume.command("heal", "disable")
    with volume.outage(1):
        store(volume.dir, NEW)
    volume.await_daemon()
    take_out(volume, 0)
    os.rename(current.dir, current.dir + ".old")
    test.run(["cp", "-a", current.dir + ".old", current.dir])
    volume.command("reset-brick", current.name, current.name, "commit", "force")
    volume.command("heal", "enable")
    volume.await_true(lambda: "changes that the others lack" in volume.command("heal", "info"),
                      "heal info asks for a decision")
    test.equal(files_in(current.dir), NEW, "the current copy")
    volume.command("heal", "accept-brick", current.name)
    end_with(test, volume, NEW)


def glusterfs_clients_do_not_count_an_unfilled_brick(test, pool):
    volume = volume_with(pool, "old", OLD, "distribute 1", client="genuine")
    new = pool.new_bricks(3)[1:]
    volume.refuses(f"add-brick replica 3 {new[0].name} {new[1].name} force", "one replica at a time")
    for count, brick in enumerate(new, 2):
        volume.command("add-brick", "replica", str(count), brick.name, "force")
        volume.bricks.append(brick)
        store(volume.dir, NEW)
        volume.await_healed()
        volume.await_clients()
    volume.command("heal", "disable")
    take_out(volume, 1)
    shutil.rmtree(new[0].dir)
    os.mkdir(new[0].dir)
    volume.command("reset-brick", new[0].name, new[0].name, "commit")
    store(volume.dir, OLD)
    take_out(volume, 2)
    test.equal(standing_of(new[0]), "filling", "the new disk")
    test.check(harness.errno_of(os.mkdir, volume.dir + "/probe") in (errno.ENOTCONN, errno.EROFS),
               "one filled brick is no quorum")
    volume.command("heal", "enable")
    restart(volume)
    with contextlib.suppress(OSError):
        volume.mounts.pop().umount()
    end_with(test, volume, OLD)


CASES = (two_new_disks_do_not_outvote_the_old_one, a_backup_is_noticed_without_a_command,
         a_disk_snapshot_is_noticed_by_its_stamp, bricks_that_are_moved_together_keep_their_votes,
         a_volume_is_created_over_one_brick_with_files,
         lost_bricks_are_dropped_only_after_a_decision,
         a_reset_does_not_discard_the_only_current_copy, a_set_shrinks_only_to_current_bricks,
         a_copy_of_the_only_current_brick_waits_for_a_decision,
         glusterfs_clients_do_not_count_an_unfilled_brick)


def main(test):
    with test.step("start", limit=120):
        pool = cluster.Cluster(test, servers=3)
    for case in CASES:
        if test.args.only in case.__name__:
            with test.step(case.__name__, limit=300):
                case(test, pool)


harness.main(main, __doc__, lambda parser: parser.add_argument("--only", default=""))
