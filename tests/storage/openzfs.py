#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bricks on OpenZFS with lz4, in a virtual machine."""
import re

import guest
import harness
import selection

MIB = 1 << 20
POOL = "zpool create -o ashift=12 -O compression=lz4 -O xattr=sa -O acltype=posix"
SET_UP = f"""{POOL} tank /dev/vda1
    head -c 12M /dev/urandom >/var/lib/glusterd/data && ln -s /var/lib/glusterd/data /data && sync
    glusterd"""
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
# 512 writes that fill the first half of 128 records.
PARALLEL_WRITES = ("--name=guest --thread --ioengine=libaio --direct=1 --iodepth=16 --bs=16k "
                   "--rw=write --zonemode=strided --zonesize=64k --zonerange=64k --zoneskip=960k "
                   "--size=1g --number_ios=512 --refill_buffers --fallocate=none --end_fsync=1")
PARAMETERS = "/sys/module/zfs/parameters"
RETIRE = guest.METHODS + "/zfs retire "
# ZFS has no limit on sizes, allocates nothing in advance, and finds holes by whole records.
POSIX_LEFT_OUT = ("truncate_beyond_what_the_file_system_can_is_efbig_or_einval",
                  "fallocate_with_keep_size_keeps_it", "fallocate_grows_the_file_with_zeros",
                  "seek_hole_sees_the_holes_that_the_file_system_below_sees")
# These expect ZFS's EINVAL. A volume accepts multiples of 512 bytes, and on ZFS any direct read.
POSIX_ALIGNMENT = tuple(f"direct_{name}_is_as_on_control" for name in (
    "write_of_512_bytes", "write_of_1024_bytes_at_512", "read_of_512_bytes",
    "read_of_1024_bytes_at_512", "read_of_100_bytes", "read_at_offset_100"))


def bricks(server, name, count=1):
    """Each has a dataset, and so an intent log, of its own."""
    for index in range(count):
        server.run(f"zfs create tank/{name}{index}")
    return " ".join(f"s1:/tank/{name}{index}/b" for index in range(count))


def posix_cases_pass(test, server):
    server.volume("posix", bricks(server, "posix"))
    skips = " ".join("--skip " + name for name in POSIX_LEFT_OUT + POSIX_ALIGNMENT)
    status, text = server.attempt(
        "mkdir /tank/control; POSIX_CASES_ENTRIES=300 posix-cases --timeout 600 "
        f"--control /tank/control {skips} /mnt/posix", 2 * guest.LIMIT_S)
    print(text)
    totals = re.search(r"(\d+) passed, 0 failed", text)
    test.check(status == 0 and totals and int(totals[1]) >= 400, "the POSIX cases pass")
    server.stop("posix")


def skipped_posix_cases_fail_on_zfs_itself(_test, server):
    for name in POSIX_LEFT_OUT:
        server.fails(f"posix-cases --only {name} /tank", "FAIL " + name)


def stored_bytes(server, name):
    server.run("zpool sync")
    return 512 * sum(map(int, server.run(
        f"find /tank/{name}0/b -name .glusterfs -prune -o -type f -printf '%b '").split()))


def usage(server, name):
    return server.json(f"volume quota {name} list")["limits"][0]["used"]


def limit_holds(test, server, name):
    folder = f"/mnt/{name}/d"
    writers = {
        "synced files": f"for i in 1 2 3 4; do dd if=/data of={folder}/$i bs=1M count=5 conv=fsync;"
                        " done",
        "a sparse image": f"truncate -s 1G {folder}/f; dd if=/data of={folder}/f bs=128k seek=99 "
                          "oflag=direct conv=notrunc",
        "scattered writes": f"truncate -s 24M {folder}/f; for i in $(shuf -i 0-6000); do "
                            "echo pwrite -q -i /data -s $((i % 3000 * 4))k $((i * 4))k 4k; done | "
                            f"xfs_io -d {folder}/f 2>&1 | grep -m 1 exceeded && false"}
    for what, command in writers.items():
        server.fails(command, "Disk quota exceeded")
        stored = stored_bytes(server, name)
        print(f"{name}, {what}: {stored} bytes under a limit of {10 * MIB}")
        test.check(4 * MIB <= stored <= 11 * MIB, f"{name}: the limit holds for {what}")
        server.run(f"rm {folder}/*")
        test.await_true(lambda: usage(server, name) == 0 == stored_bytes(server, name),
                        "deleting frees all of it")


def quota_holds(test, server):
    volumes = {"plain": {}, "sharded": SHARDED}
    for name, options in volumes.items():
        server.volume(name, bricks(server, name), options)
        server.run_all(f"""mkdir /mnt/{name}/d
            gluster volume quota {name} enable
            gluster volume quota {name} limit-usage /d 10MB""")
        limit_holds(test, server, name)
        server.run(f"xfs_io -f -c 'pwrite -b 1m 0 9m' -c fsync /mnt/{name}/d/compressible")
        test.equal(usage(server, name), 9 * MIB, "new data counts in full")

    def is_settled():
        server.run("sleep 10; gluster volume quota sharded verify")
        return all(usage(server, name) == stored_bytes(server, name) < MIB for name in volumes)

    test.await_true(is_settled, "later it counts as compressed", 300)
    server.run("dd if=/data of=/mnt/sharded/d/compressible bs=1M count=9 conv=notrunc,fsync")
    test.equal(usage(server, "sharded"), 9 * MIB, "an overwrite that does not compress counts")
    for name in volumes:
        server.stop(name)


def quota_holds_without_compression(test, server):
    def write(name, pages):
        return (f"for i in {pages}; do echo pwrite -q $((i * 4))k 4k; done | "
                f"xfs_io -d /mnt/{name}/f 2>&1 | grep -m 1 exceeded")

    for name, options in {"raw": {}, "rawshards": SHARDED}.items():
        brick = bricks(server, name)
        server.run(f"zfs set compression=off tank/{name}0")
        postpone_commits(server)    # first, because a brick reads the interval at its start
        server.volume(name, brick, options)
        server.run_all(f"""gluster volume quota {name} enable
            gluster volume quota {name} limit-usage / 10MB
            truncate -s 32M /mnt/{name}/f""")
        test.equal(server.attempt(write(name, "$(shuf -i 900-1150) $(seq 2100 2200)"))[1], "",
                   f"{name}: many writes to a few records fit")
        test.check("exceeded" in server.attempt(write(name, "$(seq 0 64 8000 | shuf)"))[1],
                   f"{name}: writes to many records are refused")
        resume_commits(server)
        stored = stored_bytes(server, name)
        print(f"{name}: {stored} bytes under a limit of {10 * MIB}")
        test.check(8 * MIB <= stored <= 11 * MIB, f"{name}: the limit holds, and is reached")
        server.stop(name)


def direct_writes_to_a_thin_image_run_in_parallel(test, server):
    """Without compression, those that share a new record must not each be charged for it."""
    for name, compression in ("thin", "lz4"), ("thinraw", "off"):
        brick = bricks(server, name)
        server.run(f"zfs set compression={compression} tank/{name}0")
        postpone_commits(server)
        server.volume(name, brick, {"features.shard": "on", "features.shard-block-size": "64GB",
                                    "performance.strict-o-direct": "on"})
        # Only quota makes a brick charge whole records.
        server.run_all(f"""gluster volume quota {name} enable
            gluster volume quota {name} limit-usage / 1GB
            truncate -s 1G /mnt/{name}/f
            fio {PARALLEL_WRITES} --filename=/mnt/{name}/f
            rm -f /run/gluster/*.dump.*; gluster volume statedump {name}""")
        server.until("grep -q parallel_sparse_writes /run/gluster/*.dump.*")
        parallel = int(server.run("grep -ho 'parallel_sparse_writes=[0-9]*' /run/gluster/*.dump.*")
                       .split("=")[1])
        counted = 512 * int(server.run(f"stat -c %b /mnt/{name}/f"))
        resume_commits(server)
        stored = stored_bytes(server, name)
        print(f"{name}: {parallel} of 512 writes ran beside others; du has {counted} of {stored}")
        test.check(parallel > 0, f"{name}: writes run in parallel")
        test.check(0.9 * stored <= counted <= (1.1 if compression == "off" else 2.5) * stored,
                   f"{name}: du")
        server.stop(name)


def quota_survives_a_restart(test, server):
    server.volume("again", bricks(server, "again"))
    server.run("gluster volume quota again enable && gluster volume quota again limit-usage / 9MB")
    postpone_commits(server)
    server.run("dd if=/data of=/mnt/again/f bs=1M count=6 conv=fsync")
    server.stop("again")
    server.start("again")
    server.run("gluster volume quota again verify")
    test.equal(usage(server, "again"), 6 * MIB, "the usage")
    resume_commits(server)
    server.stop("again")


def take_down(server, name, brick):
    """The others then record what it misses."""
    server.run(f"gluster volume heal {name} disable")
    server.run(f"gluster volume reset-brick {name} s1:{brick} start")


def heal(server, name):
    server.run(f"gluster volume start {name} force && gluster volume heal {name} enable")
    server.until(f"sleep 3; gluster volume heal {name}; "
                 f"test $(gluster volume heal {name} info | grep -cx 'Number of entries: 0') = 3")
    for index in 1, 2:
        server.holds(f"diff -r -x .glusterfs /tank/{name}0/b /tank/{name}{index}/b",
                     "the replicas are equal")


def direct_reads_see_a_new_hole(test, server):
    server.volume("holes", bricks(server, "holes"))
    server.run("MORTAR_SAME_HOST=on")
    server.mount("holes", "/mnt/local")
    server.run("MORTAR_SAME_HOST=off")
    for path in "/tank/holes0/f", "/mnt/holes/f", "/mnt/local/g":
        server.run(f"dd if=/data of={path} bs=1M count=2 oflag=direct")
        postpone_commits(server)
        server.run(f"fallocate -p -l 1M {path}")
        status, _ = server.attempt(
            f"dd if={path} iflag=direct bs=16k count=64 | cmp -n 1M /dev/zero")
        if path.startswith("/tank"):
            print("ZFS itself returns " + ("old data" if status else "zeros"))
        else:
            test.equal(status, 0, path + " reads as zeros")
    resume_commits(server)
    server.run("umount /mnt/local")
    server.stop("holes")


def direct_requests_that_zfs_refuses_work(_test, server):
    """In place of POSIX_ALIGNMENT."""
    write = "dd if=/data of={} bs={} skip={at}B seek={at}B count=1 oflag=direct conv=notrunc".format
    read = "dd if={} of=/tmp/read bs={} skip={at}B count=1 iflag=direct".format
    server.volume("small", bricks(server, "small"))
    server.run("head -c 1M /data >/tank/small0/f")
    for size, offset in (512, 0), (1024, 512):
        server.fails(write("/tank/small0/f", size, at=offset), "Invalid argument")
        server.run(write("/mnt/small/f", size, at=offset))
    for size, offset in (512, 0), (1024, 512), (100, 0), (512, 100):
        server.fails(read("/tank/small0/f", size, at=offset), "Invalid argument")
        server.run(read("/mnt/small/f", size, at=offset))
        server.holds(f"cmp -n {size} /tmp/read /data 0 {offset}", f"{size} bytes at {offset}")
    server.stop("small")


def direct_images_are_healed(test, server):
    def write(count):
        for _ in range(count):
            unit = test.random.choice([512, 4096, 128 << 10])
            size = unit * test.random.randint(1, 8)
            offset = test.random.randrange(0, 20 * MIB, unit)
            server.run(f"for to in /tmp/image '/mnt/vm/image oflag=direct'; do dd if=/data of=$to "
                       f"bs={size} seek={offset}B count=1 conv=notrunc || break; done")
        server.run("for to in /tmp /mnt/vm; do fallocate -p -o 3M -l 2M $to/image; done")
        server.holds("dd if=/mnt/vm/image iflag=direct bs=1M | cmp - /tmp/image", "the image")

    server.volume("vm", "replica 3 " + bricks(server, "vm", 3), SHARDED)
    server.run("truncate -s 24M /mnt/vm/image /tmp/image")
    write(8)
    take_down(server, "vm", "/tank/vm2/b")
    write(8)
    heal(server, "vm")
    server.stop("vm")


def snapshots_work_under_a_writer(test, server):
    server.volume("busy", bricks(server, "busy"))
    server.run("zpool sync")    # emulated, the commit of a new brick can outlast the hold
    server.run("(for ((i = 1; ; i++)); do test -e /tmp/stop && break; "
               "echo $i >>/mnt/busy/log || exit; sleep 1; done) & writer=$!")
    server.until("test -s /mnt/busy/log")
    for name in "b1", "b2", "b3":
        server.run(f"gluster snapshot create {name} busy no-timestamp")
    server.holds("touch /tmp/stop; wait $writer", "the writer sees no error")
    server.prints("zfs list -H -t snapshot tank/busy0 | wc -l", "3", "they are ZFS snapshots")
    server.run("gluster snapshot activate b2")
    server.mount("/snaps/b2/busy", "/mnt/b2")
    server.holds("test -s /mnt/b2/log && seq $(wc -l </mnt/b2/log) | cmp - /mnt/b2/log",
                 "the snapshot has the start of the log")
    test.check(re.search(r"Volume Group\s*:\s*tank", server.run("gluster snapshot status b2")),
               "its status names the pool")
    server.run("umount /mnt/b2 && gluster snapshot delete volume busy")
    test.check("mortar-" not in server.run("zfs list -t all"), "deleting leaves nothing")
    server.stop("busy")


def clones_and_restored_bricks_outlive_their_origin(test, server):
    properties = "zfs get -H -o value compression,recordsize,sync,quota,atime,acltype,xattr "
    server.run("zfs create -o compression=zle -o recordsize=64k -o sync=always -o quota=1G "
               "-o atime=off tank/origin")
    expected = server.run(properties + "tank/origin")
    server.volume("v", "s1:/tank/origin/b")
    for name in "one", "two", "three":
        server.run(f"echo {name} >/mnt/v/f && gluster snapshot create {name} v no-timestamp")
    server.run("gluster snapshot activate one && gluster snapshot clone trial one")
    server.start("trial")
    test.check("later" not in server.run("gluster snapshot delete one"), "a cloned one is deleted")
    server.fails(RETIRE + "tank/origin", "is not empty")
    test.check("Never use 'zfs destroy -R'" in server.restore("two", "v"), "restore warns")
    restored = server.mount_field("v", "SOURCE")
    server.prints(properties + restored, expected, "the restored brick's properties")
    server.fails(RETIRE + restored, "is not empty")
    server.run(f"rm -r /tank/origin/b && {RETIRE} tank/origin")
    server.fails("zfs list tank/origin", "does not exist")
    server.prints("cat /mnt/v/f /mnt/trial/f", "two one", "the volume and the clone")
    server.run(f"gluster snapshot create four v no-timestamp && zfs snapshot {restored}@own")
    test.check(restored + "@own" in server.restore("three", "v"), "a site's snapshot is named")
    server.run(f"zfs destroy {restored}@own")
    server.until(f"sleep 2; ! zfs list {restored}")
    server.prints("cat /mnt/v/f", "three", "a snapshot of the retired dataset")
    server.restore("four", "v")
    reboot(server)
    for name, text in ("v", "two"), ("trial", "one"):
        server.start(name)
        server.prints(f"cat /mnt/{name}/f", text, name + " after a power cut")
        server.stop(name)
    server.prints("zfs list -H -t all | grep -c mortar-", "3", "two bricks and what they share")


def former_clones_go_after_a_crash_in_a_restore(_test, server):
    script = "/var/lib/glusterd/snapshot-methods/zfs"
    server.volume("crash", bricks(server, "crash"))
    for name in "c1", "c2":
        server.run(f"echo {name} >/mnt/crash/f && zpool sync && "
                   f"gluster snapshot create {name} crash no-timestamp")
    server.restore("c1", "crash")
    former = server.mount_field("crash", "SOURCE")
    server.stop("crash")
    server.run(f"printf '#!/bin/sh\\n[ $1 = delete ] || exec {guest.METHODS}/zfs $*\\n"
               f"kill -9 $PPID' | install -D /dev/fd/0 {script}")
    server.fails("gluster snapshot restore c2", "closed the connection")
    server.run(f"zfs list {former} && rm {script} && glusterd")
    server.until(f"sleep 2; ! zfs list {former}")
    server.start("crash")
    server.prints("cat /mnt/crash/f", "c2", "the restored data")
    server.stop("crash")


def postpone_commits(server):
    """From now on, only the intent log makes anything durable."""
    server.run(f"echo 3600 >{PARAMETERS}/zfs_txg_timeout && zpool sync")


def resume_commits(server):
    server.run(f"echo 5 >{PARAMETERS}/zfs_txg_timeout && zpool sync")


def reboot(server):
    server.cut_power()
    server.run("ln -s /var/lib/glusterd/data /data && zpool import -a -f -d /dev && glusterd")


def synced_data_and_marks_survive_power_cuts(test, server):
    server.volume("cut", "replica 3 " + bricks(server, "cut", 3), SHARDED)
    for stale, flags in list(enumerate(["conv=fsync", "oflag=direct,dsync"]))[:test.number(1, 2)]:
        name, size = f"d{stale}/f", test.random.randrange(33, 48) << 17
        state = f"getfattr -e hex -d -m 'gfid$|shard.block' /tank/cut2/b/{name}"
        server.run("dd if=/data of=/mnt/cut/old bs=4k skip=9 count=1 conv=fsync")
        take_down(server, "cut", f"/tank/cut{stale}/b")
        postpone_commits(server)
        server.run_all(f"""mkdir /mnt/cut/d{stale} && touch /mnt/cut/{name}
            sync /mnt/cut /mnt/cut/d{stale}
            dd if=/data of=/mnt/cut/{name} bs=128k count={size >> 17} {flags}
            dd if=/data of=/mnt/cut/old bs=4k count=1 conv=notrunc {flags}
            echo unsynced >/tank/control-file""")
        before = server.run(state)
        reboot(server)
        server.holds("! test -s /tank/control-file", "the pool has not committed in between")
        test.equal(server.run(state), before, "the file's identity")
        server.holds(f"getfattr -e hex -n trusted.afr.cut-client-{stale} /tank/cut2/b/old | "
                     "grep '=0x0*[1-9a-f]'", "the mark against the stale brick")
        server.start("cut")
        heal(server, "cut")
        server.holds(f"head -c {size} /data | cmp - /mnt/cut/{name} && "
                     "head -c 4k /data | cmp - /mnt/cut/old", "the synced data")
    server.stop("cut")


def xattrs_after_power_cut(server, names, value):
    postpone_commits(server)
    for name in names:
        server.run(f"echo {value} >>/mnt/{name}/f && setfattr -n user.x -v {value} /mnt/{name}/f &&"
                   f" sync /mnt/{name}/f")
    reboot(server)
    for name in names:
        server.start(name)
        server.prints(f"tail -n 1 /mnt/{name}/f", value, "the synced data")
    return [server.attempt(f"getfattr --absolute-names --only-values -n user.x /mnt/{name}/f")[1]
            for name in names]


def settings_that_lose_xattrs_are_reported(test, server):
    datasets = {"old": "old", "dirs": "tank/dirs"}
    server.run(f"{POOL} -o feature@zilsaxattr=disabled old /dev/vdb1")
    server.run("zfs create -o xattr=dir tank/dirs")
    for name, fix in (("old", "zpool set feature@zilsaxattr=enabled old"),
                      ("dirs", "zfs set xattr=sa tank/dirs")):
        status, text = server.attempt(f"gluster volume create {name} s1:/{datasets[name]}/b force")
        test.check(status != 0 and fix in text, "the brick is refused, with the cure: " + text)
    server.run("gluster volume set all cluster.allow-unsynced-xattrs on")
    for name, dataset in datasets.items():
        server.volume(name, f"s1:/{dataset}/b")
        server.run(f"touch /mnt/{name}/f && setfattr -n user.x -v first /mnt/{name}/f")
    found = xattrs_after_power_cut(server, datasets, "second")
    test.check("second" not in found, f"both lose a synced xattr: {found}")
    for name in datasets:
        server.cure(server.see("XATTRS_NOT_SYNCED", name), name)
    test.equal(xattrs_after_power_cut(server, datasets, "third"), ["third"] * 2, "after the cure")
    server.run("gluster volume reset all cluster.allow-unsynced-xattrs")
    for name in datasets:
        server.stop(name)


def other_settings_are_reported(test, server):
    server.volume("set", bricks(server, "set"))
    test.await_true(lambda: not server.json("health set")["incomplete"], "the settings are read")
    test.equal(server.findings("set"), {}, "findings with the guide's settings")
    script = "/var/lib/glusterd/snapshot-methods/zfs"     # too slow for one report
    server.run(f"printf '#!/bin/sh\\nsleep 3; exec {guest.METHODS}/zfs $*' | "
               f"install -D /dev/fd/0 {script}")
    server.run("zfs set sync=disabled acltype=off checksum=off tank/set0")
    server.run(f"echo 0 >{PARAMETERS}/zfs_zil_saxattr")
    server.cure(server.see("CHECKSUMS_DISABLED", "set"), "set")
    for code in "SYNC_IGNORED", "FILE_SYSTEM_LIMITED", "XATTRS_NOT_SYNCED":
        server.cure(server.see(code, "set"), "set")
    server.run(f"rm {script} && zfs create -o casesensitivity=insensitive tank/folded")
    server.volume("folded", "s1:/tank/folded/b")
    server.see("CASE_IGNORED", "folded")
    for name in "set", "folded":
        server.stop(name)


CASES = (posix_cases_pass, skipped_posix_cases_fail_on_zfs_itself, quota_holds,
         quota_holds_without_compression,
         quota_survives_a_restart, direct_reads_see_a_new_hole, direct_images_are_healed,
         direct_requests_that_zfs_refuses_work, direct_writes_to_a_thin_image_run_in_parallel,
         snapshots_work_under_a_writer, clones_and_restored_bricks_outlive_their_origin,
         former_clones_go_after_a_crash_in_a_restore,
         synced_data_and_marks_survive_power_cuts, settings_that_lose_xattrs_are_reported,
         other_settings_are_reported)

if __name__ == "__main__":
    harness.main(lambda test: guest.run_cases(test, SET_UP, CASES, [test.tool("posix-cases")]),
                 __doc__, selection.add_argument)
