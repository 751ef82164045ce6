#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A healthy pool has no findings while clients work on it."""
import collections
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import crew as crews
import harness
import load


def main(test):
    clinic = clinics.Clinic(test)
    clinic.create("v", "2 x replica 3")
    crew = crews.Crew(test, [clinic.pool.mount("v").dir for _ in range(2)])
    clinic.await_report(lambda r: r["status"] == "healthy" and [
        client["bricks"] for client in r["volumes"][0]["clients"]] == [6, 6], "all are connected")
    statuses, findings = collections.Counter(), set()
    with test.step("reports under load", limit=900):
        crew.start(load.EVERYBODY)
        for number in range(test.number(20, 300)):
            clinic.here = clinic.pool[number % 3]
            report = clinic.report()
            statuses[report["status"]] += 1
            findings |= {finding["text"] for finding in report["findings"]}
            crew.watch(0.2)
        crew.end()
    print(" ", dict(statuses))
    test.equal(findings, set(), "findings")
    test.timed(statuses["unknown"] * 20 <= statuses["healthy"], "nearly all reports are complete")
    clinic.await_healthy()


if __name__ == "__main__":
    harness.main(main, __doc__)
