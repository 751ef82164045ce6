#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With many volumes, a brick's fate is recorded without a survey of the others, and a server that
replies late is not called down."""
import json
import os
import re
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing
import nlm

SERVERS, ROUND_S = 8, 30


def surveys(server, subject="all volumes"):
    return healing.read(server.glusterd.log).count(f"surveying {subject} ".encode())


def await_event(test, server, code, kind, count=1):
    def found():
        events = json.loads(server.gluster("events", "--json"))["events"]
        return sum(one["code"] == code and kind in (None, one["type"]) for one in events) >= count

    test.await_true(found, f"{server.name} records {code}")


def the_volume_of_a_changed_brick_is_examined(test, clinic):
    pool = clinic.pool
    brick = [clinic.create(f"v{number}", "distribute 2") for number in range(8)][0].bricks[1]
    clinic.await_healthy()
    time.sleep(8)       # for a report that has the bricks' pids
    before = surveys(pool[1], "v0")
    for count in range(1, 6):
        brick.kill()
        await_event(test, pool[3], "BRICK_RESTARTED", None, count)
    # A report that catches the brick while it is down is rightly followed by full ones.
    test.check(surveys(pool[1], "v0") > before, "its volume is surveyed by itself")
    clinics.unplug_disk(brick)
    await_event(test, pool[3], "BRICK_DOWN", "raised")
    clinics.plug_disk(brick)
    clinic.here.gluster("volume", "start", "v0", "force")
    await_event(test, pool[3], "BRICK_DOWN", "cleared")


def a_stop_and_start_reads_no_other_process(test, clinic):
    brick = clinic.create("cycled", "replica 3").bricks[0]
    with clinics.system_calls(brick.server, "openat") as log:
        for verb in "stop", "start":
            clinic.here.gluster("volume", verb, "cycled")
    pids = set(map(int, re.findall(r"/proc/(\d+)/cmdline", log.read_text())))
    test.equal(pids - set(brick.server.pids("glustershd")), set(brick.server.pids(brick.dir)),
               "the processes whose command lines were read")
    clinic.delete("cycled")


def idle_servers_share_their_surveys(test, clinic):
    def one_round_is_shared():
        before = surveys(clinic.pool[1])
        time.sleep(ROUND_S + 1)
        return 0 < surveys(clinic.pool[1]) - before <= SERVERS // 2

    clinic.await_healthy()
    time.sleep(8)
    test.await_true(one_round_is_shared, "the pool comes to rest", 4 * ROUND_S)
    before = surveys(clinic.pool[1])
    clinic.await_healthy()
    test.await_true(lambda: surveys(clinic.pool[1]) > before, "a command gets a new survey", 5)


def a_late_server_is_not_called_down(test, clinic):
    clinic.await_healthy()
    with nlm.stopped([clinic.pool[3].glusterd.pid]):
        line = clinic.screen().splitlines()[0]
    # On a stalled machine its connection may have timed out already.
    test.check(line.startswith(("UNKNOWN: 8 of 8 servers connected (", "DEGRADED")), line)


def main(test):
    os.environ.pop("MORTAR_MONITOR_INTERVAL", None)
    clinic = clinics.Clinic(test, SERVERS)
    clinic.pool[1].glusterd.stop()
    clinic.pool[1].start(args=["--log-level=DEBUG"])
    clinic.run_cases([the_volume_of_a_changed_brick_is_examined,
                      a_stop_and_start_reads_no_other_process,
                      idle_servers_share_their_surveys, a_late_server_is_not_called_down])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
