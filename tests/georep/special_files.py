#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Reserved names, directories under heal, and files that change while they are copied."""
import concurrent.futures
import itertools
import os
import pathlib
import re
import time

from pairs import Pair, two_sites
import backup
import clinic as clinics
import harness


def what_heal_has_parked_is_not_copied(test, clinic):
    pair = Pair(clinic, "a")
    os.mkdir(pair.near + "/dir")
    for name in "dir/below", "moved":
        harness.write_text(f"{pair.near}/{name}", name)
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    os.mkdir(pair.near + "/parking")
    harness.write_text(pair.near + "/parking/file", "x")
    for name in "dir", "moved":
        gfid = os.getxattr(f"{pair.near}/{name}", "glusterfs.gfid.string").rstrip(b"\0").decode()
        os.rename(f"{pair.near}/{name}", f"{pair.near}/parking/{gfid}")
    clinic.here.gluster("volume", "stop", "a")
    brick = pathlib.Path(pair.bricks[0].dir)
    handle, = (link for link in brick.glob(".glusterfs/??/??/*")
               if link.is_symlink() and link.readlink().name == "parking")
    target = handle.readlink().with_name(f".glusterfs-anonymous-inode-{handle.name}")
    (brick / "parking").rename(brick / target.name)
    handle.unlink()
    handle.symlink_to(target)
    clinic.here.gluster("volume", "start", "a")
    pair.session.command("start")
    pair.session.checkpoint()
    test.equal(sorted(os.listdir(pair.far)), [".gsyncd-staging", "tree"], "the secondary's names")
    kept = pathlib.Path(pair.far, ".gsyncd-staging").rglob("*")
    test.equal(sorted(path.read_text("ascii") for path in kept if path.is_file()),
               ["dir/below", "moved"], "what it had is set aside too")
    pair.end()


def reserved_names_are_listed(test, clinic):
    pair = Pair(clinic, "n")
    os.makedirs(pair.near + "/.shard/dir")
    for name in "file", "dir/below":
        harness.write_text(f"{pair.near}/.shard/{name}", "x")
    pair.session.start()
    pair.session.await_status(r"Not copied: .*/\.shard: ", "in a comparison")
    os.mkdir(pair.near + "/.gsyncd-staging")
    pair.session.await_status(r"Not copied: .*/\.gsyncd-staging: ", "from the journal")
    backup.glusterfind(clinic.here, "query", "n", pair.site.dir + "/list", "--full")
    listed = pathlib.Path(pair.site.dir, "list").read_text("latin-1")
    test.check(re.search(r"\.shard(/|%2F)file", listed), "glusterfind lists it")
    os.rename(pair.near + "/.shard/dir", pair.near + "/dir")
    test.await_true(lambda: os.path.exists(pair.far + "/dir/below"), "moved out")
    for name in "shard", "gsyncd-staging":
        os.rename(f"{pair.near}/.{name}", f"{pair.near}/{name}")
    pair.check("under other names")
    pair.end()


def a_name_like_that_of_heal_is_copied(test, clinic):
    pair = Pair(clinic, "pk")
    name = ".glusterfs-anonymous-inode-notes"
    harness.write_text(f"{pair.near}/{name}", "x")
    pair.session.start()
    pair.check("the sites")
    test.check(name in os.listdir(pair.far), "it is listed on the secondary")
    pair.end()


def a_sparse_file_is_truncated_while_it_is_copied(test, clinic):
    def rewrite(fd):
        for _ in range(test.number(300, 3000)):
            os.ftruncate(fd, 0)
            for number in range(20, 0, -1):
                os.pwrite(fd, b"x" * 4096, number << 18)
            time.sleep(test.random.random() / 250)
        os.close(fd)

    pair = Pair(clinic, "sp")
    pair.session.start()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(rewrite, [os.open(f"{pair.near}/sparse{number}", os.O_CREAT | os.O_RDWR)
                                   for number in range(4)]))
    pair.check("afterwards")
    pair.end()


def new_directories_leave_nothing_to_heal(test, clinic):
    for name, layout in ("nd", "disperse 6 redundancy 2"), ("nr", "replica 3"):
        pair = Pair(clinic, name, ("distribute 1", layout))
        there = pair.site.server
        there.gluster("volume", "heal", name + "2", "disable")
        pair.session.start().checkpoint()
        pair.session.command("pause")
        for top, middle, leaf in itertools.product(range(20), range(4), range(3)):
            os.makedirs(f"{pair.near}/d{top}/{middle}/{leaf}")
        pair.session.command("resume")
        pair.session.checkpoint()
        marks = test.run(["getfattr", "-R", "-d", "-e", "hex", "-m", "dirty|-client-",
                          *(brick.dir for brick in pair.far_bricks)], ok=None).text
        test.require("dirty=" in marks, "the bricks have marks")
        test.equal(re.findall(r"client-\d+=0x0*[1-9].*|ec.dirty=0x.{10}[1-9].*", marks)[:3], [],
                   "marks of stale bricks")
        pair.end()


def story(test):
    two_sites(test).run_cases([
        what_heal_has_parked_is_not_copied, reserved_names_are_listed,
        new_directories_leave_nothing_to_heal, a_name_like_that_of_heal_is_copied,
        a_sparse_file_is_truncated_while_it_is_copied])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
