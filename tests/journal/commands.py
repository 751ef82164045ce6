#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterfind's commands, messages and lines are those of GlusterFS."""
import os
import pathlib
import re
import shutil
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import cluster
import harness


class Site:
    def __init__(self, test):
        self.test, self.pool = test, cluster.Cluster(test, 1)
        self.brick, = self.pool.create("v").bricks
        self.root = pathlib.Path(self.pool.mount("v").dir)
        self.out = pathlib.Path(test.fresh_dir("out")) / "new" / "list"

    def says(self, words, status, text):
        result = backup.glusterfind(self.pool[0], *words.split(), ok=None)
        self.test.equal((result.status, result.text.strip()), (status, text), words)

    def lines(self, words):
        self.says(words, 0, f"Generated output file {self.out}")
        return sorted(self.out.read_text().splitlines())

    def changes(self, flags=""):
        lines = self.lines(f"pre s v {self.out} {flags}")
        self.says("post s v", 0, "Session s with volume v updated")
        return lines


def sessions_are_managed(test, site):
    site.says("list", 0, "No sessions found.")
    site.says("create s nowhere", 1, "Unable to get volume details: Volume nowhere does not exist")
    site.says(f"pre s v {site.out}", 1, "Invalid session s")
    site.says("create s v", 0, "Session s created with volume v")
    site.says("create s v", 1, "Session s already created")
    site.says("create s v --force", 0, "Session s created with volume v")
    site.says("post s v", 1, "Pre script is not run")
    test.equal(site.lines(f"pre s v {site.out}"), [], "no changes")
    site.says(f"pre s v {site.out}", 1,
              "Post command is not run after last pre, use --regenerate-outfile")
    site.changes("--regenerate-outfile")
    table = backup.glusterfind(site.pool[0], "list", "--volume", "v").text
    test.check(re.fullmatch(r"SESSION {19}VOLUME {20}SESSION TIME {13}\n-{75}\n"
                            r"s {25}v {25}\d{4}-\d\d-\d\d \d\d:\d\d:\d\d {6}\n", table), table)
    for words in "create ../x v", "pre s v", "post s v --full", "query v o --since-time soon", "x":
        test.equal(backup.glusterfind(site.pool[0], *words.split(), ok=None).status, 2, words)


def each_change_has_its_line(test, site):
    root = site.root
    (root / "dir").mkdir()
    for name in "dir/inner", "written", "chmod", "gone", "replaced", "a b%é\nc":
        (root / name).write_text("1")
    os.link(root / "written", root / "dir/link")
    (root / "symlink").symlink_to("written")
    test.equal(site.changes(), [f"NEW {name}" for name in (
        "a%20b%25é%0Ac", "chmod", "dir", "dir/inner", "dir/link", "gone", "replaced", "symlink",
        "written")], "new names")
    (root / "written").write_text("2")
    (root / "chmod").chmod(0o600)
    (root / "gone").unlink()
    for name in "brief", "draft":
        (root / name).write_text("1")
    (root / "brief").unlink()
    (root / "draft").rename(root / "replaced")
    (root / "dir").rename(root / "moved")
    expected = ["DELETE gone", "MODIFY chmod", "MODIFY moved/link", "MODIFY written",
                "NEW replaced", "RENAME dir moved"]
    test.equal(site.lines(f"pre s v {site.out}"), expected, "changes")
    test.equal(site.changes("--regenerate-outfile -N --output-prefix /mnt --field-separator ,"),
               ["DELETE,/mnt/brief", "DELETE,/mnt/dir", "DELETE,/mnt/draft", "DELETE,/mnt/gone",
                "DELETE,/mnt/moved", "NEW,/mnt/moved", "NEW,/mnt/moved/inner",
                "NEW,/mnt/moved/link", "NEW,/mnt/replaced"],
               "options; and no RENAME, because the first list may have been applied")
    (root / "written").read_text()
    test.equal(site.changes(), [], "reading changes nothing")


def query_needs_no_session(test, site):
    site.says(f"query v {site.out}", 1,
              "Please specify either {--since-time and optionally --end-time} or --full")
    test.equal(site.lines(f"query v {site.out} --full --type d --tag-for-full-find DIR"),
               ["DIR moved"], "directories")
    since = int(time.time()) + 1
    harness.wait_for(lambda: time.time() > since, 5)
    (site.root / "late one").touch()
    test.equal(site.lines(f"query v {site.out} --since-time {since} --no-encode"),
               ["NEW late one"], "since a time")
    result = backup.glusterfind(site.pool[0], "query", "v", site.out, "--since-time", "1", ok=None)
    test.check(result.status == 1 and "does not reach back" in result.text, result.text)


def a_series_of_queries_leaves_no_old_copy(test, site):
    site.pool.create("series")
    root = pathlib.Path(site.pool.mount("series").dir)
    (root / "d").mkdir()
    for name in "f", "d/g":
        (root / name).write_text("old")
    copy = backup.Backup(site.pool[0], "s", "series", root)
    first = await_second(2)
    for name in "f", "d/g":
        (root / name).write_text("new")
    second = await_second(3)
    await_second(4)
    (root / "f").rename(root / "f2")
    (root / "d").rename(root / "d2")
    for span in ("--since-time", first, "--end-time", second), ("--since-time", second):
        backup.glusterfind(site.pool[0], "query", "series", copy.outfile, *span)
        for line in copy.lines():
            if line[0] != b"MODIFY" or copy.is_directory(os.path.dirname(line[1])):
                copy.apply(*line)
    test.equal(copy.differences(), [], "the backup after both lists")


def await_second(ahead):
    second = int(time.time()) + ahead
    harness.wait_for(lambda: time.time() > second, ahead + 5)
    return str(second)


def a_file_without_recorded_names_is_found(test, site):
    site.changes()
    for name in os.listxattr(site.brick.dir + "/chmod"):
        if name.startswith("trusted.gfid2path."):
            os.removexattr(site.brick.dir + "/chmod", name)
    (site.root / "chmod").write_text("3")
    test.equal(site.changes(), ["MODIFY chmod"], "by a walk")


def a_rename_during_the_backup_is_copied_again(test, site):
    log, older = site.root / "log", site.root / "log.1"
    log.write_text("old")
    site.changes()
    log.write_text("old, and more")
    test.equal(site.lines(f"pre s v {site.out}"), ["MODIFY log"], "before the rotation")
    log.rename(older)
    log.write_text("new")
    site.says("post s v", 0, "Session s with volume v updated")
    (site.root / "chmod").rename(site.root / "later")
    test.equal(site.changes(), ["NEW log", "NEW log.1", "RENAME chmod later"],
               "only a rename after the backup is one")


def what_leaves_a_directory_that_the_backup_missed_is_copied_again(test, site):
    root = site.root
    (root / "a/sub").mkdir(parents=True)
    (root / "a/file").write_text("old")
    site.changes()
    for name in "a/file", "a/sub/created":
        (root / name).write_text("new")
    site.lines(f"pre s v {site.out}")
    (root / "a").rename(root / "b")
    site.says("post s v", 0, "Session s with volume v updated")
    for name in "file", "sub":
        (root / "b" / name).rename(root / name)
    test.equal([line for line in site.changes() if not line.startswith("DELETE")],
               ["NEW b", "NEW file", "NEW sub", "NEW sub/created"], "nothing is a rename")


def a_list_on_standard_output_is_whole(test, site):
    expected = site.lines(f"query v {site.out} --full")
    site.pool[0].run(["sh", "-c", '"$0" query v /dev/stdout --full > "$1"',
                      cluster.program("ours", "glusterfind"), str(site.out)])
    test.equal(sorted(site.out.read_text().splitlines()), expected, "the lines")


def a_session_of_glusterfs_lists_everything_once(test, site):
    directory = pathlib.Path(site.pool[0].work) / "glusterfind/old/v"
    directory.mkdir(parents=True)
    (directory / "status").write_text("1700000000")
    result = backup.glusterfind(site.pool[0], "pre", "old", "v", site.out)
    test.check("all files" in result.text and "NEW moved/inner" in site.out.read_text(),
               result.text)
    site.says("post old v", 0, "Session old with volume v updated")
    test.equal(site.lines(f"pre old v {site.out}"), [], "then only changes")
    site.says("delete old v", 0, "Session old with volume v deleted")
    site.says("delete old v", 1, "Invalid session old")


def new_replicas_do_not_vouch_for_the_time_before_them(test, site):
    server = site.pool[0]
    old, = site.pool.create("grown").bricks
    root = pathlib.Path(site.pool.mount("grown").dir)
    (root / "gone").touch()
    site.says("create s grown", 0, "Session s created with volume grown")
    since = int(time.time()) + 1
    harness.wait_for(lambda: time.time() > since, 5)
    (root / "gone").unlink()
    new = site.pool.new_bricks(2)
    server.gluster("volume", "add-brick", "grown", "replica", "3", *(b.name for b in new), "force")
    test.await_true(
        lambda: server.try_gluster("volume", "reset-brick", "grown", old.name, "start").status == 0,
        "the old brick is taken out once the others are filled", 100)
    for words in f"pre s grown {site.out}", f"query grown {site.out} --since-time {since}":
        result = backup.glusterfind(server, *words.split(), ok=None)
        test.check(result.status == 1 and "incomplete" in result.text, words + ": " + result.text)
    server.gluster("volume", "start", "grown", "force")
    test.check("DELETE gone" in site.lines(f"pre s grown {site.out}"), "with the old brick")


def check_incomplete(site, words, text):
    result = backup.glusterfind(site.pool[0], *words.split(), ok=None)
    site.test.check(result.status == 1 and text in result.text, words + ": " + result.text)


def bricks_that_the_session_never_saw_are_missed(_test, site):
    def gluster(verb, *words):
        site.pool[0].gluster("volume", verb, "brief", *words)

    def grow(count):
        new = site.pool.new_bricks(count)
        gluster("add-brick", *(brick.name for brick in new), "force")
        return new[-1]

    def advance(flags=""):
        site.lines(f"pre s brief {site.out} {flags}")
        site.says("post s brief", 0, "Session s with volume brief updated")

    site.pool.create("brief")
    site.says("create s brief", 0, "Session s created with volume brief")
    gluster("quota", "enable")
    grow(1)
    advance()
    since = int(time.time()) + 1
    harness.wait_for(lambda: time.time() > since, 5)
    gluster("remove-brick", grow(3).name, "force")
    for words in f"pre s brief {site.out}", f"query brief {site.out} --since-time {since}":
        check_incomplete(site, words, "bricks have left")
    advance("--full")
    brick = grow(1)
    gluster("reset-brick", brick.name, "start")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    gluster("reset-brick", brick.name, brick.name, "commit", "force")
    check_incomplete(site, f"pre s brief {site.out}", "does not reach back")
    advance("--full")
    advance()


def a_full_query_needs_enough_replicas(_test, site):
    _, second = site.pool.create("pair", "replica 2").bricks
    site.lines(f"query pair {site.out} --full")
    site.pool[0].gluster("volume", "reset-brick", "pair", second.name, "start")
    check_incomplete(site, f"query pair {site.out} --full", "incomplete")


def a_failure_keeps_the_list_behind_a_symlink(test, site):
    link = site.out.with_name("latest")
    link.symlink_to(site.out)
    site.out.write_text("the last list\n")
    check_incomplete(site, f"query pair {link} --full", "incomplete")
    test.equal(site.out.read_text(), "the last list\n", "after a failure")
    site.says(f"query v {link} --full", 0, f"Generated output file {link}")
    test.check(link.is_symlink() and "NEW written" in site.out.read_text(), "after a success")


def main(test):
    site = Site(test)
    for case in (sessions_are_managed, each_change_has_its_line, query_needs_no_session,
                 a_series_of_queries_leaves_no_old_copy, a_file_without_recorded_names_is_found,
                 a_rename_during_the_backup_is_copied_again,
                 what_leaves_a_directory_that_the_backup_missed_is_copied_again,
                 a_list_on_standard_output_is_whole, a_session_of_glusterfs_lists_everything_once,
                 new_replicas_do_not_vouch_for_the_time_before_them,
                 bricks_that_the_session_never_saw_are_missed, a_full_query_needs_enough_replicas,
                 a_failure_keeps_the_list_behind_a_symlink):
        with test.step(case.__name__.replace("_", " "), limit=120):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
