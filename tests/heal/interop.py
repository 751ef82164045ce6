#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's clients and ours share a volume, and either heal daemon heals the marks of either.

--brick chooses whose servers run. The other side's daemon is then started by hand."""
import concurrent.futures
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402


def racing_writers_leave_equal_replicas(test, volume):
    def race(mount, letter):
        wins = 0
        with open(mount.dir + "/shared", "r+b", buffering=0) as file:
            for number in range(rounds):
                os.pwrite(file.fileno(), letter * 6000, number * 4096)
                name = f"race{number}" + ("" if shares_names else letter.decode())
                wins += not harness.errno_of(os.mkdir, f"{mount.dir}/{name}")
        return wins

    # A GlusterFS 10.3 brick can fail a mkdir while another client looks that name up.
    rounds, shares_names = test.number(20, 500), test.args.brick == "ours"
    healing.write(volume.dir + "/shared", b"")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        test.equal(sum(threads.map(race, volume.mounts, (b"a", b"b"))),
                   rounds if shares_names else 2 * rounds, "one winner for each name")
    volume.check_healed()


def a_deleted_file_stays_usable_while_open(test, volume):
    with open(volume.dir + "/deleted", "w+b", buffering=0) as file:
        os.unlink(file.name)
        os.pwrite(file.fileno(), b"written", 0)
        file.truncate(5)
        os.fsync(file.fileno())
        test.equal(os.pread(file.fileno(), 9, 0), b"writt", "the contents")


def both_clients_change_files_during_an_outage(test, volume, name):
    roots = [f"{mount.dir}/{name}-{mount.kind}" for mount in volume.mounts]
    for root in roots:
        healing.populate(root, test.random)
    volume.await_healed()
    with volume.outage(1):
        for root in roots:
            healing.change(root, test.random)
            if name == "genuine":
                # GlusterFS 10.3 does not reliably heal a new symlink, or a directory that has
                # changed places with its parent, even on its own bricks.
                os.unlink(root + "/symlink")
                shutil.rmtree(root + "/inner")
        return healing.snapshot(volume.bricks[0])


def start_foreign_daemon(test, volume, kind):
    """With the volfile and arguments that glusterd gives its own daemon."""
    server, daemon = volume.pool[0], harness.Daemon(test, "shd", kind, "glusterfs", None)
    node = server.gluster("system::", "uuid", "get").split()[-1]
    daemon.program, *argv = *server.prefix, daemon.program
    daemon.spawn([*argv, "-N", "-f", f"{server.work}/vols/v/v-shd.vol", "-l", daemon.log,
                  f"--xlator-option=*replicate*.node-uuid={node}", "--client-pid=-6",
                  "--xlator-option=*replicate*.self-heal-daemon=on", "--process-name=glustershd"])
    return daemon


def main(test):
    own = test.args.brick
    foreign = "ours" if own == "genuine" else "genuine"
    with test.step("start", limit=120):
        volume = healing.Replicas(cluster.Cluster(test, 1, own), "v", "replica 3",
                                  {"cluster.heal-timeout": "5"})
        volume.mount("genuine")
    with test.step("a deleted file", limit=120):
        a_deleted_file_stays_usable_while_open(test, volume)
    with test.step("racing writers", limit=300):
        racing_writers_leave_equal_replicas(test, volume)
    with test.step(f"daemon: {own}", limit=300):
        volume.check_healed(both_clients_change_files_during_an_outage(test, volume, own))
    with test.step(f"daemon: {foreign}", limit=300):
        volume.command("heal", "disable")
        expected = both_clients_change_files_during_an_outage(test, volume, foreign)
        test.check(healing.snapshot(volume.bricks[1]) != expected, "the brick is out of date")
        daemon = start_foreign_daemon(test, volume, foreign)
        volume.check_healed(expected)
        daemon.kill9()


harness.main(main, __doc__)
