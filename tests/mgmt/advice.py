#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Refusals name what was meant, what can never work is refused, and each change is an event."""
import json
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import power

GEO = "volume geo-replication data s9::copy "
REFUSALS = [
    ("volume statsu", "mean status?"), ("volume quota data limit-usag3 / 1G", "mean limit-usage?"),
    *((line, "mean data?") for line in (
        "volume start dta", "volume info Data", "volume status dat", "volume heal dta info",
        "volume get dta all", "volume quota dta list", "snapshot create x dta", "health dta")),
    *((f"snapshot {verb} s5", "mean s5_GMT-") for verb in (
        "activate", "info", "status", "delete", "restore", "repair", "clone c")),
    ("snapshot repair data", "repair volume data"), ("snapshot repair status", "repair all status"),
    (GEO + "config ignore-delete true", "mean ignore_deletes?"),
    ("volume geo-replication data s9::cpy start", "mean s9::copy?"),
    ("volume reset-brick data s1:/none start", "lists its bricks"),
    ("volume heal plain", "no replicas"), ("volume set data write-behind maybe", "on or off"),
    ("volume set data read-subvolume s1", "such as data-client-0"),
    ("volume set data read-subvolume-index 2", "from -1 to 1"),
    ("volume set data extra-hash-regex ((", "regular expression"),
    ("volume set data nfs.port 24008", "port of glusterd"),
    ("volume set data ta-brick-port 99999", "takes a port"),
    ("volume set data expiry-time -5", "negative"),
    ("volume set data gfid2path-separator 0123456789abcdef", "at most"),
    ("volume geo-replication data s2::data create", "its own secondary"),
    ("snapshot schedule plain d every 1d keep 1", "cannot share blocks"),
    ("snapshot schedule data d every 7h at 02:00 keep 1", "divide a day"),
    ("snapshot config data snap-max-hard-limit 3", "need room for 6"),
]
# Scripts may set these before the thing exists. None: no warning.
WARNINGS = [
    (GEO + "config ssh-options -oNoSuchOption=1", "nosuchoption"),
    (GEO + "config ssh-options -oCompression=yes", None),
    (GEO + "config ssh-command /usr/bin/shh", "no program /usr/bin/shh"),
    (GEO + "config ssh-command ssh", None),
    ("volume set data nfs.export-dir /(s1),/none(s1|s2)", "no directory /none."),
    ("volume set data nfs.export-dir /(s1)", None),
    ("volume set data ssl.own-cert {pem} ssl.private-key {pem} ssl.ca-list {pem}", None),
    *((f"volume set data ssl.{key} /no-{key}", f"/no-{key}") for key in (
        "crl-path", "ca-list", "private-key", "own-cert", "dh-param", "ec-curve", "cipher-list")),
]
MOUNTS = [("dta", "no such volume; did you mean data?"), ("/snaps/s5/data", "mean s5_GMT-"),
          ("/snaps/s50/data", "snapshot activate s50")]
CHANGES = [
    ("snapshot create s5 data", "SNAPSHOT_CREATED"),
    ("snapshot create s50 data no-timestamp", "SNAPSHOT_CREATED"),
    *((line, "COMMAND_RUN") for line in (
        "snapshot activate s50", "snapshot deactivate s50",
        "snapshot schedule data d every 366d keep 5", "snapshot config data snap-max-hard-limit 9",
        "volume quota data enable", "volume quota data limit-usage / 1G",
        "volume quota data remove /", "volume bitrot data enable",
        "volume bitrot data scrub ondemand", "volume log data rotate", "volume start data force",
        "volume clear-locks data / kind all inode", GEO + "create", GEO + "config checkpoint now",
        GEO + "config !checkpoint", GEO + "config ssh-options -oSecret")),
    ("volume profile data start", "OPTION_SET"), ("volume heal data disable", "OPTION_SET"),
]
QUERIES = ["snapshot list", "snapshot config", "snapshot schedule", "snapshot repair all plan",
           "volume status", "volume heal data info", "volume heal data quarantine list",
           "volume quota data list", "volume bitrot data scrub status", "volume top data open",
           GEO + "config", GEO + "config checkpoint", GEO + "status", "pool adopt",
           "pool restart status", "peer probe s2"]


def changes_of(server):
    events = json.loads(server.gluster("--json", "events", "since", "1d"))["events"]
    return [event for event in events
            if event["type"] == "change" and event["code"] != "BRICK_RESTARTED"]


def check_recorded(test, pool, changes):
    for line, code in changes:
        before = len(changes_of(pool[1]))
        pool[0].gluster(*line.split())
        test.await_true(lambda: code in [event["code"] for event in changes_of(pool[1])[before:]],
                        f"the other server records '{line}' as {code}")


def check_warnings(test, server):
    pem = test.fresh_dir("tls") + "/both.pem"
    test.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=s1",
              "-keyout", pem, "-out", pem])
    for line, text in WARNINGS:
        warning = server.gluster(*line.format(pem=pem).split()).partition("Warning: ")[2]
        test.check(text in warning if text else not warning, f"{line}: {warning}")


def main(test):
    pool = cluster.Cluster(test, 2)
    pool.create("data", "replica 2", bricks=[power.Disk(one).brick("b") for one in pool.servers])
    os.mkdir(memory := pool[0].dir + "/memory")
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "memory", memory])
    pool.create("plain", bricks=[cluster.Brick(pool[0], memory + "/b")])
    with test.step("changes are events", limit=400):
        check_recorded(test, pool, CHANGES)
        test.check("Secret" not in str(changes_of(pool[1])), "ssh settings are left out")
    with test.step("queries and refusals are none", limit=400):
        before = changes_of(pool[0])
        for line in QUERIES:
            pool[0].run_gluster(*line.split(), ok=(0,))
        for line, text in REFUSALS:
            result = pool[0].run_gluster(*line.split())
            test.check(result.status != 0 and text in result.text, f"{line}: {result.text}")
        test.equal(changes_of(pool[0])[len(before):], [], "events")
    with test.step("a mount says what is missing", limit=400):
        for name, text in MOUNTS:
            said = test.run([cluster.program("ours", "glusterfs"), "-s", "s1", "--volfile-id", name,
                             "-l", pool.dir + "/log", test.fresh_dir("mount")], ok=None)
            test.check(said.status != 0 and text in said.text, f"{name}: {said.text}")
    with test.step("a restore differs from a deletion", limit=400):
        check_recorded(test, pool, [("volume stop data", "VOLUME_STOPPED"),
                                    ("snapshot restore s50", "SNAPSHOT_RESTORED"),
                                    ("snapshot delete all", "SNAPSHOT_DELETED")])
    with test.step("a value that cannot work yet gets a warning", limit=400):
        check_warnings(test, pool[0])


if __name__ == "__main__":
    harness.main(main, __doc__)
