#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The guard that keeps tests from freezing or shutting down the host's file systems."""
import os
import pathlib
import re
import sys

TESTS = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(1, str(TESTS / "lib"))
import harness
import loop_mount

# The first is the guard, the second runs in an emulated machine, and the third is this file.
MAY_NAME_REQUESTS = {"lib/loop_mount.py", "mount/debian_kernel.py", "tools/loop_mounts.py"}


def is_accepted(folder):
    """Only opens it, so a fault in the guard does no harm."""
    try:
        with loop_mount.opened(folder):
            return True
    except AssertionError:
        return False


def main(test):
    image, folder, memory = test.fresh_dir("image") + "/ext4", *map(test.fresh_dir, ("a", "b"))
    test.run(["mkfs.ext4", "-q", image, "8m"])
    test.run(["mount", "-o", "loop", image, folder])
    test.run(["mount", "-t", "tmpfs", "-o", "size=1m", "memory", memory])
    os.mkdir(folder + "/below")
    test.check(is_accepted(folder), "the test's loop mount is accepted")
    test.check(not is_accepted(folder + "/below"), "a directory in it is refused")
    test.check(not is_accepted(memory), "another kind of mount is refused")
    test.run(["umount", folder, memory])
    test.check(not is_accepted(folder), "the mount point is refused after a failed mount")

    naming = {str(path.relative_to(TESTS)) for path in TESTS.rglob("*.py")
              if re.search(r'"fsfreeze"|fsfreeze -|0x8004587d|0xc0045877', path.read_text(), re.I)}
    test.equal(naming - MAY_NAME_REQUESTS, set(), "tests that bypass the guard")


if __name__ == "__main__":
    harness.main(main, __doc__)
