#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The trash's requests grow with the files concerned, and not with its other entries."""
import os
import re

import bins
import cluster
import harness


def requests_of(volume, work, *words):
    volume.command("profile", "info", "incremental")
    work(*words)
    profile = volume.command("profile", "info", "incremental")
    return sum(int(count) for count, name in re.findall(r"s +(\d+) +([A-Z_]+)$", profile, re.M)
               if name not in ("FORGET", "RELEASE", "RELEASEDIR"))


def measure(volume, files):
    volume.shell(f"""mkdir small large; for n in $(seq 10); do echo x >small/$n; done
        for n in $(seq {files}); do echo x >large/$n; done""")
    counts = {}
    for tree in "large", "small":
        counts["rm", tree] = requests_of(volume, volume.shell, "rm -r " + tree)
    for verb, tree in [("list", "large"), ("list", "small"), ("restore", "small"),
                       ("restore", "large")]:
        counts[verb, tree] = requests_of(volume, volume.command, "trash", verb, "/" + tree)
    volume.shell("rm -r large small")
    for tree in "small", "large":
        counts["purge", tree] = requests_of(volume, volume.command, "trash", "purge", "/" + tree)
    return counts


def measure_making_room(test, pool, files):
    """An allocation needs the space of the oldest entry, beside so many newer ones."""
    brick = bins.small_disk(test, pool, f"disk{files}", 128)
    volume = bins.Volume(pool, f"full{files}", bricks=[brick])
    volume.command("profile", "start")
    volume.shell(f"""fallocate -l 20M old; rm old; mkdir new; cd new; seq {files} | xargs touch
        cd ..; rm -r new""")
    space = os.statvfs(brick.dir)
    count = requests_of(volume, volume.shell,
                        f"fallocate -l {space.f_bavail * space.f_frsize + (4 << 20)} large")
    test.check("/old" not in volume.paths(), "the oldest entry has made room")
    return count


def story(test):
    volume = bins.Volume(cluster.Cluster(test, servers=1), "v")
    volume.command("profile", "start")
    files = test.number(50, 500)
    with test.step(f"{files} files, and ten times as many", limit=900):
        fewer, more = measure(volume, files), measure(volume, 10 * files)
    for (verb, tree), count in more.items():
        print(f"{verb} {tree}: {fewer[verb, tree]} and {count} requests")
        # The margin is for the keeper's own rounds.
        test.check(0 < count <= (11 if tree == "large" else 1) * fewer[verb, tree] + 40,
                   f"the growth of '{verb} {tree}'")
    with test.step("making room", limit=900):
        few, many = (measure_making_room(test, volume.pool, count) for count in (50, 500))
        print(f"making room: {few} and {many} requests")
        test.check(0 < many < few + 200, "it takes no request for each other entry")


harness.main(story, __doc__)
