#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A session gets past what it can, and tells when it cannot."""
import os
import pathlib
import shutil

from pairs import Pair, two_sites
import clinic as clinics
import harness


def a_file_with_the_most_links_can_be_replaced(_test, clinic):
    pair = Pair(clinic, "links")
    harness.write_text(pair.near + "/0", "old")
    for number in range(1, 100):
        os.link(pair.near + "/0", f"{pair.near}/{number}")
    pair.session.start()
    pair.check("at first")
    harness.write_text(pair.near + "/new", "new")
    os.rename(pair.near + "/new", pair.near + "/5")
    pair.check("after the rename")
    pair.end()


def write_renamed_files(pair):
    """Half of them get a linkto file."""
    shutil.rmtree(pair.near + "/tree")
    for number in range(24):
        harness.write_text(f"{pair.near}/f{number}", "data")
    pair.session.start()
    pair.check("at first")
    for number in range(24):
        os.rename(f"{pair.near}/f{number}", f"{pair.near}/renamed-{number}")
    pair.check("after the renames")
    pair.session.command("stop")


def a_secondary_that_is_cut_to_one_set_is_filled_again(_test, clinic):
    pair = Pair(clinic, "far", ("distribute 1", "distribute 2"))
    write_renamed_files(pair)
    pair.site.server.gluster("volume", "remove-brick", "far2", pair.far_bricks[1].name, "force")
    pair.session.command("start")
    pair.remount()
    pair.check("after the removal")
    pair.end()


def a_primary_that_is_cut_to_one_set_shows_no_lost_file(test, clinic):
    pair = Pair(clinic, "near", ("distribute 2", "distribute 1"))
    write_renamed_files(pair)
    before = sorted(os.listdir(pair.far))
    clinic.here.gluster("volume", "remove-brick", "near", pair.bricks[1].name, "force")
    pair.session.command("start")
    pair.remount()
    test.equal({os.stat(f"{pair.near}/{name}").st_size for name in os.listdir(pair.near)}, {4},
               "the sizes of the files that are left")
    clinic.await_report(lambda report: "GEOREP_DELETES_HELD" in clinics.codes_of(report), "a hold")
    test.equal(sorted(os.listdir(pair.far)), before, "the secondary keeps the lost files")
    pair.end()


def a_refused_session_leaves_the_secondary_alone(test, clinic):
    if " fuse_passthrough_open" not in pathlib.Path("/proc/kallsyms").read_text("ascii"):
        test.skip("this kernel has no FUSE passthrough")
        return
    pair = Pair(clinic, "refused")
    local = clinic.pool.mount("refused", on=clinic.here)
    with open(local.dir + "/image", "wb", buffering=0) as file:
        file.write(b"data")
        result = pair.session.attempt("create", "push-pem")
    test.check("direct access" in result.text, result.text)
    test.equal(harness.errno_of(os.mkdir, pair.far + "/new"), 0, "the secondary takes changes")


def an_idle_session_notices_that_the_secondary_has_stopped(_test, clinic):
    pair = Pair(clinic, "idle")
    pair.session.start()
    pair.check("at first")
    pair.site.server.gluster("volume", "stop", "idle2")
    pair.session.await_status("Faulty", "the session is faulty")
    pair.site.server.gluster("volume", "start", "idle2")
    pair.remount()
    pair.change()
    pair.check("after the start")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([a_file_with_the_most_links_can_be_replaced,
                      a_secondary_that_is_cut_to_one_set_is_filled_again,
                      a_primary_that_is_cut_to_one_set_shows_no_lost_file,
                      an_idle_session_notices_that_the_secondary_has_stopped,
                      a_refused_session_leaves_the_secondary_alone])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments, leases=True)
