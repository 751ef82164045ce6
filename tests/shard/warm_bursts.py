#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The blocks of an open image stay locked and marked, and nothing else notices or waits for that.
`sim-stack warm-bursts` has the faults, the limits and the times."""
import contextlib
import glob
import json
import mmap
import os
import re
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE + "/../lib", HERE + "/../snapshot"]
import harness
import healing
import support

BLOCK, PAGE, LIMIT_S = 4 << 20, 4096, 600
OPTIONS = {"features.shard": "on", "features.shard-block-size": "4MB",
           "performance.strict-o-direct": "on"}


def marked(root):
    return sum(len(name) == 36 for name in os.listdir(root + "/.glusterfs/indices/dirty"))


class Guest:
    def __init__(self, site, volume, mount, name, blocks):
        self.site, self.test, self.bricks, self.blocks = site, site.test, volume.bricks, blocks
        self.root, self.name, self.page = mount.dir, name, mmap.mmap(-1, PAGE)
        self.fd = os.open(f"{mount.dir}/{name}", os.O_CREAT | os.O_RDWR | os.O_DIRECT)
        os.ftruncate(self.fd, blocks * BLOCK)

    def write(self):
        for block in range(self.blocks):
            os.pwrite(self.fd, self.page, block * BLOCK)

    def is_warm(self):
        return [marked(brick.dir) for brick in self.bricks] == [self.blocks] * 3

    def warm(self):
        """A small file's burst, which begins later, shows when ordinary ones would have ended."""
        self.page[:] = os.urandom(PAGE)

        def is_marked(path):
            return any(healing.xattrs_of(path, "trusted.afr.dirty")["trusted.afr.dirty"])

        def stays_marked():
            self.write()
            for _ in range(2):      # the blocks' syncs can take longer than the first
                healing.write(self.root + "/small", b"x")
                self.site.await_true(lambda: not any(
                    is_marked(brick.dir + name) for brick in self.bricks
                    for name in ("", "/small", "/.shard")), "bursts end")
            return self.is_warm()

        self.test.await_true(stays_marked, "the blocks are warm", LIMIT_S)

    @contextlib.contextmanager
    def running(self):
        """No block is ever idle for a minute, so whoever waits for that waits forever."""
        def run():
            while not done.wait(20):
                self.write()

        self.warm()
        done, thread = threading.Event(), threading.Thread(target=run, daemon=True)
        thread.start()
        try:
            yield
            self.test.check(thread.is_alive(), "no write of the guest fails")
        finally:
            done.set()
            thread.join()

    def check(self, path):
        with open(path, "rb", 0) as file:
            self.test.check(all(os.pread(file.fileno(), PAGE, block * BLOCK) == self.page[:]
                                for block in range(self.blocks)), f"the data of {path}")

    def close(self):
        os.close(self.fd)
        self.site.await_true(lambda: not any(map(healing.unfinished, self.bricks)), "no mark stays")


def requests(site, pattern):
    profile = site.here.gluster("volume", "profile", "v", "info", "cumulative")
    return sum(map(int, re.findall(rf"(\d+) +(?:{pattern})$", profile, re.MULTILINE)))


def they_are_no_pending_heals(test, site, guest):
    test.equal(json.loads(site.here.try_gluster("health", "--json").text)["status"], "healthy",
               "the pool's health")
    for view in ("info",), ("info", "summary"), ("statistics", "heal-count"):
        text = site.here.gluster("volume", "heal", "v", *view)
        test.equal(re.findall(r"Number of entries: (\d+)", text), ["0"] * 3, f"heal {view}")
    site.here.gluster("pool", "can-stop", "s2")
    test.check(guest.is_warm(), "looking at them does not end them")


def they_keep_their_read_leases(test, site, guest):
    """A profile would turn the leases off."""
    def bytes_sent():
        status = site.here.gluster("volume", "status", "v", "clients", "--xml")
        return sum(map(int, re.findall(r"<bytesWrite>(\d+)", status)))

    def reads_are_local():
        before, page = bytes_sent(), mmap.mmap(-1, PAGE)
        for block in [*range(guest.blocks)] * 50:
            os.preadv(guest.fd, [page], block * BLOCK)
            assert page[:] == guest.page[:]
        return bytes_sent() - before < 50 * PAGE

    for block in range(guest.blocks):   # a block of up to 128 KiB has no table of checksums to lend
        os.pwrite(guest.fd, guest.page, (block + 1) * BLOCK - PAGE)
    test.await_true(reads_are_local, "no block is read through a brick", 120)
    test.check(guest.is_warm(), "the blocks are still warm")


def another_client_clones_them(test, site, guest):
    for block in range(guest.blocks):   # only whole blocks are worth a clone
        os.pwrite(guest.fd, guest.page, (block + 1) * BLOCK - PAGE)
    site.here.gluster("volume", "profile", "v", "start")
    other = site.mount("v")
    guest.warm()
    before = requests(site, "COPY_FILE_RANGE")
    with open(other.dir + "/image", "rb") as source, open(other.dir + "/copy", "wb") as target:
        while os.copy_file_range(source.fileno(), target.fileno(), 1 << 30):
            pass
    test.check(requests(site, "COPY_FILE_RANGE") - before >= 3 * guest.blocks, "the bricks copy")
    guest.check(other.dir + "/copy")
    other.umount()


def glusterfs_heals_and_writes_them(test, site, guest):
    other = site.pool.mount("v", "genuine", args=["--xlator-option=*replicate*.data-self-heal=on"])
    guest.check(other.dir + "/image")
    for block in range(guest.blocks):
        healing.write(other.dir + "/image", b"other", block * BLOCK + PAGE)
    other.umount()
    guest.check(guest.root + "/image")
    with open(guest.root + "/image", "rb", 0) as file:
        test.equal({os.pread(file.fileno(), 5, block * BLOCK + PAGE)
                    for block in range(guest.blocks)}, {b"other"}, "GlusterFS's writes")


def a_rolling_restart_ends(test, site, guest):
    site.here.run([support.cluster.program("ours", "gluster"), "--mode=script", "pool", "restart"],
                  limit=LIMIT_S)
    guest.check(guest.root + "/image")


def marked_blocks(root):
    return [path for path in glob.glob(root + "/.shard/*")
            if any(map(any, healing.xattrs_of(path, "trusted.afr.").values()))]


def main(test):
    with test.step("set up", LIMIT_S):
        site = support.Site(test)
        volume = site.volume("v", "replica 3", OPTIONS)
        mount = site.pool.mount("v", on=site.here)
        guest = Guest(site, volume, mount, "image", 8)
    for case in (they_are_no_pending_heals, they_keep_their_read_leases, another_client_clones_them,
                 glusterfs_heals_and_writes_them, a_rolling_restart_ends):
        with test.step(case.__name__.replace("_", " "), LIMIT_S), guest.running():
            case(test, site, guest)
    with test.step("a snapshot ends them first", LIMIT_S):
        guest.warm()
        site.take("one", "v")
        test.equal([marked_blocks(copy + "/brick") for copy in site.copies()], [[]] * 3, "marks")
        guest.check(site.open("one", "v").dir + "/image")
    with test.step("so does a brick that is stopped", LIMIT_S):
        guest.warm()
        site.here.gluster("volume", "reset-brick", "v", volume.bricks[1].name, "start")
        site.await_true(lambda: not site.pool[1].pids(volume.bricks[1].dir), "the brick stops")
        test.equal(marked_blocks(volume.bricks[1].dir), [], "its marks")
        site.here.gluster("volume", "start", "v", "force")
        guest.warm()
        guest.close()
    with test.step("writes to 500 warm blocks", LIMIT_S):
        guest = Guest(site, volume, mount, "large", 500)
        guest.warm()
        before = requests(site, "F?INODELK|F?XATTROP")
        guest.write()
        count = (requests(site, "F?INODELK|F?XATTROP") - before) // 3
        test.check(count < 250, f"only the mtime needs locks and marks: {count}")
        guest.close()


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
