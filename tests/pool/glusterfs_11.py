#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of GlusterFS 11, from Debian 13, moves to Mortar and back as the guide describes."""
import os
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE + "/../lib", HERE + "/../packaging"]
import bare
import cluster
import harness
import migration
import pools

SHARED = "/var/lib/glusterd /var/log/glusterfs /run /proc /dev /etc/hosts"


def use_glusterfs_of(test, root):
    """Makes the harness's GlusterFS servers run in that system, with their own state."""
    wrappers = test.fresh_dir("glusterfs-11")
    for name in "glusterd", "gluster":
        pools.write_script(f"{wrappers}/{name}", f"""
            exec unshare -m --propagation slave sh -ec '
                mount -t tmpfs -o size=64m none {root}/var/tmp
                mkdir -p {root}{test.scratch}
                for path in {SHARED} {test.scratch}; do mount --rbind $path {root}$path; done
                exec chroot {root} {name} "$@"' {name} "$@" """)
    os.symlink(harness.GENUINE_DIR + "/glusterfs", wrappers + "/glusterfs")
    harness.GENUINE_DIR = wrappers


def story(test):
    root = test.args.system
    if not root and not shutil.which("debootstrap"):
        test.skip("no debootstrap")
        return
    if not root:
        with test.step("Debian 13", limit=1200):
            system = bare.System(test)
            system.install("trixie", "glusterfs-server")
            root = system.root
    harness.write_text(root + "/etc/hosts", "")
    use_glusterfs_of(test, root)
    pool = cluster.Cluster(test, kind="genuine")
    test.check("glusterfs 11" in pool[0].gluster("--version"), "the version")
    migration.await_glusterfs_pool(test, pool)
    pools.run_steps(test, pool, [migration.there_and_back])


if __name__ == "__main__":
    bare.keep_network()
    harness.main(story, __doc__, lambda parser: parser.add_argument(
        "--system", help="a directory with Debian 13 and glusterfs-server, instead of a new one"))
