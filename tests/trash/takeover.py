#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A volume with GlusterFS's trash is taken over, and given back."""
import glob

import bins
import cluster
import harness
import healing


def story(test):
    def kept(pattern):
        return [healing.read(path) for path in glob.glob(f"{v.bricks[0].dir}/.trashcan/{pattern}")]

    with test.step("GlusterFS", limit=300):
        pool = cluster.Cluster(test, servers=1, kind="genuine")
        v = bins.Volume(pool, "v", client="genuine")
        v.shell("mkdir 0; echo old >0/a; rm 0/a; echo new >b; echo back >c; truncate -s 6M big")
    with test.step("Mortar", limit=300):
        v.hand_over("ours")
        v.shell("rm b big")
        test.equal(v.paths(), ["/b"], "the limit of 5 MB stays")
        v.command("trash", "restore", "/b")
        v.command("trash", "purge")
        test.equal(v.shell("cat b .trashcan/0/a_*; rm b"), "new\nold\n", "the old trash stays")
    with test.step("GlusterFS again", limit=300):
        v.hand_over("genuine")
        test.equal(v.shell("cat .trashcan/0.mortar/*/b; rm c"), "new\n", "it reads the entries")
        test.equal(kept("c_*"), [b"back\n"], "and its own trash works")


harness.main(story, __doc__)
