#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Servers that hand a volume on through libgfapi, unmodified: Samba, NFS-Ganesha, an iSCSI target, a web
server; and libvirt, which lists what is there.

    tests/gfapi/gateways.py [--library ours|genuine] [--brick ours|genuine] [--only samba|ganesha|...]
"""
import errno
import fcntl
import os
import pty
import re
import shutil
import signal
import subprocess
import sys
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import machine
import selection
import volumes
from genuine import read

HOST, NFS_PORT, MOUNT_PORT, SMB_PORT = harness.ADDRESS, 12049, 12050, 4450
ISCSI_PORT, WEB_PORT, UWSGI_END = 13260, 8080, 30
LIBVIRT_DRIVER = "/usr/lib/x86_64-linux-gnu/libvirt/connection-driver/libvirt_driver_storage.so"
FILES, GUEST_LIMIT_S, NFS_VERSIONS = 3000, 500, (3, 4)
TEXT = "through a gateway\n"
GANESHA = """
NFS_CORE_PARAM { Protocols = 3, 4; NFS_Port = %d; MNT_Port = %d; Enable_NLM = false;
    Enable_RQUOTA = false; }
NFSv4 { Graceless = true; RecoveryRoot = "%s"; }
EXPORT { Export_Id = 77; Path = "/test"; Pseudo = "/test"; Access_Type = RW;
    Squash = No_root_squash; Protocols = 3, 4; SecType = sys;
    FSAL { Name = GLUSTER; Hostname = %s; Volume = test; volpath = "/"; } }
"""
POOL = """<pool type="gluster"><name>p</name>
<source><host name="%s"/><name>test</name><dir path="/"/></source></pool>
"""
NFS_MODULES = ["sunrpc", "auth_rpcgss", "grace", "lockd", "dns_resolver", "netfs", "fscache", "nfs_acl", "nfs",
               "nfsv3", "nfsv4"]
KERNEL_CLIENT = """
stty -echo
ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0; ip route add default via 10.0.2.2
dd if=/dev/urandom of=/data bs=1M count=8
for version in 3,nolock,mountproto=tcp,mountport=%d 4.1,clientaddr=10.0.2.15; do
    share() { mount -i -t nfs -o vers=$version,proto=tcp,port=%d,addr=%s %s:/test /mnt; }
    share && mkdir /mnt/kernel && cp /data /mnt/kernel/a && mv /mnt/kernel/a /mnt/kernel/b && umount /mnt ||
        say "it cannot write"
    share && cmp /data /mnt/kernel/b && [ "$(ls /mnt/kernel)" = b ] || say "it reads something else"
    rm -r /mnt/kernel && umount /mnt && say "version ${version%%%%,*} is done"
done
share
exec 9<>/mnt/held
flock -xn 9 && say "%s"; read line
flock -u 9 && say "%s"; read line
flock -xn 9 || say "%s"; read line
flock -xn 9 && say "%s"
exec 9>&-; umount /mnt
"""
LOCKS_SAID = ("it has a lock", "it gave the lock back", "it does not get what a mount has",
              "it gets what is free")
SMB = """
[global]
    interfaces = lo
    smb ports = %d
    server min protocol = NT1
    map to guest = Bad User
    guest account = root
    private dir = %s
    lock directory = %s
    state directory = %s
    cache directory = %s
    pid directory = %s
    ncalrpc dir = %s/rpc
    log file = %s/log
    load printers = no
    disable spoolss = yes
[gv]
    path = /
    read only = no
    guest ok = yes
    vfs objects = glusterfs
    glusterfs:volume = test
    glusterfs:volfile_server = %s
    glusterfs:logfile = %s/gluster.log
    kernel share modes = no
"""


class Gateway(harness.Daemon):
    """A program in the foreground, in a directory of its own."""

    def __init__(self, test, name, configuration, *options, env=None):
        path = os.path.relpath(shutil.which(name), "/usr/sbin")
        super().__init__(test, name, "genuine", path,
                         {**volumes.environment(test.args.library), **(env or {})})
        harness.write_text(self.home + "/conf", configuration(self.home))
        self.spawn([option.replace("HOME", self.home) for option in options])

    def end(self, status):
        """With one of its own."""
        self.expected = {status}
        self.signal(signal.SIGTERM)
        self.await_end()


def smb_configuration(home):
    return SMB % (SMB_PORT, *[home] * 7, HOST, home)


def ganesha_configuration(home):
    return GANESHA % (NFS_PORT, MOUNT_PORT, home, HOST)


def samba(test, brick):
    Gateway(test, "smbd", smb_configuration, "-F", "--no-process-group", "-s", "HOME/conf")
    test.check(harness.wait_for(lambda: harness.port_answers(SMB_PORT), 30)[0], "smbd listens")
    home = test.fresh_dir("smb")
    harness.write_text(home + "/h", TEXT)

    def client(commands):
        return test.run(["smbclient", "//%s/gv" % HOST, "-p", str(SMB_PORT), "-N", "-c", commands],
                        cwd=home, limit=60).text

    test.check("blocks available" in client("ls"), "the share's root")
    client("put h s1; get s1 back; mkdir sd; rename s1 sd\\x")
    test.equal(read(home + "/back"), TEXT, "what came back")
    test.equal(read(brick + "/sd/x"), TEXT, "what the brick has")
    test.check(" x " in client("ls sd\\*"), "it is listed")
    client("del sd\\x; rmdir sd")
    test.check(not os.path.exists(brick + "/sd"), "it is gone")
    mount = test.fresh_dir("smb.mount")
    test.run([harness.program_path("ours", "glusterfs"), "-s", HOST, "--volfile-id=/test", mount], limit=90)
    samba_locks(test, mount)
    test.run(["umount", mount])


class SmbUser:
    """A client with a connection, and so a server process, of its own, and the file open."""

    def __init__(self):
        self.screen, theirs = pty.openpty()         # into a pipe it writes at its end
        self.process = subprocess.Popen(
            ["smbclient", "//%s/gv" % HOST, "-p", str(SMB_PORT), "-N", "-m", "NT1", "--option",
             "client min protocol=NT1"], stdin=theirs, stdout=theirs, stderr=theirs,
            env={**os.environ, "TERM": "dumb"})
        os.close(theirs)
        self.await_prompt()
        self.says("posix")
        self.file = self.opens()

    def await_prompt(self):
        text = b""
        while not re.search(rb"smb: \S*> $", text):
            text += os.read(self.screen, 4096)
        return text.decode()

    def says(self, command):
        os.write(self.screen, command.encode() + b"\n")
        return self.await_prompt()

    def opens(self):
        return re.search(r"fnum (\d+)", self.says("posix_open /locked 0644")).group(1)

    def opens_locks_and_closes(self):
        """Once more, and other bytes."""
        file = self.opens()
        return not any("failed" in self.says(command % file)
                       for command in ("lock %s w 100 10", "unlock %s 100 10", "close %s"))

    def takes(self):
        """Bytes 0 to 15."""
        return "failed" not in self.says("lock %s w 0 10" % self.file)

    def gives_back(self):
        return "failed" not in self.says("unlock %s 0 10" % self.file)

    def end(self):
        self.process.kill()
        self.process.wait()
        os.close(self.screen)


def samba_locks(test, mount):
    first, second = SmbUser(), SmbUser()
    test.check(first.takes(), "the first client has a lock")
    test.check(not second.takes(), "the second one does not get it")    # its program waits 20 s for it
    second.end()
    with open(mount + "/locked", "r+b") as file:
        test.equal(harness.errno_of(fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB), errno.EAGAIN,
                   "nor does a program on a mount")
        test.check(first.opens_locks_and_closes(), "the file is opened once more, and closed")
        if test.args.library == "ours":             # the genuine one gives up all of that client's
            test.equal(harness.errno_of(fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB, 16),
                       errno.EAGAIN, "the lock is still held")
        test.check(first.gives_back(), "it is given back")
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    third = SmbUser()
    test.check(third.takes(), "who comes next gets it")
    first.end()
    third.end()


def locks_exclude_others(test, guest, mount):
    """Those of a program on a mount exclude the machine, which comes by NFS. Not the other way round: with
    either library on either brick, Ganesha's locks are gone from the volume while its client has them."""
    def await_said(text):
        harness.wait_for(lambda: text in guest.said() or guest.process.poll() is not None, GUEST_LIMIT_S)
        test.require(text in guest.said(), "Linux's client: " + text)

    has_it, gave_it, is_refused, gets_it = LOCKS_SAID
    await_said(has_it)
    with open(mount + "/held", "r+b") as file:
        guest.type("give it back")
        await_said(gave_it)
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        guest.type("try")
        await_said(is_refused)
        fcntl.lockf(file, fcntl.LOCK_UN)
        guest.type("try again")
        await_said(gets_it)


def kernel_client(test, mount):
    """Linux's own, in a machine whose network ends in this namespace."""
    if not machine.can_run(test):
        return
    root = machine.Root(test, machine.DISKS + machine.NETWORK + NFS_MODULES, ["mount", "flock"],
                        KERNEL_CLIENT % (MOUNT_PORT, NFS_PORT, HOST, HOST, *LOCKS_SAID))
    with machine.Guest(test, root.boots() + ["-netdev", "user,id=net", "-device",
                                             "virtio-net-pci,netdev=net,romfile="]) as guest:
        try:
            locks_exclude_others(test, guest, mount)
            test.check(guest.await_end(GUEST_LIMIT_S), "the machine ends by itself")
        finally:
            if not test.equal(guest.said(), ["version 3 is done", "version 4.1 is done", *LOCKS_SAID],
                              "Linux's client"):
                print(guest.text()[-3000:])


def libnfs(test, brick, mount):
    """Its programs, by both versions of NFS."""
    home, count = test.fresh_dir("nfs"), test.number(300, FILES)
    harness.write_text(home + "/h", TEXT)
    os.mkdir(mount + "/many")
    for number in range(count):
        harness.write_text(mount + "/many/%d" % number, "")
    for version in NFS_VERSIONS:
        os.mkdir(mount + "/mixed%d" % version)
        os.symlink("nowhere", mount + "/mixed%d/link" % version)
        harness.write_text(brick + "/mixed%d/by-hand" % version, TEXT)

    def client(version, program, path, *words):
        url = "nfs://%s/test/%s?version=%d&nfsport=%d&mountport=%d&uid=0&gid=0" % (HOST, path, version, NFS_PORT,
                                                                                 MOUNT_PORT)
        return test.run([program, *words, url], cwd=home, limit=120).text

    def names(version, path):
        return {line.split()[-1] for line in client(version, "nfs-ls", path).splitlines()}

    for version in NFS_VERSIONS:
        name = "n%d" % version
        test.check("copied %d bytes" % len(TEXT) in client(version, "nfs-cp", name, "h"), "a copy, by " + name)
        test.equal(client(version, "nfs-cat", name).strip(), TEXT.strip(), "what came back")
        test.equal(read(brick + "/" + name), TEXT, "what the brick has")
        test.check({name, "many"} <= names(version, ""), "the root is listed")
        test.equal(len(names(version, "many")), count, "names")
        if test.args.library == "ours":             # with the genuine one this listing fails
            test.equal(names(version, "mixed%d" % version), {"link", "by-hand"},
                       "a link, and a file that was put into the brick")


def ganesha(test, brick):
    harness.Daemon(test, "rpcbind", "genuine", "rpcbind", None).spawn(["-f"])
    server = Gateway(test, "ganesha.nfsd", ganesha_configuration, "-F", "-L", "HOME/log", "-f",
                     "HOME/conf", "-p", "HOME/pid")
    test.check(harness.wait_for(lambda: harness.port_answers(NFS_PORT), 30)[0], "ganesha listens")
    mount = test.fresh_dir("mount")
    test.run([harness.program_path("ours", "glusterfs"), "-s", HOST, "--volfile-id=/test", mount])
    libnfs(test, brick, mount)
    kernel_client(test, mount)
    test.run(["umount", mount])
    server.stop()
    test.check("regular exit" in read(server.home + "/log"), "it ends by itself")


def tgt(test, _brick):
    target = "iqn.2026-01.t:g"
    test.run(["qemu-img", "create", "-q", "-f", "raw", volumes.url("test", "lun"), "16M"],
             env=volumes.environment(test.args.library))
    os.mkdir("/run/tgtd")
    server = Gateway(test, "tgtd", lambda home: "", "-f", "-C", "7", "--iscsi",
                     "portal=%s:%d" % (HOST, ISCSI_PORT))
    test.check(harness.wait_for(lambda: harness.port_answers(ISCSI_PORT), 30)[0], "tgtd listens")

    def admin(*words):
        return test.run(["tgtadm", "-C", "7", "--lld", "iscsi", *words], limit=60).text

    admin("--op", "new", "--mode", "target", "--tid", "1", "-T", target)
    admin("--op", "new", "--mode", "logicalunit", "--tid", "1", "--lun", "1", "--bstype", "glfs",
          "--backing-store", "test@%s:lun" % HOST, "--bsopts",
          "logfile=%s/gluster.log;loglevel=4" % server.home)
    admin("--op", "bind", "--mode", "target", "--tid", "1", "-I", "ALL")
    said = test.run(["qemu-io", "-f", "raw", "-c", "write -P 6 2M 64k", "-c", "flush", "-c",
                     "read -P 6 2M 64k", "iscsi://%s:%d/%s/1" % (HOST, ISCSI_PORT, target)],
                    limit=60).text
    test.check("verification failed" not in said, "the unit holds what was written: " + said)
    if test.args.library == "ours":                 # with the genuine library tgtd dies here
        admin("--op", "delete", "--mode", "logicalunit", "--tid", "1", "--lun", "1")
        test.check(target in admin("--op", "show", "--mode", "target"), "tgtd still answers")
    server.kill9()                                  # it does not heed SIGTERM while it has a target


def uwsgi(test, brick):
    harness.write_text(brick + "/page", TEXT)
    server = Gateway(test, "uwsgi", lambda home: "", "--plugin", "glusterfs", "--die-on-term",
                     "--http-socket", "%s:%d" % (HOST, WEB_PORT), "--glusterfs-mount",
                     "mountpoint=/,volume=test,server=%s:0" % HOST)
    test.check(harness.wait_for(lambda: harness.port_answers(WEB_PORT), 30)[0], "uwsgi listens")
    with urllib.request.urlopen("http://%s:%d/page" % (HOST, WEB_PORT), timeout=30) as answer:
        test.equal(answer.read().decode(), TEXT, "the page")
    server.end(UWSGI_END)


def libvirt(test, brick):
    drivers = test.fresh_dir("drivers")             # without QEMU's, which wants a user of its own
    os.symlink(LIBVIRT_DRIVER, drivers + "/" + os.path.basename(LIBVIRT_DRIVER))
    harness.write_text(brick + "/image", TEXT)
    server = Gateway(test, "libvirtd", lambda home: "", env={"LIBVIRT_DRIVER_DIR": drivers})
    test.check(harness.wait_for(lambda: os.path.exists("/run/libvirt/libvirt-sock"), 30)[0],
               "libvirtd listens")
    pool = server.home + "/pool.xml"
    harness.write_text(pool, POOL % HOST)

    def virsh(*words):
        return test.run(["virsh", "-c", "storage:///system", *words], limit=60).text

    virsh("pool-create", pool)
    test.check("image" in virsh("vol-list", "p"), "the pool's volumes")


def story(test):
    with test.step("a volume", limit=120):
        brick, _ = volumes.start(test, test.args.brick, "test")
    for run, programs in ((samba, ("smbd", "smbclient")), (ganesha, ("ganesha.nfsd", "nfs-ls")),
                          (tgt, ("tgtd", "tgtadm")), (uwsgi, ("uwsgi",)),
                          (libvirt, ("libvirtd", "virsh"))):
        if not test.args.only.takes(run.__name__):
            continue
        if all(map(shutil.which, programs)):
            with test.step(run.__name__, limit=900):
                run(test, brick)
        else:
            test.skip("no " + programs[0])


def add_arguments(parser):
    parser.add_argument("--library", choices=harness.KINDS, default="ours")
    selection.add_argument(parser)


harness.main(story, __doc__, add_arguments)
