#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A healed copy has the ctime that a rename, a link or an unlink has set in its absence."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness

NAMES = "renamed", "linked", "unlinked", "moved"


def changes_of_names_keep_their_ctimes(test, clinic):
    def ctimes():
        """As each brick stores them (docs/spec/disk.md 1.7)."""
        return [[os.getxattr(f"{brick.dir}/{name}", "trusted.glusterfs.mdata")[9:25].hex()
                 for name in NAMES] for brick in bricks]

    for layout in "replica 3", "disperse 3 redundancy 1":
        bricks, mount = clinic.create("v", layout).bricks, clinic.pool.mount("v")
        test.await_true(lambda: harness.bricks_connected(mount.dir) == 3, "it is connected")
        test.run(["sh", "-ec", "echo x | tee file linked unlinked; ln unlinked second; mkdir dir"],
                 cwd=mount.dir)
        mount.remount()
        clinic.await_healthy()
        clinic.pool[2].kill()
        test.run(["sh", "-ec", "mv file renamed; ln linked third; rm second; mv dir moved"],
                 cwd=mount.dir)
        mount.umount()
        clinic.pool[2].start()
        clinic.await_healthy()
        clinic.delete("v")
        test.equal(ctimes()[2], ctimes()[0], f"the ctimes of {NAMES} on {layout}")


def main(test):
    clinics.Clinic(test).run_cases([changes_of_names_keep_their_ctimes])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
