#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Managed volumes are placed, grow by one server, and are drained; bad requests change nothing."""
import errno
import json
import os
import pathlib
import re
import shutil
import sys
import urllib.request

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import monitoring
import placing
from monitoring import refused
from placing import MIB, Disk, clear, create
from schema import schema_errors


def size_of(mount):
    status = os.statvfs(mount.dir)
    return status.f_blocks * status.f_frsize


def bad_requests_change_nothing(test, clinic):
    here = clinic.here
    refused(test, here, "volume create v replica 3 auto", "has no disks")
    test.check("placement" not in clinic.report(), "a pool without disks reports none")
    disks = [Disk(server).add("zone", zone) for server, zone in zip(clinic.pool.servers, "aabc")]
    cluster.unmount_disk(test, disks[3].dir)
    os.symlink(disks[0].dir, disks[0].dir + "-alias")
    before = placing.state(here)
    for line, text in (
            (f"pool add-disk {disks[3].name}", "not the mount point"),
            (f"pool add-disk {disks[0].name}-alias", "under another path"),
            (f"pool add-disk {disks[0].name} zone a/b", "name of a zone"),
            ("pool add-disk s9:/srv", "not a server"), ("pool drain s1:/none", "no disk"),
            ("pool hold soon", "not a duration"), ("pool balance stop", "No plan"),
            ("pool manage none", "does not exist"),
            ("volume create v replica 3 auto", "needs 3 disks"),
            ("volume create v auto class ssd", "of class ssd"),
            ("volume create v auto size 2T", "space for only"),
            ("volume create v auto size much", "not a size"),
            ("volume create v disperse auto", "disperse count"),
            ("volume create v replica 2 thin-arbiter 1 auto", "thin arbiter")):
        refused(test, here, line, text)
    here.gluster("volume", "reset", "all")
    test.equal(placing.state(here), before, "the disks")
    test.equal(os.listdir(disks[3].dir), [], "files in the mount point")
    clinic.cure(clinic.see("DISK_UNAVAILABLE", "degraded", disks[3].name))
    for name in "abc":
        here.gluster("volume", "create", name, "auto", "size", "30M")
    test.equal(sorted(brick[:2] for name in "abc" for brick in placing.bricks(here, name)),
               ["s1", "s2", "s3"], "the servers of three small volumes")
    test.check("placement" not in here.gluster("volume", "info").replace(clinic.pool.dir, ""),
               "disks are not shown as options")
    refused(test, here, "pool remove-disk s1", "Drain it first")
    here.gluster("volume", "start", "a")
    mount = clinic.pool.mount("a", on=here)
    refused(test, here, "pool add-disk s1:" + mount.dir, "the mount of a volume")
    mount.umount()
    here.gluster("volume", "stop", "a")
    refused(test, here, "pool add-disk s2:" + disks[0].dir, "another disk of the pool")
    for name in "abc":
        here.gluster("volume", "delete", name)
    here.gluster("volume", "create", "linked", disks[0].name + "-alias/brick")
    refused(test, here, "pool drain " + disks[0].name, "under another path")
    here.gluster("volume", "delete", "linked")
    for disk in disks[:3]:
        here.gluster("pool", "remove-disk", disk.name)


def fill(folder):
    """Returns the bytes that were written before the first ENOSPC."""
    data, written = bytes(MIB // 4), 0
    os.mkdir(folder)
    try:
        while True:
            with open(f"{folder}/{written}", "wb", buffering=0) as file:
                count = file.write(data)
                os.fsync(file.fileno())
            written += count
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
    return written


def a_fourth_server_is_used_and_drained(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    files, size = placing.populate(mount.dir, 24, MIB // 8), size_of(mount)
    refused(test, here, "pool drain s1", "needs 3 disks")
    Disk(clinic.pool[3]).add()
    plan = json.loads(here.gluster("pool", "balance", "plan", "--json"))
    test.equal(schema_errors("health", plan, placing.state(here)), [], "violations")
    test.check(2 * MIB <= plan["plans"][0]["bytesToMove"] <= 4 * MIB, f"3/4 of 3 MiB move: {plan}")
    here.run([cluster.program("ours", "gluster"), "pool", "balance"], input=b"n\n")
    test.equal(placing.state(here)["managed"][0]["plan"], None, "the plan after a no")
    clinic.run_fix(clinic.see("BALANCE_ADVISED", "healthy"))
    placing.await_plan(here)
    monitoring.await_event(test, here, code="PLAN_COMPLETED")
    test.check(size_of(mount) >= 1.25 * size, f"{size} has grown to {size_of(mount)}")
    test.check(abs(size_of(mount) - plan["plans"][0]["sizeAfter"]) < MIB, "as it was planned")
    placing.check_files(here, "v", mount.dir, files, 3)
    here.gluster("pool", "drain", "s1")
    placing.await_plan(here)
    test.equal(placing.row_of(here, disks[0])["state"], "drained", "the first disk")
    clinic.run_fix(clinic.see("FORMER_BRICKS", "healthy", disks[0].name))
    test.equal(placing.row_of(here, disks[0])["unused"], [], "former bricks")
    placing.check_files(here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def df_shows_what_can_be_written(test, clinic):
    for sizes in (128, 128, 128, 128), (160, 128, 128, 96):
        for server, mib in zip(clinic.pool.servers, sizes):
            Disk(server, mib).add()
        _, mount = create(clinic, "replica 3", servers=0)
        free = shutil.disk_usage(mount.dir).free
        written = fill(mount.dir + "/fill")
        test.check(abs(written - free) <= 0.05 * free, f"{sizes}: {written} of {free} were written")
        refused(test, clinic.here, "pool drain s4", "would run out of space")
        test.equal({row["state"] for row in placing.state(clinic.here)["disks"]}, {"up"}, "states")
        clear(clinic, mount)


def a_nearly_full_volume_grows(test, clinic):
    _, mount = create(clinic, "replica 3", mib=256)
    before = shutil.disk_usage(mount.dir).free
    files = placing.populate(mount.dir, int(0.93 * before) // MIB, MIB)
    Disk(clinic.pool[3], 256).add()
    clinic.here.gluster("pool", "balance")
    placing.await_plan(clinic.here)
    after = len(files) * MIB + fill(mount.dir + "/fill")
    test.check(after >= 1.25 * before, f"three servers held {before}, and four hold {after}")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def stored_step(server):
    text = pathlib.Path(server.work, "vols/v/info").read_text()
    return re.search(r"mortar-placement=\S+ \S+ \S+ (\d)", text)[1], text.count("\nbrick-")


def kill_at_each_step(test, pool):
    """Every glusterd dies, so the leader does, and one server dies with its bricks."""
    while (step := stored_step(pool[0]))[0] != "0":
        for server in pool.servers:
            server.glusterd.kill9()
        test.random.choice(pool.servers).kill()
        for server in pool.servers:
            server.start()
        test.require(harness.wait_for(lambda step=step: stored_step(pool[0]) != step,
                                      placing.LIMIT_S)[0], f"the plan continues after {step}")


def plans_survive_kills(test, clinic):
    _, mount = create(clinic, "replica 3", servers=4)
    files = placing.populate(mount.dir, 60, MIB // 8)
    Disk(clinic.pool[0]).add()
    Disk(clinic.pool[1]).add()
    Disk(clinic.pool[3]).add()
    clinic.here.gluster("pool", "drain", "s3")
    kill_at_each_step(test, clinic.pool)
    clinic.await_report(lambda report: report["status"] == "healthy", "the pool recovers")
    test.equal({name[:2] for name in placing.bricks(clinic.here, "v")}, {"s1", "s2", "s4"}, "hosts")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def arbiter_and_dispersed_volumes_grow(test, clinic):
    for layout, replicas in ("replica 3 arbiter 1", 2), ("disperse 3 redundancy 1", None):
        _, mount = create(clinic, layout)
        files, size = placing.populate(mount.dir, 24, MIB // 8), size_of(mount)
        Disk(clinic.pool[3]).add()
        clinic.here.gluster("pool", "balance")
        placing.await_plan(clinic.here)
        test.check(size_of(mount) >= 1.25 * size, f"{layout}: from {size} to {size_of(mount)}")
        placing.check_files(clinic.here, "v", mount.dir, files, replicas)
        clear(clinic, mount)


def a_plan_waits_stops_and_moves_snapshots(test, clinic):
    here = clinic.here
    here.glusterd.stop()
    here.start(args=["--metrics-port=0.0.0.0:9713"])
    disks, mount = create(clinic, "replica 3", mib=320, kind="xfs")
    files, old = placing.populate(mount.dir, 24, MIB // 8), placing.bricks(here, "v")
    # With such a quorum, a drain empties the whole set.
    here.gluster("volume", "set", "v", "cluster.quorum-type", "fixed", "cluster.quorum-count", "2")
    here.gluster("snapshot", "create", "before", "v", "no-timestamp")
    Disk(clinic.pool[3], 320, "xfs").add()
    here.gluster("volume", "reset-brick", "v", old[1], "start")
    here.gluster("pool", "drain", "s1")
    clinic.see("PLAN_WAITING", None, text=old[1])
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    lines = f'pool_disk_bricks{{disk="{disks[0].name}"}} 1', 'volume_plan_running{volume="v"} 1'
    test.await_true(lambda: all(line.encode() in opener.open(
        f"http://{here.address}:9713/metrics").read() for line in lines), "the metrics show it")
    refused(test, here, "pool balance", "A plan is running")
    here.gluster("pool", "balance", "stop")
    here.gluster("volume", "reset-brick", "v", old[1], old[1], "commit", "force")
    clinic.run_fix(clinic.see("BALANCE_ADVISED", "healthy", text="was stopped"))
    placing.await_plan(here)
    test.equal(set(placing.bricks(here, "v")) & set(old), set(), "bricks of the old set")
    here.gluster("pool", "remove-disk", "s1")
    placing.check_files(here, "v", mount.dir, files, 3)
    mount.umount()
    here.gluster("volume", "stop", "v")
    here.gluster("snapshot", "restore", "before")
    here.gluster("volume", "start", "v")
    test.equal([name[:2] for name in placing.bricks(here, "v")], ["s4", "s2", "s3"], "servers")
    placing.check_files(here, "v", mount.mount().dir, files, 3)
    clear(clinic, mount)


CASES = [bad_requests_change_nothing, a_fourth_server_is_used_and_drained,
         arbiter_and_dispersed_volumes_grow, a_plan_waits_stops_and_moves_snapshots,
         plans_survive_kills, df_shows_what_can_be_written, a_nearly_full_volume_grows]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases(CASES), __doc__,
                 clinics.add_arguments)
