#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""C: what the POSIX cases and the differential run leave out where a genuine program is on one side is what
genuine programs on both sides do otherwise than a local file system. A row of common.py that fails here can
go: a fault of ours might hide behind it."""
import fnmatch
import os
import re
import time

import common
import harness

TRIES = 8
# A matter of moments, which may not come.
LUCK = ["renamed_over_name_is_never_missing_*", "*_is_free_at_once_after_*", "user-link"]
OPS = 10000
CASE_LIMIT_S = 15       # of those in which locks wait for ever
# What is rare among all kinds of operations.
CHOSEN = {"user-chown": "open,chown,chmod,stat", "rename-over-links": "open,link,rename,unlink,mknod",
          "list-unreadable": "open,xattr,chmod,chown", "setid": "open,chmod,chown,data"}


def link_tells_an_old_ctime(directory):
    """A genuine mount believes it for a second, in which that case is over."""
    path = directory + "/linked"
    harness.write_text(path, "x")
    os.link(path, path + ".too")
    told = os.stat(path).st_ctime_ns
    time.sleep(1.5)
    return os.stat(path).st_ctime_ns != told


OTHER_PROOFS = {"lock_moves_nothing": link_tells_an_old_ctime}


def judge(test, name, is_seen, why):
    if name in LUCK and not is_seen:
        test.skip("%s was not seen this time" % name)
    else:
        test.check(is_seen, "%s: %s" % (name, why))


def failing_cases(test, directory, globs):
    argv = [test.tool("posix-cases"), "--jobs", "4", "--timeout", str(CASE_LIMIT_S), "--control",
            test.fresh_dir("control")]
    for glob in globs:
        argv += ["--only", glob]
    return re.findall(r"^FAIL (\w+):", test.run([*argv, directory], 500, ok=None).text, re.MULTILINE)


def cases_differ(test, directory):
    left = [glob for glob, _, _ in common.CASES_OF_GENUINE if glob not in OTHER_PROOFS]
    for _ in range(TRIES):
        failed = failing_cases(test, directory, left)
        left = [glob for glob in left if not fnmatch.filter(failed, glob)]
        if not left:
            break
    left += [glob for glob, proof in OTHER_PROOFS.items() if not proof(directory)]
    for glob, _, why in common.CASES_OF_GENUINE:
        judge(test, glob, glob not in left, why)


def differs(test, directory, name, number):
    """Whether a run finds a difference that is left out nowhere but under this name."""
    without = [other for other, _, _ in common.DIFFERENCES_OF_GENUINE if other != name]
    without += common.RUNS_OF_GENUINE[number % len(common.RUNS_OF_GENUINE)]
    argv = [test.tool("fsdiff"), "--seed", str(test.seed + number), "--ops", str(OPS)]
    argv += ["--only", CHOSEN[name]] if name in CHOSEN else []
    argv += ["--without", ",".join(without), directory, test.fresh_dir("local")]
    return test.run(argv, 500, ok=None).status == 1


def story(test):
    directory = test.mount("genuine", test.brick("genuine")).dir
    with test.step("cases", limit=1200):
        cases_differ(test, directory)
    with test.step("operations", limit=1800):
        for name, _, why in common.DIFFERENCES_OF_GENUINE:
            judge(test, name, any(differs(test, directory, name, number) for number in range(4)), why)


harness.main(story, __doc__)
