#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What happens while glusterfind writes its list makes no backup wrong."""
import concurrent.futures
import contextlib
import os
import pathlib

from backups import Subject, backup, clinics, harness


def is_at_the_pipe(server):
    for pid in server.pids("pre"):
        for wchan in pathlib.Path(f"/proc/{pid}/task").glob("*/wchan"):
            with contextlib.suppress(OSError):
                if wchan.read_text("ascii") in ("wait_for_partner", "fifo_open"):
                    return True
    return False


def pre_around(subject, event, *flags):
    """Runs the event after `pre` has taken its position. Returns the exit status."""
    copy = subject.copy
    pipe = copy.outfile + ".pipe"
    os.mkfifo(pipe)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        result = threads.submit(backup.glusterfind, copy.server, "pre", *copy.words, pipe, *flags,
                                ok=None)
        has_paused = harness.comes_true(lambda: is_at_the_pipe(copy.server))
        event()
        pathlib.Path(copy.outfile).write_bytes(pathlib.Path(pipe).read_bytes())
    os.unlink(pipe)
    subject.test.require(has_paused, "it waits for the pipe")
    return result.result().status


def apply_what_fits(copy):
    """Lines may have the paths of later moves, which only the next list brings."""
    for line in copy.lines():
        if line[0] == b"DELETE" or copy.is_directory(os.path.dirname(line[-1])):
            copy.apply(*line)
    backup.glusterfind(copy.server, "post", *copy.words)


def check_move_before_rotation(test, clinic, volume, old, new):
    subject = Subject(clinic, volume, "distribute 2")
    root = pathlib.Path(subject.root)
    for name in "day.0", "day.1", "keep":
        (root / name).mkdir()
        (root / name / "report").write_text(name, "ascii")
    subject.check("at first")
    (root / old).rename(root / new)

    def rotate():
        (root / "day.1").rename(root / "day.2")
        (root / "day.0").rename(root / "day.1")

    test.equal(pre_around(subject, rotate), 0, "the exit status")
    apply_what_fits(subject.copy)
    subject.check("the next list")
    clinic.delete(subject.name, subject.mount)


def a_file_that_has_left_a_moving_directory_is_copied(test, clinic):
    check_move_before_rotation(test, clinic, "left", "day.0/report", "keep/today")


def a_file_that_has_entered_a_moving_directory_is_deleted(test, clinic):
    check_move_before_rotation(test, clinic, "entered", "keep/report", "day.1/kept")


def a_move_elsewhere_keeps_a_rename(test, clinic):
    subject = Subject(clinic, "apart", "distribute 2")
    root = pathlib.Path(subject.root)
    for name in "still", "moving":
        (root / name).mkdir()
    (root / "still/old").touch()
    subject.check("at first")
    (root / "still/old").rename(root / "still/new")
    pre_around(subject, lambda: (root / "moving").rename(root / "moved"))
    test.check([b"RENAME", b"still/old", b"still/new"] in subject.copy.finish(), "the line")
    subject.check("the next list")
    clinic.delete(subject.name, subject.mount)


def a_stale_replica_that_is_left_alone_gives_no_list(test, clinic):
    """Two rules each prevent it: a listing fails if a connection changes while it runs, and
    glusterfind's client needs both replicas."""
    subject = Subject(clinic, "pair", "replica 2", {"cluster.self-heal-daemon": "off"})
    stale, current = subject.bricks
    clinics.unplug_disk(stale)
    harness.write_text(subject.root + "/tree/missed", "by one replica")
    clinics.plug_disk(stale)
    subject.gluster("start", "force")
    subject.await_bricks()
    test.equal(pre_around(subject, lambda: clinics.unplug_disk(current), "--full"), 1,
               "the exit status")
    clinics.plug_disk(current)
    subject.gluster("start", "force")
    subject.await_bricks()
    test.equal(pre_around(subject, lambda: None, "--full"), 0, "the exit status with both")
    test.check([b"NEW", b"tree/missed"] in subject.copy.lines(), "that list has the file")
    clinic.delete(subject.name, subject.mount)


def story(test):
    clinics.Clinic(test).run_cases([a_file_that_has_left_a_moving_directory_is_copied,
                                    a_file_that_has_entered_a_moving_directory_is_deleted,
                                    a_move_elsewhere_keeps_a_rename,
                                    a_stale_replica_that_is_left_alone_gives_no_list])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
