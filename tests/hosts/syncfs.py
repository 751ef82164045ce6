#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What a mount has changed survives a power cut after syncfs, glusterfs --sync, or an unmount."""
import errno
import mmap
import os
import pathlib
import re
import signal
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import power
from harness import syncfs

HELPER = pathlib.Path(__file__).resolve().parents[2] / "scripts/umount.fuse.glusterfs"
HAS_FUSEBLK = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 18)
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}


class Scene:
    def __init__(self, clinic, layout, options=None, fuseblk=False, args=(), on=None):
        self.clinic, self.test, self.files = clinic, clinic.test, {}
        self.disks = clinic.disks[:int(layout.split()[1])]
        name = os.path.basename(self.test.fresh_dir("brick"))
        self.bricks = [disk.brick(name) for disk in self.disks]
        clinic.create("v", layout, options, self.bricks)
        self.mount = clinic.pool.mount("v", on=on,
                                       args=[*["--fuseblk"] * (fuseblk and HAS_FUSEBLK), *args])
        self.root = pathlib.Path(self.mount.dir)
        self.await_bricks()
        self.test.run(["sync", "-f", *(disk.dir for disk in self.disks)])

    def await_bricks(self):
        self.test.await_true(lambda: harness.bricks_connected(self.mount.dir) == len(self.disks),
                             "all bricks are connected")

    def write(self, count):
        (self.root / "dir").mkdir()
        for number in range(count):
            data = self.files[f"dir/{number}"] = os.urandom(5000 if number else 5 << 20)
            (self.root / "dir/new").write_bytes(data)
            (self.root / "dir/new").rename(self.root / f"dir/{number}")
        return self

    def check_after_cut(self, open_file=None):
        for disk in self.disks:
            power.send_signal(disk.server, signal.SIGSTOP)
        if self.mount.is_running():
            self.mount.kill9()
        if open_file:
            harness.errno_of(open_file.close)
        self.test.run(["umount", "-il", self.mount.dir], ok=None)
        power.cut(self.disks)
        power.restore(self.disks)
        self.clinic.await_healthy()
        self.mount.mount()
        self.test.equal([name for name, data in self.files.items() if not (
            (self.root / name).exists() and (self.root / name).read_bytes() == data)], [], "losses")
        self.clinic.delete("v", self.mount)


def closed_and_open_files_survive(test, clinic):
    for layout, options, host in (
            ("replica 3", {}, None), ("disperse 3 redundancy 1", SHARDED, None),
            ("distribute 3", SHARDED, None), ("distribute 1", {}, clinic.here)):
        scene = Scene(clinic, layout, options, on=host)
        file = open(scene.root / "open", "wb", buffering=0)
        test.equal(syncfs(scene.mount), 0, "the first sync on " + layout)
        scene.write(10).files["open"] = b"held" * 3
        for _ in range(3):
            file.write(b"held")
        test.equal(syncfs(scene.mount), 0, "the second")
        scene.check_after_cut(file)


def mappings_survive(test, clinic):
    for host, fuseblk in (None, False), (clinic.here, False), (None, True):
        scene = Scene(clinic, "distribute 1", fuseblk=fuseblk, on=host)
        (scene.root / "mapped").write_bytes(bytes(1 << 20))
        with open(scene.root / "mapped", "r+b") as file:
            memory = mmap.mmap(file.fileno(), 0)
        for _ in range(2):
            memory[:] = scene.files["mapped"] = os.urandom(1 << 20)
            test.equal(syncfs(scene.mount), 0, "the sync")
        scene.check_after_cut(memory)


def a_sync_request_writes_mappings_back(test, clinic):
    """An fsync of .meta runs as SYNCFS does, but the kernel's flusher cannot come first."""
    scene = Scene(clinic, "distribute 1", fuseblk=True)
    (scene.root / "mapped").write_bytes(bytes(1 << 20))
    with open(scene.root / "mapped", "r+b") as file:
        memory = mmap.mmap(file.fileno(), 0)
    meta = os.open(scene.root / ".meta", os.O_RDONLY)
    memory[:] = scene.files["mapped"] = os.urandom(1 << 20)
    os.fsync(meta)
    stored = pathlib.Path(scene.bricks[0].path, "mapped").read_bytes()
    test.check(stored == scene.files["mapped"], "the brick has the stores")
    os.close(meta)
    scene.check_after_cut(memory)


def evicted_and_older_files_survive(test, clinic):
    for args, pause_s in (["--lru-limit=1"], 3), ([], 11):
        scene = Scene(clinic, "distribute 1", fuseblk=False, args=args).write(100)
        (scene.root / "link").symlink_to("dir/1")
        scene.files["link"] = scene.files["dir/1"]
        time.sleep(pause_s)
        test.equal(syncfs(scene.mount), 0, "the sync")
        scene.check_after_cut()


def our_own_command_syncs(test, clinic):
    program = harness.program_path("ours", "glusterfs")
    scene = Scene(clinic, "distribute 1", fuseblk=False).write(10)
    (scene.root / "mapped").write_bytes(b"old")
    with open(scene.root / "mapped", "r+b") as file:
        memory = mmap.mmap(file.fileno(), 0)
    memory[:] = scene.files["mapped"] = b"new"
    test.equal(test.run([program, "--sync", scene.root / "dir"]).text, "", "the output")
    scene.check_after_cut(memory)
    scene = Scene(clinic, "distribute 1", fuseblk=False).write(10)
    scene.files["dir/bound"] = b"through a bind mount"
    test.run(["mount", "--bind", scene.root / "dir", bound := test.fresh_dir("bound")])
    (scene.root / "dir/bound").write_bytes(scene.files["dir/bound"])
    test.equal(test.run([program, "--sync", bound]).text, "", "the output for a bind mount")
    test.run(["umount", "-i", bound])
    scene.check_after_cut()
    os.makedirs((local := test.fresh_dir("local")) + "/.meta")
    test.equal([test.run([program, "--sync", path], ok=None).status
                for path in (local, local + "/missing")], [2, 1], "other directories")


def an_unmount_syncs(test, clinic):
    for fuseblk, command in (False, ["sh", HELPER]), (True, ["umount", "-i"]), (False, None):
        scene = Scene(clinic, "distribute 1", fuseblk=fuseblk).write(10)
        if command and (HAS_FUSEBLK or not fuseblk):
            scene.mount.expected = {0}
            test.equal(test.run([*command, scene.mount.dir]).text, "", "the output")
            power.send_signal(clinic.here, signal.SIGSTOP)
            scene.mount.await_end()
        else:
            scene.mount.stop()
        scene.check_after_cut()


def a_loss_is_reported_to_syncfs_and_to_fsync(test, clinic):
    scene = Scene(clinic, "distribute 1")
    (path := scene.root / "file").touch()
    test.equal(syncfs(scene.mount), 0, "the sync of the empty file")
    path.write_bytes(b"lost")
    power.cut(scene.disks)
    power.restore(scene.disks)
    test.await_true(lambda: not harness.errno_of(os.statvfs, scene.root), "the brick is back")
    test.equal([syncfs(scene.mount), syncfs(scene.mount)], [errno.EIO, 0], "two syncs")
    with open(path, "rb") as file:
        test.equal(harness.errno_of(os.fsync, file), errno.EIO, "the file's own sync")
    clinic.await_healthy()
    clinic.delete("v", scene.mount)


def a_sync_needs_the_bricks_that_a_write_needs(test, clinic):
    for layout, status in ("replica 3", 0), ("distribute 3", errno.ENOTCONN):
        scene = Scene(clinic, layout).write(70)
        clinic.pool[2].kill()
        test.equal(syncfs(scene.mount), status, "without a brick of " + layout)
        clinic.pool[2].start()
        scene.await_bricks()
        test.await_true(lambda: syncfs(scene.mount) == 0, "with it")
        scene.check_after_cut()


def restricted_mounts_can_sync(test, clinic):
    clinic.create("v", "2 x replica 3", SHARDED)
    whole = clinic.pool.mount("v")
    test.run(["install", "-d", "-o", "7", whole.dir + "/sub"])
    whole.umount()
    clinic.here.gluster("volume", "set", "v", "server.root-squash", "on")
    mount = clinic.pool.mount("v", args=["--subdir-mount=/sub"])
    test.run(["setpriv", "--reuid=7", "sh", "-ec", """umask 77; mkdir d gone; ln -s f d/link
              head -c 5M /dev/zero | tee d/f >gone/f; rm -r gone"""], cwd=mount.dir)
    test.equal(syncfs(mount), 0, "a user's private files in a subdirectory, with root squashed")
    clinic.delete("v", mount)


def the_helper_is_silent_for_a_glusterfs_mount(test, clinic):
    clinic.create("v", "distribute 1")
    mount = clinic.pool.mount("v", "genuine")
    mount.expected = {0, signal.SIGTERM, -signal.SIGTERM}
    test.equal(test.run(["sh", HELPER, mount.dir]).text, "", "its output")
    mount.await_end()
    clinic.delete("v")


def main(test):
    os.environ["MORTAR_SBINDIR"] = os.path.dirname(harness.program_path("ours", "glusterfs"))
    if not HAS_FUSEBLK:
        test.skip("fuseblk needs Linux 6.18")
    clinic = clinics.Clinic(test)
    clinic.disks = [power.Disk(server) for server in clinic.pool.servers]
    clinic.run_cases([closed_and_open_files_survive, evicted_and_older_files_survive,
                      mappings_survive, a_sync_request_writes_mappings_back, our_own_command_syncs,
                      an_unmount_syncs, a_loss_is_reported_to_syncfs_and_to_fsync,
                      a_sync_needs_the_bricks_that_a_write_needs, restricted_mounts_can_sync,
                      the_helper_is_silent_for_a_glusterfs_mount])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments, leases=True)
