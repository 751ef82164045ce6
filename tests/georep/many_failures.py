#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""More failures than fit on a session's list stop nothing else."""
import pathlib

from failback import await_round, fail_over, failback_pair
from pairs import two_sites
import clinic as clinics
import harness


def changes_arrive_beside_more_conflicts_than_fit_on_the_list(test, clinic):
    names = [f"f{number}" for number in range(10050)]
    pair, back = failback_pair(clinic, "many", names)
    near = pathlib.Path(pair.bricks[0].dir)
    fail_over(pair)
    for name in names:
        pathlib.Path(pair.near, name).write_text("never sent")
    await_round(back.start("force"))
    harness.write_text(pair.far + "/later", "")
    test.await_true((near / "later").exists, "a later file arrives")
    test.equal({(near / name).read_text() for name in names}, {"never sent"}, "all are kept")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    test.equal({(near / name).read_text() for name in names}, {"sent"}, "after the release")
    back.command("stop")


def story(test):
    clinic = two_sites(test)
    with test.step("a failback with 10,050 conflicts", limit=900):
        changes_arrive_beside_more_conflicts_than_fit_on_the_list(test, clinic)


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
