#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Files that are mounted inside a distributed volume stay there while one server is down."""
import errno
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness


def story(test):
    pool = cluster.Cluster(test, servers=2)
    volume = pool.create("v", "distribute 2", {"network.ping-timeout": "3"})
    root, settings = pathlib.Path(pool.mount("v").dir), test.scratch + "/settings"
    harness.write_text(settings, "settings")
    for number in range(32):
        (root / f"file{number}").touch()
    plain, *covered = (root / one.name for one in pathlib.Path(volume.bricks[1].dir).glob("file*"))
    for path in covered:
        test.run(["mount", "--bind", settings, str(path)])
    pool[1].kill()
    test.await_true(lambda: harness.errno_of(os.stat, plain) == errno.ENOTCONN, "other names fail")
    test.equal({path.read_text() for path in covered}, {"settings"}, "the files during the outage")
    pool[1].start()
    test.await_true(lambda: not harness.errno_of(os.stat, plain), "the server is back")
    test.equal({path.read_text() for path in covered}, {"settings"}, "the files afterwards")
    test.run(["umount", *map(str, covered)])


harness.main(story, __doc__)
