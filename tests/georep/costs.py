#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A round, a takeover and a recovery cost the same at a size and at ten times that size, and health
reports a session that does not run."""
import os
import pathlib
import re
import subprocess

from pairs import clinics, harness, two_sites
from renames import await_healed
from unseen_losses import bare_pair

SIZES = 60, 600


def fill(root, count):
    for number in range(count):
        folder = pathlib.Path(root, f"d{number % (count // 20)}" if number % 2 else "wide")
        folder.mkdir(exist_ok=True)
        (folder / f"f{number}").write_bytes(os.urandom(4096))


def change(root, turn):
    wide = pathlib.Path(root, "wide")
    (wide / f"new{turn}").write_bytes(os.urandom(4096))
    (wide / f"f{6 * turn}").write_bytes(os.urandom(4096))
    (wide / f"f{6 * turn + 2}").rename(wide / f"moved{turn}")
    (wide / f"f{6 * turn + 4}").unlink()


def measure_round(pair):
    """Requests and KiB read, on each site's bricks."""
    volumes = (pair.clinic.here, pair.name), (pair.site.server, pair.name + "2")
    for server, name in volumes:
        server.try_gluster("volume", "profile", name, "start")
        server.gluster("volume", "profile", name, "info", "clear")
    pair.session.command("resume")
    pair.session.checkpoint()
    pair.session.command("pause")
    counts = []
    for server, name in volumes:
        text = server.gluster("volume", "profile", name, "info", "cumulative")
        calls = re.findall(r"(?m)(\d+) +([A-Z]+)$", text)
        counts += [sum(int(count) for count, op in calls if op not in ("FORGET", "RELEASE")),
                   sum(map(int, re.findall(r"Data Read: (\d+)", text))) // 1024]
    return counts


def check_growth(test, what, small, large):
    """Idle polling adds some requests. A walk would add at least one for each file."""
    print(f"# {what}: {small} with {SIZES[0]} files, {large} with {SIZES[1]}")
    test.check(small[0] > 0 and all(b - a < SIZES[1] * 2 / 3 for a, b in zip(small, large)),
               what)


def rounds_and_takeovers_follow_the_changes(test, clinic):
    rounds, takeovers = [], []
    for size in SIZES:
        first = clinic.pool.new_bricks(3, [clinic.pool[0]])
        pair = bare_pair(clinic, f"v{size}", ("replica 3", "distribute 1"), None, first)
        fill(pair.near, size)
        pair.session.start().checkpoint()
        pair.session.command("pause")
        change(pair.near, 0)
        rounds.append(measure_round(pair))
        for brick in first:  # the active server loses its last brick
            pair.session.command("resume")
            pair.session.checkpoint()
            pair.session.command("pause")
            clinic.here.gluster("volume", "replace-brick", pair.name, brick.name,
                                clinic.pool.new_bricks(1, [clinic.pool[1]])[0].name, "commit",
                                "force")
            await_healed(pair)
        change(pair.near, 1)
        takeovers.append(measure_round(pair))
        test.equal(pair.differences(), [], "the secondary")
        pair.end()
    check_growth(test, "a round", *rounds)
    check_growth(test, "a takeover", *takeovers)


def a_long_pause_is_reported(test, clinic):
    pair = bare_pair(clinic, "paused")
    pair.session.start().checkpoint()
    pair.refused("config max-lag soon", "must be a duration", 3)
    for verb in "pause", "stop":
        pair.session.command(verb)
        test.check("GEOREP_STOPPED" not in clinics.codes_of(clinic.report()), "not at once")
        pair.session.command("config", "max-lag", "1s")
        clinic.cure(clinic.see("GEOREP_STOPPED", "degraded", text=verb))
        pair.session.command("config", "!max-lag")
    pair.end()


def count_file_calls(test, server, *words):
    """The system calls of glusterd on paths and directories during the command."""
    log = test.fresh_dir("strace") + "/calls"
    with subprocess.Popen(["strace", "-f", "-e", "trace=%file,getdents64", "-o", log, "-p",
                           str(server.glusterd.pid)], stderr=subprocess.PIPE) as tracer:
        tracer.stderr.readline()
        server.gluster(*words)
        tracer.terminate()
    return [pathlib.Path(log).read_bytes().count(b" = ")]


def a_recovery_walks_no_files_and_reports_the_session(test, clinic):
    here, counts = clinic.here, []
    pairs = [bare_pair(clinic, f"lost{size}") for size in SIZES]
    for pair, size in zip(pairs, SIZES):
        fill(pair.near, size)
        pair.session.start().checkpoint()
        pair.mounts[0].umount()
    for server in clinic.pool.servers:
        server.kill()
    clinic.pool.restart_as("ours")
    for pair in pairs:
        counts.append(count_file_calls(test, here, "volume", "recover", pair.bricks[0].name))
        here.gluster("volume", "start", pair.name)
        for verb in "create push-pem force", "start":
            finding = clinic.see("GEOREP_STOPPED", "degraded")
            test.check(finding["fix"].endswith(verb), finding["fix"])
            clinic.run_fix(finding)
        clinic.await_gone(finding)
        pair.session.checkpoint()
    check_growth(test, "a recovery", *counts)


def story(test):
    two_sites(test).run_cases([a_long_pause_is_reported, rounds_and_takeovers_follow_the_changes,
                               a_recovery_walks_no_files_and_reports_the_session])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
