#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`cp` of a large file shares its blocks on every replica, unless a replica's source is stale."""
import os

import support
import harness
import healing

SHARDED = {"features.shard": "on", "features.shard-block-size": "8MB"}
CASES = [("replica 3 arbiter 1", SHARDED), ("replica 3", SHARDED), ("replica 3", {}),
         ("replica 3 arbiter 1", {}), ("distribute 1", SHARDED)]
SIZE = 40 * support.MIB + 1234


def used(site):
    return [support.used_bytes(disk.dir) for disk in site.disks]


def blocks_are_shared(test, site, name, root, data):
    before = used(site)
    test.run(["cp", root + "/image", root + "/copy"])
    test.run(["sync", root + "/copy"])
    growth = [after - earlier for after, earlier in zip(used(site), before)]
    test.check(max(growth) < SIZE // 8, f"the disks grew by {growth}")
    healing.write(root + "/image", b"changed", 20 * support.MIB)
    with open(root + "/copy", "rb") as source, open(root + "/shifted", "wb") as target:
        done = 0
        while count := os.copy_file_range(source.fileno(), target.fileno(), 1 << 30, 77 + done,
                                          5 + done):
            done += count
    other = site.mount(name)
    test.check(healing.read(other.dir + "/copy") == data, "the copy is independent")
    test.check(healing.read(other.dir + "/shifted") == bytes(5) + data[77:], "any offsets work")
    other.umount()


def data_bytes(path):
    """st_blocks would include what XFS allocates ahead."""
    with open(path, "rb", buffering=0) as file:
        count = end = 0
        while not harness.errno_of(file.seek, end, os.SEEK_DATA):
            start = file.tell()
            end = file.seek(start, os.SEEK_HOLE)
            count += end - start
        return count


def holes_stay_holes(test, root):
    """Into a new file, and over one that has data."""
    support.write_synced(root + "/thin", b"head")
    healing.write(root + "/thin", b"x" * support.MIB, 19 * support.MIB)
    os.truncate(root + "/thin", SIZE)
    support.write_synced(root + "/thick", b"y" * 12 * support.MIB)
    for name, mode in (("new", "wb"), ("thick", "r+b")):
        with open(root + "/thin", "rb") as source, open(f"{root}/{name}", mode) as target:
            while os.copy_file_range(source.fileno(), target.fileno(), 1 << 30):
                pass
        test.check(healing.read(f"{root}/{name}") == healing.read(root + "/thin"), name)
        count = data_bytes(f"{root}/{name}")
        test.check(count < 3 * support.MIB, f"{name} has {count} bytes of data")


def a_stale_source_is_not_copied(test, site, volume, root):
    site.here.gluster("volume", "set", volume.name, "cluster.self-heal-daemon", "off")
    site.here.gluster("volume", "reset-brick", volume.name, volume.bricks[0].name, "start")
    healing.write(root + "/image", b"missed by one", 30 * support.MIB)
    site.here.gluster("volume", "start", volume.name, "force")
    site.await_true(lambda: volume.bricks[0].dir in os.getxattr(
        root, "trusted.glusterfs.pathinfo").decode(), "the mount reaches the brick")
    test.run(["cp", root + "/image", root + "/second"])
    site.here.gluster("volume", "set", volume.name, "cluster.self-heal-daemon", "on")
    test.check(healing.read(root + "/second") == healing.read(root + "/image"), "the copy")
    site.await_true(lambda: not any(map(healing.unfinished, volume.bricks)), "self-heal ends")
    test.equal(healing.snapshot(volume.bricks[0]) ^ healing.snapshot(volume.bricks[1]), set(),
               "the replicas")


def main(test):
    site = support.Site(test)
    data = test.random.randbytes(SIZE)
    for number, (layout, options) in enumerate(CASES[:test.number(1, len(CASES))]):
        with test.step(f"{layout} {options}", limit=600):
            volume = site.volume(f"v{number}", layout, options)
            mount = site.mount(volume.name)
            support.write_synced(mount.dir + "/image", data)
            blocks_are_shared(test, site, volume.name, mount.dir, data)
            holes_stay_holes(test, mount.dir)
            if len(volume.bricks) > 1:
                test.equal([name for brick in volume.bricks for name in healing.unfinished(brick)
                            if "xattrop" in name], [], "no replica is blamed")
                a_stale_source_is_not_copied(test, site, volume, mount.dir)
            mount.umount()
            site.here.gluster("volume", "stop", volume.name)


if __name__ == "__main__":
    harness.main(main, __doc__)
