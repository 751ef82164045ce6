# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds of the kind "quota": each workload has a limit, which only fillers.py reaches. At the
end, each limit's usage is what du finds, and a recount corrects nothing."""
import json
import os

import application
import fillers
import harness

PATHS = ["/", *("/" + workload.name for workload in application.WORKLOADS)]


def quota(round_, *words):
    return json.loads(round_.pool[0].gluster("volume", "quota", round_.volume, *words, "--json"))


def announce(round_):
    """Before the applications start."""
    if "quota" in round_.kind:
        harness.write_text(f"{round_.dir}/{fillers.Fillers.name}", "")


def begin(round_):
    if "quota" in round_.kind:
        quota(round_, "enable")
        for path in PATHS:
            quota(round_, "limit-usage", path, "1TB")
        quota(round_, "limit-usage", "/" + fillers.Fillers.name, f"{fillers.LIMIT_FILES}MB")


def du(bricks, path):
    """(least bytes, most bytes, files) of a set: holes may differ between its replicas."""
    sums = []
    for brick in bricks:
        files = {}
        for folder, subfolders, names in os.walk(brick.dir + path):
            subfolders[:] = [name for name in subfolders if not name.startswith(".glusterfs")]
            for status in (os.lstat(f"{folder}/{name}") for name in names):
                if status.st_mode != 0o101000:
                    files[status.st_ino] = 512 * min(status.st_blocks, -(-status.st_size // 512))
        sums.append((sum(files.values()), len(files)))
    return min(sums)[0], max(sums)[0], max(count for _, count in sums)


def differences(round_):
    layout, found = round_.layout(), []
    sets = [bricks[:-1] if layout.has_arbiter else bricks for bricks in layout.sets]
    rows = quota(round_, "list")["limits"]
    for row in rows:
        least, most, files = map(sum, zip(*(du(bricks, row["path"]) for bricks in sets)))
        if row["provisional"] or row["files"] != files or not least <= row["used"] <= most:
            found.append(f"du finds {least} to {most} bytes in {files} files for {row}")
    return found + ["a limit is lost"] * (len(rows) != len(PATHS))


def check(round_):
    if round_.kind != "quota":
        return
    round_.await_true(lambda: not differences(round_), lambda: f"quota: {differences(round_)}")
    check_recount(round_)


def check_recount(round_):
    round_.test.equal([row for row in quota(round_, "verify")["verified"]
                       if row["bytesCorrected"] or row["objectsCorrected"]], [],
                      "corrections by a recount")
