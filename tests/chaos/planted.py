#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The chaos test's checkers accept an undisturbed volume, and report each planted corruption."""
import contextlib
import glob
import os
import sys

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "gfapi")]
import chaos
import harness
import healing
import history
import rounds

PAUSE_S = 0.1
SYNCED_MIN = 12


def empty_files(folder):
    for path in glob.glob(folder + "/f?"):
        os.truncate(path, 0)


def repeat_records(folder):
    for path in glob.glob(folder + "/f?"):
        healing.write(path, healing.read(path) * 2)


def flip_bytes(folder):
    for path in glob.glob(folder + "/f?"):
        healing.write(path, b"?", 100)


def remove_databases(folder):
    for path in glob.glob(folder + "/*.db"):
        os.rename(path, path + ".removed")


def remove_xattrs(folder):
    for path in glob.glob(folder + "/f?"):
        for name in healing.xattrs_of(path, "user."):
            os.removexattr(path, name)


def remove_directories(folder):
    for parent in glob.glob(folder + "/p?"):
        for name in os.listdir(parent):
            os.rename(f"{parent}/{name}", f"{folder}/{name}")


# workload: what is done to its directory on every brick, and what its checker must say
PLANTS = {
    "blocks": (empty_files, "synced data is lost"),
    "mappings": (empty_files, "synced data is lost"),
    "sqlite": (remove_databases, "a committed row is lost"),
    "sizes": (empty_files, "synced data is lost"),
    "xattrs": (remove_xattrs, "synced data is lost"),
    "replacements": (flip_bytes, "a value that nobody wrote"),
    "appends": (repeat_records, "an append was applied twice"),
    "names": (remove_directories, "a synced file or directory is lost"),
}


@contextlib.contextmanager
def running(machines, clients, kind="replica"):
    round_ = rounds.Round(machines, kind, machines.test.seed, PAUSE_S)
    round_.begin(clients)
    yield round_
    round_.end(keeps_evidence=machines.test.failed)


def has_done_enough(round_):
    synced = [op.workload for op in history.load(round_.dir) if op.synced]
    return (all(synced.count(name) >= SYNCED_MIN for name in PLANTS)
            and ("mixed" in synced or round_.test.rounds != "soak"))


def corruptions_are_found(test, machines):
    with running(machines, chaos.CLIENTS) as round_:
        round_.await_true(lambda: has_done_enough(round_), lambda: "the workloads do nothing")
        round_.settle()
        round_.survey()
        round_.check_history()
        round_.check_replicas()
        while round_.clients:
            round_.clients.pop().kill()
        round_.command("bitrot", "disable")     # or the bricks would refuse what is planted
        round_.command("stop")
        bricks = round_.layout().sets[0]
        for brick in bricks:
            for name, (plant, _) in PLANTS.items():
                plant(f"{brick.dir}/{name}")
            test.equal(bool(round_.differences()), brick is not bricks[-1], "replicas differ")
        round_.command("start")
        round_.survey()
        found = round_.violations()
        for name, (_, text) in PLANTS.items():
            test.check(any(text in line for line in found[name]), f"{name}: '{text}' is reported")


def what_a_heal_leaves_out_is_found(test, machines):
    """One brick keeps an old range, or lacks a name, although its marks are those of the others."""
    for kind in "replica", "dispersed-wide":
        with running(machines, ["fuse"], kind) as round_:
            image = round_.clients[0].mount.dir + "/image"
            healing.write(image, test.random.randbytes(1 << 20))
            round_.settle()
            round_.clients.pop().kill()
            round_.command("stop")
            copy = round_.layout().sets[0][-1].dir + "/image"
            test.equal(round_.differences(), [], f"{kind}: differences before")
            healing.write(copy, bytes(4096), 65536)
            test.equal(len(round_.differences()), 1, f"{kind}: a dropped range")
            os.unlink(copy)
            test.check("/image differs" in round_.differences()[0], f"{kind}: a dropped name")


def ignored_locks_are_found(test, machines):
    with running(machines, ["fuse", "fuse-without-locks"]) as round_:
        round_.await_true(
            lambda: any("two holders" in line for line in round_.violations()["locks"]),
            lambda: "a client that ignores locks is not reported")
        test.ok("a client that ignores locks is reported")


def main(test):
    machines = rounds.Machines(test)
    for scenario in (corruptions_are_found, what_a_heal_leaves_out_is_found,
                     ignored_locks_are_found):
        with test.step(scenario.__name__, limit=600):
            scenario(test, machines)


if __name__ == "__main__":
    harness.main(main, __doc__)
