# SPDX-License-Identifier: LGPL-2.1-or-later
"""A virtual machine with a software RDMA device (soft-RoCE), an ext4 disk, and our programs.

    with roce.Host(test, ["fio"], {"/etc/x.vol": text}) as host:
        host.run("glusterfsd -f /etc/x.vol")

The machine has no network card. Its RDMA device sits on a dummy interface with the address
harness.ADDRESS. Debian's cloud kernel lacks rdma_rxe, so this uses the generic one.
"""
import glob
import os
import re
import shlex
import shutil

import cluster
import harness
import machine

KERNEL = "linux-image-[0-9]*[0-9]-amd64_*.deb"
# In the order of their dependencies.
MODULES = """virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk
    crc32c_generic crc16 mbcache jbd2 ext4 fuse dummy veth configfs ib_core ib_uverbs iw_cm ib_cm
    rdma_cm rdma_ucm udp_tunnel ip6_udp_tunnel crc32_generic rdma_rxe""".split()
PROVIDER = "/usr/lib/x86_64-linux-gnu/libibverbs/librxe-rdmav*.so"
FILES = {"/etc/libibverbs.d/rxe.driver": "driver rxe\n", "/etc/hosts": "127.0.0.1 localhost\n"}
MTU = 4096                      # of the RDMA device
LIMIT_S = 600
# While the machine runs, its clock counts instructions, so a busy host causes no time-outs in it.
CLOCK = ["-icount", "shift=1"]
SET_UP = f"""for m in {" ".join(MODULES)}; do insmod /modules/$m.ko || break; done
ip link set lo up && ip link set dummy0 mtu 9000 up
ip address add {harness.ADDRESS}/24 dev dummy0
rdma link add rxe0 type rxe netdev dummy0
mkdir -p /disk /run/gluster /var/log/glusterfs /var/lib /dev/shm && ln -s /run /var/run
ln -s /proc/self/fd /dev/fd && ln -s /proc/self/fd/2 /dev/stderr
mount -t ext4 -o noinit_itable /dev/vda /disk
export MORTAR_SAME_HOST=off"""


def is_built():
    return bool(glob.glob(harness.build_dir() + "/src/core/libcore.a.p/env_rdma.c.o"))


def absence():
    """Why our programs cannot use RDMA outside the virtual machine, in their words; or None."""
    if not is_built():
        return "this build has no RDMA support"
    return None if glob.glob("/sys/class/infiniband/*") else "this host has no usable RDMA device"


def can_run(test):
    """False: the test is skipped."""
    if not is_built():
        test.skip("this build has no RDMA support")
        return False
    if not (shutil.which("qemu-system-x86_64") and glob.glob(PROVIDER) and
            all(glob.glob(machine.ARCHIVES + name) for name in (KERNEL, machine.BUSYBOX))):
        test.skip("no qemu-system-x86_64, ibverbs-providers, or kernel for the machine")
        return False
    return True


def program(name):
    """One of tests/rdma."""
    return os.path.join(harness.build_dir(), "tests", "rdma", name)


class Root(machine.Root):
    def unpack(self):
        """Only the modules that we need: all of them take 400 MB."""
        kernel, busybox = (sorted(glob.glob(machine.ARCHIVES + name))[-1]
                           for name in (KERNEL, machine.BUSYBOX))
        wanted = ["./boot/vmlinuz*"] + [f"*/{name}.ko" for name in MODULES]
        self.test.run(["dpkg-deb", "-x", busybox, self.system])
        self.test.run(["sh", "-c", f"dpkg-deb --fsys-tarfile {shlex.quote(kernel)} | "
                       f"tar -x --wildcards {shlex.join(wanted)}"], cwd=self.system, limit=LIMIT_S)
        os.mkdir(self.dir + "/modules")
        for path in glob.glob(self.system + "/lib/modules/**/*.ko", recursive=True):
            shutil.copy(path, self.dir + "/modules")

    def add_file(self, path, text):
        os.makedirs(self.dir + os.path.dirname(path), exist_ok=True)
        harness.write_text(self.dir + path, text)


class Host(machine.Console):
    def __init__(self, test, programs, files):
        root = Root(test, [], ["rdma", *programs], machine.SHELL)
        for name in "glusterd", "gluster", "glusterfs":
            root.add_program(cluster.program("ours", name))
        os.symlink("glusterfs", root.dir + "/bin/glusterfsd")
        provider = glob.glob(PROVIDER)[0]
        os.makedirs(root.dir + os.path.dirname(provider), exist_ok=True)
        shutil.copy(provider, root.dir + provider)
        for path, text in {**FILES, **files}.items():
            root.add_file(path, text)
        disk = test.fresh_dir("disk") + "/image"
        test.run(["mkfs.ext4", "-q", "-E", "lazy_journal_init=1", disk, "8g"])
        super().__init__(test, root.boots(machine.LSM) + machine.drive(disk, "raw", "unsafe") +
                         ["-nic", "none", *CLOCK], memory="1G", cpus=1)
        for line in SET_UP.splitlines():
            self.run(line)

    def packets(self):
        """That the RDMA device has sent."""
        return int(self.run("cat /sys/class/infiniband/rxe0/ports/1/hw_counters/sent_pkts"))

    def tcp_bytes(self):
        """All TCP traffic of the machine passes its loopback interface."""
        return int(self.run("cat /sys/class/net/lo/statistics/tx_bytes"))

    def dump(self, pid):
        """The transport's lines of a statedump, with numbers as int. pid is a shell word."""
        files = f"/run/gluster/*.{pid}.dump.*[0-9]"
        self.run(f"rm -f {files}; kill -USR1 {pid}")
        self.until(f"test -e {files}")
        text = self.run(f"grep -E '^(rdma-|brick-transport|connections-so-far)' {files}")
        return {key: int(value) if value.isdigit() else value
                for key, value in re.findall(r"(?m)^([\w-]+)=(\w+)$", text)}

    def carries(self, what, byte_count, command):
        """Runs a command that moves at least byte_count, and checks that RDMA carried them."""
        packets, tcp = self.packets(), self.tcp_bytes()
        text = self.run(command)
        packets, tcp = self.packets() - packets, self.tcp_bytes() - tcp
        print(f"{what}: {byte_count} bytes, {packets} RDMA packets, {tcp} bytes of TCP")
        self.test.check(packets >= byte_count // MTU, f"{what}: the device counts the packets")
        self.test.check(tcp < byte_count // 20, f"{what}: TCP does not carry the data")
        return text
