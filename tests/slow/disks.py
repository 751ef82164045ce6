#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A disk that limps is named, sidelined and taken back. One that is only busy stays in use.

The periods of 10 to 60 s are shortened to 8 s, except with MORTAR_TIMED=1."""
import os
import shutil
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing
import limping
import placing
import power
import steady

IS_TIMED = os.environ.get("MORTAR_TIMED") == "1"


def states(report):
    return [brick["state"] for brick in report["volumes"][0]["sets"][0]["bricks"]]


def await_states(clinic, *wanted):
    return clinic.await_report(lambda r: states(r) == list(wanted), f"bricks that are {wanted}")


def await_omitted(test, mount):
    path = mount.dir + "/.meta/graphs/active/v-replicate-0/private"
    test.await_true(lambda: b"sidelined-bricks=1" in healing.read(path).replace(b" ", b""),
                    "the client leaves it out")


def begin(clinic, layout="replica 3"):
    for server in clinic.pool.servers:
        limping.delay(server, 0)
    volume = clinic.create("v", layout)
    clinic.await_healthy()
    return volume.bricks, clinic.pool.mount("v")


def end(test, clinic, bricks, mount):
    for server in clinic.pool.servers:
        limping.delay(server, 0)
    clinic.await_healthy()
    for name in os.listdir(mount.dir):
        test.equal({healing.read(f"{brick.dir}/{name}") for brick in bricks},
                   {healing.read(f"{mount.dir}/{name}")}, "the copies of " + name)
    clinic.delete("v", mount)


def decisions(clinic, brick):
    return sum(healing.read(server.glusterd.log).count(f"{brick.name} is sidelined,".encode())
               for server in clinic.pool.servers)


def a_limping_disk_is_sidelined_and_returns(test, clinic):
    bricks, mount = begin(clinic)
    with steady.running(steady.commits(mount.dir + "/image")):
        limping.delay(bricks[0].server, 200)
        began = time.monotonic()
        clinic.see("DISK_SLOW", "degraded", bricks[0].name, "ms on its peers")
        report = await_states(clinic, "sidelined", "up", "up")
        test.timed(time.monotonic() - began < 60, "it is sidelined within a minute")
        test.equal((report["status"], report["volumes"][0]["redundancy"]), ("degraded", 0),
                   "health")
        test.equal(clinic.here.try_gluster("pool", "can-stop", "s2").status, 1, "can-stop")
        await_omitted(test, mount)
        healing.write(mount.dir + "/new", b"data")
        time.sleep(12)
        test.check(not os.path.exists(bricks[0].dir + "/new"), "neither client nor heal uses it")
        limping.delay(bricks[0].server, 0)
        await_states(clinic, "up", "up", "up")
        clinic.await_healthy()
        limping.delay(bricks[0].server, 200)
        finding = clinic.see("BRICK_SIDELINED", "degraded", bricks[0].name)
        new, = clinic.pool.new_bricks(1, [bricks[0].server])
        clinic.cure(finding, new.name)
        limping.delay(new.server, 0)
    test.equal(decisions(clinic, bricks[0]), 2, "decisions")
    events = clinic.here.gluster("events", "--json")
    test.check("DISK_SLOW" in events and "BRICK_SIDELINED" in events, "events: " + events)
    end(test, clinic, [new, *bricks[1:]], mount)


def only_a_sidelined_brick_leaves_its_disk(test, clinic):
    here = clinic.here
    disks, mount = placing.create(clinic, "replica 3")
    slow = disks[2]
    before = placing.bricks(here, "v")
    name, = (brick for brick in before if brick.startswith(slow.name + "/"))
    files = placing.populate(mount.dir, 6, 1000)
    here.gluster("volume", "create", "x", "replica", "3", "auto", "repair-after", "off")
    here.gluster("volume", "start", "x")
    exempt = placing.bricks(here, "x")
    with steady.running(steady.commits(mount.dir + "/image")):
        limping.delay(slow.server, 200)
        finding = clinic.see("BRICK_SIDELINED", "degraded", name)
        test.equal(finding["fix"], "gluster pool drain " + slow.name, "the advised command")
        clinic.see("REPAIR_WAITING", "degraded", name, "separate servers")
        spare = placing.Disk(slow.server).add()
        clinic.see("REPAIR_WAITING", "degraded", name, "unless its disk becomes fast again")
        here.gluster("pool", "hold", "1h")
        here.gluster("pool", "manage", "v", "repair-after", "1s")
        clinic.see("REPAIR_WAITING", "degraded", name, "pool hold")
        test.equal(placing.bricks(here, "v"), before, "the bricks during a hold")
        here.gluster("pool", "hold", "off")
        test.await_true(lambda: placing.row_of(here, spare)["bricks"] == 1,
                        lambda: "it is replaced: " + here.gluster("pool", "disks"),
                        clinics.LIMIT_S, 1)
        limping.delay(slow.server, 0)
    clinic.await_report(lambda r: r["volumes"][0]["redundancy"] == 1, "the set is whole")
    test.equal([row["plan"] for row in placing.state(here)["managed"]], [None, None], "plans")
    test.equal(set(before) - set(placing.bricks(here, "v")), {name}, "the bricks that have left")
    test.equal(placing.bricks(here, "x"), exempt, "the bricks of a volume without repair")
    clinic.delete("x")
    for path, data in files.items():
        test.equal(healing.read(f"{mount.dir}/{path}"), data, path)
    placing.clear(clinic, mount)


def a_forced_brick_steps_in_for_a_failed_one(test, clinic):
    bricks, mount = begin(clinic)
    for value in "s1:/none", f"{bricks[0].name},{bricks[1].name}", ",":
        result = clinic.here.try_gluster("volume", "set", "v", "cluster.sideline", value)
        test.check(result.status == 1 and "cluster.sideline takes" in result.text, result.text)
    healing.write(mount.dir + "/old", b"")
    clinic.here.gluster("volume", "set", "v", "cluster.sideline", bricks[2].name)
    finding = clinic.see("BRICK_SIDELINED", "degraded", bricks[2].name, "by cluster.sideline")
    await_omitted(test, mount)
    guests = [steady.commits(f"{mount.dir}/{name}") for name in ("old", "new")]
    with steady.running(*guests) as done:
        test.await_true(lambda: b"now has the locks" in healing.read(mount.log),
                        "the sidelined brick gets the lock of the new file")
        clinics.unplug_disk(bricks[1])
        wanted = done[0] + 20
        test.await_true(lambda: done[0] > wanted, "both guests go on")
        await_states(clinic, "up", "down", "up")
        clinics.plug_disk(bricks[1])
        clinic.here.gluster("volume", "start", "v", "force")
    clinic.cure(finding)
    end(test, clinic, bricks, mount)


def the_option_takes_any_name_and_follows_the_bricks(test, clinic):
    def value():
        return clinic.here.gluster("volume", "get", "v", "cluster.sideline").split()

    brick = clinic.create("v", "replica 3").bricks[2]
    address = brick.server.address
    for name in brick.server.name, address, f"{address}:{brick.dir}/":
        clinic.here.gluster("volume", "reset", "v", "cluster.sideline")
        clinic.here.gluster("volume", "set", "v", "cluster.sideline", name)
        test.check(brick.name in value(), f"{name} stands for the brick")
    test.await_true(lambda: clinic.here.try_gluster(
        "volume", "replace-brick", "v", brick.name, brick.name + "new", "commit",
        "force").status == 0, "it is replaced", pause_s=1)
    test.check("auto" in value(), "the option ends with the brick")
    clinic.delete("v")


def force(test, clinic, brick, mount):
    clinic.here.gluster("volume", "set", "v", "cluster.sideline", brick.name)
    await_omitted(test, mount)


def a_forced_brick_steps_in_for_a_full_one(test, clinic):
    disks = [power.Disk(server, mib) for server, mib in zip(clinic.pool.servers, (320, 640, 320))]
    bricks = clinic.create("v", "replica 3", None, [disk.brick("b") for disk in disks]).bricks
    clinic.await_healthy()
    mount = clinic.pool.mount("v")
    force(test, clinic, bricks[2], mount)
    test.require(os.path.ismount(disks[1].dir), "a disk of the test's own")
    filler = disks[1].dir + "/filler"
    test.run(["fallocate", "-l", str(shutil.disk_usage(disks[1].dir).free - 2_000_000), filler])
    time.sleep(6)       # until the brick has looked at its reserve
    shown = shutil.disk_usage(mount.dir)
    test.equal((shown.total, shown.free), (shutil.disk_usage(disks[0].dir).total, 0),
               "df, with the smallest size and the least free space")
    healing.write(mount.dir + "/file", b"new")
    test.equal(healing.read(bricks[2].dir + "/file"), b"new", "the sidelined copy")
    os.unlink(filler)
    clinic.cure(clinic.see("BRICK_SIDELINED", "degraded"))
    end(test, clinic, bricks, mount)


def a_second_brick_is_healed_meanwhile(test, clinic):
    bricks, mount = begin(clinic)
    healing.write(mount.dir + "/file", b"old")
    force(test, clinic, bricks[2], mount)
    clinics.unplug_disk(bricks[1])
    healing.write(mount.dir + "/file", b"new")
    time.sleep(35)      # until the heal daemons would leave the brick out again
    clinics.plug_disk(bricks[1])
    clinic.here.gluster("volume", "start", "v", "force")
    test.await_true(lambda: healing.read(bricks[1].dir + "/file") == b"new", "it is healed")
    clinic.cure(clinic.see("BRICK_SIDELINED", "degraded"))
    end(test, clinic, bricks, mount)


def a_rebalance_waits_for_the_brick(test, clinic):
    bricks, mount = begin(clinic)
    force(test, clinic, bricks[0], mount)
    for number in range(30):
        healing.write(f"{mount.dir}/{number}", b"data")
    clinic.here.gluster("volume", "add-brick", "v", *(one.name + "-b" for one in bricks), "force")
    clinic.here.gluster("volume", "rebalance", "v", "start")
    clinic.cure(clinic.see("REBALANCE_WAITING", "degraded", text="waiting for a brick"))
    clinic.await_report(lambda report: report["volumes"][0]["rebalance"]["state"] == "completed",
                        "it completes")
    test.check(clinic.report()["volumes"][0]["rebalance"]["files"] > 0, "files have moved")
    clinic.pool[2].kill()
    jobs = clinic.here.try_gluster("jobs").text
    test.check("rebalance" not in jobs, "it is no job while a server is away: " + jobs)
    clinic.pool[2].start()
    clinic.await_healthy()
    clinic.delete("v", mount)


def a_dispersed_volume_only_warns(test, clinic):
    bricks, mount = begin(clinic, "disperse 3 redundancy 1")
    result = clinic.here.try_gluster("volume", "set", "v", "cluster.sideline", bricks[1].name)
    test.check(result.status == 1 and "three or more replicas" in result.text, result.text)
    with steady.running(steady.commits(mount.dir + "/image")):
        limping.delay(bricks[1].server, 200)
        finding = clinic.see("DISK_SLOW", "degraded", bricks[1].name)
    limping.delay(bricks[1].server, 0)
    clinic.await_gone(finding)
    clinic.delete("v", mount)


def full_load(mount):
    return steady.running(*(steady.commits(f"{mount.dir}/{index}", 0.1) for index in range(12)))


def watch(clinic):
    """For longer than a decision takes. Returns the reports."""
    reports, due = [], time.monotonic() + (70 if IS_TIMED else 45)
    while time.monotonic() < due:
        reports.append(clinic.report())
        time.sleep(2)
    return reports


def equal_hard_disks_under_full_load_raise_no_alarm(test, clinic):
    bricks, mount = begin(clinic)
    for brick in bricks:
        limping.delay(brick.server, 50, is_queued=True)
    with full_load(mount):
        reports = watch(clinic)
    test.check(any((brick["syncSlowMs"] or 0) > 8000 for report in reports
                   for brick in report["volumes"][0]["sets"][0]["bricks"]), "the syncs were slow")
    test.equal({code for report in reports for code in clinics.codes_of(report)}
               & {"DISK_SLOW", "BRICK_SIDELINED"}, set(), "findings")
    end(test, clinic, bricks, mount)


def a_hard_disk_among_ssds_is_not_kept_out(test, clinic):
    bricks, mount = begin(clinic)
    limping.delay(bricks[2].server, 50, is_queued=True)
    with full_load(mount):
        test.await_true(lambda: decisions(clinic, bricks[2]), "it is tried once", clinics.LIMIT_S)
        await_states(clinic, "up", "up", "up")
        clinic.await_report(lambda r: clinics.codes_of(r) == ["DISK_SLOW"], "only the warning")
        watch(clinic)
    test.equal(decisions(clinic, bricks[2]), 1, "decisions")
    end(test, clinic, bricks, mount)


def main(test):
    if not IS_TIMED:
        os.environ["MORTAR_TIMEOUT_MAX"] = "8"
    clinics.LIMIT_S, clinics.POLL_S = 150, 1
    clinic = clinics.Clinic(test)
    for server in clinic.pool.servers:      # other tests' syncs must not count
        test.run(["mount", "-t", "tmpfs", "-o", "size=512m", "disk", server.dir])
    limping.prepare(clinic.pool, clinic.pool.servers)
    clinic.run_cases([a_forced_brick_steps_in_for_a_failed_one,
                      a_forced_brick_steps_in_for_a_full_one,
                      the_option_takes_any_name_and_follows_the_bricks,
                      a_second_brick_is_healed_meanwhile, a_rebalance_waits_for_the_brick,
                      a_limping_disk_is_sidelined_and_returns,
                      only_a_sidelined_brick_leaves_its_disk, a_dispersed_volume_only_warns,
                      equal_hard_disks_under_full_load_raise_no_alarm,
                      a_hard_disk_among_ssds_is_not_kept_out])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments, leases=True)
