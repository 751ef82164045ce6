#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Changes that were acknowledged before a volume became read-only can still be synced."""
import errno
import os

import support
from support import cluster, harness, healing


def main(test):
    volume = support.Dispersed(cluster.Cluster(test, 1), "v", 2, 1)
    paths = [f"{volume.dir}/f{number}" for number in range(5)]
    with test.step("the volume becomes read-only during bursts", 120):
        fds = [os.open(path, os.O_CREAT | os.O_WRONLY) for path in paths]
        for fd in fds:
            os.write(fd, b"acknowledged")
            os.close(os.dup(fd))
        os.mkdir(volume.dir + "/directory")
        os.chmod(paths[0], 0o600)
        volume.command("set", "features.read-only", "on")
        test.equal([harness.errno_of(os.fsync, fd) for fd in fds], [0] * len(fds), "the syncs")
        meta = os.open(volume.dir + "/.meta", os.O_RDONLY)
        test.equal(harness.errno_of(os.fsync, meta), 0, "the sync of the whole mount")
        os.close(meta)
    with test.step("new changes are refused, and nothing is left to heal", 120):
        test.equal(harness.errno_of(lambda: (os.write(fds[0], b"late"), os.fsync(fds[0]))),
                   errno.EROFS, "a write")
        test.equal(harness.errno_of(os.mkdir, volume.dir + "/late"), errno.EROFS, "a directory")
        for fd in fds:
            harness.errno_of(os.close, fd)
        other = volume.mount("ours")
        test.equal({healing.read(path.replace(volume.dir, other)) for path in paths},
                   {b"acknowledged"}, "the files")
        test.equal(len(os.listdir(other)), len(paths) + 1, "the names")
        volume.await_healed()


harness.main(main, __doc__)
