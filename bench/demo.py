#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Makes a volume with gluster, mounts it, runs fio on a local directory, on the mount and through
libgfapi and NFS, prints the table. Everything happens in namespaces and directories of its own and is
gone afterwards; an installed GlusterFS, running or not, is left alone."""
import argparse
import dataclasses
import functools
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster     # noqa: E402
import harness     # noqa: E402
import management  # noqa: E402
import nfs         # noqa: E402
import volumes     # noqa: E402
from gluster_bench import report, runner, suites    # noqa: E402
from gluster_bench.target import Target             # noqa: E402


def synced(pattern, block, settings, target):
    """NFS has no direct I/O on the server, so only writes that wait for the disk are comparable."""
    cached = dataclasses.replace(settings, direct=False)
    job = {**suites.data_file(cached, target, "cached", parts=2), **suites.duration(settings),
           "rw": pattern, "bs": block, "sync": 1}
    return {f"{pattern} {block}, 1 job": suites.sample_of(target.fio(job)[0])}


SUITE = suites.Suite("demo", "fio, O_DIRECT, default options", [
    suites.load(pattern, block, depth=depth) for block, depth in (("4k", 1), ("4k", 16), ("1m", 1))
    for pattern in ("randread", "randwrite")])
NFS_SUITE = suites.Suite("nfs", "fio, O_SYNC: every write waits for the disk", [
    functools.partial(synced, "randwrite", block) for block in ("4k", "1m")])
SETTINGS = suites.Settings(size_mib=256, seconds=0.7, rounds=1)
CLOSING = """
Mortar created a volume on one server, mounted it, and served it in three ways:
as a mount (FUSE), to a program without a mount (libgfapi), and over NFS. The
tables compare them with the disk that held the volume ("local", 1.00).
The runs are short, so a figure above 1.00 is noise, not a gain.
The volume is gone again, and Mortar has not been installed.

What to try next:
  sudo make demo-cluster      three servers, of which one fails and is repaired
  docs/guide/quick-start.md   install Mortar and create a volume of your own"""


class Server:
    """glusterd, and what its administrator types."""

    def __init__(self, test):
        self.test = test
        self.glusterd = management.Glusterd(test).start()
        self.mounts = {}                            # by volume

    def gluster(self, line):
        print("# gluster " + line, flush=True)
        said = self.test.run([os.path.join(harness.build_dir(), "src", "cli", "gluster"),
                              "--glusterd-sock=" + self.glusterd.socket, "--mode=script",
                              "--log-file=" + self.glusterd.home + "/cli.log", *line.split()],
                             limit=200)
        print(said.text.strip(), flush=True)

    def mount(self, volume):
        """Without mount(8), whose helper would have to be installed and edits updatedb.conf."""
        directory = self.test.fresh_dir("mount")
        words = ["-s", self.glusterd.address, "--volfile-id=/" + volume, directory]
        print("# glusterfs " + " ".join(words), flush=True)
        self.test.run([harness.program_path("ours", "glusterfs"),
                       "--log-file=%s/%s.log" % (self.glusterd.home, volume), *words], limit=200)
        self.mounts[volume] = directory
        return directory

    def serve(self, volume):
        """Gives the directory where it is mounted."""
        self.gluster("volume create %s %s:%s force" % (volume, self.glusterd.address,
                                                       self.test.fresh_dir("brick")))
        self.gluster("volume start " + volume)
        return self.mount(volume)

    def end(self):
        """Mounts, volumes with their bricks, glusterd."""
        for volume, directory in self.mounts.items():
            print("# umount " + directory, flush=True)
            self.test.run(["umount", directory])
            self.test.check(not os.path.ismount(directory), "the mount is gone")
            self.gluster("volume stop " + volume)
            self.gluster("volume delete " + volume)
        self.test.stop_all()


def story(test):
    harness.disown_orphans()
    with test.step("make a volume and mount it", limit=300):
        server = Server(test)
        helpers = os.path.join(harness.build_dir(), "bench")
        fuse = Target("FUSE", server.serve("demo"), helpers)
        nfs.start_rpcbind(cluster.Host(test, "the server", server.glusterd.address))
        server.gluster("volume set demo nfs.disable off")
        targets = [Target("local", test.fresh_dir("local"), helpers), fuse,
                   fuse.through_gfapi("libgfapi", **volumes.environment()),
                   fuse.through_gfapi("libgfapi, TCP", MORTAR_SAME_HOST="off", **volumes.environment())]
        plan = [(SUITE, targets), (NFS_SUITE, [targets[0], fuse, fuse.through_libnfs("NFS")])]
    with test.step("fio", limit=600):
        for suite, columns in plan:
            table = next(runner.run([suite], columns, SETTINGS))
            print("\n" + report.summary(table))
            test.equal(table.errors, {}, "every run succeeds")
        print("Each figure is one short run. gluster-bench repeats them and gives medians.")
        print("FUSE and libgfapi run on the server itself. Clients on other hosts, and NFS, use TCP.\n")
    with test.step("clean up", limit=120):
        # It keeps files open, and with them a passthrough lease that it has overlapped.
        server.gluster("volume set demo nfs.disable on")
        server.end()


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--closing", action="store_const", const=CLOSING,
                        help="end with what was shown, not with the count of checks")


harness.main(story, __doc__, add_arguments, leases=True)
