#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The commands for users and groups in text, XML and JSON; health, events and metrics; and who may
see which figures."""
import errno
import os
import re

import quotas
from owners import ANN, BOB, CAT, GUESTS, STAFF, Volume, acting_as, own_usage
from quotas import KIB, MIB, write

import clinic as clinics
import cluster
import harness
from schema import schema_errors

RELAX_NG = os.path.join(quotas.HERE, "..", "..", "docs", "gluster.rng")
DONE = "volume quota : success\n"
FAILED = "quota command failed : "
SESSION = (
    ("limit-usage user ann 1MB 50%", 0, DONE),
    ("limit-usage user default 2MB", 0, DONE),
    (f"limit-objects group {STAFF} 3", 0, DONE),
    ("limit-usage user root 1MB", 1, FAILED + "The user with ID 0 cannot have a limit\n"),
    (f"remove user {BOB}", 1, FAILED + "No such limit is set. Reason : No data available\n"),
    ("list", 0, "quota: No quota configured on volume v\n"),
    ("verify", 0, "volume quota : success: 0 recounted, 0 corrected\n"),
)
MISTAKES = ("limit-usage user eve 1MB", "limit-usage user 4294967295 1MB", "limit-usage user ann",
            "limit-usage user ann 0", "limit-usage group ann 1MB", "limit-usage user ann 1MB 101",
            "limit-usage user -1 1MB", "remove user", "remove user ann ann", "list user eve")


def name_accounts(test):
    """Only in this test's mount namespace, before the servers copy it."""
    folder = test.fresh_dir("accounts")
    added = {"passwd": b"ann:x:%d:%d::/:\n<c\x1b[2J\xff\xc2\x9b>:x:%d:1::/:\n" % (ANN, ANN, CAT)
                       + b"20231234:x:61010:1::/:\n007:x:61011:1::/:\n61012:x:61012:1::/:\n",
             "group": b"staff2:x:%d:\n2023:x:62010:\ndomain users:x:62011:\n" % STAFF}
    for name, lines in added.items():
        with open("/etc/" + name, "rb") as known, open(f"{folder}/{name}", "wb") as copy:
            copy.write(known.read() + lines)
        os.chmod(f"{folder}/{name}", 0o644)
        test.run(["mount", "--bind", f"{folder}/{name}", "/etc/" + name])


def rows_of(volume, *words):
    return [line.split() for line in volume.quota(*words).splitlines()[2:]]


def usage_needs_no_limit(test, _, volume):
    for uid, size in (ANN, 600 * KIB), (BOB, 700 * KIB), (CAT, KIB):
        with acting_as(uid, STAFF):
            write(f"{volume.root}/{uid}", size)
    volume.check_owners("without a limit")
    test.equal([row[:-5] + [row[-4]] for row in rows_of(volume, "list", "user")],
               [[str(BOB), "N/A", "700.0KB"], ["ann", f"({ANN})", "N/A", "600.0KB"],
                [r"<c\x1b[2J\xff\xc2\x9b>", f"({CAT})", "N/A", "1.0KB"],
                ["root", "(0)", "N/A", "0Bytes"]], "the largest first, with names as text")


def limits_are_set_and_shown(test, clinic, volume):
    for line, status, text in SESSION:
        result = clinic.here.try_gluster("volume", "quota", "v", *line.split())
        test.equal((result.status, harness.ROUTINE_NOTE.sub("", result.text)), (status, text),
                   line)
    before = volume.quota("list", "user")
    for line in MISTAKES:
        test.check(clinic.here.try_gluster("volume", "quota", "v", *line.split()).status, line)
    test.equal(volume.quota("list", "user"), before, "mistakes change nothing")
    test.equal(rows_of(volume, "list", "user", "default", "ann", BOB, 7777), [
        ["default", "2.0MB", "80%(1.6MB)", "N/A", "N/A", "N/A", "N/A"],
        ["ann", f"({ANN})", "1.0MB", "50%(512.0KB)", "600.0KB", "424.0KB", "Yes", "No"],
        [str(BOB), "2.0MB", "80%(1.6MB)", "700.0KB", "1.3MB", "No", "No"],
        ["7777", "2.0MB", "80%(1.6MB)", "0Bytes", "2.0MB", "No", "No"]], "list")
    test.equal(rows_of(volume, "list-objects", "group", "staff2"),
               [["staff2", f"({STAFF})", "3", "80%(2)", "3", "0", "0", "Yes", "Yes"]], "objects")


def a_number_that_is_also_a_name_is_refused(test, clinic, volume):
    for words, message in ((("limit-usage", "user", "20231234", "1MB"), "Give +61010 for that"),
                           (("limit-objects", "group", "2023", "9"), "or +2023 for the ID"),
                           (("remove", "user", "007"), "the user with ID 61011"),
                           (("list", "user", "ann\r"), r"no user 'ann\x0d'"),
                           (("list", "users"), "the word 'user'"),
                           (("limit-usage", "Group", "staff2", "1MB"), "the word 'group'")):
        result = clinic.here.try_gluster("volume", "quota", "v", *words)
        test.check(result.status and message in result.text, f"{words}: {result.text}")
    rows = volume.json("list", "user", "+20231234", "+61010", "61012")["owners"]
    test.equal([row["id"] for row in rows], [20231234, 61010, 61012], "IDs")
    said = clinic.here.run([cluster.program("ours", "gluster")],
                           input=b'volume quota v list group "domain users"\n').text
    test.check("domain users (62011)" in said, "a quoted name in a script: " + said)


def xml_and_json_follow_their_schemas(test, _, volume):
    lines = [line.split() for line in ("list user", "list-objects group", "list user 1", "verify")]
    test.equal(schema_errors("gluster", *(volume.json(*line) for line in lines)), [], "JSON")
    for line in lines:
        test.run(["xmllint", "--noout", "--relaxng", RELAX_NG, "-"],
                 input=volume.quota(*line, "--xml").encode())
    test.equal(re.findall(r"<(\w+)>([^<\n]+)<", volume.quota("list", "user", "ann", "--xml"))[2:5],
               [("user", str(ANN)), ("name", "ann"), ("hard_limit", str(MIB))], "XML")


def users_see_only_their_own_usage(test, clinic, volume):
    def refusal(path, name):
        return harness.errno_of(own_usage, path, name)

    ann = {"bytes": 600 * KIB, "bytes-limit": MIB, "objects": 1, "objects-limit": 0}
    os.mkdir(volume.root + "/part", 0o777)
    part = clinic.pool.mount("v", args=["--subdir-mount=/part"])
    for path in volume.root, part.dir:
        with acting_as(ANN, ANN, [STAFF]):
            seen = [own_usage(path), own_usage(path, f"user.{ANN}"),
                    own_usage(path, f"group.{STAFF}")["objects"], own_usage(path, "group")["bytes"],
                    refusal(path, f"user.{BOB}"), refusal(path, f"group.{GUESTS}"),
                    refusal(path, "user.x"), refusal(path, "user.4294967295"),
                    harness.errno_of(os.getxattr, path, "mortar.quota.usage")]
        test.equal(seen, [ann, ann, 3, 0, errno.EACCES, errno.EACCES, errno.EINVAL, errno.EINVAL,
                          errno.EOPNOTSUPP], "what a user gets")
    test.equal(own_usage(volume.root, f"user.{ANN}"), ann, "root sees everybody's")
    test.equal(refusal(part.dir, f"user.{ANN}"), errno.EACCES, "but not in a subdirectory mount")
    part.umount()
    volume.gluster("set", "server.root-squash", "on")
    test.await_true(lambda: refusal(volume.root, f"user.{ANN}") == errno.EACCES, "nor squashed")
    volume.gluster("set", "server.root-squash", "off")
    remote = clinic.here.try_gluster("--remote-host=s1", "volume", "quota", "v", "list", "user")
    test.check(remote.status and "600" not in remote.text, "nor from afar: " + remote.text)


def health_and_events_count_owners(test, clinic, volume):
    finding = clinic.see("QUOTA_OWNER_FULL", "healthy", text="1 group of volume v is")
    test.await_true(lambda: "1 group of volume v is" in clinic.here.gluster("events"), "an event")
    volume.quota("remove-objects", "group", STAFF)
    clinic.await_gone(finding)
    clinic.cure(clinic.see("QUOTA_OWNER_SOFT_LIMIT", "healthy", text="1 user of"), "ann", "10MB")


def metrics_name_nobody(test, clinic, volume):
    def has_alert():
        with open(clinic.here.glusterd.log, encoding="utf-8") as log:
            return f"used by user {BOB} on volume v" in log.read()

    volume.quota("limit-usage", "user", BOB, "350KB")
    clinic.here.glusterd.stop()
    clinic.here.start(args=["--metrics-port=9101"])
    test.await_true(lambda: "700.0KB" in clinic.here.try_gluster(
        "volume", "quota", "v", "list", "user").text, "the bricks are back")
    page = clinic.here.run(["curl", "-s", "http://localhost:9101/metrics"]).text
    lines = [line for line in page.splitlines() if line.startswith("mortar_quota_owner")]
    test.equal([line for line in lines if '"user"' in line],
               ['mortar_quota_owners{volume="v",type="user",state="below"} 2',
                'mortar_quota_owners{volume="v",type="user",state="soft"} 0',
                'mortar_quota_owners{volume="v",type="user",state="full"} 1',
                'mortar_quota_owner_fullest_ratio{volume="v",type="user"} 2'], "the metrics")
    if test.number(0, 1):       # up to 20 s
        test.await_true(has_alert, "glusterd logs who is above the soft limit")


def disable_forgets_the_limits(test, _, volume):
    volume.quota("disable")
    volume.quota("enable")
    test.equal({row["hardLimit"] for row in volume.json("list", "user")["owners"]}, {None}, "none")
    volume.check_owners("after enable")


def main(test):
    name_accounts(test)
    clinic = clinics.Clinic(test, 1)
    volume = Volume(clinic.pool, "v", "distribute 2")
    for case in (usage_needs_no_limit, limits_are_set_and_shown, xml_and_json_follow_their_schemas,
                 a_number_that_is_also_a_name_is_refused, users_see_only_their_own_usage,
                 health_and_events_count_owners, metrics_name_nobody, disable_forgets_the_limits):
        with test.step(case.__name__.replace("_", " "), limit=180):
            case(test, clinic, volume)
    test.equal(schema_errors("health", *clinic.reports), [], "the reports follow the schema")


if __name__ == "__main__":
    harness.main(main, __doc__)
