# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool whose servers have disks that can share blocks, and checks on its snapshots."""
import json
import os
import subprocess
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import power
import trees

LIMIT_S = 120
MIB = 1 << 20
STORE = ".mortar-snapshots"
UNCACHED = ["--acl", "--attribute-timeout=0", "--entry-timeout=0"]
SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


class OtherDisk:
    """A loop disk with another file system than XFS."""

    def __init__(self, server, kind, mib=512):
        self.server, self.dir = server, f"{server.dir}/{kind}"
        image = server.test.fresh_dir("image") + "/image"
        server.test.run(["mount", "-t", "tmpfs", "-o", f"size={mib + 4}m", "image",
                         os.path.dirname(image)])
        with open(image, "wb") as file:
            file.truncate(mib * MIB)
        server.test.run(["mkfs." + kind, "-q", image])
        os.mkdir(self.dir)
        server.test.run(["mount", "-o", "loop", image, self.dir])

    def brick(self, name):
        return cluster.Brick(self.server, f"{self.dir}/{name}")


class Site:
    def __init__(self, test, servers=3, mib=1024):
        self.test, self.pool = test, cluster.Cluster(test, servers)
        self.disks = [power.Disk(server, mib) for server in self.pool.servers]
        self.here = self.pool[0]

    def volume(self, name, volume_type, options=None, disks=None, subvolumes=False):
        """Creates and starts it, with a brick on each disk in turn."""
        disks = disks or self.disks
        bricks = [disks[index % len(disks)].brick(f"{name}{index}")
                  for index in range(cluster.layout(volume_type)[1])]
        for brick in bricks if subvolumes else []:
            self.test.run(["btrfs", "subvolume", "create", brick.dir])
        return self.pool.create(name, volume_type, options, bricks)

    def mount(self, name, **more):
        return self.pool.mount(name, args=UNCACHED, **more)

    def snapshot(self, *words):
        return self.here.gluster("snapshot", *words)

    def json(self, *words):
        return json.loads(self.here.gluster("--json", "snapshot", *words))

    def take(self, name, volume, *words):
        self.snapshot("create", name, volume, "no-timestamp", *words)

    def open(self, name, volume, **more):
        """Activates and mounts a snapshot."""
        self.snapshot("activate", name, "force")
        return self.mount(f"/snaps/{name}/{volume}", **more)

    def restore(self, name, volume):
        self.here.gluster("volume", "stop", volume)
        self.snapshot("restore", name)
        self.here.gluster("volume", "start", volume)

    def refuses(self, line, text):
        result = self.here.try_gluster(*line.split())
        self.test.check(result.status != 0 and text in result.text,
                        f"'{line}' is refused with '{text}': {result.text.strip()}")

    def await_true(self, is_true, what):
        self.test.await_true(is_true, what)

    def await_pool(self):
        def is_whole(server):
            text = server.try_gluster("pool", "list").text
            return text.count("Connected") == len(self.pool.servers)

        self.await_true(lambda: all(map(is_whole, self.pool.servers)), "the pool is connected")

    def copies(self, disks=None):
        """The slots of copies on the disks."""
        stores = [f"{disk.dir}/{STORE}" for disk in disks or self.disks]
        return [f"{store}/{name}" for store in stores if os.path.isdir(store)
                for name in os.listdir(store)]

    def records(self, volume, server=None):
        with open(f"{(server or self.here).work}/vols/{volume}/info", encoding="utf-8") as file:
            return [json.loads(line.split("=", 1)[1]) for line in file
                    if line.startswith("mortar-snapshot-")]

    def check_tree(self, root, expected, what):
        self.test.equal(trees.differences(describe(root), expected), [], what)

    def check_mounted(self, name, expected, what):
        mount = self.mount(name)
        self.check_tree(mount.dir, expected, what)
        mount.umount()


def describe(root):
    return trees.snapshot(root)


def write_synced(path, data):
    with open(path, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def used_bytes(directory):
    subprocess.run(["sync", "-f", directory], check=True)
    status = os.statvfs(directory)
    return (status.f_blocks - status.f_bfree) * status.f_frsize
