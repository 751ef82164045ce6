#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots of bricks on thin LVM, in a virtual machine. GlusterFS's state files are written as
docs/spec/disk.md 7.5 describes them."""
import re
import uuid

import guest
import harness
import selection

GLUSTERD = "glusterd -p /run/glusterd.pid"
SET_UP = f"""vgcreate vg /dev/vda1
    lvcreate --type thin-pool --zero n -L 1500M -n pool vg
    {GLUSTERD}"""
WORK = "/var/lib/glusterd"


def volume_on(server, name, mkfs):
    server.run_all(f"""lvcreate -V 320M -n {name} --thinpool vg/pool
        {mkfs} -q /dev/vg/{name}
        mount --mkdir -o noatime,discard /dev/vg/{name} /{name}""")
    server.volume(name, f"s1:/{name}/b")


def check_brick(test, server, name, text):
    server.prints(f"cat /mnt/{name}/f", text, "the file in " + name)
    options = server.mount_field(name, "OPTIONS")
    test.check({"noatime", "discard"} <= set(options.split(",")) and "nobarrier" not in options,
               "its options: " + options)


def snapshots_are_cloned_and_restored(test, server):
    volume_on(server, "v", "mkfs.ext4")
    server.run("mount -o remount,nobarrier /v")
    for name in "one", "two":
        server.run(f"echo {name} >/mnt/v/f && gluster snapshot create {name} v no-timestamp")
    server.run("gluster snapshot activate two && gluster snapshot clone trial two")
    test.check(re.search(r"Volume Group\s*:\s*vg", server.run("gluster snapshot status two")),
               "the status names the group")
    server.run("gluster snapshot delete two")
    server.restore("one", "v")
    server.run("umount /v && lvremove -f vg/v")
    server.cut_power()
    server.run(GLUSTERD)
    for name, text in ("v", "one"), ("trial", "two"):
        server.start(name)
        check_brick(test, server, name, text)
        server.stop(name)
    server.prints("lvs --noheadings -S pool_lv=pool | wc -l", "2", "thin volumes")


def write_glusterfs_snapshot(server, volume):
    identity = uuid.uuid4()
    folder, device = f"{WORK}/snaps/monday/{identity.hex}", f"/dev/vg/{identity.hex}_0"
    path = f"/run/gluster/snaps/{identity.hex}/brick1/b"
    name = "s1:" + path.replace("/", "-")
    server.run_all(f"""lvcreate -s -kn -n {identity.hex}_0 vg/{volume}
        mount --mkdir -o nouuid {device} /point
        setfattr -n trusted.glusterfs.volume-id -v 0x{identity.hex} /point/b && umount /point
        mkdir -p {WORK}/snaps/monday && cp -r {WORK}/vols/{volume} {folder}
        mv {folder}/bricks/* {folder}/bricks/{name} && touch {folder}/../info""")
    files = {
        "../info": {"snap-id": uuid.uuid4(), "status": 2, "snap-restored": 0, "desc": "before",
                    "time-stamp": 1700000000},
        "bricks/" + name: {"path": path, "real_path": path, "mount_dir": "/b",
                           "device_path": device},
        "info": {"volume-id": identity, "parent_volname": volume, "status": 2, "brick-0": name}}
    for file, lines in files.items():
        for key, value in lines.items():
            server.run(f"f={folder}/{file}; sed -i /^{key}=/d $f && echo {key}={value} >>$f")


def restart_glusterd(server):
    server.run("pid=$(cat /run/glusterd.pid) && kill $pid")
    server.until("! grep -q 'State:.[RSD]' /proc/$pid/status")
    server.run(GLUSTERD)


def a_snapshot_of_glusterfs_is_taken_over(test, server):
    volume_on(server, "old", "mkfs.xfs -m reflink=0")
    server.run("echo monday >/mnt/old/f")
    write_glusterfs_snapshot(server, "old")
    restart_glusterd(server)
    server.until("gluster snapshot list | grep -x monday")
    server.run("echo tuesday >/mnt/old/f && gluster snapshot activate monday")
    server.mount("/snaps/monday/old", "/mnt/monday")
    server.prints("cat /mnt/monday/f && umount /mnt/monday", "monday", "the snapshot's file")
    server.restore("monday", "old")
    check_brick(test, server, "old", "monday")
    restart_glusterd(server)
    test.equal(server.json("snapshot list")["snapshots"], [], "it is not taken over again")
    server.run("gluster snapshot create again old no-timestamp")
    server.restore("again", "old")
    check_brick(test, server, "old", "monday")


CASES = (snapshots_are_cloned_and_restored, a_snapshot_of_glusterfs_is_taken_over)

if __name__ == "__main__":
    harness.main(lambda test: guest.run_cases(test, SET_UP, CASES), __doc__, selection.add_argument)
