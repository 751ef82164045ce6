#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On Debian 12's kernel, which has no passthrough, the mount process uses the leased descriptor."""
import os

from support import harness
import machine
import volfiles

PORT = 24010
SCRIPT = """
ip link set lo up
mount -t ext4 /dev/vda /mnt && mkdir /mnt/brick /tmp/volume
glusterfsd -f /server.vol -l /tmp/brick.log -p /tmp/brick.pid
glusterfs -f /client.vol -l /tmp/mount.log --direct-io-mode=enable /tmp/volume
exec 3>/tmp/volume/f
for word in 1 2 3 4 5 6 7 8; do echo -n $word >&3; done
kill -STOP $(cat /tmp/brick.pid)
echo -n " without the brick" >&3
say "$(cat /mnt/brick/f)"
kill -CONT $(cat /tmp/brick.pid)
exec 3>&-
say "$(cat /tmp/volume/f)"
say "$(grep -ci passthrough /tmp/mount.log) complaints"
"""


def story(test):
    if not machine.can_run(test):
        return
    programs = [harness.program_path("ours", name) for name in ("glusterfs", "glusterfsd")]
    root = machine.Root(test, [*machine.DISKS, "fuse"], programs, SCRIPT)
    harness.write_text(root.dir + "/server.vol", volfiles.s4_server("/mnt/brick", PORT))
    harness.write_text(root.dir + "/client.vol", volfiles.s4_client("127.0.0.1", PORT))
    disk = os.path.join(test.scratch, "disk")
    test.run(["mkfs.ext4", "-q", disk, "64M"])
    with machine.Guest(test, root.boots() + machine.drive(disk, "raw", "unsafe")) as guest:
        guest.await_end(300)
        test.equal(guest.said(), ["12345678 without the brick"] * 2 + ["0 complaints"],
                   "the guest's report")


harness.main(story, __doc__)
