#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A server in a virtual machine with OpenZFS and LVM. As a program, it gives a shell there.

The machine has no network card, and three empty partitions, /dev/vda1 to /dev/vdc1. It sees this
host's /usr read-only. scripts/build-storage-guest prepares its kernel and tools."""
import glob
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile

SOURCE = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(1, SOURCE + "/tests/lib")
import cluster
import harness
import machine

CACHE = "/var/cache/mortar/storage-guest"
KERNELS = {"12": CACHE, "13": CACHE + "/trixie"}     # of Debian; the second has no ZFS
METHODS = "/mortar/libexec/glusterd-snapshot-methods"
MEMORY = "1536M"
DISK_BYTES = 2 << 30
LIMIT_S = 900
INIT = f"""#!/busybox sh
/busybox mkdir -p /proc /sys /dev /usr /tools /mortar /tmp /run/lock /run/lvm /run/gluster /etc/lvm
/busybox mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in /modules/*; do insmod $module; done
for tag in usr tools mortar; do
    mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 $tag /$tag
done
mkdir -p /etc/alternatives /var/lib/glusterd /var/log/glusterfs /dev/shm; chmod 1777 /tmp
mkdir /lib; ln -s /usr/lib/x86_64-linux-gnu /tools/lib/*/*.so.* /tools/usr/lib/*/*.so.* /lib
ln -s usr/bin usr/lib64 tools/sbin /; ln -s /run /var; ln -s /proc/self/fd /dev
ln -s /busybox /etc/alternatives/awk
mount -t ext4 -o noinit_itable /dev/vdd /var/lib/glusterd
hostname s1; ip link set lo up; ip address add {harness.ADDRESS}/32 dev lo
printf '127.0.0.1 localhost\\n{harness.ADDRESS} s1\\n' >/etc/hosts
echo root:x:0:0::/:/bin/sh >/etc/passwd
echo 'activation {{ udev_sync=0 udev_rules=0 monitoring=0 }}
      global {{ thin_check_executable="" }}' >/etc/lvm/lvm.conf
export PATH=/mortar/sbin:/sbin:/usr/bin:/usr/sbin MORTAR_SAME_HOST=off
export ZPOOL_IMPORT_UDEV_TIMEOUT_MS=0
setsid cttyhack /usr/bin/bash /script
poweroff -f
"""
COMMANDS = """say() { echo "guest: $*"; }
gluster() { command gluster --mode=script "$@"; }
set -o pipefail
""" + machine.SHELL


def install(prefix, programs):
    os.makedirs(prefix + "/sbin")
    for path in [cluster.program("ours", name) for name in ("glusterd", "gluster", "glusterfs")]:
        shutil.copy(path, prefix + "/sbin")
    for path in programs:
        shutil.copy(path, prefix + "/sbin")
    os.symlink("glusterfs", prefix + "/sbin/glusterfsd")
    shutil.copytree(SOURCE + "/packaging/snapshot-methods",
                    prefix + METHODS.removeprefix("/mortar"))


def make_disk(path):
    """ZFS could not partition it without udev."""
    with open(path, "wb") as disk:
        disk.write(struct.pack("<450xB3xII48xH", 0x83, machine.PARTITION_AT >> 9,
                               (DISK_BYTES - machine.PARTITION_AT) >> 9, 0xaa55))
        disk.truncate(DISK_BYTES)


def prepare(home, script, programs=(), kernel=CACHE):
    """Returns QEMU's arguments."""
    root = home + "/root"
    shutil.copytree(kernel + "/modules", root + "/modules")
    shutil.copy(CACHE + "/bin/busybox", root)
    harness.write_text(root + "/init", INIT)
    harness.write_text(root + "/script", script)
    install(home + "/mortar", programs)
    for name in "vda", "vdb", "vdc":
        make_disk(f"{home}/{name}")
    subprocess.run("chmod +x init; find . | ./busybox cpio -o -H newc >../initrd; cd ..;"
                   "mkfs.ext4 -q vdd 512m", shell=True, cwd=root,
                   check=True, capture_output=True)
    words = ["-kernel", kernel + "/vmlinuz", "-initrd", home + "/initrd", "-nic", "none", "-append",
             "console=ttyS0 loglevel=1 panic=-1 mitigations=off init_on_alloc=0 cryptomgr.notests "
             "no_timer_check "
             "tsc=reliable " + machine.LSM]
    for disk in sorted(glob.glob(home + "/vd?")):
        words += machine.drive(disk, "raw", "unsafe")
    for tag, path in ("usr", "/usr"), ("tools", CACHE), ("mortar", home + "/mortar"):
        words += ["-virtfs", f"local,path={path},mount_tag={tag},security_model=none,readonly=on"]
    return words


class Server(machine.Console):
    def __init__(self, test, programs=(), kernel=CACHE):
        self.test = test
        self.arguments = prepare(test.fresh_dir("machine"), COMMANDS, programs, kernel)
        self.boot()

    def boot(self):
        super().__init__(self.test, self.arguments, memory=MEMORY, cpus=1)

    def cut_power(self):
        """Boots again, without mounting the bricks or starting glusterd."""
        self.await_end(0)
        self.boot()

    def run_all(self, commands):
        for line in commands.strip().splitlines():
            self.run(line.strip())

    def holds(self, command, what):
        status, text = self.attempt(command)
        self.test.check(status == 0, f"{what}\n{command}: {text[-2000:]}")

    def prints(self, command, expected, what):
        self.test.equal(self.run(command).split(), expected.split(), what)

    def json(self, words):
        return json.loads(self.attempt(f"gluster {words} --json 2>/dev/null")[1])

    def volume(self, name, layout, options=None):
        """Creates and starts it, and mounts it on /mnt/NAME."""
        self.run(f"gluster volume create {name} {layout} force")
        for key, value in (options or {}).items():
            self.run(f"gluster volume set {name} {key} {value}")
        self.start(name)

    def mount(self, name, point=None):
        point = point or "/mnt/" + name
        self.run(f"mkdir -p {point} && glusterfs -s s1 --acl --volfile-id={name} {point}")

    def start(self, name):
        self.run(f"gluster volume start {name} force")
        self.mount(name)

    def stop(self, name):
        self.run(f"umount /mnt/{name} && gluster volume stop {name}")

    def restore(self, snapshot, name):
        """Returns the command's output."""
        self.stop(name)
        text = self.run("gluster snapshot restore " + snapshot)
        self.start(name)
        return text

    def mount_field(self, name, field):
        """Of the mount that holds the volume's first brick."""
        return self.run(f"findmnt -n -o {field} -T "
                        f"$(gluster volume info {name} | sed -n 's/^Brick1: s1://p')").strip()

    def findings(self, name):
        return {finding["code"]: finding for finding in self.json("health " + name)["findings"]}

    def see(self, code, name):
        return self.test.await_true(lambda: self.findings(name).get(code), "health has " + code)

    def cure(self, finding, name):
        self.run(finding["fix"])
        self.test.await_true(lambda: finding["code"] not in self.findings(name),
                             finding["fix"] + " clears it")


def run_cases(test, set_up, cases, programs=(), kernel=CACHE):
    if not (shutil.which("qemu-system-x86_64") and os.path.isdir(kernel)):
        test.skip("no qemu-system-x86_64, or scripts/build-storage-guest has not run")
        test.args.only.unmatched.clear()
        return
    with Server(test, programs, kernel) as server:
        with test.step("the disks", LIMIT_S):
            server.run_all(set_up)
        for case in cases:
            if test.args.only.takes(case.__name__):
                with test.step(case.__name__.replace("_", " "), 2 * LIMIT_S):
                    case(test, server)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=os.environ.get("MORTAR_TEST_DIR", "/var/tmp")) as folder:
        subprocess.run(["qemu-system-x86_64", "-accel", "tcg", "-m", MEMORY, "-nographic",
                        *prepare(folder, "bash")], check=True)
