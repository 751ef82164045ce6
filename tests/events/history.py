#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster events` on a pool: what each server records, and how the history is kept."""
import json
import os
import pathlib
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import monitoring
from monitoring import await_event, events
from schema import schema_errors

FILE_BYTES_MAX = 1 << 20
LIMIT_S = 400


def changes(server, *words):
    return [(event["code"], event["subject"]) for event in events(server, *words)
            if event["type"] == "change" and event["code"] != "BRICK_RESTARTED"]


def folder(server):
    return pathlib.Path(server.work, "mortar", "events")


def configuration(test, pool):
    first, second = pool.new_bricks(2)
    pool.create("d", bricks=[first])
    for line in ("set d user.a 1", "set d user.a 2", "reset d user.a",
                 f"add-brick d {second.name} force", "rebalance d start"):
        pool[1].gluster("volume", *line.split())
    await_event(test, pool[2], code="TASK_COMPLETED", volume="d")
    for line in f"remove-brick d {second.name} force", "stop d", "delete d":
        pool[0].gluster("volume", *line.split())
    expected = [("VOLUME_CREATED", "d"), ("VOLUME_STARTED", "d"), ("OPTION_SET", "user.a"),
                ("OPTION_SET", "user.a"), ("OPTION_RESET", "user.a"), ("BRICK_ADDED", second.name),
                ("TASK_STARTED", "rebalance"), ("TASK_COMPLETED", "rebalance"),
                ("BRICK_REMOVED", second.name), ("VOLUME_STOPPED", "d"), ("VOLUME_DELETED", "d")]
    test.equal(changes(pool[2], "volume", "d"), expected, "a third server has every change")
    test.check(("SERVER_JOINED", "s3") in changes(pool[0]), "a probe is recorded")
    test.check('user.a of d was changed to "2" from "1"' in pool[0].gluster("events"), "old values")


def a_task_that_is_gone_at_once_has_ended(test, pool):
    """Its last report rarely comes in time to call it completed."""
    leaving = pool.create("brief", "distribute 2").bricks[1].name
    for word in "start", "force":
        pool[0].gluster("volume", "remove-brick", "brief", leaving, word)
    tasks = [code for code, _ in changes(pool[0], "volume", "brief") if code.startswith("TASK_")]
    test.check(tasks in (["TASK_STARTED", "TASK_ENDED"], ["TASK_STARTED", "TASK_COMPLETED"]),
               f"one start and one end: {tasks}")
    for word in "stop", "delete":
        pool[0].gluster("volume", word, "brief")


def failures(test, pool):
    volume = pool.create("v", "replica 3")
    pool.cut(pool[2])
    await_event(test, pool[0], code="SERVER_UNREACHABLE", subject="s3", type="raised")
    await_event(test, pool[2], code="POOL_NO_QUORUM", type="raised")
    pool[0].glusterd.stop()
    pool[0].start()
    pool.reconnect()
    await_event(test, pool[0], code="SERVER_UNREACHABLE", subject="s3", type="cleared")
    await_event(test, pool[2], code="POOL_NO_QUORUM", type="cleared")
    test.equal([event["type"] for event in events(pool[0])
                if (event["code"], event["subject"]) == ("SERVER_UNREACHABLE", "s3")],
               ["raised", "cleared"], "a finding that spans a restart is raised and cleared once")
    test.equal(changes(pool[0], "volume", "v"), [("VOLUME_CREATED", "v"), ("VOLUME_STARTED", "v")],
               "a restart repeats no change")
    volume.bricks[1].kill()
    await_event(test, pool[0], code="BRICK_RESTARTED", subject=volume.bricks[1].name)
    test.equal(schema_errors("events", *(monitoring.ask(one, "events") for one in pool.servers)),
               [], "violations of the schema")


def queries(test, server):
    everything = events(server)
    test.equal([event["id"] for event in everything], list(range(1, len(everything) + 1)), "ids")
    test.equal(events(server, "volume", "d", "last", "2"),
               [event for event in everything if event["volume"] == "d"][-2:], "volume and last")
    test.equal({event["severity"] for event in events(server, "severity", "warning")} -
               {"critical"}, {"warning"}, "severity")
    test.equal(events(server, "volume", "d", "since", "1s"), [], "since")
    for words, expected in (("last 0", "at least 1"), ("since then", "an age"),
                            ("severity loud", "severity must be"), ("v", "not expected"),
                            ("last 1 last 2", "twice"), ("--watch --json", "cannot be combined")):
        monitoring.refused(test, server, "events " + words, expected)
    with subprocess.Popen([*server.prefix, cluster.program("ours", "gluster"), "events", "--watch"],
                          stdout=subprocess.PIPE, text=True) as watcher:
        watcher.stdout.readline()
        server.gluster("volume", "set", "v", "user.watched", "a\u009bb")
        line = next(line for line in watcher.stdout if "user.watched" in line)
        watcher.kill()
    test.check('"a?b"' in line, "--watch shows a new event, without control characters")


def damage(test, server):
    server.gluster("volume", "set", "v", "user.before", "the crash")
    before = events(server)
    server.glusterd.kill9()
    with open(folder(server) / "history.jsonl", "ab") as file:
        file.write(b'\0\0\0\n[]\n{"id":99999,"time":"20')
    server.start()
    after = events(server)
    test.equal(after[:len(before)], before, "events survive a crash that tears the file")
    test.equal([event["id"] for event in after], list(range(1, len(after) + 1)), "the ids go on")
    test.check("GLUSTERD_STARTED" in [event["code"] for event in after[len(before):]],
               "the first event after the torn line is readable")


def full_disk(test, server):
    server.glusterd.stop()
    server.run(["sh", "-ec", """cd /var/lib/glusterd/mortar
        mount -t tmpfs -o size=4k full events; head -c 4096 /dev/zero >events/filler"""])
    server.start()
    await_event(test, server, code="GLUSTERD_STARTED", id=1)
    server.run(["mount", "-o", "remount,size=1m", "/var/lib/glusterd/mortar/events"])
    server.glusterd.stop()
    server.start()
    test.equal([event["code"] for event in events(server) if event["code"].startswith("GLUSTERD")],
               ["GLUSTERD_STARTED", "GLUSTERD_STOPPED", "GLUSTERD_STARTED"],
               "an event of a full disk is saved once there is space")


def bounds(test, server):
    for number in range(40):
        value = f"{number}" + "é" * 300
        server.gluster("volume", "set", "v",
                       *(word for key in range(60) for word in (f"user.k{key}", value)))
    sizes = [path.stat().st_size for path in folder(server).glob("history*")]
    test.check(len(sizes) == 2 and max(sizes) <= FILE_BYTES_MAX, f"two bounded files: {sizes}")
    kept = events(server)
    ids = [event["id"] for event in kept]
    test.check(ids[0] > 1 and ids == list(range(ids[0], ids[-1] + 1)), "only the oldest are gone")
    test.check(len(json.dumps(kept, ensure_ascii=False).encode()) > FILE_BYTES_MAX,
               "both files are read")
    last = [event["text"] for event in kept if event["code"] == "OPTION_SET"][-1]
    test.check('"39é' in last and last.endswith("é..."), "a long text is cut between characters")


def story(test):
    pool = cluster.Cluster(test)
    pool.is_closed = True       # admitting the test's network would add events
    with test.step("changes of the configuration", LIMIT_S):
        configuration(test, pool)
        a_task_that_is_gone_at_once_has_ended(test, pool)
    with test.step("failures", LIMIT_S):
        failures(test, pool)
    with test.step("queries", LIMIT_S):
        queries(test, pool[0])
    with test.step("a damaged history", LIMIT_S):
        damage(test, pool[0])
    with test.step("a full disk", LIMIT_S):
        full_disk(test, pool[1])
    with test.step("bounds", LIMIT_S):
        alone = pool.add_server()
        alone.gluster("volume", "create", "v", pool.new_bricks(1, [alone])[0].name, "force")
        bounds(test, alone)


harness.main(story, __doc__)
