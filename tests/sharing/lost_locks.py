#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A host is paused, cut off or crashed while SQLite, LMDB and a program with a lock file commit.
The services start on another host, and the first returns. Every acknowledged commit stays, and a
program without a lock goes on."""
import os
import pathlib
import signal
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(HERE, "..", "lib"))
import cluster
import harness

SERVICE = ["/usr/bin/python3", os.path.join(HERE, "guarded_service.py")]   # which has lmdb
KINDS = "sqlite", "lmdb", "lockfile"
FAULTS = "paused", "cut off", "paused and killed", "crashed"
NEW_COMMITS = 8
BYSTANDER = 'exec 3>"$0"; echo before >&3; echo; cat; echo after >&3; sync "$0"; cat "$0"'


def start(kind, directory, name, commits):
    return subprocess.Popen([*SERVICE, kind, directory, name, str(commits)], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.DEVNULL if name == "old" else None)


def last_keys(service):
    service.stdin.close()
    keys = service.stdout.read().split()
    service.wait()
    return keys


def services_move(test, pool, new_mount, number, fault):
    host = pool[1]
    old_mount = pool.mount("v", on=host)
    here, there = ([pathlib.Path(mount.dir, f"{kind}-{number}") for kind in KINDS]
                   for mount in (old_mount, new_mount))
    for directory in here:
        directory.mkdir()
    bystander = subprocess.Popen(["sh", "-ec", BYSTANDER, f"{old_mount.dir}/bystander-{number}"],
                                 text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                 stderr=subprocess.DEVNULL)
    bystander.stdout.readline()
    old = [start(kind, path, "old", 1000) for kind, path in zip(KINDS, here)]
    keys = [service.stdout.readline().split() for service in old]
    time.sleep(test.random.uniform(0, 0.3))

    if fault == "crashed":
        old_mount.kill9()
    elif fault != "cut off":
        old_mount.signal(signal.SIGSTOP)
    pool.cut(host)
    new = [start(kind, path, "new", NEW_COMMITS) for kind, path in zip(KINDS, there)]
    for service, acknowledged in zip(new, keys):
        acknowledged += [service.stdout.readline().strip() for _ in range(NEW_COMMITS)]
    pool.reconnect()
    for service in old if fault == "paused and killed" else ():
        service.kill()
    if fault != "crashed":
        old_mount.signal(signal.SIGCONT)
    said = last_keys(bystander)
    if fault != "crashed":
        test.equal(said, ["before", "after"], "the bystander's file")

    for kind, path, first, second, acknowledged in zip(KINDS, there, old, new, keys):
        acknowledged += last_keys(first) + last_keys(second)
        stored = last_keys(start(kind, path, "check", 0))
        test.equal(sorted(set(acknowledged) - set(stored)), [], f"{kind}: the lost commits")
    if fault != "crashed":
        for kind, path in zip(KINDS, here):
            test.equal(last_keys(start(kind, path, "back", 1)), ["back-0"], f"{kind} moves back")
    old_mount.umount()
    test.run(["rm", "-r", *there])


def story(test):
    pool = cluster.Cluster(test, 2)
    bricks = pool.new_bricks(cluster.layout(test.args.volume)[1], [pool[0]])
    options = {"cluster.quorum-wait": "600"} if "replica" in test.args.volume else {}
    pool.create("v", test.args.volume, options, bricks)
    new_mount = pool.mount("v")
    for number in range(test.args.moves or test.number(len(FAULTS), 200)):
        fault = FAULTS[number % len(FAULTS)]
        with test.step(f"the host is {fault}", limit=90):
            services_move(test, pool, new_mount, number, fault)


def add_arguments(parser):
    parser.add_argument("--volume", default="replica 3")
    parser.add_argument("--moves", type=int, help="how often the services move")


harness.main(story, __doc__, add_arguments)
