#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On a host without RDMA, volumes that GlusterFS created with transport rdma or tcp,rdma are
served over TCP, to both kinds of client, and the logs say so. A mount that requires RDMA names the
cause."""
import glob
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import roce

VOLUMES = {"only": "rdma", "both": "tcp,rdma"}


def text_of(*paths):
    return "".join(open(path, encoding="utf-8", errors="replace").read() for path in paths)


def serves_over_tcp(test, pool, name, cause):
    server = pool[0]
    server.gluster("volume", "start", name)
    test.check(f"Transport-type: {VOLUMES[name]}\n" in server.gluster("volume", "info", name),
               "the volume keeps its transport")
    ours, theirs = pool.mount(name), pool.mount(name, "genuine")
    harness.write_text(ours.dir + "/f", name)
    test.equal(text_of(theirs.dir + "/f"), name, "what a GlusterFS client reads")
    log = text_of(ours.log)
    test.check(", over tcp" in log, "the client's log names the transport\n" + log)
    test.equal("using TCP instead of RDMA" in log, name == "only", "the client logs a fallback")
    test.check("serving TCP only, not RDMA: " + cause in text_of(
        *glob.glob(f"{server.logs}/bricks/*{name}.log")), "the brick's log names the cause")
    done = pool.client.run([cluster.program("ours", "glusterfs"), "-s", server.name, "-l",
                            "/dev/null", "--volfile-server-transport=rdma",
                            f"--volfile-id=/{name}.rdma", test.fresh_dir("mnt")], ok=None)
    test.check(done.status != 0 and cause in done.text, "transport=rdma fails\n" + done.text)


def story(test):
    cause = roce.absence()
    if not cause:
        test.skip("this host has an RDMA device")
        return
    pool = cluster.Cluster(test, servers=1, kind="genuine")
    server = pool[0]
    for name, transport in VOLUMES.items():
        server.gluster("volume", "create", name, "transport", transport,
                       f"{server.name}:{server.dir}/{name}", "force")
    server.kill()
    server.start("ours")
    for name in VOLUMES:
        with test.step(VOLUMES[name], 300):
            serves_over_tcp(test, pool, name, cause)


harness.main(story, __doc__)
