#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients share files, directories and locks through FUSE, libgfapi and NFS while servers die,
lose power and are cut off, and an administrator reshapes the volume. No application may get a
wrong answer. docs/testing.md describes the rules.

Round N of a run with seed S can be repeated alone: MORTAR_SEED=S+N, --volume and --seconds. The
seed fixes every random choice, but not the timing.
"""
import itertools
import math
import os
import sys
import time

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", folder)
                 for folder in ("lib", "gfapi")]
import administration
import decay
import discards
import faults
import harness
import offloads
import rounds
import services
import shaping
import snapshots
import streams
import usage

CLIENTS = ["fuse", "gfapi", "fuse", "nfs"]
ROUND_MAX_S = 90
CHECKS_LIMIT_S = 900


def back_up_bricks(round_):
    """Copies of running bricks, as a careless backup makes them."""
    for brick in itertools.chain(*round_.layout().sets):
        round_.test.run(["cp", "-a", brick.dir, brick.dir + ".backup"], ok=None)


def await_bulk(round_, way):
    """The bricks' counters end with their processes, so this is asked before and after faults."""
    if "bulk" in round_.kind:
        round_.await_true(lambda: shaping.bulk_counts(round_.pool, round_.volume)[way + "-bytes"],
                          lambda: f"no payload is {way}")


def await_threads(round_):
    """Like the counters above, these end with their process."""
    def carried():
        return set().union(*(offloads.kinds(client.mount.pid) for client in round_.clients
                             if client.mount))

    if streams.IS_ON:
        round_.await_true(lambda: {"sends", "receives"} <= carried(),
                          lambda: f"other threads of the mounts have carried only {carried()}")


def disturb(round_, seconds):
    args = round_.test.args
    schedule = faults.Faults(round_)
    administrator = (decay.Decay(round_) if "rotting" in round_.kind else
                     administration.Administrator(round_, schedule, args.command))
    back_up_bricks(round_)
    administrator.start()
    try:
        schedule.run(seconds, args.faults)
    finally:
        administrator.stop()


def play(round_, seconds, due):
    """The faults end when they are due, but get half of the round's time on a slow machine."""
    test, failed = round_.test, round_.test.failed
    try:
        round_.begin(CLIENTS)
        await_bulk(round_, "pushed" if rounds.is_dispersed(round_.kind) else "relayed")
        await_threads(round_)
        discards.fill_disks(round_)
        disturb(round_, max(due - time.monotonic(), seconds / 2))
        round_.note("the faults are over")
        discards.free_disks(round_)
        round_.settle()
        round_.survey()
        await_bulk(round_, "pulled")
        decay.check(round_)
        round_.check_replicas()
        usage.check(round_)
        services.check(round_)
        snapshots.check(round_)
        discards.check_trash(round_)
    except harness.Failed as failure:
        test.fail(str(failure))
    round_.check_history()
    test.equal(list(round_.machines.crashes()), [], "daemons that crashed")
    test.judge_daemons()
    if test.failed > failed:
        print(f"      events, histories, logs and bricks: {round_.dir}", flush=True)
    round_.end(keeps_evidence=test.failed > failed)


def main(test):
    kinds = test.args.volume or [kind for kind in rounds.VOLUMES
                                 if test.rounds == "soak" or not rounds.is_dispersed(kind)]
    count = len(kinds) * math.ceil(test.args.seconds / len(kinds) / ROUND_MAX_S)
    seconds = test.args.seconds / count
    start = time.monotonic()
    machines = rounds.Machines(test, dns=test.args.dns, bridged=test.args.bridged)
    for number, kind in zip(range(count), itertools.cycle(kinds)):
        seed = test.seed + number
        with test.step(f"{kind}, seed {seed}, {seconds:.0f} s", limit=seconds + CHECKS_LIMIT_S):
            play(rounds.Round(machines, kind, seed, test.args.pause), seconds,
                 start + (number + 1) * seconds)
        if test.failed and not test.args.keep_going:
            break


def add_arguments(parser):
    parser.add_argument("--seconds", type=float, default=160,
                        help="from the start to the last round's checks")
    parser.add_argument("--volume", action="append", choices=rounds.VOLUMES,
                        help="default: all; a check leaves out the dispersed ones")
    parser.add_argument("--pause", type=float, default=0.7,
                        help="mean seconds between the steps of a workload on a client")
    parser.add_argument("--faults", type=int, default=2, choices=range(4), help="at a time")
    parser.add_argument("--command", action="append", help="default: all",
                        choices=[command.__name__ for command in administration.COMMANDS])
    parser.add_argument("--dns", action="store_true", help="names come from a server that stops")
    parser.add_argument("--bridged", action="store_true", help="addresses are on bridges")
    parser.add_argument("--keep-going", action="store_true", help="after a round has failed")
    parser.set_defaults(limit=10 ** 7)      # each round has its own


if __name__ == "__main__":
    harness.main(main, __doc__, add_arguments)
