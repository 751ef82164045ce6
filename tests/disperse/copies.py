#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""copy_file_range works where the bricks cannot copy, and a stream makes them read ahead."""
import os
import pathlib
import re
import sys

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
                 for name in ("lib", "gfapi")]
import cluster
import glfs
import harness
import volumes

LAYOUTS = [("disperse 3 redundancy 1", {}), ("distribute 3", {}),
           ("disperse 3", {"features.shard": "on", "features.shard-block-size": "4MB"})]
SIZE, SKIPPED = (9 << 20) + 77, 13


def copy_all(copy_range):
    done = 0
    while (count := copy_range(SIZE)) > 0:
        done += count
    return done


def through_a_mount(folder, name):
    with open(folder / "source", "rb", 0) as source, open(folder / name, "wb", 0) as target:
        source.seek(SKIPPED)
        return copy_all(lambda count: os.copy_file_range(source.fileno(), target.fileno(), count))


def through_libgfapi(api, fs, name):
    source, target = api.open(fs, "source", os.O_RDONLY), api.creat(fs, name, os.O_WRONLY, 0o644)
    api.lseek(source, SKIPPED, os.SEEK_SET)
    done = copy_all(lambda count: api.copy_file_range(source, None, target, None, count, 0, None,
                                                      None, None))
    api.close(source)
    api.close(target)
    return done


def main(test):
    pool, data = cluster.Cluster(test, 1), os.urandom(SIZE)
    api = glfs.Api(volumes.library("ours"))
    for number, (layout, options) in enumerate(LAYOUTS):
        volume = pool.create(f"v{number}", layout, options)
        mount, fs = pool.mount(volume.name), api.connect(volume.name, pool[0].address)
        folder = pathlib.Path(mount.dir)
        (folder / "source").write_bytes(data)
        for name in "abc":      # on several sets, some land on another one
            test.equal((through_a_mount(folder, name), through_libgfapi(api, fs, name * 2)),
                       (SIZE - SKIPPED,) * 2, f"{layout}: the bytes that were copied")
            test.check((folder / name).read_bytes() == (folder / (name * 2)).read_bytes()
                       == data[SKIPPED:], f"{layout}: the copies")
        if number == 0:
            pool[0].gluster("volume", "statedump", volume.name)
            dumps = pathlib.Path(pool[0].run_dir, "gluster").glob("*.dump.*")
            test.check(any(re.search("^prefetched_bytes=[1-9]", dump.read_text(), re.M)
                           for dump in dumps), "a brick has read ahead")
        api.fini(fs)
        mount.umount()


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
