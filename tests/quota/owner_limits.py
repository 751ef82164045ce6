#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The limits of users and groups hold through every frontend, and for GlusterFS's clients. The
mounts on the server may use passthrough."""
import concurrent.futures
import errno
import itertools
import glob
import os
import shutil
import subprocess

import quotas
from enforcement import NEW, OPTIONS, fill
from owners import Volume, acting_as
from quotas import KIB, MIB, refuses, write
from recovery import recounts_stalled

import access
import cluster
import harness
import nfs

USER_GFID = b"owner\0\0\0\0\0\0\1"     # before the ID
IDS = itertools.count(61100)
VOLUMES = (("distribute 1", {}), ("2 x replica 3 arbiter 1", quotas.SHARDED),
           ("disperse 3 redundancy 1", {}), ("replica 3", {}))


def limited(volume, kind, size=None, objects=None):
    """A new owner."""
    owner = next(IDS)
    if size:
        volume.quota("limit-usage", kind, owner, size)
    if objects:
        volume.quota("limit-objects", kind, owner, objects)
    return owner


def is_refused(uid, gid, function, *args):
    with acting_as(uid, gid):
        return refuses(function, *args)


def check_full(test, volume, kind, owner, mib):
    def is_full():
        return (mib - 1) * MIB <= volume.used(kind, owner) <= mib * MIB + 64 * KIB

    test.check(harness.comes_true(is_full), f"{mib} MiB are used: {volume.used(kind, owner)}")


def a_first_limit_binds_an_open_file(test, volume):
    user = next(IDS)
    mount = volume.pool.mount(volume.name, on=volume.pool[0])
    with acting_as(user):
        fd = os.open(mount.dir + "/open", NEW)
        os.write(fd, b"q" * KIB)
    volume.quota("limit-usage", "user", user, "4MB")
    test.equal(fill(access.Fuse(mount.dir), fd)[0], errno.EDQUOT, "on the brick's host")
    check_full(test, volume, "user", user, 4)
    os.chdir("/")
    mount.umount()


def many_clients_share_a_limit(test, volume):
    user = limited(volume, "user", "12MB")
    mounts = [volume.pool.mount(volume.name, on=host) for host in (None, volume.pool[0])]
    gfapi = access.Gfapi(volume.name, test.fresh_dir("gfapi") + "/log", "s1")
    test.await_true(lambda: nfs.status(nfs.mount, "s1", "/" + volume.name) == 0, "the export")
    top, client = nfs.mount("s1", "/" + volume.name), nfs.Client("s1", (user, user))

    def through_mount(folder):
        return errno.EDQUOT * ("quota exceeded" in subprocess.run(
            ["dd", "if=/dev/zero", f"of={folder}/{os.path.basename(folder)}", "bs=64K", "count=400",
             "conv=fsync"], user=user, capture_output=True, text=True, check=False).stderr)

    def through_gfapi():
        gfapi.api.setfsuid(user)
        try:
            return fill(gfapi, gfapi.open("gfapi", NEW))[0]
        except OSError as error:
            return error.errno

    def through_nfs():
        def work():
            file = client.create(top, "nfs")
            for offset in range(0, 30 * MIB, 64 * KIB):
                client.write(file, b"q" * 64 * KIB, offset)
            client.commit(file)
        return errno.EDQUOT * (nfs.status(work) == access.NFS3ERR_DQUOT)

    with concurrent.futures.ThreadPoolExecutor(5) as threads:
        jobs = [threads.submit(through_gfapi), threads.submit(through_nfs),
                *(threads.submit(through_mount, one.dir) for one in (volume.mount, *mounts))]
    test.equal([job.result() for job in jobs], [errno.EDQUOT] * 5, "all are refused")
    check_full(test, volume, "user", user, 12)
    gfapi.api.fini(gfapi.fs)
    for mount in mounts:
        mount.umount()


def a_full_user_can_go_on(test, volume):
    user, other = limited(volume, "user", "1MB"), next(IDS)
    path = f"{volume.root}/{user}"
    with acting_as(user):
        write(path, MIB)
    test.check(is_refused(user, user, write, path, 1, os.O_APPEND), "one more byte is refused")
    test.check(refuses(write, path, 1, os.O_APPEND), "also root's, in that user's file")
    for make in os.mkdir, os.mkfifo, lambda name: write(name, 0):
        test.check(is_refused(user, user, make, path + "-new"), "a new name is refused")
    with acting_as(other):
        write(path + "-other", 2 * MIB)
    with acting_as(user):
        write(path, MIB, 0)
        os.link(path, path + "-link")
        os.rename(path + "-link", path + "-renamed")
        os.unlink(path + "-renamed")
        with open(path, "rb"):
            os.unlink(path)
            is_held = refuses(write, path, MIB)
    test.check(is_held, "an open, deleted file still counts")
    test.await_true(lambda: not is_refused(user, user, write, path, MIB), "deleting makes room")


def the_default_is_for_everybody_else(test, volume):
    plain, favoured = next(IDS), limited(volume, "user", "3MB")
    volume.quota("limit-usage", "user", "default", "1MB")
    volume.quota("limit-objects", "user", "default", 2)
    os.chdir(volume.root)
    test.check(is_refused(plain, plain, write, "plain", 2 * MIB), "it holds")
    test.check(not is_refused(favoured, plain, write, "favoured", 2 * MIB), "an own limit wins")
    test.equal([is_refused(favoured, plain, os.mkdir, name) for name in ("d1", "d2")],
               [False, True], "for its own kind only")
    write("root's", 2 * MIB)
    volume.quota("remove", "user", "default")
    volume.quota("remove-objects", "user", "default")
    test.check(not is_refused(plain, plain, write, "plain", 2 * MIB), "until it is removed")


def a_directory_passes_its_group_on(test, volume):
    group, user = limited(volume, "group", "1MB", 3), next(IDS)
    folder = f"{volume.root}/{group}"
    os.mkdir(folder)
    os.chown(folder, 0, group)
    test.check(not is_refused(user, user, write, folder + "/own", 2 * MIB), "not without the bit")
    os.chmod(folder, 0o2777)
    test.check(is_refused(user, user, write, folder + "/a", 2 * MIB), "with it, the limit holds")
    os.truncate(folder + "/a", 0)
    test.equal([is_refused(user, user, os.mkdir, folder + name) for name in ("/d", "/d/e")],
               [False, True], "also that on objects")
    test.check(is_refused(user, group, write, volume.root + "/primary", 0), "and for a member")


def chown_must_fit(test, volume):
    user, group = limited(volume, "user", "6MB"), limited(volume, "group", "1MB")
    os.chdir(volume.root)
    for name in "first", "second":
        write(name, 5 * MIB)
    os.chown("first", user, -1)
    os.chown("first", user, -1)
    test.check(refuses(os.chown, "second", user, -1), "chown is refused")
    test.check(is_refused(user, group, os.chown, "first", -1, group), "chgrp is refused")
    test.check(refuses(write, "first", 2 * MIB, os.O_APPEND), "the new owner's limit applies")
    volume.quota("limit-usage", "user", user, "1MB")
    for number in range(3):
        with open(f"unpacked{number}", "wb", buffering=0) as file:
            file.write(b"q" * 8 * KIB)
            test.check(refuses(os.fchown, file.fileno(), user, -1), "also that of a new file")
    test.equal({os.stat(name).st_uid for name in ("second", "unpacked2")}, {0}, "the owners stay")
    os.chown("first", 0, 0)
    write("first", 2 * MIB, os.O_APPEND)
    test.equal(volume.used("user", user), 0, "chown away from a full user works")


def a_squashed_root_has_the_limit_of_nobody(test, volume):
    volume.quota("limit-usage", "user", 65534, "1MB")
    volume.gluster("set", "server.root-squash", "on")
    mount = volume.pool.mount(volume.name)
    test.check(refuses(write, mount.dir + "/squashed", 2 * MIB), "it holds")
    test.equal(os.stat(mount.dir + "/squashed").st_uid, 65534, "the owner")
    mount.umount()
    volume.gluster("set", "server.root-squash", "off")


def allocated_space_stays_reserved(test, volume):
    user = limited(volume, "user", "3MB")
    path = f"{volume.root}/allocated"

    def allocate():
        with open(path, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, 2 * MIB)

    test.check(not is_refused(user, user, allocate), "2 MiB are allocated")
    test.check(os.stat(path).st_blocks * 512 >= 2 * MIB, "and the file has them")
    test.check(is_refused(user, user, write, path + "2", 2 * MIB), "no other file gets them")
    test.check(not is_refused(user, user, write, path, 2 * MIB, os.O_SYNC), "they can be written")
    os.unlink(path + "2")
    os.unlink(path)


def write_deleted(path, size):
    with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_SYNC), "wb", 0) as file:
        file.write(b"x")
        os.unlink(path)
        for _ in range(size // (64 * KIB)):
            file.write(os.urandom(64 * KIB))


def a_full_user_still_has_a_trash(test, volume):
    volume.gluster("set", "features.trash", "on")
    mount, user = volume.pool.mount(volume.name), limited(volume, "user", "1MB", 2)
    with acting_as(user):
        os.mkdir(mount.dir + "/folder")
        write(mount.dir + "/folder/precious", MIB)
        shutil.rmtree(mount.dir + "/folder")
    test.check("/folder/precious" in volume.gluster("trash", "list"), "the file is kept")
    test.await_true(lambda: not is_refused(user, user, write, mount.dir + "/next", MIB),
                    "and counts for nobody")
    [entry] = glob.glob(f"{mount.dir}/.trashcan/{user}/*/folder/precious")
    for way in os.rename, os.link:
        test.check(is_refused(user, user, way, entry, mount.dir + "/back"), "its return must fit")
    said = volume.pool[0].try_gluster("volume", "trash", volume.name, "restore", "/folder").text
    test.check("quota exceeded" in said and os.path.exists(entry), "also by a restore: " + said)
    with acting_as(user):
        os.unlink(mount.dir + "/next")
    volume.gluster("trash", "restore", "/folder")
    test.await_true(lambda: os.path.exists(mount.dir + "/folder/precious"), "it is restored")
    test.equal(os.stat(mount.dir + "/folder").st_uid, user, "in a directory of that user")
    test.check(is_refused(user, user, write, mount.dir + "/next", KIB), "and counts again")
    with acting_as(user):
        shutil.rmtree(mount.dir + "/folder")
    test.check(is_refused(user, user, write_deleted, mount.dir + "/temporary", 8 * MIB),
               "a file that grows in the trash is limited")
    mount.umount()
    volume.gluster("set", "features.trash", "off")


def limits_hold_after_a_crash(test, volume):
    def is_saved(brick):
        """The last record of the user has all that the brick has."""
        with open(brick.dir + "/.glusterfs/mortar/quota-owners", "rb") as file:
            _, found, rest = file.read().rpartition(USER_GFID + user.to_bytes(4, "big"))
        copy = f"{brick.dir}/{user}"
        return (not os.path.exists(copy) or not os.path.getsize(copy) or
                (found and int.from_bytes(rest[:8], "big") >= 2 * MIB))

    user = limited(volume, "user", "3MB")
    path = f"{volume.root}/{user}"
    with acting_as(user):
        write(path, 2 * MIB, os.O_SYNC)
    test.await_true(lambda: all(map(is_saved, volume.bricks)), "the bricks save their estimates")
    with recounts_stalled(volume.bricks):
        volume.restart(volume.bricks)
        test.check(is_refused(user, user, write, path + "-more", 2 * MIB), "the limit holds")
        test.equal(volume.listed("user"), None, "while the usage is provisional")
        test.check("QUOTA_RECOUNT" in volume.pool[0].try_gluster("health", "--json").text, "health")
    test.await_true(lambda: volume.listed("user"), "the recount ends")
    check_full(test, volume, "user", user, 3)


def old_clients_do_not_slip_past(test, volume, mount, is_partial):
    """Where a brick sees only part of the usage, they get no space under a limit."""
    user, group = limited(volume, "user", "2MB", 4), limited(volume, "group", "1MB")
    with acting_as(user):
        write(f"{volume.root}/{user}", KIB)
    os.chdir(mount.dir)
    write("roots", 3 * MIB)
    os.mkdir("project")
    os.chown("project", 0, group)
    os.chmod("project", 0o2777)
    test.check(is_refused(user, user, write, str(user), 9 * MIB, os.O_SYNC), "a write is refused")
    test.check(refuses(write, "project/file", 2 * MIB, os.O_SYNC), "also for a directory's group")
    test.check(refuses(os.chown, "roots", user, -1), "chown is refused")
    test.check(refuses(os.chown, "roots", -1, group), "chgrp is refused")
    os.truncate(str(user), 0)
    made = [not is_refused(user, user, make, f"{user}-{number}")
            for number, make in enumerate((os.mkdir, os.mkfifo) * 3)]
    test.equal(sum(made), 0 if is_partial else 3, "new names")
    test.check(volume.used("group", group) <= MIB, "the group is within its limit")
    if is_partial:
        test.check("QUOTA_OLD_CLIENT" in volume.pool[0].try_gluster("health", "--json").text,
                   "health says why")
    with acting_as(user):
        os.unlink(str(user))
    os.chdir("/")
    mount.umount()


def main(test):
    pool = cluster.Cluster(test, 1)
    for number, (volume_type, options) in enumerate(VOLUMES[:test.number(3, len(VOLUMES))]):
        exported = {key: value for key, value in OPTIONS.items() if "heal" not in key}
        volume = Volume(pool, f"v{number}", volume_type, {**exported, **options})
        for case in (a_first_limit_binds_an_open_file, many_clients_share_a_limit,
                     a_full_user_can_go_on, the_default_is_for_everybody_else,
                     a_directory_passes_its_group_on, chown_must_fit,
                     a_squashed_root_has_the_limit_of_nobody, a_full_user_still_has_a_trash,
                     allocated_space_stays_reserved, limits_hold_after_a_crash):
            with test.step(f"{volume_type}: {case.__name__.replace('_', ' ')}", limit=180):
                case(test, volume)
        with test.step(volume_type + ": clients of GlusterFS", limit=180):
            volume.check_no_owner_drift()
            old_clients_do_not_slip_past(test, volume, pool.mount(volume.name, kind="genuine"),
                                         volume_type not in ("distribute 1", "replica 3"))
        volume.end()


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
