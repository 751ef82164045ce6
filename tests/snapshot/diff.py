#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`snapshot diff` equals a comparison of the two trees."""
import os
import random
import re
import signal
import subprocess

import support

import cluster
import harness
import healing
import schema
import trees

SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
TIMES = "trusted.glusterfs.mdata"


def changes(site, *words):
    reply = site.json("diff", *words)
    site.test.equal(schema.schema_errors("gluster", reply), [], "JSON")
    return [(row["change"], row["from"], row["path"]) for row in reply["changes"]]


def overwrite_secretly(path, offset=0):
    before = os.stat(path)
    healing.write(path, b"BAD", offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def each_kind_is_listed(site, name):
    test, root = site.test, site.mount(name).dir
    for directory in "same", "old/inner", "private":
        os.makedirs(f"{root}/{directory}")
    for file in "same/a", "old/inner/b", "old/inner/c", "secret", "gone", "moved", "saved", "one":
        support.write_synced(f"{root}/{file}", b"good")
    support.write_synced(root + "/large", b"x" * 5 * support.MIB)
    os.link(root + "/one", root + "/same/two")
    site.take(before := name + "-before", name)
    test.equal(changes(site, before), [], "nothing has changed")
    overwrite_secretly(root + "/secret")
    overwrite_secretly(root + "/large", 4 * support.MIB + 9)
    overwrite_secretly(root + "/old/inner/b")
    healing.write(root + "/one", b"BAD", 0)
    os.unlink(root + "/gone")
    os.rename(root + "/moved", root + "/same/moved")
    os.rename(root + "/old", root + "/new")
    os.setxattr(root + "/private", "user.note", b"1")
    support.write_synced(root + "/draft", b"new")
    os.rename(root + "/draft", root + "/saved")
    support.write_synced(odd := os.fsencode(root) + b"/\x1b[2J\n\xff", b"")
    os.chown(odd, 65534, 65534)
    expected = [("created", None, "/\x1b[2J\n\\xff"), ("removed", None, "/gone"),
                ("changed", None, "/large"), ("renamed", "/old", "/new"),
                ("changed", None, "/new/inner/b"), ("changed", None, "/one"),
                ("changed", None, "/private"), ("renamed", "/moved", "/same/moved"),
                ("changed", None, "/same/two"), ("changed", None, "/saved"),
                ("changed", None, "/secret")]
    test.equal(changes(site, before), expected, "since the snapshot")
    test.equal(site.json("info", before)["details"][0]["active"], False, "it is inactive again")
    site.snapshot("activate", before)
    site.take(after := name + "-after", name)
    os.unlink(root + "/secret")
    test.equal(changes(site, before, after), expected, "between two snapshots")
    test.equal(changes(site, before, "/same/"),
               [("created", None, "/same/moved"), ("changed", None, "/same/two")], "a directory")
    test.equal(changes(site, before, "/same/two"), [("changed", None, "/same/two")], "a file")
    lines = site.snapshot("diff", before).split("\n")
    test.check("created  nobody     /\\x1b[2J\\x0a\\xff" in lines, "names stay text")
    site.refuses(f"snapshot diff {before} /missing/too", "no such path")
    site.refuses(f"snapshot diff {before} /same/..", "without '..'")
    site.refuses(f"snapshot diff {before} missing", "does not exist")
    site.refuses(f"snapshot diff {before} {before}", "two different snapshots")
    site.snapshot("deactivate", before)


def a_write_without_a_time_is_found(site, name):
    """The bricks get back the stored times from before the write, as a crash can leave them."""
    def on_bricks(file):
        return [path for brick in site.bricks[name] if os.path.exists(path := brick.dir + file)]

    test, mount, offsets = site.test, site.mount(name), {"/small": 1, "/image": 9 * support.MIB}
    good = os.urandom(10 * support.MIB)
    os.mkdir(mount.dir + "/times")
    for file in *offsets, "/noted", "/untouched":
        support.write_synced(f"{mount.dir}/times{file}", good[:99 if file == "/small" else None])
    site.take(before := name + "-times", name)
    test.equal(site.json("diff", before)["warnings"], [], "fresh files are no sign of a crash")
    stored = {path: os.getxattr(path, TIMES) for file in (*offsets, "/noted")
              for path in on_bricks("/times" + file)}
    for file, offset in offsets.items():
        healing.write(f"{mount.dir}/times{file}", b"BAD", offset)
    os.setxattr(mount.dir + "/times/noted", "user.note", b"BAD")
    mount.umount()
    site.here.gluster("volume", "stop", name)
    for path, value in stored.items():
        os.setxattr(path, TIMES, value)
    site.here.gluster("volume", "start", name)
    test.equal(changes(site, before, "/times"),
               [("changed", None, "/times" + file) for file in ("/image", "/noted", "/small")],
               "what differs")
    test.equal(site.json("restore", before, "/times")["restored"], 3, "what is restored")
    top = site.mount(name).dir + "/times"
    test.check((healing.read(top + "/image"), healing.read(top + "/small"),
                os.listxattr(top + "/noted")) == (good, good[:99], []), "they are as before")


def a_killed_diff_leaves_no_snapshot_active(site, name):
    """A stopped brick holds up the walk until the command or its glusterd has been killed."""
    def is_active():
        return site.json("info", before)["details"][0]["active"]

    before, here = name + "-before", site.here
    expected = changes(site, before)
    pid, = site.bricks[name][-1].pids()
    for kills_glusterd in False, True:
        os.kill(pid, signal.SIGSTOP)
        try:
            with subprocess.Popen([*here.prefix, cluster.program("ours", "gluster"), "snapshot",
                                   "diff", before], stdout=subprocess.DEVNULL) as command:
                site.await_true(is_active, "the diff has activated the snapshot")
                site.test.check(command.poll() is None, "the diff is still running")
                if kills_glusterd:
                    here.glusterd.kill9()
                command.kill()
        finally:
            os.kill(pid, signal.SIGCONT)
        if kills_glusterd:
            here.start()
            site.await_pool()
        site.await_true(lambda: not is_active(), "the snapshot is deactivated")
        site.test.equal(changes(site, before), expected, "the next diff")


def moving_the_data_changes_nothing(site, name, width):
    """After a heal, a replaced brick and a rebalance, the same changes are listed."""
    test, generator, mount = site.test, random.Random(site.test.seed), site.mount(name)
    trees.fill_named(mount.dir, "tree", generator, 60, with_acls=True)
    older = support.describe(mount.dir + "/tree")
    site.take(before := name + "-still", name)
    site.snapshot("activate", before)
    bricks = site.bricks[name]
    site.here.gluster("volume", "reset-brick", name, bricks[0].name, "start")
    trees.change(mount.dir + "/tree", generator, 25)
    newer = support.describe(mount.dir + "/tree")
    expected = changes(site, before, "/tree")
    test.check(any("brick that is down" in text for text in site.json("diff", before)["warnings"]),
               "it warns of the absent brick")
    test.equal(unexplained(older, newer, expected), [], "what a comparison finds is listed")

    def check_again(what):
        site.await_true(lambda: site.here.try_gluster("volume", "heal", name, "info").text.count(
            "Number of entries: 0") == len(bricks), "healed")
        site.await_true(lambda: not any(map(healing.unfinished, bricks)), "filled")
        test.equal(changes(site, before, "/tree"), expected, what)

    site.here.gluster("volume", "start", name, "force")
    check_again("after a heal")
    new = site.disks[0].brick(name + "-new")
    site.here.gluster("volume", "replace-brick", name, bricks[0].name, new.name, "commit", "force")
    bricks[0] = new
    check_again("after a replacement")
    bricks += [site.disks[index].brick(f"{name}-more{index}") for index in range(width)]
    site.here.gluster("volume", "add-brick", name, *(one.name for one in bricks[-width:]), "force")
    site.here.gluster("volume", "rebalance", name, "start", "force")
    site.await_true(lambda: "in progress" not in site.here.gluster(
        "volume", "rebalance", name, "status"), "rebalanced")
    check_again("after a rebalance")


def unexplained(older, newer, rows):
    """The paths that differ although no row names them, or a renamed directory above them."""
    def essence(parts):
        is_directory = parts and parts["mode"].startswith("04")
        return {**parts, "mtime": 0, "nlink": 0} if is_directory else parts

    def raw(path):
        return unescaped(path)[len("/tree/"):]

    named = {raw(path) for row in rows for path in row[1:] if path}
    moved = tuple(raw(path) + b"/" for row in rows if row[1] for path in row[1:])
    return [path for path in {*older, *newer}
            if essence(older.get(path)) != essence(newer.get(path))
            and path not in named and not path.startswith(moved)]


def unescaped(path):
    return re.sub(rb"\\x([0-9a-f]{2})", lambda found: bytes([int(found[1], 16)]), path.encode())


def main(test):
    site = support.Site(test, 3)
    site.bricks = {}
    for name, volume_type, options in (
            ("plain", "distribute 3", {"features.trash": "on"}),
            ("sharded", "replica 3", SHARDED), ("dispersed", "disperse 3 redundancy 1", {})):
        if not re.search(test.args.volumes, name):
            continue
        with test.step(f"{name}: each kind is listed", limit=120):
            site.bricks[name] = list(site.volume(name, volume_type, options).bricks)
            each_kind_is_listed(site, name)
        with test.step(f"{name}: a write without a time is found", limit=120):
            a_write_without_a_time_is_found(site, name)
        if name == "plain":
            with test.step("a killed diff leaves no snapshot active", limit=120):
                a_killed_diff_leaves_no_snapshot_active(site, name)
        else:
            with test.step(f"{name}: moving the data changes nothing", limit=300):
                moving_the_data_changes_nothing(site, name, 3)


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("--volumes", default=""))
