#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An interrupted first crawl resumes from its bookmark, and misses nothing that changes
meanwhile. Without a valid bookmark it begins again."""
import glob
import json
import os
import pathlib
import re
import signal
import time

import pairs

import clinic as clinics
import cluster
import harness
import sites


def state_file(pair):
    return glob.glob(f"{pair.clinic.here.work}/geo-replication/{pair.name}_*/state-*")


def bookmark(pair):
    with open(state_file(pair)[0], encoding="utf-8") as file:
        return json.load(file)["bookmark"]


def copied(pair):
    return {path.split("/")[-2] for path in glob.glob(pair.far_bricks[0].dir + "/many/*/file")}


def stored(brick):
    """Through uncached mounts, reading so many would take most of the test's time."""
    return {(path.relative_to(brick.dir), os.getxattr(path, "trusted.gfid"), path.stat().st_mode,
             path.is_file() and path.read_text())
            for path in pathlib.Path(brick.dir, "many").rglob("*")}


def interrupted(clinic, name, directories):
    """A pair whose worker has been killed at two thirds, and whose session is stopped."""
    pair = pairs.Pair(clinic, name)
    cached = clinic.pool.mount(name)
    for number in range(directories):
        os.makedirs(f"{cached.dir}/many/{number}")
        harness.write_text(f"{cached.dir}/many/{number}/file", "first")
    cached.umount()
    pair.session.start()
    pair.test.await_true(lambda: clinic.here.pids("gsyncd"), "the worker starts")
    worker = min(clinic.here.pids("gsyncd"))
    while len(copied(pair)) < 2 * directories / 3:  # in slices, so that it cannot finish unseen
        os.kill(worker, signal.SIGCONT)
        time.sleep(0.1)
        os.kill(worker, signal.SIGSTOP)
    far_brick, = clinic.site.server.pids(pair.far_bricks[0].dir)
    os.kill(far_brick, signal.SIGSTOP)
    os.kill(worker, signal.SIGCONT)
    pair.session.await_status(r"names so far; estimated time left: \d", "it shows its progress")
    clinic.site.stop_listening(clinic.site.server)
    cluster.kill([worker])
    os.kill(far_brick, signal.SIGCONT)
    pair.session.command("stop", "force")
    pair.test.await_true(lambda: not clinic.site.server.pids("agent"), "no mark is on its way")
    clinic.site.listen(clinic.site.server)
    return pair


def finish(pair):
    """Returns how many directories of the primary were listed."""
    def profile(*words):
        return pair.clinic.here.gluster("volume", "profile", pair.name, *words)

    def listings():
        return sum(map(int, re.findall(r"(\d+) +OPENDIR$", profile("info", "cumulative"), re.M)))

    profile("start")
    before = listings()
    pair.session.command("start")
    pair.session.checkpoint()
    count = listings() - before
    pair.test.equal(stored(pair.far_bricks[0]) ^ stored(pair.bricks[0]), set(), "differences")
    pair.test.check("keeps files" not in pair.session.command("status"), "no deletes are held")
    pair.end()
    return count


def it_resumes_and_misses_no_change(test, clinic):
    total = 900
    pair = interrupted(clinic, "resumed", total)
    pending = {gfid.replace("-", "") for gfid in bookmark(pair)["pending"]}
    done, left = [], []
    for number in range(total):
        gfid = os.getxattr(f"{pair.bricks[0].dir}/many/{number}", "trusted.gfid").hex()
        (left if gfid in pending else done).append(f"{pair.near}/many/{number}")
    harness.write_text(done[0] + "/file", "later")
    os.unlink(done[1] + "/file")
    os.rename(left[0], done[2] + "/moved")
    os.rename(left[1] + "/file", done[3] + "/moved")
    os.rename(done[4], left[2] + "/moved")
    repeated = len(copied(pair)) + finish(pair) - total
    print(f"  at most {repeated} of {total} directories were repeated")
    test.check(repeated < total / 10, "under a tenth is repeated")


def another_mark_voids_the_bookmark(test, clinic):
    """As after a rollback of the secondary, or a bookmark of another server."""
    pair = interrupted(clinic, "voided", 240)
    test.check(bookmark(pair)["pending"], "there is a bookmark")
    mark = bytearray(os.getxattr(*pair.mark))
    mark[63] ^= 1       # the sequence
    os.setxattr(*pair.mark, mark)
    test.check(finish(pair) > 240, "all is compared")


def main(test):
    clinic = clinics.Clinic(test, 1)
    clinic.site = sites.Site(clinic.pool)
    for case in (it_resumes_and_misses_no_change, another_mark_voids_the_bookmark):
        with test.step(case.__name__.replace("_", " "), limit=600):
            case(test, clinic)


if __name__ == "__main__":
    harness.main(main, __doc__)
