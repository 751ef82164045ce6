#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A session's work follows what has changed, also when the primary's bricks and servers change."""
import glob
import os
import pathlib
import re

from pairs import Pair, backups, clinics, harness, two_sites
import backup
from renames import await_healed
from unseen_losses import MIB, ONE_BRICK, bare_pair, is_held, name_on

PAGE = 4096


def start_with_image(pair, size):
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(size))
    pair.session.start().checkpoint()
    for words in ["start"], ["info", "clear"]:
        pair.site.server.gluster("volume", "profile", pair.name + "2", *words)


def check_nothing_is_read(pair, what):
    pair.session.checkpoint()
    text = pair.site.server.gluster("volume", "profile", pair.name + "2", "info", "cumulative")
    pair.test.equal(re.findall(r"Data Read: (\d+)", text), ["0"], "bytes read after " + what)


def drain(pair, bricks):
    here, words = pair.clinic.here, ("volume", "remove-brick", pair.name, *(b.name for b in bricks))
    here.gluster(*words, "start")
    pair.test.await_true(lambda: here.try_gluster(*words, "commit").status == 0, "the set leaves",
                         60, 0.5)


def scattered_writes_send_little_more(test, clinic):
    pair, pages = bare_pair(clinic, "scatter", ONE_BRICK, backups.SHARDED), 4000
    start_with_image(pair, 64 * MIB)
    pair.session.command("pause")
    with open(pair.near + "/image", "r+b") as image:
        for page in pair.random.sample(range(0, 64 * MIB // PAGE, 4), pages):
            os.pwrite(image.fileno(), pair.random.randbytes(PAGE), page * PAGE)
    before = pair.site.received()
    pair.session.command("resume")
    pair.session.checkpoint()
    sent = pair.site.received() - before
    test.check(sent < 1.25 * pages * PAGE, f"{sent} bytes are sent for {pages * PAGE}")
    pair.check("the image")
    pair.end()


def a_rename_or_a_replaced_brick_causes_no_reading(test, clinic):
    for name, layout in ("mirror", "replica 3"), ("coded", "disperse 3 redundancy 1"):
        pair = bare_pair(clinic, name, (layout, "distribute 1"), backups.SHARDED)
        harness.write_text(pair.near + "/small", "data")
        start_with_image(pair, 6 * MIB)
        os.rename(pair.near + "/image", pair.near + "/renamed")
        check_nothing_is_read(pair, "a rename")
        pair.mounts[0].umount()  # blocks with an open burst would be compared
        pair.mounts = pair.mounts[1:]
        old = pair.bricks[2]
        clinic.here.gluster("volume", "heal", name, "disable")
        clinic.here.gluster("volume", "replace-brick", name, old.name,
                            clinic.pool.new_bricks(1, [old.server])[0].name, "commit", "force")
        for _ in range(3):  # the session reads the new journal before the heal begins
            pair.session.checkpoint()
        clinic.here.gluster("volume", "heal", name, "enable")
        await_healed(pair)
        check_nothing_is_read(pair, "replace-brick on " + layout)
        pair.end()


def a_server_without_a_position_resumes_from_the_secondary(_test, clinic):
    pair = bare_pair(clinic, "resumed")
    start_with_image(pair, MIB)
    pair.session.command("pause")
    (state,) = glob.glob(f"{pair.bricks[0].server.work}/geo-replication/resumed_*/state-*")
    os.unlink(state)
    harness.write_text(pair.near + "/later", "x")
    pair.session.command("resume")
    check_nothing_is_read(pair, "the takeover")
    pair.check("afterwards")
    pair.end()


def drained_sets_leave_their_records(test, clinic):
    pair = Pair(clinic, "drained", ("3 x replica 2", "distribute 1"), backups.SHARDED)
    doomed = [name_on(pair, pair.bricks[first], f"doomed{first}-") for first in (0, 2, 4)]
    start_with_image(pair, 9 * MIB)
    early = backup.Backup(clinic.here, "early", pair.name, pair.near)
    names = [f"{pair.near}/{name_on(pair, pair.bricks[0], prefix * 240)}" for prefix in "ab"]
    for turn in range(1100):  # more than one request carries
        os.rename(names[turn % 2], names[1 - turn % 2])
    pair.session.command("pause")
    for name in doomed:
        os.unlink(f"{pair.near}/{name}")
    pair.change()
    late = backup.Backup(clinic.pool[1], "late", pair.name, pair.near)
    for first in 0, 2:  # the second set has inherited from the first
        pair.change()
        drain(pair, pair.bricks[first:first + 2])
    pair.change()
    pair.session.command("resume")
    pair.check("the secondary")
    test.check(not is_held(pair), "nothing is held")
    for copy in early, late:
        copy.update()
        test.equal(copy.differences(), [], "a backup")
    pair.end()


def a_new_server_gets_a_key(_test, clinic):
    old, new = (clinic.pool.new_bricks(1, [server]) for server in clinic.pool.servers[:2])
    pair = bare_pair(clinic, "moved", ONE_BRICK, None, old)
    pair.session.start().checkpoint()
    pair.site.stop_listening(pair.site.server)
    clinic.here.gluster("volume", "add-brick", pair.name, new[0].name, "force")
    clinic.see("GEOREP_FAULTY", "degraded", text="create push-pem force")
    drain(pair, old)
    pair.site.listen(pair.site.server)
    harness.write_text(pair.near + "/later", "x")
    pair.check("from the new server")
    pair.end()


def story(test):
    two_sites(test).run_cases([
        scattered_writes_send_little_more, a_server_without_a_position_resumes_from_the_secondary,
        drained_sets_leave_their_records, a_new_server_gets_a_key,
        a_rename_or_a_replaced_brick_causes_no_reading])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
