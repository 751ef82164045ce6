#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A list is right also if the backup already shows some of its records: after a list that was not
posted, in a series of queries, and when a replica returns with old records."""
import os
import pathlib
import shutil
import time

from backups import Subject, backup, clinics, harness, next_second, shuffle


def apply_list(subject, what):
    lines = subject.copy.lines()
    for line in lines:
        subject.copy.apply(*line)
    subject.test.require(not (wrong := subject.copy.differences()), f"{what}: {wrong} {lines}")


def query(subject, since):
    backup.glusterfind(subject.clinic.here, "query", subject.name, subject.copy.outfile,
                       "--since-time", str(since))


def a_directory_that_came_and_went_is_deleted(_test, clinic):
    subject = Subject(clinic, "remade", "distribute 1")
    paths = [pathlib.Path(subject.root, name) for name in ("directory", "file")]
    for path in paths:
        path.mkdir()
        (path / "old").touch()
    subject.copy.pre()
    apply_list(subject, "the first list")
    for path in paths:
        shutil.rmtree(path)
    paths[0].mkdir()
    paths[1].touch()
    subject.check("the second list", "--regenerate-outfile")
    clinic.delete(subject.name, subject.mount)


def lists_that_are_not_posted_follow_random_changes(test, clinic):
    subject = Subject(clinic, "unposted", "distribute 2")
    for _ in range(test.number(20, 150)):
        shuffle(subject.root, subject.random, subject.random.randint(2, 14))
        subject.copy.pre("--regenerate-outfile")
        apply_list(subject, "a list")
        if subject.random.random() < 0.3:
            backup.glusterfind(clinic.here, "post", *subject.copy.words)
    clinic.delete(subject.name, subject.mount)


def queries_follow_random_changes(test, clinic):
    subject = Subject(clinic, "queried", "distribute 2")
    since = next_second() + 1
    next_second()
    for _ in range(test.number(20, 150)):
        shuffle(subject.root, subject.random, subject.random.randint(2, 14))
        began = int(time.time())
        query(subject, since)
        apply_list(subject, "a query")
        since = began
    clinic.delete(subject.name, subject.mount)


def outage(subject, before, during, after):
    """The list after it comes before the heal."""
    subject.gluster("heal", "disable")
    before()
    clinics.unplug_disk(subject.bricks[2])
    during()
    subject.check("without a brick")
    after()
    clinics.plug_disk(subject.bricks[2])
    subject.gluster("start", "force")
    subject.await_bricks()
    subject.check("with the brick's old records")
    subject.gluster("heal", "enable")
    subject.test.await_true(lambda: subject.gluster("heal", "info").count("entries: 0") == 3,
                            "it heals")
    subject.check("after the heal")


def old_records_do_not_misplace_a_deletion(_test, clinic):
    subject = Subject(clinic, "returned", "replica 3")
    first, second, third = (pathlib.Path(subject.root, name) for name in "abc")
    first.mkdir()
    (first / "file").touch()
    subject.check("at first")
    outage(subject, lambda: first.rename(second), lambda: second.rename(third),
           (third / "file").unlink)
    clinic.delete(subject.name, subject.mount)


def old_records_meet_random_changes(test, clinic):
    subject = Subject(clinic, "outages", "replica 3")
    for _ in range(test.number(2, 25)):
        outage(subject, *[lambda: shuffle(subject.root, subject.random, 8)] * 3)
    clinic.delete(subject.name, subject.mount)


def a_query_has_a_write_from_just_before_a_crash(test, clinic):
    """Two writes share an intent, and the query starts between them."""
    subject = Subject(clinic, "crashed", "distribute 1")
    with open(subject.root + "/file", "wb", buffering=0) as file:
        since = next_second() + 3
        for moment in since - 0.4, since + 0.02:
            time.sleep(max(moment - time.time(), 0))
            file.write(b"new")
            os.fsync(file.fileno())
        subject.bricks[0].kill()
        subject.gluster("start", "force")
        subject.await_bricks()
        query(subject, since)
        test.equal(subject.copy.lines(), [[b"MODIFY", b"file"]], "the list")
    clinic.delete(subject.name, subject.mount)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_directory_that_came_and_went_is_deleted, lists_that_are_not_posted_follow_random_changes,
        queries_follow_random_changes, old_records_do_not_misplace_a_deletion,
        old_records_meet_random_changes, a_query_has_a_write_from_just_before_a_crash,
    ]), __doc__, clinics.add_arguments)
