#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A listing that is open while its volume gains or loses its replicas is whole, or fails."""
import errno
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cache"))
import support
from support import harness

NAMES = sorted(f"{number:0250}" for number in range(300))      # several getdents(2)


def listings_outlive_a_change_of_replicas(test, volume):
    mount, added = volume.mount(), volume.pool.new_bricks(1)[0].name
    for name in NAMES:
        os.mknod(mount.path / name)

    def listed_across(*words):
        with os.scandir(mount.dir) as entries:
            names = [next(entries).name]
            volume.server.gluster("volume", words[0], volume.name, *words[1:], added, "force")
            test.await_true(
                lambda: ("[cluster/replicate." in mount.statedump()) == (words[0] == "add-brick"),
                "the mount follows", support.LIMIT_S)
            return harness.errno_of(names.extend, (one.name for one in entries)) or sorted(names)

    test.equal(listed_across("add-brick", "replica", "2"), NAMES, "across add-brick")
    test.await_true(lambda: volume.server.gluster("volume", "heal", volume.name, "info").count(
        "Number of entries: 0") == 2, "the new brick is healed", support.LIMIT_S)
    test.equal(listed_across("remove-brick", "replica", "1"), errno.ESTALE, "across remove-brick")
    test.equal(sorted(os.listdir(mount.dir)), NAMES, "a new listing")


support.main([listings_outlive_a_change_of_replicas], __doc__)
