# SPDX-License-Identifier: LGPL-2.1-or-later
"""Two sites that can take snapshots, each of one server, and volumes that can change roles."""
import contextlib
import pathlib
import re

from pairs import MOUNTING, UNCACHED, backups, clinics, sites, trees
import cluster
import power

MIB, PAGE = 1 << 20, 4096


def twin_sites(test, mib=2048):
    clinic = clinics.Clinic(test, 1)
    clinic.site = sites.Site(clinic.pool)
    clinic.site.listen(clinic.here)
    clinic.disks = [power.Disk(server, mib) for server in (clinic.here, clinic.site.server)]
    return clinic


class Twin:
    """One site's volume. `session` leads to the other's."""

    def __init__(self, clinic, disk, name, layout, options):
        self.clinic, self.disk, self.server, self.name = clinic, disk, disk.server, name
        self.session, self.mounted, self.root = None, None, None
        words, count = cluster.layout(layout)
        self.bricks = [disk.brick(f"{name}-{number}") for number in range(count)]
        self.volume("create", *words, *(brick.name for brick in self.bricks), "force")
        settings = {**clinics.ANY_DISK, **UNCACHED, **options}
        self.volume("set", *(word for pair in settings.items() for word in pair))
        self.volume("start")

    def volume(self, verb, *words):
        return self.server.gluster("volume", verb, self.name, *words)

    def geo(self, *words):
        return self.volume("geo-replication", *words)

    def try_geo(self, *words):
        return self.server.try_gluster("volume", "geo-replication", self.name, *words)

    def points(self):
        return re.findall(r"(?m)^\S+-point_\S+", self.geo("points"))

    def snapshots(self, label):
        names = self.server.gluster("snapshot", "list", self.name).split()
        return [name for name in names if label in name]

    def new_mount(self, name, args=MOUNTING):
        owner = self.clinic.pool if self.server is self.clinic.pool[0] else self.clinic.site
        return owner.mount(name, args=args)

    def mount(self, args=MOUNTING):
        self.mounted = self.new_mount(self.name, args)
        self.root = pathlib.Path(self.mounted.dir)

    @contextlib.contextmanager
    def opened(self, snapshot):
        self.server.gluster("snapshot", "activate", snapshot, "force")
        mount = self.new_mount(f"snaps/{snapshot}/{self.name}", ["--acl"])
        yield pathlib.Path(mount.dir)
        mount.umount()
        self.server.gluster("snapshot", "deactivate", snapshot)

    @contextlib.contextmanager
    def observed(self):
        """The clinic asks this site for its health."""
        here, self.clinic.here = self.clinic.here, self.server
        yield self.clinic
        self.clinic.here = here

    def tree(self):
        return trees.snapshot(str(self.root))

    def sent_bytes(self):
        """To the other site, over the connections of ssh that are open."""
        text = self.server.run(["ss", "-Hti", "dport = 22"]).text
        return sum(map(int, re.findall(r"bytes_acked:(\d+)", text)))


def make_twins(clinic, name, layouts=("distribute 1", "distribute 1"), options=backups.SHARDED):
    near, far = (Twin(clinic, disk, name + suffix, layout, options)
                 for disk, suffix, layout in zip(clinic.disks, ("", "2"), layouts))
    for one, other in (near, far), (far, near):
        one.session = sites.Session(one.server, one.name, f"{other.server.name}::{other.name}")
        one.session.has_points = True
    return near, far


@contextlib.contextmanager
def mounted_twins(*args):
    twins = make_twins(*args)
    for twin in twins:
        twin.mount()
    yield twins
    for twin in twins:
        twin.session.attempt("stop")
        twin.mounted.umount()
    for twin in twins:
        twin.server.try_gluster("snapshot", "delete", "volume", twin.name)
        twin.volume("stop")
        twin.volume("delete")
