#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`pool can-stop` agrees with what happens when a server stops. `pool restart` replaces every
process without an error for clients, waits when it must, and can be resumed."""
import json
import os
import pathlib
import subprocess
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import crew as crews
import harness
import healing
import load
import placing

YES, NOT_NOW, NO, UNKNOWN = range(4)


def answers(clinic, status, text, *hosts):
    def is_given():
        result = clinic.here.try_gluster("pool", "can-stop", *hosts)
        seen[:] = [result.text]
        return result.status == status and text in " ".join(result.text.split())

    seen = []
    is_right = harness.comes_true(is_given)
    clinic.test.require(is_right, f"can-stop {' '.join(hosts)}: {status}, '{text}'\n{seen[0]}")
    if clinic.test.args.verbose:
        print(seen[0])
    clinic.reports.append(json.loads(
        clinic.here.try_gluster("pool", "can-stop", *hosts, "--json").text))


def the_answer_follows_the_state(test, clinic):
    pool = clinic.pool
    volume = healing.Replicas(pool, "v", "replica 3", clinics.ANY_DISK)
    answers(clinic, YES, "available without s1")
    answers(clinic, YES, "without s2", pool[1].address)
    answers(clinic, NO, "Volume v has too few replicas", "s1", "s2")
    answers(clinic, UNKNOWN, "client is not a server", "client")
    volume.command("heal", "disable")
    with volume.outage(2):
        answers(clinic, NOT_NOW, f"{volume.bricks[2].name} is down")
        answers(clinic, YES, "without s3", "s3")
        healing.write(volume.dir + "/file", b"data")
    answers(clinic, NOT_NOW, "to heal")
    volume.command("heal", "enable")
    answers(clinic, YES, "without s1")

    volume.command("heal", "disable")
    spare = pool.new_bricks(3)[2]
    volume.command("replace-brick", volume.bricks[2].name, spare.name, "commit", "force")
    answers(clinic, NOT_NOW, f"{spare.name} is not filled")
    volume.command("heal", "enable")
    answers(clinic, YES, "without s1")
    pool[0].kill()
    healing.write(volume.dir + "/file", b"without s1")
    clinic.here = pool[1]
    answers(clinic, NOT_NOW, f"{volume.bricks[0].name} is unknown")
    clinic.here = pool[0].start()
    clinic.delete("v", *volume.mounts)


def a_client_that_lacks_a_brick_is_protected(test, clinic):
    volume = healing.Replicas(clinic.pool, "cut", "replica 3", clinics.ANY_DISK,
                              bricks=clinic.pool.new_bricks(6))
    clinic.pool.cut(clinic.pool.client, [clinic.pool[2]])
    volume.bricks[2].kill()
    answers(clinic, NOT_NOW, "1 client has not connected")
    clinic.pool.reconnect()
    answers(clinic, YES, "without s1")
    clinic.delete("cut", *volume.mounts)


def some_layouts_never_allow_it(test, clinic):
    clinic.create("plain", "distribute 2")
    answers(clinic, NO, "Volume plain has no replicas")
    answers(clinic, YES, "without s3", "s3")
    before = processes(clinic)
    result = clinic.here.run([cluster.program("ours", "gluster"), "pool", "restart"], input=b"n\n")
    test.check("Its clients will pause" in result.text, "the restart asks first: " + result.text)
    test.equal(processes(clinic), before, "processes after 'no'")
    clinic.delete("plain")
    clinic.create("two", "replica 2", {"cluster.quorum-type": "auto"})
    answers(clinic, NO, "too few replicas", "s1")
    answers(clinic, YES, "without s2", "s2")
    answers(clinic, YES, "no configuration changes", "s2", "s3")
    clinic.here.gluster("volume", "set", "two", "cluster.server-quorum-type", "server")
    answers(clinic, NO, "server quorum", "s2", "s3")
    clinic.delete("two")


def processes(clinic):
    """The pids of each server's bricks and daemons."""
    return [set(server.pids("--volfile-id")) for server in clinic.pool.servers]


def start_restart(server):
    return subprocess.Popen([*server.prefix, cluster.program("ours", "gluster"), "pool", "restart"],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def read_until(test, process, text):
    for line in process.stdout:
        if test.args.verbose:
            print(line, end="")
        if text in line:
            return test.ok(text)
    raise harness.Failed(f"the restart ended without '{text}'")


def disable_heal(test, volume, pool):
    """A heal daemon hears of it up to 3 s later if its glusterd has just restarted."""
    logs = [pathlib.Path(server.logs, "glustershd.log") for server in pool.servers]
    line = f"{volume.name}-replicate-1: option self-heal-daemon becomes disable".encode()
    volume.command("heal", "disable")
    test.await_true(lambda: all(line in log.read_bytes() for log in logs),
                    "every heal daemon has stopped healing")


def an_upgrade_is_interrupted_and_resumed(test, clinic):
    pool = clinic.pool
    volume = healing.Replicas(pool, "up", "2 x replica 3 arbiter 1", clinics.ANY_DISK)
    clinic.await_healthy()
    clinic.installation.upgrade()
    for server in pool.servers:
        clinic.cure(clinic.see("SERVER_OUTDATED", "healthy", server.name), instead=(
            "systemctl restart glusterd", server.name, lambda: clinics.restart_glusterd(server)))
    outdated = clinic.see("PROGRAM_OUTDATED", "healthy", "s3", "3 processes")
    lock = clinics.HeldLock(test, volume.dir, volume.mount("ours"))
    crew = crews.Crew(test, [volume.dir])
    crew.start([(load.Synced, 0), (load.Logger, 0)])
    old = processes(clinic)
    logged = [os.path.getsize(server.glusterd.log) for server in pool.servers]

    disable_heal(test, volume, pool)
    with volume.outage(0):
        healing.write(volume.dir + "/missed", b"")
        os.mkdir(volume.dir + "/missed too")
    with start_restart(pool[1]) as restart:
        read_until(test, restart, "[1/3] s1: waiting.")
        test.equal(processes(clinic)[1:], old[1:], "processes while heal is needed")
        old = processes(clinic)
        volume.command("heal", "enable")
        read_until(test, restart, "[1/3] s1: restarted.")
        restart.kill()
    clinics.restart_glusterd(pool[0])
    clinics.restart_glusterd(pool[1])
    unfinished = clinic.see("RESTART_UNFINISHED", "healthy")
    jobs = json.loads(pool[2].gluster("--json", "jobs"))["jobs"]
    test.equal([(job["state"], job["stop"]) for job in jobs if job["kind"] == "restart"],
               [("waiting", "gluster pool restart cancel")], "it is listed as a job")
    test.check("rolling restart" in pool[2].try_gluster("pool", "can-stop").text, "NOT NOW")
    test.equal(unfinished["fix"], outdated["fix"], "one command for both")
    clinic.reports.append(json.loads(pool[2].gluster("pool", "restart", "status", "--json")))
    first = processes(clinic)[0]
    text = clinic.run_fix(unfinished)
    if test.args.verbose:
        print(text)
    test.check("Resuming" in text and "s1: restarted" not in text, text)
    test.equal(processes(clinic)[0], first, "the server that was done")
    test.equal([(len(now), now & before) for now, before in zip(processes(clinic), old)],
               [(3, set())] * 3, "every process is new")
    crew.end()
    lock.check_and_release()
    clinic.await_report(lambda r: set(clinics.codes_of(r)) <= {"QUARANTINE_USED"}, "all is current")
    for server, offset in zip(pool.servers, logged):
        with open(server.glusterd.log, encoding="utf-8") as log:
            log.seek(offset)
            test.check("died" not in log.read(), "a restart is not logged as a crash")
    clinic.delete("up", *volume.mounts)


def a_failure_stops_the_restart(test, clinic):
    brick = clinic.create("fails", "replica 3").bricks[0]
    clinic.await_healthy()
    old = processes(clinic)
    os.removexattr(brick.dir, "trusted.glusterfs.volume-id")
    result = clinic.here.try_gluster("pool", "restart")
    test.check(result.status == 1 and brick.name in result.text, result.text)
    test.equal(processes(clinic)[1:], old[1:], "the other servers' processes")
    clinic.reports.append(json.loads(clinic.pool[2].gluster("pool", "restart", "cancel", "--json")))
    test.check("No rolling" in clinic.here.gluster("pool", "restart", "status"), "it is cancelled")
    clinic.delete("fails")


def a_single_server_restarts_too(test, clinic):
    server = clinic.here = clinic.pool.add_server()
    brick, = clinic.pool.new_bricks(1, [server])
    server.gluster("volume", "create", "alone", brick.name, "force")
    for key, value in {**clinics.ANY_DISK, "nfs.disable": "off",
                       "nfs.register-with-portmap": "off"}.items():
        server.gluster("volume", "set", "alone", key, value)
    server.gluster("volume", "start", "alone")
    test.equal(clinic.await_healthy()["server"], server.name, "its name")
    answers(clinic, NO, "NFS clients of s4 will wait")
    old = processes(clinic)[3]
    server.gluster("pool", "restart")
    new = processes(clinic)[3]
    test.equal((len(new), new & old), (2, set()), "the brick and the NFS daemon are new")


def snapshots_are_restarted_too(test, clinic):
    here, disk = clinic.here, placing.Disk(clinic.here, 320, "xfs")
    clinic.create("origin", "distribute 1", bricks=[disk.brick("origin")])
    here.gluster("snapshot", "create", "shown", "origin", "no-timestamp")
    here.gluster("snapshot", "activate", "shown")
    here.gluster("volume", "stop", "origin")
    old = here.pids("--brick-name")
    test.equal(len(old), 1, "the snapshot's brick runs")
    clinic.installation.upgrade()
    for server in clinic.pool.servers:
        clinics.restart_glusterd(server)
    clinic.cure(clinic.see("PROGRAM_OUTDATED", None, here.name, "1 process"))
    new = here.pids("--brick-name")
    test.check(len(new) == 1 and new != old, "it is a new process")
    here.gluster("snapshot", "delete", "shown")
    here.gluster("volume", "delete", "origin")


def main(test):
    installation = clinics.Installation(test, harness.build_dir())
    clinic = clinics.Clinic(test)
    clinic.installation = installation
    clinic.run_cases([snapshots_are_restarted_too,
                      the_answer_follows_the_state, a_client_that_lacks_a_brick_is_protected,
                      some_layouts_never_allow_it, an_upgrade_is_interrupted_and_resumed,
                      a_failure_stops_the_restart, a_single_server_restarts_too])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
