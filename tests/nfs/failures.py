#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Kills the NFS server and bricks, and changes the volume, while a client writes as a hard mount
does. Handles and cookies stay valid, and no committed byte is lost."""
import concurrent.futures
import os
import random
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management
import nfs

BLOCK, BATCH = 5000, 8


class HardClient(nfs.Client):
    def run(self, *args):
        while True:
            try:
                self.sock = self.sock or nfs.Client("s1").sock
                return super().run(*args)
            except (ConnectionError, management.Refused):
                self.sock = None
            except nfs.Error as error:
                if error.args[0] != nfs.JUKEBOX:
                    raise
            time.sleep(0.1)


def block(number):
    return random.Random(number).randbytes(BLOCK)


class Writer:
    def __init__(self, file):
        self.file, self.committed, self.must_stop = file, 0, False

    def run(self):
        client = HardClient("s1")
        while not self.must_stop:
            verifiers = {client.write(self.file, block(number), number * BLOCK)
                         for number in range(self.committed, self.committed + BATCH)}
            if verifiers == {client.commit(self.file)}:
                self.committed += BATCH
            time.sleep(0.01)

    def advances(self):
        goal = self.committed + 3 * BATCH
        return harness.wait_for(lambda: self.committed >= goal, nfs.LIMIT_S)[0]


def state_survives(test, root, name, fault, may_move):
    """A listing that moves to another brick goes on with new cookies, in that brick's order. The
    gfid selects the brick, so several directories are listed."""
    def seen(entries):
        names = sorted((one.name, one.fileid, one.handle) for one in entries)
        return names if may_move else entries

    client = HardClient("s1")
    homes = [client.mkdir(root, f"{name} {number}") for number in range(6)]
    files = [client.create(home, str(number)) for home in homes for number in range(20)]
    listings, verifier = [client.list(home) for home in homes], client.write(files[0], b"unstable")
    fault()
    nfs.eventually(test, lambda: client.commit(files[0]) != verifier, True, "a new verifier")
    for home, entries in zip(homes, listings):
        test.equal(seen(client.list(home, entries[9].cookie)), seen(entries[10:]),
                   "a cookie leads to the same names and handles")
    return files


def committed_data_survives(test, root, faults):
    client = HardClient("s1")
    writer = Writer(client.create(root, "data"))
    with concurrent.futures.ThreadPoolExecutor() as executor:
        running = executor.submit(writer.run)
        try:
            for fault in faults:
                fault()
                test.require(writer.advances(), "writing goes on")
        finally:
            writer.must_stop = True
            running.result()
    test.equal([number for number in range(writer.committed)
                if client.read(writer.file, number * BLOCK, BLOCK)[0] != block(number)], [],
               f"all {writer.committed} committed blocks are intact")


def failed_sync_is_reported(test, server, root):
    client = HardClient("s1")
    file = client.create(root, "unsynced")
    verifier = client.write(file, b"data")
    for key, value in (("error-fops", "fsync"), ("error-number", "EIO"), ("error-failure", "100"),
                       ("error-gen", "posix")):
        server.gluster("volume", "set", "v", "debug." + key, value)
    nfs.eventually(test, lambda: nfs.status(client.commit, file), nfs.IO, "COMMIT fails")
    server.gluster("volume", "reset", "v", "debug.error-gen")
    nfs.eventually(test, lambda: nfs.status(client.commit, file), 0, "COMMIT works again")
    test.check(client.commit(file) != verifier, "other writers learn of the loss")


def finished_change_is_not_repeated(test, pool, root):
    """A client that is told to try again gets NOENT from its second RMDIR."""
    client = HardClient("s1")
    client.mkdir(root, "removed")
    pool[0].gluster("volume", "set", "v", *"""
        cluster.quorum-wait 1  delay-gen.enable fsyncdir  delay-gen.delay-percentage 100
        delay-gen.delay-duration 2000000  debug.delay-gen posix
        debug.trace client  debug.log-file yes  debug.include-ops FSYNCDIR""".split())
    with concurrent.futures.ThreadPoolExecutor() as executor:
        removal = executor.submit(nfs.status, client.run, nfs.RMDIR, root, "removed")
        test.await_true(lambda: "FSYNCDIR" in nfs.server_log(pool[0]), "the sync begins")
        for server in pool[1:]:
            server.kill()
        concurrent.futures.wait([removal], timeout=3)   # longer than a request waits for quorum
        for server in pool[1:]:
            server.start()
        test.equal(removal.result(), 0, "the result of RMDIR")
    for key in "debug.delay-gen", "debug.trace", "cluster.quorum-wait":
        pool[0].gluster("volume", "reset", "v", key)


def scenario(test):
    def kill_server():
        nfs.kill_server(pool[0])

    def restart_volume():
        pool[0].gluster("volume", "stop", "v")
        pool[0].gluster("volume", "start", "v")

    def edit_graph():
        for value in ("off", "on"):
            pool[0].gluster("volume", "set", "v", "performance.write-behind", value)

    def expand():
        bricks = pool.new_bricks(len(volume.bricks))
        pool[0].gluster("volume", "add-brick", "v", *(one.name for one in bricks), "force")
        pool[0].gluster("volume", "rebalance", "v", "start", "force")
        nfs.eventually(test, lambda: set(re.findall("completed|in progress|failed", pool[0].gluster(
            "volume", "rebalance", "v", "status"))), {"completed"}, "the rebalance completes")

    pool, volume = nfs.export(test)
    root, kill_brick, rounds = nfs.mount("s1", "/v"), volume.bricks[-1].kill, test.number(1, 8)
    for name, fault in (("the server", kill_server), ("a brick", kill_brick)):
        with test.step(name + " is killed", limit=200):
            may_move = fault is kill_brick and len(volume.bricks) > 1
            files = state_survives(test, root, name, fault, may_move)
    if len(pool.servers) == len(volume.bricks) == 3:
        with test.step("quorum is lost between a change and its sync", limit=200):
            finished_change_is_not_repeated(test, pool, root)
    with test.step("faults during writes", limit=200 * rounds):
        faults = [edit_graph, kill_server, kill_brick, restart_volume] * rounds
        committed_data_survives(test, root, [*faults, expand])
        test.equal({HardClient("s1").read(file)[0] for file in files}, {b"", b"unstable"},
                   "handles survive a rebalance")
    for server in pool.servers[1:]:
        test.equal(HardClient("s1").lookup(root, "data"),
                   nfs.Client(server.name).lookup(root, "data"), "handles work on " + server.name)
    with test.step("the disk fails", limit=200):
        failed_sync_is_reported(test, pool[0], root)
    nfs.check_clean_stop(test, pool[0], starts=2 + 2 * rounds)


nfs.main(scenario, __doc__)
