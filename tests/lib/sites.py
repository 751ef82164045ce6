# SPDX-License-Identifier: LGPL-2.1-or-later
"""A second site for geo-replication: a pool of its own, with an sshd. Every server gets a home
directory that belongs to the test.

    site = sites.Site(pool)
    session = site.session("v", "copy")
    session.command("create", "push-pem")
"""
import os
import pwd
import re
import shutil
import subprocess
import time

import cluster
import harness

SSHD = "/usr/sbin/sshd"
LIMIT_S = 90


def is_possible():
    return os.path.exists(SSHD)


class Site:
    def __init__(self, pool, number=None):
        self.pool, self.test, self.sshds = pool, pool.test, {}
        self.test.require(is_possible(), "openssh-server is installed")
        self.server = cluster.Server(pool, number or len(pool.servers) + 1, pool.kind).start()
        self.dir = self.test.fresh_dir("ssh")
        for name in "host", "admin":
            self.test.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f",
                           f"{self.dir}/{name}"])
        for server in [*pool.servers, self.server]:
            self.furnish(server)
        self.listen(self.server)

    def furnish(self, server):
        os.makedirs(self.home(server) + "/.ssh", 0o700)
        shutil.copy(self.dir + "/admin.pub", self.home(server) + "/.ssh/authorized_keys")
        shutil.copy(self.dir + "/admin", self.home(server) + "/.ssh/id_ed25519")
        server.run(["mount", "--bind", self.home(server), pwd.getpwuid(0).pw_dir])

    def add_server(self, number):
        server = cluster.Server(self.pool, number, "ours").start()
        self.furnish(server)
        self.listen(server)
        self.server.gluster("peer", "probe", server.name)
        return server

    def add_account(self, name, uid):
        """Returns its authorized_keys. It may be unable to reach the build, so it gets a copy."""
        run_dir, passwd = self.server.run_dir, f"{self.dir}/passwd-{name}"
        os.makedirs(f"{run_dir}/{name}/.ssh", 0o700)
        keys = shutil.copy(self.dir + "/admin.pub", f"{run_dir}/{name}/.ssh/authorized_keys")
        self.test.run(["chown", "-R", f"{uid}:{uid}", f"{run_dir}/{name}"])
        shutil.copy(cluster.program("ours", "glusterfs"), run_dir + "/glusterfs")
        for path in run_dir, run_dir + "/glusterfs":
            os.chmod(path, 0o755)
        harness.write_text(passwd, self.server.run(["cat", "/etc/passwd"]).text +
                           f"{name}:*:{uid}:{uid}::/run/{name}:/bin/sh\n")
        os.chmod(passwd, 0o644)
        self.server.run(["mount", "--bind", passwd, "/etc/passwd"])
        return keys

    def home(self, server):
        return f"{self.dir}/{server.name}"

    def listen(self, server):
        os.makedirs(server.run_dir + "/sshd", exist_ok=True)
        programs = os.path.dirname(cluster.program(server.kind, "glusterfs"))
        options = [f"ListenAddress={server.address}", "StrictModes=no", "UsePAM=no", "PidFile=none",
                   "KexAlgorithms=curve25519-sha256",  # much cheaper than the default
                   f"SetEnv=PATH=/run:{programs}:/usr/bin:/bin"]
        self.sshds[server] = subprocess.Popen(
            [*server.prefix, SSHD, "-D", "-f", "/dev/null", "-h", self.dir + "/host", "-E",
             f"{self.dir}/{server.name}.log", *("-o" + option for option in options)])
        self.test.await_true(lambda: ":0016 " in server.run(["cat", "/proc/net/tcp"]).text, "sshd")

    def stop_listening(self, server):
        """The connections that there are stay."""
        self.sshds[server].terminate()
        self.sshds.pop(server).wait()

    def create(self, name, volume_type="distribute 1", options=None, bricks=None):
        words, count = cluster.layout(volume_type)
        bricks = bricks or self.pool.new_bricks(count, [self.server])
        self.server.gluster("volume", "create", name, *words, *(b.name for b in bricks), "force")
        for key, value in {"storage.reserve": "0", **(options or {})}.items():
            self.server.gluster("volume", "set", name, key, value)
        self.server.gluster("volume", "start", name)
        return bricks

    def mount(self, name, args=(), kind="ours"):
        servers, self.pool.servers = self.pool.servers, [self.server]
        try:
            return self.pool.mount(name, kind, args=args)
        finally:
            self.pool.servers = servers

    def session(self, primary, secondary, user=None):
        host = f"{user}@{self.server.name}" if user else self.server.name
        return Session(self.pool[0], primary, f"{host}::{secondary}")

    def glusterfs_session(self, primary, secondary, rsync=None):
        """Creates it in a pool of GlusterFS. That needs MORTAR_ROUNDS=soak, for the real gsyncd.
        The servers lack the hook script that push-pem runs. With rsync 3.5 its files stay empty,
        so it uses tar unless it is given an older program."""
        here, session = self.pool[0], self.session(primary, secondary)
        for server in here, self.server:
            server.run(["mount", "-t", "tmpfs", "-o", "size=256m", "gsyncd", "/var/lib/misc"])
            if rsync:
                server.run(["mount", "--bind", rsync, "/usr/bin/rsync"])
        here.run(["ssh", "-oStrictHostKeyChecking=accept-new", self.server.name, "true"])
        here.gluster("system::", "execute", "gsec_create")
        with open(self.home(self.server) + "/.ssh/authorized_keys", "ab") as keys, open(
                here.work + "/geo-replication/common_secret.pem.pub", "rb") as theirs:
            keys.write(theirs.read())
        session.command("create", "force")
        if not rsync:
            session.command("config", "sync-method", "tarssh")
        return session

    def received(self):
        """The bytes that the server has got from the network, also from its mounts."""
        line = re.search(r"eth0: *(\d+)", self.server.run(["cat", "/proc/net/dev"]).text)
        return int(line[1])


class Session:
    """It copies live files on any file system, unless `has_points` is set."""

    def __init__(self, server, primary, secondary):
        self.has_points = False
        self.server, self.words = server, ("volume", "geo-replication", primary, secondary)

    def command(self, *words):
        text = self.server.gluster(*self.words, *words)
        if words[0] == "create" and not self.has_points and self.server.kind == "ours":
            self.attempt("config", "point-interval", "0")  # earlier releases refuse it
        return text

    def attempt(self, *words):
        return self.server.try_gluster(*self.words, *words)

    def start(self, *flags):
        self.command("create", "push-pem", *flags)
        self.command("start", *flags)
        return self

    def await_status(self, pattern, what):
        is_there = harness.wait_for(
            lambda: re.search(pattern, self.command("status", "detail")) or time.sleep(0.3),
            LIMIT_S)
        self.server.test.require(is_there[0], f"{what}: {self.command('status', 'detail')}")

    def checkpoint(self):
        self.command("config", "checkpoint", "0")
        self.command("config", "checkpoint", "now")
        self.await_status(" Yes ", "the checkpoint completes")
