#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What self-heal discards can be listed, restored and purged, within bounds of time and space."""
import errno
import os
import shutil
import stat
import sys
from xml.etree import ElementTree

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
import cluster
import harness
import healing
import power
from healing import MIB, read, write

SCHEMA = os.path.join(HERE, "..", "..", "docs", "gluster.rng")
STORE = "/.glusterfs/mortar/quarantine"
ODD_NAME, ODD_SHOWN = b"odd \xff\n\\ \xc3\xbc", "odd \\xff\\x0a\\x5c ü"


def xml(volume, *words):
    result = volume.pool[0].try_gluster("volume", "heal", volume.name, "quarantine", *words,
                                        "--xml")
    volume.test.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"], input=result.output)
    return ElementTree.fromstring(result.output)


def entries(volume, *which):
    """By path."""
    return {entry.findtext("path"): {field.tag: field.text for field in entry}
            for entry in xml(volume, "list", *which).iter("entry")}


def remove_behind_its_back(volume, *names, stale=1):
    """The stale brick misses the removal, so heal repeats it there."""
    volume.await_healed()
    with volume.outage(stale):
        for name in names:
            path = os.path.join(volume.dir, os.fsdecode(name))
            (shutil.rmtree if stat.S_ISDIR(os.lstat(path).st_mode) else os.unlink)(path)
    volume.await_healed()


def removed_files_are_listed(test, volume):
    os.makedirs(volume.dir + "/tree/deep")
    for name in ("file", "tree/a", "tree/deep/b", "tree/" + os.fsdecode(ODD_NAME), "moved", "own"):
        write(f"{volume.dir}/{name}", os.fsencode(name))
    write(volume.dir + "/file", b"end", 64 * MIB)
    os.chown(volume.dir + "/file", 12, 34)
    os.chmod(volume.dir + "/file", 0o4640)
    os.setxattr(volume.dir + "/file", "user.color", b"red")
    os.utime(volume.dir + "/file", (1000, 2000))
    os.symlink("file", volume.dir + "/link")
    os.unlink(volume.dir + "/own")
    with volume.outage(1):
        os.rename(volume.dir + "/moved", volume.dir + "/renamed")
    remove_behind_its_back(volume, "file", "link", "tree")
    test.equal(sorted(entries(volume)),
               ["/file", "/link", "/tree/a", "/tree/deep/b", "/tree/" + ODD_SHOWN],
               "what heal removed, and nothing that was renamed or that a client removed")
    test.equal(sorted(entries(volume, "/tree/deep/")), ["/tree/deep/b"], "a directory selects")
    test.equal(entries(volume, "/tre"), {}, "a part of a name does not")
    test.check("removed" in volume.command("heal", "quarantine", "list").split("/file")[0],
               "the text has the reason")
    volume.check_healed()
    test.equal(os.listxattr(volume.dir + "/renamed"), [], "clients see no note on a parked file")


def entries_outlive_the_brick_process(test, volume):
    before = entries(volume)
    with volume.outage(1):
        volume.refuses("heal quarantine list", "not connected")
    test.equal(entries(volume), before, "the list after a restart")


def files_are_restored_with_their_attributes(test, volume):
    volume.command("heal", "quarantine", "restore", entries(volume)["/file"]["id"])
    volume.command("heal", "quarantine", "restore", "/link")
    status = os.stat(volume.dir + "/link")
    test.equal((status.st_uid, status.st_gid, status.st_mode & 0o7777, status.st_mtime,
                status.st_nlink), (12, 34, 0o4640, 2000, 1), "owner, mode, time and links")
    test.check(read(volume.dir + "/file") == b"file".ljust(64 * MIB, b"\0") + b"end", "contents")
    test.check(status.st_blocks * 512 < MIB, "the hole stays one")
    test.equal(os.getxattr(volume.dir + "/file", "user.color"), b"red", "the xattr")
    results = [entry.findtext("result") for entry in xml(volume, "restore", "/tree").iter("entry")]
    test.equal(results, ["restored"] * 3, "a tree")
    test.equal(read(os.fsencode(volume.dir) + b"/tree/" + ODD_NAME), b"tree/" + ODD_NAME, "a name")
    volume.command("heal", "quarantine", "restore", "/tree/deep", "/other/place")
    test.equal(read(volume.dir + "/other/place/b"), b"tree/deep/b", "a tree in another place")
    test.equal(sorted(os.listdir(volume.dir)), ["file", "link", "other", "renamed", "tree"],
               "no temporary file is left")
    volume.check_healed()


def restoring_overwrites_nothing(test, volume):
    write(volume.dir + "/tree/a", b"newer")
    os.symlink("other", volume.dir + "/elsewhere")
    os.symlink("nowhere", volume.dir + "/dangling")
    before = healing.snapshot(volume.bricks[0])
    volume.refuses("heal quarantine restore /tree/a", "File exists")
    volume.refuses("heal quarantine restore /tree/a /dangling", "File exists")
    volume.refuses("heal quarantine restore /tree/a /", "File exists")
    volume.refuses("heal quarantine restore /tree/a /elsewhere/a", "Not a directory")
    volume.refuses("heal quarantine restore /tree/a /other/../a", "must be a path")
    volume.refuses("heal quarantine restore /nothing", "No running brick has /nothing")
    volume.refuses("heal quarantine purge tree", "Give an id")
    test.equal(healing.snapshot(volume.bricks[0]) ^ before, set(), "the volume is unchanged")


def purging_deletes_what_is_named(test, volume):
    volume.command("heal", "quarantine", "purge", entries(volume)["/file"]["id"])
    xml(volume, "purge", "/tree")
    test.equal(sorted(entries(volume)), ["/link"], "what is left")
    volume.command("heal", "quarantine", "purge", "/")
    test.equal(os.listdir(volume.bricks[1].dir + STORE), [], "the directory on the brick")


def a_file_that_is_open_on_the_brick_is_copied(test, volume):
    write(volume.dir + "/open", b"still in use")
    volume.await_healed()
    volume.command("heal", "disable")
    with open(volume.dir + "/open", "rb", buffering=0) as file:
        with volume.outage(1):
            os.unlink(file.name)
        volume.command("heal", "enable")
        volume.await_true(lambda: "/open" in entries(volume), "it is kept")
        test.equal((file.read(), os.fstat(file.fileno()).st_nlink), (b"still in use", 0), "reader")
    name, = os.listdir(volume.bricks[1].dir + STORE)
    test.equal(read(f"{volume.bricks[1].dir}{STORE}/{name}"), b"still in use", "the entry")
    volume.command("heal", "quarantine", "purge", "/")


def the_option_turns_it_off(test, volume):
    volume.command("set", "storage.quarantine", "off")
    remove_behind_its_back(volume, "tree")
    test.equal(entries(volume), {}, "nothing is kept")
    volume.command("reset", "storage.quarantine")


def the_oldest_entries_make_way(test, volume):
    volume.command("set", "storage.quarantine-size", "5MB")
    for name, mib in (("first", 2), ("second", 2), ("third", 2), ("too-large", 6)):
        write(f"{volume.dir}/{name}", b"x" * mib * MIB)
    for names in (["first"], ["second", "third", "too-large"]):
        remove_behind_its_back(volume, *names)
    test.equal(sorted(entries(volume)), ["/second", "/third"], "what fits")
    volume.command("set", "storage.quarantine-time", "1")
    volume.await_true(lambda: not entries(volume), "old entries expire")
    volume.command("reset", "storage.quarantine-time")
    volume.command("set", "storage.quarantine-size", "50%")


def a_full_disk_takes_the_space_back(test, volume):
    def write_ballast(path, size):
        with open(path, "wb") as file:
            file.writelines(b"y" * MIB for _ in range(size // MIB))
            os.fsync(file.fileno())

    def allocate_ballast(path, size):
        with open(path, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, size)

    def free_bytes():
        return shutil.disk_usage(volume.bricks[1].dir).free

    filler = os.path.dirname(volume.bricks[1].dir) + "/filler"
    for fill in (write_ballast, allocate_ballast):
        write(volume.dir + "/large", b"x" * 30 * MIB)
        remove_behind_its_back(volume, "large")
        allocate_ballast(filler, free_bytes() - 25 * MIB)
        test.equal(sorted(entries(volume)), ["/large"], "it is kept while there is space")
        fill(volume.dir + "/ballast", 35 * MIB)
        test.equal(entries(volume), {}, f"{fill.__name__} displaces it")
        volume.check_healed()
        os.unlink(volume.dir + "/ballast")
        os.unlink(filler)
        volume.await_true(lambda: free_bytes() > 100 * MIB, "the space is free again")


def glusterfs_heals_into_the_quarantine(test, volume):
    os.makedirs(volume.dir + "/foreign/deep")
    for name in ("single", "foreign/a", "foreign/deep/b"):
        write(f"{volume.dir}/{name}", name.encode())
    volume.await_healed()
    volume.command("heal", "disable")
    with volume.outage(1):
        os.unlink(volume.dir + "/single")
        shutil.rmtree(volume.dir + "/foreign")
    server, daemon = volume.pool[0], harness.Daemon(test, "shd", "genuine", "glusterfs", None)
    node = server.gluster("system::", "uuid", "get").split()[-1]
    daemon.program, *argv = *server.prefix, daemon.program
    daemon.spawn([*argv, "-N", "-f", f"{server.work}/vols/v/v-shd.vol", "-l", daemon.log,
                  f"--xlator-option=*replicate*.node-uuid={node}", "--client-pid=-6",
                  "--xlator-option=*replicate*.self-heal-daemon=on", "--process-name=glustershd",
                  "--xlator-option=*replicate*.heal-timeout=5"])
    volume.await_healed()
    # GlusterFS moves a directory aside, and removes it only after the heal.
    volume.await_true(lambda: len(entries(volume)) >= 3, "it has removed all files")
    daemon.kill9()
    test.equal(sorted(entries(volume)), ["/foreign/a", "/foreign/deep/b", "/single"], "the list")
    volume.command("heal", "enable")


def glusterfs_accepts_the_brick(test, volume):
    volume.stop()
    brick = test.brick("genuine", dir=volume.bricks[1].dir)
    mount = test.mount("genuine", brick)
    test.equal(read(mount.dir + "/renamed"), b"moved", "a file through GlusterFS")
    test.equal(harness.errno_of(os.stat, mount.dir + "/single"), errno.ENOENT, "a removed one")
    mount.umount()
    brick.stop()


def the_loser_of_a_split_brain_is_kept(test, pool):
    volume = healing.Replicas(pool, "split", "replica 2")
    write(volume.dir + "/file", b"original")
    volume.await_healed()
    volume.command("heal", "disable")
    for side, data in enumerate((b"the bigger one", b"the loser")):
        with volume.outage(1 - side):
            for name in ("file", "twins"):
                write(f"{volume.dir}/{name}", data)
    volume.await_daemon()
    for name in ("/file", "/twins"):
        volume.command("heal", "split-brain", "bigger-file", name)
    volume.command("heal", "enable")
    volume.check_healed()
    test.equal({path: entry["reason"] for path, entry in entries(volume).items()},
               {"/file": "split-brain", "/twins": "removed"}, "the list")
    volume.command("heal", "quarantine", "restore", "/", "/losers")
    for name in ("file", "twins"):
        test.equal((read(f"{volume.dir}/{name}"), read(f"{volume.dir}/losers/{name}")),
                   (b"the bigger one", b"the loser"), f"both versions of {name}")
    volume.stop()


def a_block_is_not_passed_off_as_a_sharded_file(test, pool):
    volume = healing.Replicas(pool, "sharded", "replica 3",
                              {"features.shard": "on", "features.shard-block-size": "4MB"})
    write(volume.dir + "/small", b"whole")
    write(volume.dir + "/large", b"z" * 5 * MIB)
    remove_behind_its_back(volume, "small", "large")
    volume.refuses("heal quarantine restore /", "one block of a sharded file")
    test.equal(os.listdir(volume.dir), ["small"], "only the whole file is restored")
    volume.command("heal", "quarantine", "restore", entries(volume)["/large"]["id"], "/block")
    test.check(read(volume.dir + "/block") == b"z" * 4 * MIB, "the block under a name of its own")
    volume.stop()


def main(test):
    pool = cluster.Cluster(test, 1)
    bricks = pool.new_bricks(3)
    bricks[1] = power.Disk(pool[0], 320).brick("small")
    volume = healing.Replicas(pool, "v", "replica 3", bricks=bricks)
    for scenario in (removed_files_are_listed, entries_outlive_the_brick_process,
                     files_are_restored_with_their_attributes, restoring_overwrites_nothing,
                     purging_deletes_what_is_named, a_file_that_is_open_on_the_brick_is_copied,
                     the_option_turns_it_off, the_oldest_entries_make_way,
                     a_full_disk_takes_the_space_back, glusterfs_heals_into_the_quarantine,
                     glusterfs_accepts_the_brick):
        with test.step(scenario.__name__, limit=300):
            scenario(test, volume)
    for scenario in (the_loser_of_a_split_brain_is_kept,
                     a_block_is_not_passed_off_as_a_sharded_file):
        with test.step(scenario.__name__, limit=300):
            scenario(test, pool)


if __name__ == "__main__":
    harness.main(main, __doc__)
