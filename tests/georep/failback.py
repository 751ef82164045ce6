#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A failback keeps what the first site never sent."""
import contextlib
import glob
import os
import pathlib
import re
import shutil
import time

import pairs
from pairs import Pair
import backups
import clinic as clinics
import clocks
import harness
import sites

import cluster
import power

POSITION = "trusted.glusterfs.geo-position"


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
    test.await_true(lambda: back.command("status", "detail").count("not permitted") == 2
                    and (near / "only there").read_text() == "second site",
                    "the conflicts are listed")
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
    test.await_true(lambda: glob.glob(staged), "the new file is on its way")
    fail_over(pair)
    test.require(glob.glob(staged) and (far / "file").read_text() == "sent", "and never arrives")
    back.start("force")
    test.await_true(lambda: re.search(r"Changelog Crawl +\d", back.command("status")),
                    "a round ends")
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
    clinic.here.run([cluster.program("ours", "glusterfs"), *words.split()],
                    input=keys.encode())
    back.command("start")
    await_round(back)
    test.equal(pathlib.Path(pair.near, "file").read_text("ascii"), "late", "the change is kept")
    back.command("stop")


def with_clock(host, offset, start):
    with clocks.wrong(host, offset):
        return start()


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
    test.await_true(lambda: all((near / name).read_text() == "later" for name in ("same", "new")),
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


def the_position_leaves_room_for_other_xattrs(test, clinic):
    pair = Pair(clinic, "room")
    root, size = pair.far_bricks[0].dir, 0
    pair.session.start().checkpoint()
    pair.session.command("stop")
    os.removexattr(root, POSITION)
    with contextlib.suppress(OSError):
        while size < 8192:
            os.setxattr(root, "trusted.filler", bytes(size + 64))
            size += 64
    if size < 8192:  # XFS has no such limit
        os.setxattr(root, "trusted.filler", bytes(size - 640))
        pair.session.command("start")
        pair.session.checkpoint()
        test.check(POSITION not in os.listxattr(root), "it does not take the last room")
        pair.session.command("stop")
    os.removexattr(root, "trusted.filler")
    pair.session.command("start")
    pair.session.checkpoint()
    test.await_true(lambda: POSITION in os.listxattr(root) and
                    os.getxattr(root, POSITION).endswith(b"}"), "with room it is stored")
    pair.end()


def a_position_that_barely_fits_outlasts_a_power_cut(test, clinic):
    """One brick of the secondary has room for the position, but not for its padded trial."""
    there, image = clinic.site.server, test.fresh_dir("ext4") + "/image"
    disk, small = power.Disk(there, 320), there.dir + "/small"
    os.mkdir(small)
    test.run(["mkfs.ext4", "-q", "-b", "1024", image, "64M"])
    test.run(["mount", "-o", "loop", image, small])
    clinic.create("narrow", "distribute 1")
    clinic.site.create("narrow2", "disperse 3 redundancy 1", None,
                       [disk.brick("a"), cluster.Brick(there, small + "/b"), disk.brick("c")])
    session = clinic.site.session("narrow", "narrow2").start()
    near = clinic.pool.mount("narrow")
    for number in range(4):     # the trial is repeated whenever the position grows
        harness.write_text(f"{near.dir}/{number}", "x")
        session.checkpoint()
        disk.shut_down(False)
        session.command("stop")
        there.gluster("volume", "stop", "narrow2", "force")
        disk.remount()
        there.gluster("volume", "start", "narrow2")
        far = clinic.site.mount("narrow2")
        test.require(not harness.errno_of(os.listdir, far.dir), "the secondary can be listed")
        far.umount()
        session.command("start")
    session.command("stop")
    session.command("delete")
    there.gluster("volume", "stop", "narrow2")
    clinic.delete("narrow", near)


def story(test):
    clinic = pairs.two_sites(test)
    clinic.run_cases([
        a_failback_keeps_what_was_never_sent,
        a_failback_keeps_a_file_that_was_staged,
        a_release_ends_with_its_failback,
        a_failback_keeps_changes_with_an_old_mtime,
        a_failback_keeps_writes_until_its_start,
        a_failback_trusts_no_other_clock,
        a_failback_keeps_the_writes_of_a_slow_clock,
        a_failback_without_journals_keeps_what_differs,
        a_drill_needs_no_release_whatever_the_clocks,
        a_clean_failback_holds_nothing_later,
        the_position_leaves_room_for_other_xattrs,
        a_position_that_barely_fits_outlasts_a_power_cut,
    ])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
