#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume recover` rebuilds a volume from the definitions that its bricks store."""
import errno
import json
import os
import re
import shutil

import lost_pool
from lost_pool import DEFINITION, NO_HEAL, SHARDED, Brick, definition, files

import harness
import loop_mount
import power
import sites
from healing import read, write


def names(bricks):
    return [brick.name for brick in bricks]


def recover(pool, *bricks, force=""):
    said = pool.run(f"volume recover {' '.join(names(bricks))} {force}")
    pool[0].try_gluster("volume", "start", re.search(r"recover: (\S+): success", said)[1],
                        *force.split(), ok=None if force else (0,))
    return said


def options_limits_and_pending_heals_return(test, pool):
    contents = {**files("new"), "image": os.urandom(9 << 20)}
    bricks = pool.make("v", "replica 3", files("old"),
                       {**SHARDED, **NO_HEAL, "auth.allow": "10.*", "user.password": "sesame"})
    pool.run("volume quota v enable")
    pool.run(f"volume reset-brick v {bricks[0].name} start")
    pool.write("v", contents)
    pool.run("volume quota v limit-usage / 16MB")
    secrets = re.findall(rb"(?:username|password)=(.*)", read(pool[0].work + "/vols/v/info"))
    test.equal([secret in read(bricks[1].dir + DEFINITION) for secret in secrets], [False] * 3,
               "secrets on a brick")
    info = pool.run("volume info v").replace("user.password: sesame\n", "")
    pool.refuses(f"volume recover {bricks[0].name}", "Volume v already exists")
    pool.lose_configuration()
    test.check(definition(bricks[0])["version"] < definition(bricks[1])["version"], "one is stale")
    recover(pool, bricks[0])
    test.equal(pool.run("volume info v"), info, "the volume")
    pool.run("volume heal v enable")
    pool.await_healed(bricks)
    pool.check("v", contents)
    test.equal(read(bricks[0].dir + "/file1"), contents["file1"], "the brick that was down")
    test.await_true(lambda: re.search(r"16.0MB .* 9.0MB", pool.run("volume quota v list")), "quota")
    with pool.mounted("v") as root:
        test.equal(harness.errno_of(write, root + "/large", bytes(12 << 20)), errno.EDQUOT, "limit")


def disks_move_to_other_servers(test, pool):
    layouts = {"plain": "distribute 3", "arbiter": "2 x replica 3 arbiter 1",
               "dispersed": "disperse 3 redundancy 1"}
    volumes = {name: pool.make(name, layout, files(name)) for name, layout in layouts.items()}
    pool.lose_configuration()
    disks = [server.run_dir + "/disk" for server in pool.servers]
    for source, target in zip([*disks, disks[0] + ".out"], [disks[0] + ".out", *disks]):
        os.rename(source, target)
    moved = {"s1": "s3", "s2": pool[0].address, "s3": "s2"}
    for name, bricks in volumes.items():
        expected = [moved[old[:2]] + old[2:] for old in names(bricks)]
        note, reply = pool.run(f"--json volume recover {expected[1]}").split("\n", 1)
        test.check("admits clients without a key" in note, "the note on standard error: " + note)
        test.equal(json.loads(reply)["name"], name, "the name")
        test.equal(pool.brick_names(name), expected, "the bricks")
        pool.run(f"volume start {name}")
        pool.check(name, files(name))


def a_replaced_brick_leads_to_its_successor(test, pool):
    bricks = pool.make("v", "replica 2", files("old"))
    old, bricks[1] = bricks[1], Brick(pool[2], "v0")
    pool.run(f"volume replace-brick v {old.name} {bricks[1].name} commit force")
    pool.await_healed(bricks)
    pool.write("v", files("new"))
    pool.lose_configuration()
    pool.refuses(f"volume create v replica 2 {bricks[0].name} {old.name} force", "had left")
    os.rename(bricks[1].dir, bricks[1].dir + ".away")
    shutil.copytree(old.dir, bricks[1].dir, symlinks=True)
    pool.refuses(f"volume recover {old.name} force", "an outdated one")
    shutil.rmtree(bricks[1].dir)
    os.rename(bricks[1].dir + ".away", bricks[1].dir)
    recover(pool, old)
    test.equal(pool.brick_names("v"), names(bricks), "the bricks")
    pool.check("v", files("new"))


def a_missing_brick_needs_force(test, pool):
    volumes = {"r": pool.make("r", "replica 3", files("r")),
               "d": pool.make("d", "disperse 3 redundancy 1", files("d"))}
    pool.lose_configuration()
    shutil.rmtree(volumes["r"][2].dir)
    for name, bricks in volumes.items():
        pool.refuses(f"volume recover {bricks[0].name}", bricks[2].name, "was not found")
        said = recover(pool, bricks[0], force="force")
        test.check(bricks[2].name + " is missing" in said, "the warning")
        pool.check(name, files(name))
        spare = Brick(pool[0], name + "-spare")
        pool.run(f"volume replace-brick {name} {bricks[2].name} {spare.name} commit force")
        test.await_true(lambda new=spare: set(os.listdir(new.dir)) >= set(files("")), "filled")
        if name == "r":
            pool.run("peer detach s3")  # for the next volume, the whole server is missing


def snapshots_and_clones_return(test, pool):
    pool.make("v", "replica 3", files("old"))
    pool.run("snapshot create s v no-timestamp force")
    pool.run("snapshot activate s")
    pool.run("snapshot clone c s")
    pool.write("v", files("new"))
    clone = " ".join(pool.brick_names("c")).replace("/disk/", "/disk/moved/")
    pool.lose_configuration()
    for server in pool.servers:
        os.rename(server.run_dir + "/disk", server.run_dir + "/moved")
        os.renames(server.run_dir + "/moved", server.run_dir + "/disk/moved")
    bricks = [Brick(server, "moved/v0") for server in pool.servers]
    recover(pool, bricks[0])
    pool.check("v", files("new"))
    pool.check("/snaps/s/v", files("old"))
    pool.run(f"volume recover {clone}")
    pool.run("volume start c")
    pool.check("c", files("old"))
    pool.run("volume stop v")
    test.run(["cp", "-a", bricks[2].dir, bricks[2].dir + ".before"])
    pool.run("snapshot restore s")
    pool.lose_configuration()
    recover(pool, Brick(pool[2], "moved/v0.before"))
    test.equal(pool.brick_names("v"), names(bricks), "a copy from before the restore is not used")
    pool.check("v", files("old"))


def a_full_disk_stays_current(test, pool):
    disk = power.Disk(pool[0], 300)
    brick = disk.brick("full")
    pool.create("full", bricks=[brick])
    with loop_mount.opened(disk.dir), open(disk.dir + "/filler", "wb") as filler:
        size = 0
        for step in 1 << 20, 4096:
            while not harness.errno_of(os.posix_fallocate, filler.fileno(), size, step):
                size += step
    test.equal(harness.errno_of(write, disk.dir + "/more", bytes(8192)), errno.ENOSPC, "it is full")
    for number in range(3):
        pool.run(f"volume set full user.note{number} {'x' * 900}")
    pool.lose_configuration()
    pool.run(f"volume recover {brick.name}")
    test.check("user.note2" in pool.run("volume info full"), "the latest option")


def bricks_without_a_definition_get_one(test, pool):
    running, stopped = (pool.make(name, "replica 3", files(name)) for name in ("v", "w"))
    pool.run("volume stop w")
    pool[0].glusterd.stop()
    for brick in running[0], stopped[0]:
        os.unlink(brick.dir + DEFINITION)
    pool[0].start()
    test.await_true(lambda: all(os.path.exists(brick.dir + DEFINITION)
                                for brick in (running[0], stopped[0])), "glusterd stores it")
    pool.lose_configuration()
    write(running[1].dir + DEFINITION, b'{"format":1,"bri')
    os.removexattr(running[2].dir, "trusted.glusterfs.volume-id")
    pool.refuses(f"volume recover {running[1].name}", "no readable definition")
    pool.refuses(f"volume recover {running[0].name} {stopped[1].name}", "not a brick of volume v")
    pool.refuses("volume recover s1:/run/disk/none", "is not a brick")
    pool.refuses("volume recover force", "Usage")
    pool.run("volume create w s1:/run/disk/other force")
    pool.refuses(f"volume recover {stopped[0].name}", "another volume with the name w")
    recover(pool, running[0])
    pool.check("v", files("v"))
    test.equal(definition(running[1]), definition(running[0]), "the damaged one is replaced")


def an_old_backup_overwrites_no_definition(test, pool):
    for server in pool.servers[1:]:
        pool.run(f"peer detach {server.name}")
    server, (brick,) = pool[0], pool.make("v", "distribute 1", files("v"))
    backup = test.fresh_dir("backup")
    server.kill()
    test.run(["cp", "-aT", server.work, backup])
    server.start()
    pool.run("volume set v user.note recent")
    server.kill()
    test.run(["find", server.work, "-mindepth", "1", "-delete"])
    test.run(["cp", "-aT", backup, server.work])
    server.start()
    test.check(server.glusterd.has_logged("stores a newer definition"), "the log says so")
    for command in "stop", "start", "stop", "start":
        pool.run(f"volume {command} v")
        server.glusterd.stop()
        server.start()
    pool.delete("v")
    recover(pool, brick)
    test.check("recent" in pool.run("volume info v"), "the option that the backup lacked")


def daemons_serve_a_server_with_a_new_uuid(test, pool):
    """Its heal daemon and bricks run on with the old UUID, and later ones get the new one."""
    server, contents = pool[0], files("v", 40)
    old = pool.make("v", "replica 3", contents)
    server.glusterd.stop()
    test.run(["find", server.work, "-mindepth", "1", "-delete"])
    server.start()
    test.await_true(lambda: pool[1].try_gluster("peer", "probe", server.name).status == 0, "probe")
    test.await_true(lambda: server.try_gluster("volume", "status", "v").status == 0, "it is back")

    bricks = pool.make("w", "replica 3", files("w"))
    pool.run(f"volume reset-brick w {bricks[0].name} start")
    shutil.rmtree(bricks[0].dir)
    os.mkdir(bricks[0].dir)
    pool.run(f"volume reset-brick w {bricks[0].name} {bricks[0].name} commit force")
    pool.await_healed(bricks)
    test.equal(read(bricks[0].dir + "/file1"), files("w")["file1"], "a file on the new brick")

    new = [Brick(host, "v1") for host in pool.servers]
    pool.run(f"volume add-brick v {' '.join(names(new))} force")
    pool.run(f"volume remove-brick v {' '.join(names(old))} start")
    test.await_true(lambda: all(os.path.exists(f"{new[1].dir}/{name}")
                                and not os.path.exists(f"{old[1].dir}/{name}")
                                for name in contents), "the files of its old brick move")
    pool.check("v", contents)


def a_return_from_glusterfs_updates_the_definition(test, pool):
    for server in pool.servers[1:]:
        pool.run(f"peer detach {server.name}")
    server, (brick,) = pool[0], pool.make("back", "distribute 1", files("v"))
    pool.run("volume stop back")
    pool.run("volume set back features.trash on user.note last")
    before = definition(brick)
    server.kill()
    test.run(["sed", "-i", "/^mortar-/d; /^nfs.disable=/d; /^auth.glusterfs-clients=/d",
              server.work + "/vols/back/info"])
    server.start("genuine")
    server.kill()
    server.start("ours")
    test.await_true(lambda: definition(brick) != before, "the brick has the pool's definition")
    test.equal(definition(brick)["version"], before["version"], "its version")
    test.check(b"newer definition of volume back" not in read(server.glusterd.log), "no warning")


def bricks_that_still_run_are_taken_over(test, pool):
    bricks = pool.make("v", "replica 3", files("old"), {"auth.allow": pool.client.address})
    for server in pool.servers:
        server.glusterd.stop()
    for server in pool.servers:
        test.run(["find", server.work, "-mindepth", "1", "-delete"])
        server.start()
    for server in pool.servers[1:]:
        pool.probe(server)
    recover(pool, bricks[0])
    test.await_true(lambda: pool.run("volume heal v info").count("Status: Connected") == 3,
                    "the bricks accept the new login")
    pool.check("v", files("old"))


def geo_replication_continues(test, pool):
    site = sites.Site(pool)
    copy, = site.create("copy")
    bricks = pool.make("v", "replica 3", files("old"))
    session = site.session("v", "copy")

    def arrives(text):
        path = copy.dir + "/file1"
        test.await_true(lambda: os.path.exists(path) and read(path) == files(text)["file1"], text)

    session.command("create", "push-pem")
    session.command("start")
    arrives("old")
    pool.lose_configuration()
    test.check("needs new keys" in recover(pool, bricks[0]), "the note")
    pool.write("v", files("new"))
    session.command("create", "push-pem", "force")
    session.command("start")
    arrives("new")


if __name__ == "__main__":
    lost_pool.main(__doc__, [
        options_limits_and_pending_heals_return, disks_move_to_other_servers,
        a_replaced_brick_leads_to_its_successor, a_missing_brick_needs_force,
        snapshots_and_clones_return, a_full_disk_stays_current, bricks_without_a_definition_get_one,
        daemons_serve_a_server_with_a_new_uuid,
        an_old_backup_overwrites_no_definition, bricks_that_still_run_are_taken_over,
        a_return_from_glusterfs_updates_the_definition, geo_replication_continues], servers=3)
