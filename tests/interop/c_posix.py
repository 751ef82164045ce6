#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""C: the POSIX cases, on a mount.

    tests/interop/c_posix.py --brick genuine --client ours [--only GLOB]
    tests/interop/c_posix.py --local            the cases themselves, on the disk beneath
"""
import contextlib
import os
import re

import common
import cluster
import harness

LIMIT_S = 1800
ENTRIES, ENTRIES_LARGE = 5000, 100000       # of the large directories
URING = "/sys/module/fuse/parameters/enable_uring"


@contextlib.contextmanager
def fuse_over_uring(test):
    """The switch is the whole machine's: others that mount meanwhile have it too."""
    if not os.path.exists(URING):
        test.skip("this kernel has no FUSE over io_uring")
        yield False
        return
    with open(URING, encoding="ascii") as state:
        before = state.read()
    harness.write_text(URING, "Y")
    try:
        yield True
    finally:
        harness.write_text(URING, before)


def mounted(test):
    """(the directory, what it is)"""
    if test.args.local:
        return test.fresh_dir("local"), "a local directory"
    if test.args.volume:
        pool, volume = cluster.from_arguments(test)
        if test.args.subdirectory:
            os.mkdir(pool.mount(volume.name).dir + "/part")
            test.args.flags += " --subdir-mount=/part"
        mount = pool.mount(volume.name, test.args.client, pool[0] if test.args.same_host else None,
                           test.args.flags.split())
        if test.args.one_down:
            pool[-1].kill()
        return mount.dir, test.args.volume
    brick = test.brick(test.args.brick, stack=test.args.stack)
    mount = test.mount(test.args.client, brick, stack=test.args.client_stack,
                       extra_args=test.args.flags.split() + ["--fuse-uring"] * test.args.fuse_uring)
    if test.args.fuse_uring:
        test.require("\ntransport=io_uring\n" in mount.statedump(), "the kernel's side is io_uring")
    return mount.dir, common.pair(test)


def story(test):
    if not test.args.fuse_uring:
        cases(test)
        return
    with fuse_over_uring(test) as is_there:
        if is_there:
            cases(test)
            test.stop_all()


def cases(test):
    directory, what = mounted(test)
    entries = test.args.entries or ENTRIES
    if test.args.large:
        entries = test.number(check=ENTRIES, soak=ENTRIES_LARGE)
    os.environ["POSIX_CASES_ENTRIES"] = str(entries)
    argv = [test.tool("posix-cases"), "--timeout", str(240 + entries // 200), "--control",
            test.fresh_dir("control")]
    argv += ["--only", test.args.only] if test.args.only else []
    argv += ["--in-place"] if test.args.subdirectory else []
    for glob in test.args.skip.split():
        argv += ["--skip", glob]
    for glob, reason in [] if test.args.local else common.cases_left_out(test.args):
        argv += ["--skip", glob]
        test.skip("%s: %s" % (glob, reason))
    if re.match(r"\d+ x |distribute (?!1$)", test.args.volume or ""):
        argv += ["--skip", "exchange_*"]
        test.skip("exchange_*: RENAME_EXCHANGE is EINVAL over several subvolumes")
    with test.step("cases, %s" % what, LIMIT_S):
        result = test.run(argv + [directory], LIMIT_S - 10, ok=None)
        count(test, result)


def count(test, result):
    """Takes over the cases' own verdicts."""
    lines = result.text.splitlines()
    totals = re.match(r"(\d+) passed, (\d+) failed, (\d+) skipped", lines[-1] if lines else "")
    test.require(totals, "posix-cases ends with its totals\n" + result.text[-2000:])
    print("\n".join(lines[:-1]))
    passed, failed, skipped = map(int, totals.groups())
    test.passed += passed
    test.skipped += skipped
    test.check(failed == 0 and result.status == 0, "%d cases failed" % failed)
    test.check(passed >= (1 if test.args.only else 400), "%d cases passed" % passed)


def add_arguments(parser):
    cluster.add_arguments(parser)
    parser.add_argument("--same-host", action="store_true", help="with --volume: mount on a server")
    parser.add_argument("--subdirectory", action="store_true",
                        help="with --volume: work at the top of a subdirectory mount")
    parser.add_argument("--one-down", action="store_true", help="with --volume: kill one server")
    parser.add_argument("--only", help="cases, as posix-cases takes them")
    parser.add_argument("--skip", default="", help="cases, separated by spaces")
    parser.add_argument("--local", action="store_true", help="no mount: a directory")
    parser.add_argument("--entries", type=int, help="of the large directories (%d)" % ENTRIES)
    parser.add_argument("--large", action="store_true", help="%d of them in a soak" % ENTRIES_LARGE)
    parser.add_argument("--flags", default="", help="more arguments for glusterfs")
    parser.add_argument("--fuse-uring", action="store_true", help="requests come over io_uring")
    parser.add_argument("--stack", default="brick", help="server stack of volfiles.py")
    parser.add_argument("--client-stack", default="plain", help="client stack of volfiles.py")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
