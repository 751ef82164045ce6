#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The heal daemons of an unchanged volume rest, and still notice changes and failures."""
import os
import sys
import time
from xml.etree import ElementTree

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "bitrot"))
import cluster
import harness
import healing
import rot

SILENCE_S = 5       # longer than a brick tolerates from a daemon that may hold locks


def traffic(volume):
    """The bytes that the bricks have read from each connection."""
    status = ElementTree.fromstring(volume.command("status", "clients", "--xml"))
    return {(node.findtext("path"), client.findtext("hostname")): client.findtext("bytesRead")
            for node in status.iter("node") for client in node.iter("client")}


def rests(volume):
    """A resting daemon leaves the two bricks of other servers alone."""
    before = traffic(volume)
    time.sleep(SILENCE_S)
    after = traffic(volume)
    return before.keys() == after.keys() and len(before.items() & after.items()) >= 2


def stamps(volume):
    return [healing.read(brick.dir + "/.glusterfs/mortar/standing")[32:40]
            for brick in volume.bricks]


def main(test):
    pool = cluster.Cluster(test)
    with test.step("the daemons come to rest", 600):
        volumes = [healing.Replicas(pool, name, layout) for name, layout in (
            ("changed", "replica 3"), ("coded", "disperse 3"), ("cut", "replica 3"),
            ("rotting", "replica 3"))]
        for volume in volumes:
            healing.write(volume.dir + "/file", b"first")
        test.check(not rests(volumes[0]), "at first they send heartbeats")
        for volume in volumes:
            test.await_true(lambda one=volume: rests(one), volume.name + " rests", 300)
    for volume in volumes[:2]:
        with test.step(f"a change raises the stamps of {volume.name}", 120):
            before, began = stamps(volume), time.monotonic()
            healing.write(volume.dir + "/file", b"second")
            test.await_true(lambda one=volume, old=before: all(map(bytes.__gt__, stamps(one), old)),
                            "they rise")
            test.timed(time.monotonic() - began < 4, "as soon as without a rest")
    with test.step("a block that a scrub finds bad is repaired", 120):
        volume, began = volumes[3], time.monotonic()
        copy = volume.bricks[1].dir + "/file"
        rot.flip(copy, 0)
        pool[0].gluster("volume", "bitrot", volume.name, "scrub", "ondemand")
        test.await_true(lambda: healing.read(copy) == b"first", "it is", 90)
        test.timed(time.monotonic() - began < 20, "before a resting daemon's next crawl")
    with test.step("a write that only the client could not deliver is healed", 300):
        volume = volumes[2]
        pool.cut(pool.client, [pool[2]])
        healing.write(volume.dir + "/file", b"third")
        began = time.monotonic()
        test.await_true(lambda: healing.read(volume.bricks[2].dir + "/file") == b"third", "it is")
        test.timed(time.monotonic() - began < 20, "before a resting daemon's next crawl")
        pool.reconnect()
        volume.check_healed()


harness.main(main, __doc__)
