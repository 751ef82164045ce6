#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Server and mounts in a virtual machine with Debian's kernel (Linux 6.1 on Debian 12).

That kernel has no FUSE passthrough, and the machine lacks the modules inet_diag and tcp_diag."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import machine

LIMIT_S = 900
MODULES = machine.DISKS + ["fuse", "xfs", "libcrc32c", "crc32c_generic"]
SET_UP = f"""
ip link set lo up; ip address add {harness.ADDRESS}/32 dev lo
mkdir -p /disk /a /b /run /var/log/glusterfs /var/lib; ln -s /run /var/run
mount -t xfs /dev/vda /disk
glusterd
gluster volume create v {harness.ADDRESS}:/disk/b force
gluster volume set v server.event-threads 1
gluster volume start v
for m in /a /b; do glusterfs -s {harness.ADDRESS} --volfile-id=v $m; done
dd if=/dev/urandom of=/tmp/data bs=64k count=16
"""
CASES = {
    "buffered": "cp /tmp/data /a/f; cmp /tmp/data /b/f",
    "direct": "dd if=/tmp/data of=/a/d bs=64k oflag=direct; dd if=/b/d bs=64k iflag=direct "
              "| cmp - /tmp/data",
    "mapped-direct": "xfs_io -d -c 'mmap -rw 0 4k' -c 'mwrite -S 65 0 4' -c 'msync -s 0 4k' /a/d; "
                     "test $(head -c 4 /b/d) = AAAA",
    "appends": ": >/a/log; for m in a b; do for i in $(seq 50); do echo record >>/$m/log; done & "
               "done; wait; test $(grep -cx record /a/log) = 100",
    "growing": "for m in a b; do for way in write append truncate; do "
               "growing-mapping $way /a/g /$m/g 40; rm /a/g; done; done",
    "unlinked": "cp /a/f /a/u; exec 3</a/u; rm /a/u; cmp /proc/self/fd/3 /tmp/data",
    # Only the writer has its file open: Linux makes a close wait for a write that is under way.
    "frozen": "rm -f /tmp/go; mkfifo /tmp/go; (echo one; read word </tmp/go; echo two) >/a/w & "
              "exec 4>/tmp/go; fsfreeze --freeze /disk; echo go >&4; sleep 1; "
              "cmp /tmp/data /b/f; cmp /tmp/data /a/f; fsfreeze --unfreeze /disk; wait; "
              "grep two /b/w",
}


def story(test):
    if not machine.can_run(test):
        return
    script, expected = SET_UP, []
    for leases in "on", "off":
        script += f"gluster volume set v performance.direct-lease {leases}\n"
        for name, commands in CASES.items():
            script += f"(set -e; {commands}); say {name} leases={leases} $?\n"
            expected.append(f"{name} leases={leases} 0")
    with test.step("a guest", limit=2 * LIMIT_S):
        root = machine.Root(test, MODULES, ["xfs_io"], script)
        for name in "glusterd", "gluster", "glusterfs":
            root.add_program(cluster.program("ours", name))
        root.add_program(test.tool("growing-mapping"))
        os.symlink("glusterfs", root.dir + "/bin/glusterfsd")
        disk = test.fresh_dir("disk") + "/image"
        test.run(["mkfs.xfs", "-q", "-d", f"file,name={disk},size=320m"])
        with machine.Guest(test, root.boots() + machine.drive(disk, "raw", "unsafe")
                           + ["-nic", "none"], memory="768M") as guest:
            guest.await_end(LIMIT_S)
            test.check(guest.said() == expected, "every case passes\n" + guest.text()[-4000:])


harness.main(story, __doc__)
