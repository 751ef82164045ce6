#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-vhost-user-blk through power cuts, lost locks and kills at random moments."""
import contextlib
import fcntl
import random
import struct

import back_end
import front_end
from back_end import BLOCK
from front_end import IOERR, OK, OUT, PAGE

import cluster
import harness
import loop_mount
import power
import selection

RANDOM = random.Random(1)
OFFSETS = range(0, 4 * BLOCK, BLOCK)
DISKS = []


def remote_guest(image, *options, **more):
    image.pool.test.run(["sync", str(image.path), str(image.path.parent)])
    served = image.serve(*options, host=image.pool.client)
    return served, served.guest(**more)


def write_blocks(test, guest, offsets=OFFSETS):
    data = RANDOM.randbytes(PAGE)
    test.equal({guest.write(at, data) for at in offsets}, {OK}, "a write to each block")
    return data


def restore_power(image, disks):
    power.restore(disks)
    image.pool.test.await_true(
        lambda: harness.bricks_connected(image.path.parent) == len(image.volume.bricks) and
        not harness.errno_of(image.read, 0, PAGE), "the volume is back", back_end.LIMIT_S)


def survives_a_power_cut(test, image, served, data):
    served.kill9()
    power.cut(DISKS)
    restore_power(image, DISKS)
    test.check(all(image.read(at, PAGE) == data for at in OFFSETS), "the data survives")


def flushed_writes_are_durable(test, image):
    served, guest = remote_guest(image)
    data = write_blocks(test, guest)
    test.equal(guest.flush(), OK, "the flush")
    survives_a_power_cut(test, image, served, data)
    served.start()
    test.equal(guest.reconnect().flush(), OK, "the guest goes on without an error")


def a_driver_without_flush_writes_through(test, image):
    served, guest = remote_guest(image, without=front_end.F_FLUSH)
    survives_a_power_cut(test, image, served, write_blocks(test, guest))


def a_flush_covers_the_previous_process(test, image):
    served, guest = remote_guest(image)
    data = write_blocks(test, guest)
    served.kill9()
    served.start()
    test.equal(guest.reconnect().flush(), OK, "the flush")
    survives_a_power_cut(test, image, served, data)


def a_migration_flushes(test, image):
    served, guest = remote_guest(image)
    data = write_blocks(test, guest)
    guest.start_logging()
    guest.stop()
    survives_a_power_cut(test, image, served, data)


def cut_after_writes(test, image, disks, offsets=OFFSETS):
    served, guest = remote_guest(image)
    guest.flush()
    data = write_blocks(test, guest, offsets)
    served.kill9()
    power.cut(disks)
    restore_power(image, disks)
    served.start()
    return served, guest.reconnect(), data


def lose_writes(test, image):
    """With direct I/O only a write to a hole can be lost, and only until the brick's journal is
    committed. On a busy host that can happen before the cut, so there are further holes."""
    for shift in range(0, 8 * PAGE, 2 * PAGE):
        offsets = [at + shift for at in OFFSETS]
        served, guest, data = cut_after_writes(test, image, DISKS, offsets)
        if any(guest.read(at, PAGE) != data for at in offsets):
            return guest
        guest.close()
        served.stop()
    raise harness.Failed("no power cut has lost unflushed data")


def a_loss_between_two_processes_fails_one_flush(test, image):
    guest = lose_writes(test, image)
    test.equal([guest.flush(), guest.flush()], [IOERR, OK], "two flushes")


def a_loss_follows_a_migration(test, image):
    guest = lose_writes(test, image)
    guest.migrate(image.serve().socket).close()
    test.equal([guest.flush(), guest.flush()], [IOERR, OK], "two flushes")


def the_reboot_of_one_replica_is_no_loss(test, image):
    _, guest, data = cut_after_writes(test, image, DISKS[:1])
    test.equal(guest.flush(), OK, "the flush")
    test.check(all(guest.read(at, PAGE) == data for at in OFFSETS), "the data")


def is_fenced(test, image, served, guest):
    before = [image.read(at, PAGE) for at in OFFSETS]
    for when in ("when it wakes", "after a restart"):
        test.equal({guest.write(at, b"z" * PAGE) for at in reversed(OFFSETS)} | {guest.flush()},
                   {IOERR}, "the old guest's requests " + when)
        served.stop()
        served.start()
        guest.reconnect()
    test.check([image.read(at, PAGE) for at in OFFSETS] == before, "they change nothing")


def a_new_guest_fences_a_frozen_one(test, image):
    served, guest = remote_guest(image)
    write_blocks(test, guest)
    with back_end.frozen([served.pid]):
        heir = image.serve("--lock-wait=100").guest()
        write_blocks(test, heir)
    is_fenced(test, image, served, guest)
    write_blocks(test, heir)


def qemu_on_a_mount_fences_a_frozen_guest(test, image):
    served, guest = remote_guest(image)
    write_blocks(test, guest)
    with back_end.frozen([served.pid]):
        test.await_true(lambda: "wrote" in image.qemu_write(), "QEMU gets the image", pause_s=1)
    is_fenced(test, image, served, guest)


def kills_under_load(test, image):
    """Each page is overwritten after its replay, so an old write that landed late would show."""
    served, spare = image.serve(), image.serve()
    guest, places = served.guest(), [at + PAGE * n for at in OFFSETS for n in range(25)]
    for number in range(6):
        writes = [guest.submit(OUT, at, b"o" * PAGE, queue=at // PAGE % 2) for at in places]
        for write in writes if number == 1 else writes[:RANDOM.randrange(20)]:
            write.wait()
        served.kill9()
        served.start()
        guest.reconnect()
        if number % 2:      # while the new process still waits for the lock
            guest.migrate(spare.socket).close()
            served, spare = spare, served
        data = RANDOM.randbytes(PAGE)
        test.equal({write.wait() for write in writes} | {guest.write(at, data) for at in places} |
                   {guest.flush()}, {OK}, "all requests complete once")
        test.check(all(image.read(at, PAGE) == data for at in places), "the newest data stays")


def is_unlocked(file):
    found = fcntl.fcntl(file, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
    return struct.unpack_from("h", found)[0] == fcntl.F_UNLCK


def a_replay_waits_for_writes_that_a_brick_still_has(test, image):
    served, guest = remote_guest(image)
    write_blocks(test, guest)
    with image.path.open() as file, contextlib.ExitStack() as stack:
        stack.enter_context(loop_mount.frozen(DISKS[0].dir))
        write = guest.submit(OUT, BLOCK, b"o" * PAGE)
        harness.wait_for(write.is_done, 1)
        served.kill9()
        test.check(not harness.wait_for(lambda: is_unlocked(file), 4)[0],
                   "the killed process keeps its lock while its write is stuck")
    served.start()
    guest.reconnect()
    test.equal((write.wait(), guest.write(BLOCK, b"n" * PAGE), image.read(BLOCK, PAGE)),
               (OK, OK, b"n" * PAGE), "the replay, and a newer write")


def preallocated_space_is_writable_on_a_full_brick(test, image):
    test.run(["fallocate", "-l", str(BLOCK), str(image.path)])
    _, guest = remote_guest(image)
    holes = iter(range(2 * BLOCK, 4 * BLOCK, 4 * PAGE))
    image.pool[0].gluster("volume", "set", image.volume.name, "storage.reserve", "2GB")
    test.await_true(lambda: guest.write(next(holes), bytes(PAGE)) == IOERR, "it is full", pause_s=1)
    test.equal(guest.write(BLOCK // 2, b"x" * PAGE), OK, "a first write to preallocated space")
    image.pool[0].gluster("volume", "reset", image.volume.name, "storage.reserve")
    test.await_true(lambda: guest.write(next(holes), bytes(PAGE)) == OK, "it has room", pause_s=1)


def the_lock_leaves_a_removed_brick(test, image):
    def command(verb, *words):
        return image.pool[0].gluster("volume", verb, image.volume.name, *words)

    served, guest = remote_guest(image)
    old = image.volume.bricks[0].name
    write_blocks(test, guest)
    command("add-brick", DISKS[1].brick("larger").name, "force")
    command("remove-brick", old, "start")
    test.await_true(lambda: "in progress" not in command("remove-brick", old, "status"),
                    "the image moves", pause_s=1)
    command("remove-brick", old, "commit")
    write_blocks(test, guest)
    test.await_true(lambda: served.count_logged("graph was edited") == 2, "the client follows")
    test.equal(served.count_logged("postponing"), 0, "delays for locks on the removed brick")
    test.check("lock" in image.qemu_write(), "the image is still locked")


def main(test):
    pool = cluster.Cluster(test)
    back_end.install_groups(pool)
    DISKS.extend(power.Disk(server) for server in pool.servers)
    common = [kills_under_load, a_new_guest_fences_a_frozen_one,
              qemu_on_a_mount_fences_a_frozen_guest, flushed_writes_are_durable,
              a_flush_covers_the_previous_process, a_loss_between_two_processes_fails_one_flush]
    back_end.run_cases(pool, pool.create("single", bricks=[DISKS[0].brick("single")]), [
        a_replay_waits_for_writes_that_a_brick_still_has, *common,
        a_driver_without_flush_writes_through, a_migration_flushes, a_loss_follows_a_migration,
        preallocated_space_is_writable_on_a_full_brick, the_lock_leaves_a_removed_brick])
    volume = pool.create("virt", "replica 3", back_end.VIRT, [disk.brick("virt") for disk in DISKS])
    back_end.run_cases(pool, volume, [the_reboot_of_one_replica_is_no_loss, *common])


harness.main(main, __doc__, selection.add_argument, leases=True)
