#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A session after a brick of either site was restored, emptied or changed directly."""
import glob
import os
import pathlib
import shutil
import struct
import time

from pairs import Pair, lose_positions, replace_disk, two_sites, wrap_journal
import backups
import clinic as clinics
import harness
import trees


def a_restored_primary_is_followed(_test, clinic):
    pair = Pair(clinic, "g")
    path = pathlib.Path(pair.near, "file")
    path.write_text("before", "ascii")
    pair.session.start()
    pair.check("at first")
    times = bytearray(os.getxattr(pair.bricks[0].dir + "/file", "trusted.glusterfs.mdata"))
    struct.pack_into(">Q", times, 9, int(time.time()) - 3600)  # its ctime in the snapshot
    os.setxattr(pair.bricks[0].dir + "/file", "trusted.glusterfs.mdata", times)
    clinic.here.gluster("snapshot", "create", "older", "g", "no-timestamp", "force")
    stat = path.stat()
    path.write_text("after!", "ascii")
    os.setxattr(path, "user.later", b"x")
    os.utime(path, ns=(stat.st_atime_ns, stat.st_mtime_ns))
    pair.check("after the snapshot")
    pair.session.command("stop")
    for words in "volume stop g", "snapshot restore older", "volume start g":
        clinic.here.gluster(*words.split())
    pair.session.command("start")
    pair.remount()
    pair.check("after the restore")
    pair.end()


def hide_write(pair, name, lose):
    """As a crash leaves it: the data has changed, and the times are those of an hour ago."""
    path = pathlib.Path(pair.near, name)
    path.write_bytes(pair.random.randbytes(5 << 20))
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    pair.test.await_true(lambda: not pair.site.server.pids("agent"), "it ends")
    stored = f"{pair.bricks[0].dir}/{name}", "trusted.glusterfs.mdata"
    times, mark = bytearray(os.getxattr(*stored)), bytearray(os.getxattr(*pair.mark))
    struct.pack_into(">Q", times, 9, int(time.time()) - 3600)
    struct.pack_into(">Q", mark, 64, int(time.time()) + 599)  # the session is older than the margin
    os.setxattr(*pair.mark, mark)
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), b"hidden", 9 << 19)
    pair.clinic.here.gluster("volume", "stop", pair.name)
    os.setxattr(*stored, times)
    lose(pair)
    pair.clinic.here.gluster("volume", "start", pair.name)
    pair.session.command("start")
    pair.remount()
    pair.check("afterwards")
    pair.end()


def writes_that_times_hide_arrive(_test, clinic):
    hide_write(Pair(clinic, "y"), "file",
               lambda pair: shutil.rmtree(pair.bricks[0].dir + "/.glusterfs/mortar"))
    hide_write(Pair(clinic, "z", options=backups.SHARDED), "image", lose_positions)


def a_short_mark_is_read(test, clinic):
    pair = Pair(clinic, "i")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    test.await_true(lambda: not pair.site.server.pids("agent"), "the agent ends")
    before = os.getxattr(*pair.mark)
    os.setxattr(*pair.mark, before[:88])
    pair.change()
    pair.session.command("start")
    pair.check("afterwards")
    after = os.getxattr(*pair.mark)
    test.equal((len(after), after[32:56]), (112, before[32:56]), "the same lineage and grant")
    test.check(after[56:64] > before[56:64], "the sequence goes on")
    pair.end()


def a_restored_secondary_catches_up(_test, clinic):
    pair = Pair(clinic, "s")
    there = pair.site.server
    pair.session.start()
    pair.check("at first")
    there.gluster("snapshot", "create", "earlier", "s2", "no-timestamp", "force")
    harness.write_text(pair.near + "/later", "x")
    pair.check("after the snapshot")
    for words in "volume stop s2", "snapshot restore earlier", "volume start s2":
        there.gluster(*words.split())
    pair.remount()
    pair.check("after the restore")
    pair.end()


def a_secondary_gets_lost_files_again(_test, clinic):
    pair = Pair(clinic, "l", ("distribute 1", "distribute 3"), backups.SHARDED)
    there = pair.site.server
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(24 << 20))
    pair.session.start()
    pair.check("at first")
    there.gluster("volume", "set", "l2", "features.shard-lost-blocks", "on")
    replace_disk(there, "l2", pair.far_bricks[0])
    there.gluster("volume", "reset", "l2", "features.shard-lost-blocks", "force")
    pair.remount()
    pair.check("after reset-brick")
    pair.end()

    pair = Pair(clinic, "m", ("distribute 1", "distribute 3"))
    pair.session.start()
    pair.check("at first")
    replace_disk(there, "m2", pair.far_bricks[0])
    pair.remount()
    pair.check("after reset-brick, without shards")
    clinics.unplug_disk(pair.far_bricks[1])
    os.makedirs(pair.far_bricks[1].dir, exist_ok=True)
    there.gluster("volume", "start", "m2", "force")
    pair.remount()
    pair.check("after a forced start with an empty disk")
    there.gluster("volume", "remove-brick", "m2", pair.far_bricks[2].name, "force")
    pair.remount()
    pair.check("without a brick")
    pair.end()


def start_empty_by_force(pair, brick):
    clinics.unplug_disk(brick)
    os.makedirs(brick.dir, exist_ok=True)
    pair.clinic.here.gluster("volume", "start", pair.name, "force")
    pair.remount()
    wrap_journal(pair, brick)


def reset_without_a_session(pair, brick):
    pair.session.command("delete")
    replace_disk(pair.clinic.here, pair.name, brick)
    pair.remount()
    wrap_journal(pair, brick)
    pair.session.command("create", "push-pem", "force")


def remove_on_the_brick(pair, brick):
    for path in glob.glob(brick.dir + "/f*"):
        os.unlink(path)
    lose_positions(pair)


def only_recorded_deletions_follow(test, clinic):
    pair = Pair(clinic, "v", ("distribute 2", "distribute 1"), {"changelog.max-size": "1MB"})
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    shutil.rmtree(pair.near + "/tree")
    lose_positions(pair)
    pair.session.command("start")
    pair.check("a comparison deletes what the journals have recorded")
    names = [f"f{number}" for number in range(30)]
    for lose in start_empty_by_force, reset_without_a_session, remove_on_the_brick:
        for name in names:
            harness.write_text(f"{pair.near}/new-{name}", name)
            os.rename(f"{pair.near}/new-{name}", f"{pair.near}/{name}")
        pair.check("before " + lose.__name__)
        pair.session.command("stop")
        lose(pair, pair.bricks[1])
        lost = sorted(set(names) - set(os.listdir(pair.near)))
        harness.write_text(f"{pair.near}/{lost[0]}", "another")
        pair.session.command("start")
        pair.session.checkpoint()
        finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
        for words in ["stop"], ["delete"], ["create", "push-pem", "force"], ["start"]:
            pair.session.command(*words)
        pair.session.checkpoint()
        test.equal(sorted(path.read_text("ascii") for path in pathlib.Path(pair.far).iterdir()),
                   sorted([*names, "another"]), "the secondary after " + lose.__name__)
        clinic.cure(finding)
        pair.session.checkpoint()
        test.equal(sorted(os.listdir(pair.far)), sorted(os.listdir(pair.near)), "after the release")
    pair.end()


def lost_files_stay_until_released(test, clinic):
    pair = Pair(clinic, "w", ("distribute 2", "distribute 1"), {"changelog.max-size": "1MB"})
    for number in range(40):
        harness.write_text(f"{pair.near}/f{number}", f"whole {number}")
    pair.session.start()
    pair.check("at first")
    before = sorted(os.listdir(pair.far))
    lost = [os.path.basename(path) for path in glob.glob(pair.bricks[1].dir + "/f*")]
    pair.session.command("stop")
    replace_disk(clinic.here, "w", pair.bricks[1])
    pair.remount()
    wrap_journal(pair, pair.bricks[1])
    harness.write_text(f"{pair.near}/{lost[0]}", "removed again")
    os.unlink(f"{pair.near}/{lost[0]}")
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), before, "the secondary keeps the lost files")
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    harness.write_text(f"{pair.near}/{lost[1]}", "who")
    os.mkdir(f"{pair.near}/{lost[2]}")
    harness.write_text(f"{pair.near}/{lost[3]}", "who")
    os.unlink(f"{pair.near}/{lost[3]}")
    pair.session.checkpoint()
    test.equal(pathlib.Path(pair.far, lost[1]).read_text("ascii"), "who", "a new file arrives")
    for name in lost[:4]:
        kept = [*pathlib.Path(pair.far).glob(name + ".held-*"), pathlib.Path(pair.far, name)][0]
        test.equal(kept.read_text("ascii"), "whole " + name[1:], "a name was used again")
    clinic.cure(finding)
    pair.session.checkpoint()
    test.equal(len(trees.walk(pair.far)), len(trees.walk(pair.near)), "after the release")
    pair.end()


def story(test):
    two_sites(test).run_cases([
        a_restored_secondary_catches_up, a_restored_primary_is_followed, a_short_mark_is_read,
        only_recorded_deletions_follow, writes_that_times_hide_arrive,
        a_secondary_gets_lost_files_again, lost_files_stay_until_released])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
