#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A server has one heal daemon, which heals only the sets that have a brick there. Commands on
any server still cover every set."""
import glob
import os
import re
import signal
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import healing
import nlm


def replicas_on(pool, name, *numbers):
    bricks = pool.new_bricks(len(numbers), [pool[number] for number in numbers])
    return healing.Replicas(pool, name, f"{len(numbers) // 3} x replica 3", clinics.ANY_DISK,
                            bricks=bricks)


def daemons(pool):
    return [server.pids("glustershd") for server in pool.servers]


def await_connections(test, pool, expected):
    """Of each server's daemon to bricks."""
    def counts():
        return [server.run(["ss", "-Htn", "state", "established",
                            "dport >= 49152 and sport < 1024"]).text.count("\n")
                for server in pool.servers]

    test.await_true(lambda: counts() == expected, lambda: f"{counts()} connections", pause_s=0.5)


def write_files(volume):
    for number in range(20):
        healing.write(f"{volume.dir}/{number}", os.urandom(100))


def it_follows_the_sets_of_its_server(test, clinic):
    pool = clinic.pool
    volume = replicas_on(pool, "moving", 1, 2, 3, 1, 2, 2)
    await_connections(test, pool, [0, 6, 6, 3])
    before = daemons(pool)
    test.equal(list(map(len, before)), [1] * 4, "daemons on each server")
    shown = re.findall(r"Daemon on \S+ +N/A +N/A +Y +(\d+)", volume.command("status"))
    test.equal(sorted([int(pid)] for pid in shown), sorted(before), "the rows of volume status")
    write_files(volume)
    for index, number in (5, 0), (2, 0):
        brick, = pool.new_bricks(1, [pool[number]])
        volume.command("replace-brick", volume.bricks[index].name, brick.name, "commit", "force")
        volume.bricks[index] = brick
        volume.check_healed(bricks=volume.bricks[index - 2:index + 1])
    await_connections(test, pool, [6, 6, 6, 0])
    test.equal(daemons(pool), before, "the same processes")
    volume.stop()
    test.equal(daemons(pool), [[]] * 4, "they end with the last volume")


def a_server_without_bricks_sees_every_set(test, clinic):
    pool = clinic.pool
    volume = replicas_on(pool, "far", 1, 1, 1, 2, 3, 3)
    test.equal(volume.command("heal", "info").count("Status: Connected"), 6, "the first listing")
    with volume.outage(4):
        write_files(volume)
        test.await_true(lambda: re.search(r"^/\d+", volume.command("heal", "info"), re.M),
                        "pending files are listed")
    volume.check_healed(bricks=volume.bricks[3:])
    clinic.await_report(lambda report: report["status"] == "healthy", "it is healthy")
    for server in pool[1], pool[2]:
        server.glusterd.stop()
        clinic.see("SERVER_UNREACHABLE", "degraded", server.name, "glusterd on")
        test.equal(clinic.reports[-1]["volumes"][0]["redundancy"], 1, "its bricks still count")
        server.start()
        clinic.await_report(lambda report: report["status"] == "healthy", "it is healthy")
    volume.stop()


def a_frozen_volume_stops_no_other_heal(test, clinic):
    pool = clinic.pool
    frozen, volume = replicas_on(pool, "frozen", 0, 1, 2), replicas_on(pool, "free", 0, 1, 2)
    before = daemons(pool)
    os.kill(before[0][0], signal.SIGUSR1)
    test.await_true(lambda: len(glob.glob(f"{pool[0].run_dir}/gluster/*.dump.*[0-9]")) == 2,
                    "a statedump for each volume")
    with nlm.stopped([pid for brick in frozen.bricks for pid in brick.server.pids(brick.dir)]):
        with volume.outage(2):
            write_files(volume)
        volume.check_healed()
    frozen.stop()
    test.equal(daemons(pool), before, "a volume's end leaves the daemons running")
    with volume.outage(1):
        write_files(volume)
        cluster.kill([pid for pid, in before])
    volume.check_healed()
    volume.stop()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases([
        it_follows_the_sets_of_its_server, a_server_without_bricks_sees_every_set,
        a_frozen_volume_stops_no_other_heal]), __doc__, clinics.add_arguments)
