#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mounted subdirectory is the same on all bricks, and a squashed client needs no root."""
import concurrent.futures
import os
import pathlib

import support
from support import Client, Session, cluster
import clinic
import healing

USER = ["setpriv", "--reuid=1500", "--regid=1500", "--clear-groups"]
WORK = """for home in d*; do
    echo text > $home/file$0; mkdir $home/new$0; echo text > $home/new$0/file
    for name in a b c d; do mv $home/new$0/file $home/sub/$name; mv $home/sub/$name $home/new$0/file
    done
    mv $home/sub $home/new$0/away; mv $home/new$0/away $home/sub; rm -r $home/new$0
done"""


HOLDER = """import fcntl, os, sys, time
files = [os.open(f"home/{number}", os.O_RDWR | os.O_CREAT, mode)
         for number, mode in enumerate((0o600, 0o600, 0o444, 0))]
for fd in files:
    os.write(fd, b"before")
    os.fsync(fd)
    fcntl.lockf(fd, fcntl.LOCK_EX)
os.mkdir("home/ready")
while not os.path.exists("home/tried"):
    time.sleep(0.2)
for fd in files:
    fcntl.lockf(fd, fcntl.LOCK_UN)
while not os.path.exists("home/moved"):
    time.sleep(0.2)
for fd in files:
    os.write(fd, b" after the move")
    os.ftruncate(fd, 12)
    os.fsync(fd)
"""


def prepare(test):
    pool = cluster.Cluster(test)
    pool[0].gluster("pool", "secure")
    return (pool,)


def shop(pool, name):
    volume = pool.create(name, "replica 3")
    mount = pool.mount(name, on=pool[0])
    top = pathlib.Path(mount.dir)
    for directory in "shop", "shop.new", "secret":
        (top / directory).mkdir()
    return volume.bricks, top, mount


def release(top):
    (top / "shop").rename(top / "shop.old")
    (top / "shop.new").rename(top / "shop")


def places(bricks, name):
    return [[path.parent.name for path in pathlib.Path(brick.dir).glob("shop*/" + name)]
            for brick in bricks]


def await_logged(test, mount, text, count=1):
    test.await_true(lambda: pathlib.Path(mount.log).read_text(errors="replace").count(text)
                    >= count, f"the mount logs '{text}'")


def a_mount_stays_with_its_renamed_directory(test, pool):
    bricks, top, _ = shop(pool, "r")
    whole = Client(pool, "whole", "r").mount("r", "/shop")
    confined = Client(pool, "confined", "r:/shop").mount("r", "/shop")
    release(top)
    bricks[0].kill()
    await_logged(test, confined, "renamed to a path that this client may not use")
    for name, mount in ("upload", whole), ("confined", confined):
        healing.write(f"{mount.dir}/{name}", b"text")
        test.await_true(lambda name=name: places(bricks, name) == [["shop.old"]] * 3,
                        "all replicas have the file in the old directory")
    bricks[1].kill()
    test.await_true(lambda: healing.write(whole.dir + "/later", b"text") or
                    places(bricks, "later") == [["shop.old"]] * 3, "the mount uses all bricks")
    for mount in whole, confined:
        mount.umount()
    pool[0].gluster("volume", "stop", "r")


def a_gfid_opens_no_other_directory(test, pool):
    bricks, _, _ = shop(pool, "g")
    client = Client(pool, "curious", "g:/shop")
    for name, answer in ("shop", "Success"), ("secret", "may not use"), ("", "not found"):
        gfid = os.getxattr(f"{bricks[0].dir}/{name}", "trusted.gfid").hex()
        text = "-".join((gfid[:8], gfid[8:12], gfid[12:16], gfid[16:20], gfid[20:]))
        session = Session(client, bricks[0], **{"subdir-mount": "/shop",
                                                "mortar.subdir-gfid": text})
        test.check(answer in session.answer, f"/{name}: {session.answer}")
    pool[0].gluster("volume", "stop", "g")


def a_brick_that_missed_the_rename_is_outvoted(test, pool):
    bricks, top, whole = shop(pool, "s")
    (top / "shop.new/version").write_text("new")
    client = Client(pool, "late", "s")
    pool[0].gluster("volume", "heal", "s", "disable")
    clinic.unplug_disk(bricks[0])
    release(top)
    whole.umount()
    clinic.plug_disk(bricks[0])
    pool[0].gluster("volume", "start", "s", "force")
    for number in range(4):
        mount = client.mount("s", "/shop")
        test.equal(healing.read(mount.dir + "/version"), b"new", "the mounted directory")
        healing.write(f"{mount.dir}/upload{number}", b"text")
        mount.umount()
    pool[0].gluster("volume", "heal", "s", "enable")
    test.await_true(lambda: all(places(bricks, f"upload{number}") == [["shop"]] * 3
                                for number in range(4)), "all replicas have the files")
    pool[0].gluster("volume", "stop", "s")


def a_squashed_client_works_while_a_volume_grows(test, pool):
    for name, kind in ("q", "replica 3"), ("e", "disperse 3 redundancy 1"), ("p", "distribute 1"):
        count = len(pool.create(name, kind).bricks)
        whole = pool.mount(name, on=pool[0])
        for number in range(8):
            os.makedirs(f"{whole.dir}/d{number}/sub", mode=0o700)
        test.run(["chown", "-R", "1500:1500", whole.dir])
        whole.umount()
        mount = Client(pool, name + "-web", name, "root-squash").mount(name)
        added = pool.new_bricks(count)
        pool[0].gluster("volume", "add-brick", name, *(brick.name for brick in added), "force")
        test.run([*USER, "sh", "-ec", WORK, "1"], cwd=mount.dir, limit=300)
        status = os.stat(added[0].dir + "/d7/sub")
        test.equal((status.st_uid, status.st_mode & 0o777), (1500, 0o700), "on the new brick")
        pool[0].gluster("volume", "rebalance", name, "start")
        test.run([*USER, "sh", "-ec", WORK, "2"], cwd=mount.dir, limit=300)
        test.equal(test.run([*USER, "sh", "-ec", "cat d*/file*"], cwd=mount.dir).text,
                   "text\n" * 16, "the files")
        mount.umount()


def a_squashed_clients_open_files_follow_a_move(test, pool):
    """The attempt to copy the locks makes the client's own call the first on the new bricks."""
    old = [brick.name for brick in pool.create("m", "replica 3").bricks]
    whole = pool.mount("m", on=pool[0])
    home = pathlib.Path(whole.dir, "home")
    home.mkdir(mode=0o700)
    os.chown(home, 1500, 1500)
    mount = Client(pool, "m-web", "m", "root-squash").mount("m")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        holder = threads.submit(test.run, [*USER, "/usr/bin/python3", "-c", HOLDER], cwd=mount.dir,
                                limit=600)
        try:
            test.await_true(lambda: (home / "ready").exists() or holder.done(), "files are open")
            added = [brick.name for brick in pool.new_bricks(3)]
            pool[0].gluster("volume", "add-brick", "m", *added, "force")
            removal = ["volume", "remove-brick", "m", *old]
            pool[0].gluster(*removal, "start")
            test.await_true(lambda: any("was not migrated" in log.read_text() for log in
                                        pathlib.Path(test.scratch).glob("s*/logs/m-rebalance.log")),
                            "a locked file stays")
            (home / "tried").mkdir()
            test.await_true(lambda: "in progress" not in pool[0].gluster(*removal, "status"),
                            "the files have moved", limit_s=120, pause_s=0.5)
            pool[0].gluster(*removal, "commit")
        finally:
            for name in "tried", "moved":
                (home / name).mkdir(exist_ok=True)
        holder.result()
    test.equal([(home / str(number)).read_text() for number in range(4)], ["before after"] * 4,
               "the files")
    mount.umount()
    whole.umount()


support.main(__doc__, prepare, [
    a_mount_stays_with_its_renamed_directory, a_gfid_opens_no_other_directory,
    a_brick_that_missed_the_rename_is_outvoted, a_squashed_client_works_while_a_volume_grows,
    a_squashed_clients_open_files_follow_a_move])
