#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The guide's table of layouts, as a mount, `gluster health` and the web console show it."""
import errno
import json
import os
import re

import support
from support import LIMIT_S

import browser  # isort: skip
import cluster
import harness
import healing

GUIDE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/guide/dispersed.md")
ROW = r"\| `disperse (\d+) redundancy (\d+)` \| (\d+) \| (\d+) \| (\d+)% \| (\d+) KiB \|"
DISK_BYTES = 128 << 20


def health(volume):
    """The volume's row, and the codes of its findings."""
    report = json.loads(volume.pool[0].try_gluster("health", "--json").text)
    row, = (row for row in report["volumes"] if row["name"] == volume.name)
    return row, {one["code"] for one in report["findings"] if one["volume"] == volume.name}


def create(pool, count, redundancy):
    bricks = [support.small_brick(pool[index % len(pool.servers)], f"{count}-{index}", DISK_BYTES)
              for index in range(count)]
    return support.Dispersed(pool, f"v{count}", count - redundancy, redundancy, bricks=bricks)


def row_is_true(volume, bricks, may_fail, percent, stripe_kib):
    test, path = volume.test, volume.dir + "/stripe"
    space = os.statvfs(volume.dir)
    test.equal(len(volume.bricks), bricks, "bricks")
    test.equal(round(100 * space.f_blocks * space.f_frsize / (bricks * DISK_BYTES)), percent,
               "the usable space of a mount")
    for size, chunks in (stripe_kib * 1024, 1), (stripe_kib * 1024 + 1, 2):
        healing.write(path, b"x" * size)
        test.equal(os.path.getsize(volume.bricks[0].dir + "/stripe"), 512 * chunks,
                   f"the fragment of {size} bytes")
    volume.await_healed()
    volume.await_true(lambda: health(volume)[0]["redundancy"] == may_fail, "health's spare bricks")
    row, codes = health(volume)
    test.equal(round(100 * row["size"] / (bricks * DISK_BYTES)), percent, "the size in health")
    test.equal("REPLICAS_SHARE_SERVER" in codes, bricks > may_fail * len(volume.pool.servers),
               f"a warning if one server has too many bricks: {codes}")
    with volume.without(range(may_fail)):
        healing.write(path, b"degraded")
        test.check(healing.read(path).startswith(b"degraded"), "the volume works without them")
    volume.await_healed()


def quorum_count_refuses_writes(volume):
    path = volume.dir + "/stripe"
    volume.command("set", "disperse.quorum-count", "5", "performance.write-behind", "off")
    volume.await_true(lambda: health(volume)[0]["redundancy"] == 1, "health counts one brick less")
    root = volume.mount("ours")
    with volume.without([0]):
        healing.write(root + "/stripe", b"five")
    volume.await_healed()
    with volume.without([0, 1]):
        volume.test.equal(harness.errno_of(healing.write, root + "/stripe", b"four"),
                          errno.ENOTCONN, "a write to four bricks")
        volume.test.check(healing.read(root + "/stripe").startswith(b"five"), "a read from four")
    volume.command("reset", "disperse.quorum-count")
    volume.await_healed()
    volume.test.check(healing.read(path).startswith(b"five"), "the refused write left nothing")


def console_shows_outages(volume):
    pool = volume.pool
    link = re.search(r"http://\S+", pool[0].gluster("console", "start"))[0]
    page = browser.Browser(volume.test, pool[0])
    page.open(link)
    page.await_text("tr", volume.name, "disperse 6 redundancy 2", "Tolerates 2 failures")
    page.evaluate(f"location.hash = '#/volumes/{volume.name}'")
    page.await_text(".tile", "Bricks", "6 of 6 up", "Tolerates 2 failures")
    page.await_text(".tile", "Space", "512 MiB")
    with volume.without([0]):
        page.await_text(".tile", "Bricks", "5 of 6 up", "Tolerates 1 failure")
        healing.write(volume.dir + "/missed", b"data")
        page.await_text(".tile", "To heal", "2", "Rebuilt from the other fragments")
        page.await_text(".tile", "Bricks", "5 of 6 up", "No redundancy")
        page.await_text("td", "/missed")
    page.await_text(".tile", "Bricks", "6 of 6 up", "Tolerates 2 failures")
    volume.test.equal(page.errors, [], "exceptions in the page")
    page.close()


def run(test):
    pool = cluster.Cluster(test)
    rows = [tuple(map(int, row)) for row in re.findall(ROW, healing.read(GUIDE).decode())]
    test.equal(len(rows), 3, "dispersed layouts in the guide")
    for count, redundancy, *facts in rows:
        with test.step(f"{count - redundancy}+{redundancy}", LIMIT_S):
            volume = create(pool, count, redundancy)
            row_is_true(volume, *facts)
            if count == 6:
                quorum_count_refuses_writes(volume)
                console_shows_outages(volume)
            volume.stop()


if __name__ == "__main__":
    harness.main(run, __doc__)
