#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's signatures are checked once, and do not outlive a change."""
import errno
import os
import shutil

import rot

import cluster
import harness

SIGNATURE = "trusted.bit-rot.signature"
OWN = {"small": 5000, "large": 300000}


def check_new_checksums(test, pool, brick):
    server = pool[0]
    server.gluster("volume", "stop", "v")
    for name in OWN:
        rot.flip(f"{brick.dir}/{name}", 7)
    server.gluster("volume", "start", "v")
    server.gluster("snapshot", "create", "s", "v", "no-timestamp", "force")
    server.gluster("snapshot", "activate", "s")
    for volume in "snaps/s/v", "v":
        mount = pool.mount(volume, args=rot.UNCACHED)
        for name in OWN:
            test.equal(harness.errno_of(rot.read, f"{mount.dir}/{name}"), errno.EIO,
                       f"{name} in {volume}")


def restart_signer(server):
    """On a busy machine, GlusterFS's can miss its brick."""
    for verb in "disable", "enable":
        server.gluster("volume", "bitrot", "v", verb)


def main(test):
    pool = cluster.Cluster(test, 1, kind="genuine")
    server, names = pool[0], ("good", "rotten")

    def bitrot(*words):
        return server.gluster("volume", "bitrot", "v", *words)

    def replace_with(kind):
        server.kill()
        test.run(["rm", "-rf", server.run_dir + "/gluster/vols"])  # as a reboot does
        server.start(kind)
        server.gluster("volume", "start", "v", "force")
        return pool.mount("v", args=rot.UNCACHED)

    def await_signed():
        test.await_true(lambda: "Signing" not in bitrot("scrub", "status"), "signed")

    def is_signed(name):
        path = f"{brick.dir}/{name}"
        return SIGNATURE in os.listxattr(path) and os.getxattr(path, SIGNATURE)[0] == 1

    def write_until_signed(mount, name):
        """GlusterFS's signer can miss a file that is written while it starts, and never sign it."""
        for _ in range(6):
            rot.write(f"{mount.dir}/{name}", b"x" * 300000)
            if harness.wait_for(lambda: is_signed(name), 15)[0]:
                return
            os.unlink(f"{mount.dir}/{name}")
            restart_signer(server)
        raise harness.Failed(f"GlusterFS does not sign {name}")

    def change_unsigned(byte, added):
        replace_with("genuine").umount()
        bitrot("disable")
        mount = pool.mount("v", kind="genuine")
        for name, size in OWN.items():
            rot.write(f"{mount.dir}/{name}", byte * (size + added))
        mount.umount()
        bitrot("enable")

    def check_whole(byte, added):
        for _ in range(2):
            mount = replace_with("ours")
            for name, size in OWN.items():
                test.check(rot.read(f"{mount.dir}/{name}") == byte * (size + added),
                           name + " is whole")
            await_signed()
            mount.umount()

    with test.step("GlusterFS signs", limit=200):
        brick, = pool.create("v").bricks
        bitrot("enable")
        server.gluster("volume", "set", "v", "features.expiry-time", "1")
        mount = pool.mount("v", kind="genuine")
        for name in names:
            write_until_signed(mount, name)
        mount.umount()
        rot.flip(brick.dir + "/rotten", 7)
    with test.step("Mortar takes over", limit=200):
        mount = replace_with("ours")
        await_signed()
        test.equal(bitrot("scrub", "status").count("path: "), 1, "one file is damaged")
        test.equal(harness.errno_of(rot.read, mount.dir + "/rotten"), errno.EIO, "the rotten one")
        test.check(not is_signed("good"), "the old signature is gone")
        mount.umount()
    with test.step("GlusterFS changes a file that Mortar has signed", limit=200):
        mount = replace_with("genuine")
        rot.write(mount.dir + "/good", b"changed")
        mount.umount()
        mount = replace_with("ours")
        test.equal(rot.read(mount.dir + "/good", 0, 8), b"changedx", "it is not called bad")
        for name, size in OWN.items():
            rot.write(f"{mount.dir}/{name}", b"y" * size)
        await_signed()
        mount.umount()
    with test.step("GlusterFS changes files and leaves no xattr", limit=200):
        change_unsigned(b"z", 9)
        check_whole(b"z", 9)
    with test.step("the same, and its changelogs are deleted", limit=200):
        change_unsigned(b"w", 19)
        server.kill()
        shutil.rmtree(brick.dir + "/.glusterfs/changelogs")
        check_whole(b"w", 19)
    with test.step("a signature from before Mortar's enable ends with a write", limit=200):
        mount = replace_with("genuine")
        write_until_signed(mount, "late")
        mount.umount()
        bitrot("disable")
        mount = replace_with("ours")
        bitrot("enable")
        rot.write(mount.dir + "/late", b"changed")
        test.check(not is_signed("late"), "the signature is gone")
        mount.umount()
        replace_with("genuine").umount()
        mount = replace_with("ours")
        await_signed()
        test.equal(rot.read(mount.dir + "/late", 0, 8), b"changedx", "it is not called bad")
        mount.umount()
    with test.step("the new checksums count after a restart, and in a snapshot", limit=200):
        check_new_checksums(test, pool, brick)


if __name__ == "__main__":
    harness.main(main, __doc__)
