#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume create ... force` over old bricks refuses a layout that contradicts them."""
import contextlib
import glob
import os

import lost_pool
from lost_pool import DEFINITION, NO_HEAL, SHARDED, Brick, files

import healing

PLACE = "/.glusterfs/mortar/place"


def create(words, bricks, order):
    """`order` has an index for each brick, or a letter for a new directory."""
    chosen = [bricks[int(at)] if at.isdigit() else Brick(bricks[0].server, at) for at in order]
    return f"volume create {words} {' '.join(brick.name for brick in chosen)} force"


def forget(bricks, file):
    """Release 0.5 stores no DEFINITION, and GlusterFS no PLACE either."""
    for brick in bricks:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(brick.dir + file)


def check_refusals(pool, bricks, refusals):
    """With the definitions, and then without them."""
    def state():
        return [(healing.xattrs_of(brick.dir, "trusted."),
                 sorted(os.listdir(brick.dir + "/.glusterfs/mortar"))) for brick in bricks]

    for advice in "gluster volume recover s1:/run/disk/", "its former name":
        before = state()
        for words, order, text in refusals:
            pool.refuses(create(words, bricks, order), text, advice)
        pool.test.equal(state(), before, "the bricks after the refusals")
        forget(bricks, DEFINITION)


def check_works(pool, words, bricks, order, contents):
    name = words.split()[0]
    said = pool.run(create(words, bricks, order))
    pool.run(f"volume start {name}")
    if "replica" in words:
        pool.await_healed([Brick(pool[0], os.path.basename(one)) for one in pool.brick_names(name)])
    pool.check(name, contents)
    pool.delete(name)
    return said


def a_stale_replica_never_becomes_a_source(_test, pool):
    bricks = pool.make("v", "replica 3", files("old"), NO_HEAL)
    pool.run(f"volume reset-brick v {bricks[0].name} start")
    pool.write("v", files("new"))
    pool.delete("v")
    check_refusals(pool, bricks, [
        ("v replica 3", "102", "Brick s1:/run/disk/v1"), ("v replica 3", "021", "wrong order"),
        ("v replica 3", "12a", "pending heals"), ("v replica 3", "a01", "pending heals"),
        ("w replica 3", "012", "pending heals"), ("v", "012", "belongs in one set")])
    forget(bricks, PLACE)
    pool.refuses(create("v replica 3", bricks, "102"), "pending heals")
    check_works(pool, "v replica 3", bricks, "012", files("new"))


def sharding_is_not_forgotten(test, pool):
    contents = {**files("v"), "image": os.urandom(9 << 20)}
    bricks = pool.make("v", "distribute 2", contents, SHARDED)
    pool.delete("v")
    pool.refuses(create("v", bricks, "0"), "sharded files", "volume recover")
    for _ in "with definitions", "without":
        test.check("features.shard is on" in check_works(pool, "v", bricks, "01", contents), "note")
        forget(bricks, DEFINITION)
    holder = next(at for at in "01" if glob.glob(bricks[int(at)].dir + "/.shard/*"))
    pool.run(create("v", bricks, holder))
    test.check("shard-lost-blocks: on" in pool.run("volume info v"), "missing blocks are errors")


def sets_and_arbiters_keep_their_places(_test, pool):
    bricks = pool.make("v", "2 x replica 3 arbiter 1", files("v"))
    pool.delete("v")
    pool.refuses(create("v", bricks, "2"), "was an arbiter")
    pool.refuses(create("v replica 3 arbiter 1", bricks, "ab0"), "cannot become an arbiter")
    check_refusals(pool, bricks, [("v replica 3", "012345", "arbiter"),
                                  ("v replica 3 arbiter 1", "042315", "not in one set"),
                                  ("v replica 2", "0314", "not in one set")])
    check_works(pool, "v replica 3 arbiter 1", bricks, "012345", files("v"))


def fragments_stay_in_their_set(_test, pool):
    bricks = pool.make("v", "2 x disperse 3 redundancy 1", files("v"))
    pool.delete("v")
    check_refusals(pool, bricks, [("v replica 3", "012345", "fragments"), ("v", "0", "fragments"),
                                  ("v disperse 3 redundancy 1", "042315", "not in one set")])
    check_works(pool, "w disperse 3 redundancy 1", bricks, "012345", files("v"))


def unrelated_and_unfilled_bricks_are_no_replicas(_test, pool):
    bricks = pool.make("v", "distribute 2", files("v"))
    bricks += pool.make("w", "replica 3", files("w"), NO_HEAL)
    pool.run(f"volume reset-brick w {bricks[4].name} start")
    pool.run(f"volume reset-brick w {bricks[4].name} {bricks[4].name} commit force")
    pool.delete("v")
    pool.delete("w")
    check_refusals(pool, bricks, [("v replica 2", "01", "not in one set"),
                                  ("v replica 2", "02", "another volume"),
                                  ("w replica 3", "234", "yet to be filled")])


def an_added_set_is_checked_too(_test, pool):
    bricks = pool.make("v", "2 x replica 2", files("v"))
    first, second = bricks[2].name, bricks[3].name
    pool.run(f"volume remove-brick v {first} {second} force")
    pool.refuses(f"volume add-brick v {second} {first} force", "wrong order", "former sets")
    pool.run(f"volume add-brick v {first} {second} force")
    pool.check("v", files("v"))


def safe_uses_keep_working(test, pool):
    bricks = pool.make("v", "replica 3", files("v"))
    pool.await_healed(bricks)
    pool.delete("v")
    for words, order in (("renamed replica 3", "012"), ("fewer replica 2", "02"), ("single", "2"),
                         ("more replica 3", "a2b"), ("wider", "c2")):
        check_works(pool, words, bricks, order, files("v"))
    for brick in bricks:
        for name in files("v"):
            os.unlink(f"{brick.dir}/{name}")
    check_works(pool, "emptied", bricks, "210", {})
    bricks = pool.make("d", "distribute 2", files("d"))
    pool.delete("d")
    check_works(pool, "swapped", bricks, "10", files("d"))
    test.check("larger volume" in check_works(pool, "part", bricks, "0", {}), "the warning")


if __name__ == "__main__":
    lost_pool.main(__doc__, [
        a_stale_replica_never_becomes_a_source, sharding_is_not_forgotten,
        sets_and_arbiters_keep_their_places, fragments_stay_in_their_set,
        unrelated_and_unfilled_bricks_are_no_replicas, an_added_set_is_checked_too,
        safe_uses_keep_working], servers=1)
