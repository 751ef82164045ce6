# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool with default settings, and what root and ordinary users of its hosts can try."""
import pathlib
import re
import shlex
import shutil

import clinic as clinics
import cluster
import harness
import nfs

BUILD = harness.build_dir()
SECRET = "only for root"
EXPORTED = {"nfs.register-with-portmap": "off", **nfs.EXPORTED}
USER = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
# As a file server does it. The library logs to stderr, as in QEMU.
READ_AS_ROOT = """
import ctypes, sys
api = ctypes.CDLL(sys.argv[1])
api.glfs_new.restype = api.glfs_open.restype = ctypes.c_void_p
fs, data = ctypes.c_void_p(api.glfs_new(sys.argv[3].encode())), ctypes.create_string_buffer(99)
api.glfs_set_volfile_server(fs, b"tcp", sys.argv[2].encode(), 24007)
if sys.argv[2].startswith("/"):
    fs = ctypes.c_void_p(api.glfs_new(sys.argv[3].encode()))
    api.glfs_set_volfile(fs, sys.argv[2].encode())
api.glfs_set_logging(fs, b"-", 4)
if api.glfs_init(fs) == 0 and api.glfs_setfsuid(0) == 0 and (fd := api.glfs_open(fs, b"secret", 0)):
    api.glfs_read(ctypes.c_void_p(fd), data, 99, 0)
    print(data.value.decode(), flush=True)
    sys.stdin.read()
"""


def own_accounts(test):
    """Before the pool is made: lets the test change /etc/group for all of its hosts."""
    layers = test.fresh_dir("etc")
    test.run(["sh", "-ec", "mkdir upper work; mount -t overlay -o "
              "lowerdir=/etc,upperdir=$PWD/upper,workdir=$PWD/work overlay /etc"], cwd=layers)


class Site(clinics.Clinic):
    """`near` and `far` are hosts without glusterd. Every user can run the programs in `public`."""

    def __init__(self, test, servers=2, kind="ours"):
        super().__init__(test, servers, kind=kind, probe=False, closed=True)
        self.near, self.far = (cluster.Server(self.pool, number, "ours") for number in (21, 22))
        self.public = test.fresh_dir("public")
        for name in "api/libgfapi.so.0", "cli/gluster":
            shutil.copy(f"{BUILD}/src/{name}", self.public)
        for server in self.pool.servers[1:]:
            server.accept()
            self.pool.probe(server)

    def gluster(self, line):
        return self.here.gluster(*shlex.split(line))

    def refuses(self, line, reason):
        result = self.here.try_gluster(*shlex.split(line))
        self.test.check(result.status != 0 and reason in result.text, f"{line}: {result.text}")

    def create(self, name, volume_type="distribute 1", options=None, bricks=None):
        """With a file that only root can read."""
        volume = super().create(name, volume_type, options, bricks)
        mount = self.pool.mount(name, self.pool.kind, on=self.here)
        path = pathlib.Path(mount.dir, "secret")
        path.touch(0o600)
        path.write_text(SECRET)
        mount.umount()
        return volume

    def reader(self, volume, as_user=False, server="s1"):
        return [*(USER if as_user else []), "/usr/bin/python3", "-c", READ_AS_ROOT,
                self.public + "/libgfapi.so.0", server, volume]

    def read(self, host, volume, as_user=False, server="s1"):
        """What a program on libgfapi prints. `server` may be the path of a volfile."""
        return host.run(self.reader(volume, as_user, server), ok=None, cwd="/").text

    def may_read(self, *args, **more):
        return SECRET in self.read(*args, **more)

    def ask(self, host, line, as_user=False):
        return host.run([*(USER if as_user else []), self.public + "/gluster", "--remote-host=s1",
                         "--log-file=/dev/null", *line.split()], ok=None, cwd="/")

    def read_over_nfs(self, host, volume, as_user=False):
        return host.run([*(USER if as_user else []), "timeout", "20", "nfs-cat",
                         f"nfs://s1/{volume}/secret?version=3&nfsport={nfs.PORT}"
                         f"&mountport={nfs.MOUNT_PORT}"], ok=None, cwd="/").text

    def follow(self, refusal, host=None):
        """Runs the command with which the refusal ends."""
        command = re.search(r"(?m)run: (gluster .*)$", refusal)
        self.test.require(command, "the refusal has a command: " + refusal)
        (host or self.here).gluster(*shlex.split(command[1])[1:])
        return command[1]

    def try_mount(self, host, volume):
        """Returns what mount(8) would print, or the secret."""
        path = self.test.fresh_dir("mount")
        return host.run(["sh", "-c", '"$0" -s s1 --volfile-id "$1" -l "$2.log" "$2" && '
                         '{ cat "$2/secret"; umount "$2"; }',
                         cluster.program("ours", "glusterfs"), volume, path], ok=None).text
