#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""How the walk of a snapshot with reflinks treats the handles of a brick."""
import glob
import os
import shutil
import uuid

import support

import harness

SAMPLED_HANDLES = 1024  # a brick with so many in .glusterfs/01 estimates 256 times as many


def two_files_with_one_gfid_are_refused(site, brick, _):
    first, second = brick.dir + "/stray1", brick.dir + "/stray2"
    shutil.copy2(brick.dir + "/file", first)
    site.refuses("snapshot create refused v", "not made through the volume, such as 'stray")
    os.link(first, second)
    site.refuses("snapshot create refused v", "not made through the volume, such as 'stray")
    os.unlink(first)
    os.unlink(second)
    site.await_true(lambda: not site.copies(), "nothing is left")


def only_a_large_brick_gets_all_handle_folders(site, brick, root):
    def folders_of_snapshot(name):
        earlier = set(site.copies())
        site.take(name, "v")
        site.check_tree(site.open(name, "v").dir, support.describe(root), name)
        slot, = set(site.copies()) - earlier
        return len(glob.glob(slot + "/brick/.glusterfs/??/??"))

    site.test.check(folders_of_snapshot("small") < 10, "a small brick's copy has few folders")
    for number in range(SAMPLED_HANDLES):
        os.makedirs(folder := f"{brick.dir}/.glusterfs/01/{number % 256:02x}", exist_ok=True)
        os.mknod(f"{folder}/{uuid.UUID(int=((256 + number % 256) << 112) + number)}")
    site.test.equal(folders_of_snapshot("large"), 1 << 16, "the folders of a large brick's copy")


def main(test):
    site = support.Site(test, 1)
    brick, = site.volume("v", "distribute 1").bricks
    root = site.mount("v").dir
    for name in "file", "linked":
        support.write_synced(f"{root}/{name}", name.encode())
    os.link(root + "/linked", root + "/link")
    for case in two_files_with_one_gfid_are_refused, only_a_large_brick_gets_all_handle_folders:
        with test.step(case.__name__, limit=600):
            case(site, brick, root)


if __name__ == "__main__":
    harness.main(main, __doc__)
