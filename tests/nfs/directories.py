#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An NFS client learns of every name in a directory: a listing is whole or fails, whatever happens
to its brick, and the attributes show every change."""
import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import nfs
from nfs import Listing

# More than one batch of cluster/distribute from each replica set.
NAMES = sorted(f"{number:0250}" for number in range(800))


def own_disk(server):
    """Each ext4 has its own hash seed, so each brick lists in another order."""
    image, directory = server.test.fresh_dir("image"), server.dir + "/disk"
    server.test.run(["sh", "-ec", f"""
        mount -t tmpfs -o size=68m image {image}
        mkfs.ext4 -q -m0 -b4096 -I512 -N8192 {image}/disk 64M
        mkdir {directory}
        mount -o loop {image}/disk {directory}"""])
    return directory


@contextlib.contextmanager
def listed_brick_down(volume, directory):
    """The servers list from the first brick, and do so again once they have reconnected."""
    client = nfs.Client("s1")
    usual = client.page(directory)
    with volume.outage(0):
        yield
    volume.await_true(lambda: client.page(directory) == usual, "s1 lists from that brick again")


def listings_move_to_another_brick(test, volume, directory):
    client = nfs.Client("s1")
    listings = [Listing(client, directory, pages) for pages in (1, 2, 5)]
    with listed_brick_down(volume, directory):
        test.equal(Listing(client, directory, 0).finish(), NAMES, "a new listing")
        while running := [one for one in listings if not one.is_at_end]:
            for listing in running:
                client.page(directory, listing.cookie, 8192)    # its reply is lost
                listing.next_page()
    for listing in listings:
        test.equal(listing.finish(), NAMES, "each name once")


def another_server_continues_a_listing(test, _, directory):
    listing = Listing(nfs.Client("s1"), directory, 3)
    listing.client = nfs.Client("s2")
    test.equal(listing.finish(), NAMES, "each name once")


def lost_listing_fails(test, volume, directory):
    listing = Listing(nfs.Client("s1"), directory, 3)
    listing.client = nfs.Client("s3")
    with listed_brick_down(volume, directory):
        test.equal(listing.finish(), nfs.IO, "neither the brick nor the history is there")
    harness.wait_for(lambda: listing.finish() != nfs.IO, nfs.LIMIT_S)
    test.equal(listing.finish(), NAMES, "it goes on when the brick is back")


def listing_survives_a_new_disk(test, volume, directory):
    listing = Listing(nfs.Client("s1"), directory, 3)
    brick = volume.bricks[0]
    volume.command("reset-brick", brick.name, "start")
    spare = volume.pool[1].dir + "/disk/spare"
    test.run(["sh", "-ec", f"cp -a {brick.dir} {spare}; mount --bind {spare} {brick.dir}"])
    volume.command("start", "force")
    volume.await_clients()
    test.equal(listing.finish(), NAMES, "each name once")


def changes_claim_no_atomic_attributes(test, _, directory):
    client = nfs.Client("s1")
    reply = client.run(nfs.CREATE, directory, ".f", nfs.GUARDED, nfs.new_attr(0o644))
    file = reply.word() and reply.opaque()
    replies = [nfs.skip_attr(reply), client.run(nfs.SETATTR, file, nfs.new_attr(0o600), 0),
               nfs.skip_attr(client.run(nfs.LINK, file, directory, ".g")),
               client.run(nfs.RENAME, directory, ".g", directory, ".h"),
               client.run(nfs.REMOVE, directory, ".h")]
    test.equal([one.word() for one in replies], [0] * 5, "no attributes before the change")


def times_show_changes_despite_clocks(test, volume, _):
    client, root = nfs.Client("s1"), nfs.mount("s1", "/v")
    reply = client.run(nfs.MKDIR, root, "times", nfs.new_attr(0o777))
    directory = reply.word() and reply.opaque()
    test.equal(reply.word() and nfs.read_attr(reply), client.stat(directory), "MKDIR's attributes")
    ahead = cluster.Mount(volume.pool, "v", "ours", volume.pool.client, ())
    ahead.env.update(LD_PRELOAD=test.tool("clock-ahead.so"))
    ahead.mount()
    unchanged = 0
    for number in range(16):
        healing.write(f"{ahead.dir}/times/early-{number}", b"")
        before = client.stat(directory)
        healing.write(f"{volume.dir}/times/{number}", b"")
        unchanged += client.stat(directory) == before
    # Two digests of the bricks' times are the same once in 250,000 changes.
    test.check(unchanged <= 1, f"creates change the times: {unchanged} of 16 did not")
    test.equal(client.stat(directory), client.stat(directory), "nothing else does")


def scenario(test):
    pool = cluster.Cluster(test, 3)
    disks = [own_disk(server) for server in pool.servers]
    bricks = [cluster.Brick(server, f"{disk}/b{number}") for number in range(test.args.sets)
              for server, disk in zip(pool.servers, disks)]
    volume = healing.Replicas(pool, "v", f"{test.args.sets} x replica 3",
                              {**nfs.EXPORTED, "cluster.read-subvolume-index": "0"}, bricks=bricks)
    os.mkdir(volume.dir + "/d")
    for name in NAMES:
        os.mknod(f"{volume.dir}/d/{name}")
    directory = nfs.Client("s1").lookup(nfs.mount("s1", "/v"), "d")
    for check in (listings_move_to_another_brick, another_server_continues_a_listing,
                  lost_listing_fails, listing_survives_a_new_disk,
                  changes_claim_no_atomic_attributes, times_show_changes_despite_clocks):
        with test.step(check.__name__, limit=300):
            check(test, volume, directory)


harness.main(scenario, __doc__,
             lambda parser: parser.add_argument("--sets", type=int, default=1, help="replica sets"))
