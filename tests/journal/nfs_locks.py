#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The NFS server records locks in an xattr of the file, but glusterfind lists no change."""
import os
import pathlib
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import cluster
import harness
import nfs
import nlm


def main(test):
    pool, _ = nfs.export(test)
    server, out = pool[0], pathlib.Path(test.fresh_dir("out")) / "list"
    for host in server, pool.client:
        nfs.start_rpcbind(host)
        nfs.start_statd(host)
    nfs.await_program(server, "nlockmgr")
    backup.glusterfind(server, "create", "s", "v")

    def changes():
        backup.glusterfind(server, "pre", "s", "v", out)
        backup.glusterfind(server, "post", "s", "v")
        return out.read_text().splitlines()

    with test.step("an NFS lock is no change", limit=120):
        file = nlm.File(pool.mount("v"), "file", server=server.address)
        os.fsync(file.fd)
        test.equal(changes(), ["NEW file"], "after its creation")
        nfs.eventually(test, lambda: file.lock(1), nlm.GRANTED, "the lock")
        test.equal(changes(), [], "after the lock")
        test.equal(file.unlock(1), nlm.GRANTED, "the unlock")
        test.equal(changes(), [], "after the unlock")
        os.setxattr(file.fd, "trusted.other", b"1")
        test.equal(changes(), ["MODIFY file"], "after another xattr was set")
        os.close(file.fd)


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3", 3))
