#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With a thin arbiter either brick can serve alone, but not while it is out of date."""
import errno
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402

LIMIT_S, PORT = 240, 24100
VOLFILE = """
volume posix
  type storage/posix
  option directory {path}
end-volume
volume arbiter
  type features/thin-arbiter
  subvolumes posix
end-volume
volume {path}
  type features/locks
  subvolumes arbiter
end-volume
volume server
  type protocol/server
  option transport-type tcp
  option transport.socket.listen-port {port}
  option brick-host {host}
  option auth.addr.{path}.allow *
  subvolumes {path}
end-volume
"""


def blames_nobody(arbiter):
    marks = (healing.xattrs_of(path, "trusted.afr.") for path in healing.paths_in(arbiter.dir))
    return not any(any(value) for of_file in marks for value in of_file.values())


def is_refused(test, path):
    """Until its lease ends, the client may still have the current contents in its cache."""
    try:
        test.equal(healing.read(path), b"new", "a cached read")
    except OSError as error:
        test.equal(error.errno, errno.ENOTCONN, "the error of a read")
        return True
    return False


def run(test):
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        arbiter = cluster.Brick(pool.client, test.fresh_dir("arbiter"))
        other = test.brick("ours", dir=arbiter.dir, port=PORT,
                           volfile=VOLFILE.format(path=arbiter.dir, port=PORT, host="other"))
        options = {"client.ta-brick-port": str(PORT), "cluster.heal-timeout": "5",
                   "cluster.self-heal-daemon": "off"}
        bricks = pool.new_bricks(2)
        pool.create("v", "replica 2 thin-arbiter 1", options, [*bricks, arbiter])
        mount = pool.mount("v")
        path = mount.dir + "/file"
        healing.write(path, b"old")
    with test.step("another host's arbiter at its address is not used", LIMIT_S):
        test.await_true(lambda: b"but has reached brick" in healing.read(mount.log), "it refuses")
        other.stop()
        test.brick("ours", dir=arbiter.dir, port=PORT,
                   volfile=VOLFILE.format(path=arbiter.dir, port=PORT, host=pool.client.name))
        test.await_true(lambda: b"v-ta-2: connected to" in healing.read(mount.log), "the right one")
    with test.step("the first brick misses a write and is then alone", LIMIT_S):
        pool[0].kill()
        healing.write(path, b"new")
        test.check(not blames_nobody(arbiter), "the thin arbiter has recorded it")
        pool[0].start()
        pool[1].kill()
        test.await_true(lambda: is_refused(test, path), "reads fail", LIMIT_S // 2)
    with test.step("once healed, it serves alone", LIMIT_S):
        pool[1].start()
        pool[2].gluster("volume", "heal", "v", "enable")
        test.await_true(lambda: blames_nobody(arbiter), "it heals", LIMIT_S // 2)
        pool[1].kill()
        healing.write(path, b"er", 3)
        test.equal(healing.read(path), b"newer", "the file")


if __name__ == "__main__":
    harness.main(run, __doc__)
