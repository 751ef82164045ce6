#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A block that only an absent replica has kept in a power cut does not fill a later hole."""
import os
import pathlib
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness

BLOCK = 4 << 20
ENTRIES_ARE_DIRTY = bytes(11) + b"\1"


def plant_block(brick, name, index):
    """As an unfinished write leaves it."""
    owner = uuid.UUID(bytes=os.getxattr(f"{brick.dir}/{name}", "trusted.gfid"))
    block, gfid = pathlib.Path(brick.dir, ".shard", f"{owner}.{index}"), uuid.uuid4()
    block.write_bytes(b"unfinished")
    os.setxattr(block, "trusted.gfid", gfid.bytes)
    handles = pathlib.Path(brick.dir, ".glusterfs", gfid.hex[:2], gfid.hex[2:4])
    handles.mkdir(parents=True, exist_ok=True)
    os.link(block, handles / str(gfid))
    os.setxattr(block.parent, "trusted.afr.dirty", ENTRIES_ARE_DIRTY)
    folder = uuid.UUID(bytes=os.getxattr(block.parent, "trusted.gfid"))
    pathlib.Path(brick.dir, ".glusterfs/indices/dirty", str(folder)).touch()


def a_skipped_range_stays_zeros_after_a_heal(test, clinic):
    bricks = clinic.create("v", "replica 3", {"features.shard": "on",
                                              "features.shard-block-size": "4MB"}).bricks
    mount = clinic.pool.mount("v")
    pathlib.Path(mount.dir, "file").write_bytes(b"x" * (BLOCK + 9))
    mount.umount()
    clinic.here.gluster("volume", "stop", "v")
    plant_block(bricks[2], "file", 2)
    os.rename(bricks[2].dir, bricks[2].dir + ".away")
    clinic.here.try_gluster("volume", "start", "v", "force")
    mount = clinic.pool.mount("v")
    os.truncate(mount.dir + "/file", 5 * BLOCK)
    clinics.plug_disk(bricks[2])
    clinic.here.gluster("volume", "start", "v", "force")
    test.await_true(lambda: clinic.here.try_gluster("volume", "heal", "v") .status == 0,
                    "a heal starts")
    test.await_true(lambda: clinic.here.gluster("volume", "heal", "v", "info")
                    .count("entries: 0") == 3, "it ends")
    other = clinic.pool.mount("v")
    test.check(not any(pathlib.Path(other.dir, "file").read_bytes()[BLOCK + 9:]), "the zeros")
    clinic.delete("v", mount, other)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_skipped_range_stays_zeros_after_a_heal]), __doc__, clinics.add_arguments)
