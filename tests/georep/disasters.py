#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the second site has when the first is lost, and what it keeps when the first returns."""
import os
import pathlib

from pairs import clinics, harness, two_sites
import power
from failback import await_round, fail_over
from unseen_losses import MIB, bare_pair, is_held, name_on


def pause_and_slow_down(pair):
    pair.session.start().checkpoint()
    pair.session.command("pause")
    pair.session.command("config", "bandwidth-limit", "8MB")
    return pathlib.Path(pair.near), pathlib.Path(pair.far_bricks[0].dir)


def resume_until_data_flows(pair):
    before = pair.site.received()
    pair.session.command("resume")
    pair.test.await_true(lambda: pair.site.received() > before + MIB, "data flows", pause_s=0.05)


def a_file_that_is_replaced_on_its_way_arrives_whole(test, clinic):
    pair = bare_pair(clinic, "saved")
    harness.write_text(pair.near + "/dump", "first")
    near, far = pause_and_slow_down(pair)
    versions = [pair.random.randbytes(20 * MIB) for _ in range(2)]
    for version in versions:
        (near / "draft").write_bytes(version)
        (near / "draft").rename(near / "dump")
        if version is versions[0]:
            resume_until_data_flows(pair)
    test.await_true(lambda: (far / "dump").stat().st_size != len("first"), "a version arrives")
    test.check((far / "dump").read_bytes() in versions, "it is whole")
    pair.check("at the end")
    pair.end()


def check_packing(pair, backlog):
    """The loose file is on the first brick, and the pack on the last, behind so many renames."""
    loose = name_on(pair, pair.bricks[0], "loose")
    near, far = pause_and_slow_down(pair)
    names = [near / name_on(pair, pair.bricks[-1], prefix * 200) for prefix in "ab"]
    for turn in range(backlog):
        names[turn % 2].rename(names[1 - turn % 2])
    pack, data = name_on(pair, pair.bricks[-1], "pack"), pair.random.randbytes(10 * MIB)
    (near / pack).write_bytes(data)
    (near / loose).unlink()
    pair.session.command("resume")
    pair.test.await_true(lambda: not (far / loose).exists(), "the removal arrives")
    pair.test.check((far / pack).exists() and (far / pack).read_bytes() == data, "after the data")
    pair.check("at the end")
    pair.end()


def a_removal_waits_for_earlier_data(_test, clinic):
    check_packing(bare_pair(clinic, "packed"), 0)


def a_removal_waits_for_the_backlog_of_another_brick(_test, clinic):
    check_packing(bare_pair(clinic, "behind", ("distribute 4", "distribute 1")), 4000)


def staged_files_need_no_linkto_files(test, clinic):
    pair = bare_pair(clinic, "spread", ("distribute 1", "distribute 3"))
    pair.session.start()
    for folder in "a", "b":
        os.mkdir(f"{pair.near}/{folder}")
        for number in range(20):
            harness.write_text(f"{pair.near}/{folder}/{number}", "x")
        pair.session.checkpoint()
        test.equal(sum(len(os.listdir(f"{brick.dir}/{folder}")) for brick in pair.far_bricks), 20,
                   "names on the bricks")
    pair.end()


def a_returned_primary_overwrites_no_work(test, clinic):
    pair = bare_pair(clinic, "old")
    near, far = pathlib.Path(pair.near), pathlib.Path(pair.far)
    (near / "ledger").write_text("sunday")
    pair.session.start().checkpoint()
    fail_over(pair)
    (near / "ledger").write_text("monday")
    pair.session.start("force")
    pair.check("a promoted volume without changes is taken back")
    fail_over(pair)
    (far / "ledger").write_text("tuesday")
    pair.refused("create push-pem force", "was promoted, and may have changes")
    (far / "orders").write_text("new")
    pair.site.server.gluster("volume", "set", "old2", "features.read-only", "on")
    await_round(pair.session.start("force"))
    test.equal([(far / "ledger").read_text(), (far / "orders").read_text(), is_held(pair)],
               ["tuesday", "new", True], "a volume that was given up still keeps its work")
    pair.session.command("config", "allow-deletes", "now")
    pair.check("until the release")
    pair.end()


def a_restored_file_is_deleted_again_on_a_restarted_brick(_test, clinic):
    """That brick still keeps the first copy, which has the same gfid."""
    pair = bare_pair(clinic, "twice", ("distribute 1", "distribute 1"), {"features.trash": "on"})
    harness.write_text(pair.near + "/file", "x")
    pair.session.start().checkpoint()
    pair.far_bricks[0].kill()
    for _ in range(2):
        os.unlink(pair.near + "/file")
        pair.session.checkpoint()
        clinic.here.gluster("volume", "trash", pair.name, "restore", "/file")
        pair.session.checkpoint()
    pair.check("at the end")
    pair.end()


def a_clone_of_the_secondary_is_writable(test, clinic):
    site = clinic.site
    clinic.create("live", "distribute 1")
    site.create("live2", bricks=[power.Disk(site.server, 320).brick("b")])
    site.session("live", "live2").command("create", "push-pem")
    for words in ("snapshot create s live2 no-timestamp", "snapshot activate s",
                  "snapshot clone trial s", "volume start trial"):
        site.server.gluster(*words.split())
    test.equal([not harness.errno_of(os.mkdir, site.mount(name).dir + "/new")
                for name in ("trial", "live2")], [True, False], "only the clone")


def story(test):
    two_sites(test).run_cases([
        a_file_that_is_replaced_on_its_way_arrives_whole, a_removal_waits_for_earlier_data,
        a_removal_waits_for_the_backlog_of_another_brick, staged_files_need_no_linkto_files,
        a_returned_primary_overwrites_no_work, a_clone_of_the_secondary_is_writable,
        a_restored_file_is_deleted_again_on_a_restarted_brick])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
