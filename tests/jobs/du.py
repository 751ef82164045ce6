#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume du` shows what du and find add up on a mount, or says why it may not."""
import json
import os
import re
import stat
import struct
import time

import usage

import cluster
import harness
import selection
from schema import schema_errors

KIB, MIB = 1 << 10, 1 << 20
ODD_NAMES = [b"\x1b[2J\x1b]0;title\x07", b"two\nlines", b"bad\xff\xfe", b"c1\xc2\x9b", b"\\x41",
             "grün <&> %s".encode()]


def write(path, size, age_s=0, offset=0):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.seek(offset)
        file.write(b"x" * size)
        file.flush()
        os.fsync(file.fileno())
    if age_s:
        os.utime(path, (time.time(), time.time() - age_s))


def populate(root):
    ages = [0, usage.YEAR_S + 3600, usage.YEAR_S - 3600]
    for number in range(24):
        write(f"{root}/{('a', 'a/x', 'a/y', 'b/x/z')[number % 4]}/f{number}", 3001 * number,
              ages[number % 3])
    write(root + "/b/large", 9 * MIB, ages[1])
    write(root + "/b/sparse", 64 * KIB, offset=21 * MIB)
    os.makedirs(root + "/empty")
    for number in range(0, 24, 4):
        for directory in "a", "a/x", "b/x":
            os.link(f"{root}/a/y/f{number + 2}", f"{root}/{directory}/link{number}")
        os.rename(f"{root}/a/f{number}", f"{root}/b/renamed{number}")
    os.rename(root + "/b/x", root + "/moved")
    os.symlink("/etc", root + "/a/symlink")
    os.mkfifo(root + "/a/fifo")


def nest(root, name, depth):
    fd = os.open(root, os.O_RDONLY)
    for _ in range(depth):
        os.mkdir(name, dir_fd=fd)
        parent, fd = fd, os.open(name, os.O_RDONLY, dir_fd=fd)
        os.close(parent)
    os.close(fd)


def brick_state(volume):
    """Without reading a directory whose access time that could change."""
    def read(path):
        found = os.lstat(path)
        yield path, found.st_atime_ns, found.st_mtime_ns, found.st_ctime_ns
        if stat.S_ISDIR(found.st_mode):
            fd = os.open(path, os.O_RDONLY | os.O_NOATIME)
            names = os.listdir(fd)
            os.close(fd)
            for name in names:
                if not path.endswith("/.glusterfs") or len(name) == 2:  # only the handles
                    yield from read(f"{path}/{name}")

    return {entry for brick in volume.bricks for entry in read(brick.dir)
            if not entry[0].endswith("/.glusterfs")}


def await_exact(volume, what):
    volume.await_true(lambda: volume.du().get("warnings") == [], what + ": no warning")
    volume.check_exact(what)


def distributed_with_rebalance(test, pool):
    volume = usage.Volume(pool, "distributed", "distribute 2")
    populate(volume.dir)
    expected = volume.rows_on_mount()
    report = volume.check_exact("the figures", expected)
    test.equal(report["warnings"], [], "warnings")
    test.check(0 < report["unchangedBytes"] < report["bytes"], "some files are old")
    sizes = [row["bytes"] for row in report["directories"]]
    test.equal(sizes, sorted(sizes, reverse=True), "the order")
    test.equal(volume.du(count=2)["directories"], report["directories"][:2], "list-cnt")
    test.equal(usage.rows_of(volume.du("//a/./x/")), {b"/a/x": expected[b"/a/x"]}, "a path")
    with open(volume.dir + "/b/large", "r+b", buffering=0) as file:
        file.write(b"y")
        os.fdatasync(file.fileno())
        test.equal(volume.du("/b")["unchangedBytes"], expected[b"/b"][1] - 9 * MIB, "a new write")
    volume.bricks += pool.new_bricks(1)
    volume.command("add-brick", volume.bricks[-1].name, "force")
    test.equal(usage.rows_of(volume.du("/a/x")), {b"/a/x": expected[b"/a/x"]}, "a new brick")
    volume.command("set", "cluster.background-rate-max", "1MB")
    volume.command("rebalance", "start")
    test.check("Files are moving" in volume.command("du"), "a rebalance is a warning")
    volume.command("reset", "cluster.background-rate-max")
    await_exact(volume, "after the rebalance")
    for number in range(1, 24, 4):
        os.rename(f"{volume.dir}/a/x/f{number}", f"{volume.dir}/a/y/again{number}")
    links = test.run(["find", *(brick.dir for brick in volume.bricks), "-perm", "1000"]).text
    test.check(links, "the bricks have link files")
    volume.check_exact("with link files")
    volume.command("reset-brick", volume.bricks[1].name, "start")
    volume.refuses("du", f"The set of brick {volume.bricks[1].name} is down")


def outages(test, volume):
    """The first brick would be chosen if all were equal."""
    populate(volume.dir)
    await_exact(volume, "the figures")
    volume.command("heal", "disable")
    with volume.outage(0):
        for number in range(8):
            write(f"{volume.dir}/missed/f{number}", 40 * KIB)
        expected = volume.rows_on_mount()
        test.check("has another brick that is down" in volume.check_exact(
            "without a brick", expected)["warnings"][0], "a warning about the brick")
    volume.await_true(lambda: "is down" not in volume.command("du"), "the brick is back")
    test.check("awaits heal" in volume.check_exact("before the heal", expected)["warnings"][0],
               "a warning about the heal")
    volume.command("heal", "enable")
    await_exact(volume, "after the heal")


def replicated_with_shards_and_trash(test, pool):
    volume = usage.Volume(pool, "replicated", "2 x replica 3", {
        "features.shard": "on", "features.shard-block-size": "4MB", "features.trash": "on"})
    write(volume.dir + "/gone/sharded", 5 * MIB)
    test.run(["rm", "-r", volume.dir + "/gone"])
    outages(test, volume)
    test.check(volume.du("/.trashcan")["bytes"] > 5 * MIB, "the trash")
    volume.refuses("du /.shard", "no such directory")
    volume.command("heal", "disable")
    for brick in volume.bricks:     # as a power cut of all servers leaves it
        os.setxattr(brick.dir + "/empty", "trusted.afr.dirty",
                    struct.pack(">3I", 0, 0, 1 << 23 | 1))
    test.check("after a crash" in volume.command("du"), "interrupted changes are a warning")


def arbiter_and_new_brick(test, pool):
    volume = usage.Volume(pool, "arbiter", "replica 3 arbiter 1")
    outages(test, volume)
    expected = volume.rows_on_mount()
    volume.command("heal", "disable")
    new, = pool.new_bricks(1)
    volume.command("replace-brick", volume.bricks[0].name, new.name, "commit", "force")
    volume.check_exact("beside an empty brick", expected)
    volume.bricks[1].server.glusterd.kill9()
    volume.bricks[1].kill()
    volume.refuses("du", "is down, so the figures would be too small")
    volume.bricks[1].server.start()


def dispersed_and_new_brick(test, pool):
    volume = usage.Volume(pool, "dispersed", "2 x disperse 3 redundancy 1")
    outages(test, volume)
    expected = volume.rows_on_mount()
    volume.command("heal", "disable")
    volume.command("replace-brick", volume.bricks[0].name, pool.new_bricks(1)[0].name, "commit",
                   "force")
    volume.check_exact("beside an empty brick", expected)


def little_memory(test, pool):
    volume = usage.Volume(pool, "small", "distribute 2")
    for number in range(60):
        write(f"{volume.dir}/wide/d{number * 7 % 60}/f", KIB * number)
    expected = usage.rows_of(volume.check_exact("the figures"))
    small = volume.du_within(KIB)
    test.equal((usage.rows_of(small), small["warnings"]), (expected, []), "in batches and pages")
    for number in range(150):
        write(f"{volume.dir}/links/f{number}", 4 * KIB)
        os.link(f"{volume.dir}/links/f{number}", f"{volume.dir}/links/g{number}")
    small = volume.du_within(KIB)
    bound = int(re.search(r"too high by up to (\d+) bytes", small["warnings"][0])[1])
    test.check(0 < small["bytes"] - volume.row_on_mount(volume.dir)[0] <= bound,
               "the error from too many hard links is within its bound")
    nest(volume.dir, "n" * 255, 20)
    long = volume.du("/" + "n" * 255)
    test.equal((long["bytes"], len(long["directories"])), (20 * 4096, 14), "very long paths")
    nest(volume.bricks[0].dir, "d", 4100)
    deep = volume.du("/d")
    test.run(["rm", "-r", volume.bricks[0].dir + "/d", volume.dir + "/" + "n" * 255])
    test.check(deep["bytes"] == 4096 * 4096 and "Left out" in deep["warnings"][0], "too deep")


def names_and_paths(test, pool):
    volume = usage.Volume(pool, "names", "distribute 2")
    for name in ODD_NAMES:
        write(os.fsdecode(os.fsencode(volume.dir) + b"/" + name + b"/f"), 5000)
    report = volume.check_exact("odd names in JSON")
    test.equal(schema_errors("gluster", report, volume.du("/none")), [], "the schema")
    test.run(["xmllint", "--noout", "--relaxng", usage.TESTS + "/../docs/gluster.rng", "-"],
             input=test.run(volume.argv("--xml")).output)
    text = test.run(volume.argv()).output.decode()
    test.equal(re.findall(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]", text), [], "control characters")
    shown = [line[line.index("/"):] for line in text.split("\n\n")[0].splitlines()[3:]]
    test.equal(sorted(map(usage.raw, shown)), sorted(b"/" + name for name in ODD_NAMES), "as text")
    test.equal([volume.du(path)["files"] for path in shown], [1] * len(shown), "and as arguments")

    os.symlink("/etc", volume.dir + "/outside")
    os.symlink("..", volume.dir + "/up")
    write(volume.dir + "/file", 1)
    for words, message in (
            ("/none", "no such directory"), ("/.glusterfs", "no such directory"),
            ("/.glusterfs/indices", "no such directory"), ("/file", "not a directory"),
            ("/outside", "Symbolic links"), ("/outside/apt", "Symbolic links"),
            ("/up/.", "Symbolic links"), ("/..", "without '..'"), ("/a/../..", "without '..'"),
            (r"/\x2e\x2e", "without '..'"), (r"/.\x2f..", "without '..'"), (r"/a\x00", "Give a"),
            ("file", "from the volume's root"), ("/" + "n" * 256, "too long"),
            ("/n" * 2500, "too long"), ("/ list-cnt 0", "from 1 to 1000"),
            ("list-cnt 1001", "from 1 to 1000"), ("/ list-cnt x", "a number"), ("/ /", "Usage")):
        volume.refuses("du " + words, message)
    test.check("does not exist" in pool[0].try_gluster("volume", "du", "none").text, "no volume")

    remote = pool[1].try_gluster("--remote-host=s1", "volume", "du", volume.name)
    test.check(remote.status != 0 and "SIZE" not in remote.text, "over TCP: " + remote.text)
    user = pool[0].run(["setpriv", "--reuid=1234", "--regid=1234", "--clear-groups",
                        cluster.program("ours", "gluster"), "volume", "du", volume.name], ok=None)
    test.check(user.status != 0 and "Connection failed" in user.text, "as a user: " + user.text)
    volume.stop()
    volume.refuses("du", "is not started")


def bricks_stay_untouched(test, pool):
    volume = usage.Volume(pool, "untouched", "distribute 2")
    populate(volume.dir)
    volume.stop()
    volume.command("start")
    for path, _, mtime_ns, _ in brick_state(volume):    # so that relatime would raise them
        os.utime(path, ns=(0, mtime_ns), follow_symlinks=False)
    before = brick_state(volume)
    test.check(volume.du()["files"] and volume.du("/a/x")["files"], "it has counted")
    test.equal(brick_state(volume) ^ before, set(), "times on the bricks")


def one_owner(test, pool):
    volume = usage.Volume(pool, "owners", "distribute 2")
    for name, uid in ("a/x/own", 5), ("a/own", 5), ("a/other", 6), ("b/other", 6):
        write(f"{volume.dir}/{name}", 8 * KIB)
        os.chown(f"{volume.dir}/{name}", uid, 0)
    os.link(volume.dir + "/a/own", volume.dir + "/a/link")
    report = json.loads(volume.command("du", "list-cnt", "9", "owner", "+5", "--json"))
    test.equal(usage.rows_of(report), {b"/": (16 * KIB, 0, 2), b"/a": (16 * KIB, 0, 2),
                                       b"/a/x": (8 * KIB, 0, 1)}, "only her files")
    volume.refuses("du owner no-such-user", "knows no user")


def story(test):
    pool = cluster.Cluster(test, 3)
    for case in (distributed_with_rebalance, replicated_with_shards_and_trash,
                 dispersed_and_new_brick, little_memory, names_and_paths, bricks_stay_untouched,
                 arbiter_and_new_brick, one_owner):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=300):
                case(test, pool)


harness.main(story, __doc__, selection.add_argument)
