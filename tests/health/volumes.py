#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Each finding about volumes and bricks is caused, seen, and cleared by the command it advises."""
import contextlib
import os
import signal
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import healing
from healing import MIB, read, write


def replicas(clinic, name, volume_type="replica 3", bricks=None):
    return healing.Replicas(clinic.pool, name, volume_type, clinics.ANY_DISK, bricks=bricks)


def small_disk(clinic, server, options):
    """A brick on a file system of its own. Without `force`, the root file system is refused."""
    disk, = clinic.pool.new_bricks(1, [server])
    os.mkdir(disk.dir)
    clinic.test.run(["mount", "-t", "tmpfs", "-o", options, "small", disk.dir])
    return cluster.Brick(server, disk.dir + "/brick")


def redundancy_falls_with_each_brick(test, clinic):
    volume = replicas(clinic, "sets", "2 x replica 3")
    row, = clinic.await_healthy()["volumes"]
    test.equal((row["layout"], [one["redundancy"] for one in row["sets"]]),
               ("2 x replica 3", [1, 1]), "a healthy volume")
    client, = row["clients"]
    test.equal((client["address"], client["pid"], client["kind"], client["bricks"]),
               (clinic.pool.client.address, volume.mounts[0].pid, "fuse", 6), "its client")

    volume.command("reset-brick", volume.bricks[4].name, "start")
    clinic.see("BRICK_DOWN", "degraded", volume.bricks[4].name)
    test.equal([one["redundancy"] for one in clinic.reports[-1]["volumes"][0]["sets"]], [1, 0],
               "bricks that each set can lose")
    clinic.screen("sets")
    volume.command("reset-brick", volume.bricks[5].name, "start")
    clinic.cure(clinic.see("SET_UNAVAILABLE", "critical", "sets/2"))
    clinic.await_healthy()
    clinic.delete("sets", *volume.mounts)


def a_brick_that_cannot_start_says_why(test, clinic):
    brick, = clinic.create("gone", "distribute 1").bricks
    clinic.here.gluster("volume", "reset-brick", "gone", brick.name, "start")
    clinic.cure(clinic.see("BRICK_DOWN", "critical"))
    clinics.unplug_disk(brick)
    finding = clinic.see("BRICK_DOWN", "critical", text="is down: ")
    test.check(brick.dir in finding["text"].split("is down: ")[1], finding["text"])
    test.check("create" not in finding["text"] and "reset-brick" not in finding["advice"],
               "no advice to replace the only copy with an empty directory")
    clinics.plug_disk(brick)
    clinic.cure(finding)
    clinic.delete("gone")


def missed_changes_wait_for_heal(test, clinic):
    volume = replicas(clinic, "heal")
    write(volume.dir + "/deleted", b"old")
    volume.command("heal", "disable")
    with volume.outage(2):
        os.unlink(volume.dir + "/deleted")
        for number in range(20):
            write(f"{volume.dir}/{number}", b"new")
    clinic.see("HEAL_DISABLED", "degraded")
    marked = sum("/xattrop/" in name for name in healing.unfinished(volume.bricks[0]))
    test.check(marked > 20, "the files and their directory are marked")
    clinic.cure(clinic.see("HEAL_PENDING", "degraded", text=f"{marked} entries"))
    test.equal(read(volume.bricks[2].dir + "/19"), b"new", "the brick that was away")
    finding = clinic.see("QUARANTINE_USED", "healthy", text="1 file")
    clinic.cure(finding)

    volume.command("heal", "disable")
    spare, = clinic.pool.new_bricks(1)
    volume.command("replace-brick", volume.bricks[0].name, spare.name, "commit", "force")
    finding = clinic.see("BRICK_UNFILLED", "degraded", spare.name)
    test.equal(clinic.reports[-1]["volumes"][0]["redundancy"], 0, "without the new brick's vote")
    clinic.cure(finding)
    volume.command("heal", "disable")
    clinic.cure(clinic.see("HEAL_DISABLED", "degraded"))
    clinic.await_healthy()
    clinic.delete("heal", *volume.mounts)


def the_only_current_copy_is_down(test, clinic):
    volume = replicas(clinic, "only", "replica 3 arbiter 1")
    current, stale, _ = volume.bricks
    write(volume.dir + "/file", b"old")
    volume.await_healed()
    clinics.unplug_disk(stale)
    write(volume.dir + "/file", b"new")
    clinic.await_report(lambda r: r["volumes"][0]["sets"][0]["bricks"][2]["healError"],
                        "the arbiter's heal daemon has looked at the file")
    test.equal(clinics.codes_of(clinic.reports[-1]), ["BRICK_DOWN"], "with the stale copy down")
    clinic.here.gluster("pool", "can-stop", stale.server.name)

    clinics.unplug_disk(current)
    clinics.plug_disk(stale)
    finding = clinic.see("ONLY_COPY_DOWN", "critical", text=current.name)
    test.check("reset-brick" not in str(clinic.reports[-1]["findings"]), "no advice to give it up")
    test.await_true(lambda: "only current copy" in clinic.here.try_gluster(
        "pool", "can-stop", current.server.name, ok=(1,)).text, "its server must not stop")
    clinics.plug_disk(current)
    clinic.cure(finding)
    clinic.await_healthy()
    test.equal(read(stale.dir + "/file"), b"new", "the brick that was stale")
    clinic.delete("only", *volume.mounts)


def two_replicas_split_and_get_an_arbiter(test, clinic):
    volume = replicas(clinic, "two", "replica 2")
    write(volume.dir + "/file", b"original")
    volume.await_healed()
    volume.command("heal", "disable")
    for side in (0, 1):
        with volume.outage(1 - side):
            write(volume.dir + "/file", b"side %d" % side)
    volume.command("heal", "enable")
    clinic.cure(clinic.see("SPLIT_BRAIN", "critical", text="1 entry"), "/file")
    test.equal(read(volume.dir + "/file"), b"side 1", "the later version")
    clinic.cure(clinic.see("REPLICA_2", "healthy"),
                small_disk(clinic, clinic.pool[2], "size=64m").name)
    clinic.await_report(lambda r: r["volumes"][0]["redundancy"] == 1, "the arbiter votes")
    clinic.delete("two", *volume.mounts)


def a_copied_brick_waits_for_a_decision(test, clinic):
    volume = replicas(clinic, "copy", "replica 2")
    current = volume.bricks[0]
    write(volume.dir + "/file", b"old")
    volume.command("heal", "disable")
    with volume.outage(1):
        write(volume.dir + "/file", b"new")
    volume.await_daemon()
    volume.command("reset-brick", current.name, "start")
    os.rename(current.dir, current.dir + ".old")
    test.run(["cp", "-a", current.dir + ".old", current.dir])
    volume.command("reset-brick", current.name, current.name, "commit", "force")
    volume.command("heal", "enable")
    clinic.cure(clinic.see("BRICK_UNDECIDED", "critical", current.name), current.name)
    volume.await_healed()
    test.equal(read(volume.bricks[1].dir + "/file"), b"new", "the other brick")
    clinic.delete("copy", *volume.mounts)


def replicas_share_a_disk_or_a_server(test, clinic):
    s1, s2, s3 = clinic.pool.servers
    first, third = clinic.pool.new_bricks(2, [s1, s3])
    clinic.create("close", "replica 3", bricks=[
        first, cluster.Brick(s1, s1.dir + "/it's;$HOME"), third])
    clinic.cure(clinic.see("REPLICAS_SHARE_DISK", "healthy"),
                small_disk(clinic, s1, "size=64m").name)
    clinic.cure(clinic.see("REPLICAS_SHARE_SERVER", "healthy"),
                clinic.pool.new_bricks(1, [s2])[0].name)
    clinic.await_healthy()
    clinic.delete("close")


def fill(directory, size, until):
    for number in range(1000):
        if until():
            return
        with contextlib.suppress(OSError):
            write(f"{directory}/{size}-{number}", b"x" * size)
    raise harness.Failed("the brick does not fill")


def space_runs_out(test, clinic):
    brick = small_disk(clinic, clinic.here, "size=16m")
    clinic.pool.create("small", "distribute 1", bricks=[brick])
    mount = clinic.pool.mount("small")

    def free():
        status = os.statvfs(brick.dir)
        return status.f_bfree / status.f_blocks

    fill(mount.dir, MIB // 4, lambda: free() < 0.08)
    low = clinic.see("SPACE_LOW", "degraded", brick.name)
    row, = clinic.reports[-1]["volumes"]
    test.check(row["size"] == 16 * MIB and row["used"] > 14 * MIB, f"the capacity: {row['used']}")
    fill(mount.dir, MIB // 16, lambda: free() < 0.01)
    full = clinic.see("BRICK_FULL", "critical", brick.name)
    test.equal(full["fix"], low["fix"], "one command for both")
    clinic.cure(full, small_disk(clinic, clinic.pool[1], "size=64m").name)
    clinic.await_healthy()
    clinic.await_report(lambda r: r["volumes"][0]["rebalance"]["state"] == "completed"
                        and r["volumes"][0]["rebalance"]["files"] > 0, "the rebalance's result")
    clinic.delete("small", mount)


def inodes_run_out(test, clinic):
    brick = small_disk(clinic, clinic.here, "size=64m,nr_inodes=1500")
    clinic.pool.create("many", "distribute 1", bricks=[brick])
    mount = clinic.pool.mount("many")
    fill(mount.dir, 1, lambda: os.statvfs(brick.dir).f_ffree < 70)
    clinic.cure(clinic.see("INODES_LOW", "degraded", brick.name),
                small_disk(clinic, clinic.pool[1], "size=64m").name)
    clinic.await_report(lambda r: r["volumes"][0]["rebalance"]["state"] == "completed",
                        "the rebalance ends")
    clinic.delete("many", mount)


def a_rebalance_fails(test, clinic):
    first, = clinic.create("stuck", "distribute 1").bricks
    mount = clinic.pool.mount("stuck")
    for number in range(20):
        write(f"{mount.dir}/{number}", b"data")
    paths = [f"{first.dir}/{number}" for number in range(20)]
    test.run(["chattr", "+i", *paths])
    try:
        clinic.here.gluster("volume", "add-brick", "stuck", clinic.pool.new_bricks(2)[1].name,
                            "force")
        clinic.here.gluster("volume", "rebalance", "stuck", "start", "force")
        finding = clinic.see("REBALANCE_FAILED", "degraded", text="was not migrated")
    finally:
        test.run(["chattr", "-i", *paths])
    clinic.cure(finding)
    clinic.await_report(lambda r: r["volumes"][0]["rebalance"]["state"] == "completed",
                        "the second rebalance completes")
    clinic.delete("stuck", mount)


def a_glusterfs_client_is_outdated(test, clinic):
    clinic.create("mixed", "distribute 1")
    mount = clinic.pool.mount("mixed", "genuine")
    finding = clinic.see("CLIENT_OUTDATED", "healthy", text=f"pid {mount.pid} on")
    test.check("SHARD_CLIENT_UNSAFE" not in clinic.screen(), "no warning without sharding")
    clinic.here.gluster("volume", "set", "mixed", "features.shard", "on")
    clinic.see("SHARD_CLIENT_UNSAFE", "healthy", text=f"pid {mount.pid} on")
    remounted = []
    clinic.cure(finding, instead=(
        "umount <DIRECTORY> && mount <DIRECTORY>", clinic.pool.client.address,
        lambda: (mount.umount(), remounted.append(clinic.pool.mount("mixed")))))
    clinic.delete("mixed", *remounted)


def a_client_does_not_reach_a_brick(test, clinic):
    brick = clinic.create("apart", "replica 3").bricks[2]
    clinic.await_healthy()
    clinic.pool.cut(clinic.pool.client, [brick.server])
    mount = clinic.pool.mount("apart")
    time.sleep(25)      # a brick's clients have 30 s to connect
    clinic.see("CLIENT_LACKS_BRICK", "degraded", brick.name, "1 client is",
               provoke=lambda: write(mount.dir + "/file", b"two copies") and None)
    clinic.pool.reconnect()
    clinic.await_healthy()
    test.equal(read(brick.dir + "/file"), b"two copies", "the third copy")
    clinic.delete("apart", mount)


def a_firewall_hides_a_brick_of_an_idle_volume(test, clinic):
    walled = clinic.pool.servers[2]
    others = [server for server in clinic.pool.servers if server is not walled]
    rule = ["to", walled.address, "ipproto", "tcp", "dport", "49152-60999", "blackhole"]
    for server in others:
        server.run(["ip", "rule", "add", *rule])
    try:
        bricks = clinic.create("walled", "replica 3").bricks
        hidden, = [brick for brick in bricks if brick.server is walled]
        time.sleep(25)      # heal daemons have 30 s to connect
        clinic.see("BRICK_CUT_OFF", "degraded", hidden.name, "cannot reach it")
    finally:
        for server in others:
            server.run(["ip", "rule", "del", *rule])
    clinic.await_healthy()
    clinic.delete("walled")


def a_frozen_brick_is_replaced(test, clinic):
    brick = clinic.create("frozen", "replica 3").bricks[1]
    clinic.await_healthy()
    pid, = brick.server.pids(brick.dir)
    os.kill(pid, signal.SIGSTOP)
    test.check(clinic.report()["status"] != "healthy", "a silent brick is never taken for healthy")
    clinic.cure(clinic.see("BRICK_UNRESPONSIVE", "degraded", brick.name))
    clinic.await_healthy()
    clinic.delete("frozen")


def main(test):
    clinics.Clinic(test).run_cases([
        redundancy_falls_with_each_brick, a_brick_that_cannot_start_says_why,
        missed_changes_wait_for_heal, the_only_current_copy_is_down,
        two_replicas_split_and_get_an_arbiter,
        a_copied_brick_waits_for_a_decision, replicas_share_a_disk_or_a_server, space_runs_out,
        inodes_run_out, a_rebalance_fails, a_glusterfs_client_is_outdated,
        a_frozen_brick_is_replaced, a_client_does_not_reach_a_brick,
        a_firewall_hides_a_brick_of_an_idle_volume])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
