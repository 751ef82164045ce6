# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds whose kind ends with "services". A backup follows glusterfind: at the end it equals the
volume, unless glusterfind says that records are lost. No fault makes bitrot detection report a
block, and real rot is repaired. A secondary at another site becomes equal, through recovery points
while snapshots are possible, and `verify` agrees."""
import glob
import os
import re
import stat

import backup
import cluster
import decay
import power
import sites
import trees


def begin(round_):
    if round_.kind.endswith("services"):
        for words in ["enable"], ["signing-time", "1"], ["scrub-throttle", "aggressive"]:
            round_.pool[0].gluster("volume", "bitrot", round_.volume, *words)
        decay.begin(round_)
        round_.backup = backup.Backup(round_.pool[0], "chaos", round_.volume,
                                      round_.clients[0].mount.dir)
        if sites.is_possible():
            begin_georep(round_)


def begin_georep(round_):
    pool = round_.pool
    if not hasattr(pool, "site"):
        pool.site = sites.Site(pool, cluster.HOSTS_MAX - 1)
        pool.site.disk = power.Disk(pool.site.server, 4096)
    pool.site.create(round_.volume, bricks=[pool.site.disk.brick(round_.volume)])
    round_.session = pool.site.session(round_.volume, round_.volume)
    round_.session.has_points = True
    result = round_.session.start().attempt("config", "point-interval", "10s")
    has_no_points = "Invalid option" in result.text     # a release before 0.6
    round_.test.require(result.status == 0 or has_no_points, result.text)


def check_georep(round_):
    """The rounds empty bricks, so held deletions are released."""
    round_.session.start("force").checkpoint()
    round_.session.command("config", "allow-deletes", "now")
    round_.session.checkpoint()
    mount = round_.pool.site.mount(round_.volume)
    round_.test.equal(trees.differences(*(
        trees.snapshot(one.dir, with_gfid=False, without=backup.IGNORED)
        for one in (mount, round_.clients[-1].mount))), [], "the secondary")
    mount.umount()
    round_.session.command("verify")
    round_.session.command("stop")
    round_.pool.site.server.gluster("snapshot", "delete", "volume", round_.volume)
    round_.pool.site.server.gluster("volume", "stop", round_.volume)
    round_.test.run(["rm", "-r", round_.pool.site.disk.brick(round_.volume).dir])


def rot(brick):
    """Flips the first byte of each file's data. Returns how many there are."""
    count = 0
    for path in glob.glob(brick.dir + "/.glusterfs/??/??/*"):
        found = os.lstat(path)
        if stat.S_ISREG(found.st_mode) and found.st_nlink > 1 and not found.st_mode & stat.S_ISVTX:
            with open(path, "r+b", buffering=0) as file:
                if first := file.read(1).strip(b"\0"):
                    count += os.pwrite(file.fileno(), bytes([first[0] ^ 1]), 0)
    return count


def check_bitrot(round_):
    def status():
        return round_.command("bitrot", "scrub", "status")

    decay.scrub(round_)
    round_.test.check(not re.search("Error count: [^0]|Repaired", status()), status())
    round_.await_true(lambda: "Signing" not in status(), lambda: "the signing does not end")
    sets = [bricks for bricks in round_.layout().sets if len(bricks) > 1]
    rotten = sum(rot(bricks[round_.seed % 2]) for bricks in sets)
    decay.scrub(round_)
    round_.await_true(lambda: not re.search("Error count: [^0]", status()), status)
    round_.test.equal(sum(map(int, re.findall(r"Repaired[^:]*: (\d+)", status()))), rotten,
                      "repaired blocks")
    round_.survey()
    round_.check_replicas()


def check(round_):
    if not round_.kind.endswith("services"):
        return
    if "rotting" not in round_.kind:
        check_bitrot(round_)
    if sites.is_possible():
        check_georep(round_)
    copy = round_.backup
    copy.root = round_.clients[-1].mount.dir.encode()
    result = copy.pre(ok=None)
    if result.status:
        round_.test.check("Use --full" in result.text, result.text)
        copy.update("--full")
    else:
        copy.finish()
    round_.test.equal(copy.differences(), [], f"the backup ({result.text.strip()})")
