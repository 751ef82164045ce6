#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The text, XML and JSON of `gluster snapshot`, its refusals, limits and schedules."""
import json
import os
import re

import support
import cluster
import harness
import schema

INFO = """Snapshot                  : s1
Snap UUID                 : UUID
Description               : a "b" <c> = é
Created                   : TIME +0000
Snap Volumes:

\tSnap Volume Name          : ID
\tOrigin Volume name        : S
\tSnaps taken for S      : 1
\tSnaps available for S  : 255
\tStatus                    : Stopped
\x20
"""
STATUS = """
Snap Name : s1
Snap UUID : UUID
Deleting Frees : SIZE

\tBrick Path        :   s1:DISK/.mortar-snapshots/ID-1/brick
\tVolume Group      :   N/A (Deactivated Snapshot)
\tBrick Running     :   No
\tBrick PID         :   N/A
\tData Percentage   :   N/A
\tLV Size           :   N/A
"""
REFUSALS = [
    ("create s1 S no-timestamp", "snapshot create: failed: Snapshot s1 already exists"),
    ("create x none", "Volume (none) does not exist"), ("create a/b S", "Snapname can contain"),
    ("create x S description", "Please provide a description"),
    ("create " + "x" * 240 + " S", "snapname cannot exceed 255 characters"),
    ("activate none", "Snapshot (none) does not exist."), ("deactivate s1", "already deactivated"),
    ("delete none", "Snapshot (none) does not exist"), ("clone c s1", "is not activated"),
    ("clone S s1", "Volume with name:S already exists"), ("restore s1", "has been started"),
    ("config snap-max-hard-limit 257", "Expected range 1 - 256"),
    ("config S snap-max-soft-limit 5", "Soft limit cannot be set to individual volumes."),
    ("config auto-delete maybe", "valid boolean value for auto-delete"),
    ("schedule S a every 5 keep 1", "The interval is"),
    ("schedule S a every 1h keep 256", "need room for 257"), ("schedule S a off", "no schedule a"),
]


def masked(site, text):
    for pattern, word in ((r"[0-9a-f]{8}-[0-9a-f-]{27}", "UUID"), (r"[0-9a-f]{32}", "ID"),
                          (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", "TIME"),
                          (re.escape(site.disks[0].dir), "DISK")):
        text = re.sub(pattern, word, text)
    return text


def text_is_glusterfs(test, site):
    test.equal(site.snapshot("create", "s1", "S", "no-timestamp", "description", 'a "b" <c> = é'),
               "snapshot create: success: Snap s1 created successfully\n", "create")
    test.equal(masked(site, site.snapshot("info", "s1")), INFO, "info")
    status = re.sub(r"(?<=Frees : )[\d.]+ .iB", "SIZE", site.snapshot("status"))
    test.equal(masked(site, status), STATUS, "status, with one line of our own")
    for line, text in REFUSALS:
        site.refuses("snapshot " + line, text)
    test.check("Snapshot Count: 1\n" in site.here.gluster("volume", "info"), "volume info")
    test.check(re.fullmatch(r"t_GMT-\d{4}(\.\d\d){2}-\d\d(\.\d\d){2}",
                            site.json("create", "t", "S")["name"]), "a timestamp")
    for verb in ("activate", "deactivate"):
        test.equal(site.snapshot(verb, "s1"), f"Snapshot {verb}: s1: Snap {verb}d successfully\n",
                   verb)
    site.here.gluster("volume", "stop", "S")
    site.refuses("snapshot create x S", "volume S is not started")
    site.refuses("volume delete S", "as it has 2 snapshots")
    test.equal(site.snapshot("restore", "s1"),
               "Snapshot restore: s1: Snap restored successfully\n", "restore")
    site.here.gluster("volume", "start", "S")
    test.check(site.snapshot("delete", "all").endswith(": snap removed successfully\n"), "delete")
    test.equal(site.snapshot("list"), "No snapshots present\n", "list")


def formats_follow_their_schemas(test, site):
    directory, documents = test.fresh_dir("xml"), []
    lines = ["create X S no-timestamp", "activate X", "list", "info", "info volume S", "status",
             "clone cX X", "deactivate X", "config S snap-max-hard-limit 256",
             "config snap-max-soft-limit 90", "delete X", "create X S no-timestamp", "restore X"]
    for number, line in enumerate(lines):
        if line == "restore X":
            site.here.gluster("volume", "stop", "S")
        text = site.here.gluster("--xml", "snapshot", *line.replace("X", "x").split())
        test.check("<opRet>0</opRet>" in text, f"{line}: {text}")
        harness.write_text(f"{directory}/{number}.xml", text)
        documents.append(site.json(*line.replace("X", "j").split()))
    site.here.gluster("volume", "start", "S")
    test.run(["xmllint", "--noout", "--relaxng", support.SOURCE + "/docs/gluster.rng",
              *(f"{directory}/{name}" for name in os.listdir(directory))])
    test.equal(schema.schema_errors("gluster", *documents), [], "JSON")
    for name in ("cx", "cj"):
        site.here.gluster("volume", "delete", name)


def limits_apply(test, site):
    site.snapshot("config", "snap-max-soft-limit", "50")
    site.snapshot("config", "S", "snap-max-hard-limit", "4")
    texts = [site.snapshot("create", name, "S", "no-timestamp") for name in "abcd"]
    test.equal(["Soft-limit" in text for text in texts], [False, False, True, True], "warnings")
    site.refuses("snapshot create e S", "maximum limit of 4")
    site.refuses("snapshot create all S no-timestamp", "cannot be a name")
    site.snapshot("delete", "b")
    site.snapshot("config", "auto-delete", "enable")
    site.snapshot("config", "activate-on-create", "enable")
    site.take("e", "S")
    test.equal([(one["name"], one["active"]) for one in site.json("list")["details"]],
               [("d", False), ("e", True)], "the oldest are deleted, the new one is activated")
    site.snapshot("config", "auto-delete", "disable")
    site.snapshot("config", "activate-on-create", "disable")
    site.snapshot("config", "S", "snap-max-hard-limit", "256")


def a_schedule_keeps_the_newest(test, site):
    seen = set()

    def has_taken_four():
        seen.update(name for name in site.json("list")["snapshots"] if name.startswith("S-often_"))
        return len(seen) >= 4

    site.snapshot("config", "S", "snap-max-hard-limit", "4")    # the others leave no spare room
    site.snapshot("schedule", "S", "often", "every", "1s", "keep", "2")
    site.await_true(has_taken_four, "the schedule takes snapshots")
    test.equal(schema.schema_errors("gluster", site.json("schedule")), [], "JSON")
    site.snapshot("config", "S", "snap-max-hard-limit", "256")
    seen.clear()
    site.await_true(has_taken_four, "it also does with room to spare")
    site.snapshot("schedule", "S", "often", "off")
    site.await_true(lambda: len(site.records("S")) == 4, "two are kept, besides the others")
    names = site.json("list")["snapshots"]
    test.check(names[:2] == ["d", "e"] and min(seen) not in names, f"the oldest went: {names}")


def unusable_bricks_are_refused(test, site):
    harness.write_text(site.disks[0].dir + "/S0/by-hand", "x")
    before = site.copies()
    site.refuses("snapshot create x S", "such as 'by-hand'")
    test.equal(site.copies(), before, "the failed copy is gone")
    mount = site.mount("S")
    test.run(["ls", "-lR", mount.dir])
    site.take("x", "S")
    top = support.OtherDisk(site.here, "ext4", 64)
    site.pool.create("top", bricks=[cluster.Brick(site.here, top.dir)])
    site.refuses("snapshot create y top force", "top directory of its file system")


def snapshots_outlive_glusterd(test, site):
    def bricks():
        return [(row["name"], row["active"], brick["name"], brick["method"], brick["pid"])
                for row in site.json("status")["details"] for brick in row["bricks"]]

    before = bricks()
    site.here.glusterd.stop()
    site.here.start(args=["--metrics-port=9101"])
    site.await_true(lambda: bricks() == before, "the same bricks run")
    report = json.loads(site.here.try_gluster("health", "S", "--json").text)
    test.equal([one["code"] for one in report["findings"] if "SNAPSHOT" in one["code"]], [],
               "findings")
    records = site.records("S")
    metrics = site.here.run(["curl", "-s", "http://localhost:9101/metrics"]).text.splitlines()
    for name, value in (("snapshots", len(records)),
                        ("snapshot_latest_seconds", records[-1]["time"])):
        test.check(f'mortar_volume_{name}{{volume="S"}} {value}' in metrics,
                   f"{name} is {value}: {[line for line in metrics if 'snapshot' in line]}")


def main(test):
    site = support.Site(test, servers=1)
    site.volume("S", "distribute 1")
    for case in (text_is_glusterfs, formats_follow_their_schemas, limits_apply,
                 a_schedule_keeps_the_newest, unusable_bricks_are_refused,
                 snapshots_outlive_glusterd):
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
