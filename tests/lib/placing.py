# SPDX-License-Identifier: LGPL-2.1-or-later
"""Small loop disks for `gluster pool add-disk`, and a view of what Mortar does with them."""
import json
import os
import pathlib
from xml.etree import ElementTree

import cluster
import power

MIB = 1 << 20
LIMIT_S = 180
XFS_MIN_MIB = 300


class Disk(power.Disk):
    def __init__(self, server, mib=64, kind="ext4"):
        self.server, self.test = server, server.test
        memory = self.test.fresh_dir("fs")
        self.dir, self.image = f"{server.dir}/{os.path.basename(memory)}", memory + "/image"
        self.name = f"{server.name}:{self.dir}"
        flags = "-m 0 -b 4096 -I 512" if kind == "ext4" else "--unsupported" * (mib < XFS_MIN_MIB)
        flags = "--mixed" * (mib < XFS_MIN_MIB) if kind == "btrfs" else flags
        self.test.run(["sh", "-ec", f"""mount -t tmpfs -o size={mib + 4}m image {memory}
                       mkdir {self.dir}
                       truncate -s {mib}M {self.image}; mkfs.{kind} -q {flags} {self.image}"""])
        self.mount()

    def add(self, *words):
        self.server.gluster("pool", "add-disk", self.name, *words)
        return self

    def bytes_written(self):
        self.test.run(["sync", "-f", self.dir])
        device = os.stat(self.dir).st_dev
        counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        return 512 * int(counters.read_text().split()[6])

    def fail(self):
        """For good. Its bricks are killed, as their next health check would end them."""
        bricks = [brick for pattern in ("mortar-*/*", "mortar-*/.mortar-snapshots/*/brick")
                  for brick in pathlib.Path(self.dir).glob(pattern)]
        self.shut_down(False)
        cluster.kill([pid for brick in bricks for pid in self.server.pids(str(brick))])


def state(server):
    return json.loads(server.gluster("pool", "disks", "--json"))


def row_of(server, disk):
    row, = (row for row in state(server)["disks"] if row["name"] == disk.name)
    return row


def bricks(server, volume):
    info = ElementTree.fromstring(server.gluster("volume", "info", volume, "--xml"))
    return [brick.findtext("name") for brick in info.iter("brick")]


def create(clinic, layout, servers=3, **more):
    disks = [Disk(server, **more).add() for server in clinic.pool.servers[:servers]]
    clinic.here.gluster("volume", "create", "v", *layout.split(), "auto")
    clinic.here.gluster("volume", "start", "v")
    return disks, clinic.pool.mount("v")


def clear(clinic, mount):
    clinic.delete("v", mount)
    for row in state(clinic.here)["disks"]:
        clinic.here.gluster("pool", "remove-disk", row["name"])


def restore(server, snapshot, volume, mount):
    mount.umount()
    server.gluster("volume", "stop", volume)
    server.gluster("snapshot", "restore", snapshot)
    server.gluster("volume", "start", volume)
    mount.mount()


def await_plan(server, limit_s=LIMIT_S):
    server.test.await_true(lambda: not any(row["plan"] for row in state(server)["managed"]),
                           lambda: "the plan ends: " + server.gluster("pool", "disks"),
                           limit_s, 1)


def populate(root, count, size):
    files = {f"d{number % 3}/f{number}": os.urandom(size) for number in range(count)}
    for name, data in files.items():
        pathlib.Path(root, name).parent.mkdir(exist_ok=True)
        pathlib.Path(root, name).write_bytes(data)
    return files


def holders(brick_names, name, data):
    """The servers whose bricks have the file's data."""
    places = [(brick.split(":")[0], pathlib.Path(brick.split(":")[1], name))
              for brick in brick_names]
    return {host for host, path in places if path.exists() and path.read_bytes() == data}


def check_files(server, volume, root, files, replicas=None):
    names = bricks(server, volume)
    server.test.equal([name for name, data in files.items()
                       if pathlib.Path(root, name).read_bytes() != data
                       or replicas and len(holders(names, name, data)) != replicas], [],
                      "files that are wrong, or lack a replica")
