#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks report their state with their pings. Health rounds take it from there, and a command
confirms it with one request, so that the very next report has what has changed."""
import json
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import disks
import harness
import healing
import loop_mount
import nlm

ROUND_S, PING_MIN_S, REPORTS = 30, 5, 40
UNUSED_BRICKS, UNUSED_ROUND_S = 32, 120     # so many without a client have longer rounds


def pid_of(brick):
    return brick.server.pids(brick.dir)[0]


def first_brick(report):
    return report["volumes"][0]["sets"][0]["bricks"][0]


def a_frozen_brick_is_not_healthy_in_the_next_report(test, clinic):
    for layout in "replica 3", "distribute 2":
        brick = clinic.create("v", layout).bricks[1]
        clinic.await_healthy()
        with nlm.stopped([pid_of(brick)]):
            test.await_true(lambda at=brick: all(
                b") T " in healing.read(f"/proc/{pid_of(at)}/task/{task}/stat")
                for task in os.listdir(f"/proc/{pid_of(at)}/task")), "the brick has stopped")
            status = clinic.report()["status"]
        test.check(status != "healthy", f"{layout} is {status}")
        clinic.await_healthy()
        clinic.delete("v")


def a_new_backlog_is_in_the_next_report(test, clinic):
    volume = healing.Replicas(clinic.pool, "v", "replica 3", clinics.ANY_DISK)
    with volume.outage(2):
        for count in range(1, 4):
            clinic.await_report(lambda report: first_brick(report)["pending"] is not None,
                                "the brick has counted")
            before = first_brick(clinic.reports[-1])["pending"]
            with open(f"{volume.dir}/{count}", "wb") as file:
                file.write(b"missed")
                os.fsync(file.fileno())
            report = clinic.await_report(lambda report: not report["incomplete"], "all replied")
            test.check(first_brick(report)["pending"] > before, f"more than {before} are pending")
    clinic.await_healthy()
    test.equal(first_brick(clinic.reports[-1])["clients"], 1, "clients")
    clinic.delete("v", *volume.mounts)


def a_command_costs_a_brick_two_requests(test, clinic):
    """One is for its checksums."""
    brick = clinic.create("v", "replica 3").bricks[1]
    clinic.await_healthy()
    with clinics.control_requests(brick.server) as requests:
        for _ in range(REPORTS):
            clinic.report()
    count = requests[pid_of(brick)]     # with some pings and background rounds
    test.check(REPORTS < count < 3 * REPORTS, f"{count} requests for {REPORTS} reports")
    clinic.delete("v")


def routine_rounds_cost_a_brick_no_request(test, clinic):
    def gets_only_pings():
        with clinics.control_requests(brick.server) as requests:
            time.sleep(ROUND_S + 1)
        print(f"# {requests[pid_of(brick)]} requests in a round")
        return 0 < requests[pid_of(brick)] <= ROUND_S // PING_MIN_S

    brick = clinic.create("v", "replica 3").bricks[1]
    clinic.await_healthy()
    time.sleep(8)       # for the reports that follow a change
    test.await_true(gets_only_pings, "the pool comes to rest", 4 * ROUND_S)
    clinic.delete("v")


def a_hung_disk_is_recorded_before_the_next_round(test, clinic):
    def is_recorded():
        events = json.loads(clinic.pool[1].gluster("events", "--json"))["events"]
        return "DISK_HUNG" in [event["code"] for event in events]

    bricks = [disks.loop_brick(clinic, 0, "ext4", 64), *clinic.pool.new_bricks(UNUSED_BRICKS)]
    disk = os.path.dirname(bricks[0].dir)
    clinic.create("v", f"distribute {len(bricks)}", {"storage.health-check-interval": "1"}, bricks)
    clinic.await_healthy()
    time.sleep(8)
    with loop_mount.frozen(disk):
        test.await_true(is_recorded, "another server records it", UNUSED_ROUND_S / 2, 1)
    clinic.delete("v")


def main(test):
    os.environ.pop("MORTAR_MONITOR_INTERVAL", None)
    clinics.Clinic(test).run_cases([a_frozen_brick_is_not_healthy_in_the_next_report,
                                    a_new_backlog_is_in_the_next_report,
                                    a_command_costs_a_brick_two_requests,
                                    routine_rounds_cost_a_brick_no_request,
                                    a_hung_disk_is_recorded_before_the_next_round])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
