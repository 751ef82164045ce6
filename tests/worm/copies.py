#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A secondary, and a volume that is restored from a snapshot, keep flags and retention."""
import errno
import os

import attempts
import cluster
import harness
import sites


def story(test):
    def check(top):
        test.equal(v.shell("cat immutable retained", top=top), "precious" * 2, "the data")
        test.equal(os.stat(top + "/retained").st_atime, until, "the end of the retention")
        attempts.check_refused(test, top + "/immutable", errno.EPERM)
        attempts.check_refused(test, top + "/retained", errno.EROFS)

    with test.step("geo-replication", limit=300):
        pool = cluster.Cluster(test, servers=1)
        disk = pool.dir + "/xfs"
        test.run(["sh", "-ec", f"""mkdir {disk}; truncate -s 512M {disk}.image
                  mkfs.xfs -q {disk}.image; mount -o loop {disk}.image {disk}"""])
        v = attempts.volume(pool, "v", "distribute 1", attempts.RETAINING,
                            bricks=[cluster.Brick(pool[0], disk + "/brick")])
        site = sites.Site(pool)
        site.create("copy", options=attempts.ON | attempts.RETAINING)
        session = site.session("v", "copy").start()
        for name in "immutable", "retained", "log":
            attempts.make(f"{v.dir}/{name}")
        v.shell("chattr +i immutable; chmod 444 retained; chattr +a log")
        session.checkpoint()
        v.shell("touch -a -d '2 days' retained; chattr -a log; rm log")
        until = os.stat(v.dir + "/retained").st_atime
        session.checkpoint()
        session.command("stop")
        session.command("delete")
        site.server.gluster("volume", "set", "copy", "features.read-only", "off")
        check(copy := site.mount("copy").dir)
        test.check(not os.path.exists(copy + "/log"), "a released file is deleted there too")
    with test.step("a snapshot", limit=300):
        pool[0].gluster("snapshot", "create", "before", "v", "no-timestamp")
        v.shell("chattr -i immutable; touch -a retained; rm -f immutable retained")
        v.mounts.pop().umount()
        v.command("stop")
        pool[0].gluster("snapshot", "restore", "before")
        v.command("start")
        v.dir = pool.mount("v").dir
        check(v.dir)


harness.main(story, __doc__)
