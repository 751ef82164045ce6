#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Ansible's modules build a pool and a volume after the steps that the refusals print."""
import json
import os
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import cluster
import harness
import support


def play(site, module, **arguments):
    programs = os.path.dirname(cluster.program("ours", "gluster"))
    return site.here.run(
        ["/usr/bin/ansible", "localhost", "-c", "local", "-m", "gluster.gluster." + module, "-a",
         " ".join(f"{key}={value}" for key, value in arguments.items())],
        env={"PATH": programs + ":/usr/bin:/bin", "HOME": site.test.scratch, "LC_ALL": "C.UTF-8"},
        ok=None, limit=200).text


def story(test):
    with test.step("gluster_peer", limit=600):
        site = support.Site(test, 1)
        fresh = site.pool.add_server()
        refusal = play(site, "gluster_peer", state="present", nodes=fresh.name)
        site.follow(json.loads(refusal[refusal.index("{"):])["msg"], fresh)
        test.check("CHANGED" in play(site, "gluster_peer", state="present", nodes=fresh.name),
                   "the server joins")
    with test.step("gluster_volume", limit=600):
        for outcome in "CHANGED", "SUCCESS":
            said = play(site, "gluster_volume", state="present", name="v", force="yes",
                        bricks=cluster.OWN_DIR + "/brick", cluster="s1,s2", replicas=2)
            test.check(outcome in said, said)
        site.follow(site.try_mount(site.near, "v"))
        site.pool.mount("v", on=site.near)


if __name__ == "__main__":
    harness.main(story, __doc__)
