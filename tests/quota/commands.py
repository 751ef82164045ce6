#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster volume quota prints what GlusterFS 10.3 does; health, metrics and the console follow."""
import json
import os
import re

import quotas
from quotas import KIB, write

import clinic as clinics
import harness
from schema import schema_errors

RELAX_NG = os.path.join(quotas.HERE, "..", "..", "docs", "gluster.rng")
DONE = "volume quota : success\n"
BYTES = f"""{'Path':>22}{'Hard-limit':>29}  Soft-limit      Used  Available  \
Soft-limit exceeded? Hard-limit exceeded?\n{'-' * 127}\n"""
OBJECTS = f"""{'Path':>22}{'Hard-limit':>29}   Soft-limit      Files       Dirs     Available  \
Soft-limit exceeded? Hard-limit exceeded?\n{'-' * 143}\n"""
NOT_FOUND = "No such file or directory"
SESSION = (
    ("list", 2, "quota command failed : Quota is disabled, please enable quota\n"),
    ("enable", 0, DONE),
    ("enable", 1, "quota command failed : Quota is already enabled\n"),
    ("list", 0, "quota: No quota configured on volume v\n"),
    ("list-objects", 0, "quota: No inode quota configured on volume v\n"),
    ("limit-usage /d 1MB", 0, DONE),
    ("limit-usage /d/../e/ 100 50%", 0, DONE),
    ("limit-objects /d 3 0", 0, DONE),
    ("limit-usage /no 1MB", 1, "quota command failed : Failed to get trusted.gfid attribute on "
     f"path /no. Reason : {NOT_FOUND}\nplease enter the path relative to the volume\n"),
    ("list", 0, BYTES +
     f"{'/d':43}1.0MB     80%(819.2KB)  879.0KB 145.0KB             Yes                   No\n"
     f"{'/e':41}100Bytes     50%(50Bytes)   0Bytes 100Bytes{'No':>16}{'No':>21}\n"),
    ("list /no", 0, f"{'/no':41}{NOT_FOUND}\n"),
    ("list /d/f", 0, BYTES +
     f"{'/d/f':45}N/A       N/A        N/A     N/A             N/A                  N/A\n"),
    ("list-objects", 0, OBJECTS +
     f"{'/d':49}3        0%(0)          1         2           0             Yes{'Yes':>21}\n"),
    ("remove /d/s", 1,
     "quota command failed : Limit not set on /d/s. Reason : No data available\n"),
    ("soft-timeout 5000", 1, "quota command failed : '5000' in 'option soft-timeout 5000' is out "
     "of range [0 - 1800]\n"),
    ("hard-timeout 3", 0, DONE),
    ("alert-time 1h", 0, DONE),
    ("remove /e", 0, DONE),
    ("default-soft-limit 90", 0, DONE),
    ("list", 0, BYTES +
     f"{'/d':43}1.0MB     90%(921.6KB)  879.0KB 145.0KB              No                   No\n"),
    ("verify", 0, "volume quota : success: 1 recounted, 0 corrected\n"),
)


def the_text_is_that_of_glusterfs(test, clinic, volume):
    os.makedirs(volume.root + "/d/s")
    os.mkdir(volume.root + "/e")
    write(volume.root + "/d/f", 900000)
    for line, status, text in SESSION:
        result = clinic.here.try_gluster("volume", "quota", "v", *line.split())
        test.equal((result.status, harness.ROUTINE_NOTE.sub("", result.text)), (status, text),
                   line)
    test.check("Inode Quota is already enabled" in
               clinic.here.try_gluster("volume", "inode-quota", "v", "enable").text, "inode-quota")


def xml_and_json_follow_their_schemas(test, _, volume):
    lines = [line.split() for line in ("list", "list-objects", "list /d /d/s", "verify")]
    test.equal(schema_errors("gluster", *(volume.json(*line) for line in lines)), [], "JSON")
    for line in lines:
        test.run(["xmllint", "--noout", "--relaxng", RELAX_NG, "-"],
                 input=volume.quota(*line, "--xml").encode())
    test.equal(re.findall(r"<(\w+)>([^<\n]+)<", volume.quota("list", "--xml"))[2:],
               [("path", "/d"), ("hard_limit", "1048576"), ("soft_limit_percent", "90%"),
                ("soft_limit_value", "943718"), ("used_space", "900096"), ("avail_space", "148480"),
                ("sl_exceeded", "No"), ("hl_exceeded", "No")], "XML")


def monitoring_shows_the_limits(test, clinic, volume):
    server = clinic.here
    server.glusterd.stop()
    server.start(args=["--metrics-port=9101"])
    harness.comes_true(lambda: volume.usage("/d"))
    metrics = server.run(["curl", "-s", "http://localhost:9101/metrics"]).text
    for line in ('mortar_quota_used_bytes{volume="v",path="/d"} 900096',
                 'mortar_quota_limit_objects{volume="v",path="/d"} 3'):
        test.check(line in metrics.splitlines(), line)
    console = json.loads(server.gluster("console", "start", "--json"))
    url = re.match(r"http://[^/]*", console["url"])[0] + "/api/quota?volume=v"
    view = server.run(["curl", "-s", "-H", "Authorization: Bearer " + console["token"], url]).text
    test.equal([(row["path"], row["kind"], row["used"]) for row in json.loads(view)["limits"]],
               [("/d", "objects", 3), ("/d", "bytes", 900096)], "the console, fullest first")
    test.check("needs the token" in server.run(["curl", "-s", url]).text, "paths need the token")


def health_reports_full_directories(_, clinic, volume):
    finding = clinic.see("QUOTA_FULL", "healthy", text="1 directory of volume v is")
    volume.quota("remove-objects", "/d")
    clinic.await_gone(finding)
    write(volume.root + "/d/g", 100 * KIB)
    clinic.cure(clinic.see("QUOTA_SOFT_LIMIT", "healthy"), "/d", "10MB")


def a_long_recount_is_provisional(test, clinic, volume):
    """A file in the place of a folder of handles makes the recount fail until it is removed."""
    handles = volume.bricks[0].dir + "/.glusterfs/7f/"
    obstacle = handles + min({f"{number:02x}" for number in range(256)} - set(os.listdir(handles)))
    harness.write_text(obstacle, "")
    volume.restart(volume.bricks[:1])
    finding = clinic.see("QUOTA_RECOUNT", "healthy")
    test.check("/d: the usage is provisional" in volume.quota("list"), "list says so")
    os.unlink(obstacle)
    clinic.await_gone(finding)
    volume.check_usage("/d")


def a_failed_import_is_reported(test, clinic, volume):
    folder = clinic.here.work + "/vols/v/"
    test.await_true(lambda: os.path.getsize(folder + "quota.conf") == 37 + 17,
                    "GlusterFS's list of directories is kept")
    clinic.here.glusterd.stop()
    with open(folder + "info", encoding="utf-8") as info:
        lines = [line for line in info if not line.startswith("mortar-quota")]
    harness.write_text(folder + "info", "".join(lines))
    os.rename(folder + "quota.conf", folder + "kept")
    harness.write_text(folder + "quota.conf", "damaged")
    clinic.here.start()
    finding = clinic.see("QUOTA_NOT_IMPORTED", "degraded")
    test.check("quota.conf: Bad message" in
               clinic.here.try_gluster("volume", "quota", "v", "list").text, "it says why")
    os.rename(folder + "kept", folder + "quota.conf")
    clinic.await_gone(finding)
    test.equal(volume.json("list")["limits"][0]["hardLimit"], 10 << 20, "the limit is imported")


def disable_forgets_the_limits(test, _, volume):
    volume.quota("limit-usage", "/d", "1KB")
    volume.gluster("reset")
    test.equal(os.statvfs(volume.root + "/d").f_blocks, 1, "df shows the limit after a reset")
    volume.gluster("set", "features.quota", "off")
    volume.quota("enable")
    test.equal(len(volume.json("list")["limits"]), 1, "the option alone only suspends limits")
    volume.quota("disable")
    test.equal(sorted(re.findall(r"features\..*", volume.gluster("info"))),
               ["features.inode-quota: off", "features.quota: off"], "the options")
    write(volume.root + "/d/more", 100 * KIB)
    volume.quota("enable")
    test.equal(volume.json("list")["limits"], [], "no limit comes back")


def main(test):
    clinic = clinics.Clinic(test, 1)
    volume = quotas.Volume(clinic.pool, "v", "distribute 2", enable=False)
    for case in (the_text_is_that_of_glusterfs, xml_and_json_follow_their_schemas,
                 monitoring_shows_the_limits, health_reports_full_directories,
                 a_long_recount_is_provisional, a_failed_import_is_reported,
                 disable_forgets_the_limits):
        with test.step(case.__name__.replace("_", " "), limit=180):
            case(test, clinic, volume)
    test.equal(schema_errors("health", *clinic.reports), [], "the reports follow the schema")


if __name__ == "__main__":
    harness.main(main, __doc__)
