#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool of release 0.8 has directory delegation on, and is upgraded while its mounts fill new
directories. No file is lost, and the option stays without effect."""
import concurrent.futures
import os
import pathlib
import sys
import threading

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
sys.path.append(TESTS + "/handover")    # last: tests/chaos has modules of the same names
import cluster
import harness
import moving
import rolling_upgrade

OPTION, FILES = "performance.directory-delegation", 10


def fill(root, names, stop):
    while not stop.wait(0.1):
        name = f"{root.name}-{len(names)}"
        (root / name).mkdir()
        for number in range(FILES):
            (root / name / str(number)).write_text(name)
        names.append(name)


def upgrade(test, pool, volume, mounts, await_work):
    def has_lease():
        return any(pathlib.Path(volume.bricks[0].dir, ".glusterfs/mortar/delegations").glob("*"))

    test.await_true(has_lease, "release 0.8 delegates")
    for index in 2, 1, 0:   # the first one supplies the mounts' volfile
        if index == 0:
            mounts[1].program = harness.program_path("ours", "glusterfs")
            mounts[1].install()
            mounts[1].hand_over()
            test.check("performance/delegation does nothing" in mounts[1].log(), "it loads")
        pool[index].kill()
        pool[index].start()
        test.await_true(lambda: pool[index].try_gluster(
            "volume", "heal", "v", "info").text.count("Number of entries: 0") == 3, "healed", 120)
        await_work()


def story(test):
    harness.disown_orphans()
    build = rolling_upgrade.build_release(test)
    if not build:
        test.skip("no git history")
        return
    with rolling_upgrade.programs_from(build):
        pool = cluster.Cluster(test, 3)
        volume = pool.create("v", "replica 3", {OPTION: "on"})
        mounts = [moving.Mount(pool) for _ in range(2)]
    stop, made = threading.Event(), [[], []]

    def await_work():
        goals = [len(names) + 3 for names in made]
        test.await_true(lambda: all(len(names) >= goal for names, goal in zip(made, goals)),
                        "both mounts work", 120)

    with test.step("upgrade", limit=600), concurrent.futures.ThreadPoolExecutor() as threads:
        jobs = [threads.submit(fill, mount.dir, names, stop) for mount, names in zip(mounts, made)]
        try:
            upgrade(test, pool, volume, mounts, await_work)
        finally:
            stop.set()
        test.equal([job.exception() for job in jobs], [None, None], "the programs' errors")
    with test.step("check", limit=300):
        root = pathlib.Path(pool.mount("v").dir)
        test.equal([name for name in made[0] + made[1]
                    if [path.read_text() for path in (root / name).iterdir()] != [name] * FILES],
                   [], "incomplete directories")
        test.check("no effect" in pool[0].try_gluster("volume", "set", "v", OPTION, "on").text,
                   "the option has no effect")
        for mount in mounts:
            mount.umount()


harness.main(story, __doc__)
