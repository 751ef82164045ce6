#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A flush reports the writes with O_DIRECT that a power cut has taken, and the changes of closed
files and directories, also if their mount crashes first or afterwards."""
import contextlib
import errno
import os
import pathlib
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import moving
import power

# The bricks cache the writes, and none is synced in the background.
CACHED = {"network.remote-dio": "on"}
VOLUMES = {"plain": ("distribute 3", CACHED),
           "shards": ("replica 3", {**CACHED, "cluster.post-op-delay-secs": "60",
                                    "features.shard": "on", "features.shard-block-size": "4MB"}),
           "dispersed": ("disperse 3 redundancy 1", {"disperse.eager-lock-timeout": "60"})}
OFFSET = 5 << 20        # in the second shard


def writer_of(test, path):
    return moving.Program(test, f"fd = os.open('{path}', os.O_RDWR | os.O_CREAT | os.O_DIRECT)",
                          "page = mmap.mmap(-1, 4096)", f"os.pwrite(fd, page, {OFFSET})",
                          "os.fsync(fd)", "page[:3] = b'new'", f"os.pwrite(fd, page, {OFFSET})")


def change_and_close(mount, name):
    """Returns the files and the directory that have unsynced changes, and a file without any."""
    top = mount.dir / name
    top.mkdir()
    (top / "buffered").write_bytes(b"new")
    writer_of(mount.test, top / "direct").end()
    (top / "synced").write_bytes(b"new")
    mount.test.equal(flushes(top / "synced"), [0, 0], "flushes before the cut")
    return [top / "buffered", top / "direct", top, top / "synced"]


def flushes(path):
    fd = os.open(path, os.O_RDONLY)
    errors = [harness.errno_of(os.fsync, fd) for _ in range(2)]
    os.close(fd)
    return errors


def is_connected(mount):
    with contextlib.suppress(OSError):
        return harness.bricks_connected(str(mount.dir)) == 3
    return False


def crash_all(mounts):
    cluster.kill([pid for mount in mounts for pid in mount.processes()])
    for mount in mounts:
        os.statvfs(mount.dir)


def story(test):
    harness.disown_orphans()
    clinic = clinics.Clinic(test, 4)    # the first has no brick
    disks = [power.Disk(server) for server in clinic.pool.servers[1:]]
    with test.step("writes, a crash, more writes, a power cut and a crash", limit=600):
        for name, (layout, options) in VOLUMES.items():
            clinic.create(name, layout, options, [one.brick(name) for one in disks])
        mounts = [moving.Mount(clinic.pool, volume=name) for name in VOLUMES]
        closed = [change_and_close(mount, "closed") for mount in mounts]
        harmless = [change_and_close(mount, "harmless") for mount in mounts]
        test.run(["sync", "-f", *(disk.dir for disk in disks)])    # the mounts cannot know
        early = [writer_of(test, mount.dir / "early") for mount in mounts]
        crash_all(mounts)
        for path in sum(harmless, []):
            test.equal(flushes(path), [0, 0], f"flushes of {path} on the same bricks")
        late = [writer_of(test, mount.dir / "late") for mount in mounts]
        power.cut(disks)
        power.restore(disks)
        test.await_true(lambda: all(map(is_connected, mounts)), "all bricks are connected", 90)
        crash_all(mounts)
    for name, mount, safe, lost, paths in zip(VOLUMES, mounts, early, late, closed):
        with test.step(name, limit=300):
            test.equal([lost.errno_of("os.fsync(fd)") for _ in range(2)], [errno.EIO, 0],
                       "flushes of the lost write")
            test.equal(safe.errno_of("os.fsync(fd)"), 0, "a flush of what the recovery has synced")
            test.equal(pathlib.Path(mount.dir, "early").read_bytes()[OFFSET:][:3], b"new", "that")
            test.equal(flushes(paths[0]), [errno.EIO, 0], "flushes of a closed file")
            mount.hand_over()
            test.equal(list(map(flushes, paths[1:])), [[errno.EIO, 0]] * 2 + [[0, 0]],
                       "flushes of the others, after a hand-over")
            safe.end()
            lost.end()
            mount.umount()


harness.main(story, __doc__)
