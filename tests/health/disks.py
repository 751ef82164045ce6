#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks that were repaired, moved, filled or frozen: the pool recovers, or says what to do."""
import errno
import os
import subprocess
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import healing
import loop_mount
import power
from healing import MIB, read, write

DISPERSED = "disperse 3 redundancy 1"
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
BY_NAME = {"cluster.min-free-disk": "0", "cluster.weighted-rebalance": "off"}


def loop_brick(clinic, index, kind, mib):
    disk, = clinic.pool.new_bricks(1, [clinic.pool[index]])
    os.mkdir(disk.dir)
    clinic.test.run(["sh", "-ec", f"truncate -s {mib}M $0.img; mkfs.{kind} -q $0.img; "
                     "mount -o loop $0.img $0", disk.dir])
    return cluster.Brick(disk.server, disk.dir + "/brick")


def fill(brick, kept_mib):
    """Returns the file that takes the rest of its disk."""
    disk = os.path.dirname(brick.dir)
    with loop_mount.opened(disk) as fd:
        space = os.fstatvfs(fd)
        with open(os.open("filler", os.O_WRONLY | os.O_CREAT, dir_fd=fd), "wb") as file:
            os.posix_fallocate(file.fileno(), 0,
                               space.f_bfree * space.f_frsize - int(kept_mib * MIB))
    return disk + "/filler"


def a_disk_that_is_too_full_gets_no_brick(test, clinic):
    """The other bricks share their disk with much else, which must not count."""
    def refused(reason, *words):
        before = clinic.here.gluster("volume", "info", "v")
        result = clinic.here.try_gluster("volume", *words)
        test.check(result.status and reason in result.text, f"{words}: {result.text}")
        test.equal(clinic.here.gluster("volume", "info", "v"), before, "the volume")

    new = loop_brick(clinic, 2, "xfs", 320)
    old = clinic.create("v", "replica 3").bricks[2]
    mount = clinic.pool.mount("v")
    write(mount.dir + "/file", test.random.randbytes(16 * MIB))
    replace = "replace-brick", "v", old.name, new.name, "commit", "force"
    filler = fill(new, 0.7)
    refused("no free space", *replace)
    refused("no free space", "add-brick", "v", new.name,
            *(brick.name for brick in clinic.pool.new_bricks(2)), "force")
    os.truncate(filler, os.path.getsize(filler) - 10 * MIB)
    refused("would copy at least", *replace)
    refused("would copy at least", "add-brick", "v", "replica", "4", new.name, "force")
    test.check(not os.path.exists(new.dir), "no directory is left")
    clinic.await_healthy()

    os.truncate(filler, os.path.getsize(filler) - 20 * MIB)
    clinic.here.gluster("volume", *replace)
    clinic.await_healthy()
    reset = "reset-brick", "v", new.name, new.name, "commit", "force"
    clinic.here.gluster("volume", "reset-brick", "v", new.name, "start")
    clinic.here.gluster("volume", *reset)   # it has its files, so it needs no room for them
    clinic.here.gluster("volume", "reset-brick", "v", new.name, "start")
    test.run(["sh", "-ec", 'mv "$0" "$0.old"; mkdir "$0"', new.dir])
    refused("would copy at least", *reset)
    os.unlink(filler)
    test.await_true(lambda: not clinic.here.try_gluster("volume", *reset).status, "it has room")
    clinic.await_healthy()
    test.check(read(new.dir + "/file") == read(mount.dir + "/file"), "the brick is filled")
    clinic.delete("v", mount)


def a_stray_link_does_not_stop_heal(test, clinic):
    for layout in "replica 3", DISPERSED:
        brick = clinic.create("v", layout).bricks[0]
        mount = clinic.pool.mount("v")
        for name in "deleted", "kept":
            write(f"{mount.dir}/{name}", b"data")
        clinic.await_healthy()
        clinic.here.gluster("volume", "reset-brick", "v", brick.name, "start")
        os.unlink(mount.dir + "/deleted")
        os.link(brick.dir + "/deleted", brick.dir + ".stray")
        clinic.here.gluster("volume", "reset-brick", "v", brick.name, brick.name, "commit", "force")
        test.await_true(lambda: not os.path.exists(brick.dir + "/deleted"), "the name is removed")
        clinic.await_report(lambda r: r["status"] == "healthy"
                            and r["volumes"][0]["redundancy"] == 1, "the brick counts again")
        test.equal(read(mount.dir + "/kept"), b"data", "the other file")
        clinic.delete("v", mount)


def a_failed_fallocate_takes_no_hidden_space(test, clinic):
    for layout, kind, disks_mib, flags in (
            (DISPERSED, "ext4", (64, 64, 700), ["-l", "1G"]),
            ("replica 3", "ext4", (64, 64, 64), ["-l", "1G", "--keep-size"]),
            ("replica 3", "ext4", (64, 80, 96), ["-l", "1G"]),
            ("replica 3", "ext4", (64, 80, 96), ["-o", "4", "-l", "1G", "--zero-range"]),
            ("distribute 1", "xfs", (10240,), ["-l", "20G"])):
        bricks = [loop_brick(clinic, index, kind, mib) for index, mib in enumerate(disks_mib)]
        clinic.create("v", layout, bricks=bricks)
        mount = clinic.pool.mount("v")
        write(mount.dir + "/file", b"data")
        result = test.run(["fallocate", *flags, mount.dir + "/file"], ok=(1,))
        test.check(os.strerror(errno.ENOSPC) in result.text, result.text)
        test.equal([os.stat(brick.dir + "/file").st_blocks * 512 // MIB for brick in bricks],
                   [0] * len(bricks), f"MiB that the file has on {layout}")
        test.equal(read(mount.dir + "/file"), b"data", "its contents")
        clinic.await_healthy()
        clinic.delete("v", mount)


def uneven_sets(clinic, count):
    """An allocation of 1 GiB fits in their free space, and so begins, but fills the first."""
    return [loop_brick(clinic, index, "ext4", mib) for mib in (64, 1400) for index in range(count)]


def a_failed_fallocate_leaves_no_shards(test, clinic):
    for layout, count in ("distribute 2", 1), ("2 x replica 3", 3), ("2 x " + DISPERSED, 3):
        bricks = uneven_sets(clinic, count)
        clinic.create("v", layout, {**SHARDED, **BY_NAME}, bricks)
        mount, data = clinic.pool.mount("v"), test.random.randbytes(4 * MIB + 9)
        write(mount.dir + "/file", data)
        result = test.run(["fallocate", "-l", "1G", mount.dir + "/file"], ok=(1,))
        test.check(os.strerror(errno.ENOSPC) in result.text, result.text)
        test.await_true(lambda: all(int(test.run(["du", "-sk", brick.dir + "/.shard"], ok=None)
                                        .text.split()[-2]) < 1024 for brick in bricks),
                        f"the blocks past the end are free on {layout}")
        test.check(read(mount.dir + "/file") == data, "its contents")
        clinic.delete("v", mount)


def freeing_shards_loses_no_write_of_another_mount(test, clinic):
    clinic.create("v", "distribute 2", {**SHARDED, **BY_NAME, "performance.write-behind": "off"},
                  uneven_sets(clinic, 1))
    mounts, data = [clinic.pool.mount("v") for _ in range(2)], test.random.randbytes(20 * MIB)
    with open(mounts[0].dir + "/file", "wb", buffering=0) as file, subprocess.Popen(
            ["sh", "-c", "for i in $(seq 30); do fallocate -l 1G $0; sleep 0.1; done",
             mounts[1].dir + "/file"], stderr=subprocess.DEVNULL) as allocator:
        while allocator.poll() is None and file.tell() < len(data):
            error = harness.errno_of(file.write, data[file.tell():file.tell() + 2000])
            if error and error != errno.ENOSPC:
                raise harness.Failed(os.strerror(error))
        size = file.tell()
    test.check(size and read(mounts[1].dir + "/file") == data[:size], f"the {size} bytes written")
    clinic.delete("v", *mounts)


def a_dispersed_volume_with_checksums_is_moved(test, clinic):
    bricks, gluster = clinic.create("v", DISPERSED).bricks, clinic.here.gluster
    mount = clinic.pool.mount("v")
    write(mount.dir + "/file", b"data")
    mount.umount()
    gluster("volume", "stop", "v")
    for brick in bricks:
        test.run(["sh", "-ec", "mv $0 $0.old; cp -a $0.old $0", brick.dir])
    text = clinic.here.try_gluster("volume", "start", "v").text
    test.check("accept-brick" in text, text)
    for brick in bricks:
        gluster("volume", "heal", "v", "accept-brick", brick.name)
    gluster("volume", "start", "v")
    clinic.await_healthy()
    mount = clinic.pool.mount("v")
    test.equal(read(mount.dir + "/file"), b"data", "the file")
    clinic.delete("v", mount)


def a_frozen_disk_is_named(test, clinic):
    bricks = [loop_brick(clinic, 0, "ext4", 64), *clinic.pool.new_bricks(3)[1:]]
    disk = os.path.dirname(bricks[0].dir)
    clinic.create("v", "replica 3", {"storage.health-check-interval": "1"}, bricks)
    clinic.await_healthy()
    with loop_mount.frozen(disk):
        finding = clinic.see("DISK_HUNG", "degraded", bricks[0].name)
        test.equal(clinic.reports[-1]["volumes"][0]["redundancy"], 0, "bricks that it can lose")
        clinic.here.try_gluster("pool", "can-stop", "s2", ok=(1,))
        clinic.cure(finding)
    clinic.delete("v")


def a_frozen_disk_is_named_while_it_holds_all_workers(test, clinic):
    """The brick then cannot count its heal backlog, and must still report its disk."""
    bricks = [loop_brick(clinic, 0, "ext4", 64), *clinic.pool.new_bricks(3)[1:]]
    disk = os.path.dirname(bricks[0].dir)
    volume = healing.Replicas(clinic.pool, "v", "replica 3", bricks=bricks, options={
        **clinics.ANY_DISK, "storage.health-check-interval": "1"})
    folders = [f"{volume.dir}/{number}" for number in range(40)]
    test.run(["mkdir", *folders])
    clinic.await_healthy()
    with loop_mount.frozen(disk):
        writers = [subprocess.Popen(["mkdir", folder + "/new"]) for folder in folders]
        clinic.see("DISK_HUNG", "degraded", bricks[0].name)
    test.equal({writer.wait() for writer in writers}, {0}, "the writers' exit statuses")
    clinic.await_healthy()
    clinic.delete("v", *volume.mounts)


def a_failed_xfs_is_named_before_the_next_check(test, clinic):
    disk = power.Disk(clinic.pool[0])
    bricks = [disk.brick("b"), *clinic.pool.new_bricks(3)[1:]]
    clinic.create("v", "replica 3", {"storage.health-check-interval": "3600"}, bricks)
    clinic.await_healthy()
    disk.shut_down(False)
    clinic.see("BRICK_DOWN", "degraded", bricks[0].name, text="failed a health check")
    clinic.delete("v")


def a_slow_disk_is_named(test, clinic):
    """Its image is on a volume whose reads can be delayed."""
    clinic.create("under", "distribute 1", {"debug.delay-gen": "client", "delay-gen.enable": "read",
                                            "delay-percentage": "100", "delay-duration": "0"})
    under, (disk, *others) = clinic.pool.mount("under"), clinic.pool.new_bricks(3)
    test.run(["sh", "-ec", "mkdir $1; truncate -s 64M $0; mkfs.ext4 -q $0; mount -o loop $0 $1; "
              "losetup --direct-io=on $(findmnt -n -o SOURCE $1)", under.dir + "/image", disk.dir])
    brick = cluster.Brick(disk.server, disk.dir + "/brick")
    clinic.create("v", "replica 3", {"storage.health-check-interval": "1"}, [brick, *others])
    clinic.await_healthy()
    clinic.here.gluster("volume", "set", "under", "delay-duration", "400ms")
    finding = clinic.see("DISK_SLOW", "degraded", brick.name)
    clinic.here.gluster("volume", "set", "under", "delay-duration", "0")
    clinic.await_gone(finding)
    clinic.delete("v")
    cluster.unmount_disk(test, disk.dir)
    clinic.delete("under", under)


def a_new_disk_is_no_stall(test, clinic):
    """Each daemon meets files whose directory another one is still healing."""
    volume = healing.Replicas(clinic.pool, "v", "replica 3", clinics.ANY_DISK)
    for number in range(60):
        os.makedirs(f"{volume.dir}/{number % 3}/below", exist_ok=True)
        write(f"{volume.dir}/{number % 3}/below/{number}", b"data")
    codes = set()

    def is_healed():
        report = clinic.report()
        codes.update(clinics.codes_of(report))
        return report["status"] == "healthy"

    for brick in volume.bricks * 2:
        volume.command("reset-brick", brick.name, "start")
        for number in range(3):
            write(f"{volume.dir}/{number}/below/{number}", b"more")
        test.run(["sh", "-ec", "rm -r $0; mkdir $0", brick.dir])
        volume.command("reset-brick", brick.name, brick.name, "commit")
        test.await_true(is_healed, "the brick is healed")
        volume.await_healed()
    test.check("HEAL_STALLED" not in codes, f"findings: {codes}")
    clinic.delete("v", *volume.mounts)


def a_stalled_heal_names_its_files(test, clinic):
    volume = healing.Replicas(clinic.pool, "v", "replica 3", clinics.ANY_DISK)
    for name in "stuck", "deleted":
        write(f"{volume.dir}/{name}", b"old")
    volume.await_healed()
    try:
        with volume.outage(2):
            write(volume.dir + "/stuck", b"new")
            test.run(["chattr", "+i", volume.bricks[2].dir + "/stuck"])
        finding = clinic.see("HEAL_STALLED", "degraded", text="/stuck")
    finally:
        test.run(["chattr", "-i", volume.bricks[2].dir + "/stuck"])
    clinic.cure(finding)
    volume.await_healed()
    with volume.outage(2):  # this stray copy blames a brick, so self-heal does not let it go
        write(volume.dir + "/deleted", b"new")
        os.link(volume.bricks[0].dir + "/deleted", volume.bricks[0].dir + ".stray")
        os.unlink(volume.dir + "/deleted")
    clinic.cure(clinic.see("HEAL_STALLED", "degraded", text="<gfid:"))
    clinic.await_report(lambda report: report["status"] == "healthy", "nothing is left to heal")
    clinic.delete("v", *volume.mounts)


def a_stalled_removal_names_its_file(test, clinic):
    bricks = clinic.create("v", "distribute 2").bricks
    mount = clinic.pool.mount("v")
    write(mount.dir + "/file", b"data")
    brick, = [one for one in bricks if os.path.exists(one.dir + "/file")]
    os.link(brick.dir + "/file", brick.dir + ".stray")
    clinic.here.gluster("volume", "remove-brick", "v", brick.name, "start")
    finding = clinic.see("REBALANCE_WAITING", "healthy", text="/file")
    for link in clinic.run_fix(finding, brick.server.dir, brick.dir + "/file").split():
        if not link.startswith(brick.dir + "/"):
            os.unlink(link)
    clinic.await_report(lambda r: r["volumes"][0]["rebalance"]["state"] == "completed", "it ends")
    clinic.here.gluster("volume", "remove-brick", "v", brick.name, "commit")
    test.equal(read(mount.dir + "/file"), b"data", "the file")
    clinic.delete("v", mount)


CASES = [a_stray_link_does_not_stop_heal, a_failed_fallocate_takes_no_hidden_space,
         a_failed_fallocate_leaves_no_shards, freeing_shards_loses_no_write_of_another_mount,
         a_dispersed_volume_with_checksums_is_moved, a_frozen_disk_is_named, a_slow_disk_is_named,
         a_frozen_disk_is_named_while_it_holds_all_workers,
         a_failed_xfs_is_named_before_the_next_check, a_new_disk_is_no_stall,
         a_stalled_heal_names_its_files, a_stalled_removal_names_its_file,
         a_disk_that_is_too_full_gets_no_brick]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases(CASES), __doc__, clinics.add_arguments)
