#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""User 0 gets nothing from a mount that needs a capability which it lacks."""
import os
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
from healing import read, write

POWERLESS = ["setpriv", "--bounding-set", "-all", "--inh-caps", "-all"]
CALLERS = {"root": [], "no capabilities": POWERLESS,
           "most capabilities": ["setpriv", "--bounding-set", "-sys_admin,-fowner"],
           "a user namespace": ["unshare", "--map-root-user"]}
CHANGES = ["echo x >>file", "echo x >file", "truncate -s 9 file", "fallocate -l 9000 file",
           "dd if=source of=file conv=notrunc", "xfs_io -c 'copy_range source' file"]


def only_an_administrator_passes(test, root, password):
    write(root + "/theirs", b"")
    os.chown(root + "/theirs", 1000, 1000)
    os.chmod(root + "/theirs", 0o666)
    os.setxattr(root + "/theirs", "trusted.note", b"x")
    for line in (f"grep -rqs {password} .meta",
                 "echo 7 >.meta/logging/loglevel",
                 "echo 0 >.meta/measure_latency",
                 "getfattr -m - theirs | grep trusted.note",
                 "setfattr -n replica.split-brain-choice-timeout -v 3 theirs",
                 "setfattr -n replica.split-brain-choice -v none theirs",
                 "setfattr -n glusterfs.posix.acl -v u::rw-,g::rw-,o::rw- theirs"):
        test.equal([name for name, prefix in CALLERS.items()
                    if test.run([*prefix, "sh", "-c", line], ok=None, cwd=root).status == 0],
                   ["root"], f"who may run '{line}'")
    for name, prefix in CALLERS.items():
        test.check("option password" in test.run(
            [*prefix, "cat", ".meta/graphs/active/volfile"], cwd=root).text, f"{name}: the volfile")


def changes_clear_set_id_bits(test, root):
    write(root + "/source", b"data")
    for line in CHANGES:
        for prefix, expected in ([], 0o6777), (POWERLESS, 0o777):
            write(root + "/file", b"program")
            os.chown(root + "/file", 1000, 1000)
            os.chmod(root + "/file", 0o6777)
            test.run([*prefix, "sh", "-c", line], cwd=root)
            test.equal(test.run(["stat", "--cached=never", "-c%a", "file"], cwd=root).text.strip(),
                       f"{expected:o}", f"the mode after {prefix[:1]} '{line}'")


def main(test):
    pool = cluster.Cluster(test, servers=1)
    pool.create("v", "replica 2")
    pool.create("single")
    mounts = [pool.mount(name, on=pool[0]) for name in ("v", "single")]
    password = re.search("password=(.*)", read(pool[0].work + "/vols/v/info").decode())[1]
    with test.step("secrets and controls", limit=120):
        only_an_administrator_passes(test, mounts[0].dir, password)
    for root in test.fresh_dir("control"), *(mount.dir for mount in mounts):
        with test.step(f"set-ID bits in {os.path.basename(root)}", limit=120):
            changes_clear_set_id_bits(test, root)


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
