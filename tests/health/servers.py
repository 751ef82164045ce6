#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Each finding about servers is caused, seen, and cleared by the command it advises."""
import glob
import json
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import clocks
import cluster
import harness
import state_disk

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicate"))
import thin_arbiter

START = "systemctl start glusterd"
STATE = "/var/lib/glusterd"


def streams(server, *words):
    done = subprocess.run([*server.prefix, cluster.program("ours", "gluster"), *words], text=True,
                          capture_output=True, check=False)
    return done.returncode, done.stdout, done.stderr


def volume_status_names_what_is_missing(test, clinic, brick):
    status, out, err = streams(clinic.here, "volume", "status", "v")
    test.equal((status, re.findall(r"(?:Brick|on) s3\b", out)), (0, []),
               "the table and the exit status are GlusterFS's")
    test.equal(err.splitlines(), [
        f"Volume v: brick {brick.name} is not shown, because its server is unreachable.",
        "Volume v: the daemons on s3 are not shown, because it is unreachable."], "stderr")
    test.equal(streams(clinic.here, "volume", "status", "v", "--xml")[2], err, "beside XML")
    test.check("unreachable" not in clinic.here.gluster("volume", "status", "v", "--xml"),
               "a program that merges the two streams gets only XML")
    row, = json.loads(clinic.here.gluster("volume", "status", "v", "--json"))["volumes"]
    test.equal(row["unreachable"][0], {"kind": "brick", "host": "s3", "path": brick.dir}, "JSON")


def servers_lose_power(test, clinic):
    _, s2, s3 = clinic.pool.servers
    bricks = clinic.create("v", "replica 3").bricks
    clinic.await_healthy()
    test.equal(streams(clinic.here, "volume", "status", "v")[2], "", "stderr of a whole pool")
    s3.power_off()
    test.check(clinic.report()["status"] != "healthy", "a silent server is never taken for healthy")
    lost = clinic.see("SERVER_UNREACHABLE", "degraded", "s3", "with it 1 brick")
    row, = clinic.reports[-1]["volumes"]
    test.equal((row["status"], row["redundancy"]), ("degraded", 0), "the volume")
    volume_status_names_what_is_missing(test, clinic, bricks[2])
    s2.kill()
    clinic.see("SET_UNAVAILABLE", "critical")
    finding = clinic.see("POOL_NO_QUORUM", "critical")
    clinic.cure(finding, instead=(START, "s2", s2.start))
    clinic.cure(lost, instead=(START, "s3", s3.start))
    clinic.await_healthy()


def bricks_outlive_their_glusterd(test, clinic):
    s2 = clinic.pool[1]
    s2.glusterd.stop()
    finding = clinic.see("SERVER_UNREACHABLE", "degraded", "s2", "glusterd on s2")
    test.equal(clinic.reports[-1]["volumes"][0]["redundancy"], 1, "all three bricks still vote")
    result = s2.try_gluster("health")
    test.equal((result.status, result.text),
               (3, "UNKNOWN: glusterd is not running on this server\n"), "without glusterd")
    test.equal(s2.try_gluster("health", "--remote-host=s1").status, 1, "asking another from there")
    clinic.cure(finding, instead=(START, "s2", s2.start))


def the_command_line_is_checked(test, clinic):
    for words in (["nothing"], ["v", "more"], ["--xml"], ["nothing", "--json"]):
        test.equal(clinic.here.try_gluster("health", *words).status, 3, f"health {words}")
    clinic.reports.append(clinic.report("nothing"))
    test.equal(clinic.here.gluster("he"), clinic.here.gluster("help"), "'he' still means help")
    clinic.await_healthy()
    with subprocess.Popen([*clinic.here.prefix, cluster.program("ours", "gluster"), "health",
                           "--watch"], stdout=subprocess.PIPE, text=True) as watch:
        summaries = (line for line in watch.stdout if "servers up" in line)
        test.check(next(summaries) and next(summaries), "--watch repeats")
        watch.kill()


def a_server_loses_its_key(test, clinic):
    server = clinic.pool[1]
    server.kill()
    os.unlink(server.work + "/mortar/peer.pem")
    server.start()
    clinic.cure(clinic.see("SERVER_REJECTED", "degraded", "s2"))
    clinic.await_healthy()


def the_state_disk_fills(test, clinic):
    server = clinic.pool[2]
    server.gluster("console", "start")
    with state_disk.full(server) as filler:
        finding = clinic.see("STATE_DISK_FULL", "degraded", "s3")
        server.gluster("console", "stop")
        clinic.cure(finding, instead=(f"df {STATE}", "s3", lambda: server.run(["rm", filler])))
    clinic.await_healthy()


def a_daemon_cannot_start(test, clinic):
    server = clinic.pool[2]
    pid_file = server.run_dir + "/gluster/shd/all/glustershd.pid"
    os.unlink(pid_file)
    os.mkdir(pid_file)
    cluster.kill(server.pids("glustershd"))
    finding = clinic.see("DAEMON_DOWN", "degraded", "s3/shd", "glustershd.pid")
    os.rmdir(pid_file)
    clinic.cure(finding)
    clinic.await_healthy()


def a_clock_is_wrong(test, clinic):
    server = clinic.pool[1]
    server.glusterd.stop()
    with clocks.wrong(server, "+300"):
        server.start()
    finding = clinic.see("CLOCK_SKEW", "degraded", "s2", "5 min ahead")
    clinic.here = server
    clinic.see("CLOCK_SKEW", "degraded", "s2")
    test.equal(clinics.codes_of(clinic.reports[-1]), ["CLOCK_SKEW"], "s2 blames only itself")
    clinic.here = clinic.pool[0]
    clinic.cure(finding, instead=("timedatectl set-ntp true", "s2",
                                  lambda: clinics.restart_glusterd(server)))
    clinic.delete("v")


def certificates_expire(test, clinic):
    home = clinic.pool.dir + "/tls"
    os.mkdir(home)
    pem, key, trusted = (f"{home}/own.{kind}" for kind in ("pem", "key", "ca"))
    test.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
              "-nodes", "-days", "10", "-subj", "/CN=s1", "-keyout", key, "-out", pem])
    shutil.copy(pem, trusted)
    clinic.create("tls", "distribute 1", {"ssl.own-cert": pem, "ssl.private-key": key,
                                          "ssl.ca-list": trusted, "server.ssl": "on",
                                          "client.ssl": "on"})

    def renew(finding):
        clinic.run_fix(finding)
        shutil.copy(pem + ".new", trusted)
        os.rename(pem + ".new", pem)
        clinic.await_healthy()

    clinic.see("CERTIFICATE_EXPIRING", "degraded", "s1:" + trusted)
    renew(clinic.see("CERTIFICATE_EXPIRING", "degraded", "s1:" + pem, "expires in 10 days"))
    test.run(["openssl", "x509", "-in", pem, "-key", key, "-days", "-1", "-out", pem + ".old"])
    os.rename(pem + ".old", pem)
    renew(clinic.see("CERTIFICATE_EXPIRED", "critical", "s1:" + pem))
    clinic.delete("tls", clinic.pool.mount("tls"))


def a_thin_arbiter_stops(test, clinic):
    pool = clinic.pool
    arbiter = cluster.Brick(pool.client, test.fresh_dir("arbiter"))
    process = test.brick("ours", dir=arbiter.dir, port=thin_arbiter.PORT, volfile=(
        thin_arbiter.VOLFILE.format(path=arbiter.dir, port=thin_arbiter.PORT, host="client")))
    current, stale = pool.new_bricks(2)
    clinic.create("thin", "replica 2 thin-arbiter 1",
                  {"client.ta-brick-port": str(thin_arbiter.PORT)}, [current, stale, arbiter])
    clinic.await_report(lambda r: r["volumes"][0]["redundancy"] == 1, "either brick may fail")
    process.stop()
    finding = clinic.see("THIN_ARBITER_DOWN", "degraded")
    result = clinic.here.try_gluster("pool", "can-stop")
    test.check(result.status == 1 and "thin arbiter" in result.text, result.text)
    process.start()
    clinic.await_gone(finding)

    mount = pool.mount("thin")
    clinics.unplug_disk(stale)
    harness.write_text(mount.dir + "/file", "missed")
    clinics.unplug_disk(current)
    clinics.plug_disk(stale)
    finding = clinic.see("ONLY_COPY_DOWN", "critical", text=current.name)
    clinics.plug_disk(current)
    clinic.cure(finding)
    clinic.delete("thin", mount)


def two_sides_diverge(test, clinic):
    s1, s2, _ = clinic.pool.servers
    s1.gluster("peer", "detach", "s3")
    clinic.create("both", "distribute 1")
    clinic.pool.cut(s1)
    for server, other in ((s1, s2), (s2, s1)):
        server.gluster("pool", "survive", "without", other.name)
        server.gluster("volume", "set", "both", "user.side", server.name)
    clinic.pool.reconnect()
    clinic.cure(clinic.see("SERVER_DIVERGED", "degraded", "s2"))
    clinic.await_healthy()


def every_finding_is_documented_and_tested(test, clinic):
    def found(pattern, files):
        root = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
        paths = glob.glob(f"{root}/{files}", recursive=True)
        texts = (open(path, encoding="utf-8").read() for path in paths)
        return {code for text in texts for code in re.findall(pattern, text)}

    kinds = {(code, severity.lower())
             for code, severity in found(r'\{ "(\w+)", SEVERITY_(\w+)', "src/mgmt/**/*.c")}
    test.check(kinds, "the tables are found")
    test.equal(found(r"(?m)^\| `([A-Z0-9_]+)` \| (\w+) \|", "docs/reference/findings.md") ^ kinds,
               set(), "findings that differ between the guide and the tables")
    tested = (found(r'\.see\("(\w+)"', "tests/*/*.py") |
              found(r'"(\w+)" in .*"health", "--json"', "tests/*/*.py"))
    test.equal({code for code, _ in kinds} - tested, set(), "findings without a test")


def main(test):
    clinics.Clinic(test).run_cases([
        servers_lose_power, bricks_outlive_their_glusterd, the_command_line_is_checked,
        a_server_loses_its_key, a_daemon_cannot_start, a_clock_is_wrong, certificates_expire,
        the_state_disk_fills, a_thin_arbiter_stops, two_sides_diverge,
        every_finding_is_documented_and_tested])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
