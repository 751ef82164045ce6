#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Linux lists at most 64 KiB of xattr names. No file gets there, and one that has is repaired."""
import errno
import itertools
import os
import sys
import uuid

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [HERE + "/../lib", HERE + "/../tools"]
import cluster
import harness
import healing
import treedump

RECORD, LINKS = "trusted.gfid2path.", 1900
COUNT_MAX, NAMES_BYTES_MAX, VALUES_BYTES_MAX = 3500, 60 << 10, 2560 << 10


def volume_on(test, pool, kind):
    os.mkdir(top := f"{pool.dir}/{kind}")
    if kind == "xfs":
        test.run(["truncate", "-s", "1G", top + ".image"])
        test.run(["mkfs.xfs", "-q", top + ".image"])
        test.run(["mount", "-o", "loop", top + ".image", top])
    else:
        test.run(["mount", "-t", "tmpfs", "-o", "size=300M", "none", top])
    return healing.Replicas(pool, kind, "replica 3", {"storage.max-hardlinks": "0"},
                            bricks=[cluster.Brick(pool[0], f"{top}/{n}") for n in range(3)])


def plant_links(volume, name):
    """As earlier releases have left a file: with a record for each of its names."""
    os.mkdir(f"{volume.dir}/{name}.d")
    healing.write(f"{volume.dir}/{name}", b"data")
    volume.await_healed()
    for brick in volume.bricks:
        path = f"{brick.dir}/{name}"
        parent = uuid.UUID(bytes=os.getxattr(path + ".d", "trusted.gfid"))
        for number in range(LINKS):
            os.link(path, f"{path}.d/{number}")
            value = f"{parent}/{number}".encode()
            os.setxattr(path, f"{RECORD}{treedump.xxh64(value):016x}", value)
        volume.test.equal(harness.errno_of(os.listxattr, path), errno.E2BIG, "the planted list")


def check_heals(volume, *names):
    with volume.outage(2):
        for name in names:
            os.chmod(f"{volume.dir}/{name}", 0o600)
    volume.await_healed()
    volume.test.equal({os.stat(f"{volume.bricks[2].dir}/{name}").st_mode & 0o777 for name in names},
                      {0o600}, "the healed modes")


def renames_add_few_records(test, volume):
    healing.write(path := volume.dir + "/merged", b"data")
    for number in range(600):
        os.link(path, path + ".new")
        os.rename(path + ".new", f"{path}.{number}")
    count = sum(name.startswith(RECORD) for name in os.listxattr(volume.bricks[0].dir + "/merged"))
    test.check(400 < count <= 527, f"{count} records")


def old_files_heal(test, volume):
    plant_links(volume, "healed")
    check_heals(volume, "healed")
    test.equal([harness.errno_of(os.listxattr, brick.dir + "/healed") for brick in volume.bricks],
               [0] * 3, "the lists")


def old_files_are_captured(test, volume):
    plant_links(volume, "captured")
    volume.pool[0].gluster("snapshot", "create", volume.name, volume.name, "no-timestamp", "force")


def a_new_brick_gets_all_names(test, volume):
    plant_links(volume, "filled")
    old, new = volume.bricks[2], cluster.Brick(volume.pool[0], volume.bricks[2].dir + ".new")
    volume.command("replace-brick", old.name, new.name, "commit", "force")
    volume.bricks[2] = new
    test.await_true(lambda: os.path.exists(f"{new.dir}/filled.d/{LINKS - 1}"), "it is being filled")
    volume.await_healed()
    test.equal(len(os.listdir(new.dir + "/filled.d")), LINKS, "the names")
    test.check(len(os.listxattr(new.dir + "/filled")) < 540, "its records are bounded")


def fill(test, path, name_of, value):
    """Returns how many xattrs the file has taken."""
    for number in itertools.count():
        if error := harness.errno_of(os.setxattr, path, name_of(number), value):
            test.equal(error, errno.ENOSPC, "the refusal")
            return number


def what_is_accepted_heals(test, volume):
    """The brick's own xattrs take a little of each limit."""
    cases = {"merged": (lambda n: f"user.{n:0250}", b"x", NAMES_BYTES_MAX // 256),
             "many": (lambda n: f"user.{n}", b"x", COUNT_MAX),
             "large": (lambda n: f"user.{n}", bytes(32 << 10), VALUES_BYTES_MAX >> 15)}
    with volume.outage(2):
        for name, (name_of, value, most) in cases.items():
            open(f"{volume.dir}/{name}", "a").close()
            count = fill(test, f"{volume.dir}/{name}", name_of, value)
            test.check(most - 10 <= count <= most, f"{name}: {count} of {most} are accepted")
    volume.await_healed()
    for name in cases:
        lists = [sorted(key for key in os.listxattr(f"{top}/{name}") if key.startswith("user."))
                 for top in (volume.dir, volume.bricks[2].dir)]
        test.check(lists[0] and lists[0] == lists[1], f"{name} has healed")


def overlong_lists_of_users_heal(test, volume):
    names = [f"user.{number:0250}" for number in range(300)]
    healing.write(volume.dir + "/overlong", b"data")
    for brick, name in itertools.product(volume.bricks[:2], names):
        os.setxattr(brick.dir + "/overlong", name, b"x")
    check_heals(volume, "overlong")
    test.equal({os.getxattr(volume.bricks[2].dir + "/overlong", name) for name in names}, {b"x"},
               "the healed values")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for kind, cases in {
            "xfs": (renames_add_few_records, what_is_accepted_heals, old_files_heal,
                    overlong_lists_of_users_heal, old_files_are_captured),
            "tmpfs": (a_new_brick_gets_all_names, old_files_heal, old_files_are_captured)}.items():
        volume = volume_on(test, pool, kind)
        for case in cases:
            with test.step(f"{kind}: {case.__name__}", limit=300):
                case(test, volume)


if __name__ == "__main__":
    harness.main(story, __doc__)
