#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A dispersed volume through FUSE, libgfapi and NFS: any change at any alignment, outages, heal,
replaced and restored bricks, and the commands that it refuses."""
import errno
import glob
import os
import pathlib
import re
import shutil
import signal
import struct

import support
from support import LIMIT_S, MIB

import cluster  # isort: skip
import harness
import healing
import nfs
import volumes

PUNCH = "fallocate --punch-hole --offset {} --length {} {}"


def edit_at_random(test, path, model, count):
    """Writes, appends, truncations and holes, around the ends of stripes."""
    pick = test.random
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    for _ in range(count):
        offset = max(pick.randrange(40) * 512 + pick.choice([0, 0, -1, 1, 77]), 0)
        length = pick.choice([1, 100, 511, 512, 2048, 2049, 9000, 70_000])
        action, data = pick.randrange(12), pick.randbytes(length)
        if action == 0:
            os.ftruncate(fd, offset)
            model[:] = model[:offset].ljust(offset, b"\0")
        elif action == 1:
            test.run(PUNCH.format(offset, length, path).split())
            model[offset:offset + length] = bytes(len(model[offset:offset + length]))
        elif action == 2:
            with open(path, "ab") as file:
                file.write(data)
            model += data
        elif action == 3:
            os.posix_fallocate(fd, offset, length)
            model[:] = model.ljust(offset + length, b"\0")
        else:
            os.pwrite(fd, data, offset)
            model[:] = model.ljust(offset, b"\0")
            model[offset:offset + length] = data
    os.close(fd)


def mounts_agree(volume, other, model):
    for root in (volume.dir, other) * 2:
        edit_at_random(volume.test, root + "/edited", model, volume.test.number(30, 300))
        for reader in (volume.dir, other):
            volume.test.check(healing.read(reader + "/edited") == model, "a mount reads the edits")


def parallel_writes_leave_one_mtime(volume):
    """They reach the bricks in different orders."""
    folder = pathlib.Path(volume.dir, "parallel")
    folder.mkdir()
    volume.test.run(["fio", "--name=f", f"--directory={folder}", "--nrfiles=40", "--filesize=128k",
                     "--rw=write", "--bs=8k", "--direct=1", "--ioengine=libaio", "--iodepth=64",
                     "--file_service_type=sequential"])
    seen = {path.name: path.stat().st_mtime_ns for path in folder.iterdir()}

    def stored(brick):
        times = {name: struct.unpack_from(">QQ", os.getxattr(f"{brick.dir}/parallel/{name}",
                                                             "trusted.glusterfs.mdata"), 25)
                 for name in seen}
        return {name: seconds * 10**9 + ns for name, (seconds, ns) in times.items()}

    volume.await_true(lambda: all(stored(brick) == seen for brick in volume.bricks),
                      "every fragment has the mtime that the mount has shown")
    shutil.rmtree(folder)


def other_clients_agree(volume):
    test, data = volume.test, volume.test.random.randbytes(3 * MIB)
    has_qemu = "libasan" not in test.run(["ldd", volumes.library("ours")]).text
    if has_qemu:
        healing.write(test.scratch + "/image", data)
        test.run(["qemu-img", "convert", "-O", "raw", test.scratch + "/image",
                  "gluster://s1/v/image"], env=volumes.environment())
        test.check(healing.read(volume.dir + "/image") == data,
                   "the mount reads what libgfapi wrote")
    else:
        test.skip("qemu-img hangs with ASan's runtime, which this libgfapi needs")
        healing.write(volume.dir + "/image", data)
    volume.command("set", "nfs.disable", "off")
    volume.await_true(lambda: not harness.errno_of(nfs.status, nfs.mount, "s1", "/v")
                      and not nfs.status(nfs.mount, "s1", "/v"), "NFS exports the volume")
    client = nfs.Client("s1")
    file = client.lookup(nfs.mount("s1", "/v"), "image")
    client.write(file, b"through NFS", 2040, 2)
    test.check(healing.read(volume.dir + "/image") == data[:2040] + b"through NFS" + data[2051:],
               "the mount reads what NFS wrote")
    if has_qemu:
        test.run(["qemu-img", "compare", "-fraw", "-Fraw", volume.dir + "/image",
                  "gluster://s1/v/image"], env=volumes.environment())
    volume.command("set", "nfs.disable", "on")


def outage_heals(volume, other, model):
    test, away = volume.test, list(range(volume.redundancy))
    healing.populate(volume.dir, test.random)
    volume.await_healed()
    with volume.without(away):
        healing.change(volume.dir, test.random)
        edit_at_random(test, other + "/edited", model, 30)
        with open(volume.dir + "/sparse", "wb") as file:
            file.seek(64 * MIB)
            file.write(b"end")
        with open(volume.dir + "/islands", "wb") as file:  # large files heal in parallel pieces
            for start, length in (0, 5 * MIB + 1), (6 * MIB, 9), (8 * MIB - 3, 6), (19 * MIB, MIB):
                file.seek(start + 7)
                file.write(test.random.randbytes(length))
        test.check(healing.read(volume.dir + "/edited") == model, "reads without those bricks")
        test.check("/edited" in volume.command("heal", "info"), "heal info lists a changed file")
        volume.refuses(f"reset-brick {volume.bricks[-1].name} start", "Too few other bricks")
        expected = support.tree(other)
    volume.check_rebuilt(volume.dir, expected, away)
    test.check(os.stat(volume.bricks[0].dir + "/sparse").st_blocks < 200, "heal keeps holes")
    return expected


def a_thin_image_heals_without_reading_its_holes(volume):
    test, path = volume.test, volume.dir + "/thin"
    lengths = [1, 4096, 60_000] * 8 + [65_537, 200_000]
    extents = {(index << 30) + 5000: test.random.randbytes(length)
               for index, length in enumerate(lengths)}
    volume.command("profile", "start")
    with volume.without([0]), open(path, "wb") as file:
        for offset, data in extents.items():
            os.pwrite(file.fileno(), data, offset)
        file.truncate(1 << 40)
        os.fsync(file.fileno())
        volume.command("profile", "info", "clear")
    volume.await_healed()
    profile = volume.command("profile", "info", "cumulative")
    read = sum(map(int, re.findall(r"Data Read: (\d+)", profile)))
    test.check(sum(lengths) < read < len(lengths) * 2 * MIB, f"the heal has read {read} bytes")
    with volume.without(range(-volume.redundancy, 0)), open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for offset, data in extents.items():
            found = os.pread(file.fileno(), len(data) + 2, offset - 1)
            test.check(found == b"\0" + data + b"\0", f"the extent at {offset}")
    os.unlink(path)
    volume.await_healed()


def too_few_fragments_fail(volume):
    """The bricks that are left have enough votes, but not enough current fragments."""
    test, path, last = volume.test, volume.dir + "/split", volume.bricks[-1]
    healing.write(path, b"old" * 5000)
    volume.await_healed()
    volume.command("heal", "disable")
    with volume.without(range(volume.redundancy)):
        with open(path, "r+b") as file:
            file.write(b"new" * 5000)
            file.flush()
            os.fsync(file.fileno())
    volume.await_daemon()
    volume.refuses(f"replace-brick {last.name} {volume.pool.new_bricks(1)[0].name} commit force",
                   "lack changes")
    last.server.kill()
    test.check(harness.errno_of(healing.read, path) in (errno.ENOTCONN, errno.EIO),
               "a read with too few current fragments fails")
    last.server.start()
    volume.await_clients()
    volume.command("heal", "enable")
    test.check(healing.read(path) == b"new" * 5000, "and succeeds when the brick is back")
    os.unlink(path)
    volume.await_healed()


def bricks_are_rebuilt(volume):
    test, brick = volume.test, volume.bricks[1]
    new, = volume.pool.new_bricks(1)
    volume.command("replace-brick", volume.bricks[0].name, new.name, "commit", "force")
    volume.bricks[0] = new
    volume.await_clients()
    volume.await_true(lambda: os.path.exists(new.dir + "/kept"), "the new brick is being filled")
    volume.await_healed()
    with volume.without([1]):
        test.run(["cp", "-a", brick.dir, brick.dir + ".backup"])
    healing.write(volume.dir + "/kept/file", b"after the backup", 7)
    expected = support.tree(volume.dir)
    volume.await_healed()
    volume.command("reset-brick", brick.name, "start")
    shutil.rmtree(brick.dir)
    os.rename(brick.dir + ".backup", brick.dir)
    volume.refuses(f"reset-brick {brick.name} {brick.name} commit force", "is a copy")
    volume.command("heal", "accept-brick", brick.name)
    volume.command("reset-brick", brick.name, brick.name, "commit", "force")
    volume.await_clients()
    versions = [one.dir + "/kept/file" for one in (brick, volume.bricks[2])]
    volume.await_true(lambda: len({os.getxattr(path, "trusted.ec.version")
                                   for path in versions}) == 1, "the restored brick is healed")
    volume.await_checked()
    volume.check_rebuilt(volume.dir, expected, [0, 1][-volume.redundancy:])


def empty_bricks_hide_no_blocks(pool):
    """A sharded file would read zeros for the blocks that empty bricks deny."""
    volume = support.Dispersed(pool, "sharded", 2, 1, {"features.shard": "on"})
    volume.bricks += pool.new_bricks(3)
    volume.command("add-brick", *(brick.name for brick in volume.bricks[3:]), "force")
    volume.await_daemon()
    brick, new = volume.bricks[0], pool.new_bricks(1)[0]
    volume.command("reset-brick", brick.name, "start")
    shutil.rmtree(brick.dir)
    os.mkdir(brick.dir)
    volume.refuses(f"reset-brick {brick.name} {brick.name} commit force", "use replace-brick")
    volume.command("replace-brick", brick.name, new.name, "commit", "force")


def slow_retries(server):
    """How many bricks its heal daemon tries to reach only once a second."""
    pid, = server.test.await_true(lambda: server.pids("glustershd"), "the heal daemon runs")
    os.kill(pid, signal.SIGUSR1)
    dump, = server.test.await_true(
        lambda: glob.glob(f"{server.run_dir}/gluster/*.{pid}.dump.*[0-9]"), "a statedump")
    count = healing.read(dump).count(b"retry-msec=1000\n")
    os.unlink(dump)
    return count


def a_brick_counts_as_soon_as_it_has_started(volume):
    for index in range(2):
        volume.await_healed()
        away = volume.bricks[index:index + volume.redundancy]
        for brick in away:
            volume.command("reset-brick", brick.name, "start")
        volume.test.await_true(
            lambda: all(slow_retries(server) >= len(away) for server in volume.pool.servers),
            "the heal daemons slow down", pause_s=0.5)
        volume.command("start", "force")
        with volume.without(range(-volume.redundancy, 0)):
            volume.test.equal(volume.command("heal", "info").count("Status: Connected"),
                              volume.data, "others may stop at once")


def commands_refuse(volume):
    volume.refuses(f"heal accept-brick {volume.bricks[1].name}", "only a copied brick")
    volume.refuses("heal split-brain latest-mtime /edited", "dispersed")
    volume.refuses(f"add-brick {volume.pool.new_bricks(1)[0].name} force", "Incorrect number")


def run(test):
    model = bytearray()
    with test.step("set up", LIMIT_S):
        pool = cluster.Cluster(test)
        volume = support.Dispersed(pool, "v", test.args.data, test.args.redundancy)
        other = volume.mount("ours")
    with test.step("two mounts", LIMIT_S):
        mounts_agree(volume, other, model)
        parallel_writes_leave_one_mtime(volume)
    with test.step("libgfapi and NFS", LIMIT_S):
        other_clients_agree(volume)
    with test.step("an outage", LIMIT_S):
        outage_heals(volume, other, model)
    with test.step("a thin image", LIMIT_S):
        a_thin_image_heals_without_reading_its_holes(volume)
    with test.step("too few fragments", LIMIT_S):
        too_few_fragments_fail(volume)
    with test.step("replaced and restored bricks", LIMIT_S):
        bricks_are_rebuilt(volume)
    if test.number(0, 1):
        with test.step("a brick that has just started", LIMIT_S):
            a_brick_counts_as_soon_as_it_has_started(volume)
    with test.step("refusals", LIMIT_S):
        commands_refuse(volume)
    test.await_true(lambda: not any(map(support.undo_logs, volume.bricks)), "no undo log is left")
    if test.number(0, 1):
        with test.step("an empty brick of a sharded volume", LIMIT_S):
            empty_bricks_hide_no_blocks(pool)


def run_sanitized(test):
    """glusterd restarts a daemon that a sanitizer has ended, so only its report shows the fault."""
    reports = pathlib.Path(test.fresh_dir("sanitizers"))
    for name in "ASAN_OPTIONS", "UBSAN_OPTIONS":
        os.environ[name] = f"{os.environ.get(name, '')}:log_path={reports}/report"
    try:
        run(test)
    finally:
        for report in reports.iterdir():
            if re.search("ERROR: |runtime error", text := report.read_text(errors="replace")):
                test.fail(text[:8000])


def add_arguments(parser):
    parser.add_argument("--data", type=int, default=4)
    parser.add_argument("--redundancy", type=int, default=2)


if __name__ == "__main__":
    harness.main(run_sanitized, __doc__, add_arguments)
