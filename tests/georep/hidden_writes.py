#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Writes arrive even if neither times, a block's recorded name nor a journal tell of them."""
import os
import pathlib
import signal
import struct
import time

from pairs import lose_positions, two_sites, wrap_journal
import backup
import backups
import clinic as clinics
import harness
import sites
from unseen_losses import MIB, ONE_BRICK, bare_pair, disk_copy, name_on, small_disk

SEQUENCE_OFFSET, CLEAN_TIME_OFFSET, CLOCK_MARGIN_S = 56, 64, 600


def await_next_second(test):
    """Returns a time in whole seconds that is after every change so far, and a second ago."""
    second = int(time.time()) + 1
    test.await_true(lambda: time.time() >= second + 1, "the clock passes the latest change")
    return second


def stop_and_age(pair):
    """Everything so far becomes older than the margin."""
    pair.session.command("stop")
    pair.test.await_true(lambda: not pair.site.server.pids("agent"), "it ends")
    clean_s = await_next_second(pair.test) + CLOCK_MARGIN_S
    mark = bytearray(os.getxattr(*pair.mark))
    struct.pack_into(">Q", mark, CLEAN_TIME_OFFSET, clean_s)
    for brick in pair.far_bricks:
        os.setxattr(brick.dir, pair.mark[1], mark)


def check_hidden_write(pair, lose):
    """The last brick takes a write while the session is stopped and no times are stored."""
    path = pathlib.Path(pair.near, name_on(pair, pair.bricks[-1], "file"))
    other = pathlib.Path(pair.near, name_on(pair, pair.bricks[-1], "other"))
    path.write_text("old", encoding="ascii")
    pair.session.start().checkpoint()
    stop_and_age(pair)
    stored = f"{pair.bricks[-1].dir}/{path.name}", "trusted.glusterfs.mdata"
    times = os.getxattr(*stored)
    pair.clinic.here.gluster("volume", "set", pair.name, "ctime", "off")
    with path.open("r+b") as file:
        file.write(b"new")
    os.setxattr(other, "user.key", b"new")
    pair.clinic.here.gluster("volume", "set", pair.name, "ctime", "on")
    pair.test.require(os.getxattr(*stored) == times, "the times hide the write")
    lose(pair)
    pair.session.command("start")
    pair.session.checkpoint()
    far = pathlib.Path(pair.far_bricks[0].dir)
    pair.test.equal(((far / path.name).read_bytes(), os.getxattr(far / other.name, "user.key")),
                    (b"new", b"new"), "the secondary's data and xattr")
    pair.end()


def a_write_arrives_without_a_position(_test, clinic):
    check_hidden_write(bare_pair(clinic, "placeless"), lose_positions)


def a_write_arrives_after_an_overflow(_test, clinic):
    def overflow(pair):
        wrap_journal(pair, pair.bricks[0])
        lose_positions(pair)

    check_hidden_write(bare_pair(clinic, "wrapped", ONE_BRICK, {"changelog.max-size": "64KB"}),
                       overflow)


def a_write_arrives_after_its_brick_has_left(test, clinic):
    def remove(pair):
        words = "volume", "remove-brick", pair.name, pair.bricks[-1].name
        clinic.here.gluster(*words, "start")
        test.await_true(lambda: "in progress" not in clinic.here.gluster(*words, "status"),
                        "the file migrates")
        clinic.here.gluster(*words, "commit")

    check_hidden_write(bare_pair(clinic, "shrunk", ("distribute 2", "distribute 1")), remove)


def a_block_without_a_recorded_name_is_followed(test, clinic):
    pair = bare_pair(clinic, "unnamed", ONE_BRICK, {**backups.SHARDED, "storage.gfid2path": "off"})
    path, listing = pathlib.Path(pair.near, "image"), test.fresh_dir("list") + "/changes"
    path.write_bytes(pair.random.randbytes(9 * MIB))
    clinic.here.gluster("volume", "set", pair.name, "storage.gfid2path", "on")
    pair.session.start().checkpoint()
    backup.glusterfind(clinic.here, "create", "s", pair.name)
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), b"new", 5 * MIB)
    pair.check("after a write to the block")
    backup.glusterfind(clinic.here, "pre", "s", pair.name, listing)
    test.equal(pathlib.Path(listing).read_text(encoding="ascii").split(), ["MODIFY", "image"],
               "glusterfind's list")
    backup.glusterfind(clinic.here, "delete", "s", pair.name)
    pair.end()


def a_rollback_behind_an_interrupted_round_is_followed(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "ahead", ONE_BRICK, None, [disk.brick("ahead")])
    files = {"large": pair.random.randbytes(4 * MIB), "deleted": b"kept", "small": b"old"}
    far = pathlib.Path(pair.far_bricks[0].dir)
    for name, data in files.items():
        pathlib.Path(pair.near, name).write_bytes(data)
    pair.session.start().checkpoint()
    pair.session.command("stop")
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    pathlib.Path(pair.near, "deleted").unlink()
    pathlib.Path(pair.near, "small").write_bytes(b"new")
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(4 * MIB))
    pair.session.command("config", "bandwidth-limit", "64")
    pair.session.command("start")
    test.await_true(lambda: not (far / "deleted").exists(), "the round begins")
    pair.session.command("stop")
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    pair.session.command("config", "bandwidth-limit", "0")
    pair.session.command("start")
    pair.session.checkpoint()
    test.check({path.name: path.read_bytes() for path in far.glob("[!.]*")} == files,
               "the secondary has the files as they were")
    pair.end()


def a_rollback_is_followed_without_a_position(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "unaware", ONE_BRICK, None, [disk.brick("unaware")])
    path, far = pathlib.Path(pair.near, "file"), pathlib.Path(pair.far_bricks[0].dir, "file")

    def store(value):
        path.write_bytes(value)
        os.setxattr(path, "user.key", value)
        os.utime(path, (1, 1))

    store(b"old")
    pair.session.start().checkpoint()
    pair.session.command("stop")
    await_next_second(test)  # so that the copy's journal has no recent record
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    store(b"new")
    pair.session.command("start")
    pair.session.checkpoint()
    stop_and_age(pair)
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    lose_positions(pair)
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal((far.read_bytes(), os.getxattr(far, "user.key")), (b"old", b"old"),
               "the secondary's data and xattr")
    pair.end()


def a_rollback_that_no_cursor_shows_cuts_no_image(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "cut", ONE_BRICK, backups.SHARDED, [disk.brick("cut")])
    data = pair.random.randbytes(12 * MIB)
    pathlib.Path(pair.near, "image").write_bytes(data[:6 * MIB])
    pair.session.start().checkpoint()
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    with open(pair.near + "/image", "ab") as file:
        file.write(data[6 * MIB:])
    pair.session.checkpoint()
    stop_and_age(pair)
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    lose_positions(pair)
    pair.session.command("start")
    pair.session.await_status("not permitted", "the image is listed")
    test.check(pathlib.Path(pair.far, "image").read_bytes() == data, "the secondary keeps it")
    pair.end()


def a_set_of_the_secondary_from_the_first_crawl_is_read(test, clinic):
    """Its mark and data go back, but not the file's size and times, as with a block of an image."""
    pair = bare_pair(clinic, "early", ("distribute 1", "distribute 2"))
    pathlib.Path(pair.near, "file").write_bytes(b"new")
    pair.session.start().checkpoint()
    copy, = (path for brick in pair.far_bricks for path in pathlib.Path(brick.dir).glob("file"))
    for brick in pair.far_bricks:
        stop_and_age(pair)
        mark = bytearray(os.getxattr(*pair.mark))
        struct.pack_into(">QQ", mark, SEQUENCE_OFFSET, 0, 0)
        os.setxattr(brick.dir, pair.mark[1], mark)
        copy.write_bytes(b"old")
        pair.session.command("start")
        pair.session.checkpoint()
        test.equal(copy.read_bytes(), b"new", f"the copy after {brick.name} went back")
    pair.end()


def a_set_that_returns_within_a_round_gets_the_times(test, clinic):
    pair = bare_pair(clinic, "times", ("distribute 1", "distribute 2"))
    large, names = pathlib.Path(pair.near, "large"), [f"d{number}" for number in range(8)]
    large.touch()
    for name in names:
        os.mkdir(f"{pair.near}/{name}")
    pair.session.start().checkpoint()
    present, absent = sorted(pair.far_bricks, key=lambda b: not os.path.exists(b.dir + "/large"))
    pair.session.command("config", "bandwidth-limit", "64")
    pair.session.checkpoint()
    agent, = pair.site.server.pids("agent")
    os.kill(agent, signal.SIGSTOP)  # so that one round has all changes, and lasts for seconds
    large.write_bytes(pair.random.randbytes(2 * MIB))
    for name in names:
        os.utime(f"{pair.near}/{name}", (1, 1))
    clinics.unplug_disk(absent)
    os.kill(agent, signal.SIGCONT)
    test.await_true(lambda: any(os.stat(f"{present.dir}/{name}").st_mtime == 1 for name in names),
                    "one set gets a time")
    clinics.plug_disk(absent)   # glusterd starts it again; `start force` would compare all files
    pair.check("after the set has returned")
    pair.end()


def sessions_cannot_be_chained(test, clinic):
    """The middle volume's incomplete files would overwrite the last one's."""
    pair = bare_pair(clinic, "chain")
    pair.site.create("chain3")
    second = sites.Session(pair.site.server, "chain2", f"{pair.site.server.name}::chain3").start()
    pair.refused("create push-pem force", "has sessions of its own")
    second.command("pause")
    pair.session.start("force")
    for words in ["resume"], ["start", "force"]:
        result = second.attempt(*words)
        test.check(result.status != 0 and "cannot be chained" in result.text, result.text)
    for verb in "stop", "delete":
        second.command(verb)
    pair.end()


def a_file_that_a_session_creates_again_is_compared(test, clinic):
    """The volume feeds a third one, is a secondary for a while, and then goes on feeding it."""
    pair = bare_pair(clinic, "again")
    there, (last,) = pair.site.server, pair.site.create("again3")
    onward = sites.Session(there, "again2", f"{there.name}::again3")
    image = pathlib.Path(pair.near, "image")
    image.write_bytes(pair.random.randbytes(2 * MIB))
    for is_first in True, False:
        pair.session.start("force").checkpoint()
        pair.session.command("stop")
        there.gluster("volume", "geo-replication", "again2", "promote")
        if is_first:
            onward.command("create", "push-pem")
        onward.command("start")
        onward.checkpoint()
        onward.command("stop")
        if is_first:
            os.unlink(pair.far + "/image")
            there.gluster("volume", "set", "again2", "features.read-only", "on")
            test.run(["fallocate", "--punch-hole", "--offset=4096", "--length=1M", str(image)])
    test.check(pathlib.Path(last.dir, "image").read_bytes() == image.read_bytes(),
               "the third volume has the hole")
    onward.command("delete")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([a_write_arrives_without_a_position, a_write_arrives_after_an_overflow,
                      a_write_arrives_after_its_brick_has_left,
                      a_block_without_a_recorded_name_is_followed,
                      a_rollback_behind_an_interrupted_round_is_followed,
                      a_rollback_is_followed_without_a_position,
                      a_rollback_that_no_cursor_shows_cuts_no_image,
                      a_set_of_the_secondary_from_the_first_crawl_is_read,
                      a_set_that_returns_within_a_round_gets_the_times,
                      sessions_cannot_be_chained, a_file_that_a_session_creates_again_is_compared])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
