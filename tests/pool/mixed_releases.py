#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Servers of release 0.6 and of this one share a pool: the log has patches only while all can read
them, and heal, health and status cover both kinds."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", folder) for folder in ("lib", "safety")]
import clinic as clinics
import harness
import healing
import rolling_upgrade


def await_value(test, servers, value):
    test.await_true(lambda: all(f"user.round: {value}\n" in server.gluster("volume", "info")
                                for server in servers), f"the servers have the value {value}")


def await_status(clinic, status):
    clinic.await_report(lambda report: clinics.status_of(report) == status, "it is " + status)


def change_is_a_patch(test, pool, value):
    pool[0].gluster("volume", "set", "v", "user.round", value)
    await_value(test, pool.servers, value)
    journal = healing.read(pool[0].work + "/mortar/raft/journal").decode()
    return "patch" in next(line for line in journal.splitlines() if value in line)


def main(test):
    release = test.args.release or rolling_upgrade.build_release(
        test, rolling_upgrade.RELEASES["0.6"])
    if not release:
        test.skip("the history of release 0.6 is missing")
        return
    with rolling_upgrade.programs_from(release):
        clinic = clinics.Clinic(test)
        pool = clinic.pool
        volume = healing.Replicas(pool, "v", "replica 3", clinics.ANY_DISK)
        clinic.create("w", "disperse 3")
    last = pool[2]
    for server in pool.servers:
        with test.step(f"{server.name} is upgraded", 300):
            clinics.restart_glusterd(server)
            test.await_true(lambda at=server: at.pids("gluster/glustershd") and
                            len(at.pids("glustershd")) == 1, "one heal daemon replaces the two")
            with volume.outage(1):
                healing.write(f"{volume.dir}/{server.name}", b"missed")
            volume.check_healed()
            for clinic.here in pool.servers:
                await_status(clinic, "open" if clinic.here.name <= server.name else "healthy")
            test.equal(change_is_a_patch(test, pool, "after-" + server.name), server is last,
                       "whether the entry is a patch")
    with test.step("a server goes back", 300), rolling_upgrade.programs_from(release):
        last.glusterd.stop()
        last.kill()
        last.start()
        test.check(not change_is_a_patch(test, pool, "downgraded"), "entries are whole again")
    with test.step("after a crash, 0.6 does not fall back to an older configuration", 300):
        clinics.restart_glusterd(last)
        await_status(clinic, "open")
        test.check(change_is_a_patch(test, pool, "crashed"), "the entry is a patch")
        last.kill()
        with rolling_upgrade.programs_from(release):
            last.start()
        await_value(test, [last], "crashed")
        pool.probe(last)
        test.check(not change_is_a_patch(test, pool, "rejoined"), "it takes changes again")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--release", metavar="BUILD", help="a finished build of 0.6"))
