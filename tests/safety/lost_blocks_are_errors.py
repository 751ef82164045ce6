#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A sharded volume loses a subvolume. Its images give errors for the lost blocks, never zeros."""
import errno
import os
import shutil
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing

BLOCK, BLOCKS, IMAGES = 4 << 20, 8, 16
OPTION = "features.shard-lost-blocks"


def sharded(clinic, name, volume_type):
    volume = clinic.create(name, volume_type, {
        "features.shard": "on", "features.shard-block-size": "4MB", "cluster.quorum-wait": "0"})
    mount = clinic.pool.mount(name)
    for image in range(IMAGES):
        with open(f"{mount.dir}/{image}", "wb", buffering=0) as file:
            for block in range(BLOCKS):
                os.pwrite(file.fileno(), b"data", block * BLOCK)
            os.fsync(file.fileno())
    mount.umount()
    return volume


def give_new_disks(clinic, name, bricks, has_note=False):
    clinic.here.gluster("volume", "stop", name)
    for brick in bricks:
        os.rename(brick.dir, brick.dir + ".old")
        os.mkdir(brick.dir)
        if has_note:
            healing.write(brick.dir + "/.note", b"")  # a stray file is no data
    return clinic.here.try_gluster("volume", "start", name, "force")


def check_refused(test, result):
    test.check(result.status != 0 and f"{OPTION} on" in result.text, result.text)


def block_of(fd, block):
    try:
        return os.pread(fd, 4, block * BLOCK)
    except OSError as error:
        return error.errno


def check_errors_and_recover(test, clinic, name):
    mount, seen = clinic.pool.mount(name), set()
    images = [entry.path for entry in os.scandir(mount.dir) if entry.stat().st_size]
    for path in images:
        fd = os.open(path, os.O_RDWR)
        blocks = [block_of(fd, block) for block in range(BLOCKS)]
        seen.update(blocks)
        if errno.EIO in blocks:
            lost = blocks.index(errno.EIO)
            test.equal(os.lseek(fd, lost * BLOCK, os.SEEK_DATA), lost * BLOCK, "it is no hole")
            harness.errno_of(os.pwrite, fd, b"x", lost * BLOCK + 1)
            harness.errno_of(os.close, fd)  # either reports the error
            fd = os.open(path, os.O_RDONLY)
            test.equal(block_of(fd, lost), errno.EIO, "a write does not hide the loss")
        os.close(fd)
        os.unlink(path)
    test.equal(seen, {b"data", errno.EIO}, "what the blocks of the remaining images read")
    healing.write(mount.dir + "/new", bytes(BLOCK) + b"tail")
    test.equal(healing.read(mount.dir + "/new")[BLOCK:], b"tail", "a file that is written in order")
    clinic.cure(clinic.see("BLOCKS_LOST", "critical", name))
    clinic.delete(name, mount)


def an_empty_set_waits_for_its_disks_or_a_decision(test, clinic):
    second = sharded(clinic, "set", "2 x replica 3").bricks[3:]
    give_new_disks(clinic, "set", second)
    clinic.await_report(lambda report: any("Mount the old disks" in (one["advice"] or "")
                                           for one in report["findings"]), "the set is empty")
    accept = "volume", "heal", "set", "accept-brick", second[0].name
    check_refused(test, clinic.here.try_gluster(*accept))

    clinic.here.gluster("volume", "stop", "set")
    for brick in second:
        shutil.rmtree(brick.dir)
        os.rename(brick.dir + ".old", brick.dir)
    clinic.here.gluster("volume", "start", "set")
    mount = clinic.pool.mount("set")
    with open(mount.dir + "/0", "rb") as file:
        test.equal({block_of(file.fileno(), block) for block in range(BLOCKS)}, {b"data"},
                   "an image, with the old disks back")
    mount.umount()

    give_new_disks(clinic, "set", second, has_note=True)
    test.await_true(lambda: OPTION in clinic.here.try_gluster(*accept).text,
                    "disks with a stray file wait too")
    clinic.here.gluster("volume", "set", "set", OPTION, "on")
    test.await_true(lambda: clinic.here.try_gluster(*accept).status == 0, "accepted")
    clinic.await_report(lambda report: report["volumes"][0]["sets"][1]["available"],
                        "the set serves")
    check_errors_and_recover(test, clinic, "set")


def an_empty_brick_does_not_start(test, clinic):
    second = sharded(clinic, "one", "distribute 2").bricks[1:]
    clinic.here.gluster("volume", "stop", "one")
    os.rename(second[0].dir + "/.shard", second[0].dir + ".blocks")
    check_refused(test, clinic.here.try_gluster("volume", "start", "one"))
    os.rename(second[0].dir + ".blocks", second[0].dir + "/.shard")
    clinic.here.gluster("volume", "start", "one")
    check_refused(test, give_new_disks(clinic, "one", second, has_note=True))
    clinic.here.gluster("volume", "set", "one", OPTION, "on")
    clinic.here.gluster("volume", "start", "one", "force")
    check_errors_and_recover(test, clinic, "one")


def a_brick_with_blocks_is_not_dropped(test, clinic):
    brick = sharded(clinic, "drop", "distribute 3").bricks[1]
    remove = "volume", "remove-brick", "drop", brick.name, "force"
    check_refused(test, clinic.here.try_gluster(*remove))
    clinic.here.gluster("volume", "set", "drop", OPTION, "on")
    clinic.here.gluster(*remove)
    check_errors_and_recover(test, clinic, "drop")


def a_mount_from_before_the_loss_reads_no_zeros(test, clinic):
    brick = sharded(clinic, "late", "distribute 2").bricks[1]
    mount = clinic.pool.mount("late")
    kept = [name for name in os.listdir(mount.dir) if not os.path.exists(f"{brick.dir}/{name}")]
    fds = [os.open(f"{mount.dir}/{name}", os.O_RDONLY) for name in kept]
    clinic.here.gluster("volume", "reset-brick", "late", brick.name, "start")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    clinic.here.gluster("volume", "set", "late", OPTION, "on")
    clinic.here.gluster("volume", "start", "late", "force")
    test.check("option topology-epoch 1" in clinic.here.gluster("system::", "getspec", "late"),
               "bricks can tell which clients have the option")
    seen = {block_of(fd, block) for fd in fds for block in range(BLOCKS)}
    test.check(b"data" in seen and bytes(4) not in seen, f"data or errors: {seen}")
    for fd in fds:
        os.close(fd)
    clinic.delete("late", mount)


def a_brick_that_is_emptied_while_it_runs_serves_no_zeros(test, clinic):
    brick = sharded(clinic, "live", "distribute 2").bricks[1]
    used = clinic.pool.mount("live")
    kept = [name for name in os.listdir(used.dir) if not os.path.exists(f"{brick.dir}/{name}")]
    with open(f"{used.dir}/{kept[0]}", "rb", buffering=0) as file:
        test.equal({block_of(file.fileno(), block) for block in range(BLOCKS)}, {b"data"}, "before")
    fds = [os.open(f"{mount.dir}/{name}", os.O_RDONLY)
           for mount in (used, clinic.pool.mount("live")) for name in kept]
    for name in os.listdir(brick.dir):
        path = f"{brick.dir}/{name}"
        (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
    seen = {block_of(fd, block) for fd in fds for block in range(BLOCKS)}
    test.check(b"data" in seen and bytes(4) not in seen, f"data or errors: {seen}")
    for fd in fds:
        os.close(fd)
    clinic.delete("live", used)


def bricks_that_never_ran_need_no_decision(test, clinic):
    """An earlier release has created the volume, and has stored no standings."""
    bricks = clinic.pool.new_bricks(3)
    clinic.here.gluster("volume", "create", "unused", "replica", "3",
                        *(brick.name for brick in bricks), "force")
    for brick in bricks:
        shutil.rmtree(brick.dir + "/.glusterfs/mortar")
    clinic.here.gluster("volume", "start", "unused")
    mount = clinic.pool.mount("unused")
    test.await_true(lambda: not harness.errno_of(os.mkdir, mount.dir + "/d"), "the volume serves")
    clinic.delete("unused", mount)


def main(test):
    clinics.Clinic(test).run_cases([
        an_empty_set_waits_for_its_disks_or_a_decision, an_empty_brick_does_not_start,
        a_brick_with_blocks_is_not_dropped, a_mount_from_before_the_loss_reads_no_zeros,
        a_brick_that_is_emptied_while_it_runs_serves_no_zeros,
        bricks_that_never_ran_need_no_decision])


harness.main(main, __doc__, clinics.add_arguments)
