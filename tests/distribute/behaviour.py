#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""cluster/distribute: request counts, races between clients, repairs, full and stopped bricks."""
import concurrent.futures
import contextlib
import errno
import os
import random
import re

import tasks
import cluster
import harness

FRESH = ["--attribute-timeout=0", "--entry-timeout=0"]
UNCACHED = "--xlator-option=*-md-cache.pass-through=on"
LOST_RACE = {0, errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY, errno.ESTALE}
NAMES = sorted(f"file{number}" for number in range(30))


def filled(mount, folder):
    os.mkdir(mount.dir + folder)
    for name in NAMES:
        harness.write_text(f"{mount.dir}{folder}/{name}", name)
    return mount.dir + folder


def check_filled(test, path, message):
    test.check([tasks.read(f"{path}/{name}").decode() for name in NAMES] == NAMES ==
               sorted(os.listdir(path)), message)


def lookups_ask_one_brick(test, pool, _volume, mounts):
    filled(mounts[0], "/count")
    mount = pool.mount("v", args=["--attribute-timeout=600", "--entry-timeout=600", UNCACHED])
    os.stat(mount.dir + "/count")
    pool[0].gluster("volume", "profile", "v", "start")
    pool[0].gluster("volume", "profile", "v", "info", "clear")
    for name in NAMES:
        os.stat(f"{mount.dir}/count/{name}")
        os.path.exists(f"{mount.dir}/count/no-{name}")
    profile = pool[0].gluster("volume", "profile", "v", "info", "cumulative")
    test.equal(sum(map(int, re.findall(r"(\d+) +LOOKUP", profile))), 2 * len(NAMES), "lookups")
    pool[0].gluster("volume", "profile", "v", "stop")
    mount.umount()


def race(top, seed, steps):
    rng = random.Random(seed)
    for _ in range(steps):
        folders = [f"{top}/d{rng.randrange(3)}" for _ in range(2)]
        files = [f"{folder}/f{rng.randrange(2)}" for folder in folders]
        call = rng.choice([(os.mkdir, folders[0]), (os.rmdir, folders[0]), (os.rename, *folders),
                           (os.mknod, files[0]), (os.rename, *files), (os.link, *files),
                           *[(os.unlink, files[0])] * 3])
        error = harness.errno_of(*call)
        assert error in LOST_RACE, (call, os.strerror(error))


def racing_clients_leave_one_tree(test, _pool, volume, mounts):
    os.mkdir(mounts[0].dir + "/race")
    steps = test.number(check=100, soak=3000)
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda number: race(mounts[number % 2].dir + "/race",
                                             test.seed + number, steps), range(4)))
    seen = dict(tasks.entries(mounts[0].dir + "/race"))
    stored = [path[5:] for brick in volume.bricks for path in tasks.data_files(brick)
              if path.startswith("/race/")]
    test.equal(sorted(stored), sorted(path for path in seen if "/f" in path), "one copy of each")
    for brick in volume.bricks:
        test.equal(sorted(os.listdir(brick.dir + "/race")),
                   sorted(path[1:] for path in seen if "/f" not in path), "a brick's directories")
    test.run(["rm", "-r", mounts[1].dir + "/race"])


def replaced_name_never_vanishes(test, _pool, _volume, mounts):
    def replace():
        for number in range(test.number(check=60, soak=1500)):
            os.mknod(f"{mounts[0].dir}/new{number}")
            os.rename(f"{mounts[0].dir}/new{number}", mounts[0].dir + "/current")

    os.mknod(mounts[0].dir + "/current")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        replacer, errors = threads.submit(replace), set()
        while not replacer.done():
            errors.add(harness.errno_of(os.stat, mounts[1].dir + "/current"))
        replacer.result()
    test.equal(errors, {0}, "errors of stat")


def lookups_repair_damage(test, pool, volume, _mounts):
    mounts = [pool.mount("v", args=[*FRESH, UNCACHED])]     # the damage bypasses the bricks
    path, (first, second, _) = filled(mounts[0], "/damaged"), (one.dir for one in volume.bricks)
    os.removexattr(first + "/damaged", tasks.LAYOUT)
    check_filled(test, path, "files are found after a layout was lost")
    os.setxattr(first + "/damaged", tasks.LAYOUT, os.getxattr(second + "/damaged", tasks.LAYOUT))
    check_filled(test, path, "and after two ranges overlapped")
    test.equal(len({os.getxattr(one.dir + "/damaged", tasks.LAYOUT) for one in volume.bricks}), 3,
               "distinct ranges")
    os.rename(first + "/damaged", first + "/half-renamed")
    os.path.exists(mounts[0].dir + "/half-renamed")
    os.path.exists(path)
    names = {"damaged", "half-renamed"} & set(os.listdir(mounts[0].dir))
    test.equal(len(names), 1, "names of a directory after an interrupted rename")
    check_filled(test, f"{mounts[0].dir}/{names.pop()}", "it has all its files")
    mounts[0].umount()


def replicas_may_disagree_about_a_layout(test, pool, _volume, _mounts):
    """As after a rebalance that died while it stored the layout."""
    volume = pool.create("torn", "2 x replica 3", {"cluster.self-heal-daemon": "off"})
    mount = pool.mount("torn", args=[*FRESH, UNCACHED])
    for number, brick in enumerate(volume.bricks * test.number(check=1, soak=10)):
        path, stored = filled(mount, f"/d{number}"), f"{brick.dir}/d{number}"
        os.setxattr(stored, tasks.LAYOUT, b"\0\0\0\7" + os.getxattr(stored, tasks.LAYOUT)[4:])
        check_filled(test, path, "files are found")
        for name in "abcd":
            harness.write_text(f"{path}/{name}", name)
            os.rename(f"{path}/{name}", path + "/renamed")
            test.equal(tasks.read(path + "/renamed"), name.encode(), "a new file")
    mount.umount()
    pool[0].gluster("volume", "stop", "torn")


def files_avoid_a_full_brick(test, pool, _volume, _mounts):
    bricks = []
    for name in ("full", "free"):
        os.mkdir(disk := f"{pool.dir}/{name}")
        test.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", disk])
        bricks.append(cluster.Brick(pool[0], disk + "/brick"))
    test.run(["fallocate", "-l", "15m", pool.dir + "/full/ballast"])
    volume = pool.create("small", "distribute 2", bricks=bricks)
    mount = pool.mount("small")
    space = os.statvfs(mount.dir)
    test.equal(space.f_blocks * space.f_frsize, 32 << 20, "df adds the sizes")
    check_filled(test, filled(mount, "/d"), "all files can be created")
    test.check(int(tasks.Task(pool, volume).start().wait().total("skipped")) > 0, "rebalance skips")
    test.equal(tasks.data_files(bricks[0]), set(), "files on the full brick")
    harness.write_text(mount.dir + "/large", "x" * (4 << 20))
    removal = tasks.Task(pool, volume, bricks[1:]).start()
    harness.wait_for(removal.is_over, tasks.LIMIT_S)
    test.check("migration has failed" in pool[0].try_gluster(*removal.words, "commit").text,
               "a brick whose files do not fit elsewhere cannot be dropped")
    test.equal(len(tasks.read(mount.dir + "/large")), 4 << 20, "size of the file that did not fit")
    mount.umount()


def stopped_brick_affects_only_its_files(test, pool, volume, mounts):
    filled(mounts[0], "/down")
    brick = volume.bricks[2]
    lost = set(os.listdir(brick.dir + "/down"))
    brick.server.kill()
    top = pool.mount("v", args=FRESH).dir  # a new mount does not wait for a reconnect
    test.equal({name: harness.errno_of(tasks.read, f"{top}/down/{name}") for name in NAMES},
               {name: errno.ENOTCONN * (name in lost) for name in NAMES}, "errors of reading")
    listed = []
    test.equal(harness.errno_of(listed.extend, os.scandir(top + "/down")), errno.ENOTCONN,
               "an incomplete listing ends with an error")
    test.equal({entry.name for entry in listed}, set(NAMES) - lost, "and has the other files")
    for name in NAMES[:9]:
        with contextlib.suppress(OSError):
            os.mkdir(f"{top}/dir-{name}", 0o751)
            made = "/dir-" + name
    test.equal(harness.errno_of(os.rmdir, top + made), errno.ENOTCONN, "rmdir")
    for path, error in ((top + "/down", errno.ENOTCONN), (listed[0].path, 0)):
        handle = os.open(path, os.O_RDONLY)
        test.equal(harness.errno_of(os.fsync, handle), error, f"fsync of {path}")
        os.close(handle)
    os.setxattr(top, "user.missed", b"1")
    brick.server.start()
    test.await_true(lambda: os.stat(top + made) and os.path.exists(brick.dir + made)
                    and "user.missed" in os.listxattr(brick.dir), "the brick catches up", 60)
    test.equal(os.stat(brick.dir + made).st_mode & 0o777, 0o751, "mode of the missed directory")
    check_filled(test, top + "/down", "all files are back")


def story(test):
    pool = cluster.Cluster(test, servers=2)
    volume = pool.create("v", "distribute 3", {"cluster.min-free-disk": "0%"},  # of the host's disk
                         pool.new_bricks(3, [pool[0], *pool.servers]))
    mounts = [pool.mount("v", args=FRESH) for _ in range(2)]
    for case in (lookups_ask_one_brick, racing_clients_leave_one_tree, replaced_name_never_vanishes,
                 lookups_repair_damage, replicas_may_disagree_about_a_layout,
                 files_avoid_a_full_brick, stopped_brick_affects_only_its_files):
        with test.step(case.__name__, 2 * tasks.LIMIT_S):
            case(test, pool, volume, mounts)


harness.main(story, __doc__)
