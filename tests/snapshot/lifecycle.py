#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On each file system and volume type, a snapshot keeps the whole tree, is read-only, and can be
cloned, restored and deleted."""
import errno
import os
import random
import re

import support
import harness
import healing
import trees

CASES = [("subvolume", "replica 3 arbiter 1", {}), ("ext4", "distribute 1", {}),
         ("xfs", "2 x replica 3", {"features.shard": "on", "features.shard-block-size": "4MB"}),
         ("btrfs", "distribute 2", {}), ("xfs", "replica 2 thin-arbiter 1", {}),
         ("xfs", "distribute 3", {}), ("subvolume", "replica 2", {})]
DEEP = "/d" * 45
METHODS = {"xfs": "reflink", "subvolume": "btrfs", "btrfs": "reflink", "ext4": "copy"}


def nothing_changes_it(test, site, name, mount):
    """Not even a client that claims to be an internal one, and has no read-only layer."""
    text = site.here.gluster("system::", "getspec", f"/snaps/{name}-a/{name}")
    text = re.sub(r".*option (username|password|read-only) .*\n", "", text)
    forged = harness.Mount(test, "ours", volfile=text, extra_args=["--client-pid=-6"]).mount()
    for root in (mount.dir, forged.dir):
        for change in (lambda path: open(path, "r+b"), os.unlink, lambda path: os.chmod(path, 0),
                       lambda path: os.mkdir(path + "2"),
                       lambda path: os.setxattr(path, "user.a", b"1")):
            test.equal(harness.errno_of(change, root + "/secret"), errno.EROFS, "a change")
    forged.umount()
    result = test.run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "cat",
                       "secret"], cwd=mount.dir, ok=None)
    test.check("Permission denied" in result.text, "modes apply: " + result.text)


def round_trip(test, site, name, kind, volume, disks):
    generator = random.Random(test.seed)
    live = site.mount(name)
    trees.fill_named(live.dir, "tree", generator, test.number(40, 400), with_acls=True)
    deep = live.dir + DEEP
    os.makedirs(deep)
    support.write_synced(deep + "/large", generator.randbytes(9 * support.MIB))
    support.write_synced(live.dir + "/secret", b"secret")
    os.chmod(live.dir + "/secret", 0o600)
    with open(live.dir + "/reserved", "wb") as file:
        os.posix_fallocate(file.fileno(), support.MIB, support.MIB)     # after a hole
    first = support.describe(live.dir)
    if kind == "ext4":
        site.refuses(f"snapshot create no {name}", "Snapshots need XFS with reflink=1")
    force = ["force"] * (kind == "ext4")
    site.take(name + "-a", name, *force)
    trees.change(live.dir + "/tree", generator, test.number(10, 100))
    healing.write(deep + "/large", b"changed", 5 * support.MIB)
    second = support.describe(live.dir)
    site.take(name + "-b", name, *force)
    live.umount()

    mount = site.open(name + "-a", name)
    bricks = site.json("status", name + "-a")["details"][0]["bricks"]
    test.equal({(one["method"], bool(one["pid"])) for one in bricks}, {(METHODS[kind], True)},
               "the method")
    nothing_changes_it(test, site, name, mount)
    site.check_tree(mount.dir, first, "the snapshot")
    if kind == "ext4":
        beyond = os.stat(mount.dir + "/reserved").st_blocks * 512 - support.MIB
        test.check(0 <= beyond <= 4096, f"preallocation, and {beyond} bytes for xattrs")

    site.snapshot("clone", name + "-clone", name + "-a")
    site.here.gluster("volume", "start", name + "-clone")
    clone = site.mount(name + "-clone")
    site.check_tree(clone.dir, first, "the clone")
    os.unlink(clone.dir + "/secret")
    test.equal(healing.read(mount.dir + "/secret"), b"secret", "the clone is independent")
    mount.umount()

    site.restore(name + "-a", name)
    site.check_mounted(name, first, "the restored volume")
    test.check(volume.bricks[0].name in site.here.gluster("volume", "info", name), "brick paths")
    site.restore(name + "-b", name)
    live = site.mount(name)
    site.check_tree(live.dir, second, "a later snapshot survives a restore")
    support.write_synced(live.dir + "/secret", b"writable")
    site.take(name + "-c", name, *force)
    site.snapshot("delete", "volume", name)
    test.equal(support.describe(clone.dir + DEEP)[b"large"], first[DEEP[1:].encode() + b"/large"],
               "the clone outlives the snapshots")
    test.equal(len(site.copies(disks)), len(bricks), "only the clone's bricks are left")
    test.equal(site.records(name), [], "records")
    for each, its_name in ((live, name), (clone, name + "-clone")):
        each.umount()
        site.here.gluster("volume", "stop", its_name)
    site.here.gluster("volume", "delete", name + "-clone")
    test.run(["rm", "-rf", *site.copies(disks)])


def open_files_do_not_reach_restored_data(test, site):
    site.volume("open", "replica 3", {"features.shard": "on", "features.shard-block-size": "4MB"})
    mount, offsets = site.mount("open"), (0, 5 * support.MIB)
    old = b"old" * 2 * support.MIB
    support.write_synced(mount.dir + "/image", old)
    site.take("before", "open")
    fds = [os.open(mount.dir + "/image", os.O_RDWR | os.O_SYNC) for _ in offsets]
    for fd, offset in zip(fds, offsets):
        os.pwrite(fd, b"new", offset)
    site.restore("before", "open")
    site.await_true(lambda: not harness.errno_of(os.mkdir, mount.dir + "/back"), "the mount serves")
    for fd, offset in zip(fds, offsets):
        test.equal(harness.errno_of(os.pwrite, fd, b"new", offset), errno.EBADFD, f"at {offset}")
        harness.errno_of(os.close, fd)
    with open(mount.dir + "/image", "rb") as file:
        test.check(file.read() == old, "a new descriptor reads the restored data")
    mount.umount()


def main(test):
    site = support.Site(test)
    btrfs = [support.OtherDisk(server, "btrfs") for server in site.pool.servers]
    disks = {"xfs": site.disks, "btrfs": btrfs, "subvolume": btrfs,
             "ext4": [support.OtherDisk(site.here, "ext4")]}
    for number, (kind, layout, options) in enumerate(CASES[:test.number(2, len(CASES))]):
        with test.step(f"{layout} on {kind}", limit=600):
            name = f"v{number}"
            volume = site.volume(name, layout, options, disks[kind], kind == "subvolume")
            round_trip(test, site, name, kind, volume, disks[kind])
    with test.step("files that stay open during a restore", limit=600):
        open_files_do_not_reach_restored_data(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
