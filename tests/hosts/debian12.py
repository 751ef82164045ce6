#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Debian 12's kernel and systemd in a virtual machine with vm.overcommit_memory=2: automounts, and
disks that are mounted again. The kernel and the programs are those of this host's release."""
import os
import sys

SOURCE = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(1, SOURCE + "/tests/lib")
import cluster
import harness
import machine

LIMIT_S = 900
HOST = harness.ADDRESS
DISKS = {"xfs": "/dev/vda", "ext4": "/dev/vdb", "btrfs": "/dev/vdc"}
MODULES = machine.DISKS + ["fuse", "autofs4", "xfs", "libcrc32c", "crc32c_generic", "btrfs", "xor",
                           "raid6_pq", "zstd_compress"]
SYSTEMD = "/lib/systemd/systemd"
GENERATORS = "/lib/systemd/system-generators"
# The mount helpers must meet these, and not busybox's.
PROGRAMS = ["dash", "mount", "umount", "timeout", "ls", "sync", "systemctl", SYSTEMD,
            GENERATORS + "/systemd-fstab-generator"]
FILES = {
    "/etc/fstab": f"{HOST}:/xfs /auto glusterfs "
                  "_netdev,x-systemd.automount,x-systemd.idle-timeout=3 0 0\n",
    "/etc/systemd/system/default.target": "[Unit]\nWants=shell.service auto.automount\n",
    "/etc/systemd/system/shell.service": "[Unit]\nDefaultDependencies=no\nAfter=auto.automount\n"
                                         "[Service]\nExecStart=/bin/busybox sh /shell\n"
                                         "StandardInput=tty\n",
    "/shell": f'say() {{ echo "guest: $*"; }}\nexport PATH=/bin\n{machine.SHELL}\n',
}
SET_UP = f"""
echo 2 >/proc/sys/vm/overcommit_memory
ip link set lo up; ip address add {HOST}/32 dev lo
mkdir -p /run /var/log/glusterfs /var/lib; ln -s /run /var/run
exec /bin/systemd --show-status=no --log-target=null"""


def make_root(test):
    root = machine.Root(test, MODULES, PROGRAMS, SET_UP)
    for name in "glusterd", "gluster", "glusterfs":
        root.add_program(cluster.program("ours", name))
    for name in "mount.glusterfs", "umount.fuse.glusterfs":
        test.run(["install", f"{SOURCE}/scripts/{name}", root.dir + "/bin"])
    for path, target in (("/bin/glusterfsd", "glusterfs"), ("/bin/sh", "dash"), ("/sbin", "bin"),
                         ("/usr/bin", "/bin"), ("/usr/sbin", "/bin"),
                         (GENERATORS + "/fstab", "/bin/systemd-fstab-generator")):
        os.makedirs(os.path.dirname(root.dir + path), exist_ok=True)
        os.symlink(target, root.dir + path)
    for path, text in FILES.items():
        os.makedirs(os.path.dirname(root.dir + path), exist_ok=True)
        harness.write_text(root.dir + path, text)
    return root


def start_volumes(guest):
    guest.run("glusterd")
    for kind, device in DISKS.items():
        guest.run(f"mkdir -p /disks/{kind} /mnt/{kind} && mount -t {kind} {device} /disks/{kind}")
        guest.run(f"gluster volume create {kind} {HOST}:/disks/{kind}/brick")
        guest.run("gluster volume start " + kind)


def an_automount_mounts_and_expires(test, guest):
    """A hang ends with the unit's timeout of 90 s, and leaves the unit failed."""
    guest.run("mkdir /auto/d && echo data >/auto/d/f")
    guest.until("! grep -q fuse.glusterfs /proc/mounts && ! pidof umount.fuse.glusterfs")
    test.equal(guest.run("cat /disks/xfs/brick/d/f").split(), ["data"], "the file")
    guest.until("! systemctl show -p ActiveState auto.mount | grep -q deactivating")
    test.equal(guest.run("systemctl show -p Result auto.mount | cat").split(),
               ["Result=success"], "the unit after the expiry")


def fsync_fails_only_after_a_new_mount(test, guest):
    fds = dict(zip(DISKS, (5, 6, 7)))
    for kind, fd in fds.items():
        guest.run(f"mount -t glusterfs {HOST}:/{kind} /mnt/{kind}")
        guest.run(f"exec {fd}>/mnt/{kind}/written")
    for what, remounted in ("a kill", {}), ("a new mount", DISKS):
        for fd in fds.values():
            guest.run(f"echo data >&{fd}")
        guest.run("kill -9 $(pidof glusterd); kill -9 $(pidof glusterfsd)")
        guest.until("! pidof glusterd glusterfsd")
        for kind, device in remounted.items():
            guest.until(f"umount /disks/{kind}")
            guest.run(f"mount -t {kind} {device} /disks/{kind}")
        guest.run("glusterd 5>&- 6>&- 7>&-")
        for kind, fd in fds.items():
            guest.until(f"stat -f /mnt/{kind} >/dev/null")
            status, text = guest.attempt(f"dd conv=fsync >&{fd}")
            test.equal((status, "Input/output error" in text), (1, True) if remounted else
                       (0, False), f"fsync on {kind} after {what}")


def story(test):
    if not machine.can_run(test):
        return
    if not os.path.exists(SYSTEMD) or os.path.exists(SYSTEMD + "-executor"):
        test.skip("no systemd of Debian 12")
        return
    with test.step("a machine", 3 * LIMIT_S):
        arguments = make_root(test).boots("cryptomgr.notests") + ["-nic", "none"]
        for kind in DISKS:
            disk = test.fresh_dir(kind) + "/image"
            test.run(["truncate", "-s", "320M", disk])
            test.run(["mkfs." + kind, "-q", disk])
            arguments += machine.drive(disk, "raw", "unsafe")
        with machine.Console(test, arguments, memory="1536M", cpus=1) as guest:
            start_volumes(guest)
            for case in an_automount_mounts_and_expires, fsync_fails_only_after_a_new_mount:
                with test.step(case.__name__.replace("_", " "), LIMIT_S):
                    case(test, guest)


if __name__ == "__main__":
    harness.main(story, __doc__)
