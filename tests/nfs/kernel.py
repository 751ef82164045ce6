#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Linux's NFS client, with Debian's mount.nfs, rpcbind and rpc.statd, in an emulated machine."""
import fcntl
import hashlib
import os
import re
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
import cluster
import harness
import machine
import nfs
import nlm

LIMIT_S = 1500
MODULES = ["sunrpc", "grace", "lockd", "netfs", "fscache", "nfs_acl", "nfs", "nfsv3", "nfsv4",
           "auth_rpcgss", "dns_resolver"]
PROGRAMS = ["mount", "mount.nfs", "rpcbind", "rpc.statd", "flock", "git", "sqlite3", "true"]
SCRIPT = """
hostname s9; ip link set lo up; ip link set eth0 up; ip address add 10.79.0.9/24 dev eth0
chmod 755 /; mkdir -p /run/rpcbind /var/lib/nfs/sm /var/lib/nfs/sm.bak
ln -s /bin /sbin; ln -s /run /var/run; ln -s git /bin/git-upload-pack; ln -s /proc/mounts /etc/mtab
echo _rpc:x:0:0::/: >>/etc/passwd
stty -echo; say ready
while read -r line; do eval "$line" </dev/null; say $?; done
"""
MOUNT = "/bin/mount -t nfs -o vers=3 s1:/v /mnt"


class Client(machine.Guest):
    """A shell on host s9 of the cluster's network."""

    def __init__(self, test):
        root = machine.Root(test, machine.DISKS + machine.NETWORK + MODULES,
                            [*PROGRAMS, test.tool("posix-cases")], SCRIPT)
        for name in ("hosts", "netconfig", "protocols", "rpc", "services"):
            shutil.copy("/etc/" + name, root.dir + "/etc")
        shutil.copytree(HERE + "/../../src/core", root.dir + "/source")
        with open(HERE + "/posix-limits.txt", encoding="utf-8") as lines:
            harness.write_text(root.dir + "/skipped", " ".join(
                "--skip=" + line.strip() for line in lines if line.startswith(" ")))
        test.run(["sh", "-ec", "ip tuntap add guest mode tap; ip link set guest master eth0 up"])
        super().__init__(test, root.boots() + [
            "-netdev", "tap,id=net,ifname=guest,script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=net,romfile="], memory="768M")
        self.test, self.commands, self.seen = test, 0, 0
        self.finish()

    def finish(self):
        """Returns whether the typed command succeeded, and its output."""
        self.commands += 1
        self.test.await_true(lambda: len(self.said()) >= self.commands and
                             self.text().endswith("\n"), "it returns", LIMIT_S)
        output = self.text()[self.seen:]
        self.seen += len(output)
        return self.said()[-1] == "0", output

    def run(self, command, expected="", succeeds=True):
        self.type(command)
        has_succeeded, output = self.finish()
        self.test.check(has_succeeded == succeeds and expected in output, f"{command}\n{output}")
        return output


def mount_errors_have_their_fixes(_test, guest, _mount, volume):
    server, once = volume.bricks[0].server, MOUNT + " -o retry=0"
    guest.run(MOUNT + " -o proto=tcp,port=2049,mountport=38465,nolock && umount /mnt")
    guest.run(once + ",nolock", succeeds=False)
    server.gluster("volume", "set", "v", "nfs.disable", "on")
    nfs.start_rpcbind(server)
    nfs.start_statd(server)
    guest.run(once + ",nolock", "requested NFS version or transport protocol is not supported",
              succeeds=False)
    for option in ("nfs.disable off", "auth.allow all", "nfs.rpc-auth-allow *"):
        server.gluster("volume", "set", "v", *option.split())
    guest.run(MOUNT, "rpc.statd is not running but is required for remote locking", False)
    guest.run("rpcbind && rpc.statd -L")
    guest.run(once + ",noresvport", "access denied", False)
    for command in ("set v nfs.ports-insecure 1", "stop v", "start v"):
        server.gluster("volume", *command.split())
    guest.run(once + ",noresvport && umount /mnt")
    guest.run("/bin/mount -t nfs s1:/v /mnt && grep /mnt /proc/mounts && umount /mnt", "vers=3")
    guest.run(MOUNT)


def posix_cases_pass(test, guest, *_):
    output = guest.run("POSIX_CASES_ENTRIES=500 posix-cases --jobs 2 --timeout 400 "
                       "$(cat /skipped) /mnt")
    totals = re.search(r"(\d+) passed.*", output)
    test.require(totals and int(totals[1]) >= 400, "at least 400 cases ran")
    print("  posix-cases:", totals[0])


def git_and_sqlite_work(test, guest, mount, _):
    guest.run("cd /source && git init -q && git add . && git -c user.name=t -c user.email=t commit "
              "-qm all && git clone -q file:///source /mnt/clone && git -C /mnt/clone gc -q")
    test.run(["git", "fsck", "--strict"], cwd=mount.dir + "/clone")
    test.equal(test.run(["git", "status", "-s"], cwd=mount.dir + "/clone").text, "", "the clone")
    sqlite = ["sqlite3", "-bail", "-cmd", ".timeout 600000", mount.dir + "/db"]
    test.run([*sqlite, "create table t(n); insert into t values(0)"])
    guest.type("yes 'update t set n = n + 1;' | head -100 | sqlite3 -cmd '.timeout 600000' /mnt/db")
    for _ in range(100):
        test.run([*sqlite, "update t set n = n + 1"], limit=LIMIT_S)
    test.check(*guest.finish())
    test.equal(test.run([*sqlite, "pragma integrity_check; select n from t"]).text, "ok\n200\n",
               "SQLite on both mounts at once")


def locks_conflict_and_recover(test, guest, mount, volume):
    with open(mount.dir + "/locked", "wb") as file:
        def is_held():
            return harness.errno_of(fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB)

        fcntl.lockf(file, fcntl.LOCK_EX)
        guest.run("exec 9<>/mnt/locked; /bin/flock -n 9", succeeds=False)
        guest.run("/bin/flock -w 1 9", succeeds=False)
        guest.run("/bin/flock -w 25 9 & sleep 3")  # without a callback it would poll after 30 s
        fcntl.lockf(file, fcntl.LOCK_UN)
        guest.run("wait $!")
        test.check(is_held(), "the mount sees the guest's lock")
        nfs.kill_server(volume.bricks[0].server)
        guest.run("/bin/flock /mnt/after-grace true")
        test.check(is_held(), "the guest has reclaimed it")
        guest.run("exec 9>&-")
        test.await_true(lambda: not is_held(), "and releases it")


def an_overtaken_lock_fences_the_guest(test, guest, mount, volume):
    server = volume.bricks[0].server
    guest.run("exec 9<>/mnt/overtaken; /bin/flock 9")
    with open(mount.dir + "/overtaken", "r+b", 0) as file, nlm.stopped([server.glusterd.pid]):
        cluster.kill(server.pids("gluster/nfs"))
        fcntl.lockf(file, fcntl.LOCK_EX)
        file.write(b"mount")
    write = "echo guest | dd of=/mnt/overtaken conv=notrunc,fsync"
    guest.run(write, "Input/output error", succeeds=False)
    nfs.kill_server(server)
    guest.run(write, "Input/output error", succeeds=False)
    test.equal(test.run(["cat", mount.dir + "/overtaken"]).text, "mount", "the mount's data")
    guest.run("exec 9>&-; /bin/flock /mnt/after-grace true; " + write)


def writes_survive_kills(test, guest, mount, volume):
    def copies():
        return [name for name in os.listdir(mount.dir) if name.startswith("copy")]

    digest = guest.run("head -c 4000000 /dev/urandom >/data; md5sum /data")
    guest.run("(i=0; until [ -e /stop ]; do i=$((i + 1)); "
              "dd if=/data of=/mnt/copy$i bs=1M conv=fsync status=none || exit; done) &")
    for fault in [lambda: nfs.kill_server(volume.bricks[0].server), volume.bricks[0].kill] * 3:
        fault()
        goal = len(copies()) + 3
        test.await_true(lambda: len(copies()) >= goal, "writing goes on", 200)
    guest.run("touch /stop; wait $! && umount /mnt")
    for name in copies():
        with open(f"{mount.dir}/{name}", "rb") as copy:
            test.check(hashlib.md5(copy.read()).hexdigest() in digest, name + " is intact")


def scenario(test):
    if not machine.can_run(test):
        return
    pool, volume = nfs.export(test)
    mount = pool.mount("v")
    with test.step("boot", limit=LIMIT_S):
        guest = Client(test)
    with guest:
        for check in (mount_errors_have_their_fixes, posix_cases_pass, git_and_sqlite_work,
                      locks_conflict_and_recover, an_overtaken_lock_fences_the_guest,
                      writes_survive_kills):
            with test.step(check.__name__, limit=LIMIT_S):
                check(test, guest, mount, volume)
    nfs.check_clean_stop(test, pool[0], starts=9)


if __name__ == "__main__":
    nfs.main(scenario, __doc__)
