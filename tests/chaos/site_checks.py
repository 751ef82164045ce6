# SPDX-License-Identifier: LGPL-2.1-or-later
"""What must hold after every step of administrator.py."""
import collections
import contextlib
import functools
import os
import pathlib
import random
import re
import shutil
import time

import clinic as clinics
import harness
import placing
from placing import MIB

SETTLE_S, REPEAT_FIX_S, PLAN_POLL_S = 420, 15, 10
BLOCK = 1 << 16
# Their fixes ask for a disk, or they follow from a finding that does.
SHORT_OF_SPACE = {"DISK_FILLING", "SPACE_LOW", "BRICK_FULL", "INODES_LOW", "TRASH_BYPASSED",
                  "SNAPSHOTS_FILL_DISK"}


@functools.cache
def pattern(seed):
    return random.Random(seed).randbytes(BLOCK - 1)


def contents(seed, size):
    return (pattern(seed) * (size // BLOCK + 2))[:size]


def check_files(test, volume):
    """Also that ls and rm work."""
    root = volume.mount.dir
    found = {f"{folder}/{name}" for folder in volume.FOLDERS
             for name in os.listdir(f"{root}/{folder}")}
    test.equal(found ^ set(volume.files), set(), f"missing or surplus files of {volume.name}")
    test.equal([name for name, file in volume.files.items()
                if volume.path(name).read_bytes() != contents(*file)], [], "wrong files")
    if volume.files:
        volume.remove(min(volume.files, key=lambda name: volume.files[name][1]))


def check_redundancy(test, report, row):
    """Every layout here survives one server, as long as no server has two bricks of a set."""
    for one in row["sets"]:
        servers = collections.Counter(brick["server"] for brick in one["bricks"])
        test.equal(max(servers.values()), 1, f"bricks of a set of {row['name']} on one server")
    if report["status"] == "healthy":
        test.equal((row["redundancy"], row["serverRedundancy"]), (1, 1), "what it can lose")
    for snapshot in row["snapshots"]["all"]:
        is_named = any(finding["code"].startswith("SNAPSHOT_") and finding["volume"] == row["name"]
                       for finding in report["findings"])
        test.check(snapshot["redundancy"] == snapshot["serverRedundancy"] >= 0
                   and (snapshot["copies"] == snapshot["bricks"] or is_named),
                   f"the snapshot's copies are apart, and complete or reported: {snapshot}")


def df_error(site, volume, row):
    """It promises no more than the disks have, and at least what the smallest one has. The volume's
    trash counts as free."""
    names = [brick["name"] for one in row["sets"] for brick in one["bricks"]
             if brick["role"] == "data"]
    usages = [shutil.disk_usage(disk.dir) for disk in site.disks
              if any(name.startswith(disk.name + "/") for name in names)]
    trash = sum(one.get("trash") or 0 for disk in placing.state(site.here)["disks"] if disk["space"]
                for one in disk["space"]["volumes"] if one["volume"] == volume.name)
    free = (sum(usage.free for usage in usages) + trash) / volume.overhead
    shown = shutil.disk_usage(volume.mount.dir)
    is_true = (0.6 * min(usage.total for usage in usages) <= shown.total
               <= sum(usage.total for usage in usages) / volume.overhead + MIB
               and shown.free <= free + 3 * MIB)
    return None if is_true else f"{shown} on {usages}, with {trash} bytes of trash"


def unexplained(site, state=None):
    """Disks whose account differs from what has been written to them since mkfs."""
    rows = {row["name"]: row for row in (state or placing.state(site.here))["disks"]}
    return [rows[disk.name] for disk in site.disks if not rows[disk.name]["space"]
            or abs(rows[disk.name]["space"]["other"] - disk.empty_bytes) > 0.06 * disk.size]


def asks_for_a_disk(finding):
    return (finding["code"] in SHORT_OF_SPACE and "<NEW-DISK>" in finding["fix"]
            or "lacked space" in (finding["advice"] or ""))


def asks_for_space(finding):
    return (asks_for_a_disk(finding)
            or finding["code"].startswith(("HEAL_", "BRICK_UNFILLED"))
            and "no space left" in f"{finding['text']} {finding['advice']}")


def is_wrong_clock(site, finding):
    return (finding["code"] == "CLOCK_SKEW" and site.wrong_clock
            and finding["subject"] == site.wrong_clock.name)


def is_settled(site, report):
    """Healthy, or in need of hardware. The wrong clock stays until a step corrects it."""
    problems = [one for one in report["findings"]
                if one["severity"] != "notice" and not is_wrong_clock(site, one)]
    return (clinics.is_prompt(report) and not report["incomplete"]
            and all(one["code"] in SHORT_OF_SPACE or asks_for_space(one) for one in problems)
            and (not problems or any(map(asks_for_a_disk, problems))))


def await_plans(site):
    """A health report costs far more than a look at the stored stages."""
    def is_running():
        return any(re.search(r"(?m)^mortar-placement=(\S+ ){3}[2-5]", path.read_text())
                   for path in pathlib.Path(site.here.work).glob("vols/*/info"))

    due = time.monotonic() + PLAN_POLL_S
    while is_running() and time.monotonic() < due:
        time.sleep(0.3)


def follow_fixes(site):
    """Runs the commands that health advises. A dead disk gets the new one that it asks for."""
    due, tried = time.monotonic() + SETTLE_S, {}
    while time.monotonic() < due:
        report = site.clinic.report()
        plans = [row for row in report.get("placement", {}).get("managed", [])
                 if row["plan"] not in (None, "stopped")]
        findings = [one for one in report.get("findings", []) if one["fix"] and (
            one["severity"] != "notice" and one["code"] not in SHORT_OF_SPACE
            and not is_wrong_clock(site, one) or one["fix"] == "gluster pool clean")]
        reasons = [row["waiting"] or "" for row in plans]
        if any("space" in text for text in reasons) and all(
                "space" in text or "moving first" in text for text in reasons):
            site.try_command("pool balance stop")
            site.stopped_plans += 1
        if not plans and report["success"] and is_settled(site, report) and all(
                asks_for_space(one) and one["fix"] in tried for one in findings):
            return report
        for finding in findings if not plans else []:
            fix = finding["fix"]
            if time.monotonic() < tried.get(fix, 0) or not fix.startswith("gluster"):
                continue
            if finding["code"] == "REPAIR_WAITING" and "<NEW-DISK>" in fix:
                site.add_disk(site.server_named(finding["subject"].split(":")[0]), 2.4)
                tried.clear()       # the repair that was refused can run now
            elif "<" not in fix:
                site.note("fix: " + fix)
                with contextlib.suppress(harness.Failed):       # health must then say more
                    site.clinic.run_fix(finding)
            tried[fix] = time.monotonic() + REPEAT_FIX_S
        time.sleep(1.5)
        await_plans(site)
    raise harness.Failed("the fixes lead nowhere:\n" + site.clinic.screen()
                         + site.here.gluster("pool", "disks"))


def check_all(site):
    report = follow_fixes(site)
    site.clinic.reports.append(report)
    if unexplained(site, report["placement"]):
        site.test.await_true(lambda: not unexplained(site),
                             lambda: f"all space is accounted for: {unexplained(site)}", 60, 1)
    for row in report["volumes"]:
        check_redundancy(site.test, report, row)
        # A restarted brick keeps deleted files for 30 s, and counts them as free.
        error = functools.partial(df_error, site, site.volumes[row["name"]], row)
        site.test.await_true(lambda error=error: not error(),
                             lambda error=error: f"df is true: {error()}", 60, 1)
    for volume in site.volumes.values():
        check_files(site.test, volume)
