#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mortar, built for arm64, on Debian's kernel with 16 KiB pages and a Raspberry Pi 5's CPU.

The machine serves a volume, and mounts bricks of this host. Its network ends in the test's
namespace. scripts/build-arm64-guest prepares the kernel and the libraries."""
import glob
import os
import pathlib
import re
import shutil
import sys

SOURCE = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(1, SOURCE + "/tests/lib")
import harness
import machine
import volfiles

CACHE = "/var/cache/mortar/arm64-guest"
SYSTEM = CACHE + "/system"
LIBRARY_DIRS = "/lib/aarch64-linux-gnu", "/usr/lib/aarch64-linux-gnu"
PROGRAMS = "src/daemon/glusterfs", "src/mgmt/glusterd", "src/cli/gluster"
GUEST = "10.0.2.15"     # on QEMU's user network
LIMIT_S = 1500
CROSS_FILE = f"""[binaries]
c = ['clang-22', '--target=aarch64-linux-gnu']
ar = 'aarch64-linux-gnu-ar'
pkgconfig = 'pkg-config'
[built-in options]
c_args = ['--sysroot={SYSTEM}']
c_link_args = ['--sysroot={SYSTEM}']
[properties]
sys_root = '{SYSTEM}'
pkg_config_libdir = '{SYSTEM}{LIBRARY_DIRS[1]}/pkgconfig:{SYSTEM}/usr/share/pkgconfig'
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
"""
SET_UP = f"""
ip link set lo up; ip link set eth0 up; ip address add {GUEST}/24 dev eth0
ip route add default via 10.0.2.2
echo 127.0.0.1 localhost >/etc/hosts
mkdir -p /disk /run /var/log/glusterfs /var/lib; ln -s /run /var/run
dd if=/dev/urandom of=/tmp/data bs=1001 count=300
{machine.SHELL}"""
USES = ("cp /tmp/data /a/f && sync /a/f && cmp /tmp/data /b/f",
        "dd if=/tmp/data of=/a/d bs=256k count=1 oflag=direct",
        "dd if=/b/d bs=4k count=8 iflag=direct | cmp -n 32768 - /tmp/data",
        "echo changed | dd of=/a/f bs=1 seek=20480 conv=notrunc && grep -q changed /b/f",
        "cp /bin/busybox /a/ && /b/busybox true")    # through a mapping


def build(test):
    """Unoptimized, and kept for the next run."""
    folder, cross = harness.build_dir() + "/arm64", harness.build_dir() + "/arm64.ini"
    if not os.path.exists(folder + "/build.ninja"):
        harness.write_text(cross, CROSS_FILE)
        test.run(["meson", "setup", folder, SOURCE, "--cross-file", cross, "--prefix=/usr",
                  "-Dtests=false", "-Drdma=disabled", "-Doptimization=0", "-Ddebug=false"], LIMIT_S)
    test.run(["ninja", "-C", folder, "-j", str(os.cpu_count()), *PROGRAMS], LIMIT_S)
    return [f"{folder}/{name}" for name in PROGRAMS]


class Root(machine.Root):
    kernel = CACHE + "/vmlinuz"

    def __init__(self, test, programs):
        super().__init__(test, [], [], SET_UP)
        for path in glob.glob(CACHE + "/*.ko"):
            shutil.copy(path, self.dir + "/mod")
        os.mkdir(self.dir + "/lib")
        for path in SYSTEM + "/bin/busybox", *programs:
            self.add_with_libraries(path, "/bin")
        os.symlink("glusterfs", self.dir + "/bin/glusterfsd")

    def unpack(self):
        """This host's busybox, which packs the root."""
        self.test.run(["dpkg-deb", "-x", glob.glob(machine.ARCHIVES + machine.BUSYBOX)[0],
                       self.system])

    def add_with_libraries(self, path, folder):
        shutil.copy(path, self.dir + folder)
        for name in re.findall(r"NEEDED.*\[(.*)\]", self.test.run(["readelf", "-d", path]).text):
            if not os.path.exists(f"{self.dir}/lib/{name}"):
                paths = (f"{SYSTEM}{one}/{name}" for one in LIBRARY_DIRS)
                self.add_with_libraries(next(filter(os.path.exists, paths)), "/lib")


def own_volumes_work(test, guest):
    test.check("16 kB" in guest.run("grep -m1 KernelPageSize /proc/self/smaps"), "the page size")
    guest.run("mount -t ext4 /dev/vda /disk && mkdir /a /b && glusterd")
    for name, layout, count in ("one", "", 1), ("dispersed", "disperse 3", 3):
        bricks = " ".join(f"{GUEST}:/disk/{name}{index}" for index in range(count))
        guest.run(f"gluster volume create {name} {layout} {bricks} force")
        guest.run("gluster volume start " + name)
        guest.run(f"glusterfs -s {GUEST} --volfile-id={name} /a")
        guest.run(f"MORTAR_SAME_HOST=off glusterfs -s {GUEST} --volfile-id={name} /b")
        for command in USES:
            guest.run(command)
            test.ok(f"{name}: {command}")
        guest.run("umount /a /b")


def flags_of_descriptors(pid, name):
    """Those of a process on this host. It may have opened the file by its handle."""
    folder = pathlib.Path(f"/proc/{pid}")
    return [int(re.search(r"flags:\s+(\d+)", (folder / "fdinfo" / fd.name).read_text())[1], 8)
            for fd in (folder / "fd").iterdir() if fd.exists() and fd.samefile(name)]


def x86_bricks_get_o_direct(test, guest, bricks):
    for kind, brick in bricks.items():
        harness.write_text(brick.dir + "/held", "")
        guest.run(f"mkdir /{kind} && glusterfs -f /{kind}.vol /{kind}")
        guest.run(f"dd if=/tmp/data of=/{kind}/f bs=64k count=4 oflag=direct")
        guest.run(f"dd if=/{kind}/f bs=64k iflag=direct | cmp -n 262144 - /tmp/data")
        guest.run(f"sleep {LIMIT_S} | dd of=/{kind}/held oflag=direct &")
        flags = test.await_true(lambda brick=brick: flags_of_descriptors(
            brick.pid, brick.dir + "/held"), "the brick opens the file")
        test.check(flags[0] & os.O_DIRECT, f"with O_DIRECT on the brick that is {kind}")


def story(test):
    if not (os.path.isdir(CACHE) and glob.glob(machine.ARCHIVES + machine.BUSYBOX)
            and shutil.which("qemu-system-aarch64") and shutil.which("aarch64-linux-gnu-gcc")):
        test.skip("no emulator or compiler for arm64, or scripts/build-arm64-guest has not run")
        return
    with test.step("the build and a machine", 2 * LIMIT_S):
        root, disk = Root(test, build(test)), test.fresh_dir("disk") + "/image"
        bricks = {kind: test.brick(kind) for kind in harness.KINDS}
        for kind, brick in bricks.items():
            harness.write_text(f"{root.dir}/{kind}.vol", volfiles.client(
                "plain", harness.ADDRESS, brick.port, brick.subvolume, {}))
        test.run(["mkfs.ext4", "-q", "-b", "4096", "-I", "512", disk, "512M"])
        arguments = [*root.boots("console=ttyAMA0 cryptomgr.notests"), "-machine", "virt",
                     "-cpu", "cortex-a76", "-netdev", "user,id=host",
                     "-device", "virtio-net-device,netdev=host", "-device",
                     "virtio-blk-device,drive=disk", "-drive",
                     f"file={disk},format=raw,if=none,id=disk,cache=unsafe"]
        with machine.Console(test, arguments, memory="1G", cpus=1, system="aarch64") as guest:
            with test.step("its own volumes work", LIMIT_S):
                own_volumes_work(test, guest)
            with test.step("x86 bricks get O_DIRECT", LIMIT_S):
                x86_bricks_get_o_direct(test, guest, bricks)


if __name__ == "__main__":
    harness.main(story, __doc__)
