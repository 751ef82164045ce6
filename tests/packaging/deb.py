#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The Debian packages on a system that has GlusterFS's: they take its place and its volume, survive the
purge of what it left, and go without touching a configuration or a brick.

The system is an overlay over this host's, in memory; nothing of the host changes."""
import contextlib
import fcntl
import glob
import os
import shutil
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import hardened
import harness

HERE = os.path.dirname(os.path.abspath(__file__))
MAKE = os.path.join(HERE, "..", "..", "packaging", "debian", "make-packages")
GENUINE = ["glusterfs-server", "glusterfs-client", "glusterfs-common", "glusterfs-cli"]
OURS = ["mortar-server", "mortar-client"]
LIBRARY = ["mortar-gfapi", "mortar-gfapi-dev"]      # which other packages here need
INTEGRATIONS = ["mortar-proxmox", "mortar-csi", "mortar-doc"]
DAEMONS = ("glusterd", "glusterfsd", "glusterfs")
APT = ["apt-get", "-y", "-q", "-o", "Dpkg::Use-Pty=0", "-o", "Dpkg::Options::=--force-unsafe-io"]
VOLUME, HOST = "old", harness.ADDRESS
BACK_LIMIT_S = 120
PROFILE = "network.ping-timeout=21\n"


class System:
    """Programs that run here see their own /usr, /etc and /var, and our network and processes."""

    def __init__(self, test):
        self.test = test
        memory = test.fresh_dir("system")
        self.mount("-t", "tmpfs", "-o", "size=2g", "memory", memory)
        self.root = memory + "/root"
        for name in ("upper", "work", "root"):
            os.mkdir(memory + "/" + name)
        self.mount("-t", "overlay", "system", "-o", "lowerdir=/,upperdir=%s/upper,workdir=%s/work"
                   % (memory, memory), self.root)
        for kind, name in (("proc", "proc"), ("sysfs", "sys"), ("tmpfs", "run"), ("tmpfs", "tmp")):
            self.mount("-t", kind, *["-o", "size=512m"] * (kind == "tmpfs"), kind, self.path(name))
        self.mount("--rbind", "/dev", self.path("dev"))
        self.forget()

    def forget(self):
        """The host's own pool is none of ours. This system runs, without systemd, and starts what it
        installs."""
        for path in glob.glob(self.path("var/lib/glusterd/*")):
            shutil.rmtree(path) if os.path.isdir(path) else os.unlink(path)
        shutil.rmtree(self.path("var/log/glusterfs"), ignore_errors=True)
        os.makedirs(self.path("var/log/glusterfs"))
        for name in ("usr/sbin/policy-rc.d", "usr/sbin/runlevel", "var/lib/man-db/auto-update"):
            if os.path.lexists(self.path(name)):
                os.unlink(self.path(name))
        harness.write_text(self.path("usr/sbin/runlevel"), "#!/bin/sh\necho N 2\n")
        os.chmod(self.path("usr/sbin/runlevel"), 0o755)

    def mount(self, *argv):
        self.test.run(["mount", *argv])

    def path(self, name):
        return self.root + "/" + name

    def run(self, *argv, ok=(0,)):
        """What the program says."""
        return self.test.run(["chroot", self.root, *argv], limit=800, ok=ok, cwd="/", env={
            "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C",
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}).text

    def gluster(self, *words):
        return self.run("gluster", "--mode=script", *words)

    def fresh_brick(self, name):
        """On a real file system."""
        os.makedirs(self.path("srv/" + name))
        self.mount("--bind", self.test.fresh_dir(name), self.path("srv/" + name))
        return "%s:/srv/%s/brick" % (HOST, name)

    def has(self, package):
        said = self.run("dpkg-query", "-W", "-f", "${Status}", package, ok=None)
        return said == "install ok installed"


def daemons():
    """{pid: name} of those that run."""
    found = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/stat" % name, encoding="utf-8") as data:
                comm, rest = data.read().split("(", 1)[1].rsplit(")", 1)
            if comm in DAEMONS and rest.split()[0] != "Z":
                found[int(name)] = comm
        except OSError:
            pass
    return found


def end_daemons():
    for pid in daemons():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    if not harness.wait_for(lambda: not daemons(), harness.STOP_LIMIT_S)[0]:
        raise harness.Failed("daemons do not end: %s" % daemons())


def use_volume(system, volume, word):
    """Mounts it as fstab does and leaves a file; gives what was there."""
    directory = system.path("mnt")
    system.run("mount", "-t", "glusterfs", "%s:/%s" % (HOST, volume), "/mnt")
    there = {}
    for name in os.listdir(directory):
        with open(directory + "/" + name, encoding="ascii") as data:
            there[name] = data.read()
    with open(directory + "/" + word, "w", encoding="ascii") as out:
        out.write("from " + word)
    system.run("umount", "/mnt")
    return there


def make_genuine_pool(system):
    system.run("glusterd")
    system.gluster("volume", "create", VOLUME, system.fresh_brick(VOLUME))
    system.gluster("volume", "start", VOLUME)
    use_volume(system, VOLUME, "genuine")
    end_daemons()


def refusal_keeps_glusterfs(test, system):
    volume = system.path("var/lib/glusterd/vols/cloud")
    os.makedirs(volume)
    harness.write_text(volume + "/info", "features.cloudsync=on\n")
    text = system.run("sh", "-c", "dpkg -i --auto-deconfigure /tmp/mortar-server_*.deb", ok=(1,))
    test.check("volume cloud" in text, "installation lists what cannot be served\n" + text)
    test.check(system.has("glusterfs-server"), "and leaves GlusterFS in place")
    os.unlink(volume + "/info")
    os.rmdir(volume)


def build_packages(test):
    """Returns copies, because other tests build theirs in the same directory."""
    with open(harness.build_dir() + "/deb.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        test.run([MAKE, harness.build_dir()], limit=1400)
        folder = test.fresh_dir("packages")
        return [shutil.copy(path, folder) for path in glob.glob(harness.build_dir() + "/deb/*.deb")]


def install_build(test, system):
    """What a build of now is, as the guide says it."""
    packages = build_packages(test)
    test.equal(len(packages), len(OURS + LIBRARY + INTEGRATIONS), "packages")
    said = test.run(["lintian", "--allow-root", "--fail-on", "error,warning", *packages], limit=600,
                    ok=None)
    test.equal(said.status, 0, "lintian: " + said.text)
    for package in packages:
        shutil.copy(package, system.path("tmp"))
    if system.has("glusterfs-server"):
        refusal_keeps_glusterfs(test, system)
    system.run(*APT, "install", *("/tmp/" + os.path.basename(package) for package in packages))
    for package in OURS + LIBRARY + INTEGRATIONS:
        test.check(system.has(package), package + " is installed")


def judge_take_over(test, system):
    for package in [*GENUINE, "libgfapi0"]:
        test.check(not system.has(package), package + " is gone")
    said = system.run("gluster", "--version")
    test.check("Mortar" in said, "gluster is ours: " + said)
    said = system.run("systemd-analyze", "verify", "/lib/systemd/system/glusterd.service",
                      "/lib/systemd/system/gluster-vhost-user-blk@.service")
    test.check("gluster" not in said, "systemd finds no fault with the service: " + said)
    test.check(system.run("getent", "group", "gluster", ok=None), "the group gluster exists")
    said = system.run("service", "glusterd", "status")
    test.check("glusterd -p " in said, "its installation started glusterd: " + said)
    said = system.gluster("volume", "info", VOLUME)
    test.check("Status: Started" in said, "the volume is there, and started: " + said)
    test.equal(use_volume(system, VOLUME, "ours"), {"genuine": "from genuine"}, "its files")
    said = system.run("qemu-img", "info", "-f", "raw", "gluster://%s/%s/genuine" % (HOST, VOLUME))
    test.check("file format: raw" in said, "and a program that needs no mount has them: " + said)


def judge_dependencies(test, system):
    """What our scripts call is there on a host that has nothing but what it needs."""
    depends = system.run("dpkg-query", "-W", "-f", "${Depends}", "mortar-client")
    test.check("libraft" not in system.run("dpkg-query", "-W", "-f", "${Depends}", "mortar-server"),
               "the server needs no package of Debian's backports")
    for program in "getfattr", "mount", "pkill":
        owner = system.run("dpkg", "-S", "*bin/" + program).split(":")[0]
        test.check(owner in depends.split(", "), "%s, of %s, is depended on: %s"
                   % (program, owner, depends))


def judge_purge(test, system):
    """GlusterFS's packages would delete the pool's configuration now."""
    system.run("dpkg", "--purge", *GENUINE)
    test.check(VOLUME in os.listdir(system.path("var/lib/glusterd/vols")), "the pool is there")
    for name in ("etc/glusterfs/glusterd.vol", "etc/logrotate.d/glusterfs-common",
                 "sbin/mount.glusterfs", "lib/systemd/system/glusterd.service", "var/log/glusterfs",
                 "var/lib/glusterd/groups/virt"):
        test.check(os.path.exists(system.path(name)), "/%s is there" % name)


def judge_new_volume(test, system):
    system.gluster("volume", "create", "new", system.fresh_brick("new"))
    system.gluster("volume", "start", "new")
    use_volume(system, "new", "first")
    test.equal(use_volume(system, "new", "second"), {"first": "from first"}, "the new volume")


def bricks():
    """{pid: whether its program was replaced since it began}"""
    found = {}
    for pid, name in daemons().items():
        with contextlib.suppress(OSError):
            if name == "glusterfsd":
                found[pid] = os.readlink("/proc/%d/exe" % pid).endswith(" (deleted)")
    return found


def judge_upgrade(test, system):
    before, served, profile = daemons(), bricks(), system.path("var/lib/glusterd/groups/virt")
    harness.write_text(profile, PROFILE)
    install_build(test, system)
    test.equal(bricks(), dict.fromkeys(served, True), "the same bricks, of the old program")
    test.check({pid for pid, name in daemons().items() if name == "glusterd"}.isdisjoint(before),
               "glusterd is a new one")
    with open(profile, encoding="ascii") as lines:
        test.equal(lines.read(), PROFILE, "a profile that was changed")
    system.run("gluster-daemons", "restart")
    test.check(harness.wait_for(lambda: list(bricks().values()) == [False] * len(served),
                                BACK_LIMIT_S)[0], "restarted bricks run the new program")


def judge_service(test, system):
    """systemd starts it as often as it takes: its address or its disk may be late."""
    with open(system.path("lib/systemd/system/glusterd.service"), encoding="utf-8") as unit:
        lines = unit.read().splitlines()
    for line in "Restart=always", "StartLimitIntervalSec=0":
        test.check(line in lines, line)


def judge_removal(test, system):
    """GlusterFS is back before what is left of ours is purged."""
    with open("/lib/systemd/system/glusterd.service", encoding="utf-8") as unit:
        theirs = unit.read()
    system.run("dpkg", "--remove", *OURS, *INTEGRATIONS)
    harness.write_text(system.path("lib/systemd/system/glusterd.service"), theirs)
    system.run("systemctl", "enable", "glusterd.service")
    system.run("dpkg", "--purge", *OURS)
    test.check(os.path.lexists(system.path("etc/systemd/system/multi-user.target.wants/"
                                           "glusterd.service")), "their service starts at boot")
    test.check(harness.wait_for(lambda: not daemons(), harness.STOP_LIMIT_S)[0],
               "no daemon is left: %s" % daemons())
    test.check("new" in os.listdir(system.path("var/lib/glusterd/vols")), "the pool is kept")
    test.check("second" in os.listdir(system.path("srv/new/brick")), "the bricks are kept")


def story(test):
    harness.disown_orphans()
    system = System(test)
    with test.step("GlusterFS makes a volume", limit=900):
        make_genuine_pool(system)
    with test.step("our packages take its place", limit=1500):
        install_build(test, system)
        judge_take_over(test, system)
        judge_dependencies(test, system)
        shipped = system.run("dpkg-query", "--listfiles", *OURS, *LIBRARY).splitlines()
        hardened.check(test, [system.root + path for path in shipped])
    with test.step("GlusterFS's packages are purged", limit=900):
        judge_purge(test, system)
    with test.step("a new volume", limit=900):
        judge_new_volume(test, system)
    with test.step("upgrade", limit=1500):
        judge_service(test, system)
        judge_upgrade(test, system)
    with test.step("removal", limit=900):
        judge_removal(test, system)


if __name__ == "__main__":
    harness.main(story, __doc__)
