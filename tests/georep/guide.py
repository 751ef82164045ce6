#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Follows the guide's pages on geo-replication and failover, and restores a file from off site."""
import pathlib
import re
import sys

from twins import twin_sites
from pairs import harness
import cluster

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "docs"))
import reader

EXAMPLE_POINT = "copy-point_GMT-2027.03.01-23.57.10"
HELLO = pathlib.Path("/mnt/data/hello.txt")


class SiteReader(reader.Reader):
    def __init__(self, test):  # pylint: disable=super-init-not-called
        self.test, self.point, self.token = test, EXAMPLE_POINT, ""
        self.overlay(test, "/usr/sbin")
        test.run(["install", f"{reader.ROOT}/scripts/mount.glusterfs",
                  *(cluster.program("ours", name)
                    for name in ("gluster", "glusterfs", "gluster-join")),
                  "/usr/sbin"])
        clinic = twin_sites(test)
        self.clinic, self.pool = clinic, clinic.pool
        self.pool.is_closed = True
        self.hosts = {"server1": clinic.here, "far1": clinic.site.server,
                      "the client": self.pool.client}
        with open(self.pool.dir + "/hosts", "a", encoding="ascii") as hosts:
            hosts.writelines(f"{self.hosts[name].address} {name}\n" for name in ("server1", "far1"))
        self.run("gluster pool secure")
        clinic.create("data", "distribute 1", None, [clinic.disks[0].brick("data")])
        clinic.site.create("copy", bricks=[clinic.disks[1].brick("copy")])
        self.run("gluster client add client1 data")
        self.run("gluster-join server1 TOKEN; mount -t tmpfs -o size=64m mnt /mnt; "
                 "mkdir /mnt/data\n"
                 "mount -t glusterfs server1:/data /mnt/data", "the client")

    def run_line(self, host, line):
        super().run_line(host, line.replace(EXAMPLE_POINT, self.point))

    def choose_newest_point(self):
        points = self.hosts["far1"].gluster("volume", "geo-replication", "copy", "points")
        self.point = points.splitlines()[-1].split()[0]


def story(test):
    with test.step("a session", limit=300):
        guide = SiteReader(test)
        HELLO.write_text("hello\n", "ascii")
        guide.follow("geo-replication.md", "Set it up", "Check")
        guide.choose_newest_point()
    with test.step("the second site is secured", limit=300):
        guide.run("gluster volume allow copy all", "far1")
        guide.clinic.see("GEOREP_COPY_OPEN", "degraded", text="far1::copy")
        guide.run("gluster volume disallow copy all", "far1")
        guide.follow("failover.md", "Secured sites")
        guide.run('gluster health  # until it no longer says "GEOREP_COPY_OPEN"')
    with test.step("a file from an earlier point, and a rehearsal", limit=300):
        HELLO.unlink()
        guide.follow("geo-replication.md", "Check")
        guide.follow("backup.md", "Keep versions off site", "Restore a file from last week")
        test.equal(HELLO.read_text("ascii"), "hello\n", "the restored file")
        guide.follow("failover.md", "Rehearse")
    with test.step("a planned move, a disaster and the way back", limit=600):
        guide.run("gluster volume set data user.site first storage.gfid2path enable")
        guide.follow("failover.md", "Move on purpose", "Fail back", "After a disaster")
        options = re.findall(r"(?m)^  (\S+ \S+)$", guide.said)
        test.check("user.site first" in options and "gfid2path" not in guide.said, guide.said)
        pathlib.Path("/mnt/copy/hello.txt").write_text("from afar\n", "ascii")
        guide.follow("failover.md", "When the first site returns", "Fail back")
        test.equal(HELLO.read_text("ascii"), "from afar\n", "the second site's work")
        guide.run("umount /mnt/data /mnt/copy", "the client")


if __name__ == "__main__":
    harness.main(story, __doc__)
