#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A configuration of any size reaches every server, and health names a server that lacks it."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import loop_mount
import pools
import shaping

STATE = "/var/lib/glusterd"
VALUE = "ä\"x" * 1000  # of several bytes, and escaped: parts may be cut anywhere


def grow(server, kibibytes):
    for first in range(len(pools.options(server)), kibibytes // 4, 100):
        pairs = [(f"user.text-{number}", VALUE)
                 for number in range(first, min(first + 100, kibibytes // 4))]
        server.gluster("volume", "set", "v", *(word for pair in pairs for word in pair))


def change(server, count):
    for _ in range(count):
        server.gluster("volume", "set", "v", "user.turn", str(server.test.random.random()))


def a_server_misses_many_changes(test, clinic):
    s1, s2, s3 = clinic.pool.servers
    s1.gluster("volume", "create", "v", clinic.pool.new_bricks(1)[0].name, "force")
    grow(s1, 160)
    s3.glusterd.stop()
    change(s1, 40)
    s3.start()
    pools.await_whole(clinic.pool.servers)
    s2.glusterd.stop()
    change(s3, 1)
    s2.start()
    pools.await_whole(clinic.pool.servers)


def one_change_exceeds_a_message(test, clinic):
    s1, s2, s3 = clinic.pool.servers
    s3.glusterd.stop()
    grow(s1, 2800)
    shaping.limit([s3], 20)
    s3.start()
    pools.await_whole(clinic.pool.servers)
    shaping.limit([s3], None)
    for server in s2, s3:  # at least one of them is not the leader
        change(server, 1)
    pools.await_whole(clinic.pool.servers)
    test.equal(pools.options(s3)["user.text-600"], VALUE, "a value")


def a_server_joins(test, clinic):
    clinic.pool.probe(clinic.pool.add_server())
    pools.await_whole(clinic.pool.servers)
    clinic.here.gluster("volume", "delete", "v")
    clinic.here.gluster("peer", "detach", "s4")


def a_state_disk_hangs_and_fills(test, clinic):
    server = clinic.pool[2]
    image, disk = test.fresh_dir("image") + "/ext4", server.dir + "/disk"
    os.mkdir(disk)
    test.run(["mkfs.ext4", "-q", image, "64m"])
    test.run(["mount", "-o", "loop", image, disk])
    server.glusterd.stop()
    test.run(["cp", "-a", server.work + "/.", disk])
    server.run(["sh", "-ec", f"mount --make-private {STATE}; mount --bind {disk} {STATE}"])
    server.start()
    clinic.await_healthy()
    with loop_mount.frozen(disk):
        clinic.here.gluster("volume", "set", "all", "cluster.server-quorum-ratio", "60")
        test.await_true(lambda: clinic.report()["findings"], "a finding", pause_s=0.5)
        test.check("SERVER_BEHIND" in clinic.here.try_gluster("health", "--json").text, "its code")
        test.check("s3 is connected, but lacks 1 change" in clinic.screen(), "it names the server")
    clinic.await_healthy()
    for size in "1M", "1k":
        test.run(["dd", "if=/dev/zero", f"of={disk}/filler", "bs=" + size, "oflag=append",
                  "conv=notrunc,fsync"], ok=(1,))
    test.check(os.statvfs(disk).f_bfree * os.statvfs(disk).f_frsize > 1 << 20,
               "ext4 counts blocks as free that nobody can use")
    clinic.cure(clinic.see("STATE_DISK_FULL", "degraded", "s3"),
                instead=(f"df {STATE}", "s3", lambda: os.unlink(disk + "/filler")))
    clinic.await_healthy()


def main(test):
    clinics.Clinic(test).run_cases([a_server_misses_many_changes, one_change_exceeds_a_message,
                                    a_server_joins, a_state_disk_hangs_and_fills])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
