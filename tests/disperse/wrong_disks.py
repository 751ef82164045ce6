#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks that are swapped, copied, restored or new give a refusal or an error, never wrong bytes."""
import errno
import os
import shutil

import support
from support import LIMIT_S, MIB

import cluster  # isort: skip
import harness
import healing


def filled_volume(pool, name, sets=1, options=None):
    volume = support.Dispersed(pool, name, 2, 1, options, bricks=pool.new_bricks(3 * sets))
    fill(volume)
    return volume


def fill(volume):
    for number in range(12):
        healing.write(f"{volume.dir}/{number}", volume.test.random.randbytes(5000))
    volume.await_healed()


def stop(volume):
    volume.stop()
    volume.mounts.clear()


def swap(first, second):
    for source, target in (first, first + "~"), (second, first), (first + "~", second):
        os.rename(source, target)


def disks_keep_their_places(pool):
    volume = filled_volume(pool, "swapped", 2)
    expected, dirs = support.tree(volume.dir), [brick.dir for brick in volume.bricks]
    stop(volume)
    for other, text in (1, "another brick's fragments"), (3, "of another set"):
        swap(dirs[0], dirs[other])
        volume.refuses("start", text)
        swap(dirs[0], dirs[other])
    shutil.rmtree(dirs[1])
    pool.test.run(["cp", "-a", dirs[0], dirs[1]])
    volume.command("heal", "accept-brick", volume.bricks[1].name)
    volume.refuses("start", "(1 of 2+1, not 2 of 2+1)")
    shutil.rmtree(dirs[1])
    os.mkdir(dirs[1])
    volume.command("start", "force")
    root = volume.mount("ours")
    volume.await_true(lambda: support.marks(volume.bricks[0]) == support.marks(volume.bricks[1]),
                      "the emptied brick is rebuilt")
    volume.await_healed()
    with volume.without([0]):
        volume.check_tree(root, expected, "the files, read from it")
    stop(volume)


def old_bricks_make_a_volume_only_in_order(pool):
    volume = filled_volume(pool, "old")
    expected, bricks = support.tree(volume.dir), volume.bricks
    stop(volume)
    volume.command("delete")

    def refuses(order, text):
        names = " ".join(bricks[index].name for index in order)
        volume.refuses(f"create disperse 3 redundancy 1 {names} force", text)

    refuses([1, 0, 2], "it holds fragment 2 of 2+1")
    os.unlink(bricks[2].dir + "/.glusterfs/fragment")
    refuses([0, 1, 2], "does not say which fragment")
    healing.write(bricks[2].dir + "/.glusterfs/fragment", b"3 of 2+1\n")
    volume = support.Dispersed(pool, "new", 2, 1, bricks=bricks)
    volume.check_rebuilt(volume.dir, expected, [2])
    stop(volume)


def a_backup_without_handles_is_noticed(pool):
    volume = filled_volume(pool, "restored")
    brick = volume.bricks[0]
    pool.test.run(["cp", "-a", brick.dir, brick.dir + ".backup"])
    shutil.rmtree(brick.dir + ".backup/.glusterfs")
    fill(volume)
    volume.command("reset-brick", brick.name, "start")
    shutil.rmtree(brick.dir)
    os.rename(brick.dir + ".backup", brick.dir)
    volume.refuses(f"reset-brick {brick.name} {brick.name} commit force", "without .glusterfs")
    os.makedirs(brick.dir + "/.glusterfs", exist_ok=True)
    healing.write(brick.dir + "/.glusterfs/fragment", b"1 of 2+1\n")
    volume.command("reset-brick", brick.name, brick.name, "commit", "force")
    volume.await_healed()
    pool.test.equal(support.marks(brick), support.marks(volume.bricks[1]),
                    "self-heal has found the stale files")
    stop(volume)


def a_new_disk_denies_no_block(pool):
    """One brick has missed a block and another has lost it, so it is no hole."""
    test = pool.test
    volume = filled_volume(pool, "sharded", 1, {"features.shard": "on",
                                                "features.shard-block-size": "4MB"})
    healing.write(volume.dir + "/0", b"x", 5 * MIB)
    os.truncate(volume.dir + "/0", 20 * MIB)
    volume.await_healed()
    volume.command("heal", "disable")
    missed, lost, holder = volume.bricks
    missed.server.kill()
    healing.write(volume.dir + "/0", b"x" * 4096, 9 * MIB)
    volume.mounts.pop().umount()
    missed.server.start()
    lost.server.kill()
    shutil.rmtree(lost.dir)
    os.mkdir(lost.dir)
    lost.server.start()
    volume.await_true(lambda: pool[0].try_gluster("volume", "start", "sharded", "force").status == 0
                      and lost.server.pids(lost.dir), "the new disk starts")

    def check_block(what):
        def read():
            with open(volume.dir + "/0", "rb") as file:
                return os.pread(file.fileno(), 4096, 9 * MIB)

        test.check(harness.errno_of(read) in (errno.EIO, errno.ENOTCONN, errno.ESTALE), what)

    volume.dir = volume.mount("ours")
    check_block("the block gives an error")
    holder.server.kill()
    check_block("also without the brick that has it")
    holder.server.start()


def lost_files_are_not_empty(pool):
    volume = filled_volume(pool, "lost")
    for brick in volume.bricks[:2]:
        brick.server.kill()
    for brick in volume.bricks[:2]:
        shutil.rmtree(brick.dir)
        os.mkdir(brick.dir)
        brick.server.start()
    volume.await_true(lambda: pool[0].try_gluster("volume", "start", "lost", "force").status == 0
                      and all(os.path.exists(f"{brick.dir}/{number}") for number in range(12)
                              for brick in volume.bricks), "the new disks get the names")
    last, (new,) = volume.bricks[2], pool.new_bricks(1)
    volume.await_true(lambda: pool[0].try_gluster("volume", "replace-brick", "lost", last.name,
                                                  new.name, "commit", "force").status == 0,
                      "the last brick is replaced")
    volume.bricks[2] = new
    volume.await_clients()
    volume.await_true(lambda: os.path.exists(new.dir + "/0"), "it gets the names too")
    pool.test.equal(harness.errno_of(healing.read, volume.dir + "/0"), errno.EIO,
                    "a file that has only blank fragments")
    os.unlink(volume.dir + "/0")
    stop(volume)


def an_open_deleted_file_keeps_its_bricks(pool):
    volume = filled_volume(pool, "deleted")
    first, second = pool.new_bricks(2)
    data = healing.read(volume.dir + "/0")
    with open(volume.dir + "/0", "r+b", buffering=0) as file:
        os.unlink(volume.dir + "/0")
        volume.command("replace-brick", volume.bricks[0].name, first.name, "commit", "force")
        volume.bricks[0] = first
        volume.await_true(lambda: os.path.exists(first.dir + "/11"), "the new brick is filled")
        volume.await_healed()
        replace = f"replace-brick {volume.bricks[1].name} {second.name} commit force"
        volume.refuses(replace, "deleted file")
        volume.refuses(f"reset-brick {volume.bricks[1].name} start", "deleted file")
        os.pwrite(file.fileno(), b"new", 0)
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        pool.test.check(file.read() == b"new" + data[3:], "the file is still of use")
    volume.command(*replace.split())
    volume.refuses(f"remove-brick {first.name} force", "whole sets of 3")
    for count in 1, 4, -1:
        volume.refuses(f"set disperse.quorum-count {count}", "between 2 and 3")
    stop(volume)


def run(test):
    pool = cluster.Cluster(test)
    for case in (disks_keep_their_places, old_bricks_make_a_volume_only_in_order,
                 a_backup_without_handles_is_noticed, an_open_deleted_file_keeps_its_bricks,
                 lost_files_are_not_empty, a_new_disk_denies_no_block):
        with test.step(case.__name__.replace("_", " "), LIMIT_S):
            case(pool)


if __name__ == "__main__":
    harness.main(run, __doc__)
