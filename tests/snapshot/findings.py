#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What `gluster health` says about snapshots."""
import re
import time

import support  # noqa: F401 (it extends sys.path)
import clinic as clinics
import clocks
import harness
import power


def a_full_volume(_, clinic):
    clinic.create("v", "replica 3",
                  bricks=[power.Disk(server).brick("b") for server in clinic.pool.servers])
    clinic.here.gluster("snapshot", "config", "v", "snap-max-hard-limit", "2")
    for name in "a", "b":
        clinic.here.gluster("snapshot", "create", name, "v", "no-timestamp", "force")
    full = clinic.see("SNAPSHOT_LIMIT", "healthy")
    clinic.here.gluster("snapshot", "schedule", "v", "often", "every", "1s", "keep", "1")
    overdue = clinic.see("SNAPSHOT_OVERDUE", "degraded")
    clinic.here.gluster("snapshot", "schedule", "v", "often", "off")
    clinic.await_gone(overdue)
    clinic.cure(full, "a")


def a_schedule_waits_for_its_time_of_day(test, clinic):
    due, gluster = int(time.time()) + 10, clinic.here.gluster
    gluster("snapshot", "schedule", "v", "daily", "every", "1d", "at",
            time.strftime("%T", time.gmtime(due)), "keep", "1")
    test.await_true(lambda: "v-daily" in gluster("snapshot", "list"), "the snapshot is taken")
    test.check(time.time() >= due, "and not before its time")


def a_schedule_outlasts_a_wrong_clock(test, clinic):
    def names():
        return re.findall(r"v-often\S+", clinic.here.gluster("snapshot", "list", "v"))

    def restart(offset):
        for server in clinic.pool.servers:
            with clocks.wrong(server, offset):
                clinics.restart_glusterd(server)

    clinic.here.gluster("snapshot", "config", "v", "snap-max-hard-limit", "8")
    clinic.here.gluster("snapshot", "schedule", "v", "often", "every", "2s", "keep", "2")
    restart("+30d")
    tomorrow = time.strftime("v-often_GMT-%Y.%m.%d-%H.%M.%S", time.gmtime(time.time() + 86400))
    test.await_true(lambda: max(names(), default="") > tomorrow, "a snapshot from the future")
    restart("+0")
    test.await_true(lambda: max(names()) < tomorrow, "new ones replace it", pause_s=0.5)
    clinic.here.gluster("snapshot", "schedule", "v", "often", "off")


def a_server_is_down(_, clinic):
    clinic.pool[2].kill()
    clinic.here.gluster("snapshot", "delete", "b")
    pending = clinic.see("SNAPSHOT_CLEANUP", "degraded")
    clinic.pool[2].start()
    clinic.await_gone(pending)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_full_volume, a_schedule_waits_for_its_time_of_day, a_schedule_outlasts_a_wrong_clock,
        a_server_is_down]),
        __doc__, clinics.add_arguments)
