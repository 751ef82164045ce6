#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""After `rm -r`, a restore equals the original: on a healthy volume, with a brick down, and after
a rebalance."""
import concurrent.futures
import os

import bins
import cluster
import harness
import healing
import selection
import trees

LAYOUTS = {
    "replica": ("replica 3", {}),
    "distributed": ("2 x replica 3", {}),
    "dispersed": ("disperse 6 redundancy 2", {}),
    "virt": ("replica 3 arbiter 1", {"group": "virt", "features.shard-block-size": "4MB"}),
}


def check_layout(test, volume, volume_type):
    def check_restore(what):
        test.equal(os.listdir(volume.dir), [], "the tree is gone")
        volume.command("trash", "restore", "/tree")
        test.equal(trees.differences(volume.snapshot(), original), [], what)
        test.equal(volume.paths(), [], "the trash is empty")

    trees.fill_named(volume.dir, "tree", test.random, test.number(30, 600), with_acls=True)
    volume.shell(f"""cd tree; mkdir -p empty {'d' * 255}/deep; : >nothing; echo x >{'f' * 255}
        echo y >one; ln one d*d/deep; ln -s one soft; mkfifo pipe; chown 7:8 empty
        setfattr -n user.mtime -v 1 empty; setfacl -d -m u:9:rx .; touch -d 2001-02-03 d*d .""")
    healing.write(volume.dir + "/tree/image", b"")
    healing.write(volume.dir + "/tree/image", b"in the third block", 9 << 20)
    original = volume.snapshot()
    volume.shell("rm -r tree")
    check_restore("on a healthy volume")

    if volume.name == "replica":
        volume.shell("rm -r tree")
        with concurrent.futures.ThreadPoolExecutor() as threads:
            keeper = volume.pool[0].pids("trash/replica")
            threads.submit(volume.pool[0].try_gluster, "volume", "trash", "replica", "restore")
            test.await_true(lambda: os.path.exists(volume.bricks[0].dir + "/tree"), "it begins")
            cluster.kill(keeper)
        volume.command("start", "force")
        if volume.paths():
            volume.command("trash", "restore")
        test.equal(trees.differences(volume.snapshot(), original), [], "after an interruption")

    with volume.outage(1):
        volume.shell("rm -r tree")
        check_restore("with a brick down")
        volume.shell("rm -r tree")
    test.await_true(lambda: volume.command("heal", "info").count("entries: 0\n") ==
                    len(volume.bricks), "the heal ends", pause_s=1)

    count = cluster.layout(volume_type.split(" x ")[-1])[1]
    volume.command("add-brick", *(one.name for one in volume.pool.new_bricks(count)), "force")
    volume.await_rebalance()
    check_restore("after a heal and a rebalance")
    volume.stop()


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for name, (volume_type, options) in LAYOUTS.items():
        if test.args.only.takes(name):
            with test.step(name, limit=900):
                check_layout(test, bins.Volume(pool, name, volume_type, options), volume_type)


harness.main(story, __doc__, selection.add_argument)
