#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On the machine's kernel, sync and syncfs wait for a mount, and its files survive a power cut."""
import os
import sys

sys.path.insert(1, os.path.dirname(os.path.abspath(__file__)))
import guest
import harness
import selection

SET_UP = """mkfs.ext4 -q /dev/vda1; mkdir -p /disk
mount -t ext4 -o noinit_itable,commit=600 /dev/vda1 /disk
glusterd"""


def the_flusher_causes_no_flush(test, server):
    """It rings a bell after 30 to 35 s. A mount in a pid namespace cannot see who rings."""
    flushes = "cut -c2- /sys/block/vda/stat | tr -s ' ' '\\n' | grep . | sed -n 16p"
    server.volume("w", "s1:/disk/other")
    server.run("mkdir /mnt/inner; unshare -pf glusterfs -N -s s1 --volfile-id=w /mnt/inner & :")
    server.until("mountpoint -q /mnt/inner")
    server.run("sleep 5; touch /mnt/w/a /mnt/inner/b; sync")
    before = server.run(flushes)
    server.run("for i in $(seq 9); do echo >>/mnt/w/a; echo >>/mnt/inner/b; sleep 5; done")
    test.equal(server.run(flushes), before, "the disk's flushes")
    server.run("sync -f /mnt/inner")
    test.check(server.run(flushes) != before, "a sync does flush")


def both_calls_wait(test, server):
    server.volume("v", "s1:/disk/brick")
    server.holds("grep 'syncfs waits for' /var/log/glusterfs/mnt-v.log", "the mount's own test")
    server.run("brick=$(pgrep -x glusterfsd)")
    for name, command in ("host", "sync"), ("mount", "sync -f /dev/fd/5"):
        server.run(f"exec 5</mnt/v/.meta; seq 1000 >/mnt/v/{name}")
        server.run(f"kill -STOP $brick; {{ {command} & }}")
        server.holds("sleep 3; kill -0 $!", command + " waits for the brick")
        server.run("kill -CONT $brick; wait $!")
    server.run("seq 1000 >/mnt/v/last; sync -f /mnt/v")
    server.cut_power()
    server.run("mkdir -p /disk; mount -t ext4 /dev/vda1 /disk")
    server.prints("cat /disk/brick/{host,mount,last} | wc -l", "3000", "the files")


if __name__ == "__main__":
    harness.main(lambda test: guest.run_cases(test, SET_UP, [the_flusher_causes_no_flush,
                                                             both_calls_wait]),
                 __doc__, selection.add_argument)
