#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The checksums of release 0.8 are checked before they are replaced, also in a file that is being
written. They are made here as docs/spec/mortar-bitrot.md describes them."""
import ctypes
import errno
import glob
import os
import struct
import uuid

import rot
from rot import BLOCK, PAGE, flip, read, write

import clinic as clinics
import harness

XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
XXH3.argtypes, XXH3.restype = [ctypes.c_char_p, ctypes.c_size_t], ctypes.c_uint64
SIGNED, TOKEN = 2, 0x1234
SIZES = {"small": 900, "rotten": 900, "large": 9 * BLOCK + 5, "written": 40 * BLOCK}


def slot_of(data):
    data = data.rstrip(b"\0")
    return XXH3(data, len(data)) & ~3 | SIGNED


def sign_as_before(brick, name):
    path = f"{brick.dir}/{name}"
    data, anchor = read(path), os.getxattr(path, rot.ANCHOR)
    slots = [slot_of(data[at:at + BLOCK]) for at in range(0, len(data), BLOCK)]
    kind, value = (2, slots[0]) if len(slots) == 1 else (3, TOKEN)
    os.setxattr(path, rot.ANCHOR, anchor[:4] + struct.pack(">I", kind) + anchor[8:16] +
                struct.pack(">2Q", value, len(data)))
    gfid = uuid.UUID(bytes=os.getxattr(path, "trusted.gfid"))
    for table in glob.glob(f"{brick.dir}/.glusterfs/mortar/bitrot.*/??/{gfid}.4k"):
        os.unlink(table)
        write(table.removesuffix(".4k"), struct.pack(f">{len(slots) + 2}Q", TOKEN, 0, *slots))


def old_volume(clinic, name, layout):
    """Its bricks find nothing to convert until a file is changed or a scrub runs."""
    volume = rot.Volume(clinic, name, layout, {"performance.write-behind": "off"}).enable()
    files = volume.put(**SIZES)
    volume.gluster("bitrot", "signing-time", "600")
    volume.mount.umount()
    volume.gluster("stop")
    for brick in volume.bricks:
        for file in files:
            sign_as_before(brick, file)
    for file, offset in ("rotten", 5), ("large", 7 * BLOCK), ("written", 20 * BLOCK + 9000):
        flip(f"{volume.bricks[0].dir}/{file}", offset)
    volume.gluster("start")
    volume.mount.mount()
    return volume, files


def change(volume, files):
    """Beside the rot, in a good span, over a whole one, and at the end."""
    data = bytearray(files["written"])
    for offset, size in (20 * BLOCK, PAGE), (10 * BLOCK + 7, 99), (30 * BLOCK, BLOCK):
        write(volume.root + "/written", b"n" * size, offset)
        data[offset:offset + size] = b"n" * size
    os.truncate(volume.root + "/written", 35 * BLOCK + 9)
    rot.append(volume.root + "/written")
    files["written"] = bytes(data[:35 * BLOCK + 9]) + b"line"


def rot_stays_an_error(test, clinic):
    volume, files = old_volume(clinic, "alone", "distribute 1")
    change(volume, files)
    for moment in "before", "after":
        failed = [(name, at // BLOCK) for name, data in files.items()
                  for at in range(0, len(data), BLOCK)
                  if (harness.errno_of(read, f"{volume.root}/{name}", at, BLOCK) or
                      read(f"{volume.root}/{name}", at, BLOCK)) != data[at:at + BLOCK]]
        test.equal(failed, [("rotten", 0), ("large", 7), ("written", 20)], f"{moment} the scrub")
        volume.scrub()
    test.equal(harness.errno_of(read, volume.root + "/rotten"), errno.EIO, "the error")
    tables = glob.glob(volume.bricks[0].dir + "/.glusterfs/mortar/bitrot.*/??/*")
    test.equal([table.endswith(".4k") for table in tables], [True, True], "only new tables stay")
    volume.delete()


def replicas_repair_it(test, clinic):
    volume, files = old_volume(clinic, "pair", "replica 2")
    change(volume, files)
    volume.scrub()
    volume.await_repaired()
    test.equal([name for name, data in files.items()
                if read(f"{volume.bricks[0].dir}/{name}") != data], [], "wrong copies")
    volume.end_with(files)


def a_stay_of_an_earlier_release_voids_the_checksums(test, clinic):
    volume = rot.Volume(clinic, "back", "distribute 1").enable()
    volume.put(file=2 * BLOCK)
    volume.gluster("stop")
    progress, = glob.glob(volume.bricks[0].dir + "/.glusterfs/mortar/bitrot.*/progress")
    write(progress, struct.pack(">Q", 1), 8)
    write(volume.bricks[0].dir + "/file", b"changed")
    volume.gluster("start")
    volume.remount()
    test.equal(read(volume.root + "/file", 0, 7), b"changed", "the file")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        rot_stays_an_error, replicas_repair_it, a_stay_of_an_earlier_release_voids_the_checksums,
    ]), __doc__, clinics.add_arguments)
