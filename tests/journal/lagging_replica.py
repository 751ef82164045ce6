#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A reader may copy a file from a replica that a recorded change is still to reach. If it never
does, the file is listed again."""
import concurrent.futures
import glob
import os
import pathlib
import struct
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import cluster
import harness

PATIENT = {"cluster.slow-brick-timeout": "0", "network.ping-timeout": "600",
           "performance.write-behind": "off", "cluster.self-heal-daemon": "off"}
DATA_RECORD = struct.pack(">I", 2)


def is_clean(path):
    return ("trusted.afr.dirty" not in os.listxattr(path) or
            not any(os.getxattr(path, "trusted.afr.dirty")))


def check_listed_again(test, pool, name, change, has_arrived):
    lagging, current, _ = pool.create(name, "replica 3", PATIENT).bricks
    root = pool.mount(name).dir
    harness.write_text(root + "/file", "old")
    copy = backup.Backup(current.server, "s", name, root)
    with open(root + "/file", "r+b", buffering=0) as file, \
            concurrent.futures.ThreadPoolExecutor() as threads:
        change(file, b"mid")    # it takes the lock on all bricks
        pool.drop(pool.client, lagging.server)
        pending = threads.submit(change, file, b"new")
        test.await_true(lambda: has_arrived(current.dir + "/file"),
                        "the change reaches the other bricks", 60)
        copy.pre()
        backup.glusterfind(current.server, "post", *copy.words)
        test.require(not has_arrived(lagging.dir + "/file") and not pending.done(), "it lags")
        lagging.kill()
        pool.reconnect()
        pending.result()
    copy.pre()
    test.equal(copy.lines(), [[b"MODIFY", b"file"]], "the list after the blame")


def a_write_that_a_replica_misses_is_listed_again(test, pool):
    check_listed_again(test, pool, "data", lambda file, data: os.pwrite(file.fileno(), data, 0),
                       lambda path: pathlib.Path(path).read_bytes() == b"new")


def an_xattr_that_a_replica_misses_is_listed_again(test, pool):
    check_listed_again(test, pool, "xattr",
                       lambda file, data: os.setxattr(file.fileno(), "user.key", data),
                       lambda path: os.getxattr(path, "user.key") == b"new")


def a_full_list_has_a_name_that_a_replica_still_lacks(test, pool):
    """It starts after the record, so only the listing can show the name."""
    options = {**PATIENT, "cluster.read-subvolume-index": "0"}
    lagging, current, _ = pool.create("name", "replica 3", options).bricks
    root = pool.mount("name").dir
    copy = backup.Backup(current.server, "s", "name", root)
    harness.write_text(root + "/first", "x")
    os.rename(root + "/first", root + "/old")   # it takes the lock on all bricks
    with concurrent.futures.ThreadPoolExecutor() as threads:
        harness.errno_of(os.stat, root + "/new")
        pool.drop(pool.client, lagging.server)
        pending = threads.submit(os.rename, root + "/old", root + "/new")
        test.await_true(lambda: os.path.exists(current.dir + "/new"),
                        "the rename reaches the other bricks", 60)
        copy.pre("--full")
        lagging.kill()
        pool.reconnect()
        pending.result()
    test.equal(copy.lines(), [[b"NEW", b"new"]], "the list")


def an_outage_does_not_record_whole_files(test, pool):
    absent, current, _ = pool.create("outage", "replica 3", PATIENT).bricks
    root = pool.mount("outage").dir
    copy = backup.Backup(current.server, "s", "outage", root)
    harness.write_text(root + "/file", "x" * 8192)
    test.await_true(lambda: is_clean(current.dir + "/file"), "it is clean", 60)
    absent.kill()
    copy.update()   # it also begins a new interval, which the write and its blame share
    with open(root + "/file", "r+b", buffering=0) as file:
        file.write(b"new")
    copy.update()
    journal = b"".join(pathlib.Path(path).read_bytes() for path in
                       sorted(glob.glob(current.dir + "/.glusterfs/mortar/journal.*/0*")))
    last = journal.rpartition(DATA_RECORD + os.getxattr(current.dir + "/file", "trusted.gfid"))[2]
    count, _start, end = struct.unpack_from(">IQQ", last)
    test.check(count == 1 and end <= 4096, f"one short range: {count}, up to {end}")


def main(test):
    pool = cluster.Cluster(test, 3)
    for case in (a_write_that_a_replica_misses_is_listed_again,
                 an_xattr_that_a_replica_misses_is_listed_again,
                 a_full_list_has_a_name_that_a_replica_still_lacks,
                 an_outage_does_not_record_whole_files):
        with test.step(case.__name__.replace("_", " "), limit=200):
            case(test, pool)


if __name__ == "__main__":
    harness.main(main, __doc__)
