#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick that is empty, partial or old has no vote until it is filled, whatever the cause."""
import contextlib
import errno
import glob
import itertools
import mmap
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import disks  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
import loop_mount  # noqa: E402
import selection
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
    if os.path.ismount(root):   # else another test's sync heals names that a case keeps stale
        subprocess.run(["sync", "-f", root], check=False)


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
    stamp = stamp_of(volume.bricks[1])
    store(volume.dir, NEW)
    volume.await_healed()
    volume.await_true(lambda: stamp_of(volume.bricks[1]) != stamp, "the backup's stamp is old")
    volume.stop()
    shutil.rmtree(volume.bricks[0].dir)
    os.rename(volume.bricks[0].dir + ".backup", volume.bricks[0].dir)
    test.run(["rsync", "-aHAX", "--delete", "--checksum", volume.bricks[1].dir + ".backup/",
              volume.bricks[1].dir])
    volume.command("start")
    volume.mounts.clear()
    end_with(test, volume, NEW)


def a_backup_without_xattrs_is_no_source(test, pool):
    volume = volume_with(pool, "plain", OLD)
    for brick, flags in zip(volume.bricks, ("-aH", "-a")):
        test.run(["rsync", flags, brick.dir + "/", brick.dir + ".backup"])
    store(volume.dir, NEW)
    for index, brick in enumerate(volume.bricks[:2]):
        volume.await_healed()
        volume.command("heal", "disable")
        take_out(volume, index)
        shutil.rmtree(brick.dir)
        os.rename(brick.dir + ".backup", brick.dir)
        volume.command("reset-brick", brick.name, brick.name, "commit", "force")
        volume.command("heal", "enable")
        await_standings(volume, "filled", "filled", "filled")
    end_with(test, volume, NEW)


def stamp_of(brick, offset=32):
    return read(brick.dir + "/.glusterfs/mortar/standing")[offset:offset + 8]


def roll_back_first_brick(test, volume, disk):
    """Takes a snapshot, stores NEW, and leaves the brick stopped on the snapshot."""
    with loop_mount.frozen(disk.dir):
        shutil.copy(disk.image, disk.dir + ".snapshot")
        stamp = stamp_of(disk.brick)
    store(volume.dir, NEW)
    volume.await_true(lambda: stamp_of(volume.bricks[1], 52) > stamp, "a later stamp is known")
    take_out(volume, 0)
    disk.lose_power()
    cluster.unmount_disk(test, disk.dir)
    shutil.copy(disk.dir + ".snapshot", disk.image)
    disk.mount()
    test.equal((standing_of(disk.brick), files_in(disk.brick.dir)), ("filled", OLD), "the old disk")


def await_refill(test, volume):
    volume.await_true(lambda: not harness.errno_of(read, volume.bricks[0].dir + "/a/b/created"),
                      "the brick is filled again")
    end_with(test, volume, NEW)


def a_disk_snapshot_is_noticed_by_its_stamp(test, pool):
    disk = disks.Disk(pool[0], 64)
    bricks = [disk.brick, *pool.new_bricks(2, pool.servers[1:])]
    volume = volume_with(pool, "snapshot", OLD, bricks=bricks)
    roll_back_first_brick(test, volume, disk)
    restart(volume)
    test.equal(files_in(volume.dir), NEW, "the files right after the restart")
    await_refill(test, volume)


def a_snapshot_does_not_catch_up_while_its_witness_is_away(test, pool):
    def has_caught_up():
        healing.write(volume.dir + "/other", b"change")
        return stamp_of(disk.brick) >= stamp_of(witness, 52)

    disk = disks.Disk(pool[0], 64)
    bricks = [disk.brick, *pool.new_bricks(2, pool.servers[1:])]
    volume, witness = volume_with(pool, "witness", OLD, bricks=bricks), bricks[1]
    volume.await_true(lambda: int.from_bytes(stamp_of(disk.brick), "big") > 1,
                      "the stamp has made its first, random step")
    take_out(volume, 2)
    roll_back_first_brick(test, volume, disk)
    witness.server.kill()
    volume.await_true(lambda: pool[0].try_gluster("v", "start", "witness", "force").status == 0,
                      "the other two bricks start")
    volume.await_true(lambda: not harness.errno_of(has_caught_up) and has_caught_up(),
                      "the stamp passes its floor")
    witness.server.start()
    await_refill(test, volume)


def a_stopped_volume_starts_without_a_dead_disk(test, pool):
    volume = volume_with(pool, "lame", NEW)
    volume.stop()
    volume.mounts.clear()
    dead = volume.bricks[2]
    os.rename(dead.dir, dead.dir + ".gone")
    volume.refuses("start", "Failed to find brick directory")
    volume.refuses("start force", "has been started with the bricks that work")
    volume.bricks[2], = pool.new_bricks(1, [dead.server])
    volume.command("replace-brick", dead.name, volume.bricks[2].name, "commit", "force")
    await_refill(test, volume)


def bricks_that_are_moved_together_keep_their_votes(test, pool):
    volume = volume_with(pool, "moved", NEW)
    volume.stop()
    for brick in volume.bricks:
        os.rename(brick.dir, brick.dir + ".old")
        test.run(["cp", "-a", brick.dir + ".old", brick.dir])
    volume.command("start")
    volume.mounts.clear()
    end_with(test, volume, NEW)


def a_brick_that_keeps_only_its_dot_files_is_refilled(test, pool):
    volume = volume_with(pool, "dots", NEW)
    healing.write(volume.dir + "/.hidden", b"stays")
    volume.await_healed()
    volume.stop()
    shutil.rmtree(volume.bricks[0].dir + "/a")
    volume.command("heal", "disable")
    volume.command("start")
    test.check(standing_of(volume.bricks[0]) != "filled", "the emptied brick has no vote")
    volume.command("heal", "enable")
    volume.mounts.clear()
    end_with(test, volume, NEW)


def fsync_fails_after_the_disk_was_mounted_again(test, pool):
    disk = disks.Disk(pool[0], 64)
    volume = volume_with(pool, "remounted", OLD, "distribute 1", bricks=[disk.brick])
    fd = os.open(volume.dir + "/a/b/same", os.O_WRONLY)
    os.pwrite(fd, b"new", 0)
    volume.await_true(lambda: read(disk.brick.dir + "/a/b/same") == b"new", "the brick has it")
    pool[0].kill()
    disk.lose_power()
    pool[0].start()
    volume.await_true(lambda: not harness.errno_of(os.listdir, volume.dir), "the brick is back")
    test.equal(harness.errno_of(os.fsync, fd), errno.EIO, "fsync of what the disk may have lost")
    harness.errno_of(os.close, fd)
    volume.stop()


def xattrs_leave_room_for_marks(test, pool):
    bricks = [disks.Disk(server, 32).brick for server in pool.servers]
    volume = volume_with(pool, "room", OLD, bricks=bricks)
    names = (f"user.{number}" for number in itertools.count())
    for size in (500, 100, 20, 1):
        while not harness.errno_of(os.setxattr, volume.dir + "/a/b/same", next(names), b"x" * size):
            pass
    for number in range(80):
        os.link(volume.dir + "/a/b/longer", f"{volume.dir}/link-{number}")
    with volume.outage(2):
        for name in ("same", "longer"):
            healing.write(f"{volume.dir}/a/b/{name}", b"new", 0)
    end_with(test, volume, {**OLD, "same": b"new", "longer": b"new"})


def a_lost_file_is_not_served_as_an_empty_one(test, pool):
    volume = volume_with(pool, "empty", OLD, "replica 3 arbiter 1")
    lost = volume.bricks[1]
    volume.command("heal", "disable")
    with volume.outage(0):
        healing.write(volume.dir + "/a/b/created", b"new")
        test.run(["sync", volume.dir + "/a/b/created", volume.dir + "/a/b"])
    take_out(volume, 1)
    shutil.rmtree(lost.dir)
    os.mkdir(lost.dir)
    volume.command("reset-brick", lost.name, lost.name, "commit")
    volume.command("heal", "enable")
    volume.await_true(lambda: "created" in volume.command("heal", "info", "split-brain"),
                      "the file is listed")
    test.equal(harness.errno_of(read, volume.dir + "/a/b/created"), errno.EIO, "reading it")
    volume.command("heal", "split-brain", "source-brick", volume.bricks[0].name, "/a/b/created")
    end_with(test, volume, {**OLD, "created": b""})


def pending_heals_keep_a_volume_from_being_renamed(test, pool):
    volume = volume_with(pool, "before", OLD)
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
    volume.stop()
    volume.command("delete")
    names = [brick.name for brick in volume.bricks]
    result = pool[0].try_gluster("volume", "create", "after", "replica", "3", *names, "force")
    test.check(result.status != 0 and "pending heals" in result.text, result.text)


def swapped_disks_do_not_start(test, pool):
    def swap():
        first, second = volume.bricks[0].dir, volume.bricks[3].dir
        for source, target in ((first, first + "~"), (second, first), (first + "~", second)):
            os.rename(source, target)

    volume = healing.Replicas(pool, "swapped", "replica 3", bricks=pool.new_bricks(6))
    store(volume.dir, OLD)
    volume.stop()
    swap()
    volume.refuses("start", "another brick of this volume")
    swap()
    volume.command("start")
    volume.mounts.clear()
    test.equal(files_in(volume.mount("ours")), OLD, "the files once the disks are in their places")
    volume.stop()


def a_volume_is_created_over_one_brick_with_files(test, pool):
    bricks = pool.new_bricks(3)
    store(bricks[2].dir, NEW)
    end_with(test, healing.Replicas(pool, "existing", "replica 3", bricks=bricks), NEW)


def waiting_count(volume):
    return volume.command("heal", "info").count("may have changes")


def await_acceptance(volume, name):
    """Bricks that return ask again if they have risen above the stamps that were known of them."""
    def is_filled():
        if waiting_count(volume) and "suspect" in map(standing_of, volume.bricks[1:]):
            volume.command("heal", "accept-brick", name)
        return standing_of(volume.bricks[1]) == "filled" and not harness.errno_of(
            read, volume.bricks[1].dir + "/a/b/deleted")

    volume.await_true(is_filled, "the decision takes effect")
    await_standings(volume, "filled", "filled", "filled")


def changes_made_after_a_decision_are_not_dropped_by_it(test, pool):
    volume = volume_with(pool, "outcasts", OLD)
    survivor, *others = volume.bricks
    take_out(volume, 1, 2)
    volume.command("heal", "accept-brick", survivor.name)
    pool[0].kill()
    volume.await_true(lambda: not pool[1].try_gluster("volume", "start", volume.name,
                                                      "force").status, "the others start")
    volume.await_true(lambda: not harness.errno_of(store, volume.dir, NEW), "the others serve")
    pool[0].start()
    volume.await_daemon()
    volume.await_true(lambda: waiting_count(volume) == 2, "both wait for a second decision")
    test.equal([files_in(one.dir) for one in others], [NEW, NEW], "what they keep")
    volume.stop()


def a_backup_without_its_handles_is_no_source(test, pool):
    volume = volume_with(pool, "unpacked", OLD)
    brick, backup = volume.bricks[0], volume.bricks[0].dir + ".backup"
    subprocess.run(["cp", "-a", brick.dir + "/a", backup], check=True)
    store(volume.dir, NEW)
    volume.await_healed()
    volume.stop()
    subprocess.run(["cp", "-aT", "--remove-destination", backup, brick.dir + "/a"], check=True)
    volume.command("heal", "disable")
    volume.command("start")
    test.check(standing_of(brick) != "filled", "the restored brick has no vote")
    volume.command("heal", "enable")
    volume.mounts.clear()
    await_standings(volume, "filled", "filled", "filled")
    end_with(test, volume, NEW)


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
    await_acceptance(volume, survivor)
    volume.await_true(lambda: not harness.errno_of(read, volume.bricks[1].dir + "/a/b/deleted"),
                      "the others are filled from it")
    end_with(test, volume, OLD)


def an_arbiter_does_not_contradict_an_accepted_brick(test, pool):
    volume = volume_with(pool, "arbiter", OLD, "replica 3 arbiter 1")
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
    volume.await_daemon()
    take_out(volume, 1)
    volume.command("heal", "accept-brick", volume.bricks[0].name)
    volume.command("heal", "enable")
    restart(volume)
    await_acceptance(volume, volume.bricks[0].name)
    volume.await_true(lambda: not harness.errno_of(read, volume.bricks[1].dir + "/a/b/deleted"),
                      "the other data brick is filled from it")
    end_with(test, volume, OLD)


def a_decision_does_not_empty_a_file_that_the_brick_has_only_named(test, pool):
    """Before the decision, a client gives that brick the arbiter's names."""
    volume = volume_with(pool, "named", OLD, "replica 3 arbiter 1")
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
    volume.await_daemon()
    take_out(volume, 1)
    for name, error in ("created", errno.ENOTCONN), ("deleted", errno.ENOENT):
        test.equal(harness.errno_of(read, f"{volume.dir}/a/b/{name}"), error, "reading " + name)
    test.equal(set(os.listdir(volume.bricks[0].dir + "/a/b")), set(NEW), "that brick's names")
    volume.command("heal", "accept-brick", volume.bricks[0].name)
    volume.command("heal", "enable")
    restart(volume)
    volume.await_true(lambda: "created" in volume.command("heal", "info", "split-brain"),
                      "the file is listed")
    test.equal(harness.errno_of(read, volume.dir + "/a/b/created"), errno.EIO, "reading it")
    volume.command("heal", "split-brain", "latest-mtime", "/a/b/created")    # as health advises
    end_with(test, volume, {name: OLD.get(name, NEW[name]) for name in NEW})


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


def a_second_reset_waits_until_the_rest_is_current(test, pool):
    volume = volume_with(pool, "second", OLD)
    new, current = volume.bricks[1:]
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
    take_out(volume, 1)
    shutil.rmtree(new.dir)
    os.mkdir(new.dir)
    volume.command("reset-brick", new.name, new.name, "commit", "force")
    volume.refuses(f"reset-brick {current.name} start", "The remaining bricks lack changes")
    volume.command("heal", "enable")
    end_with(test, volume, NEW)


def a_reset_keeps_a_copy_that_only_the_arbiter_vouches_for(test, pool):
    volume = volume_with(pool, "vouched", OLD, "replica 3 arbiter 1")
    current = volume.bricks[1]
    volume.command("heal", "disable")
    with volume.outage(0):
        healing.write(volume.dir + "/a/b/same", b"new", 0)
        test.run(["sync", volume.dir + "/a/b/same"])
    volume.await_daemon()
    take_out(volume, 1)
    for name in ("vouched-client-0", "dirty"):  # as if the blame had not reached it
        os.removexattr(current.dir + "/a/b/same", "trusted.afr." + name)
    volume.command("reset-brick", current.name, current.name, "commit", "force")
    volume.command("heal", "enable")
    end_with(test, volume, {**OLD, "same": b"new"})


def a_brick_that_clients_have_emptied_can_be_accepted(test, pool):
    volume = volume_with(pool, "cleared", OLD, "replica 3 arbiter 1")
    current = volume.bricks[1]
    volume.command("heal", "disable")
    with volume.outage(0):
        shutil.rmtree(volume.dir + "/a")
    volume.await_daemon()
    take_out(volume, 1)
    volume.command("reset-brick", current.name, current.name, "commit", "force")
    volume.command("heal", "enable")
    volume.await_true(lambda: "changes that the others lack" in volume.command("heal", "info"),
                      "heal info asks for a decision")
    volume.command("heal", "accept-brick", current.name)
    volume.check_healed()
    test.equal(os.listdir(volume.mount("ours")), [], "nothing has come back")
    volume.stop()


def a_deleted_file_is_not_read_from_a_brick_that_missed_a_write(test, pool):
    volume = volume_with(pool, "deleted", {}, "replica 2")
    with open(volume.dir + "/file", "w+b", buffering=0) as file:
        file.write(b"old")
        os.fsync(file.fileno())
        os.unlink(file.name)
        volume.command("heal", "disable")
        with volume.outage(0):
            os.pwrite(file.fileno(), b"new", 0)
            os.fsync(file.fileno())
        volume.await_daemon()
        spare, = pool.new_bricks(1)
        replacement = f"replace-brick {volume.bricks[1].name} {spare.name} commit force"
        volume.refuses(replacement, "The remaining bricks lack changes")
        os.rename(volume.bricks[1].dir, volume.bricks[1].dir + ".dead")
        volume.bricks[1].kill()
        volume.command("heal", "accept-brick", volume.bricks[0].name)
        volume.command(*replacement.split())
        volume.command("heal", "enable")
        volume.bricks[1] = spare
        volume.await_healed()
        volume.await_clients()
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        test.check(harness.errno_of(os.pread, file.fileno(), 3, 0), "the read fails")
    volume.stop()


def a_stale_copy_of_a_deleted_file_stays_unread_after_two_replacements(test, pool):
    volume = volume_with(pool, "abandoned", {"file": b"old"}, "replica 3")
    second = pool.mount("abandoned")
    writer = os.open(volume.dir + "/a/b/file", os.O_RDWR)
    reader = os.open(second.dir + "/a/b/file", os.O_RDONLY | os.O_DIRECT)
    os.unlink(volume.dir + "/a/b/file")
    volume.command("heal", "disable")
    with volume.outage(2):
        os.pwrite(writer, b"new", 0)
        os.fsync(writer)
    for index, spare in enumerate(pool.new_bricks(2)):
        volume.command("replace-brick", volume.bricks[index].name, spare.name, "commit", "force")
        volume.bricks[index] = spare
        volume.command("heal", "enable")
        volume.await_healed()
        volume.await_clients()
    page = mmap.mmap(-1, mmap.PAGESIZE)
    test.check(harness.errno_of(os.preadv, reader, [page], 0), "the read fails")
    os.close(writer)
    os.close(reader)
    second.umount()
    volume.stop()


def starts_of(fds):
    for fd in fds:
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    return [harness.errno_of(os.pread, fd, 6, 0) or os.pread(fd, 6, 0) for fd in fds]


def read_while_a_burst_ends(test, last_brick, readers):
    """For a moment, only one brick still has the dirty mark. The other has missed nothing."""
    paths = glob.glob(last_brick.dir + "/.glusterfs/unlink/*-*-*-*-*")
    for path in paths:
        os.setxattr(path, "trusted.afr.dirty", b"\0\0\0\1" + bytes(8))
    test.equal(starts_of(readers), [b"newold"] * 8, "what is read while a burst ends")
    for path in paths:
        os.setxattr(path, "trusted.afr.dirty", bytes(12))


def a_deleted_file_is_healed_while_it_is_open(test, pool):
    """Half of the files are deleted during the outage, so that brick still has their names."""
    names = [f"file{number}" for number in range(8)]
    volume = volume_with(pool, "nameless", dict.fromkeys(names, b"old" * 100000), "replica 2")
    second = pool.mount("nameless")
    writers = [os.open(f"{volume.dir}/a/b/{name}", os.O_RDWR) for name in names]
    readers = [os.open(f"{second.dir}/a/b/{name}", os.O_RDONLY) for name in names]
    for name in names[:4]:
        os.unlink(f"{volume.dir}/a/b/{name}")
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, {})
        for fd in writers:
            os.pwrite(fd, b"new", 0)
            os.fsync(fd)
    volume.await_clients()
    test.equal(starts_of(readers), [b"newold"] * 8, "what another client reads before the heal")
    volume.command("heal", "enable")
    volume.await_healed()
    kept = glob.glob(volume.bricks[0].dir + "/.glusterfs/unlink/*-*-*-*-*")
    test.equal([read(path)[:6] for path in kept], [b"newold"] * 8, "the returned brick's copies")
    for fd in writers[::2]:
        os.pwrite(fd, b"new", 0)
        os.fsync(fd)
    volume.await_healed()
    read_while_a_burst_ends(test, volume.bricks[1], readers)
    spare, = pool.new_bricks(1)
    volume.command("replace-brick", volume.bricks[1].name, spare.name, "commit", "force")
    volume.bricks[1] = spare
    volume.await_healed()
    volume.await_clients()
    test.equal(starts_of(readers), [b"newold"] * 8, "what another client reads")
    test.equal(starts_of(writers), [b"newold"] * 8, "what the writer reads")
    for fd in writers + readers:
        os.close(fd)
    second.umount()
    volume.stop()


def a_set_shrinks_only_to_current_bricks(test, pool):
    volume = volume_with(pool, "shrunk", OLD)
    removal = f"remove-brick replica 2 {volume.bricks[2].name} force"
    volume.command("heal", "disable")
    with volume.outage(0):
        store(volume.dir, NEW)
        volume.refuses(removal, "not running")
        others = " ".join(brick.name for brick in volume.bricks[1:])
        volume.refuses(f"remove-brick replica 1 {others} force", "not running")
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
    spare = pool.new_bricks(1)[0].name
    volume.refuses(f"replace-brick {current.name} {spare} commit force", "accept-brick")
    test.equal(files_in(current.dir), NEW, "the current copy")
    volume.command("heal", "accept-brick", current.name)
    end_with(test, volume, NEW)


def a_brick_that_holds_the_quorum_is_not_replaced(test, pool):
    volume = volume_with(pool, "needed", OLD, "replica 3")
    spare = pool.new_bricks(1)[0].name
    with volume.outage(2):
        volume.await_true(lambda: "not connected" in volume.command("heal", "info"),
                          "the heal daemon misses the brick")
        volume.refuses(f"replace-brick {volume.bricks[1].name} {spare} commit force", "lose quorum")
        store(volume.dir, NEW)
    end_with(test, volume, NEW)


def a_dead_disk_does_not_fail_commands_on_other_bricks(test, pool):
    bricks = pool.create("dead", "2 x replica 3").bricks
    os.rename(bricks[0].dir, bricks[0].dir + ".dead")
    cluster.kill(bricks[0].server.pids(bricks[0].dir))
    for words in (f"reset-brick dead {bricks[3].name} start",
                  f"reset-brick dead {bricks[3].name} {bricks[3].name} commit force"):
        pool[0].gluster("volume", *words.split())
    test.check(bricks[3].server.pids(bricks[3].dir), "the brick that was reset runs")
    spare = pool.new_bricks(1)[0]
    replace = f"volume replace-brick dead {bricks[3].name} {spare.name} commit force".split()
    test.await_true(lambda: pool[0].try_gluster(*replace).status == 0,
                    "a brick of the other set is replaced", 60)
    pool[0].gluster("volume", "stop", "dead")


def glusterfs_clients_do_not_count_an_unfilled_brick(test, pool):
    volume = volume_with(pool, "old", OLD, "distribute 1", client="genuine")
    new = pool.new_bricks(3)[1:]
    volume.refuses(f"add-brick replica 3 {new[0].name} {new[1].name} force",
                   "one replica at a time")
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
         a_backup_without_xattrs_is_no_source, a_volume_is_created_over_one_brick_with_files,
         a_snapshot_does_not_catch_up_while_its_witness_is_away,
         a_brick_that_keeps_only_its_dot_files_is_refilled,
         fsync_fails_after_the_disk_was_mounted_again,
         xattrs_leave_room_for_marks, a_lost_file_is_not_served_as_an_empty_one,
         pending_heals_keep_a_volume_from_being_renamed,
         swapped_disks_do_not_start, lost_bricks_are_dropped_only_after_a_decision,
         an_arbiter_does_not_contradict_an_accepted_brick,
         a_decision_does_not_empty_a_file_that_the_brick_has_only_named,
         changes_made_after_a_decision_are_not_dropped_by_it,
         a_backup_without_its_handles_is_no_source,
         a_reset_keeps_a_copy_that_only_the_arbiter_vouches_for,
         a_second_reset_waits_until_the_rest_is_current,
         a_brick_that_clients_have_emptied_can_be_accepted,
         a_deleted_file_is_not_read_from_a_brick_that_missed_a_write,
         a_deleted_file_is_healed_while_it_is_open,
         a_stale_copy_of_a_deleted_file_stays_unread_after_two_replacements,
         a_reset_does_not_discard_the_only_current_copy, a_set_shrinks_only_to_current_bricks,
         a_copy_of_the_only_current_brick_waits_for_a_decision,
         a_brick_that_holds_the_quorum_is_not_replaced,
         a_stopped_volume_starts_without_a_dead_disk,
         a_dead_disk_does_not_fail_commands_on_other_bricks,
         glusterfs_clients_do_not_count_an_unfilled_brick)


def main(test):
    with test.step("start", limit=120):
        pool = cluster.Cluster(test, servers=3)
    for case in CASES:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=300):
                case(test, pool)


harness.main(main, __doc__, selection.add_argument)
