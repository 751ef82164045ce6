#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A loss that leaves no name missing, or comes at an awkward time, costs neither site its copy."""
import ctypes
import glob
import itertools
import os
import pathlib
import shutil
import signal
import uuid

import failback
from pairs import Pair, two_sites
import backups
import clinic as clinics
import harness

import cluster
import power

MIB = 1 << 20
ONE_BRICK = "distribute 1", "distribute 1"
TWO_BRICKS = "distribute 2", "distribute 1"
PARTIAL = "trusted.glusterfs.geo-partial"
AT_FDCWD, RENAME_EXCHANGE = -100, 2


def bare_pair(clinic, name, *args):
    pair = Pair(clinic, name, *args)
    shutil.rmtree(pair.near + "/tree")
    return pair


def name_on(pair, brick, prefix):
    for name in (f"{prefix}{number}" for number in itertools.count()):
        harness.write_text(f"{pair.near}/{name}", "")
        if os.path.exists(f"{brick.dir}/{name}"):
            return name
        os.unlink(f"{pair.near}/{name}")


def gfid_of(path):
    return str(uuid.UUID(bytes=os.getxattr(path, "trusted.gfid")))


def remove_from_brick(brick, path):
    gfid = gfid_of(path)
    os.unlink(f"{brick.dir}/.glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}")
    os.unlink(path)


def lose_second_brick(pair):
    for verb, *words in (["set", "features.shard-lost-blocks", "on"],
                         ["remove-brick", pair.bricks[1].name, "force"],
                         ["reset", "features.shard-lost-blocks", "force"]):
        pair.clinic.here.gluster("volume", verb, pair.name, *words)
    pair.remount()


def is_held(pair):
    return "keeps files that the primary has lost" in pair.session.command("status")


def compare_all(pair):
    for value in "false", "true":
        pair.session.command("config", "sync-acls", value)
        pair.session.checkpoint()


def a_release_does_not_cover_a_loss_in_its_own_round(test, clinic):
    pair = bare_pair(clinic, "a", ("distribute 3", "distribute 1"))
    kept, emptied, removed = pair.bricks
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far_bricks[0].dir)
    (near / "dir").mkdir()
    for number in range(30):
        (near / f"dir/f{number}").write_text("the only copy")
    slow = name_on(pair, kept, "slow")
    pair.session.start().checkpoint()
    clinic.here.gluster("volume", "remove-brick", "a", removed.name, "force")
    clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    at_risk = set(os.listdir(emptied.dir + "/dir"))
    pair.session.command("pause")
    (near / slow).write_bytes(pair.random.randbytes(2 * MIB))
    for words in "config bandwidth-limit 100", "config allow-deletes now", "resume":
        pair.session.command(*words.split())
    pair.session.await_status("Hybrid Crawl", "the released comparison has begun")
    pid, = emptied.server.pids(emptied.dir)
    os.kill(pid, signal.SIGSTOP)
    test.run(["sh", "-c", 'rm -r "$0"/*', emptied.dir])
    os.kill(pid, signal.SIGKILL)
    pair.session.checkpoint()
    test.require(at_risk, "the brick had files")
    test.equal(at_risk - set(os.listdir(far / "dir")), set(), "files that the secondary has lost")
    test.check(is_held(pair), "deletes are held again")
    pair.end()


def images_on(pair, names):
    """Their first blocks are on the first brick, and some others on the second."""
    images = {}
    for prefix in names:
        name = name_on(pair, pair.bricks[0], prefix)
        images[name] = pair.random.randbytes(4 * MIB)
        with open(f"{pair.near}/{name}", "wb") as file:
            file.write(images[name])
            blocks = f"{pair.bricks[1].dir}/.shard/{gfid_of(f'{pair.bricks[0].dir}/{name}')}.*"
            while not glob.glob(blocks):
                images[name] += pair.random.randbytes(4 * MIB)
                file.write(images[name][-4 * MIB:])
                os.fsync(file.fileno())
    return images


def lost_blocks_hold_deletes_by_themselves(test, clinic):
    pair = bare_pair(clinic, "b", TWO_BRICKS, backups.SHARDED)
    images = images_on(pair, ["idle", "growing", "written"])
    _, growing, written = (pathlib.Path(pair.near, name) for name in images)
    pair.session.start().checkpoint()
    pair.session.command("stop")
    with growing.open("ab") as file:
        file.write(pair.random.randbytes(3 * MIB))
    clinic.here.gluster("volume", "set", "b", "features.shard-lost-blocks", "on")
    clinic.here.gluster("volume", "remove-brick", "b", pair.bricks[1].name, "force")
    pair.session.command("start")
    pair.session.await_status("(?s)(Not copied.*){3}", "the images cannot be read")
    clinic.here.gluster("volume", "reset", "b", "features.shard-lost-blocks", "force")
    pair.remount()
    with open(f"{pair.near}/{written.name}", "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"new", len(images[written.name]) - 4 * MIB + 5)
    pair.session.await_status("(?s)(not permitted.*){3}", "the images are listed")
    for name, data in images.items():
        copy = pathlib.Path(pair.far, name).read_bytes()
        test.check(all(copy[at:at + 4096] in (data[at:at + 4096],
                                              data[at:at + 5] + b"new" + data[at + 8:at + 4096])
                       for at in range(0, len(data), 4096)), f"the secondary keeps {name}")
    pair.session.command("config", "allow-deletes", "now")
    pair.session.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the release")
    pair.end()


def a_held_image_outlasts_any_change_until_it_is_copied_back(test, clinic):
    pair = bare_pair(clinic, "j", TWO_BRICKS, backups.SHARDED)
    images = images_on(pair, ["grown", "allocated", "emptied"])
    pair.session.start().checkpoint()
    lose_second_brick(pair)
    pair.session.await_status("(?s)(Not copied.*){3}", "the images are listed")
    grown, allocated, emptied = (f"{pair.near}/{name}" for name in images)
    os.truncate(grown, os.stat(grown).st_size + MIB)
    test.run(["fallocate", f"--length={os.stat(allocated).st_size + MIB}", allocated])
    os.truncate(emptied, 0)
    for name in "later", "still later":  # the second comes in another round than the changes
        harness.write_text(f"{pair.near}/{name}", "")
        test.await_true(pathlib.Path(pair.far_bricks[0].dir, name).exists, name)
    pair.remount()
    test.equal([name for name, data in images.items()
                if pathlib.Path(pair.far, name).read_bytes() != data], [], "changed images")
    for name in images:
        test.run(["cp", f"{pair.far}/{name}", f"{pair.near}/{name}"])
    pair.session.command("config", "allow-deletes", "now")
    pair.session.checkpoint()
    test.equal([(name, root) for name, data in images.items() for root in (pair.near, pair.far)
                if pathlib.Path(root, name).read_bytes() != data], [], "after the copy")
    pair.end()


def a_write_does_not_hide_the_loss_of_its_block(test, clinic):
    pair = bare_pair(clinic, "k", TWO_BRICKS, backups.SHARDED)
    (name, data), = images_on(pair, ["image"]).items()
    pair.session.start().checkpoint()
    pair.session.command("pause")
    lose_second_brick(pair)
    with open(f"{pair.near}/{name}", "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data[-4096:], len(data) - 4096)
    pair.session.command("resume")
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, name).read_bytes() == data, "the secondary keeps it")
    pair.end()


def restore(pair, brick):
    """From the copy BRICK.old."""
    pair.clinic.here.gluster("volume", "stop", pair.name, "force")
    shutil.rmtree(brick)
    os.rename(brick + ".old", brick)
    pair.clinic.here.gluster("volume", "start", pair.name)
    pair.remount()


def a_restored_brick_shortens_no_image(test, clinic):
    pair = bare_pair(clinic, "o", ONE_BRICK, backups.SHARDED)
    brick, data = pair.bricks[0].dir, pair.random.randbytes(14 * MIB)
    with open(pair.near + "/image", "wb", buffering=0) as file:
        file.write(data[:6 * MIB])
        os.fsync(file.fileno())
        test.run(["cp", "-a", brick, brick + ".old"])
        file.write(data[6 * MIB:])
    pair.session.start().checkpoint()
    restore(pair, brick)
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, "image").read_bytes() == data, "the secondary keeps it")
    pair.end()


def a_brick_that_is_restored_during_a_copy_erases_nothing(test, clinic):
    pair = bare_pair(clinic, "p", TWO_BRICKS, backups.SHARDED)
    name, second = name_on(pair, pair.bricks[0], "image"), pair.bricks[1]
    data = pair.random.randbytes(6 * MIB)
    with open(f"{pair.near}/{name}", "wb", buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())
        test.run(["cp", "-a", second.dir, second.dir + ".old"])
        file.write(rest := pair.random.randbytes(74 * MIB))
        pair.session.start().checkpoint()
        pair.session.command("stop")
        os.pwrite(file.fileno(), new := pair.random.randbytes(16 * MIB), 0)
    pair.site.server.gluster("volume", "start", "p2", "force")  # causes a comparison
    pair.session.command("config", "bandwidth-limit", "1024")
    pair.session.command("start")
    copy = pathlib.Path(pair.far_bricks[0].dir, name)
    test.await_true(lambda: copy.read_bytes()[:99] == new[:99], "it is copied")
    clinics.unplug_disk(second)
    os.rename(second.dir + ".old", second.dir)
    clinic.here.gluster("volume", "start", "p", "force")
    pair.session.await_status("not permitted", "the image is listed")
    pair.remount()
    test.check(pathlib.Path(pair.far, name).read_bytes()[16 * MIB:] == rest[10 * MIB:],
               "the secondary keeps what was not overwritten")
    pair.end()


def ignore_deletes_notices_a_loss_without_a_position(test, clinic):
    pair = bare_pair(clinic, "q")
    file, brick = pathlib.Path(pair.near, "file"), pair.bricks[0].dir
    file.write_text("old")
    pair.session.start().command("config", "ignore-deletes", "true")
    pair.session.checkpoint()
    test.run(["cp", "-a", brick, brick + ".old"])
    file.with_name("draft").write_text("the only copy")
    file.with_name("draft").rename(file)
    pair.session.checkpoint()
    pair.session.command("stop")
    restore(pair, brick)
    pair.site.server.gluster("volume", "start", "q2", "force")  # the position no longer counts
    pair.session.command("start")
    pair.session.checkpoint()
    pair.remount()
    test.equal(sorted(path.read_text() for path in pathlib.Path(pair.far).iterdir()),
               ["old", "the only copy"], "the secondary's files")
    test.check(is_held(pair), "deletes are held")
    pair.end()


def small_disk(clinic):
    if not hasattr(clinic, "disk"):
        clinic.disk = power.Disk(clinic.here, 320)
    return clinic.disk


def disk_copy(pair, disk, source, target):
    pair.clinic.here.gluster("volume", "stop", pair.name, "force")
    cluster.unmount_disk(pair.test, disk.dir)
    pair.test.run(["cp", "--sparse=always", source, target])
    disk.mount()
    pair.clinic.here.gluster("volume", "start", pair.name)
    pair.remount()


def a_removal_from_before_a_rollback_explains_no_block(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "t", ONE_BRICK, backups.SHARDED, [disk.brick("t")])
    data = pair.random.randbytes(12 * MIB)
    pathlib.Path(pair.near, "image").write_bytes(data)
    pair.session.start().checkpoint()
    for size in 0, len(data):
        os.truncate(pair.near + "/image", size)
    pair.session.checkpoint()
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    with open(pair.near + "/image", "r+b") as file:
        file.write(data)
    backups.next_second()  # so that the journal is older than the last clean round
    pair.session.checkpoint()
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, "image").read_bytes() == data, "the secondary keeps it")
    pair.end()


def a_discard_holds_nothing_when_only_the_position_is_lost(test, clinic):
    pair = bare_pair(clinic, "u", ONE_BRICK, backups.SHARDED)
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(12 * MIB))
    pair.session.start().checkpoint()
    pair.session.command("stop")
    test.run(["fallocate", "--punch-hole", "--offset=5M", "--length=2M", pair.near + "/image"])
    pair.site.server.gluster("volume", "start", "u2", "force")
    pair.session.command("start")
    pair.check("after the comparison")
    test.check(not is_held(pair), "nothing is held")
    pair.end()


def bytes_past_the_end_of_a_sharded_copy_do_not_come_back(test, clinic):
    """As an agent leaves them that dies between a write and the new size."""
    pair = bare_pair(clinic, "v", ONE_BRICK, backups.SHARDED)
    size, far = 5 * MIB + 9, pair.far_bricks[0].dir
    leftovers = {"hole": 0, "zeros": 0, "marked": 2 * MIB}
    for name in leftovers:
        pathlib.Path(pair.near, name).write_bytes(pair.random.randbytes(size))
    pair.session.start().checkpoint()
    pair.session.command("stop")
    os.setxattr(far + "/marked", PARTIAL, b"1")
    for name, distance in leftovers.items():
        with open(f"{far}/.shard/{gfid_of(f'{far}/{name}')}.1", "r+b") as block:
            os.pwrite(block.fileno(), b"left over" * 50000, size - 4 * MIB + distance)
    with open(pair.near + "/zeros", "r+b") as file:
        file.write(bytes(6 * MIB))
    for name in leftovers:
        os.truncate(f"{pair.near}/{name}", 8 * MIB)
    pair.session.command("start")
    pair.session.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "after the file has grown")
    pair.end()


def a_release_does_not_cover_a_later_rollback(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "r", ONE_BRICK, None, [disk.brick("r")])
    harness.write_text(pair.near + "/lost", "")
    pair.session.start().checkpoint()
    remove_from_brick(pair.bricks[0], pair.bricks[0].dir + "/lost")
    compare_all(pair)
    test.require(is_held(pair), "deletes are held")
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    harness.write_text(pair.near + "/later", "the only copy")
    pair.session.checkpoint()
    pair.session.command("stop")
    pair.session.command("config", "allow-deletes", "now")
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal((is_held(pair), os.path.exists(pair.far_bricks[0].dir + "/later")), (True, True),
               "the hold, and the file")
    pair.end()


def a_write_does_not_hide_that_a_restored_brick_lacks_its_block(test, clinic):
    def write(file, data):
        for offset in 5 * MIB, 9 * MIB:
            os.pwrite(file.fileno(), data[offset:offset + 4096], offset)

    restore_and_change(test, clinic, "m", write)
    restore_and_change(test, clinic, "s", lambda file, data: (
        os.posix_fallocate(file.fileno(), 0, len(data)), file.read()))


def restore_and_change(test, clinic, name, change):
    pair = bare_pair(clinic, name, ONE_BRICK, backups.SHARDED)
    brick, data = pair.bricks[0].dir, pair.random.randbytes(12 * MIB)
    pathlib.Path(pair.near, "image").write_bytes(data[:4 * MIB])
    os.truncate(pair.near + "/image", len(data))
    pair.session.start().checkpoint()
    test.run(["cp", "-a", brick, brick + ".old"])
    pathlib.Path(pair.near, "image").write_bytes(data)
    pair.session.checkpoint()
    pair.session.command("stop")
    restore(pair, brick)
    with open(pair.near + "/image", "r+b", buffering=0) as file:
        change(file, data)
    pair.session.command("start")
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, "image").read_bytes() == data, "the secondary keeps it")
    pair.end()


def a_hold_lists_no_image_that_only_gains_data(test, clinic):
    pair = bare_pair(clinic, "n", ONE_BRICK, backups.SHARDED)
    with open(pair.near + "/image", "wb", buffering=0) as file:
        file.truncate(12 * MIB)
        os.pwrite(file.fileno(), b"old", 5 * MIB)
        harness.write_text(pair.near + "/lost", "")
        pair.session.start().checkpoint()
        remove_from_brick(pair.bricks[0], pair.bricks[0].dir + "/lost")
        compare_all(pair)
        test.require(is_held(pair), "deletes are held")
        pair.session.command("config", "sync-acls", "false")
        pair.session.checkpoint()
        pair.session.command("stop")
        os.pwrite(file.fileno(), b"new", 5 * MIB + 8192)
    pair.session.command("config", "sync-acls", "true")
    pair.session.command("start")
    pair.session.checkpoint()
    pair.remount()
    test.check(pathlib.Path(pair.far, "image").read_bytes() ==
               pathlib.Path(pair.near, "image").read_bytes(), "the secondary has the new data")
    pair.end()


def an_earlier_removal_does_not_explain_a_lost_block(test, clinic):
    pair = bare_pair(clinic, "l", ONE_BRICK, backups.SHARDED)
    image, data = pathlib.Path(pair.near, "image"), pair.random.randbytes(12 * MIB)
    pair.session.start().command("config", "sync-acls", "false")
    for _ in range(2):
        image.write_bytes(data)
        pair.session.checkpoint()
    pair.session.command("stop")
    block, = glob.glob(pair.bricks[0].dir + "/.shard/*.2")
    remove_from_brick(pair.bricks[0], block)
    pair.session.command("config", "sync-acls", "true")
    pair.session.command("start")
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, "image").read_bytes() == data, "the secondary keeps it")
    pair.end()


def blocks_that_were_truncated_away_hold_nothing(test, clinic):
    pair = bare_pair(clinic, "c", TWO_BRICKS, backups.SHARDED)
    (name, data), = images_on(pair, ["image"]).items()
    pair.session.start().checkpoint()
    pair.session.command("config", "sync-acls", "false")
    pair.session.checkpoint()
    pair.session.command("stop")
    for size in 9, len(data):
        os.truncate(f"{pair.near}/{name}", size)
    pair.session.command("config", "sync-acls", "true")
    pair.session.command("start")
    pair.check("after a comparison")
    test.check(not is_held(pair), "nothing is held")
    pair.end()


def ignore_deletes_keeps_a_lost_file_whose_name_is_reused(test, clinic):
    pair = bare_pair(clinic, "d", TWO_BRICKS)
    name = name_on(pair, pair.bricks[1], "file")
    harness.write_text(f"{pair.near}/{name}", "the only copy")
    pair.session.start().command("config", "ignore-deletes", "true")
    pair.session.checkpoint()
    backups.next_second()  # so that the journals are older than the last clean round
    pair.session.checkpoint()
    clinic.here.gluster("volume", "remove-brick", "d", pair.bricks[1].name, "force")
    clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.remount()
    harness.write_text(f"{pair.near}/{name}", "new")
    pair.session.checkpoint()
    test.equal(sorted(path.read_text() for path in pathlib.Path(pair.far).iterdir()),
               ["new", "the only copy"], "the secondary's files")
    pair.end()


def an_exchange_is_no_deletion(test, clinic):
    pair = bare_pair(clinic, "e")
    for name in "ab":
        harness.write_text(f"{pair.near}/{name}", name)
    pair.session.start().checkpoint()
    test.equal(ctypes.CDLL(None).renameat2(AT_FDCWD, f"{pair.near}/a".encode(), AT_FDCWD,
                                           f"{pair.near}/b".encode(), RENAME_EXCHANGE), 0, "swap")
    pair.check("after the exchange")
    remove_from_brick(pair.bricks[0], pair.bricks[0].dir + "/a")
    compare_all(pair)
    test.equal(pathlib.Path(pair.far, "a").read_text("ascii"), "b", "the secondary's copy")
    pair.end()


def a_running_secondary_that_is_emptied_is_filled_again(test, clinic):
    pair = Pair(clinic, "f")
    pair.session.start()
    pair.check("at first")
    test.run(["sh", "-c", 'rm -r "$0"/*', pair.far_bricks[0].dir])
    harness.write_text(pair.near + "/new", "so the brick is not empty")
    pair.session.checkpoint()
    pair.remount()
    test.equal(pair.differences(), [], "at the next checkpoint")
    pair.end()


def a_failback_keeps_what_the_second_site_has_lost(test, clinic):
    names = [f"f{number}" for number in range(12)]
    pair, back = failback.failback_pair(clinic, "g", names, types=TWO_BRICKS[::-1])
    there, brick = pair.site.server, pair.far_bricks[1].dir
    test.run(["cp", "-a", brick, brick + ".old"])
    for name in names:
        harness.write_text(f"{pair.near}/{name}", "newer")
    pair.check("before the restore")
    pair.session.command("stop")
    there.gluster("volume", "stop", "g2")
    shutil.rmtree(brick)
    os.rename(brick + ".old", brick)
    there.gluster("volume", "start", "g2")
    there.gluster("volume", "geo-replication", "g2", "promote")
    failback.await_round(back.start("force"))
    test.equal({pathlib.Path(pair.bricks[0].dir, name).read_text("ascii") for name in names},
               {"newer"}, "the first site's files")
    back.command("stop")


def a_release_that_does_not_count_overwrites_nothing(test, clinic):
    pair, back = failback.failback_pair(clinic, "h", ["file"])
    failback.fail_over(pair)
    harness.write_text(pair.near + "/file", "never sent")
    back.start("force").await_status("not permitted", "the conflict is listed")
    failback.await_round(back)
    back.command("pause")
    back.command("config", "allow-deletes", "now")
    new, = pair.site.pool.new_bricks(1, servers=[pair.site.server])
    pair.site.server.gluster("volume", "add-brick", "h2", new.name, "force")
    harness.write_text(pair.far + "/later", "")
    back.command("resume")
    near = pathlib.Path(pair.bricks[0].dir)
    test.await_true((near / "later").exists, "the session runs")
    failback.await_round(back)
    test.equal((near / "file").read_text("ascii"), "never sent", "the first site's file")
    back.command("stop")


def a_change_on_the_primary_replaces_a_damaged_size(test, clinic):
    pair = bare_pair(clinic, "i")
    there, file = pair.site.server, pathlib.Path(pair.near, "file")
    for words in ["enable"], ["signing-time", "1"]:
        there.gluster("volume", "bitrot", "i2", *words)
    file.write_bytes(pair.random.randbytes(MIB + 5000))
    pair.session.start().checkpoint()
    test.await_true(lambda: "Signing" not in there.gluster(
        "volume", "bitrot", "i2", "scrub", "status"), "all is signed")
    os.truncate(pair.far_bricks[0].dir + "/file", 2 * MIB + 9)
    file.write_bytes(pair.random.randbytes(MIB + 5000))
    pair.check("after the change")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([
        a_release_does_not_cover_a_loss_in_its_own_round,
        lost_blocks_hold_deletes_by_themselves,
        a_held_image_outlasts_any_change_until_it_is_copied_back,
        a_write_does_not_hide_the_loss_of_its_block,
        a_write_does_not_hide_that_a_restored_brick_lacks_its_block,
        a_hold_lists_no_image_that_only_gains_data,
        a_restored_brick_shortens_no_image,
        a_brick_that_is_restored_during_a_copy_erases_nothing,
        ignore_deletes_notices_a_loss_without_a_position,
        a_release_does_not_cover_a_later_rollback,
        a_removal_from_before_a_rollback_explains_no_block,
        a_discard_holds_nothing_when_only_the_position_is_lost,
        bytes_past_the_end_of_a_sharded_copy_do_not_come_back,
        an_earlier_removal_does_not_explain_a_lost_block,
        blocks_that_were_truncated_away_hold_nothing,
        ignore_deletes_keeps_a_lost_file_whose_name_is_reused,
        an_exchange_is_no_deletion,
        a_running_secondary_that_is_emptied_is_filled_again,
        a_change_on_the_primary_replaces_a_damaged_size,
        a_failback_keeps_what_the_second_site_has_lost,
        a_release_that_does_not_count_overwrites_nothing,
    ])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
