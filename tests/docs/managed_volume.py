#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The guide's procedures for a managed volume work as written."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import placing
from procedures import DATA, HELLO, LIMIT_S, lose_configuration, prepare_disk, reinstall_server2
from reader import ROOT, Reader, blocks


def recover(reader):
    brick = placing.bricks(reader.pool[0], "data")[0]
    lose_configuration(reader)
    code = blocks("restoring.md", "Every server has lost it")
    reader.run(code.replace("server1:/srv/disk1/brick", brick))
    for number in 1, 2, 3:
        reader.run(f"gluster pool add-disk server{number}:/srv/disk1")
    reader.run("gluster pool manage data")


def follow(test, reader):
    reader.follow("first-volume.md", "Prepare the disks", "Create the pool and the volume",
                  "Mount it", "Check")
    reinstall_server2(reader)
    reader.follow("replacing.md", "A reinstalled server")
    reader.run('cat /srv/disk1/*/*/hello.txt  # says "hello"', "server2")
    recover(reader)
    prepare_disk(reader, "server4")
    reader.follow("growing.md", "Add a server or disk")
    test.equal(len(placing.bricks(reader.pool[0], "data")), 12, "bricks on four servers")
    reader.follow("shrinking.md", "Drain a server or disk")
    reader.run("umount --lazy /srv/disk1", "server3")
    cluster.kill([pid for brick in placing.bricks(reader.pool[0], "data")
                  for pid in reader.hosts["server3"].pids(brick.split(":")[1])])
    prepare_disk(reader, "server3", "disk2")
    reader.follow("replacing.md", "Managed volumes")
    reader.run('cat /srv/disk2/*/*/hello.txt  # says "hello"', "server3")
    test.equal(HELLO.read_text(), "hello\n", "the file")
    reader.follow("home-directories.md")
    test.run(["umount", str(DATA), "/mnt/home"])


def main(test):
    if any(path.startswith(("/mnt/", "/srv/"))
           for path in (str(ROOT), harness.build_dir(), test.fresh_dir("any"))):
        test.skip("the guide's /mnt and /srv would hide this test's own files")
        return
    with test.step("create, recover, grow, drain and repair", LIMIT_S):
        follow(test, Reader(test))


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
