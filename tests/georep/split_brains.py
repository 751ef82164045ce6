#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A file whose last good replica is lost keeps its copy at the other site."""
import os
import pathlib

from pairs import two_sites
import clinic as clinics
import harness
import healing
from unseen_losses import bare_pair

ARBITER = "replica 3 arbiter 1"


def lose_only_current_brick(pair, server, volume, bricks, change):
    """The first brick misses the change, and the second gets an empty disk."""
    pair.session.start().checkpoint()
    server.gluster("volume", "heal", volume, "disable")
    clinics.unplug_disk(bricks[0])
    change()
    pair.session.checkpoint()
    clinics.unplug_disk(bricks[1])
    clinics.plug_disk(bricks[0])
    os.mkdir(bricks[1].dir)
    server.gluster("volume", "start", volume, "force")
    server.gluster("volume", "heal", volume, "enable")
    pair.test.await_true(lambda: "/file - Is in split-brain" in server.gluster(
        "volume", "heal", volume, "info"), "the file is in split-brain")


def a_split_brain_of_the_primary_is_listed_and_empties_nothing(test, clinic):
    pair = bare_pair(clinic, "a", (ARBITER, "distribute 1"))
    lose_only_current_brick(pair, clinic.here, "a", pair.bricks,
                            lambda: harness.write_text(pair.near + "/file", "data"))
    pair.session.await_status("Not copied: /file: Input/output error", "it is listed by path")
    test.equal(pathlib.Path(pair.far_bricks[0].dir, "file").read_bytes(), b"data", "the copy")
    pair.end()


def a_secondary_that_goes_on_with_a_stale_copy_is_compared(test, clinic):
    pair = bare_pair(clinic, "b", ("distribute 1", ARBITER))
    there, stale = pair.site.server, pair.far_bricks[0]
    harness.write_text(pair.near + "/file", "old")
    lose_only_current_brick(pair, there, "b2", pair.far_bricks,
                            lambda: harness.write_text(pair.near + "/file", "new"))
    there.gluster("volume", "heal", "b2", "split-brain", "source-brick", stale.name, "/file")
    pair.session.checkpoint()
    test.equal(pathlib.Path(stale.dir, "file").read_bytes(), b"new", "the copy")
    pair.end()


def self_heal_erases_no_record_of_a_loss(test, clinic):
    void, lineage = "trusted.glusterfs.geo-mark-void", bytes(range(16))
    volume = healing.Replicas(clinic.pool, "void", ARBITER, clinics.ANY_DISK)
    volume.await_healed()
    root = volume.bricks[0].dir
    with volume.outage(0):
        os.setxattr(volume.dir, "user.missed", b"1")
        os.setxattr(root, void, lineage)
    volume.await_healed()
    test.equal(healing.xattrs_of(root, ("user.", void)), {"user.missed": b"1", void: lineage},
               "the healed root's xattrs")
    clinic.delete("void", *volume.mounts)


def an_append_that_the_disk_has_cut_off_is_listed(test, clinic):
    pair = bare_pair(clinic, "c")
    for words in ["enable"], ["signing-time", "1"]:
        clinic.here.gluster("volume", "bitrot", "c", *words)
    harness.write_text(pair.near + "/file", "x" * 400000)
    pair.session.start().checkpoint()
    pair.session.command("pause")
    with open(pair.near + "/file", "ab", buffering=0) as file:
        file.write(b"y" * 5000)
        os.fsync(file.fileno())
    test.await_true(lambda: not any(word in clinic.here.gluster(
        "volume", "bitrot", "c", "scrub", "status") for word in ("Signing:", "Note:")), "signed")
    os.truncate(pair.bricks[0].dir + "/file", 400000)
    pair.session.command("resume")
    pair.session.await_status("Not copied: /file: Input/output error", "it is listed")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([a_split_brain_of_the_primary_is_listed_and_empties_nothing,
                      a_secondary_that_goes_on_with_a_stale_copy_is_compared,
                      self_heal_erases_no_record_of_a_loss,
                      an_append_that_the_disk_has_cut_off_is_listed])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
