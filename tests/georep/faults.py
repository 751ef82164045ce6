#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The secondary ends equal, and never loses a file that the primary has, while links are cut,
processes killed, positions lost and the primary is rebalanced."""
import contextlib
import glob
import os
import re
import stat
import time

import pairs

import backups
import cluster
import harness
import trees

IMAGE_BYTES = 48 << 20


def cut_the_link(pair):
    pair.clinic.pool.cut(pair.site.server, pair.clinic.pool.servers)


def kill_ssh(pair):
    for server in pair.clinic.pool.servers:
        cluster.kill(server.pids("-oIdentitiesOnly=yes"))


def kill_the_workers(pair):
    for server in pair.clinic.pool.servers:
        cluster.kill(server.pids("gsyncd/" + pair.name))


def lose_the_positions(pair):
    pair.session.command("pause")
    pairs.lose_positions(pair)
    change(pair)
    pair.session.command("resume")


def kill_the_agent(pair):
    cluster.kill(pair.site.server.pids("agent"))


def kill_a_far_brick(pair):
    pair.random.choice(pair.far_bricks).kill()


def kill_the_far_glusterd(pair):
    pair.site.server.glusterd.kill9()
    pair.site.server.start()


def kill_a_near_brick(pair):
    pair.random.choice(pair.bricks).kill()


FAULTS = [cut_the_link, kill_ssh, kill_the_workers, lose_the_positions, kill_the_agent,
          kill_a_far_brick, kill_the_far_glusterd, kill_a_near_brick]


def change(pair):
    pair.change()
    with open(pair.near + "/image", "r+b") as image:
        image.seek(pair.random.randrange(IMAGE_BYTES - (1 << 20)))
        image.write(pair.random.randbytes(pair.random.randrange(300 << 10)))


def await_whole(pair):
    """So that the next fault leaves a quorum."""
    def is_whole():
        here = pair.clinic.here
        status = here.gluster("volume", "status") + pair.site.server.gluster("volume", "status")
        return " N  " not in status and set(re.findall(
            r"entries: (.*)", here.gluster("volume", "heal", pair.name, "info"))) == {"0"}

    pair.test.await_true(is_whole, "all bricks run, and are healed")


def hold_far_files(pair, stack):
    """Descriptors on the secondary's bricks, by gfid. A deleted file's link count becomes 0."""
    held = []
    for brick in pair.far_bricks:
        for path in glob.glob(brick.dir + "/.glusterfs/??/??/*"):
            mode = os.lstat(path).st_mode
            if stat.S_ISREG(mode) and stat.S_IMODE(mode) != stat.S_ISVTX:
                held.append((os.path.basename(path).encode(), os.open(path, os.O_PATH)))
                stack.callback(os.close, held[-1][1])
    return held


def turn(pair, faults):
    with contextlib.ExitStack() as stack:
        held = hold_far_files(pair, stack)
        for fault in faults:
            change(pair)
            time.sleep(pair.random.random())
            fault(pair)
        change(pair)
        time.sleep(pair.random.random() * 2)
        pair.clinic.pool.reconnect()
        await_whole(pair)
        what = ", ".join(fault.__name__ for fault in faults)
        pair.check(what)
        kept = {one["gfid"].rstrip(b"\0") for one in trees.snapshot(pair.near).values()}
        pair.test.require(any(gfid in kept for gfid, _ in held), "some files are watched")
        pair.test.equal([gfid for gfid, fd in held if gfid in kept and not os.fstat(fd).st_nlink],
                        [], f"files that the secondary deleted in between ({what})")


def grow(pair):
    bricks = pair.clinic.pool.new_bricks(3)
    pair.clinic.here.gluster("volume", "add-brick", pair.name, *(b.name for b in bricks), "force")
    pair.bricks += bricks
    pair.clinic.here.gluster("volume", "rebalance", pair.name, "start", "force")


def withstand(test, clinic):
    pair = pairs.Pair(clinic, "s", ("replica 3", "distribute 2"), backups.SHARDED)
    trees.fill_named(pair.near + "/tree", "more", pair.random, 60, with_acls=True)
    with open(pair.near + "/image", "wb") as image:
        image.truncate(IMAGE_BYTES)
    pair.session.start()
    pair.check("at first")
    for _ in range(test.number(1, 2)):
        faults = pair.random.sample(FAULTS, len(FAULTS))
        for first, second in zip(faults[::2], faults[1::2]):
            grows = kill_the_workers in (first, second)
            turn(pair, [grow, first, second] if grows else [first, second])
            if test.failed:
                return
    test.check(os.stat(pair.far + "/image").st_blocks * 512 < IMAGE_BYTES / 2, "holes stay holes")
    test.check(len(trees.walk(pair.bricks[3].dir + "/tree")) > 10, "the new set has files")
    pair.end()


def story(test):
    clinic = pairs.two_sites(test)
    with test.step("faults in pairs", limit=3600 if test.rounds == "soak" else 1200):
        withstand(test, clinic)


if __name__ == "__main__":
    harness.main(story, __doc__)
