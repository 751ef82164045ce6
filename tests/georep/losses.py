#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What one site loses, the other keeps or sends again."""
import glob
import itertools
import os
import pathlib
import re
import shutil
import time
import uuid

import sessions
from sessions import Pair, backups, clinics, harness, sites, trees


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
    test.require(clinics.await_true(
        lambda: "in progress" not in here.gluster("volume", "rebalance", "h", "status")
        and glob.glob(new.dir + "/f*")), "files have moved")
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
    clinic.test.require(clinics.await_true(lambda: "in progress" not in clinic.here.gluster(
        "volume", "rebalance", volume, "status")), "the rebalance ends")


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
    sessions.replace_disk(clinic.here, "k", pair.bricks[1])
    clinic.see("GEOREP_DELETES_HELD", "critical")
    clinic.here.gluster("volume", "reset", "k", "features.shard-lost-blocks", "force")
    test.require(clinics.await_true(
        lambda: "not permitted" in pair.session.command("status", "detail")), "the image is listed")
    test.check(pathlib.Path(pair.far, name).read_bytes() == data, "the secondary keeps its blocks")
    test.require(clinics.await_true(
        lambda: re.search(r"Changelog Crawl +\d", pair.session.command("status"))), "a round ends")
    pair.session.command("config", "allow-deletes", "now")
    pair.session.checkpoint()
    pair.remount()
    near, far = (pathlib.Path(root, name).read_bytes() for root in (pair.near, pair.far))
    test.check(near == far, "until they are released")
    pair.end()


def a_failback_keeps_what_was_never_sent(test, clinic):
    names = "both", "deleted", "in flight"
    pair, back = failback_pair(clinic, "u", [*names, "only there"])
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far)
    fail_over(pair)
    for name in names:
        (near / name).write_text("never sent")
    for name in "both", "only there":
        (far / name).write_text("second site")
    (far / "deleted").unlink()
    back.start("force")
    test.require(clinics.await_true(
        lambda: back.command("status", "detail").count("not permitted") == 2
        and (near / "only there").read_text() == "second site"), "the conflicts are listed")
    test.equal([(near / name).read_text() for name in names], ["never sent"] * 3, "and kept")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the release")
    back.command("stop")


def a_failback_keeps_a_file_that_was_staged(test, clinic):
    pair, back = failback_pair(clinic, "t", ["file"])
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far)
    pair.session.command("stop")
    data = pair.random.randbytes(4 << 20)
    (near / "draft").write_bytes(data)
    (near / "draft").rename(near / "file")
    pair.session.command("config", "bandwidth-limit", "16")
    pair.session.command("start")
    staged = pair.far_bricks[0].dir + "/.gsyncd-staging/*"
    test.require(clinics.await_true(lambda: glob.glob(staged)), "the new file is on its way")
    fail_over(pair)
    test.require(glob.glob(staged) and (far / "file").read_text() == "sent", "and never arrives")
    back.start("force")
    test.require(clinics.await_true(
        lambda: re.search(r"Changelog Crawl +\d", back.command("status"))), "a round ends")
    pair.remount()
    near = pathlib.Path(pair.near)
    test.equal([path.read_bytes() == data for path in near.glob("file.held-*")], [True],
               "the first site keeps its only whole copy")
    test.equal((near / "file").read_bytes()[:10], b"sent", "beside the second site's file")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    test.equal(sorted(os.listdir(pair.bricks[0].dir)), [".glusterfs", "file", "tree"],
               "after the release")
    back.command("stop")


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
    test.require(clinics.await_true(lambda: not re.search("Signing:|Note:", clinic.here.gluster(
        "volume", "bitrot", "z", "scrub", "status"))), "all is signed")
    pair.session.checkpoint()
    for name, size in sizes.items():
        with open(f"{pair.bricks[0].dir}/{name}", "ab") as file:
            file.write(b"x" * (size - len(data)))
            file.truncate(size)
        os.chmod(f"{pair.near}/{name}", 0o600)
    clinics.await_true(lambda: pair.session.command("status", "detail").count(
        "Input/output error") == len(sizes))
    test.equal(pair.session.command("status", "detail").count("Input/output error"), len(sizes),
               "failures")
    test.equal([name for name in sizes
                if pathlib.Path(pair.far_bricks[0].dir, name).read_bytes() != data], [],
               "changed copies on the secondary")
    for name in sizes:
        os.unlink(f"{pair.near}/{name}")
    pair.end()


def failback_pair(clinic, name, files, **layout):
    pair = Pair(clinic, name, **layout)
    if clinic.here not in pair.site.sshds:
        pair.site.listen(clinic.here)
    for file in files:
        pathlib.Path(pair.near, file).write_text("sent")
    pair.session.start()
    pair.check("at first")
    return pair, sites.Session(pair.site.server, name + "2", "s1::" + name)


def fail_over(pair):
    pair.session.command("stop")
    pair.site.server.gluster("volume", "geo-replication", pair.name + "2", "promote")


def await_round(back):
    back.await_status(r"Changelog Crawl +\d", "a round ends")


def a_release_ends_with_its_failback(test, clinic):
    pair, back = failback_pair(clinic, "release", ["file"])
    file = pathlib.Path(pair.near, "file")
    for disaster, release in ("first", "now"), ("second", "4000000000"), ("third", None):
        fail_over(pair)
        file.write_text(disaster)
        time.sleep(disaster != "first")  # that one is often in the second of the `create`
        await_round(back.start("force"))
        test.equal(file.read_text("ascii"), disaster, "the unsent change is kept")
        if release:
            back.command("config", "allow-deletes", release)
            back.checkpoint()
            test.equal(pair.differences(), [], "after the release")
            back.command("stop")
            clinic.here.gluster("volume", "geo-replication", pair.name, "promote")
            pair.session.start("force").checkpoint()
    back.command("stop")


def a_failback_keeps_changes_with_an_old_mtime(test, clinic):
    names = "in place", "renamed", "linked", "unlinked", "displaced"
    pair, back = failback_pair(clinic, "m", [*names, "chmod", "older"])
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far)
    os.link(near / "unlinked", near / "unlinked too")
    pair.check("with a link")
    fail_over(pair)
    for name in names:
        before = (near / name).stat()
        (near / name).write_text("kept")
        os.utime(near / name, ns=(before.st_atime_ns, before.st_mtime_ns))
    (near / "chmod").chmod(0o600)
    (near / "older").write_text("an older file")
    os.utime(near / "older", (1e9, 1e9))
    (far / "dir").mkdir()
    for name in "renamed", "displaced", "older":
        (far / name).rename(far / "dir" / name)
    (far / "displaced").mkdir()
    os.link(far / "linked", far / "linked too")
    (far / "unlinked too").unlink()
    await_round(back.start("force"))
    for name in "in place", "dir/renamed", "linked", "linked too", "unlinked", "dir/displaced":
        test.check((near / name).is_file() and (near / name).read_text() == "kept", name)
    test.equal([path.read_text() for path in near.rglob("older")], ["an older file"], "older")
    test.check("not permitted" in back.command("status", "detail"), "they are listed")
    test.equal((near / "chmod").stat().st_mode, (far / "chmod").stat().st_mode, "attributes follow")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the release")
    back.command("stop")


def a_failback_keeps_writes_until_its_start(test, clinic):
    pair, back = failback_pair(clinic, "w", ["file"])
    fail_over(pair)
    note = back.attempt("create", "force").text
    time.sleep(1)  # times are compared in seconds
    pathlib.Path(pair.near, "file").write_text("late", "ascii")
    words, keys = re.search(r"glusterfs (gsyncd authorize .*?) <<EOF\n(.*)EOF", note, re.S).groups()
    clinic.here.run([sessions.cluster.program("ours", "glusterfs"), *words.split()],
                    input=keys.encode())
    back.command("start")
    await_round(back)
    test.equal(pathlib.Path(pair.near, "file").read_text("ascii"), "late", "the change is kept")
    back.command("stop")


def with_clock(host, offset, start):
    library, = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    prefix = host.prefix
    host.prefix = [*prefix, "env", "LD_PRELOAD=" + library, "FAKETIME=" + offset,
                   "DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1"]
    try:
        return start()
    finally:
        host.prefix = prefix


def a_failback_trusts_no_other_clock(test, clinic):
    pair, back = failback_pair(clinic, "clock", ["site ahead", "client ahead"])
    fail_over(pair)
    pathlib.Path(pair.near, "site ahead").write_text("never sent", "ascii")
    mount = with_clock(clinic.pool.client, "+3600", lambda: clinic.pool.mount(pair.name))
    pathlib.Path(mount.dir, "client ahead").write_text("never sent", "ascii")
    mount.umount()
    with_clock(pair.site.server, "-300", lambda: clinics.restart_glusterd(pair.site.server))
    await_round(back.start("force"))
    pair.remount()
    for name in "site ahead", "client ahead":
        test.equal(pathlib.Path(pair.near, name).read_text("ascii"), "never sent", name)
    back.command("stop")
    clinics.restart_glusterd(pair.site.server)


def write_with_clock(pair, offset, names, at=0):
    pool = pair.clinic.pool
    mount = with_clock(pool.client, offset, lambda: pool.mount(pair.name))
    for name in names:
        with open(f"{mount.dir}/{name}", "r+b", buffering=0) as file:
            file.seek(at)
            file.write(b"kept")
            os.fsync(file.fileno())
    mount.umount()


def a_failback_keeps_the_writes_of_a_slow_clock(test, clinic):
    names = "only here", "both", "deleted"
    pair, back = failback_pair(clinic, "slow", [*names, "only there"], options=backups.SHARDED,
                               types=("replica 3", "distribute 2"))
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far)
    (near / "image").write_bytes(b"sent" * (3 << 19))
    pair.check("with a sharded file")
    fail_over(pair)
    write_with_clock(pair, "-3600", names)
    write_with_clock(pair, "-3600", ["image"], (6 << 20) - 4)
    for name in "both", "only there":
        (far / name).write_text("second site")
    (far / "deleted").unlink()
    for turn in "at first", "after a restart of the session":
        await_round(back.start("force"))
        pair.remount()
        near = pathlib.Path(pair.near)
        test.equal([name for name in (*names, "image") if not (near / name).exists()
                    or not (near / name).read_bytes().endswith(b"kept")], [], "lost " + turn)
        test.equal((near / "only there").read_text(), "second site", "the rest follows")
        test.equal(back.command("status", "detail").count("not permitted"), 3, "conflicts")
        back.command("stop")
    back.command("config", "allow-deletes", "now")
    back.command("start")
    back.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the release")
    back.command("stop")


def a_failback_without_journals_keeps_what_differs(test, clinic):
    pair, back = failback_pair(clinic, "crash", ["changed", "deleted", "same"])
    far = pathlib.Path(pair.far)
    fail_over(pair)
    write_with_clock(pair, "-3600", ["changed", "deleted"])
    clinic.here.gluster("volume", "stop", pair.name)
    journal, = glob.glob(pair.bricks[0].dir + "/.glusterfs/mortar/journal.*")
    shutil.rmtree(journal)
    clinic.here.gluster("volume", "start", pair.name)
    (far / "deleted").unlink()
    (far / "new").write_text("second site")
    await_round(back.start("force"))
    near = pathlib.Path(pair.bricks[0].dir)
    test.equal([name for name in ("changed", "deleted")
                if not (near / name).exists() or (near / name).read_text() != "kept"], [], "lost")
    test.equal(back.command("status", "detail").count("not permitted"), 1, "conflicts")
    for name in "same", "new":
        (far / name).write_text("later")
    test.require(clinics.await_true(
        lambda: all((near / name).read_text() == "later" for name in ("same", "new"))),
        "files that both sites had alike go on following")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the release")
    back.command("stop")


def a_drill_needs_no_release_whatever_the_clocks(test, clinic):
    names = "changed", "deleted", "changed later", "deleted later"
    pair, back = failback_pair(clinic, "drill", names)
    write_with_clock(pair, "+3600", names)
    pair.check("with times in the future")
    fail_over(pair)
    for words in "stop", "start":
        clinic.here.gluster("volume", words, pair.name)
    pathlib.Path(pair.far, "changed").write_text("second site", "ascii")
    os.unlink(pair.far + "/deleted")
    back.start("force").checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the failback")
    back.command("stop")
    clinic.here.gluster("volume", "geo-replication", pair.name, "promote")
    pathlib.Path(pair.near, "changed later").write_text("first site", "ascii")
    os.unlink(pair.near + "/deleted later")
    pair.session.start("force")
    pair.check("in the first direction again")
    pair.session.command("stop")


def a_clean_failback_holds_nothing_later(test, clinic):
    pair, back = failback_pair(clinic, "clean", ["file"])
    fail_over(pair)
    pathlib.Path(pair.far, "file").write_text("second site", "ascii")
    time.sleep(1)  # times are compared in seconds
    back.start("force").checkpoint()
    back.checkpoint()
    pathlib.Path(pair.far, "file").write_text("second site, again", "ascii")
    back.checkpoint()
    test.equal(pair.differences(), [], "the session's own copy is not an unsent change")
    back.command("stop")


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
    if not sites.is_possible():
        test.skip("needs openssh-server")
    clinic = clinics.Clinic(test)
    clinic.site = sites.Site(clinic.pool)
    clinic.run_cases([a_set_of_the_secondary_that_goes_back_is_filled_again,
                      lost_files_stay_whatever_their_history, lost_blocks_of_a_sharded_file_stay,
                      a_new_set_that_is_emptied_unseen_holds_deletes,
                      a_pending_release_does_not_cover_a_later_loss,
                      a_pending_release_does_not_cover_a_brick_that_goes_back,
                      enabling_quota_holds_no_deletes, xattrs_follow_once_they_are_wanted,
                      a_damaged_size_stays_on_the_primary, a_failback_keeps_what_was_never_sent,
                      a_failback_keeps_a_file_that_was_staged, a_release_ends_with_its_failback,
                      a_failback_keeps_changes_with_an_old_mtime,
                      a_failback_keeps_writes_until_its_start, a_failback_trusts_no_other_clock,
                      a_failback_keeps_the_writes_of_a_slow_clock,
                      a_failback_without_journals_keeps_what_differs,
                      a_drill_needs_no_release_whatever_the_clocks,
                      a_clean_failback_holds_nothing_later])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
