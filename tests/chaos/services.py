# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds of the kind "services". A backup follows glusterfind: at the end it equals the volume,
unless glusterfind says that records are lost. No fault makes bitrot detection report a block."""
import re

import backup


def begin(round_):
    if round_.kind == "services":
        for words in ["enable"], ["signing-time", "1"], ["scrub-throttle", "aggressive"]:
            round_.pool[0].gluster("volume", "bitrot", round_.volume, *words)
        round_.backup = backup.Backup(round_.pool[0], "chaos", round_.volume,
                                      round_.clients[0].mount.dir)


def check_bitrot(round_):
    def status():
        return round_.command("bitrot", "scrub", "status")

    round_.command("bitrot", "scrub", "ondemand")
    round_.await_true(lambda: "(Idle)" in status(), lambda: "the scrub does not end")
    round_.test.check(not re.search("Error count: [^0]|Repaired", status()), status())


def check(round_):
    if round_.kind != "services":
        return
    check_bitrot(round_)
    copy = round_.backup
    copy.root = round_.clients[-1].mount.dir.encode()
    result = copy.pre(ok=None)
    if result.status:
        round_.test.check("Use --full" in result.text, result.text)
        copy.update("--full")
    else:
        copy.finish()
    round_.test.equal(copy.differences(), [], f"the backup ({result.text.strip()})")
