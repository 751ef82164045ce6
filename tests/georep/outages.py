#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A session while bricks or servers of either site are down, stale or full."""
import json
import os
import pathlib
import time

from pairs import Pair, replace_disk, two_sites
import clinic as clinics
import cluster
import harness
import trees


def outages_delete_nothing(test, clinic):
    pair = Pair(clinic, "o", ("distribute 2", "distribute 1"))
    pair.session.start()
    pair.check("at first")
    before = trees.walk(pair.far)
    clinics.unplug_disk(pair.bricks[1])
    finding = clinic.see("GEOREP_FAULTY", "critical")
    pair.session.command("stop")
    pair.session.command("delete", "reset-sync-time")
    pair.session.start()
    pair.session.await_status("Faulty", "a comparison without a brick")
    test.equal(trees.walk(pair.far), before, "the secondary keeps the missing brick's files")
    clinics.plug_disk(pair.bricks[1])
    clinic.here.gluster("volume", "start", "o", "force")
    clinic.await_gone(finding)
    pair.change()
    for server in clinic.pool.servers:
        cluster.kill(server.pids("gsyncd/o"))
    pair.far_bricks[0].kill()
    pair.change()
    pair.check("after the workers and the secondary's brick were killed")

    before = trees.walk(pair.far)
    replace_disk(clinic.here, "o", pair.bricks[1])
    finding = clinic.see("GEOREP_DELETES_HELD", "degraded")
    pair.session.checkpoint()
    test.equal(trees.walk(pair.far), before, "the secondary keeps a lost brick's files")
    clinic.cure(finding)
    pair.session.checkpoint()
    test.equal(len(trees.walk(pair.far)), len(trees.walk(pair.near)), "until they are released")
    pair.end()


def a_stale_replica_alone_changes_nothing(test, clinic):
    pair = Pair(clinic, "q", ("replica 2", "distribute 1"))
    clinic.here.gluster("volume", "set", "q", "cluster.quorum-type", "none")
    clinic.here.gluster("volume", "set", "q", "cluster.self-heal-daemon", "off")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    harness.write_text(pair.near + "/file", "old")
    clinics.unplug_disk(pair.bricks[0])
    harness.write_text(pair.near + "/file", "newer")
    clinics.unplug_disk(pair.bricks[1])
    clinics.plug_disk(pair.bricks[0])
    clinic.here.try_gluster("volume", "start", "q", "force")
    pair.session.command("start")
    pair.session.await_status("(?s)Faulty.*cannot read the journal", "with the stale replica")
    test.check(not os.path.exists(pair.far + "/file"), "nothing is copied from it")
    clinics.plug_disk(pair.bricks[1])
    clinic.here.gluster("volume", "start", "q", "force")
    pair.session.checkpoint()
    test.equal(pathlib.Path(pair.far, "file").read_text("ascii"), "newer", "with both")
    pair.end()


def a_round_does_not_go_on_with_a_stale_replica(test, clinic):
    pair = Pair(clinic, "lone", ("replica 2", "distribute 1"))
    (stale, current), far = pair.bricks, pathlib.Path(pair.far_bricks[0].dir)
    ledger = pathlib.Path(pair.near, "ledger")

    def reaches_stale_brick():
        with ledger.open("r+b") as file:
            file.write(b"M")
        return pathlib.Path(stale.dir, "ledger").read_bytes() == b"Mhort"

    clinic.here.gluster("volume", "set", "lone", "cluster.self-heal-daemon", "off")
    ledger.write_text("short", "ascii")
    pair.session.start().checkpoint()
    clinics.unplug_disk(stale)
    ledger.write_text("much longer", "ascii")
    clinics.plug_disk(stale)
    clinic.here.gluster("volume", "start", "lone", "force")
    pair.session.checkpoint()
    pair.session.command("config", "bandwidth-limit", "512")
    pair.session.command("pause")
    pathlib.Path(pair.near, "large").write_bytes(test.random.randbytes(4 << 20))
    test.await_true(reaches_stale_brick, "both bricks take a write")
    pair.session.command("resume")
    test.await_true(lambda: (far / "large").exists() and (far / "large").stat().st_blocks,
                    "the copy begins")
    clinics.unplug_disk(current)
    pair.session.await_status("(?s)Faulty.*cannot read the journal", "with the stale replica")
    test.equal((far / "ledger").read_text("ascii").lower(), "much longer", "the secondary's copy")
    clinics.plug_disk(current)
    clinic.here.gluster("volume", "start", "lone", "force")
    pair.check("with both")
    pair.end()


def a_secondary_of_two_replicas_needs_both(test, clinic):
    """Either brick alone could be stale, or take changes that the other contradicts."""
    pair = Pair(clinic, "both", ("distribute 1", "replica 2"))
    pair.session.start().checkpoint()
    for absent, present in pair.far_bricks, pair.far_bricks[::-1]:
        clinics.unplug_disk(absent)
        name = "/without-" + os.path.basename(absent.dir)
        harness.write_text(pair.near + name, "text")
        pair.session.await_status("Faulty", "with one brick")
        test.check(not os.path.exists(present.dir + name), "it takes no change")
        clinics.plug_disk(absent)
        pair.site.server.gluster("volume", "start", "both2", "force")
        pair.session.checkpoint()
    pair.remount()
    pair.check("with both")
    pair.end()


def a_full_secondary_keeps_whole_files(test, clinic):
    pair = Pair(clinic, "e")
    there, brick = pair.site.server, pair.far_bricks[0]
    there.gluster("volume", "reset-brick", "e2", brick.name, "start")
    there.run(["mount", "-t", "tmpfs", "-o", "size=16M", "none", brick.dir])
    there.gluster("volume", "reset-brick", "e2", brick.name, brick.name, "commit", "force")
    pair.remount()
    harness.write_text(pair.near + "/file", "whole")
    pair.session.start()
    pair.check("at first")
    pathlib.Path(pair.near, "new").write_bytes(pair.random.randbytes(20 << 20))
    pair.session.await_status("No space left", "the new file does not fit")
    os.rename(pair.near + "/new", pair.near + "/file")
    pair.session.await_status("/file: No space left", "nor under its final name")
    test.equal(pathlib.Path(pair.far, "file").read_bytes(), b"whole", "the old one stays")
    there.run(["mount", "-o", "remount,size=64M", brick.dir])
    pair.check("with room")
    with open(pair.near + "/image", "wb", buffering=0) as image:
        os.pwrite(image.fileno(), data := pair.random.randbytes(24 << 20), 100 << 20)
        pair.session.checkpoint()
        pair.session.command("pause")
        test.run(["fallocate", "--punch-hole", "--offset=100M", "--length=23M", image.name])
        image.write(data)
    pair.session.command("resume")
    pair.check("when a later hole makes the room")
    pair.session.command("pause")
    os.truncate(pair.near + "/image", 0)
    with open(pair.near + "/image", "r+b") as image:
        os.pwrite(image.fileno(), data, 50 << 20)
    pair.session.command("resume")
    pair.session.checkpoint()
    pair.session.command("pause")
    pathlib.Path(pair.near, "image").write_bytes(data)
    pair.session.command("resume")
    pair.check("when a cut makes it")
    used = int(there.run(["df", "--output=iused", brick.dir]).text.split()[-1])
    there.run(["mount", "-o", f"remount,nr_inodes={used + 9}", brick.dir])
    for number in range(60):
        os.makedirs(f"{pair.near}/d{number}/below")
    os.unlink(pair.near + "/image")
    pair.session.await_status("No space left", "directories that do not fit are listed")
    there.run(["mount", "-o", "remount,nr_inodes=99999", brick.dir])
    pair.check("with inodes")
    pair.end()


def another_host_of_the_secondary_serves(test, clinic):
    pair = Pair(clinic, "h")
    site, session = pair.site, pair.session
    spare = site.add_server(5)
    session.start()
    for value in "-x", "a,,b", "a,", "a,-b", "a b", "a,b,c,d":
        test.equal(session.attempt("config", "other-hosts", value).status, 3, value)
    site.listen(clinic.pool[1])
    clinic.create("h2", "distribute 1")
    session.command("config", "other-hosts", "s2")
    pair.refused("create push-pem force", "is not the session's secondary")
    site.stop_listening(clinic.pool[1])
    session.command("config", "other-hosts", spare.name)
    session.command("create", "push-pem", "force")
    pair.check("at first")
    site.stop_listening(site.server)
    pair.change()
    cluster.kill(site.server.pids("agent"))
    pair.change()
    pair.check("through the other host")
    session.await_status(f" {spare.name} +Active", "the status names it")
    site.listen(site.server)
    pair.end()
    keys = pathlib.Path(site.home(spare), ".ssh/authorized_keys").read_text("ascii")
    test.check("agent" not in keys, "its keys are removed too")


def a_long_lag_is_reported(_test, clinic):
    pair = Pair(clinic, "j")
    pair.session.start()
    pair.check("at first")
    pair.session.command("stop")
    pair.test.await_true(lambda: not clinic.here.pids("gsyncd/j"), "it ends")
    path, = pathlib.Path(clinic.here.work).glob("geo-replication/j_*/state-*")
    state = {**json.loads(path.read_bytes()), "synced": int(time.time()) - 3600}
    harness.write_text(path, json.dumps(state))
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(4 << 20))
    pair.session.command("config", "bandwidth-limit", "16")
    pair.session.command("start")
    finding = clinic.see("GEOREP_BEHIND", "degraded", text="min behind volume j")
    pair.session.command("config", "!bandwidth-limit")
    clinic.await_gone(finding)
    pair.check("afterwards")
    pair.end()


def turn_from_active_server(test, clinic, pair):
    """Returns that server. The session's commands then run on another."""
    rows = [row.split() for row in pair.session.command("status").splitlines()[3:]]
    test.equal(sorted(row[6] for row in rows), ["Active", "Passive", "Passive"], "one works")
    active = next(server for server in clinic.pool.servers for row in rows
                  if row[0] == server.name and row[6] == "Active")
    pair.session.server = next(server for server in clinic.pool.servers if server is not active)
    return active


def a_stop_holds_for_a_server_without_glusterd(test, clinic):
    pair = Pair(clinic, "sg", ("replica 3", "distribute 1"))
    harness.write_text(pair.near + "/kept", "x")
    pair.session.start()
    pair.check("at first")
    active = turn_from_active_server(test, clinic, pair)
    active.glusterd.stop()
    result = pair.session.attempt("stop")
    test.check(result.status == 0 and f"{active.name} was not reached" in result.text, result.text)
    test.await_true(lambda: not pair.site.server.pids("agent"), "the agent ends")
    os.unlink(pair.near + "/kept")
    active.start()
    clinic.await_report(lambda report: all(one["state"] == "up" for one in report["servers"]),
                        "the server is back")
    test.check(os.path.exists(pair.far + "/kept"), "the secondary keeps the file")
    pair.session.command("start")
    pair.check("after a start")
    pair.end()


def another_server_takes_over(test, clinic):
    pair = Pair(clinic, "t", ("replica 3", "replica 3"))
    pair.session.start()
    pair.check("at first")
    active = turn_from_active_server(test, clinic, pair)
    pair.change()
    active.kill()
    pair.change()
    pair.check("without that server")


def story(test):
    two_sites(test).run_cases([
        outages_delete_nothing, a_stale_replica_alone_changes_nothing,
        a_round_does_not_go_on_with_a_stale_replica, a_secondary_of_two_replicas_needs_both,
        a_full_secondary_keeps_whole_files, a_long_lag_is_reported,
        another_host_of_the_secondary_serves, a_stop_holds_for_a_server_without_glusterd,
        another_server_takes_over])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
