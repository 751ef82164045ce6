#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Times `snapshot diff` against `rsync -n` between new mounts of the volume and of the snapshot."""
import os
import statistics
import time

import support

import harness
import healing

PER_DIRECTORY, CHANGED = 100, 100


def prepare(test):
    """Returns the site, and the paths that have changed since snapshot `good`."""
    site = support.Site(test, 3, 2048)
    site.volume("data", test.args.type)
    mount = site.pool.mount("data")
    paths = [f"/{number // PER_DIRECTORY}/{number}" for number in range(test.args.files)]
    for path in paths:
        if path.endswith("00") or path == paths[0]:
            os.mkdir(mount.dir + os.path.dirname(path))
        with open(mount.dir + path, "wb", 0) as file:
            file.write(b"good")
    site.take("good", "data")
    changed = test.random.sample(paths, CHANGED)
    for path in changed:
        healing.write(mount.dir + path, b"worse", 0)
    mount.umount()
    return site, sorted(changed)


def timed(action):
    began = time.monotonic()
    return action(), time.monotonic() - began


def diff_seconds(site, changed):
    reply, seconds = timed(lambda: site.json("diff", "good"))
    site.test.equal([row["path"] for row in reply["changes"]], changed, "what the diff lists")
    return seconds


def rsync_seconds(site, changed):
    """The time to activate and mount is not counted."""
    site.snapshot("activate", "good")
    mounts = [site.pool.mount(name) for name in ("/snaps/good/data", "data")]
    result, seconds = timed(lambda: site.test.run(
        ["rsync", "-an", "--delete", "--out-format=/%n", *(one.dir + "/" for one in mounts)],
        limit=600))
    site.test.equal(sorted(line for line in result.text.split() if not line.endswith("/")), changed,
                    "what rsync lists")
    for mount in mounts:
        mount.umount()
    site.snapshot("deactivate", "good")
    return seconds


def main(test):
    with test.step("making the files", limit=1200):
        site, changed = prepare(test)
    with test.step("both in turn", limit=1200):
        rounds = [(diff_seconds(site, changed), rsync_seconds(site, changed)) for _ in range(5)]
    for diff, rsync in rounds:
        print(f"diff {diff:.2f} s, rsync {rsync:.2f} s")
    ratio = statistics.median(rsync / diff for diff, rsync in rounds)
    print(f"the diff is {ratio:.1f} times as fast")
    test.timed(ratio >= 10, "the diff is ten times as fast")


def add_arguments(parser):
    parser.add_argument("--type", default="replica 3")
    parser.add_argument("--files", type=int, default=100000)


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
