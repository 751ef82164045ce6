#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A file that is being written is no pending heal, unless a brick misses the writes."""
import os
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing


def pending(report):
    return report["volumes"][0]["heal"]["pending"]


def main(test):
    clinic = clinics.Clinic(test)
    bricks = clinic.create("v", "disperse 3 redundancy 1").bricks
    bricks[1].kill()
    clinic.here.gluster("volume", "start", "v", "force")
    clinic.await_healthy()
    log = clinic.pool.mount("v").dir + "/log"
    clinic.await_healthy()
    with test.step("removed files that a restarted brick keeps are not pending", 300):
        for _ in range(5):
            harness.write_text(log, "temporary")
            os.unlink(log)
            time.sleep(0.5)     # bursts end meanwhile
            test.equal(pending(clinic.report()), 0, "pending entries")
    writer = subprocess.Popen(["bash", "-ec", "for ((i = 0; ; i++)); do echo $i; "
                               f"sleep 0.1 >/dev/null; done >>{log}"])
    test.await_true(lambda: os.path.exists(log) and healing.unfinished(bricks[0]),
                    "the file is in the brick's index")
    with test.step("a busy volume has nothing to heal", 300):
        test.equal([pending(clinic.report()) for _ in range(10)], [0] * 10, "pending entries")
    with test.step("its servers can be restarted", 300):
        test.check(clinic.here.gluster("pool", "restart").count("restarted") >= 3, "all restart")
    with test.step("writes that a brick misses are pending", 300):
        clinics.unplug_disk(bricks[2])
        clinic.await_report(pending, "a pending entry")
    test.equal(writer.poll(), None, "the writer has seen no error")
    writer.kill()
    writer.wait()
    lines = healing.read(log).split()
    test.equal(list(map(int, lines)), list(range(len(lines))), "the log")


harness.main(main, __doc__)
