#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Sharding and rebalance under root-squash and read-only, and what users on a server can read."""
import glob
import os
import stat
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "distribute"))
import tasks
import cluster
import harness

BLOCK = 4 << 20
LIMIT_S = 120
USER = ["setpriv", "--reuid=1001", "--regid=1001", "--clear-groups"]
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}


def in_shard_dir(volume, pattern="*"):
    return [path for brick in volume.bricks for path in glob.glob(f"{brick.dir}/.shard/{pattern}")]


def await_freed(test, volume, what):
    test.await_true(lambda: not in_shard_dir(volume) and not in_shard_dir(volume, ".remove_me/*"),
                    what)


def write_block(test, path, index, prefix=()):
    test.run([*prefix, "dd", "if=/dev/zero", "of=" + path, "bs=4096", "count=1", "status=none",
              "conv=notrunc,fsync", f"seek={index * BLOCK // 4096}"])


def squashed_users_keep_large_files(test, pool, volume):
    near = pool.mount("v", on=pool[0]).dir
    os.mkdir(near + "/home", 0o700)
    os.chown(near + "/home", 1001, 1001)
    os.mkdir(near + "/tmp")
    os.chmod(near + "/tmp", 0o1777)
    pool[0].gluster("volume", "set", "v", "server.root-squash", "on")
    far = pool.mount("v").dir
    test.run([*USER, "sh", "-ec", f"""cd {far}/tmp; for n in $(seq 12); do
              echo old >f$n; echo new >n$n; mv n$n f$n; grep -q new f$n; rm f$n; done"""])
    test.equal([path for brick in volume.bricks for path in glob.glob(brick.dir + "/tmp/*")], [],
               "renames in a sticky directory leave nothing behind")
    path = far + "/home/f"
    for index in range(6):
        write_block(test, path, index, USER)
    before = test.run([*USER, "stat", "-c%y", path]).text
    write_block(test, path, 3, USER)
    other = pool.mount("v").dir + "/home/f"
    test.check(test.run([*USER, "stat", "-c%y", other]).text > before, "the mtime is stored")
    test.run([*USER, "truncate", "-s", str(BLOCK + 1), path])
    test.equal(len(in_shard_dir(volume)), 3, "copies of the block that a truncate has left")
    test.run([*USER, "rm", path])
    await_freed(test, volume, "rm frees the blocks")
    test.check(harness.errno_of(os.mkdir, far + "/by-root"), "root is still squashed")
    pool[0].gluster("volume", "reset", "v", "server.root-squash")


def blocks_are_private(test, pool, volume):
    def modes():
        return {stat.S_IMODE(os.stat(path).st_mode)
                for path in in_shard_dir(volume) + in_shard_dir(volume, "")}

    write_block(test, pool.mount("v").dir + "/secret", 1)
    test.equal(modes(), {0o711, 0o600}, "the modes of /.shard and its blocks")
    for path in in_shard_dir(volume) + in_shard_dir(volume, ""):  # as earlier versions left them
        os.chmod(path, 0o755)
    mount = pool.mount("v")
    test.await_true(lambda: modes() == {0o711, 0o600}, "a new client makes older blocks private")
    theirs = pool.mount("v", "genuine")
    test.equal(len(test.run([*USER, "cat", theirs.dir + "/secret"]).output), BLOCK + 4096,
               "a user of a GlusterFS client reads the file")
    os.unlink(mount.dir + "/secret")
    await_freed(test, volume, "rm frees the block")


def read_only_volume_is_rebalanced(test, pool, _volume):
    volume = pool.create("frozen", "replica 3")
    mount = pool.mount("frozen")
    os.mkdir(mount.dir + "/d")
    for number in range(20):
        harness.write_text(f"{mount.dir}/d/{number}", str(number))
    before = tasks.snapshot(mount.dir)
    for option in ("features.read-only", "server.root-squash"):
        pool[0].gluster("volume", "set", "frozen", option, "on")
    added = tasks.add_bricks(pool, volume, 3)
    tasks.Task(pool, volume).start().wait()
    test.check(tasks.data_files(added[0]), "files have moved")
    removal = tasks.Task(pool, volume, volume.bricks[:3]).start().wait()
    test.equal(len(tasks.data_files(added[0])), 20, "files on the remaining bricks")
    tasks.check_same(test, tasks.snapshot(mount.dir), before, "nothing visible changed")
    removal.commit()


def story(test):
    pool = cluster.Cluster(test, servers=1)
    volume = pool.create("v", "2 x replica 3", SHARDED)
    for check in (squashed_users_keep_large_files, blocks_are_private,
                  read_only_volume_is_rebalanced):
        with test.step(check.__name__.replace("_", " "), tasks.LIMIT_S):
            check(test, pool, volume)


harness.main(story, __doc__)
