#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Health names the server whose link is slow, loses packets or drops large ones, and no other."""
import contextlib
import json
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import clocks
import harness
import healing
import shaping
import steady

MBIT = 100


def link_findings(report):
    return [(one["code"], one["subject"]) for one in report["findings"] if "LINK" in one["code"]]


@contextlib.contextmanager
def only_s3_is_named(test, clinic, work):
    with steady.running(work):
        began = time.monotonic()
        yield
        test.timed(time.monotonic() - began < 60, "it is named within a minute")
    test.equal([subject for _, subject in link_findings(clinic.reports[-1])], ["s3"], "subjects")


def check_network(test, clinic, problem):
    """Returns the paths that have s3 at one end, which must be those with the problem."""
    result = clinic.here.try_gluster("pool", "check-network", "--json")
    clinic.reports.append(report := json.loads(result.text))
    test.equal((result.status, len(report["paths"])), (1 if problem else 0, 6), "status and paths")
    paths = [path for path in report["paths"] if "s3" in (path["from"], path["to"])]
    test.equal([path["problem"] for path in report["paths"]],
               [problem if path in paths else None for path in report["paths"]], "problems")
    return paths


def begin(clinic, layout="replica 3", options=None):
    shaping.limit(clinic.hosts, MBIT)
    clinic.create("v", layout, options)
    clinic.await_healthy()
    return clinic.pool.mount("v", on=clinic.hosts[0])


def check_network_measures_members_only(test, clinic):
    shaping.limit(clinic.hosts, MBIT)
    for path in check_network(test, clinic, None):
        test.equal(path["largestPacket"], 1500, "the largest packet")
        test.check(0 < path["bitsPerSecond"] < 1.1e6 * MBIT and path["latencyUs"] > 0, f"{path}")
        test.timed(path["bitsPerSecond"] > 0.85e6 * MBIT, "it fills the link")
    result = clinic.here.try_gluster("pool", "check-network", clinic.hosts[0].address)
    test.check(result.status == 3 and "does not exist" in result.text, result.text)


def a_slow_link_is_named(test, clinic):
    for layout in "replica 3", "disperse 3 redundancy 1":
        mount = begin(clinic, layout)
        shaping.limit([clinic.pool[2]], MBIT // 10)
        with only_s3_is_named(test, clinic, steady.copies(mount.dir + "/file", 4)):
            finding = clinic.see("LINK_SLOW", "degraded", "s3", "its peers' links")
        check_network(test, clinic, "far slower than other paths")
        shaping.limit([clinic.pool[2]], MBIT)
        clinic.await_gone(finding)
        clinic.delete("v", mount)


def a_lossy_link_is_named(test, clinic):
    mount = begin(clinic)
    shaping.lose(clinic.pool[2], 3)
    with only_s3_is_named(test, clinic, steady.commits(mount.dir + "/image", 0.005)):
        finding = clinic.see("LINK_SLOW", "degraded", "s3", "loses packets")
    shaping.lose(clinic.pool[2], 0)
    clinic.await_gone(finding)
    clinic.delete("v", mount)


def full_links_and_a_bad_client_raise_no_alarm(test, clinic):
    mount = begin(clinic)
    with steady.running(steady.copies(mount.dir + "/file", 4)):
        for mbit, percent in (MBIT, 0), (MBIT // 10, 2):
            shaping.limit(clinic.hosts[:1], mbit)
            shaping.lose(clinic.hosts[0], percent)
            for _ in range(15):
                time.sleep(3)
                test.equal(link_findings(clinic.report()), [], "findings about links")
    shaping.lose(clinic.hosts[0], 0)
    clinic.delete("v", mount)


def a_wrong_mtu_costs_one_pause(test, clinic):
    for host in clinic.hosts:
        shaping.set_mtu(host, 9000, 9000)
    mount = begin(clinic, options=shaping.tls_options(test))
    shaping.set_mtu(clinic.pool[2], 9000, 1500)
    with only_s3_is_named(test, clinic, steady.copies(mount.dir + "/file", 1, 0.5)):
        finding = clinic.see("LINK_MTU", "degraded", "s3", "1500 bytes")
        clinic.await_report(lambda r: clinics.codes_of(r) == ["LINK_MTU"]
                            and r["volumes"][0]["redundancy"] == 1, "all copies are current")
    test.equal(healing.read(mount.log).count(b"disconnected from"), 1, "lost connections")
    later = clinic.pool.mount("v", on=clinic.pool[2])
    healing.write(later.dir + "/copy", healing.read(later.dir + "/file"))
    test.equal(healing.read(later.log).count(b"disconnected from"), 0, "those of a new mount")
    paths = check_network(test, clinic, "larger packets are dropped")
    test.equal({path["largestPacket"] for path in paths}, {1500}, "the largest packets")
    shaping.set_mtu(clinic.pool[2], 9000, 9000)
    clinic.await_gone(finding)
    clinic.delete("v", mount, later)


def a_wrong_mtu_is_found_when_the_brick_closes_first(test, clinic):
    """A slow clock makes the mount wait longer than the brick, as a busy host does."""
    for host in clinic.hosts:
        shaping.set_mtu(host, 9000, 9000)
    with clocks.wrong(clinic.hosts[0], "+0 x0.7", monotonic=True):
        mount = begin(clinic, options=shaping.tls_options(test))
    shaping.set_mtu(clinic.pool[2], 9000, 1500)
    with steady.running(steady.copies(mount.dir + "/file", 1, 0.5)):
        test.await_true(lambda: b"large packets" in healing.read(mount.log), "it is found", 40, 1)
    test.equal(healing.read(mount.log).count(b"disconnected from"), 1, "lost connections")
    shaping.set_mtu(clinic.pool[2], 9000, 9000)
    clinic.await_healthy()
    clinic.delete("v", mount)


def main(test):
    clinics.LIMIT_S, clinics.POLL_S = 150, 1
    clinic = clinics.Clinic(test)
    clinic.hosts = [shaping.new_client(clinic.pool), *clinic.pool.servers]
    shaping.use_cubic(clinic.hosts)
    clinic.run_cases([check_network_measures_members_only, a_slow_link_is_named,
                      a_lossy_link_is_named, full_links_and_a_bad_client_raise_no_alarm,
                      a_wrong_mtu_costs_one_pause,
                      a_wrong_mtu_is_found_when_the_brick_closes_first])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments, leases=True)
