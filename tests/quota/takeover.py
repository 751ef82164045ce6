#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's limits are imported, its clients are refused at them, and it can take over again."""
import os

import quotas
from quotas import KIB, MIB, refuses, write

import cluster
import harness


def switch(volume, kind):
    """GlusterFS is killed, as by a crash. Going back needs a stopped volume."""
    volume.mount.umount()
    if kind == "genuine":
        volume.gluster("stop")
    volume.pool[0].kill()
    volume.pool[0].start(kind)
    if kind == "genuine":
        volume.gluster("start")
    harness.comes_true(lambda: volume.gluster("status", "--xml").count("<status>1<") >= 2)
    volume.mount = volume.pool.mount(volume.name, kind=kind)
    volume.root = volume.mount.dir


def main(test):
    pool = cluster.Cluster(test, 1, kind="genuine")
    volume = quotas.Volume(pool, "v", "distribute 2")
    with test.step("GlusterFS sets limits", limit=180):
        write(volume.limited("/bytes") + "/file", MIB)
        volume.quota("limit-usage", "/bytes", "2MB", "60%")
        volume.limited("/objects", objects=3)
        os.rmdir(volume.limited("/removed", "1GB"))
        lines = [["list", "/bytes"], ["list", "/bytes", "--xml"], ["list-objects", "/objects"],
                 ["list-objects", "/objects", "--xml"]]
        harness.comes_true(lambda: "1.0MB   1.0MB" in volume.quota(*lines[0]))
        before = [volume.quota(*line) for line in lines]
    with test.step("Mortar imports them", limit=180):
        switch(volume, "ours")
        test.await_true(lambda: '"imported": true' in pool[0].try_gluster("health", "--json").text,
                        "by itself")
        test.equal([volume.quota(*line) for line in lines], before, "the same text and XML")
        test.check(refuses(write, volume.root + "/bytes/more", 2 * MIB), "the limit holds")
        os.unlink(volume.root + "/bytes/more")
    with test.step("a client of GlusterFS is refused", limit=180):
        theirs = pool.mount("v", kind="genuine")
        volume.limited("/theirs", "1MB")
        test.check(refuses(write, theirs.dir + "/theirs/file", KIB), "under a limit")
        write(theirs.dir + "/elsewhere", MIB)
        volume.check_usage("/theirs")
        theirs.umount()
    with test.step("GlusterFS takes over again", limit=180):
        conf = pool[0].work + "/vols/v/quota.conf"
        test.await_true(lambda: os.path.getsize(conf) == 37 + 3 * 17, "quota.conf")
        switch(volume, "genuine")
        test.run(["find", pool.mount("v", kind="genuine", args=["--use-readdirp=no"]).dir, "-ls"])
        harness.comes_true(lambda: pool[0].try_gluster("volume", "quota", "v", *lines[0]).text ==
                           before[0])
        test.equal(volume.quota(*lines[0]), before[0], "it rebuilds its sums")
        test.check("1.0MB" in volume.quota("list", "/theirs"), "and has Mortar's limit")
    with test.step("Mortar does not trust the counters of its clean stop", limit=180):
        write(volume.root + "/bytes/later", 100 * KIB)
        switch(volume, "ours")
        test.await_true(lambda: '"imported": true' in pool[0].try_gluster("health", "--json").text,
                        "the limits are there")
        volume.check_usage("/bytes")


if __name__ == "__main__":
    harness.main(main, __doc__)
