#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`ls -l` on a dispersed volume needs no requests for each entry, and still sees changes."""
import os

import support


def listing(directory):
    return {entry.name: (entry.stat().st_size, entry.stat().st_mode & 0o777)
            for entry in os.scandir(directory)}


def await_rest(test, volume):
    def is_at_rest(brick):
        return all(name.startswith("xattrop-")
                   for name in os.listdir(brick.dir + "/.glusterfs/indices/xattrop"))

    test.await_true(lambda: all(map(is_at_rest, volume.bricks)), "the bursts end")


def entries_share_their_requests(test, volume):
    writer, costs = volume.mount(), {}
    for count in (40, 400):
        (writer.path / str(count)).mkdir()
        for number in range(count):
            os.mknod(writer.path / str(count) / str(number))
    await_rest(test, volume)
    reader = volume.mount()
    for count in (40, 400):
        before = support.counter(reader, "msgs_sent")
        lines = test.run(["ls", "-l", f"{reader.dir}/{count}"]).text.splitlines()
        costs[count] = support.counter(reader, "msgs_sent") - before
        test.equal(len(lines), count + 1, "lines")
    print(f"  requests by entries: {costs}")
    test.check(costs[400] - costs[40] < 360, "less than one request for each further entry")


def cached_listings_follow_changes(test, volume):
    writer, reader = volume.mount(), volume.mount()
    expected = {str(number): (0, 0o600) for number in range(20)}
    for name in expected:
        os.mknod(writer.path / name)

    def change(size):
        with open(writer.path / "1", "ab") as file:
            file.write(b"x")    # the fragments keep their length
        os.truncate(writer.path / "2", size)
        os.chmod(writer.path / "3", 0o600 + size)
        os.rename(writer.path / f"1{size}", writer.path / f"new{size}")
        expected.update({"1": (size, 0o600), "2": (size, 0o600), "3": (0, 0o600 + size),
                         f"new{size}": expected.pop(f"1{size}")})

    def compare(when):
        for mount in (reader, writer):
            test.equal(listing(mount.path), expected, when)

    for size in (1, 2):
        await_rest(test, volume)
        compare("at rest")
        change(size)
        compare("after changes")
    volume.server.gluster("volume", "heal", volume.name, "disable")
    await_rest(test, volume)
    compare("at rest")
    volume.server.gluster("volume", "reset-brick", volume.name, volume.bricks[0].name, "start")
    change(3)
    compare("without a brick")
    volume.server.gluster("volume", "start", volume.name, "force")
    test.await_true(lambda: support.counter(reader, "connected") == len(volume.bricks),
                    "the brick is back")
    compare("with a stale brick")


if __name__ == "__main__":
    support.main([entries_share_their_requests, cached_listings_follow_changes], __doc__)
