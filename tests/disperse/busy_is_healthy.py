#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A file that is being written is no pending heal, unless a brick misses the writes."""
import json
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


def heal_beside_writers(test, clinic):
    """Two mounts take turns, so bursts begin and end while the heal daemons inspect the bricks."""
    folders = [clinic.pool.mount("v").dir for _ in range(2)]
    script = "while :; do echo x >>shared; touch $$; rm $$; done"
    writers = [subprocess.Popen(["bash", "-ec", script], cwd=folder) for folder in folders]
    for _ in range(60):
        clinic.here.gluster("volume", "heal", "v")
    for writer in writers:
        test.equal(writer.poll(), None, "the writer has seen no error")
        writer.kill()
        writer.wait()
    progress = json.loads(clinic.here.gluster("volume", "heal", "v", "progress", "--json"))
    test.equal([brick["healed"] for brick in progress["bricks"]], [0, 0, 0], "entries healed")


def main(test):
    clinic = clinics.Clinic(test)
    bricks = clinic.create("v", "disperse 3 redundancy 1").bricks
    clinic.await_healthy()
    with test.step("files that change during a crawl are not counted as healed", 300):
        heal_beside_writers(test, clinic)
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
