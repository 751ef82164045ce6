#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Retained files are taken over from GlusterFS and given back, with the trash on."""
import errno
import os
import time

import attempts
import bins
import cluster
import harness


def story(test):
    def retain(name):
        attempts.make(f"{v.dir}/{name}")
        os.chmod(f"{v.dir}/{name}", 0o444)
        return [os.getxattr(f"{v.bricks[0].dir}/{name}", "trusted." + key)
                for key in ("reten_state", "worm_file")]

    with test.step("GlusterFS", limit=300):
        pool = cluster.Cluster(test, servers=1, kind="genuine")
        v = bins.Volume(pool, "v", options=attempts.RETAINING, client="genuine")
        theirs = retain("theirs")
    with test.step("Mortar", limit=300):
        v.hand_over("ours")
        attempts.check_refused(test, v.dir + "/theirs", errno.EROFS)
        test.equal(retain("ours"), theirs, "the same xattrs")
        test.check(os.stat(v.dir + "/ours").st_atime > time.time() + 3000, "the atime is the end")
        test.equal(harness.errno_of(os.removexattr, v.dir + "/ours", "trusted.reten_state"),
                   errno.EPERM, "root cannot remove the state")
        v.refuses("set features.shard on", "needs features.shard off")
        test.check("chattr:" in v.shell("chattr +i ours", ok=(1,)), "flags need their option")
    with test.step("a released file passes through the trash", limit=300):
        retain("brief")
        v.shell("touch -a brief; rm -f brief")
        v.command("trash", "restore", "/brief")
        test.equal(harness.errno_of(os.truncate, v.dir + "/brief", 0), errno.EROFS, "still fixed")
    with test.step("GlusterFS again", limit=300):
        v.hand_over("genuine")
        for name in "theirs", "ours":
            test.equal(harness.errno_of(os.unlink, f"{v.dir}/{name}"), errno.EROFS, name)
        v.shell("rm -f brief")


harness.main(story, __doc__)
