# SPDX-License-Identifier: LGPL-2.1-or-later
"""A volume in one configuration with two mounts, and a shell for the programs that use it."""
import os
import shutil

import cluster
import matrix
import monitoring
import power

HERE = os.path.dirname(os.path.abspath(__file__))
USER = 65534
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"]
LIMIT_S = 900
# `together A B ...` runs commands in parallel, and fails if one does. `same A B` compares words.
PRELUDE = """set -euo pipefail; shopt -s inherit_errexit
together() {
    local pids=() one
    for one; do eval "$one" & pids+=($!); done
    for one in "${pids[@]}"; do wait "$one"; done
}
same() { [ "$1" = "$2" ] || { echo "${3-}: got '$1', expected '$2'"; exit 1; }; }
"""


class Servers:
    """Three servers with XFS disks. They serve all configurations."""

    def __init__(self, test):
        self.test, self.pool = test, cluster.Cluster(test, 3)
        self.disks = [power.Disk(server, 4096) for server in self.pool.servers]
        self.certificate, self.key = monitoring.certificate(test, "DNS:s1")
        shutil.copytree(HERE + "/../../packaging/groups", self.pool[0].work + "/groups",
                        dirs_exist_ok=True)


class Workplace:
    """`top` is where programs work, and `other` the same directory through another mount."""
    layout, is_user = "local", False

    def __init__(self, test, top, other):
        self.test, self.top, self.other = test, top, other
        self.local = test.fresh_dir("local")
        os.chmod(self.local, 0o777)
        for name in ("mixed_io.py", "lmdb_accounts.py", "shared_directories.py"):
            # A user may not reach the source.
            shutil.copy(f"{HERE}/{name}", self.local)

    def shell(self, script, as_user=None, **variables):
        prefix = AS_USER if (self.is_user if as_user is None else as_user) else []
        env = {"TOP": self.top, "OTHER": self.other, "LOCAL": self.local, "HOME": self.local,
               "SEED": self.test.seed, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8",
               "MAKEFLAGS": "", **variables}
        return self.test.run([*prefix, "bash", "-c", 'eval "$SCRIPT"'], LIMIT_S, cwd=self.top,
                             env={"SCRIPT": PRELUDE + script,
                                  **{key: str(value) for key, value in env.items()}}).text


class Deployment(Workplace):
    def __init__(self, servers, configuration):
        self.servers, self.pool, self.configuration = servers, servers.pool, configuration
        self.name, self.layout = configuration.name, configuration.layout
        self.is_user, self.gluster = configuration.user, self.pool[0].gluster
        self.bricks = self.create_volume()
        whole = self.pool.mount(self.name)
        path = "/claims/one" if configuration.subdirectory else ""
        os.makedirs(whole.dir + path, exist_ok=True)
        if configuration.user:
            os.chown(whole.dir + path, USER, USER)
        self.enable_services(path or "/")
        own = self.pool.mount(self.name, on=self.pool[0] if configuration.same_host else None,
                              args=["--acl", f"--subdir-mount={path or '/'}"])
        self.mounts = [own, whole]
        super().__init__(servers.test, own.dir, whole.dir + path)

    def create_volume(self):
        volume_type, options = matrix.LAYOUTS[self.layout], {}
        if self.layout == "virt":   # the smallest blocks, so that the programs' files have several
            options |= {"group": "virt", "features.shard-block-size": "4MB"}
        if self.name.startswith("trash-"):
            options["features.trash"] = "on"
        if self.configuration.tls:
            options |= {"ssl.own-cert": self.servers.certificate,
                        "ssl.ca-list": self.servers.certificate,
                        "ssl.private-key": self.servers.key, "client.ssl": "on", "server.ssl": "on"}
        bricks = [self.servers.disks[index % 3].brick(f"{self.name}-{index}")
                  for index in range(cluster.layout(volume_type)[1])]
        return self.pool.create(self.name, volume_type, options, bricks).bricks

    def enable_services(self, path):
        if self.configuration.quota:
            self.gluster("volume", "quota", self.name, "enable")
            self.gluster("volume", "quota", self.name, "limit-usage", path, "3GB")
        if self.configuration.bitrot:
            self.gluster("volume", "bitrot", self.name, "enable")
            self.gluster("volume", "bitrot", self.name, "signing-time", "1")
        if self.configuration.journal:
            self.gluster("volume", "set", self.name, "changelog.changelog", "on")

    def disturb(self):
        """What the configuration's services do while a program runs."""
        if self.configuration.snapshot:
            self.gluster("snapshot", "delete", "volume", self.name)
            self.gluster("snapshot", "create", self.test.fresh_dir("snap").split("/")[-1],
                         self.name)
        if self.configuration.bitrot:
            self.pool[0].try_gluster("volume", "bitrot", self.name, "scrub", "ondemand")

    def remove(self):
        for mount in self.mounts:
            mount.umount()
        if self.configuration.snapshot:
            self.gluster("snapshot", "delete", "volume", self.name)
        self.gluster("volume", "stop", self.name)
        self.gluster("volume", "delete", self.name)
        self.test.run(["rm", "-rf", self.local, *(brick.dir for brick in self.bricks)])
