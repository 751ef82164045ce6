#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Real programs keep their data on a pool without faults, and the pool stays quiet.

A case is named CONFIGURATION/PROGRAM, such as replica-a/sqlite_wal. The configuration "local" is
the control: a local file system."""
import concurrent.futures
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import deployment
import harness
import matrix
import programs
import quiet
import selection

# --sample: the three layouts that most sites use. A release runs every program on every layout.
EVERYWHERE = "sqlite_wal mixed_io"
SAMPLE = {
    "replica-a": "sqlite_journal sed_in_place git spool",
    "virt-a": "qcow2 rsync",
    "dispersed-a": "lmdb maildir",
}


def programs_for(test, name):
    sampled = f"{EVERYWHERE} {SAMPLE[name]}".split() if name in SAMPLE else []
    return [one for one in programs.PROGRAMS if (one.__name__ in sampled or not test.args.sample)
            and test.args.only.takes(f"{name}/{one.__name__}")]


def run_program(place, program):
    try:
        program(place, 3 if place.test.rounds == "soak" else 1)
        place.test.ok(program.__name__ + " has verified its data")
    finally:
        place.shell("find . -mindepth 1 -delete", as_user=False)


def run_configuration(test, servers, configuration, chosen):
    place = deployment.Deployment(servers, configuration)
    observer = quiet.Observer(place)
    for program in chosen:
        with test.step(program.__name__, 2 * deployment.LIMIT_S):
            with concurrent.futures.ThreadPoolExecutor() as threads:
                running = threads.submit(run_program, place, program)
                time.sleep(test.random.random())
                place.disturb()
            observer.check()
            running.result()
    observer.check_nothing_was_healed()
    observer.check()
    observer.stop()
    place.remove()


def main(test):
    test.equal(matrix.missing_pairs(), [], "pairs of choices that no configuration has")
    servers = deployment.Servers(test)
    os.mkdir(top := servers.disks[0].dir + "/control")
    for program in programs_for(test, "local"):
        with test.step("local " + program.__name__, 2 * deployment.LIMIT_S):
            run_program(deployment.Workplace(test, top, top), program)
    for configuration in matrix.CONFIGURATIONS:
        if chosen := programs_for(test, configuration.name):
            with test.step(matrix.title(configuration), 4 * deployment.LIMIT_S):
                run_configuration(test, servers, configuration, chosen)


def add_arguments(parser):
    selection.add_argument(parser)
    parser.add_argument("--sample", action="store_true", help="the cases of `make check`")


harness.main(main, __doc__, add_arguments, leases=True)
