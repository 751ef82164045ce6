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
MORTAR_SAME_HOST=on glusterd"""
MAPPER = ("import mmap, os, sys, time; m = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0); "
          "m[:] = b'm' * len(m); os.mkdir(sys.argv[2]); time.sleep(9999)")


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


def open_files_and_mappings_survive(test, server):
    """Each mount has a disk of its own, so that one sync cannot stand in for the other."""
    disks = {"remote": "vdb1", "local": "vdc1"}
    for name, disk in disks.items():
        server.run(f"mkfs.ext4 -q /dev/{disk}; mkdir /{disk}; "
                   f"mount -t ext4 -o noinit_itable,commit=600 /dev/{disk} /{disk}")
        server.run(f"gluster volume create {name} s1:/{disk}/brick && gluster volume start {name}")
        server.run(f"mkdir -p /mnt/{name} && MORTAR_SAME_HOST={'on' if name == 'local' else 'off'} "
                   f"glusterfs -s s1 --volfile-id={name} /mnt/{name}")
    server.run("mkdir /container; exec 6>/mnt/remote/open 7>/mnt/local/open")
    for fd, name in enumerate(disks, 6):
        server.run(f"head -c 9000 /dev/zero >/mnt/{name}/mapped; sync -f /mnt/{name}")
        server.run(f"python3 -Sc \"{MAPPER}\" /mnt/{name}/mapped /tmp/{name} & :")
        server.until(f"test -d /tmp/{name}")
        server.run(f"seq 1000 >/mnt/{name}/closed; echo held >&{fd}")
        server.run(f"unshare -Urmpf sh -ec 'mount --bind /mnt/{name} /container; "
                   "seq 1000 >/container/contained; sync -f /container'")
    if test.args.debian != "12":
        server.run("pkill -USR1 -of 'volfile-id=local /mnt'")
        server.until("grep -qs bytes_written /run/gluster/*.dump.*")
        server.holds("grep bytes_written=0 /run/gluster/*.dump.*", "all went by passthrough")
    server.cut_power()
    for disk in disks.values():
        server.run(f"mkdir /{disk}; mount -t ext4 /dev/{disk} /{disk}; cd /{disk}/brick")
        server.prints("cat closed contained | wc -l; cat open; tr -cd m <mapped | wc -c",
                      "2000 held 9000", "the files on " + disk)


def add_arguments(parser):
    selection.add_argument(parser)
    parser.add_argument("--debian", choices=guest.KERNELS, default="12", help="whose kernel")


if __name__ == "__main__":
    harness.main(lambda test: guest.run_cases(
        test, SET_UP, [the_flusher_causes_no_flush, both_calls_wait,
                       open_files_and_mappings_survive], kernel=guest.KERNELS[test.args.debian]),
                 __doc__, add_arguments)
