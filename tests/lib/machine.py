# SPDX-License-Identifier: LGPL-2.1-or-later
"""Virtual machines: Debian's kernel, busybox, and programs of this host.

    root = machine.Root(test, ["virtio_blk"], ["mkfs.ext4"], "mkfs.ext4 -q /dev/vda && say made")
    guest = machine.Guest(test, root.boots() + machine.drive("disk.img", "raw", "none"))
    guest.await_end(60)
    test.equal(guest.said(), ["made"], "what it says")

QEMU interprets the machine's code, so it needs no rights. The kernel comes from packages that
scripts/install-packages fetches and does not install.
"""
import glob
import os
import re
import shutil
import struct
import subprocess

import harness
import qmp
import volumes

ARCHIVES = "/var/cache/apt/archives/"
BUSYBOX = "busybox-static_*.deb"
PACKAGES = ("linux-image-[0-9]*-cloud-*.deb", BUSYBOX)
DISKS = ["virtio", "virtio_ring", "virtio_pci*", "virtio_blk"]
NETWORK = ["failover", "net_failover", "virtio_net"]
MODULES_DEEP = 8            # passes until each has what it needs
PARTITION_AT = 1 << 20
ANSWER_LIMIT_S = 60
COMMAND_LIMIT_S = 600
# With its default security modules, Debian's Linux 6.1 passes on a user's setxattr of security.*,
# which tests/posix expects the kernel to refuse.
LSM = "lsm=yama"
SHELL = """stty -echo; say ready
while read -r line; do eval "$line" </dev/null; say "status $?"; done"""
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin 2>/dev/null
export PATH=/bin HOME=/tmp
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; mount -t tmpfs tmp /tmp
say() { echo "guest: $*" >/dev/console; }
for pass in %s; do for module in /mod/*.ko; do insmod $module 2>/dev/null; done; done
%%s
poweroff -f
""" % " ".join(map(str, range(MODULES_DEEP)))
GRUB = """set root=(hd0,msdos1)
linux /boot/vmlinuz console=ttyS0 quiet panic=-1 no_timer_check
initrd /boot/initrd
boot
"""


def can_run(test):
    """false: it is skipped."""
    if shutil.which("qemu-system-x86_64") and all(glob.glob(ARCHIVES + name) for name in PACKAGES):
        return True
    test.skip("no qemu-system-x86_64, or no kernel for the machine")
    return False


class Root:
    """The directory that a machine has as its root, and the same as what a kernel unpacks."""

    def __init__(self, test, modules, programs, script):
        self.test, self.dir, self.system = test, test.fresh_dir("root"), test.fresh_dir("system")
        self.packed = test.fresh_dir("packed") + "/initrd"
        self.unpack()
        for name in ("bin", "boot", "dev", "proc", "sys", "mnt", "mod", "tmp"):
            os.mkdir(self.dir + "/" + name)
        shutil.copy(self.system + "/bin/busybox", self.dir + "/bin")
        for name in modules:
            for path in glob.glob("%s/lib/modules/*/kernel/**/%s.ko" % (self.system, name),
                                  recursive=True):
                shutil.copy(path, self.dir + "/mod")
        for name in programs:
            self.add_program(shutil.which(name))
        os.mkdir(self.dir + "/etc")
        shutil.copy("/etc/ld.so.cache", self.dir + "/etc")  # for libraries outside /lib
        harness.write_text(self.dir + "/etc/passwd", "root:x:0:0::/:/bin/sh\n")
        harness.write_text(self.dir + "/etc/group", "root:x:0:\n")
        harness.write_text(self.dir + "/init", INIT % script)
        os.chmod(self.dir + "/init", 0o755)

    def unpack(self):
        for name in PACKAGES:
            self.test.run(["dpkg-deb", "-x", sorted(glob.glob(ARCHIVES + name))[-1], self.system],
                          limit=300)

    def add_program(self, path):
        """With the libraries that it names. Debug information would fill a small machine."""
        self.test.run(["strip", "-g", "-o", self.dir + "/bin/" + os.path.basename(path), path])
        libraries = self.test.run(["ldd", path]).text
        for word in filter(lambda word: word.startswith("/"), libraries.split()):
            os.makedirs(self.dir + os.path.dirname(word), exist_ok=True)
            shutil.copy(word, self.dir + word)

    @property
    def kernel(self):
        return glob.glob(self.system + "/boot/vmlinuz*")[0]

    def pack(self):
        """Not compressed: the machine would take longer to unpack it."""
        names = [os.path.relpath(os.path.join(folder, name), self.dir)
                 for folder, folders, files in os.walk(self.dir) for name in folders + files]
        with open(self.packed, "wb") as out:
            subprocess.run([self.system + "/bin/busybox", "cpio", "-o", "-H", "newc"], check=True,
                           input="\n".join(names).encode(), cwd=self.dir, stdout=out,
                           stderr=subprocess.DEVNULL)
        return self.packed

    def boots(self, *parameters):
        """Arguments for QEMU: the kernel, and this root in memory."""
        return ["-kernel", self.kernel, "-initrd", self.pack(), "-append",
                " ".join(["console=ttyS0 quiet panic=-1 no_timer_check", *parameters])]


def make_bootable(test, root, path, size):
    """A disk that a BIOS starts: GRUB right behind the partition table, `root` on one partition."""
    first = Root(test, DISKS, [], "mount -t ext4 /dev/vda1 /mnt && exec switch_root /mnt /init")
    shutil.copy(first.pack(), root.dir + "/boot/initrd")
    shutil.copy(root.kernel, root.dir + "/boot/vmlinuz")
    home = os.path.dirname(first.packed)
    harness.write_text(home + "/grub.cfg", GRUB)
    test.run(["grub-mkimage", "-O", "i386-pc", "-o", home + "/core", "-p", "(hd0,msdos1)/boot", "-c",
              home + "/grub.cfg", "biosdisk", "part_msdos", "ext2", "linux", "boot"])
    with open(path, "wb") as disk:
        disk.truncate(size)
    test.run(["mkfs.ext4", "-q", "-F", "-d", root.dir, "-E", "offset=%d" % PARTITION_AT, path,
              "%dk" % ((size - PARTITION_AT) >> 10)], limit=300)
    with open(path, "r+b") as disk, open(home + "/core", "rb") as core, \
            open("/usr/lib/grub/i386-pc/boot.img", "rb") as boot:
        entry = struct.pack("<B3sB3sII", 0x80, b"\xfe\xff\xff", 0x83, b"\xfe\xff\xff",
                            PARTITION_AT >> 9, (size - PARTITION_AT) >> 9)
        disk.write(boot.read(446) + entry.ljust(64, b"\0") + b"\x55\xaa" + core.read())
        test.check(disk.tell() <= PARTITION_AT, "GRUB fits before the partition")


def drive(url, kind, cache):
    return ["-drive", "file=%s,format=%s,if=virtio,cache=%s" % (url, kind, cache)]


class Guest:
    """A process of QEMU, with our libgfapi. A machine that moves from one to the next goes on talking in
    the same file."""

    def __init__(self, test, arguments, console=None, memory="256M", prefix=(), cpus=2,
                 system="x86_64"):
        home = test.fresh_dir("guest")
        self.console = console or home + "/console"
        with open(self.console, "ab") as out:
            self.process = qmp.Process(
                [*prefix, "qemu-system-" + system, "-accel", "tcg", "-smp", str(cpus), "-m", memory,
                 "-no-reboot", "-display", "none", "-monitor", "none", "-serial", "stdio",
                 *arguments],
                ANSWER_LIMIT_S, env={**os.environ, **volumes.environment()}, stdin=subprocess.PIPE,
                stdout=out, stderr=out)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.await_end(0)

    def text(self):
        with open(self.console, encoding="utf-8", errors="replace") as console:
            return console.read()

    def said(self):
        return [line.split("guest: ", 1)[1].strip() for line in self.text().splitlines()
                if "guest: " in line]

    def type(self, line):
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def await_end(self, limit_s):
        """false, and it is killed: it did not end in time."""
        try:
            self.process.wait(limit_s)
            return True
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            return False

    def ask(self, command, **arguments):
        """QEMU's answer to a command of its control protocol (QMP)."""
        try:
            answer = self.process.ask(command, arguments)
        except (OSError, ValueError) as error:
            raise harness.Failed("%s: QEMU does not answer: %s" % (command, error)) from error
        if "error" in answer:
            raise harness.Failed("%s: %s" % (command, answer["error"]["desc"]))
        return answer["return"]


class Console(Guest):
    """A machine that runs SHELL: the test types commands on its console."""

    def __init__(self, test, arguments, **more):
        super().__init__(test, arguments, **more)
        self.test = test
        self.await_line(0, "ready", COMMAND_LIMIT_S)

    def await_line(self, start, pattern, limit_s):
        """Returns the match of what came on the console after `start`."""
        def look():
            return re.match(rf"(?s)(.*?)guest: {pattern}\n", self.text()[start:])

        harness.wait_for(lambda: look() or self.process.poll() is not None, limit_s)
        self.test.require(look(), "the machine answers\n" + self.text()[start:][-4000:])
        return look()

    def attempt(self, command, limit_s=COMMAND_LIMIT_S):
        """Returns the exit status and the output."""
        start = len(self.text())
        self.type(command)
        found = self.await_line(start, r"status (\d+)", limit_s)
        return int(found[2]), found[1]

    def run(self, command, limit_s=COMMAND_LIMIT_S):
        """Returns the output of a command that must succeed."""
        status, text = self.attempt(command, limit_s)
        if status != 0:
            logs = self.attempt("grep -rE '] [WEC] ' /var/log/glusterfs | tail -n 20")[1]
            raise harness.Failed(f"{command}: status {status}\n{text[-4000:]}\n{logs}")
        return text

    def until(self, condition):
        self.run(f"until {condition}; do sleep 0.3; done")

    def fails(self, command, message):
        status, text = self.attempt(command)
        self.test.check(status != 0 and message in text,
                        f"{command} fails with: {message}\nstatus {status}: {text}")
