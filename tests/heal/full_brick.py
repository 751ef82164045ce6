#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Repairs on a full brick name the lack of space, and finish when there is some again."""
import contextlib
import errno
import os
import pathlib
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import placing


@contextlib.contextmanager
def full(test, disk):
    test.run(["sh", "-c", """mkdir full; cd full; cat /dev/zero > data; sync -f .; n=0
              while ln -s $(seq -s / 200) $((n += 1)); do :; done
              while ln -s x $((n += 1)); do :; done
              while head -c 4096 /dev/zero >> data; do :; done"""], cwd=disk.dir)
    yield
    test.run(["sh", "-ec", "rm -r full; sync -f ."], cwd=disk.dir)


def create(pool, disk, layout):
    name = layout.split()[0] + "s"
    bricks = [*pool.new_bricks(2), cluster.Brick(pool[0], f"{disk.dir}/{name}")]
    return healing.Replicas(pool, name, layout, {"storage.reserve": "0"}, bricks=bricks)


def a_renamed_directory_gets_its_handle_back(test, pool, disk):
    volume = create(pool, disk, "replica 3")
    old, new = pathlib.Path(volume.dir, "old"), pathlib.Path(volume.dir, "new")
    old.mkdir()
    volume.await_healed()
    gfid = str(uuid.UUID(bytes=os.getxattr(volume.bricks[2].dir + "/old", "trusted.gfid")))
    handle = f"{volume.bricks[2].dir}/.glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
    with full(test, disk):
        old.rename(new)
        test.require(not os.path.lexists(handle), "there was no space for the handle")
        test.check(os.path.isdir(volume.mount("ours") + "/new"), "another mount finds it")
    test.await_true(lambda: os.path.isdir(volume.mount("ours") + "/new")
                    and os.path.isdir(handle), "a lookup makes the handle", 20, 2)
    new.rmdir()
    volume.check_healed()


def a_fragment_that_cannot_be_marked_lacks_space(test, pool, disk):
    volume = create(pool, disk, "disperse 3 redundancy 1")
    healing.write(volume.dir + "/file", b"old")
    volume.await_healed()
    # Like a brick that has used up its reserve, and needs a new file for its index.
    test.run(["find", volume.bricks[2].dir + "/.glusterfs", "(", "-name", "spare", "-o", "-name",
              "xattrop-*", ")", "-delete"])
    with full(test, disk):
        healing.write(volume.dir + "/file", b"new", 0)
        test.await_true(lambda: "/file - a brick has no space left" in
                        volume.command("heal", "progress"), "the cause is named", 30, 1)
    volume.await_healed()


def a_directory_that_the_full_brick_lacks_is_not_called_missing(test, pool, disk):
    pool.create("spread", "distribute 2", {"cluster.weighted-rebalance": "off"},
                [*pool.new_bricks(1), cluster.Brick(pool[0], disk.dir + "/spread")])
    top = pool.mount("spread").dir
    with full(test, disk):
        made = [path for path in (f"{top}/{number}" for number in range(60))
                if not harness.errno_of(os.mkdir, path)]
        test.equal({harness.errno_of(os.rename, path, path + "-new") for path in made},
                   {0, errno.ENOSPC}, "the results of renaming them")


def files_below_a_renamed_directory_can_be_deleted(test, pool, disk):
    pool.create("one", "distribute 1", {"storage.reserve": "0", "features.trash": "on"},
                [cluster.Brick(pool[0], disk.dir + "/one")])
    top = pathlib.Path(pool.mount("one").dir)
    (top / "old/inner").mkdir(parents=True)
    (top / "old/inner/file").write_bytes(b"data")
    with full(test, disk):
        (top / "old").rename(top / "new")
        test.equal(harness.errno_of(os.unlink, top / "new/inner/file"), 0, "with the trash on")


def main(test):
    pool = cluster.Cluster(test, 1)
    disk = placing.Disk(pool[0], 320, "xfs")
    for case in (a_renamed_directory_gets_its_handle_back,
                 a_fragment_that_cannot_be_marked_lacks_space,
                 files_below_a_renamed_directory_can_be_deleted,
                 a_directory_that_the_full_brick_lacks_is_not_called_missing):
        with test.step(case.__name__, 180):
            case(test, pool, disk)


if __name__ == "__main__":
    harness.main(main, __doc__)
