#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Recovery points, verify, promote, switch and failback."""
import concurrent.futures
import itertools
import os
import pathlib
import random
import re
import shutil
import threading
import time

from twins import MIB, PAGE, mounted_twins, twin_sites
from pairs import backups, clinics, harness, trees
import clocks
import cluster
import power
from brake import Brake


def fill(twin, choice):
    trees.fill_named(str(twin.root), "tree", choice, 20, with_acls=True)
    (twin.root / "image").write_bytes(choice.randbytes(9 * MIB))


def poke(path, choice, count, size):
    with path.open("r+b") as file:
        for page in choice.sample(range(size // PAGE), count):
            os.pwrite(file.fileno(), choice.randbytes(PAGE), page * PAGE)
        os.fsync(file.fileno())


def change(twin, choice):
    image = twin.root / "image"
    image.touch()
    os.truncate(image, choice.randrange(16 * MIB))
    poke(image, choice, 5, 20 * MIB)
    trees.change(f"{twin.root}/tree", choice, 4)
    backups.shuffle(str(twin.root), choice, 6)


def check_tree(test, twin, expected, what):
    test.equal(trees.differences(twin.tree(), expected), [], what)


def check_refusal(test, result, text):
    test.check(result.status != 0 and text in result.text, f"refused with '{text}': {result.text}")


def is_writable(twin):
    return harness.errno_of(os.utime, twin.root) == 0


def begin_slow_point(test, near, choice):
    near.session.command("pause")
    near.session.command("config", "bandwidth-limit", "2MB")
    change(near, choice)
    (near.root / "large").write_bytes(choice.randbytes(20 * MIB))
    near.session.command("resume")
    test.await_true(lambda: near.sent_bytes() > 2 * MIB, "a point is on its way", pause_s=0.3)


def a_promotion_undoes_the_unfinished_point(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "cut") as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        change(near, choice)
        near.session.checkpoint()
        expected, points = near.tree(), far.points()
        near.session.checkpoint()
        test.equal((far.points(), near.snapshots("sending")), (points, []), "no idle snapshots")
        test.equal(list(pathlib.Path(near.server.logs).glob("bricks/*snapshots*")), [], "nor logs")
        begin_slow_point(test, near, choice)
        check_refusal(test, far.try_geo("promote", "yesterday"), "has no recovery point")
        said = far.geo("promote")
        test.check(points[-1] in said and " ago (complete)" in said, said)
        check_tree(test, far, expected, "the promoted volume")
        with far.observed():
            clinic.see("GEOREP_NO_COPY", "healthy")
        far.volume("set", "features.read-only", "on")
        check_refusal(test, far.try_geo("promote", points[0]), "is not a secondary")
        clinic.see("GEOREP_SUPERSEDED", "degraded")
        test.await_true(lambda: not is_writable(near), "the old primary becomes read-only")
        test.equal(near.snapshots("sending"), [], "and keeps no snapshot")


def a_killed_worker_resumes_its_snapshot(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "resumed", ("disperse 3 redundancy 1", "distribute 2")) as twins:
        near, far = twins
        fill(near, choice)
        near.session.start().checkpoint()
        points = far.points()
        begin_slow_point(test, near, choice)
        expected = near.tree()
        cluster.kill(near.server.pids("gsyncd"))
        change(near, choice)
        test.await_true(lambda: far.points()[-1] not in points, "the point arrives", 90, 0.5)
        with far.opened(next(name for name in far.points() if name not in points)) as root:
            test.equal(trees.differences(trees.snapshot(str(root)), expected), [],
                       "it is of the instant before the kill")
        near.session.checkpoint()
        check_tree(test, far, near.tree(), "the next one has the rest")


def the_snapshot_on_its_way_may_be_deleted_or_yield_its_space(test, clinic):
    choice, filler = random.Random(test.seed), clinic.disks[0].dir + "/filler"
    with mounted_twins(clinic, "gone") as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        begin_slow_point(test, near, choice)
        near.server.gluster("snapshot", "delete", "volume", near.name)
        near.session.checkpoint()
        check_tree(test, far, near.tree(), "after its deletion")
        begin_slow_point(test, near, choice)
        test.require(os.path.ismount(near.disk.dir), "a disk of the test's own")
        test.run(["fallocate", "-l", str(shutil.disk_usage(near.disk.dir).free - 60 * MIB), filler])
        near.session.await_status("too full for a snapshot", "the status says so")
        test.equal(near.snapshots("sending"), [], "it holds no space")
        os.unlink(filler)
        near.session.checkpoint()
        check_tree(test, far, near.tree(), "with space again")
        begin_slow_point(test, near, choice)
        near.session.command("stop")
        test.equal(near.snapshots("sending"), [], "a stopped session keeps no snapshot")


def the_snapshot_on_its_way_needs_no_repair(test, clinic):
    def is_partial(report):
        return any(row["state"] == "partial" for volume in report["volumes"]
                   if volume["name"] == "thin" for row in volume["snapshots"]["all"])

    with mounted_twins(clinic, "thin", ("replica 3", "distribute 1")) as (near, _):
        (near.root / "large").write_bytes(os.urandom(8 * MIB))
        near.session.command("create", "push-pem")
        near.session.command("config", "bandwidth-limit", "16")
        clinics.unplug_disk(near.bricks[2])
        near.session.command("start", "force")
        test.await_true(lambda: near.snapshots("sending"), "the snapshot", pause_s=0.5)
        clinics.plug_disk(near.bricks[2])
        near.volume("start", "force")
        report = clinic.await_report(is_partial, "it lacks a copy")
        test.check("SNAPSHOT_PARTIAL" not in clinics.codes_of(report), "no repair is advised")


def a_backlog_of_several_rounds_makes_one_point(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "long", ("distribute 4", "distribute 1")) as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        change(near, choice)
        names = [near.root / (letter * 200) for letter in "ab"]
        names[0].touch()
        for turn in range(4000):
            names[turn % 2].rename(names[1 - turn % 2])
        change(near, choice)
        before = far.points()
        near.session.checkpoint()
        test.equal(len(set(far.points()) - set(before)), 1, "new points")
        check_tree(test, far, near.tree(), "the point")


def an_interrupted_promotion_to_an_older_point_stays_read_only(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "older", ("distribute 1", "replica 3")) as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        expected, point = near.tree(), far.points()[-1]
        change(near, choice)
        shutil.rmtree(near.root / "tree")
        near.session.checkpoint()
        command = threading.Thread(target=far.try_geo, args=("promote", point))
        command.start()
        cluster.kill(test.await_true(lambda: far.server.pids("revert"), "the undoing begins"))
        command.join()
        test.check(not is_writable(far), "it is read-only")
        check_refusal(test, far.server.try_gluster("volume", "set", far.name, "features.read-only",
                                                   "off"), "unfinished")
        with far.observed():
            clinic.cure(clinic.see("GEOREP_PROMOTING", "degraded"))
        check_tree(test, far, expected, "the deleted tree is back")
        near.session.command("failback")
        check_tree(test, near, expected, "also at the first site")


def a_secondary_that_the_session_has_filled_can_be_promoted(test, clinic):
    choice, filler = random.Random(test.seed), clinic.disks[1].dir + "/filler"
    with mounted_twins(clinic, "full") as (near, far):
        for name in "deleted", "rewritten":
            (near.root / name).write_bytes(choice.randbytes(50 * MIB))
        near.session.start().checkpoint()
        expected = near.tree()
        test.require(os.path.ismount(far.disk.dir), "a disk of the test's own")
        test.run(["fallocate", "-l", str(shutil.disk_usage(far.disk.dir).free - 30 * MIB), filler])
        # Only a write that finds no space makes XFS give up what it has preallocated.
        test.run(["sh", "-c", f"head -c 500M /dev/zero >>{filler}; truncate -s -25M {filler}"])
        (near.root / "deleted").unlink()
        (near.root / "rewritten").write_bytes(choice.randbytes(50 * MIB))
        near.session.command("config", "checkpoint", "now")
        near.session.await_status("No space left", "the secondary is full")
        far.mounted.umount()
        said = far.geo("promote", "force")
        test.check("was restored" in said, said)
        far.mount()
        check_tree(test, far, expected, "the promoted volume")
        os.unlink(filler)
        near.session.command("switch")
        check_tree(test, near, expected, "the first site follows")


def a_promoted_volume_can_be_restored_to_another_point(test, clinic):
    with mounted_twins(clinic, "again") as (near, far):
        (near.root / "file").write_text("good")
        near.session.start().checkpoint()
        expected, point = near.tree(), far.points()[-1]
        (near.root / "file").write_text("evil")
        near.session.checkpoint()
        far.geo("promote")
        check_refusal(test, far.try_geo("promote", point), "snapshot restore")
        far.mounted.umount()
        far.volume("stop")
        far.server.gluster("snapshot", "restore", point)
        far.volume("start")
        far.mount()
        near.session.command("switch")
        for twin in far, near:
            check_tree(test, twin, expected, "both sites have the earlier point")


def an_earlier_switch_lets_no_forced_session_overwrite_work(test, clinic):
    with mounted_twins(clinic, "forced") as (near, far):
        near.session.start().command("switch")
        far.session.command("stop")
        near.geo("promote")
        (near.root / "work").write_text("new")
        near.volume("set", "features.read-only", "on")
        far.session.start("force").await_status("keeps files", "deletes are held")
        test.equal((near.root / "work").read_text(), "new", "the promoted volume's file")
        said = near.geo("promote")
        test.check("(complete)" in said, "it returns to the earlier complete point: " + said)
        with near.opened(near.snapshots("undone")[-1]) as kept:
            test.equal((kept / "work").read_text(), "new", "the file in the snapshot")


def a_checkpoint_stays_complete_after_a_pause(test, clinic):
    with mounted_twins(clinic, "paused") as (near, _far):
        near.session.start().checkpoint()
        near.session.command("pause")
        near.session.command("config", "bandwidth-limit", "16")
        (near.root / "slow").write_bytes(random.Random(test.seed).randbytes(8 * MIB))
        near.session.command("resume")
        near.session.await_status(" Yes ", "the checkpoint is still complete")


def only_the_secondary_expires_points(test, clinic):
    keys = clinic.site.add_account("geo", 4321)
    clinic.site.server.glusterd.stop()
    clinic.site.server.start(
        args=["--xlator-option=management.mountbroker-geo-replication.geo=kept2"])
    with mounted_twins(clinic, "kept") as (near, far):
        near.session = clinic.site.session(near.name, far.name, "geo")
        near.session.has_points = True
        far.server.gluster("snapshot", "config", far.name, "snap-max-hard-limit", "1")
        far.server.gluster("snapshot", "config", "auto-delete", "enable")
        for version in "one", "two", "three":
            (near.root / "file").write_text(version)
            (near.session.start() if version == "one" else near.session).checkpoint()
        far.server.gluster("snapshot", "config", "auto-delete", "disable")
        test.check("restrict,command=" in pathlib.Path(keys).read_text("ascii"), "a forced command")
        points = far.points()
        (near.root / "file").unlink()
        near.session.command("config", "point-interval", "0")
        near.session.checkpoint()
        for words in ["stop"], ["delete", "reset-sync-time"]:
            near.session.command(*words)
        test.equal((far.points(), len(points)), (points, 3), "nothing on the primary deletes them")
        with far.opened(points[0]) as root:
            test.equal((root / "file").read_text(), "one", "the oldest")
        for wrong in "0s", "7", "121d", "long":
            check_refusal(test, far.try_geo("points", "keep", wrong), "The retention must be")
        check_refusal(test, far.try_geo("points", "keep", "1m"), "add `force`")
        far.geo("points", "keep", "1s", "force")
        test.equal(far.points(), points[-1:], "the newest never expires")
        test.check("every change up to" in far.geo("promote"), "without points it stays as it is")
        test.equal(os.listdir(far.root), [], "its files")


def damage(brick):
    """Behind the brick's back. Returns what verify must say."""
    top = pathlib.Path(brick.dir, "d")
    times = (top / "rotten").stat()
    with (top / "rotten").open("r+b") as file:
        file.write(b"rot")
    os.utime(top / "rotten", ns=(times.st_atime_ns, times.st_mtime_ns))
    brick.server.run(["find", brick.dir, "-inum", str((top / "lost").stat().st_ino), "-delete"])
    (top / "mode").chmod(0o600)
    os.setxattr(top / "xattr", "user.added", b"1")
    return ["/d/lost: the secondary lacks it", "/d/mode: the owner or mode differs",
            "/d/rotten: the data differs", "/d/xattr: the ACLs or xattrs differ"]


def keep_writing(root, choice, is_over):
    while not is_over.wait(0.05):
        poke(root / "image", choice, 1, 40 * MIB)
        (root / "draft").write_bytes(choice.randbytes(100))
        (root / "draft").rename(root / f"saved{choice.randrange(5)}")


def verify_names_and_repairs_each_difference(test, clinic):
    choice, is_over = random.Random(test.seed), threading.Event()
    with mounted_twins(clinic, "checked") as (near, far):
        fill(near, choice)
        (near.root / "d").mkdir()
        for name in "rotten", "lost", "mode", "xattr", "good":
            (near.root / "d" / name).write_bytes(choice.randbytes(1000))
        check_refusal(test, near.session.attempt("verify"), "does not exist")
        near.session.start()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(keep_writing, near.root, choice, is_over)
            try:
                for interval in "auto", "0":
                    near.session.command("config", "point-interval", interval)
                    test.check("the sites are equal" in near.session.command("verify"), "at first")
                    expected, result = damage(far.bricks[0]), near.session.attempt("verify")
                    test.equal((result.status, sorted(re.findall(r"(?m)^/.*", result.text))),
                               (1, expected), "the differences, while a program writes")
            finally:
                is_over.set()
        writer.result()
        near.session.checkpoint()
        check_tree(test, far, near.tree(), "they were sent again")
        near.session.command("pause")
        check_refusal(test, near.session.attempt("verify"), "not running")


def keep_renaming(root, is_over):
    """A file with the content of `count` always exists, and so does the directory's file."""
    with (root / "count").open("r+b", buffering=0) as count:
        for turn in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count(1)):
            (root / f"draft{turn}").write_bytes(b"%9d" % turn)
            os.pwrite(count.fileno(), b"%9d" % turn, 0)
            (root / f"draft{turn}").rename(root / "saved")
            if turn % 2:
                (root / f"dir{turn // 2}").rename(root / f"dir{turn // 2 + 1}")


def a_point_in_the_middle_of_a_rename_has_the_file(test, clinic):
    is_over = threading.Event()
    with mounted_twins(clinic, "moved", ("distribute 3", "distribute 1"), {}) as (near, far):
        (near.root / "dir0").mkdir()
        for name in "count", "saved", "dir0/file":
            (near.root / name).write_text("0")
        near.session.start().checkpoint()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(keep_renaming, near.root, is_over)
            try:
                for _ in range(test.number(12, 100)):
                    near.session.command("verify")
                    files = {path.name: path.read_text() for path in far.root.iterdir()
                             if path.is_file()}
                    test.check(files.pop("count") in files.values(), f"the saved file: {files}")
                    test.equal(len(list(far.root.glob("dir*/file"))), 1, "the directory")
                    test.check("incomplete" not in far.geo("points"), "the point is complete")
            finally:
                is_over.set()
        writer.result()


def a_switch_loses_nothing(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "planned") as (near, far):
        fill(near, choice)
        near.session.start()
        clinic.site.stop_listening(near.server)
        check_refusal(test, near.session.attempt("switch"), "cannot replicate to")
        test.equal((is_writable(near), is_writable(far)), (True, False), "nothing has changed")
        clinic.site.listen(near.server)
        for old, new in (near, far), (far, near):
            change(old, choice)
            expected, said = old.tree(), old.session.command("switch")
            test.check(" ago (complete)" in said and "not sent" not in said, said)
            check_tree(test, new, expected, "the new primary")
            test.equal((is_writable(old), is_writable(new)), (False, True), "the roles")
            change(new, choice)
            old.session.command("switch")
            check_tree(test, old, new.tree(), "a repeated command only sends a point")


def a_site_that_is_catching_up_can_be_promoted(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "behind") as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        expected = near.tree()
        far.geo("promote")
        with (far.root / "image").open("r+b") as file:
            file.write(choice.randbytes(9 * MIB))
        near.session.command("config", "bandwidth-limit", "300KB")
        command = threading.Thread(target=near.session.attempt, args=("switch",))
        command.start()
        test.await_true(lambda: trees.differences(near.tree(), expected), "a part arrives", 90, 1)
        far.session.command("stop")
        command.join()
        near.geo("promote")
        check_tree(test, near, expected, "its files from before the switch")
        clinic.see("GEOREP_NO_COPY", "healthy")


def both_sites_name_an_interrupted_switch(test, clinic):
    with mounted_twins(clinic, "halfway") as (near, far):
        near.session.start().checkpoint()
        for verb, old, new in ("switch", near, far), ("failback", far, near):
            command = threading.Thread(target=near.session.attempt, args=(verb,))
            command.start()
            test.await_true(lambda: "is a secondary" not in new.try_geo("status").text,
                            "the promotion begins", pause_s=0.5)
            near.server.glusterd.kill9()
            command.join()
            near.server.start()
            with new.observed():
                clinic.see("GEOREP_SWITCHING" if new is far else "GEOREP_PROMOTING", "degraded")
            with old.observed():
                clinic.cure(clinic.see("GEOREP_SWITCHING", "degraded", text="is read-only"))
            test.equal((is_writable(old), is_writable(new)), (False, True), "the roles")
            for twin in near, far:
                with twin.observed():
                    clinic.await_healthy()


def a_former_primary_purges_its_trash(test, clinic):
    choice, options = random.Random(test.seed), {**backups.SHARDED, "features.trash": "on"}
    with mounted_twins(clinic, "bin", ("replica 3", "distribute 1"), options) as (near, far):
        def blocks():
            return [len(list(pathlib.Path(one.dir).glob(".shard/*-*"))) for one in near.bricks]

        fill(near, choice)
        kept = blocks()
        (near.root / "old").write_bytes(choice.randbytes(9 * MIB))
        (near.root / "old").unlink()
        near.session.start().checkpoint()
        near.session.command("stop")
        (near.root / "image").unlink()  # the switch takes it back from the trash
        near.volume("set", "features.read-only", "on")
        for words in ("purge", "/"), ("restore", "/old"):
            check_refusal(test, near.server.try_gluster("volume", "trash", near.name, *words),
                          "read-only")
        far.geo("promote")
        near.session.command("switch")
        check_refusal(test, near.server.try_gluster("volume", "trash", near.name, *words),
                      "read-only")
        test.check(blocks() > kept, "the trash holds blocks")
        near.volume("trash", "purge", "/")
        test.await_true(lambda: blocks() == kept, "they are freed")
        expected = far.tree()
        near.session.command("failback")
        check_tree(test, near, expected, "the files")


def slow_snapshots_stretch_the_default_interval(test, clinic):
    def await_interval(is_right, what):
        for twin in near, far:
            with twin.observed():
                clinic.await_report(lambda report: is_right(
                    report["volumes"][0]["recoveryPoints"][0]["interval"]), what)

    with mounted_twins(clinic, "costly") as (near, far):
        for number in range(20):
            (near.root / str(number)).write_text("x")
        near.session.start().checkpoint()
        with Brake([f"{twin.bricks[0].dir}/{number}" for twin in (near, far)
                    for number in range(20)], 0.9):
            (near.root / "new").touch()
            near.session.checkpoint()
        # Each site's opens take 18 s, of which the first may come before its snapshot begins.
        await_interval(lambda seconds: seconds >= 340, "ten times what both snapshots took")
        (near.root / "new").unlink()
        near.session.checkpoint()
        await_interval(lambda seconds: seconds == 300, "five minutes after a quick point")


def a_failback_keeps_unsent_work_after_a_power_cut(test, clinic):
    choice = random.Random(test.seed)
    with mounted_twins(clinic, "back") as (near, far):
        fill(near, choice)
        near.session.start().checkpoint()
        change(near, choice)
        unsent = near.tree()
        near.mounted.umount()
        near.volume("stop", "force")
        near.volume("start")
        power.cut([near.disk])
        far.geo("promote")
        change(far, choice)
        expected = far.tree()
        power.restore([near.disk])
        clinic.site.listen(near.server)
        near.volume("start", "force")
        command = threading.Thread(target=near.session.attempt, args=("failback",))
        command.start()
        test.await_true(lambda: near.snapshots("unsent"), "the failback has begun", 90, 0.3)
        near.server.glusterd.kill9()
        command.join()
        near.server.start()
        said = near.session.command("failback")
        near.mount()
        check_tree(test, near, expected, "the first site has the second's work")
        test.equal((is_writable(near), is_writable(far)), (True, False), "the roles")
        with near.opened(re.search(r"snapshot (back-unsent-\d+)", said)[1]) as root:
            test.equal(trees.differences(trees.snapshot(str(root)), unsent), [], "its own")


def a_failback_after_a_test_needs_force(test, clinic):
    with mounted_twins(clinic, "trial") as (near, far):
        (near.root / "ledger").write_text("monday")
        near.session.start().checkpoint()
        near.session.command("stop")
        (near.root / "ledger").write_text("tuesday")
        far.geo("promote")
        (far.root / "ledger").write_text("test")
        check_refusal(test, near.session.attempt("failback"), "has newer changes")
        (near.root / "order").write_text("new")
        near.volume("set", "features.read-only", "on")
        for verb in "failback", "switch":
            check_refusal(test, near.session.attempt(verb), "has newer changes")
        test.equal(((near.root / "ledger").read_text(), is_writable(far)), ("tuesday", True),
                   "production's file, and the other site")
        expected = far.tree()
        said = near.session.command("failback", "force")
        check_tree(test, near, expected, "the first site after `force`")
        with near.opened(re.search(r"snapshot (trial-unsent-\d+)", said)[1]) as root:
            test.equal((root / "order").read_text(), "new", "production's file in the snapshot")


def a_failback_to_an_unchanged_site_needs_no_force(test, clinic):
    with mounted_twins(clinic, "calm", ("replica 3", "distribute 1")) as (near, far):
        (near.root / "ledger").write_text("monday")
        near.volume("heal", "disable")
        clinics.unplug_disk(near.bricks[0])
        (near.root / "ledger").write_text("monday, while a brick is down")
        near.session.start().checkpoint()
        near.session.command("stop")
        far.geo("promote")
        clinics.plug_disk(near.bricks[0])
        near.volume("start", "force")
        near.volume("heal", "enable")
        copy = pathlib.Path(near.bricks[0].dir, "ledger")
        test.await_true(lambda: copy.read_text().endswith("down"), "a heal, which is no new work")
        (far.root / "ledger").write_text("tuesday")
        near.session.command("failback")
        test.equal((near.root / "ledger").read_text(), "tuesday", "the second site's work")


def options_change_no_role_at_the_other_site(test, clinic):
    with mounted_twins(clinic, "reset", ("distribute 1",) * 2, {}) as (near, far):
        near.session.start().checkpoint()
        for words in (), ("force",):
            said = far.volume("reset", *words)
            test.check("Not reset: features.read-only" in said
                       and "Not reset: changelog.changelog" in said, said)
        said = near.volume("reset", "force")
        test.check("Not reset: changelog.changelog" in said, "the primary's journal: " + said)
        check_refusal(test, far.server.try_gluster("volume", "reset", far.name,
                                                   "features.read-only"), "role")
        (near.root / "file").write_text("new")
        near.session.checkpoint()
        test.equal((is_writable(near), is_writable(far)), (True, False), "the roles")
        far.volume("set", "features.read-only", "off")
        near.session.await_status("is not a secondary", "the session is shut out")
        time.sleep(3)
        said = near.session.command("status")
        test.check(is_writable(near) and "promoted" not in said, "the primary goes on: " + said)
        far.volume("set", "features.read-only", "on")
        far.geo("promote")
        test.await_true(lambda: not is_writable(near), "it yields to `promote`", 90, 0.5)
        check_refusal(test, near.server.try_gluster("volume", "reset", near.name,
                                                    "features.read-only"), "role")


def a_wrong_clock_expires_no_point(test, clinic):
    with mounted_twins(clinic, "clock") as (near, far):
        near.session.start()
        for number in range(3):
            (near.root / "ledger").write_text(str(number))
            near.session.checkpoint()
        points = far.points()[-3:]
        with clocks.wrong(far.server, "+30d"):
            clinics.restart_glusterd(far.server)
        far.geo("points", "keep", "14d")
        test.equal(far.points()[-3:], points, "the points")
        (near.root / "ledger").write_text("ahead")
        near.session.checkpoint()
        clinics.restart_glusterd(far.server)
        (near.root / "ledger").write_text("corrected")
        near.session.checkpoint()
        test.await_true(lambda: len(far.geo("points", "keep", "2s", "force").splitlines()) == 2,
                        "a point from the future expires too", pause_s=1)


def bytes_read(twin):
    return int(re.search(r"Data Read: (\d+)", twin.volume("profile", "info", "cumulative"))[1])


def points_and_failbacks_send_what_has_changed(test, clinic):
    choice, pages, constant = random.Random(test.seed), 50, 32 << 10
    for size in 6, 60:
        with mounted_twins(clinic, f"size{size}") as (near, far):
            (near.root / "image").write_bytes(choice.randbytes(size * MIB))
            for number in range(5 * size):
                (near.root / str(number)).write_bytes(choice.randbytes(PAGE))
            near.session.start().checkpoint()
            for twin in near, far:
                twin.volume("profile", "start")
                twin.volume("profile", "info", "clear")
            before = near.sent_bytes()
            poke(near.root / "image", choice, pages, size * MIB)
            near.session.checkpoint()
            sent = [near.sent_bytes() - before]
            near.session.command("stop")
            far.geo("promote")
            for twin in near, far:
                poke(twin.root / "image", choice, pages // 2, size * MIB)
            check_refusal(test, near.session.attempt("switch"), "has newer changes")
            near.session.command("switch", "force")
            sent.append(far.sent_bytes())
            read = [bytes_read(near), bytes_read(far)]
            print(f"# {size} MiB, {pages * PAGE} bytes changed: sent {sent}, read {read}")
            test.check(min(sent) > pages * PAGE // 2, "the meter works")
            test.check(max(sent + read) <= 2 * pages * PAGE + constant, "a point and a failback")
            check_tree(test, near, far.tree(), "the sites")


def both_sites_warn_of_an_old_point(test, clinic):
    with mounted_twins(clinic, "aged") as (near, far):
        near.session.start()
        check_refusal(test, near.session.attempt("config", "point-interval", "often"), "must be")
        near.session.command("config", "!point-interval")
        clinic.cure(clinic.see("GEOREP_NO_POINTS", None))
        for key in "point-interval", "max-lag":
            near.session.command("config", key, "2s")
        near.session.checkpoint()
        near.session.command("pause")
        for twin in near, far:
            with twin.observed():
                clinic.see("GEOREP_POINT_OLD", "degraded", text=" old.")
                test.check(f"Recovery point of {twin.name}" in clinic.screen(), "the screen")
            test.check("ecovery point" in twin.geo("status"), "the status")
            twin.server.glusterd.stop()
            twin.server.start(args=["--metrics-port=9101"])
            page = twin.server.run(["curl", "-s", "--noproxy", "*", "127.0.0.1:9101/metrics"]).text
            test.check(re.search(r"(?m)^mortar_georep_point_seconds\S+ \d{10}$", page), "metrics")
        near.session.command("config", "!max-lag")
        near.session.command("resume")
        for twin in near, far:
            with twin.observed():
                clinic.await_report(lambda report: report["status"] == "healthy", "a new point")
        near.session.command("config", "point-interval", "1h")
        near.session.checkpoint()
        far.server.gluster("snapshot", "delete", "volume", far.name)
        test.await_true(far.points, "a deleted point is replaced", pause_s=1)
        near.session.checkpoint()
        near.session.command("pause")
        far.server.gluster("snapshot", "delete", "volume", far.name)
        with far.observed():
            clinic.see("GEOREP_POINT_OLD", "degraded", text="has no complete")


def live_rounds_go_on_while_snapshots_are_refused(test, clinic):
    with mounted_twins(clinic, "live", ("disperse 3 redundancy 1", "distribute 1")) as (near, far):
        (near.root / "file").write_text("old")
        near.session.start()
        for key in "point-interval", "max-lag":
            near.session.command("config", key, "1s")
        near.session.checkpoint()
        clinics.unplug_disk(near.bricks[0])
        (near.root / "file").write_text("new")
        for _ in range(3):
            near.session.checkpoint()
        near.session.await_status("copies live files", "the status says so")
        check_refusal(test, far.try_geo("promote"), "`promote current`")
        said = far.geo("promote", far.points()[-1])
        with far.opened(re.search(r"snapshot (\S+)\.", said)[1]) as root:
            test.equal([(top / "file").read_text() for top in (far.root, root)], ["old", "new"],
                       "the point, and what had arrived later")
        clinics.plug_disk(near.bricks[0])


def a_failing_file_makes_points_incomplete(test, clinic):
    with mounted_twins(clinic, "partly", ("distribute 1", "distribute 1"), {}) as (near, far):
        near.session.start().checkpoint()
        complete = far.points()[-1]
        (near.root / ".shard").write_text("a reserved name")
        check_refusal(test, near.session.attempt("switch"), "incomplete: 1 file not copied")
        test.check(is_writable(near), "the primary goes on")
        far.geo("points", "keep", "1s", "force")
        test.check(complete in far.geo("promote"), "the complete point is kept, and chosen")


def a_session_without_snapshots_says_what_is_lost(test, clinic):
    folder = clinic.site.server.dir + "/plain"
    os.mkdir(folder)
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "plain", folder])
    clinic.create("plain", "distribute 1", None, [clinic.disks[0].brick("plain")])
    clinic.site.create("plain", bricks=[cluster.Brick(clinic.site.server, folder + "/b")])
    session = clinic.site.session("plain", "plain")
    session.has_points = True
    said = session.command("create", "push-pem")
    test.check("databases and images" in said and "cannot share blocks" in said, said)
    test.equal(session.command("config", "point-interval"), "0\n", "its mode")
    check_refusal(test, session.attempt("switch"), "needs recovery points")
    check_refusal(test, session.attempt("promote"), "at the secondary's site")
    session.command("delete")


def story(test):
    twin_sites(test).run_cases([
        a_promotion_undoes_the_unfinished_point, a_killed_worker_resumes_its_snapshot,
        the_snapshot_on_its_way_may_be_deleted_or_yield_its_space,
        a_backlog_of_several_rounds_makes_one_point, a_point_in_the_middle_of_a_rename_has_the_file,
        an_interrupted_promotion_to_an_older_point_stays_read_only,
        verify_names_and_repairs_each_difference, a_switch_loses_nothing,
        a_failback_keeps_unsent_work_after_a_power_cut, points_and_failbacks_send_what_has_changed,
        both_sites_warn_of_an_old_point, live_rounds_go_on_while_snapshots_are_refused,
        a_failing_file_makes_points_incomplete, only_the_secondary_expires_points,
        a_secondary_that_the_session_has_filled_can_be_promoted,
        a_promoted_volume_can_be_restored_to_another_point,
        an_earlier_switch_lets_no_forced_session_overwrite_work,
        a_checkpoint_stays_complete_after_a_pause,
        both_sites_name_an_interrupted_switch, a_former_primary_purges_its_trash,
        slow_snapshots_stretch_the_default_interval, a_site_that_is_catching_up_can_be_promoted,
        a_session_without_snapshots_says_what_is_lost, a_failback_after_a_test_needs_force,
        a_failback_to_an_unchanged_site_needs_no_force, options_change_no_role_at_the_other_site,
        a_wrong_clock_expires_no_point, the_snapshot_on_its_way_needs_no_repair])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
