#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A running session of GlusterFS is adopted after both sites migrate, without copying again."""
import os
import pathlib
import random
import shutil
import sys

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "bitrot")]
import cluster
import harness
import rot
import sites
import trees

CHECK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "scripts",
                     "gluster-migration-check")
UNCACHED = ["--attribute-timeout=0", "--entry-timeout=0"]
LARGE_BYTES = 24 << 20


def migrate(test, server):
    server.kill()
    test.check("Mortar can serve" in test.run([CHECK, server.work]).text, "the migration check")
    shutil.rmtree(server.run_dir + "/gluster/vols")  # as a reboot does
    server.start("ours")


def main(test):
    choice = random.Random(test.seed)
    pool = cluster.Cluster(test, 1, kind="genuine")
    site, here = sites.Site(pool), pool[0]
    with test.step("GlusterFS replicates", limit=400):
        pool.create("v", "distribute 2")
        far_brick, = site.create("copy")
        mount = pool.mount("v", "genuine")
        trees.fill(mount.dir, choice, 30)
        for name, size in ("large", LARGE_BYTES), ("removed", 5):
            pathlib.Path(mount.dir, name).write_bytes(choice.randbytes(size))
        mount.umount()
        session = site.glusterfs_session("v", "copy")
        session.command("config", "ignore-deletes", "true")
        session.command("config", "sync-jobs", "2")
        session.command("config", "ssh-options", "-oStrictHostKeyChecking=no -i "
                        "/var/lib/glusterd/geo-replication/secret.pem")
        session.command("start")
        session.await_status("(?s)Changelog Crawl.*Changelog Crawl", "its first sync")
        large = os.stat(far_brick.dir + "/large")
        test.require(large.st_size == LARGE_BYTES, "the file has arrived")
    with test.step("both sites migrate", limit=200):
        for server in here, site.server:
            migrate(test, server)
        site.listen(site.server)
        test.await_true(lambda: " N  " not in here.gluster("volume", "status") +
                        site.server.gluster("volume", "status"), "the bricks run")
        near = pool.mount("v", args=UNCACHED).dir
        trees.change(near + "/tree", choice, 10)
        os.unlink(near + "/removed")
        rot.flip(near + "/large", 9 << 20)  # an unsent change that size and times do not show
        session.await_status("Stopped", "the session is listed")
        test.check("adopt it" in here.try_gluster("health").text, "health reports it")
        test.check("adopt it" in session.attempt("start").text, "it needs new keys")
    with test.step("a secondary that may have changes of its own is not adopted", limit=100):
        site.server.gluster("volume", "set", "copy", "features.read-only", "off")
        test.check("is not empty" in session.attempt("create", "push-pem").text, "writable")
        site.server.gluster("volume", "set", "copy", "features.read-only", "on")
    with test.step("Mortar adopts the session", limit=200):
        before = site.received()
        test.check("sync_jobs has no effect" in session.command("create", "push-pem"), "a note")
        test.equal([session.command("config", key) for key in ("ignore-deletes", "ssh-options")],
                   ["true\n", "-oStrictHostKeyChecking=no\n"], "the imported settings")
        session.command("start")
        session.checkpoint()
        sent = site.received() - before
        test.check(sent < LARGE_BYTES / 20, f"{sent} bytes are sent")
        test.equal(os.stat(far_brick.dir + "/large").st_ino, large.st_ino, "the file stays")
        test.equal(session.command("status").count("::copy"), 2, "one session, with two bricks")
        got = trees.snapshot(site.mount("copy", UNCACHED).dir)
        expected = trees.snapshot(near)
        test.check(b"removed" in got, "deleted files are kept")
        test.equal(trees.differences({path: got[path] for path in expected.keys() & got}, expected),
                   [], "the secondary")


if __name__ == "__main__":
    harness.main(main, __doc__)
