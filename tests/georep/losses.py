#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What one site loses, the other keeps or sends again."""
import glob
import itertools
import os
import pathlib
import re
import shutil
import uuid

import pairs
from pairs import Pair
import backups
import clinic as clinics
import harness
import trees


def a_set_of_the_secondary_that_goes_back_is_filled_again(test, clinic):
    pair = Pair(clinic, "b", ("distribute 1", "distribute 2"))
    there, brick = pair.site.server, pair.far_bricks[1]
    pair.session.start()
    pair.check("at first")
    test.run(["cp", "-a", brick.dir, brick.dir + ".old"])
    for number in range(12):
        harness.write_text(f"{pair.near}/f{number}", "later")
    pair.check("before the restore")
    there.gluster("volume", "stop", "b2")
    shutil.rmtree(brick.dir)
    os.rename(brick.dir + ".old", brick.dir)
    there.gluster("volume", "start", "b2")
    pair.remount()
    pair.check("after a brick was restored from a copy")
    pair.end()

    pair = Pair(clinic, "c", ("distribute 1", "2 x disperse 3 redundancy 1"))
    pair.session.start()
    pair.check("at first")
    there.gluster("volume", "stop", "c2")
    for brick in pair.far_bricks[3:]:
        shutil.rmtree(brick.dir)
        os.mkdir(brick.dir)
    there.gluster("volume", "start", "c2", "force")
    pair.remount()
    pair.check("after a dispersed set was emptied")
    pair.end()


def a_secondary_that_changes_inside_its_directories_is_filled_again(test, clinic):
    """The xattrs of the bricks' directories stay."""
    for name, layout in ("i", "distribute 2"), ("j", "replica 3"):
        pair = Pair(clinic, name, ("distribute 1", layout))
        there = pair.site.server
        bricks = pair.far_bricks if name == "j" else pair.far_bricks[1:]
        scripts = ['cp -a "$0".old/* "$0".old/.glusterfs "$0"']
        if name == "i":
            scripts += ['rm -r "$0"/*', 'rm -r "$0"/* "$0"/.glusterfs']
        pair.session.start()
        write_files(pair)
        pair.check("at first")
        for script in 'cp -a "$0" "$0".old', *scripts:
            there.gluster("volume", "stop", name + "2")
            for brick in bricks:
                test.run(["sh", "-c", script, brick.dir])
            there.gluster("volume", "start", name + "2")
            pair.remount()
            pair.check(f"{layout}: {script}")
            for number in range(30):
                harness.write_text(f"{pair.near}/f{number}", script)
            pair.check("after further changes")
        pair.end()


def a_secondary_that_is_left_with_a_stale_replica_is_filled_again(test, clinic):
    for name, layout in ("pair", "replica 2"), ("trio", "replica 3"):
        pair, volume = Pair(clinic, name, ("distribute 1", layout)), name + "2"
        there = pair.site.server
        *current, stale = pair.far_bricks
        os.mkdir(pair.near + "/dir")
        pair.session.start().checkpoint()
        there.gluster("volume", "heal", volume, "disable")
        if layout == "replica 2":  # otherwise the session waits for both bricks
            there.gluster("volume", "set", volume, "cluster.quorum-type", "auto")
        clinics.unplug_disk(stale)
        harness.write_text(pair.near + "/dir/missed", "by one replica")
        pair.session.checkpoint()
        clinics.plug_disk(stale)
        there.gluster("volume", "start", volume, "force")
        for number in range(3):
            harness.write_text(f"{pair.near}/later{number}", "so that it gets a new mark")
            pair.session.checkpoint()
        if layout == "replica 2":
            there.gluster("volume", "reset", volume, "cluster.quorum-type")
        for brick in current:
            clinics.unplug_disk(brick)
        if layout == "replica 3":
            there.gluster("volume", "heal", volume, "accept-brick", stale.name)
        for brick in current:
            os.mkdir(brick.dir)
        there.gluster("volume", "start", volume, "force")
        there.gluster("volume", "heal", volume, "enable")
        test.await_true(lambda words=("volume", "heal", volume, "info"), there=there:
                        "Not filled" not in there.gluster(*words), "the new disks are filled")
        pair.remount()
        pair.check(layout)
        pair.end()


def a_bad_block_of_the_secondary_is_replaced(test, clinic):
    pair, size = Pair(clinic, "rot"), 500000
    there, changes = pair.site.server, {"last": size, "middle": 200000, "cut": None}
    for words in ["enable"], ["signing-time", "1"]:
        there.gluster("volume", "bitrot", "rot2", *words)
    for name in changes:
        pathlib.Path(pair.near, name).write_bytes(test.random.randbytes(size))
    pair.session.start().checkpoint()
    test.await_true(lambda: "Signing" not in there.gluster(
        "volume", "bitrot", "rot2", "scrub", "status"), "all is signed")
    for name, offset in changes.items():
        with open(f"{pair.far_bricks[0].dir}/{name}", "r+b") as file:
            os.pwrite(file.fileno(), b"rot", (offset or size - 1000) - 100)
        with open(f"{pair.near}/{name}", "r+b") as file:
            if offset:
                os.pwrite(file.fileno(), b"new", offset)
            else:
                file.truncate(size - 1000)
    pair.check("after changes in the bad blocks")
    pair.end()


def a_secondary_that_goes_back_reopens_the_checkpoint(test, clinic):
    pair = Pair(clinic, "reopened")
    there, reserved = pair.site.server, pathlib.Path(pair.near, ".gsyncd-staging")
    pair.session.start().checkpoint()
    there.gluster("snapshot", "create", "early", "reopened2", "no-timestamp", "force")
    harness.write_text(pair.near + "/file", "later")
    pair.session.checkpoint()
    reserved.touch()  # no round is without failures from now on
    there.gluster("volume", "stop", "reopened2")
    there.gluster("snapshot", "restore", "early")
    there.gluster("volume", "start", "reopened2")
    pair.session.await_status(r"Active .* No ", "the checkpoint is open again")
    reserved.unlink()
    pair.session.await_status(" Yes ", "it completes again")
    pair.remount()
    test.equal(pathlib.Path(pair.far, "file").read_text("ascii"), "later", "the file")
    pair.end()


def lost_files_stay_whatever_their_history(test, clinic):
    pair = Pair(clinic, "h")
    here, there = clinic.here, pair.site.server
    shutil.rmtree(pair.near + "/tree")
    pair.session.start()
    for number in range(12):
        harness.write_text(pair.near + "/draft", "delivered by a link")
        os.link(pair.near + "/draft", f"{pair.near}/f{number}")
        os.unlink(pair.near + "/draft")
    os.link(pair.near + "/f0", pair.near + "/second")
    pair.check("at first")
    for name in "f0", "second":
        os.unlink(f"{pair.near}/{name}")
    pair.check("a file goes with its last name")
    new, = clinic.pool.new_bricks(1)
    here.gluster("volume", "add-brick", "h", new.name, "force")
    here.gluster("volume", "rebalance", "h", "start", "force")
    test.await_true(lambda: "in progress" not in here.gluster("volume", "rebalance", "h", "status")
                    and glob.glob(new.dir + "/f*"), "files have moved")
    pair.session.checkpoint()
    before = sorted(os.listdir(pair.far))
    here.gluster("volume", "remove-brick", "h", new.name, "force")
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), before, "the secondary keeps the lost files")

    there.gluster("snapshot", "create", "held", "h2", "no-timestamp", "force")
    clinic.cure(finding)
    pair.remount()
    pair.check("after the release")
    for words in "volume stop h2", "snapshot restore held", "volume start h2":
        there.gluster(*words.split())
    pair.remount()
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), before, "a restore does not repeat the release")
    clinic.cure(clinic.see("GEOREP_DELETES_HELD", "degraded"))
    pair.check("after another release")
    pair.end()


def rebalance(clinic, volume):
    clinic.here.gluster("volume", "rebalance", volume, "start", "force")
    clinic.test.await_true(lambda: "in progress" not in clinic.here.gluster(
        "volume", "rebalance", volume, "status"), "the rebalance ends")


def write_files(pair):
    for number in range(30):
        harness.write_text(f"{pair.near}/f{number}", "the only copy")


def a_new_set_that_is_emptied_unseen_holds_deletes(test, clinic):
    pair = Pair(clinic, "n", ("replica 3", "distribute 1"))
    write_files(pair)
    pair.session.start()
    pair.check("at first")
    before = trees.walk(pair.far)
    pair.session.command("stop")
    new = clinic.pool.new_bricks(3)
    clinic.here.gluster("volume", "add-brick", "n", *(brick.name for brick in new), "force")
    rebalance(clinic, "n")
    test.require(glob.glob(new[0].dir + "/f*"), "files have moved")
    backups.empty_by_hand(clinic.here, "n", new)
    pair.session.command("start")
    clinic.await_report(lambda report: "GEOREP_DELETES_HELD" in clinics.codes_of(report), "a hold")
    test.equal(trees.walk(pair.far), before, "the secondary keeps the lost files")
    pair.end()


def a_pending_release_does_not_cover_a_later_loss(test, clinic):
    pair = Pair(clinic, "l", ("distribute 3", "distribute 1"))
    write_files(pair)
    pair.session.start()
    pair.check("at first")
    before = trees.walk(pair.far)
    clinic.here.gluster("volume", "remove-brick", "l", pair.bricks[2].name, "force")
    clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    pair.session.command("stop")
    pair.session.command("config", "allow-deletes", "now")
    clinic.here.gluster("volume", "remove-brick", "l", pair.bricks[1].name, "force")
    pair.session.command("start")
    pair.session.checkpoint()
    test.require(trees.walk(pair.far) == before, "the secondary keeps the files of both bricks")
    clinic.cure(clinic.see("GEOREP_DELETES_HELD", "degraded"))
    pair.remount()
    pair.check("after another release")
    pair.end()


def a_pending_release_does_not_cover_a_brick_that_goes_back(test, clinic):
    pair = Pair(clinic, "r", ("distribute 2", "distribute 1"))
    here, brick = clinic.here, pair.bricks[0]
    pair.session.start()
    pair.check("at first")
    test.run(["cp", "-a", brick.dir, brick.dir + ".old"])
    write_files(pair)
    pair.check("after the copy")
    before = trees.walk(pair.far)
    here.gluster("volume", "remove-brick", "r", pair.bricks[1].name, "force")
    clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    pair.session.command("stop")
    pair.session.command("config", "allow-deletes", "now")
    backups.next_second()
    here.gluster("volume", "stop", "r")
    shutil.rmtree(brick.dir)
    os.rename(brick.dir + ".old", brick.dir)
    here.gluster("volume", "start", "r")
    pair.session.command("start")
    pair.session.checkpoint()
    test.require(trees.walk(pair.far) == before, "the secondary keeps the files of both losses")
    clinic.cure(clinic.see("GEOREP_DELETES_HELD", "degraded"))
    pair.remount()
    pair.check("after another release")
    pair.end()


def a_release_holds_for_a_worker_with_an_old_position(test, clinic):
    """Each server keeps the position that it had when its worker was last active."""
    pair = Pair(clinic, "w", ("distribute 2", "distribute 1"))
    write_files(pair)
    pair.session.start()
    pair.check("at first")
    states = [state for server in clinic.pool.servers
              for state in pathlib.Path(server.work).glob("geo-replication/w_*/state-*")]
    old = max(states, key=os.path.getmtime).read_bytes()

    def restart_from_old_position(*words):
        pair.session.command("stop")
        if words:
            pair.session.command(*words)
        for state in states:
            state.write_bytes(old)
        pair.session.command("start")
        pair.session.checkpoint()

    before = trees.walk(pair.far)
    pairs.replace_disk(clinic.here, "w", pair.bricks[1])
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    restart_from_old_position()
    test.require(trees.walk(pair.far) == before, "the secondary keeps the lost files")
    restart_from_old_position("config", "allow-deletes", "now")
    pair.remount()
    test.equal(pair.differences(), [], "after one release")
    restart_from_old_position()
    clinic.await_gone(finding)
    pair.end()


def enabling_quota_holds_no_deletes(test, clinic):
    pair = Pair(clinic, "q")
    write_files(pair)
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    pair.session.command("delete", "reset-sync-time")
    clinic.here.gluster("volume", "quota", "q", "enable")
    os.unlink(pair.near + "/f0")
    pair.session.start("force")
    pair.check("a session without a position")
    test.require("GEOREP_DELETES_HELD" not in clinics.codes_of(clinic.report()), "nothing is held")
    pair.end()


def lost_blocks_of_a_sharded_file_stay(test, clinic):
    pair = Pair(clinic, "k", ("distribute 2", "distribute 1"), backups.SHARDED)
    data = pair.random.randbytes(24 << 20)
    for name in (f"image{number}" for number in itertools.count()):
        pathlib.Path(pair.near, name).write_bytes(data)
        if os.path.exists(f"{pair.bricks[0].dir}/{name}") and glob.glob(
                pair.bricks[1].dir + "/.shard/" + str(uuid.UUID(bytes=os.getxattr(
                    f"{pair.bricks[0].dir}/{name}", "trusted.gfid"))) + ".*"):
            break
        os.unlink(f"{pair.near}/{name}")
    pair.session.start()
    pair.check("at first")
    clinic.here.gluster("volume", "set", "k", "features.shard-lost-blocks", "on")
    pairs.replace_disk(clinic.here, "k", pair.bricks[1])
    clinic.see("GEOREP_DELETES_HELD", "critical")
    clinic.here.gluster("volume", "reset", "k", "features.shard-lost-blocks", "force")
    test.await_true(lambda: "not permitted" in pair.session.command("status", "detail"),
                    "the image is listed")
    test.check(pathlib.Path(pair.far, name).read_bytes() == data, "the secondary keeps its blocks")
    test.await_true(lambda: re.search(r"Changelog Crawl +\d", pair.session.command("status")),
                    "a round ends")
    pair.session.command("config", "allow-deletes", "now")
    pair.session.checkpoint()
    pair.remount()
    near, far = (pathlib.Path(root, name).read_bytes() for root in (pair.near, pair.far))
    test.check(near == far, "until they are released")
    pair.end()


def a_damaged_size_stays_on_the_primary(test, clinic):
    pair, block = Pair(clinic, "z"), 128 << 10
    data = pair.random.randbytes(2 * block + 100000)
    sizes = {"emptied": 0, "cut": 2 * block, "shortened": 2 * block + 856, "overlong": 20 * block}
    for name in sizes:
        pathlib.Path(pair.near, name).write_bytes(data)
    for words in ["enable"], ["signing-time", "1"]:
        clinic.here.gluster("volume", "bitrot", "z", *words)
    pair.session.start()
    pair.check("at first")
    test.await_true(lambda: not re.search("Signing:|Note:", clinic.here.gluster(
        "volume", "bitrot", "z", "scrub", "status")), "all is signed")
    pair.session.checkpoint()
    for name, size in sizes.items():
        with open(f"{pair.bricks[0].dir}/{name}", "ab") as file:
            file.write(b"x" * (size - len(data)))
            file.truncate(size)
        os.chmod(f"{pair.near}/{name}", 0o600)
    pair.session.checkpoint()
    test.equal([name for name in sizes
                if pathlib.Path(pair.far_bricks[0].dir, name).read_bytes() != data], [],
               "changed copies on the secondary")
    for name in sizes:
        os.unlink(f"{pair.near}/{name}")
    pair.end()


def xattrs_follow_once_they_are_wanted(test, clinic):
    pair = Pair(clinic, "x")
    pair.session.start()
    pair.session.command("config", "sync-xattrs", "false")
    harness.write_text(pair.near + "/file", "x")
    os.setxattr(pair.near + "/file", "user.late", b"2")
    pair.session.checkpoint()
    test.equal(os.listxattr(pair.far_bricks[0].dir + "/file").count("user.late"), 0, "at first")
    pair.session.command("config", "sync-xattrs", "true")
    pair.check("afterwards")
    pair.end()


def story(test):
    clinic = pairs.two_sites(test)
    clinic.run_cases([a_set_of_the_secondary_that_goes_back_is_filled_again,
                      a_secondary_that_changes_inside_its_directories_is_filled_again,
                      a_secondary_that_is_left_with_a_stale_replica_is_filled_again,
                      a_bad_block_of_the_secondary_is_replaced,
                      lost_files_stay_whatever_their_history, lost_blocks_of_a_sharded_file_stay,
                      a_secondary_that_goes_back_reopens_the_checkpoint,
                      a_new_set_that_is_emptied_unseen_holds_deletes,
                      a_pending_release_does_not_cover_a_later_loss,
                      a_pending_release_does_not_cover_a_brick_that_goes_back,
                      a_release_holds_for_a_worker_with_an_old_position,
                      enabling_quota_holds_no_deletes, xattrs_follow_once_they_are_wanted,
                      a_damaged_size_stays_on_the_primary])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
