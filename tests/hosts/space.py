#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The trash and drains on btrfs, with passthrough, and on an imitation of ZFS."""
import os
import pathlib
import signal
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import placing

MIB = 1 << 20


def the_trash_gives_way(test, clinic, kind, host, command):
    disk = placing.Disk(clinic.here, 1024, kind)
    brick, = clinic.create("v", "distribute 1", {"features.trash": "on"}, [disk.brick("b")]).bricks
    mount = clinic.pool.mount("v", on=host)
    test.run(["sh", "-ec", "for i in $(seq 60); do fallocate -l 10M old$i; done; rm old*; "
              "sync -f " + disk.dir], cwd=mount.dir)
    keepers = test.await_true(lambda: clinic.here.pids("/var/log/glusterfs/v-trash.log"), "keeper")
    os.kill(keepers[0], signal.SIGSTOP)
    result = test.run(command.split(), cwd=mount.dir, ok=None, limit=200)
    test.equal(result.status, 0, "450 MiB fit " + result.text)
    kept = len(list(pathlib.Path(brick.dir).rglob("old*")))
    test.check(25 <= kept < 60, f"the trash keeps {kept} of 60 files")
    os.kill(keepers[0], signal.SIGCONT)
    clinic.delete("v", mount)
    cluster.unmount_disk(test, disk.dir)
    os.unlink(disk.image)


def the_trash_gives_way_on_btrfs(test, clinic):
    the_trash_gives_way(test, clinic, "btrfs", None, "fallocate -l 450M new")


def the_trash_gives_way_to_a_local_writer(test, clinic):
    the_trash_gives_way(test, clinic, "xfs", clinic.here, "dd if=/dev/zero of=new bs=1M count=450")


def drain(clinic, disk, spare, mount, files):
    clinic.here.gluster("pool", "drain", disk.name)
    placing.await_plan(clinic.here)
    clinic.test.check(any(name.startswith(spare.name + "/")
                          for name in placing.bricks(clinic.here, "v")), "the brick has moved")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    placing.clear(clinic, mount)


def a_compressed_disk_can_be_drained(test, clinic):
    disks, mount = placing.create(clinic, "replica 3", mib=128, kind="btrfs")
    spare = placing.Disk(clinic.pool[2], 128, "btrfs")
    for disk in *disks, spare:
        test.run(["mount", "-o", "remount,compress=zstd:1", disk.dir])
    files = {f"f{number}": bytes([number + 1]) * 10 * MIB for number in range(14)}
    for name, data in files.items():
        pathlib.Path(mount.dir, name).write_bytes(data)
        test.run(["sync", f"{mount.dir}/{name}"])
    drain(clinic, disks[2], spare.add(), mount, files)


def a_move_to_zfs_does_not_commit_for_each_file(test, clinic):
    server, commits = clinic.pool[2], pathlib.Path(test.scratch, "commits")
    disks, mount = placing.create(clinic, "replica 3")
    files = placing.populate(mount.dir, 200, 100)
    commits.touch()
    server.prefix += ["env", "LD_PRELOAD=" + test.tool("like-zfs.so"), f"ZFS_COMMITS={commits}"]
    clinics.restart_glusterd(server)
    clinic.await_report(lambda r: all(one["state"] == "up" for one in r["servers"]), "it is back")
    drain(clinic, disks[2], placing.Disk(server).add(), mount, files)
    test.check(commits.stat().st_size <= 30, f"{commits.stat().st_size} commits for 200 files")


def main(test):
    clinics.Clinic(test).run_cases([
        the_trash_gives_way_on_btrfs, the_trash_gives_way_to_a_local_writer,
        a_compressed_disk_can_be_drained, a_move_to_zfs_does_not_commit_for_each_file])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments, leases=True)
