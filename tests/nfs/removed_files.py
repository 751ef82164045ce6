#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The NFS server closes a file that loses its last name, so that its space is free at once."""
import glob
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import nfs


def scenario(test):
    pool = cluster.Cluster(test, servers=1)
    brick = pool.create("v", "distribute 1", nfs.EXPORTED).bricks[0]
    client, root = nfs.Client("s1"), nfs.mount("s1", "/v")
    deleted_files = brick.dir + "/.glusterfs/unlink/????????-????-*"
    for name, removal in (("removed", (nfs.REMOVE, root, "removed")),
                          ("replaced", (nfs.RENAME, root, "other", root, "replaced"))):
        with test.step(name, limit=300):
            client.create(root, "other", how=nfs.UNCHECKED)
            client.write(client.create(root, name), b"uncommitted, so it would stay open for 60 s")
            client.run(*removal)
            test.check(harness.wait_for(lambda: not glob.glob(deleted_files), 30)[0], "it is freed")


nfs.main(scenario, __doc__)
