# SPDX-License-Identifier: LGPL-2.1-or-later
"""Snapshots that are taken amid the faults. At the end of the round each is read, and judged like
a read of everything that ran while its command did. One that shows a write must also show all that
was synced before that write began, and a second mount must find the same. At full length,
the disks under the latest one are then replaced, and it must still read the same after repairs."""
import contextlib
import glob
import json
import os
import time

import access
import history
import registers

KEPT_MAX = 3
WORKLOADS = [registers.Blocks, registers.Sizes, registers.Xattrs, registers.Replacements]


def snapshot(admin, _):
    round_ = admin.round
    name, start = f"{round_.volume}-{next(round_.numbers_of_snapshots)}", time.monotonic()
    words = ["create", name, round_.volume, "no-timestamp"]
    if len(round_.snapshots) == KEPT_MAX:
        words = ["delete", admin.random.choice(list(round_.snapshots))]
        del round_.snapshots[words[1]]
    result = admin.server.try_gluster("snapshot", *words)
    round_.note(f"on {admin.server.name}: snapshot {' '.join(words)}: {result.text.strip():.300}")
    if words[0] == "create" and result.status == 0:
        round_.snapshots[name] = (start, time.monotonic())
        round_.events["snapshots"] += 1


def read(round_, name):
    folder = round_.test.fresh_dir("snapshot")
    mount = round_.pool.mount(f"/snaps/{name}/{round_.volume}")
    with contextlib.chdir(mount.dir):
        for workload in WORKLOADS:
            workload(access.Fuse("."), history.Recorder(folder, name + workload.name), None,
                     None).survey()
    mount.umount()
    return history.load(folder)


def violations(ops, reads, start, end):
    shown = {(op.workload, op.key, op.value) for op in reads}
    start = max([start, *(op.start for op in ops if op.kind == "write" and hasattr(op, "key")
                          and (op.workload, op.key, op.value) in shown)])
    for op in reads:
        op.start, op.end = start, end
        if op.error:
            yield f"unreadable: {op}"
    writes = [op for op in ops if op.kind == "write"]
    for workload in WORKLOADS:
        yield from workload.check([op for op in writes + reads if op.workload == workload.name])


def copies_beside(round_, brick, name):
    with open(f"{brick.server.work}/vols/{round_.volume}/info", encoding="utf-8") as file:
        records = [json.loads(line.split("=", 1)[1]) for line in file
                   if line.startswith("mortar-snapshot-")]
    return [os.path.dirname(entry["copy"]) for record in records for entry in record["bricks"]
            if record["name"] == name and entry["path"] == brick.dir]


def redundancy_of(round_, name):
    report = json.loads(round_.pool[0].try_gluster("health", round_.volume, "--json").text)
    return min(row["redundancy"] for row in report["volumes"][0]["snapshots"]["all"]
               if row["name"] == name)


def replace_disks(round_, name, expected):
    """Those of the first set, one after the other."""
    server, bricks = round_.pool[0], round_.layout().sets[0]
    first = server.try_gluster("snapshot", "repair", name)
    round_.test.check(first.status == 0 or "has left the volume" in first.text, first.text)
    can_lose = first.status == 0 and len(bricks) > 1 and redundancy_of(round_, name) > 0
    can_lose &= round_.kind != "dispersed-sharded"      # reset-brick refuses an empty disk there
    for brick in bricks if can_lose else []:
        if round_.command("reset-brick", brick.name, "start") is None:
            continue        # bitrot detection may want a scrub first
        round_.test.run(["rm", "-rf", brick.dir, *copies_beside(round_, brick, name)])
        os.mkdir(brick.dir)
        server.gluster("volume", "reset-brick", round_.volume, brick.name, brick.name, "commit")
        round_.await_true(round_.is_healed, lambda: "the new disk is not filled")
        server.gluster("snapshot", "repair", name)
        round_.events["disks replaced under a snapshot"] += 1
    round_.test.equal([op.value for op in read(round_, name)], expected, f"{name} after repairs")


def check(round_):
    test, server, ops = round_.test, round_.pool[0], history.load(round_.dir)
    for name, (start, end) in round_.snapshots.items():
        server.gluster("snapshot", "activate", name)
        first, second = read(round_, name), read(round_, name)
        test.equal([op.value for op in second], [op.value for op in first], f"{name} is unchanged")
        test.equal(list(violations(ops, first, start, end))[:3], [], f"wrong answers in {name}")
        if test.rounds == "soak" and name == list(round_.snapshots)[-1]:
            replace_disks(round_, name, [op.value for op in first])
    server.gluster("snapshot", "delete", "volume", round_.volume)

    def copies():
        return [path for disk in round_.machines.disks.values() for path in glob.glob(
            os.path.join(disk.dir, round_.volume, ".mortar-snapshots", "*"))]

    round_.await_true(lambda: not copies(), lambda: f"copies are left: {copies()}")
