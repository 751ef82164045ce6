#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Geo-replication and glusterfind see a deletion, and then the restored files."""
import os

import bins
import backup
import cluster
import harness
import sites
import trees


def story(test):
    with test.step("two sites", limit=300):
        pool = cluster.Cluster(test, servers=1)
        v = bins.Volume(pool, "v", "distribute 2",
                        {"features.shard": "on", "features.shard-block-size": "4MB"})
        site = sites.Site(pool)
        brick, = site.create("copy")
        copy = site.mount("copy", ["--attribute-timeout=0", "--entry-timeout=0"]).dir
        v.shell("""mkdir -p a/b; echo 1 >a/b/f; ln a/b/f a/g; ln -s g a/s; echo old >h
                   truncate -s 9M a/image; echo end >>a/image; echo early >e; rm e""")
        session = site.session("v", "copy").start()
        listed = backup.Backup(pool[0], "nightly", "v", v.dir)
    for name, action in (
            ("the first copy", lambda: listed.update("--full")),
            ("deletions", lambda: v.shell("rm -r a; echo new >n; mv n h; echo brief >t; rm t")),
            ("one name of two", lambda: v.command("trash", "restore", "/a/g")),
            ("a restore", lambda: v.command("trash", "restore", "/a")),
            ("a purge", lambda: v.command("trash", "purge"))):
        with test.step(name, limit=300):
            action()
            session.checkpoint()
            both = (trees.snapshot(top, without=("nlink",)) for top in (copy, v.dir))
            test.equal(trees.differences(*both), [], "the secondary is equal")
            test.check(not os.path.exists(brick.dir + "/.trashcan"), "and has no trash")
            listed.update()
            test.equal(listed.differences(), [], "the backup is equal")


harness.main(story, __doc__)
