#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Quota and the snapshot script on zfs-fuse, an old ZFS that needs no kernel module."""
import glob
import os
import pathlib
import subprocess
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/quota")
import quotas
from quotas import MIB

import clinic
import cluster
import harness
import machine

SCRIPT = TESTS + "/../packaging/snapshot-methods/zfs"
# zfs-fuse releases a dataset only some time after its unmount.
PATIENT_ZFS = """#!/bin/sh
[ "$1" = destroy ] || exec "$0.real" "$@"
until error=$("$0.real" "$@" 2>&1); do
    case $error in *"is busy"*) sleep 0.1 ;; *) echo "$error" >&2; exit 1 ;; esac
done
"""


def start_pool(test, package, top):
    """The package's programs talk only to this daemon, through the test's own /run."""
    home = test.fresh_dir("zfs")
    test.run(["dpkg-deb", "-x", package, home])
    os.rename(home + "/sbin/zfs", home + "/sbin/zfs.real")
    harness.write_text(home + "/sbin/zfs", PATIENT_ZFS)
    os.chmod(home + "/sbin/zfs", 0o755)
    os.environ["PATH"] = f"{home}/sbin:{os.environ['PATH']}"
    for path in "/run/zfs", "/run/lock/zfs":
        os.makedirs(path)
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "private", "/var/lib"])
    test.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=516m", "disk", home + "/disk"])
    test.run(["truncate", "-s", "512M", home + "/disk/image"])
    subprocess.Popen(["zfs-fuse", "--no-daemon", "--no-kstat-mount", "--enable-xattr"],
                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    test.await_true(lambda: test.run(["zpool", "list"], ok=None).status == 0, "zfs-fuse answers")
    test.run(["zpool", "create", "-o", "cachefile=none", "-m", top, "tank", home + "/disk/image"])


def quota_holds(test, site, top):
    """Without shards: on zfs-fuse, an xattr reads as empty while it is being replaced."""
    data = test.random.randbytes(5 * MIB)
    site.create("v", "distribute 1", bricks=[cluster.Brick(site.here, top + "/b")])
    for words in ["enable"], ["limit-usage", "/", "7MB"]:
        site.here.gluster("volume", "quota", "v", *words)
    mount = site.pool.mount("v")
    test.equal([quotas.refuses(pathlib.Path(mount.dir, name).write_bytes, data) for name in "ab"],
               [False, True], "the second file is refused")
    stored = sum(os.path.getsize(f"{top}/b/{name}") for name in "ab")
    test.check(stored <= 8 * MIB, f"{stored} bytes are stored")
    site.see("FILE_SYSTEM_LIMITED", None, text="hole punching")
    site.delete("v", mount)


def no_dataset_in_use_is_destroyed(test, top):
    def zfs(line):
        return test.run(["zfs", *line.split()]).text.split()

    def take(origin, name):
        test.run([SCRIPT, "create", f"{top}/{origin}", "tank/" + name])
        zfs(f"set mountpoint={top}/{name} tank/{name}")

    def refuses(verb, dataset, text):
        result = test.run([SCRIPT, verb, dataset], ok=(1,))
        test.check(text in result.text and "-R" not in result.text, f"{verb}: {result.text}")

    zfs("create -o compression=gzip -o recordsize=16k -o quota=50M tank/brick")
    harness.write_text(top + "/brick/f", "data")
    for origin, name in (("brick", "mortar-a"), ("mortar-a", "mortar-b"), ("mortar-a", "mortar-c"),
                         ("brick", "mortar-d")):
        take(origin, name)
    test.equal(zfs("get -H -o value compression,recordsize,quota tank/mortar-b"),
               ["gzip", "16K", "50M"], "a clone's properties")
    zfs("snapshot tank/mortar-a@own")
    refuses("delete", "tank/mortar-a", "tank/mortar-a@own")
    zfs("destroy tank/mortar-a@own")
    for _ in range(2):
        test.run([SCRIPT, "delete", "tank/mortar-a"])
    refuses("retire", "tank/brick", "is not empty")
    refuses("retire", "tank", "must stay")
    os.unlink(top + "/brick/f")
    test.run([SCRIPT, "retire", "tank/brick"])
    for name in "mortar-d", "mortar-c", "mortar-b":
        test.equal(pathlib.Path(top, name, "f").read_text(), "data", name + " outlives the others")
        zfs("unmount tank/" + name)
        refuses("retire", "tank/" + name, "mount tank/")
        test.run([SCRIPT, "delete", "tank/" + name])
    test.equal(zfs("list -H -t all -o name"), ["tank"], "what is left")


def a_snapshot_shows_its_space(test, top):
    test.run(["zfs", "create", "tank/sized"])
    pathlib.Path(top, "sized", "f").write_bytes(test.random.randbytes(8 * MIB))
    test.run([SCRIPT, "create", top + "/sized", "tank/mortar-s"])

    def mib():
        test.run(["zfs", "set", "test:commit=now", "tank/sized"])
        figures = test.run([SCRIPT, "space", "tank/mortar-s"]).text
        return [int(word) // MIB for word in figures.split()]

    test.equal(mib(), [0, 0, 0], "while the brick has the file")
    os.unlink(top + "/sized/f")
    test.await_true(lambda: mib() == [8, 0, 8], "the snapshot alone has it", pause_s=0.5)


def story(test):
    packages = glob.glob(machine.ARCHIVES + "zfs-fuse_*.deb")
    if not packages:
        test.skip("scripts/install-packages has not fetched zfs-fuse")
        return
    site = clinic.Clinic(test, servers=1)
    top = site.here.dir + "/tank"
    start_pool(test, packages[0], top)
    with test.step("quota holds", limit=300):
        quota_holds(test, site, top)
    with test.step("no dataset in use is destroyed", limit=300):
        no_dataset_in_use_is_destroyed(test, top)
    with test.step("a snapshot shows its space", limit=300):
        a_snapshot_shows_its_space(test, top)


if __name__ == "__main__":
    harness.main(story, __doc__)
