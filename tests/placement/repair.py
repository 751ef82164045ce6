#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A brick that stays dead is rebuilt elsewhere, and no other is."""
import contextlib
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import placing
from monitoring import refused
from placing import MIB, Disk

ROUNDS_S = 8        # an idle round of the leader, and a repair-after of 1s


@contextlib.contextmanager
def volume(clinic, layout="replica 3", count=24, **more):
    """On s2 to s4. Afterwards it must be whole."""
    here = clinic.here
    disks = [Disk(server, **more).add() for server in clinic.pool.servers[1:]]
    here.gluster("volume", "create", "v", *layout.split(), "auto")
    here.gluster("volume", "start", "v")
    mount = clinic.pool.mount("v")
    files = placing.populate(mount.dir, count, MIB // 2)
    yield disks
    await_whole(clinic)
    placing.check_files(here, "v", mount.dir, files, 3 if layout == "replica 3" else None)
    clinic.delete("v", mount)
    for row in placing.state(here)["disks"]:
        here.gluster("pool", "remove-disk", row["name"])


def await_whole(clinic):
    clinic.await_report(lambda report: all(
        brick["state"] == "up" and brick["filled"] and brick["pending"] == brick["splitBrain"] == 0
        for brick in report["volumes"][-1]["sets"][0]["bricks"]), "the set is whole")


def repair_after(clinic, duration):
    clinic.here.gluster("pool", "manage", "v", "repair-after", duration)


def await_brick_on(clinic, disk, name="v"):
    clinic.test.await_true(
        lambda: any(brick.startswith(disk.name + "/")
                    for brick in placing.bricks(clinic.here, name)),
        lambda: f"{name} is repaired: " + clinic.here.gluster("pool", "disks"), placing.LIMIT_S, 1)


def a_failed_disk_is_rebuilt_where_it_fits(test, clinic):
    with volume(clinic) as disks:
        manual = clinic.create("manual", "replica 3", bricks=[disk.brick("own") for disk in disks])
        clinic.await_healthy()
        Disk(clinic.pool[2]).add()
        disks[0].fail()
        manual.bricks[0].kill()
        cluster.unmount_disk(test, disks[0].dir)
        repair_after(clinic, "1s")
        clinic.see("REPAIR_WAITING", "degraded", text="separate servers")
        Disk(clinic.here, 16).add()
        clinic.see("REPAIR_WAITING", "degraded", text="85% full")
        spare = Disk(clinic.pool[1]).add()
        await_brick_on(clinic, spare)
        await_whole(clinic)
        test.equal(placing.bricks(clinic.here, "manual"), [brick.name for brick in manual.bricks],
                   "the bricks of a volume that has not opted in")
        clinic.here.gluster("pool", "manage", "manual", "repair-after", "1s")
        await_brick_on(clinic, spare, "manual")
        test.equal(os.listdir(disks[0].dir), [], "files in the mount point")
        clinic.delete("manual")


def passing_outages_are_not_repaired(test, clinic):
    here, pool = clinic.here, clinic.pool

    def see_outage(reason):
        report = clinic.await_report(
            lambda r: any(one["code"] == "SERVER_UNREACHABLE" and reason in one["advice"]
                          for one in r["findings"]), "the outage says " + reason)
        test.check("REPAIR_WAITING" not in [one["code"] for one in report["findings"]],
                   "its bricks are no further problems")

    def check_unchanged(during):
        time.sleep(ROUNDS_S)
        test.equal(placing.bricks(here, "v"), before, "the bricks during " + during)

    with volume(clinic):
        before = placing.bricks(here, "v")
        Disk(here).add()
        pool[3].kill()
        see_outage("in 4 h, unless it returns")
        here.gluster("pool", "hold", "1h")
        repair_after(clinic, "1s")
        see_outage("pool hold")
        check_unchanged("a hold")
        pool[3].start()
        await_whole(clinic)
        here.gluster("pool", "hold", "off")

        pool[3].glusterd.kill9()
        check_unchanged("the absence of a glusterd")
        pool[3].start()
        await_whole(clinic)

        here.gluster("volume", "reset-brick", "v", before[0], "start")
        clinic.see("REPAIR_WAITING", "degraded", text="reset-brick")
        here.run(["timeout", "5", cluster.program("ours", "gluster"), "--mode=script", "pool",
                  "restart"], ok=(124,))
        clinic.see("REPAIR_WAITING", "degraded", text="rolling restart")
        here.gluster("volume", "reset-brick", "v", before[0], before[0], "commit", "force")
        here.gluster("pool", "restart")
        repair_after(clinic, "15s")

        for server in pool.servers[2:]:
            pool.cut(server, pool.servers[:2])
        time.sleep(20)
        check_unchanged("a partition without a majority")
        pool.reconnect()
        await_whole(clinic)
        check_unchanged("the recovery")


def a_replaced_server_returns_harmlessly(test, clinic):
    for layout in "replica 3", "disperse 3 redundancy 1":
        with volume(clinic, layout, mib=320, kind="xfs") as disks:
            old = placing.bricks(clinic.here, "v")[2].split(":")[1]
            spare = Disk(clinic.here, 320, "xfs").add()
            clinic.here.gluster("snapshot", "create", "before", "v", "no-timestamp")
            repair_after(clinic, "2s")
            clinic.pool.cut(disks[2].server)
            await_brick_on(clinic, spare)
            await_whole(clinic)
            clinic.await_report(lambda r: r["volumes"][0]["snapshots"]["all"][0]["redundancy"] >= 1
                                and os.path.isdir(os.path.dirname(
                                    r["volumes"][0]["sets"][0]["bricks"][2]["path"])
                                    + "/.mortar-snapshots"), "the snapshot is repaired")
            clinic.pool.reconnect()
            test.await_true(lambda old=old: not disks[2].server.pids(old), "the old brick stops")
            clinic.see("FORMER_BRICKS", None, disks[2].name)
            test.check(os.path.exists(old + "/d0/f0"), "its files are kept")
            clinic.here.gluster("snapshot", "delete", "before")


def snapshots_wait_for_the_rebuilt_fragments(test, clinic):
    """A copy that is made earlier shares no blocks with the new brick. The rate limit holds a file
    back only after it has been healed, so there are more than the daemons heal at once."""
    here = clinic.here
    with volume(clinic, "disperse 3 redundancy 1", 128, mib=320, kind="xfs") as disks:
        spare = Disk(disks[2].server, 320, "xfs").add()
        here.gluster("snapshot", "create", "before", "v", "no-timestamp")
        here.gluster("volume", "set", "v", "cluster.background-rate-min", "8KB",
                     "cluster.background-rate-max", "8KB")
        disks[2].fail()
        repair_after(clinic, "1s")
        await_brick_on(clinic, spare)
        path = placing.bricks(here, "v")[2].split(":")[1]
        copies = os.path.dirname(path) + "/.mortar-snapshots"
        test.await_true(lambda: os.path.isdir(path + "/d0"), "the rebuild begins")
        time.sleep(2 * ROUNDS_S)
        test.check(not os.path.exists(copies), "the snapshot waits")
        for key in "cluster.background-rate-max", "cluster.background-rate-min":
            here.gluster("volume", "reset", "v", key)
        await_whole(clinic)
        test.await_true(lambda: os.path.exists(copies), "its repair follows")
        clinic.await_report(lambda r: r["volumes"][0]["snapshots"]["all"][0]["redundancy"] >= 1,
                            "the snapshot is repaired")
        here.gluster("snapshot", "delete", "before")


def a_brick_that_takes_writes_alone_is_not_replaced(test, clinic):
    with volume(clinic, "replica 2") as disks:
        before = placing.bricks(clinic.here, "v")
        Disk(clinic.here).add()
        disks[0].server.kill()
        repair_after(clinic, "1s")
        time.sleep(ROUNDS_S)
        test.await_true(lambda: "the only copy" in clinic.here.gluster("pool", "disks"), "a reason")
        test.equal(placing.bricks(clinic.here, "v"), before, "the bricks")
        disks[0].server.start()


def a_disk_is_repaired_on_request(test, clinic):
    here = clinic.here
    with volume(clinic) as disks:
        repair_after(clinic, "off")
        refused(test, here, "pool repair " + disks[0].name, "has a dead brick")
        refused(test, here, "pool repair s2:/none", "no disk")
        disks[0].fail()
        finding = clinic.see("BRICK_DOWN", "degraded")
        refused(test, here, "pool repair " + disks[0].name, "separate servers")
        spare = Disk(disks[0].server).add()
        clinic.run_fix(finding)
        test.equal(placing.row_of(here, spare)["bricks"], 1, "bricks on the spare")
        test.equal(placing.state(here)["managed"][0]["repairAfter"], None, "the setting")


def each_set_is_repaired_by_itself(test, clinic):
    """Beside a dead brick on another server and a forgotten reset-brick, and not onto the disk
    that still lists an adopted brick."""
    here = clinic.here
    with volume(clinic) as disks:
        adopted = clinic.create("own", "replica 3", bricks=[disk.brick("own") for disk in disks])
        forgotten = placing.bricks(here, "v")[1]
        here.gluster("volume", "reset-brick", "v", forgotten, "start")
        here.gluster("pool", "manage", "own", "repair-after", "1s")
        os.removexattr(adopted.bricks[0].dir, "trusted.glusterfs.volume-id")
        adopted.bricks[0].kill()
        clinic.see("REPAIR_WAITING", "degraded", text="separate servers")
        await_brick_on(clinic, Disk(here).add(), "own")
        here.gluster("volume", "reset-brick", "v", forgotten, forgotten, "commit", "force")
        clinic.delete("own")


CASES = [a_disk_is_repaired_on_request, each_set_is_repaired_by_itself,
         a_failed_disk_is_rebuilt_where_it_fits, passing_outages_are_not_repaired,
         a_replaced_server_returns_harmlessly, snapshots_wait_for_the_rebuilt_fragments,
         a_brick_that_takes_writes_alone_is_not_replaced]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases(CASES), __doc__,
                 clinics.add_arguments)
