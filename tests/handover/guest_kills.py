#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A booted guest with cache=none verifies its disk while its mount is killed again and again.
No other QEMU gets the image meanwhile."""
import os
import random
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import machine
import moving

KILLS, LIMIT_S = 20, 300
# One guest has a disk on each volume, which halves the cost.
VOLUMES = {"whole": {}, "sharded": {"features.shard": "on", "features.shard-block-size": "4MB"}}
# Each round overwrites one of 48 pieces, and verifies it and an older one. Every fifth flushes.
GUEST = """
piece() { dd if=$1 bs=16k skip=$(($2 % 48 * 16)) count=1 iflag=direct | cmp - /tmp/$(($2 % 48)); }
round=0
while ! read -t 0.1 line; do
    printf %16384d $round >/tmp/$((round % 48))
    for disk in /dev/vda /dev/vdb; do
        dd if=/tmp/$((round % 48)) of=$disk bs=16k seek=$((round % 48 * 16)) oflag=direct \\
            $([ $((round % 5)) = 0 ] && echo conv=fsync) || say "no write"
        piece $disk $round && piece $disk $((round / 2)) || say "wrong data"
    done 2>/dev/null
    round=$((round + 1))
    echo "round $round"
done
for at in $(seq 0 $((round < 48 ? round - 1 : 47))); do
    piece /dev/vda $at && piece /dev/vdb $at || say "wrong data at the end"
done 2>/dev/null
say ended
"""


def await_round(test, guest):
    """One that has begun after the call."""
    wanted = f"round {guest.text().count('round ') + 2}"
    test.await_true(lambda: wanted in guest.text(), "the guest goes on", LIMIT_S)


def check_rivals(test, images):
    for image in images:
        said = subprocess.run(["qemu-io", "-f", "qcow2", "-c", "quit", image], check=False,
                              capture_output=True, text=True).stderr
        test.check("Failed to get" in said, f"another QEMU is refused: {said}")


def story(test):
    if not machine.can_run(test):
        return
    harness.disown_orphans()
    pool, mounts, images, drives = cluster.Cluster(test, 1), [], [], []
    for name, options in VOLUMES.items():
        pool.create(name, "replica 3", options)
        images.append(pool.mount(name).dir + "/image")
        test.run(["qemu-img", "create", "-q", "-f", "qcow2", "-o", "cluster_size=256k", images[-1],
                  "1G"])
        mounts.append(moving.Mount(pool, volume=name))
        drives += machine.drive(mounts[-1].dir / "image", "qcow2", "none")
    boots = machine.Root(test, machine.DISKS, [], GUEST).boots()
    with machine.Guest(test, boots + drives, cpus=1) as guest:
        with test.step("the guest starts", limit=2 * LIMIT_S):
            await_round(test, guest)
        for kill in range(KILLS):
            with test.step(f"kill {kill + 1}", limit=2 * LIMIT_S):
                for mount in mounts if kill and kill % 4 == 0 else ():
                    mount.hand_over()   # or this crash might be the fifth in a row
                time.sleep(random.uniform(0, 0.3))
                cluster.kill([pid for mount in mounts for pid in mount.processes()])
                check_rivals(test, images)
                await_round(test, guest)
                check_rivals(test, images)
        guest.type("enough")
        guest.await_end(LIMIT_S)
        test.equal(guest.said(), ["ended"], "what the guest said")
    for mount, image in zip(mounts, images):
        test.equal(mount.log().count("0 of 1 open files fail"), KILLS, "recoveries without loss")
        test.run(["qemu-img", "check", "-q", image])
        mount.umount()


harness.main(story, __doc__)
