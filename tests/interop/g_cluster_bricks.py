#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mortar's bricks under GlusterFS's cluster translators, self-heal daemon and rebalance.

Every change is made on the volume and in a local directory, and the two are compared. With
`--brick genuine` the same checks run against GlusterFS's own bricks."""
import contextlib
import glob
import os
import random
import sys
import threading
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import genuine
import harness
import trees

LIMIT_S = 120
MIB = 1 << 20
TYPES = {"replicate": ("replica 3", 3), "arbiter": ("replica 3 arbiter 1", 3),
         "disperse": ("disperse 3 redundancy 1", 3), "shard": ("replica 3", 3),
         "distribute": ("", 2), "thin-arbiter": ("replica 2 thin-arbiter 1", 2)}
THIN_ARBITER_PORT = 24020
EDITS = """
    echo one > appended$1; echo two >> appended$1; echo $1 >> log
    mkdir -p d/sub$1/deep; touch d/new$1 d/old$(($1 + 1)); rm -f d/old$1
    ln -s new$1 d/link$1
    touch mode xattr; chmod 60$1 mode; setfattr -n user.k$1 -v $1 xattr d
    yes $1 | head -c 9500000 > large$1; chmod 640 large$1; touch large$1
    yes $1 | head -c 70000 | dd of=large0 bs=70000 seek=59 iflag=fullblock conv=notrunc
"""


class Volume:
    """Volume "v" of a GlusterFS glusterd, whose brick processes the test starts itself."""

    def __init__(self, test):
        self.test, self.root = test, test.fresh_dir("bricks")
        self.model, self.dir = test.fresh_dir("model"), test.fresh_dir("mount")
        self.bricks, self.commands, self.rounds = [], {}, 0

    def gluster(self, line):
        return genuine.gluster(self.test, "volume", *line.split())

    def wait(self, condition, what):
        self.test.await_true(condition, what)

    def new_bricks(self, count):
        paths = [f"{self.root}/b{len(self.bricks) + index}" for index in range(count)]
        self.bricks += paths
        return " ".join(f"{harness.ADDRESS}:{path}" for path in paths)

    def kill(self, brick):
        (pid, words), = (found for found in genuine.brick_pids() if brick in found[1])
        self.commands[brick] = words[1:-1]
        genuine.kill9(pid)
        with contextlib.suppress(ChildProcessError):
            os.waitpid(pid, 0)
        self.wait(lambda: not self.is_online(brick), "glusterd sees the brick die")

    def is_online(self, brick):
        return "<status>1<" in self.gluster(f"status v {harness.ADDRESS}:{brick} --xml")

    def start(self, brick):
        self.test.run([harness.program_path(self.test.args.brick, "glusterfsd"),
                       *self.commands[brick]], limit=LIMIT_S)

    def replace_processes(self, bricks):
        for brick in bricks:
            self.wait(lambda: self.is_online(brick), "glusterd starts the brick")
            self.kill(brick)
            self.start(brick)

    def mount(self, directory):
        self.test.run([harness.program_path("genuine", "glusterfs"), "-s", harness.ADDRESS,
                       "--volfile-id=v", "-l", directory + ".log", directory], limit=LIMIT_S)

    def remount(self):
        self.test.run(["umount", self.dir])
        self.mount(self.dir)

    def edit(self):
        seed = self.test.random.random()
        for root in (self.model, self.dir):
            generator = random.Random(seed)
            trees.fill_named(root, f"tree{self.rounds}", generator, self.test.number(25, 120))
            with mock.patch("os.truncate", truncate_open_file):
                trees.change(root + "/tree0", generator, self.test.number(12, 60))
            self.test.run(["sh", "-ec", EDITS, "sh", str(self.rounds)], cwd=root, limit=LIMIT_S)
        self.rounds += 1

    def compare(self, what):
        self.remount()
        self.test.equal(trees.differences(snapshot(self.dir), snapshot(self.model)), [], what)

    def pending(self):
        blamed = [key for path in glob.glob(self.test.scratch + "/thin-arbiter/trusted.afr.*")
                  for key in os.listxattr(path) if ".afr." in key and any(os.getxattr(path, key))]
        return blamed + [
            path for index in ("xattrop", "dirty")
            for path in glob.glob(f"{self.root}/b*/.glusterfs/indices/{index}/????????-*")]

    def heal(self):
        def is_healed():
            genuine.gluster(self.test, "volume", "heal", "v", ok=None)
            return harness.wait_for(lambda: not self.pending(), 2)[0]

        harness.wait_for(is_healed, LIMIT_S)
        self.test.require(not self.pending(), f"heal ends\n{self.pending()}")
        self.test.equal(self.gluster("heal v info").count("Number of entries: 0"),
                        len(self.bricks), "heal info reads the empty indices")


def truncate_open_file(path, size):
    """Disperse 10.3 loses the size of a file extended by name, on its own bricks too."""
    with open(path, "r+b") as out:
        out.truncate(size)


def snapshot(root, without=()):
    found = trees.snapshot(root, False, ("ino", "mtime", *without))
    return {path: value for path, value in found.items() if not path.startswith(b".glusterfs")}


def healed_brick_replaces_another(test, volume):
    volume.kill(volume.bricks[0])
    volume.edit()
    test.check(volume.pending(), "the other bricks index what the dead one missed")
    volume.start(volume.bricks[0])
    volume.heal()
    volume.wait(lambda: not glob.glob(volume.bricks[0] + "/.glusterfs/landfill/*"),
                "trees that heal has replaced are purged, and no longer count as links")
    test.equal(trees.differences(*(
        snapshot(brick, ["content"] if test.args.type == "disperse" else [])
        for brick in volume.bricks[:2])), [], "the healed brick equals its peer")
    volume.kill(volume.bricks[1])
    volume.compare("the healed brick serves every change")
    volume.start(volume.bricks[1])
    volume.remount()


def busy_writer_yields_its_lock(test, volume):
    other, done = test.fresh_dir("other"), threading.Event()
    volume.mount(other)

    def write_until_done():
        while not done.wait(0.02):
            os.pwrite(busy, b"a", 0)

    busy = os.open(volume.dir + "/busy", os.O_CREAT | os.O_WRONLY | os.O_SYNC)
    os.pwrite(busy, b"a", 0)
    writer = threading.Thread(target=write_until_done)
    writer.start()
    try:
        test.run(["dd", f"of={other}/busy", "bs=1", "seek=1", "conv=notrunc,fsync"], input=b"b")
    finally:
        done.set()
        writer.join()
        os.close(busy)
    test.equal(genuine.read(other + "/busy"), "ab", "both writers' bytes are there")
    os.unlink(other + "/busy")
    test.run(["umount", other])


def arbiter_stores_no_data(test, volume):
    sizes = {entry.get("size", 0) for entry in snapshot(volume.bricks[2]).values()}
    test.equal(sizes, {0}, "every file on the arbiter is empty")


def removed_shards_free_their_blocks(test, volume):
    test.run(["cp", "large0", "large1"], cwd=volume.dir)
    for root in (volume.model, volume.dir):
        os.truncate(root + "/large0", MIB)
    volume.remount()
    test.equal(os.stat(volume.dir + "/large0").st_blocks * 512, MIB, "du is right after truncate")
    test.check(glob.glob(volume.root + "/b*/.shard/*"), "another file still has shards")
    os.unlink(volume.dir + "/large1")
    volume.wait(lambda: not glob.glob(volume.root + "/b*/.shard/*"), "rm frees the shards")


def migrate(test, volume, command):
    volume.gluster(f"{command} start")
    volume.wait(lambda: harness.wait_for(lambda: False, 1) and
                "in progress" not in volume.gluster(command + " status"), "the migration ends")
    status = volume.gluster(command + " status --xml")
    test.check("<statusStr>completed<" in status and "<failures>0<" in status and
               "<files>0<" not in status, "files move without failures\n" + status)


def files_survive_growing_and_shrinking(test, volume):
    volume.gluster(f"add-brick v {volume.new_bricks(1)} force")
    volume.replace_processes(volume.bricks[2:])
    migrate(test, volume, "rebalance v")
    volume.compare("rebalance changes nothing visible")
    volume.edit()
    removal = f"remove-brick v {harness.ADDRESS}:{volume.bricks[0]}"
    migrate(test, volume, removal)
    volume.gluster(removal + " commit")
    volume.compare("remove-brick loses nothing")


def start_thin_arbiter(test):
    """With the volfile that GlusterFS ships. Returns its name for `volume create`."""
    directory = test.fresh_dir("thin-arbiter")
    os.mkdir(directory + "/.glusterfs")
    volfile = genuine.read("/etc/glusterfs/thin-arbiter.vol").replace(
        "/mnt/thin-arbiter", directory)
    test.brick(test.args.brick, dir=directory, port=THIN_ARBITER_PORT, volfile=volfile,
               extra_args=[f"--xlator-option=ta-server.transport.socket.listen-port="
                           f"{THIN_ARBITER_PORT}"])
    return f"{harness.ADDRESS}:{directory}"


def stale_brick_alone_accepts_no_write(test, volume):
    volume.kill(volume.bricks[0])
    test.run(["dd", f"of={volume.dir}/log", "conv=notrunc,fsync"], input=b"new")
    volume.kill(volume.bricks[1])
    volume.start(volume.bricks[0])
    with contextlib.suppress(harness.Failed):
        volume.remount()
    result = test.run(["dd", f"of={volume.dir}/log", "conv=nocreat,notrunc,fsync"], input=b"old",
                      ok=None)
    test.check(result.status != 0, "the thin arbiter prevents a split brain")


CHECKS = {
    "thin-arbiter": [healed_brick_replaces_another, stale_brick_alone_accepts_no_write],
    "replicate": [busy_writer_yields_its_lock, healed_brick_replaces_another],
    "arbiter": [healed_brick_replaces_another, arbiter_stores_no_data],
    "disperse": [busy_writer_yields_its_lock, healed_brick_replaces_another],
    "shard": [removed_shards_free_their_blocks, healed_brick_replaces_another],
    "distribute": [files_survive_growing_and_shrinking],
}


def story(test):
    volume, (layout, count) = Volume(test), TYPES[test.args.type]
    with test.step("a tree is copied", limit=600):
        test.run(["mount", "--bind", test.fresh_dir("logs"), "/var/log/glusterfs"])
        genuine.glusterd_start(test)
        arbiter = start_thin_arbiter(test) if test.args.type == "thin-arbiter" else ""
        volume.gluster(f"create v {layout} {volume.new_bricks(count)} {arbiter} force")
        if arbiter:
            volume.gluster(f"set v client.ta-brick-port {THIN_ARBITER_PORT}")
        if test.args.type == "shard":
            volume.gluster("set v features.shard on features.shard-block-size 4MB")
        volume.gluster("start v")
        volume.replace_processes(volume.bricks)
        volume.mount(volume.dir)
        volume.edit()
        volume.compare("the copy equals the original")
    for check in CHECKS[test.args.type]:
        with test.step(check.__name__.replace("_", " "), limit=600):
            check(test, volume)


if __name__ == "__main__":
    harness.main(story, __doc__,
                 lambda parser: parser.add_argument("--type", choices=TYPES, default="replicate"))
