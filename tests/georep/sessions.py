#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Ordinary use of geo-replication between two pools, over a real sshd."""
import contextlib
import errno
import glob
import http.client
import os
import pathlib
import re
import shutil
import time

from pairs import Pair, two_sites
import backups
import clinic as clinics
import harness
import sites
import trees


def metrics(server):
    with contextlib.closing(http.client.HTTPConnection(server.address, 9713)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()


def commands_say_what_is_wrong(test, clinic):
    pair = Pair(clinic, "c")
    session, here = pair.session, clinic.here
    result = here.try_gluster("volume", "geo-replication", "status")
    test.equal((result.status, result.text), (1, "No active geo-replication sessions\n"
                                              "geo-replication command failed\n"), "no sessions")
    here.gluster("system::", "execute", "gsec_create")
    for secondary, text in [("s4::none", "does not exist"), ("-x::c2", "Invalid secondary"),
                            ("s4::c2;x", "Invalid secondary"), ("-o@s4::c2", "Invalid secondary")]:
        result = sites.Session(here, "c", secondary).attempt("create", "push-pem")
        test.check(result.status == 1 and text in result.text, result.text)
    pair.refused("start", "does not exist")
    harness.write_text(pair.far + "/theirs", "x")
    pair.refused("create push-pem", "Volume c2 is not empty")
    os.unlink(pair.far + "/theirs")
    test.equal(session.command("create", "push-pem").split("Note: the session has no recovery")[0],
               "Creating geo-replication session between c & s4::c2 has been successful\n",
               "create")
    pair.refused("create push-pem", "is already created")
    pair.refused("resume", "is not Paused", 254)
    pair.refused("config nonsense 1", "Invalid option")
    for words, text in [("ssh-port 0", "config-set failed"), ("ssh-port 99999", "from 1 to 65535"),
                        ("ignore-deletes maybe", "true or false"), ("checkpoint soon", "`now`")]:
        pair.refused("config " + words, text, 3)
    session.await_status("Created", "before the start")
    session.command("start")
    pair.refused("start", "already started")
    pair.refused("delete", "is still active")
    for words, text in [("stop c", "sessions are active"),
                        ("set c changelog.changelog off", "cannot be disabled")]:
        test.check(text in here.try_gluster("volume", *words.split()).text, words)
    pair.check("the first sync")
    test.equal(harness.errno_of(os.mkdir, pair.far + "/d"), errno.EROFS, "the secondary")
    test.check("<status>Active</status>" in session.command("status", "--xml"), "XML")
    session.command("pause")
    pair.refused("pause", "already Paused", 254)
    session.command("config", "ignore-deletes", "true")
    test.equal(session.command("config", "ignore_deletes"), "true\n", "a setting")
    shutil.rmtree(pair.near + "/tree")
    session.command("resume")
    session.checkpoint()
    test.check(len(trees.walk(pair.far)) > 10, "deleted files are kept")
    pair.end()
    test.equal(glob.glob(here.work + "/geo-replication/c_s4_c2/key-*"), [], "the keys are removed")


def published_recipes_work(test, clinic):
    """Ansible's geo_rep module creates with no-verify, and recipes tune rsync."""
    pair = Pair(clinic, "recipe")
    session = pair.session
    session.command("create", "no-verify", "force")
    for key in ("rsync-command", "log-rsync-performance", "meta-volume-mnt", "gluster-log-level",
                "changelog-log-level", "use_tarssh", "timeout", "slave-log-level"):
        test.check("no effect" in session.command("config", key, "1"), key)
        test.equal(session.command("config", key), "1\n", "its value")
    session.command("config", "rsync-options", "--compress")
    test.equal(session.command("config", "rsync-options"), "--compress\n", "a value like a flag")
    session.command("start")
    pair.check("the first sync")
    clinic.here.run(["test", "-s", session.command("config", "log-file").strip()])
    pair.end()


def the_secondary_follows(test, clinic):
    pair = Pair(clinic, "f", ("2 x replica 3 arbiter 1", "distribute 2"), backups.SHARDED)
    pair.session.start()
    for turn in range(test.number(2, 8)):
        pair.change()
        with open(pair.near + "/image", "r+b" if turn else "wb") as image:
            image.truncate(pair.random.randrange(10 << 20))
            image.seek(pair.random.randrange(10 << 20))
            image.write(pair.random.randbytes(pair.random.randrange(3 << 20)))
        pair.check(f"turn {turn}")
    pair.end()


def a_secondary_may_have_replicas(test, clinic):
    pair = Pair(clinic, "p", ("distribute 1", "replica 3"), backups.SHARDED)
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(9 << 20))
    pair.session.start()
    pair.check("at first")
    os.unlink(pair.near + "/image")
    blocks = pair.far_bricks[1].dir + "/.shard/*.[0-9]"
    test.await_true(lambda: not glob.glob(blocks), "a deleted file's blocks go")
    pair.far_bricks[0].kill()
    pair.change()
    pair.check("without a replica")
    pair.end()


def either_side_may_be_dispersed(test, clinic):
    pair = Pair(clinic, "x", ("disperse 3 redundancy 1", "disperse 6 redundancy 2"))
    image = pathlib.Path(pair.near, "image")
    image.write_bytes(pair.random.randbytes(9 << 20))
    pair.session.start()
    pair.check("at first")
    before = pair.site.received()
    with image.open("r+b") as file:
        for offset in 0, 1023, 5 << 20, (9 << 20) - 3:
            os.pwrite(file.fileno(), b"changed", offset)
    pair.session.checkpoint()
    test.check(pair.site.received() - before < 128 << 10, "only the changed ranges are sent")
    for size in (3 << 20) + 1, 4 << 20:
        os.truncate(image, size)
    pair.change()
    pair.check("after changes")
    for brick in pair.bricks[0], pair.far_bricks[1]:
        clinics.unplug_disk(brick)
    pair.change()
    pair.check("without a brick on either side")
    pair.end()


def failures_are_retried(test, clinic):
    pair = Pair(clinic, "r")
    pair.session.start()
    pair.check("at first")
    pair.site.server.gluster("volume", "set", "r2", "storage.max-hardlinks", "5")
    harness.write_text(pair.near + "/linked", "x")
    for number in range(8):
        os.link(pair.near + "/linked", f"{pair.near}/link{number}")
    finding = clinic.see("GEOREP_FAILURES", "degraded")
    pair.session.await_status("Not copied: .*link", "they are listed")
    harness.write_text(pair.near + "/later", "x")
    test.await_true(lambda: os.path.exists(pair.far + "/later"), "others go on")
    clinic.here.glusterd.stop()
    clinic.here.start(args=["--metrics-port=0.0.0.0:9713"])
    labels = '{volume="r",secondary="s4::r2"}'
    for pattern in [f"georep_failures{labels} [1-9]", f"georep_synced_seconds{labels} [1-9]",
                    'journal_bytes{volume="r",.*} [1-9]']:
        test.await_true(lambda: re.search(pattern, metrics(clinic.here)), pattern)
    pair.site.server.gluster("volume", "set", "r2", "storage.max-hardlinks", "100")
    clinic.await_gone(finding)
    pair.check("afterwards")
    pair.end()


def failover_and_failback(test, clinic):
    pair = Pair(clinic, "d")
    there = pair.site.server
    pair.site.listen(clinic.here)
    back = sites.Session(there, "d2", "s1::d")
    harness.write_text(pair.near + "/deleted", "x")
    pair.session.start()
    pair.check("at first")
    test.check("Promote it first" in back.attempt("create", "push-pem", "force").text, "no loop")
    there.gluster("volume", "geo-replication", "d2", "promote")
    harness.write_text(pair.near + "/unsent", "x")
    trees.change(pair.far + "/tree", pair.random, 6)
    os.unlink(pair.far + "/deleted")
    promoted = trees.snapshot(pair.far)
    there.gluster("volume", "set", "d2", "features.read-only", "on")
    pair.session.await_status("is not a secondary of this volume", "the old session")
    test.equal(trees.differences(trees.snapshot(pair.far), promoted), [], "it changes nothing")
    there.gluster("volume", "set", "d2", "features.read-only", "off")
    pair.refused("create push-pem force", "is not empty")
    pair.session.command("stop")
    test.check("is not empty" in back.attempt("create", "push-pem").text, "failback needs force")
    back.start("force").checkpoint()
    test.equal(pathlib.Path(pair.near, "unsent").read_text("ascii"), "x", "it is kept")
    test.check("GEOREP_DELETES_HELD" in there.try_gluster("health").text, "and reported")
    back.command("config", "allow-deletes", "now")
    back.checkpoint()
    test.equal(trees.differences(trees.snapshot(pair.near), promoted), [], "after the failback")
    back.command("stop")
    clinic.here.gluster("volume", "geo-replication", "d", "promote")
    pair.change()
    shutil.rmtree(pair.near + "/tree")
    pair.session.start("force")
    pair.check("in the first direction again")
    pair.end()


def the_bandwidth_is_limited(test, clinic):
    pair = Pair(clinic, "b")
    pair.session.start()
    pair.check("at first")
    pair.session.command("config", "bandwidth-limit", "512")
    began = time.monotonic()
    pathlib.Path(pair.near, "large").write_bytes(pair.random.randbytes(8 << 20))
    pair.session.checkpoint()
    test.check(time.monotonic() - began > 15.5, "8 MiB take 16 s")
    test.timed(time.monotonic() - began < 30, "and not much longer")
    before = pair.site.received()
    with open(pair.near + "/large", "r+b") as large:
        os.pwrite(large.fileno(), b"changed", 5 << 20)
    pair.session.checkpoint()
    test.check(pair.site.received() - before < 256 << 10, "only the changed range is sent")
    pair.check("afterwards")
    pair.end()


def story(test):
    two_sites(test).run_cases([
        commands_say_what_is_wrong, published_recipes_work,
        the_bandwidth_is_limited, failover_and_failback,
        failures_are_retried, the_secondary_follows, a_secondary_may_have_replicas,
        either_side_may_be_dispersed])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
