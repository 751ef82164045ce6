# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds of the kind "services". A backup follows glusterfind: at the end it equals the volume,
unless glusterfind says that records are lost."""
import backup


def begin(round_):
    if round_.kind == "services":
        round_.backup = backup.Backup(round_.pool[0], "chaos", round_.volume,
                                      round_.clients[0].mount.dir)


def check(round_):
    if round_.kind != "services":
        return
    copy = round_.backup
    copy.root = round_.clients[-1].mount.dir.encode()
    result = copy.pre(ok=None)
    if result.status:
        round_.test.check("Use --full" in result.text, result.text)
        copy.update("--full")
    else:
        copy.finish()
    round_.test.equal(copy.differences(), [], f"the backup ({result.text.strip()})")
