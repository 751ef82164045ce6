#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterd opens the state of the single-server release, whose log libraft 0.15 wrote.

The archive is that release's working directory after kill -9: a snapshot, later entries in an open
segment, and a brick taken out by reset-brick, which only the log records. volume-info.txt is what
that release printed.
"""
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import pools  # noqa: E402

ARCHIVE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "single-server-state.tar.xz")


def unpack(test, server):
    server.kill()
    shutil.rmtree(server.work + "/mortar")
    test.run(["tar", "-xf", ARCHIVE, "-C", server.work])


def check_state(test, server, when):
    test.equal(server.gluster("volume", "info") + server.gluster("pool", "list"),
               test.run(["cat", server.work + "/volume-info.txt"]).text, "the state " + when)


def files_replace_a_damaged_log(test, pool):
    unpack(test, pool[0])
    test.run(["sh", "-c", "echo damage | tee mortar/log/snapshot-*[0-9]"], cwd=pool[0].work)
    check_state(test, pool[0].start(), "from the files")


def log_alone_restores_everything(test, pool):
    unpack(test, pool[0])
    shutil.rmtree(pool[0].work + "/vols")
    os.unlink(pool[0].work + "/glusterd.info")
    check_state(test, pool[0].start(), "from the log")


def converted_server_forms_a_pool(test, pool):
    s1, s2 = pool.servers
    unpack(test, s1)
    check_state(test, s1.start(), "after the conversion")
    test.check(not os.path.exists(s1.work + "/mortar/log"), "the old log is gone")
    s1.kill()
    check_state(test, s1.start(), "after a restart")
    pool.probe(s2)
    os.mkdir(s1.run_dir + "/out")
    # The archive's brick was on another file system, so a directory of / would be refused.
    s1.run(["mount", "-t", "tmpfs", "-o", "size=256m", "disk", "/run/out"])
    s2.gluster("volume", "reset-brick", "out", "s1:/run/out", "s1:/run/out", "commit", "force")
    test.equal(pools.online(s2, "out"), 1, "the brick that was taken out")


def main(test):
    pools.run_steps(test, cluster.Cluster(test, servers=2, probe=False), [
        files_replace_a_damaged_log, log_alone_restores_everything, converted_server_forms_a_pool])


if __name__ == "__main__":
    harness.main(main, __doc__)
