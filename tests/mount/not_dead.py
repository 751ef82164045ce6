#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount that has lost its bricks fails like a dead one, but is never taken for one."""
import errno
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness


def story(test):
    brick = test.brick("ours")
    mounts = [test.mount(kind, brick) for kind in ("ours", "genuine")]
    brick.kill9()
    for mount in mounts:
        with test.step(mount.kind, limit=300):
            probe = [harness.program_path("ours", "glusterfs"), "--is-dead-mount", mount.dir]
            test.equal(harness.errno_of(os.statvfs, mount.dir), errno.ENOTCONN, "statfs")
            test.equal(test.run(probe, ok=None).status, 1, "it is alive")
            mount.kill9()
            harness.errno_of(os.statvfs, mount.dir)     # returns when the connection has ended
            test.equal(test.run(probe, ok=None).status, 0, "it is dead")
            test.run(["umount", "-il", mount.dir])
            mount.judge_end()


harness.main(story, __doc__)
