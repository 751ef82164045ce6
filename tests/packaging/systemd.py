#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The packages' units under systemd, in a container that is one server of a replica 3.

An upgrade leaves the bricks running. A shutdown ends them while the network is up and before their
disk is unmounted, so a GlusterFS client does not wait for its ping timeout.

The container's root is a minimal Debian, so none of this host's units start in it."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import bare
import cluster
import deb
import harness

LIMIT_S = 180
ADDRESS = cluster.NETWORK + "3"
PACKAGES = ["systemd", "systemd-sysv", "iproute2", "procps", "netbase", "xfsprogs"]
UNITS = {
    "test.target": "[Unit]\nRequires=basic.target\nWants=glusterd.service test-network.service\n",
    # Ordered as ifupdown's unit is. It records what still runs when the link goes down.
    "test-network.service": f"""[Unit]
        Wants=network.target
        Before=network.target network-online.target
        [Service]
        Type=oneshot
        RemainAfterExit=yes
        ExecStart=ip address add {ADDRESS}/24 dev host0
        ExecStart=ip link set host0 up
        ExecStop=sh -c 'pgrep -a ^gluster >/disk/running; ip link set host0 down'
        """,
    "srv.mount": "[Mount]\nWhat=/disk/srv\nWhere=/srv\nOptions=bind\n",
}


def current_cgroups():
    """The directories of our cgroups in the hierarchies that systemd manages."""
    lines = pathlib.Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines()
    paths = dict(line.split(":", 2)[1:] for line in lines)
    with open("/proc/self/mounts", encoding="utf-8") as mounts:
        return [fields[1] + paths["" if fields[2] == "cgroup2" else "name=systemd"]
                for fields in map(str.split, mounts) if fields[1].startswith("/sys/fs/cgroup")
                and (fields[2] == "cgroup2" or "name=systemd" in fields[3])]


@contextlib.contextmanager
def own_cgroups():
    """Yields shell commands that enter new cgroups, which systemd-nspawn may then fill. They are
    below ours, so that the caller's limits hold for the container too."""
    roots = current_cgroups()
    name = "mortar-test-" + os.urandom(4).hex()
    for root in roots:
        os.mkdir(f"{root}/{name}")
    try:
        yield "".join(f"echo $$ >{root}/{name}/cgroup.procs; " for root in roots)
    finally:
        for root in roots:
            for path, _, _ in os.walk(f"{root}/{name}", topdown=False):
                harness.wait_for(lambda: not harness.errno_of(os.rmdir, path), 10)


class Container:
    def __init__(self, test, system, enter):
        self.test, self.system, self.enter = test, system, enter
        self.disk, self.console = test.fresh_dir("disk"), test.scratch + "/console"
        self.process = self.init = None
        os.mkdir(self.disk + "/srv")
        for name, text in UNITS.items():
            harness.write_text(system.path("etc/systemd/system/" + name), text)
        wanted = system.path("etc/systemd/system/local-fs.target.requires")
        os.makedirs(wanted, exist_ok=True)
        os.symlink("../srv.mount", wanted + "/srv.mount")
        harness.write_text(system.path("etc/fstab"), "")
        shutil.copy("/etc/hosts", system.path("etc/hosts"))

    def boot(self, *options):
        def find_init():
            pids = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
            self.init = next(iter(pids.read_text().split()), None)
            return self.init and "test.target" in self.run(
                "systemctl", "list-units", "--state=active", "test.target", ok=None).split()

        with open(self.console, "wb") as console:
            self.process = subprocess.Popen(
                ["sh", "-ec", self.enter + 'exec "$@"', "sh", "systemd-nspawn", "--boot",
                 "--directory=" + self.system.root, "--machine=s3", "--register=no", "--keep-unit",
                 "--network-bridge=eth0", "--resolv-conf=off", "--link-journal=no",
                 "--console=read-only", f"--bind={self.disk}:/disk", *options, "--",
                 "--unit=test.target", "--show-status=true"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)
        self.test.require(harness.wait_for(lambda: self.process.poll() or find_init(), LIMIT_S)[0]
                          and self.process.poll() is None, "it boots\n" + self.said())

    def said(self):
        return pathlib.Path(self.console).read_text(errors="replace")

    def run(self, *argv, ok=(0,)):
        return self.test.run(["nsenter", "-t", self.init, "-a", "env", "-i", "LC_ALL=C",
                              "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *argv], LIMIT_S, ok).text

    def daemons(self):
        return self.run("gluster-daemons", "list").split()

    def power_off(self):
        self.run("systemctl", "--no-block", "start", "poweroff.target", ok=None)
        self.process.wait(LIMIT_S)


class Writer(threading.Thread):
    def __init__(self, path):
        super().__init__(daemon=True)
        self.path, self.must_stop, self.count, self.longest_s = path, False, 0, 0

    def run(self):
        with open(self.path, "wb", buffering=0) as file:
            while not self.must_stop:
                began = time.monotonic()
                file.write(b"x")
                os.fsync(file.fileno())
                self.longest_s = max(self.longest_s, time.monotonic() - began)
                self.count += 1
                time.sleep(0.05)


def await_brick(test, pool):
    test.await_true(
        lambda: pool[0].try_gluster("volume", "heal", "v", "info").text.count(": Connected") == 3,
        "all three bricks serve", LIMIT_S)


def upgrade_leaves_bricks_running(test, pool, server):
    before = server.daemons()
    text = server.run("sh", "-c", "dpkg -i /var/tmp/mortar-client_*.deb /var/tmp/mortar-server_*")
    test.equal(server.daemons(), [word.replace("current", "outdated") for word in before],
               "the same processes")
    test.check("gluster-daemons restart" in text, "the installation says so\n" + text)
    server.run("gluster-daemons", "restart")
    test.await_true(lambda: server.daemons()[1::3] == ["current"] * 2,
                    "the brick and the heal daemon run the new program", LIMIT_S)
    await_brick(test, pool)
    test.check("unset environment" not in server.run("journalctl", "-u", "glusterd").lower(),
               "the unit's variables are set")
    test.check("rpc-statd.service" in server.run("systemctl", "show", "-p", "Wants", "glusterd"),
               "rpc.statd starts with glusterd")


def shutdown_ends_bricks_first(test, pool, server):
    writer = Writer(pool.mount("v", "genuine").dir + "/f")
    writer.start()
    copy = server.disk + "/srv/brick/f"
    test.await_true(lambda: os.path.exists(copy) and os.path.getsize(copy),
                    "the client writes to the container's brick", LIMIT_S)
    server.power_off()
    count = writer.count
    test.await_true(lambda: writer.count > count + 1, "writes go on", LIMIT_S)
    writer.must_stop = True
    writer.join()
    print(f"  the longest write took {writer.longest_s:.2f} s", flush=True)
    test.timed(writer.longest_s < 10, "the client does not wait for its ping timeout")
    test.equal(pathlib.Path(server.disk, "running").read_text(), "", "what outlived the network")
    test.check("Unmounted" in server.said() and "Failed unmounting" not in server.said(),
               "the disk is unmounted\n" + server.said())


def boot_starts_bricks(test, pool, server):
    server.boot()
    await_brick(test, pool)


def removal_ends_every_daemon(test, _, server):
    server.run("dpkg", "--remove", "--force-depends", "mortar-server")
    test.equal(server.run("pgrep", "-a", "^gluster", ok=None), "", "processes left")
    server.power_off()


def can_run(test):
    if shutil.which("systemd-nspawn") and shutil.which("debootstrap"):
        return True
    test.skip("no systemd-nspawn or debootstrap")
    return False


def apt_install(system, *words):
    """Only this sees the host's network. The program must have called bare.keep_network."""
    system.run(["env", "DEBIAN_FRONTEND=noninteractive", *deb.APT, "install",
                "--no-install-recommends", *words], 900, system.outside)


def install(test):
    """Returns a minimal Debian with systemd and Mortar's packages, in which nothing has started."""
    system = bare.System(test)
    system.install(packages_wanted="apt")
    policy = system.path("usr/sbin/policy-rc.d")
    harness.write_text(policy, "#!/bin/sh\nexit 101\n")
    os.chmod(policy, 0o755)
    copies = [shutil.copy(package, system.path("var/tmp")) for package in deb.build_packages(test)]
    system.run(["apt-get", "-q", "update"], 900, system.outside)
    apt_install(system, *PACKAGES, *(path.removeprefix(system.root) for path in copies))
    os.unlink(policy)
    for name in "proc", "sys":
        test.run(["umount", "-l", system.path(name)])
    return system


def story(test):
    if not can_run(test):
        return
    with own_cgroups() as enter:
        with test.step("a pool with one server in a container", limit=1500):
            pool = cluster.Cluster(test, servers=2)
            server = Container(test, install(test), enter)
            server.boot()
            test.await_true(lambda: "UUID" in server.run("gluster", "pool", "list", ok=None), "s3")
            server.run("gluster", "peer", "accept", pool[0].address)
            pool[0].gluster("peer", "probe", "s3")
            pool[0].gluster("volume", "create", "v", "replica", "3",
                            *(brick.name for brick in pool.new_bricks(2)), "s3:/srv/brick", "force")
            pool[0].gluster("volume", "start", "v")
        if test.failed:
            return
        for case in (upgrade_leaves_bricks_running, shutdown_ends_bricks_first, boot_starts_bricks,
                     removal_ends_every_daemon):
            with test.step(case.__name__, limit=900):
                case(test, pool, server)


if __name__ == "__main__":
    bare.keep_network()
    harness.main(story, __doc__)
