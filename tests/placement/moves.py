#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A drain moves whole bricks and their snapshots, and writes little more than they hold."""
import concurrent.futures
import contextlib
import errno
import fcntl
import functools
import glob
import itertools
import json
import multiprocessing
import os
import pathlib
import re
import shutil
import stat
import subprocess
import sys
import threading
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import clinic as clinics
import harness
import placing
import power
from monitoring import refused
from placing import MIB, Disk, clear, create

XFS = {"mib": 320, "kind": "xfs"}
COPYING, CLOSING = 3, 4


def drain(clinic, disk):
    clinic.here.gluster("pool", "drain", disk.name)
    placing.await_plan(clinic.here)
    clinic.test.equal(placing.row_of(clinic.here, disk)["state"], "drained", "the old disk")


def await_healthy(clinic):
    clinic.await_report(lambda report: report["status"] == "healthy", "the pool is healthy")


def an_exchange_at_80_percent_copies_one_disk(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    usage = shutil.disk_usage(disks[0].dir)
    files = placing.populate(mount.dir, int(0.75 * usage.total - usage.used) // (4 * MIB), 4 * MIB)
    for number in range(8):
        test.run(["cp", mount.dir + "/d0/f0", f"{mount.dir}/copy{number}"])
        files[f"copy{number}"] = files["d0/f0"]
    for name in "older", "newer":
        here.gluster("snapshot", "create", name, "v", "no-timestamp")
    here.gluster("snapshot", "activate", "newer")
    now = {**files, **placing.populate(mount.dir, 5, 4 * MIB + 5)}
    for index, server in (2, clinic.pool[2]), (1, clinic.pool[3]):
        disks.append(Disk(server, **XFS).add())
        before = sum(disk.bytes_written() for disk in disks)
        held = shutil.disk_usage(disks[index].dir).used
        test.check(held >= 0.8 * usage.total, f"the disk holds {held} of {usage.total}")
        drain(clinic, disks[index])
        written = sum(disk.bytes_written() for disk in disks) - before
        test.check(written <= 1.3 * held, f"all disks wrote {written / held:.2f} times that")
        placing.check_files(here, "v", mount.dir, now, 3)
    here.gluster("pool", "clean")
    test.await_true(lambda: shutil.disk_usage(disks[2].dir).used < usage.used + 4 * MIB
                    and not list(pathlib.Path(disks[3].dir).glob("*/.move-*")), "space is freed")
    placing.restore(here, "older", "v", mount)
    placing.check_files(here, "v", mount.dir, files, 3)
    here.gluster("snapshot", "delete", "newer")
    clear(clinic, mount)


def moved_bricks_keep_their_journals(test, clinic):
    here, listing = clinic.here, pathlib.Path(clinic.pool.dir, "changes")
    disks, mount = create(clinic, "replica 3", **XFS)
    pathlib.Path(mount.dir, "same").touch()
    backup.glusterfind(here, "create", "nightly", "v")
    pathlib.Path(mount.dir, "new").write_text("x", "ascii")
    for index in 1, 2:
        Disk(clinic.pool[index], **XFS).add()
        drain(clinic, disks[index])
    backup.glusterfind(here, "pre", "nightly", "v", str(listing))
    test.equal(listing.read_text("ascii").split(), ["NEW", "new"], "the list")
    backup.glusterfind(here, "delete", "nightly", "v")
    clear(clinic, mount)


def describe(brick, hidden=".glusterfs"):
    """Every inode, but not its ctime, its number or the xattr that names that number."""
    rows = {}
    for folder, folders, names, fd in os.fwalk(brick):
        folders[:] = [name for name in folders if not name.startswith(hidden)]
        for name in folders + names:
            path = f"/proc/self/fd/{fd}/{name}"
            status = os.lstat(path)
            content = ((pathlib.Path(path).read_bytes(), round(status.st_blocks / 2048))
                       if stat.S_ISREG(status.st_mode)
                       else stat.S_ISLNK(status.st_mode) and os.readlink(path))
            rows[folder[len(brick):], name] = (
                status.st_mode, status.st_uid, status.st_nlink, status.st_rdev, status.st_mtime_ns,
                content, {key: os.getxattr(path, key, follow_symlinks=False)
                          for key in os.listxattr(path, follow_symlinks=False)
                          if "SGI_ACL" not in key and key != "trusted.bit-rot.mortar"})
    return rows


def every_kind_of_inode_arrives(test, clinic):
    disks, mount = create(clinic, "replica 3", **XFS)
    mount.umount()
    mount = clinic.pool.mount("v", args=["--acl"])
    test.run(["bash", "-ec", r"""
        echo a >$'\xff\n'; echo b >linked; ln linked link; ln -s /none symlink; mkfifo fifo
        mknod device c 1 3; echo c >suid; chown 7:8 suid; chmod 4755 suid; touch -d 1960-01-01 old
        truncate -s 9M sparse; echo d >>sparse; fallocate -l 4M reserved
        mkdir acl many; touch acl/plain many/{1..300}; setfacl -m d:u:7:rw,u:8:r acl
        setfattr -n user.binary -v 0x00ff00 linked; setfattr -n user.empty linked
        for i in {1..20}; do name=$(printf %0250d $i); mkdir $name; cd $name; done; echo e >deep
        """], cwd=mount.dir)
    mount.umount()
    old = placing.bricks(clinic.here, "v")
    Disk(clinic.pool[3]).add()
    drain(clinic, disks[2])
    new = placing.bricks(clinic.here, "v")
    test.equal(new[:2], old[:2], "the other bricks")
    before, after = (describe(names[2].split(":")[1]) for names in (old, new))
    test.equal([key for key in {*before, *after} if before.get(key) != after.get(key)], [],
               f"those of {len(before)} names that differ on ext4")
    await_healthy(clinic)
    clear(clinic, mount.mount())


def space_that_is_trimmed_during_a_move_is_freed(test, clinic):
    def held_mib(pattern):
        return [round(os.stat(path).st_blocks / 2048) for path in glob.glob(pattern)]

    disks, mount = create(clinic, "replica 3", **XFS)
    clinic.here.gluster("volume", "set", "v", "cluster.background-rate-max", "4MB")
    for folder in "a", "z":     # whichever is copied first, its data holds up the move
        os.mkdir(f"{mount.dir}/{folder}")
        test.run(["fallocate", "-l", "24M", f"{mount.dir}/{folder}/image"])
        test.run(["dd", "if=/dev/urandom", f"of={mount.dir}/{folder}/image", "bs=1M", "count=8",
                  "seek=16", "conv=notrunc,fsync"])
    new = Disk(clinic.pool[3], **XFS).add()
    clinic.here.gluster("pool", "drain", disks[2].name)
    test.await_true(lambda: max(held_mib(new.dir + "/*/.move-*/tree/?/image"), default=0) >= 16,
                    "a reservation is copied", 60)
    for folder in "a", "z":
        test.run(["fallocate", "--punch-hole", "-l", "16M", f"{mount.dir}/{folder}/image"])
    placing.await_plan(clinic.here)
    await_healthy(clinic)
    moved = placing.bricks(clinic.here, "v")[2].split(":")[1]
    test.equal(held_mib(moved + "/?/image"), [8, 8], "MiB on the new disk")
    clear(clinic, mount)


def checksums_still_find_damage(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    here.gluster("volume", "bitrot", "v", "enable")
    here.gluster("volume", "bitrot", "v", "signing-time", "1")
    files, old = placing.populate(mount.dir, 1, MIB), placing.bricks(here, "v")[2]
    mount.remount()
    time.sleep(5)
    with open(old[3:] + "/d0/f0", "r+b") as file:
        file.write(b"rot")
    Disk(clinic.pool[2]).add()
    drain(clinic, disks[2])
    moved = pathlib.Path(placing.bricks(here, "v")[2][3:], "d0/f0")
    test.await_true(lambda: here.try_gluster("volume", "bitrot", "v", "scrub", "ondemand")
                    and moved.read_bytes() == files["d0/f0"], "a scrub repairs it", 90, 2)
    clear(clinic, mount)


def keep_changing(test, root, files, must_end):
    while not must_end.wait(0.05):
        old, new = test.random.choice(sorted(files)), f"d0/n{test.random.getrandbits(40)}"
        data = os.urandom(5000)
        with open(f"{root}/{old}", "r+b", buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())
        os.rename(f"{root}/{old}", f"{root}/{new}")
        files[new] = data + files.pop(old)[len(data):]


def applications_keep_their_files_and_locks(test, clinic):
    for layout, replicas in (("replica 3", 3), ("replica 3 arbiter 1", 2),
                             ("disperse 3 redundancy 1", None)):
        disks, mount = create(clinic, layout)
        files, other = placing.populate(mount.dir, 30, MIB // 8), clinic.pool.mount("v")
        lock = clinics.HeldLock(test, mount.dir, other.dir)
        waiter = subprocess.Popen([sys.executable, "-c", "import fcntl, sys; fcntl.lockf("
                                   "open(sys.argv[1], 'r+'), fcntl.LOCK_EX)", lock.other])
        with running(keep_changing, test, mount.dir, files):
            for disk in disks:
                Disk(disk.server).add()
                drain(clinic, disk)
        test.equal(waiter.poll(), None, "the status of a program that waits for the lock")
        lock.check_and_release()
        test.equal(waiter.wait(60), 0, "its status afterwards")
        await_healthy(clinic)
        placing.check_files(clinic.here, "v", other.dir, files, replicas)
        names = [sorted(path.name for path in pathlib.Path(brick[3:]).glob("d?/*"))
                 for brick in placing.bricks(clinic.here, "v")]
        test.check(names[::3] == names[1::3] == names[2::3], "a set's bricks have the same names")
        other.umount()
        clear(clinic, mount)


def await_stage(test, server, stage):
    def has_come():
        line = re.search("mortar-move=(.*)", pathlib.Path(server.work, "vols/v/info").read_text())
        return line and json.loads(line[1])["stage"] == stage

    due = time.monotonic() + placing.LIMIT_S
    while not has_come() and time.monotonic() < due:
        time.sleep(0.005)
    test.require(time.monotonic() < due, f"the move reaches stage {stage}")


def a_move_survives_power_cuts_and_a_stop(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 200, MIB // 8), placing.bricks(here, "v")
    new = Disk(clinic.pool[3], **XFS).add()
    here.gluster("pool", "drain", disks[2].name)
    test.await_true(lambda: list(pathlib.Path(new.dir).glob("*/.move-*/tree/d0")), "it begins")
    power.cut([new], [new])
    clinic.see("PLAN_WAITING", None, text=new.name)
    here.gluster("pool", "balance", "stop")
    power.restore([new])
    test.await_true(lambda: not list(pathlib.Path(new.dir).glob("*/.move-*")), "the part goes")
    await_healthy(clinic)
    here.gluster("pool", "drain", disks[2].name)
    await_stage(test, here, CLOSING)
    power.cut([new], [new])
    await_stage(test, here, COPYING)
    clinic.await_report(lambda report: report["volumes"][0]["redundancy"] == 1, "the brick returns")
    files.update(placing.populate(mount.dir, 20, 100))
    for name in sorted(files)[100:]:
        os.unlink(f"{mount.dir}/{name}")
        del files[name]
    power.restore([new])
    await_stage(test, here, CLOSING)
    for server in clinic.pool.servers:
        server.glusterd.kill9()
    for server in clinic.pool.servers:
        server.start()
    placing.await_plan(here)
    await_healthy(clinic)
    *others, moved = placing.bricks(here, "v")
    test.equal((others, moved[:2]), (old[:2], "s4"), "the bricks")
    test.equal(len(list(pathlib.Path(moved[3:]).glob("d?/*"))), len(files), "names")
    placing.check_files(here, "v", mount.dir, files, 3)
    clear(clinic, mount)


@contextlib.contextmanager
def running(work, *args):
    must_end = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        worker = threads.submit(work, *args, must_end)
        try:
            yield
        finally:
            must_end.set()
        worker.result()


@contextlib.contextmanager
def running_apart(test, work, *args):
    """A command that we start closes our files. On a paused mount, it would wait for that."""
    fork = multiprocessing.get_context("fork")
    must_end = fork.Event()
    worker = fork.Process(target=work, args=(test, *args, must_end))
    worker.start()
    try:
        yield
    finally:
        must_end.set()
    worker.join()
    test.equal(worker.exitcode, 0, "the application's exit status")


def change_at_random(random, root, must_end):
    def folder():
        return f"{root}/d{random.randrange(5)}" + random.choice(("", "", "/sub"))

    def file():
        return f"{folder()}/f{random.randrange(9)}"

    def write(path, flags=0):
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | flags), "wb") as opened:
            os.pwrite(opened.fileno(), random.randbytes(random.choice((9, 5000, 90000))),
                      random.randrange(MIB // 2))

    def run(*words):
        subprocess.run(words, stderr=subprocess.DEVNULL, check=False)

    def copy_range(path):
        with open(root + "/large", "rb") as source, open(path, "r+b") as target:
            os.copy_file_range(source.fileno(), target.fileno(), 4 * MIB, 0,
                               4096 * random.randrange(64))

    pathlib.Path(root, "large").write_bytes(random.randbytes(4 * MIB))
    changes = [lambda: random.random() < 0.1 and copy_range(root + "/image"),
               lambda: run("fallocate", random.choice(("-p", "-z", "-x")), "-l", "70k", "-o",
                           str(random.randrange(MIB // 2)), file()),
               lambda: run("dd", "if=/dev/urandom", f"of={root}/image", "bs=4k", "count=2",
                           "oflag=direct", "conv=notrunc", f"seek={random.randrange(2000)}"),
               lambda: os.utime(file(), (5, 5)), lambda: os.removexattr(file(), "user.a"),
               lambda: write(file()), lambda: write(root + "/image"),
               lambda: write(file(), random.choice((os.O_TRUNC, os.O_APPEND))),
               lambda: os.mkdir(folder()), lambda: os.rmdir(folder()),
               lambda: os.rename(folder(), folder()), lambda: os.rename(file(), file()),
               lambda: os.link(file(), file()), lambda: os.unlink(file()),
               lambda: os.symlink("none", file() + "-link"),
               lambda: os.truncate(file(), random.randrange(MIB // 2)),
               lambda: os.setxattr(random.choice((file(), folder(), root)), "user.a",
                                   random.randbytes(4)),
               lambda: os.chmod(random.choice((file, folder))(), 0o700 + random.randrange(64))]
    while not must_end.wait(0.002):
        try:
            random.choice(changes)()
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY, errno.EINVAL,
                                   errno.ENODATA):
                raise


def check_replicas_are_equal(test, clinic):
    """With self-heal off, a change that the moved brick has missed would still show."""
    def shared(brick):
        rows = {key: (*row[:3], row[5][0] if stat.S_ISREG(row[0]) else row[5],
                      {name: value for name, value in row[6].items()
                       if re.match(r"user|trusted\.(gfid|afr\.v)", name) and any(value)})
                for key, row in describe(brick).items()}
        return {**rows, **{path.name: not path.is_symlink() or os.readlink(path)
                           for path in pathlib.Path(brick).glob(".glusterfs/??/??/*")}}

    first, _, moved = (shared(name[3:]) for name in placing.bricks(clinic.here, "v"))
    test.equal([key for key in {*first, *moved} if first.get(key) != moved.get(key)], [],
               f"those of {len(first)} names and handles that differ")


def no_change_misses_the_moving_brick(test, clinic):
    disks, mount = create(clinic, "replica 3", **XFS)
    placing.populate(mount.dir, 24, MIB // 2)
    clinic.here.gluster("volume", "set", "v", "cluster.self-heal-daemon", "off",
                        "cluster.background-rate-max", "4MB")
    Disk(clinic.pool[3], **XFS).add()
    with running(change_at_random, test.random, mount.dir):
        began = time.monotonic()
        clinic.here.gluster("pool", "drain", disks[2].name)
        await_stage(test, clinic.here, CLOSING)
        test.check(time.monotonic() - began > 2, "the copy keeps to the rate limit")
    placing.await_plan(clinic.here)
    mount.remount()
    check_replicas_are_equal(test, clinic)
    clear(clinic, mount)


def describe_all(brick):
    """Also Mortar's own files, except for what names the inodes or is written for the new place."""
    rows = {}
    for (folder, name), row in describe(brick, ()).items():
        mode, uid, links, _, mtime, content, xattrs = row
        if anchor := xattrs.get("trusted.bit-rot.mortar"):
            xattrs["trusted.bit-rot.mortar"] = anchor[:8] + anchor[16:]
        is_own = f"{folder}/{name}".startswith("/.glusterfs")
        if not re.fullmatch(r"standing|home|history|definition.*|mortar-served.changes|..", name
                            ) or not is_own:
            rows[folder, name] = (mode, uid, xattrs, content[0] if stat.S_ISREG(mode) else content,
                                  is_own and stat.S_ISDIR(mode) or (links, mtime))
    return rows


def the_copy_equals_the_stopped_brick(test, clinic):
    """A lock on the copy keeps the new brick from starting."""
    here = clinic.here
    for layout, features in itertools.product(("replica 3", "disperse 3 redundancy 1"), (
            ["bitrot v enable", "bitrot v signing-time 1"],
            ["set v features.shard on features.shard-block-size 4MB features.trash on",
             "quota v enable", "quota v limit-usage / 1GB"])):
        disks, mount = create(clinic, layout, **XFS)
        for line in "set v cluster.background-rate-max 4MB", *features:
            here.gluster("volume", *line.split())
        mount.remount()
        placing.populate(mount.dir, 24, MIB // 2)
        old, new = placing.bricks(here, "v")[2][3:], Disk(clinic.pool[2], **XFS).add()
        with running(change_at_random, test.random, mount.dir):
            here.gluster("pool", "drain", disks[2].name)
            copies = functools.partial(glob.glob, new.dir + "/*/.move-*/tree")
            test.await_true(copies, "it begins", 60)
            lock = os.open(copies()[0], os.O_RDONLY)
            fcntl.flock(lock, fcntl.LOCK_EX)
            test.await_true(lambda copies=copies: not copies(), "it ends", placing.LIMIT_S)
            before, after = describe_all(old), describe_all(os.readlink(f"/proc/self/fd/{lock}"))
            os.close(lock)
            here.gluster("volume", "start", "v", "force")
        test.equal([key for key in {*before, *after} if before.get(key) != after.get(key)], [],
                   f"those of {len(before)} names that differ on {layout} with {features}")
        placing.await_plan(here)
        clear(clinic, mount)


def the_last_pass_does_not_grow_with_the_brick(test, clinic):
    disks, mount = create(clinic, "replica 3", **XFS)
    for count in 100, 1000:
        placing.populate(mount.dir, count, 10)
        mount.remount()
        disks.append(Disk(clinic.pool[2], **XFS).add())
        drain(clinic, disks[-2])
    *_, few, many = map(int, re.findall(r"last pass visited (\d+) names",
                                        pathlib.Path(clinic.pool[2].glusterd.log).read_text()))
    test.check(few < 100 and many < 100, f"it visits {few} names, and then {many}")
    clear(clinic, mount)


@contextlib.contextmanager
def last_pass_held(clinic, disk):
    """The lock is granted when the brick has ended, and the last pass waits for it."""
    lock = os.open(placing.bricks(clinic.here, "v")[2][3:], os.O_RDONLY)
    clinic.here.gluster("pool", "drain", disk.name)
    fcntl.flock(lock, fcntl.LOCK_EX)
    yield
    os.close(lock)


def a_server_may_fail_during_the_last_pass(test, clinic):
    for layout, replicas in ("replica 3", 3), ("disperse 3 redundancy 1", None):
        disks, mount = create(clinic, layout)
        files, other = placing.populate(mount.dir, 24, MIB // 8), clinic.pool.mount("v")
        lock = clinics.HeldLock(test, mount.dir, other.dir)
        new = Disk(clinic.pool[3]).add()
        with running(keep_changing, test, mount.dir, files):
            with last_pass_held(clinic, disks[2]):
                clinic.pool[1].kill()
            test.await_true(lambda new=new: placing.bricks(clinic.here, "v")[2].startswith(
                new.name), "the move ends", 60, 0.5)
            lock.check_and_release()
        placing.check_files(clinic.here, "v", other.dir, files)
        clinic.pool[1].start()
        placing.await_plan(clinic.here)
        await_healthy(clinic)
        placing.check_files(clinic.here, "v", mount.dir, files, replicas)
        other.umount()
        clear(clinic, mount)


def a_long_last_pass_is_given_up(test, clinic):
    """A client that mounts meanwhile waits too, once its command has returned."""
    def mount_and_write(_):
        other = pathlib.Path(clinic.pool.dir, "late")
        other.mkdir()
        clinic.pool.client.run([harness.program_path("ours", "glusterfs"), "-s", "s1",
                                "--volfile-id=v", f"-l{test.fresh_dir('late')}/log", str(other)])
        (other / "late").write_bytes(b"late")
        test.run(["umount", str(other)])

    disks, mount = create(clinic, "replica 3")
    files = placing.populate(mount.dir, 24, MIB // 8)
    clinic.here.gluster("volume", "set", "v", "cluster.self-heal-daemon", "off")
    Disk(clinic.pool[2]).add()
    with running_apart(test, keep_changing, mount.dir, files), contextlib.ExitStack() as later:
        with last_pass_held(clinic, disks[2]):
            clinic.see("BRICK_DOWN", "degraded", text="last pass")
            later.enter_context(running(mount_and_write))
            await_stage(test, clinic.here, COPYING)
        placing.await_plan(clinic.here)
    mount.remount()
    check_replicas_are_equal(test, clinic)
    clear(clinic, mount)


def a_client_that_cannot_pause_keeps_its_set_whole(test, clinic):
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 6, 5000), placing.bricks(clinic.here, "v")
    foreign = clinic.pool.mount("v", kind="genuine")
    placing.check_files(clinic.here, "v", foreign.dir, files)
    Disk(clinic.pool[2]).add()
    drain(clinic, disks[2])
    test.equal(set(placing.bricks(clinic.here, "v")) & set(old), set(), "bricks of the old set")
    foreign.umount()
    clear(clinic, mount)


def a_brick_that_cannot_be_copied_is_emptied(test, clinic):
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 12, MIB // 8), placing.bricks(clinic.here, "v")
    foreign = old[2].split(":")[1] + "/.glusterfs/foreign"
    os.mkdir(foreign)
    test.run(["mount", "-t", "tmpfs", "-o", "size=1m", "foreign", foreign])
    Disk(clinic.pool[2]).add()
    drain(clinic, disks[2])
    test.equal(set(placing.bricks(clinic.here, "v")) & set(old), set(), "bricks of the old set")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    test.run(["umount", foreign])
    clear(clinic, mount)


def snapshots_that_do_not_fit_pin_their_disk(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    placing.populate(mount.dir, 5, 4 * MIB)
    for name in "older", "newer":
        here.gluster("snapshot", "create", name, "v", "no-timestamp")
    Disk(clinic.pool[2]).add()      # without reflinks
    here.gluster("pool", "drain", disks[2].name)
    placing.await_plan(here)
    finding = clinic.see("DISK_PINNED", None, disks[2].name)
    refused(test, here, "pool remove-disk " + disks[2].name, "snapshots")
    test.check("lost copies" not in clinic.screen(), "no copy is called lost")
    here.gluster("snapshot", "delete", "newer")
    clinic.cure(finding)
    placing.await_plan(here)
    here.gluster("snapshot", "delete", "older")
    clear(clinic, mount)


def a_moved_clone_still_shares_with_its_origin(test, clinic):
    here = clinic.here
    disks, mount = create(clinic, "replica 3", **XFS)
    placing.populate(mount.dir, 4, 4 * MIB)
    for line in ("snapshot create s v no-timestamp", "snapshot activate s", "snapshot clone c s",
                 "volume start c"):
        here.gluster(*line.split())
    new = Disk(clinic.pool[2], **XFS).add()
    Disk(clinic.pool[2], 300, "xfs").add()      # emptier, once the origin has moved
    log = pathlib.Path(clinic.pool[2].glusterd.log)
    starts = log.read_text().count(" started: pid")
    drain(clinic, disks[2])
    test.await_true(lambda: {row["volume"]: row["files"] // (4 * MIB) for row in placing.row_of(
        here, new)["space"]["volumes"]} == {"v": 4, "c": 0}, "the blocks count for the origin", 60)
    test.check(0 < log.read_text().count(" started: pid") - starts <= 3, "each restarts only once")
    clinic.delete("c")
    here.gluster("snapshot", "delete", "s")
    clear(clinic, mount)


def another_disk_stands_in_for_a_failed_target(test, clinic):
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 24, MIB // 8), placing.bricks(clinic.here, "v")
    first = Disk(clinic.pool[2]).add()
    clinic.here.gluster("pool", "drain", disks[2].name)
    await_stage(test, clinic.here, COPYING)
    first.fail()
    Disk(clinic.pool[2]).add()
    placing.await_plan(clinic.here)
    test.equal(placing.bricks(clinic.here, "v")[:2], old[:2], "the other bricks")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    clear(clinic, mount)


def a_snapshot_waits_for_the_moving_brick(test, clinic):
    disks, mount = create(clinic, "disperse 3 redundancy 1", **XFS)
    placing.populate(mount.dir, 6, 5000)
    Disk(clinic.pool[3], **XFS).add()
    with contextlib.ExitStack() as later, last_pass_held(clinic, disks[2]):
        later.enter_context(running(
            lambda _: clinic.here.gluster("snapshot", "create", "s", "v", "no-timestamp")))
        time.sleep(2)
    placing.await_plan(clinic.here)
    await_healthy(clinic)
    test.check("SNAPSHOT_PARTIAL" not in clinic.screen(), "the snapshot has all its copies")
    clinic.here.gluster("snapshot", "delete", "s")
    clear(clinic, mount)


def a_briefly_full_target_still_takes_the_brick(test, clinic):
    disks, mount = create(clinic, "replica 3")
    files, old = placing.populate(mount.dir, 24, MIB // 2), placing.bricks(clinic.here, "v")
    clinic.here.gluster("volume", "set", "v", "cluster.background-rate-max", "2MB")
    new = Disk(clinic.pool[2], **XFS).add()
    clinic.here.gluster("pool", "drain", disks[2].name)
    await_stage(test, clinic.here, COPYING)
    test.require(os.path.ismount(new.dir), "a disk of the test's own")
    test.run(["fallocate", "-l", str(shutil.disk_usage(new.dir).free - 4 * MIB), new.dir + "/fill"])
    clinic.see("PLAN_WAITING", None, text="run out of space", limit_s=placing.LIMIT_S)
    os.unlink(new.dir + "/fill")
    placing.await_plan(clinic.here)
    test.equal(placing.bricks(clinic.here, "v")[:2], old[:2], "the other bricks")
    placing.check_files(clinic.here, "v", mount.dir, files, 3)
    clear(clinic, mount)


CASES = [every_kind_of_inode_arrives, an_exchange_at_80_percent_copies_one_disk,
         applications_keep_their_files_and_locks, a_move_survives_power_cuts_and_a_stop,
         a_brick_that_cannot_be_copied_is_emptied, checksums_still_find_damage,
         no_change_misses_the_moving_brick, the_last_pass_does_not_grow_with_the_brick,
         the_copy_equals_the_stopped_brick, a_snapshot_waits_for_the_moving_brick,
         a_briefly_full_target_still_takes_the_brick,
         a_server_may_fail_during_the_last_pass, a_long_last_pass_is_given_up,
         a_client_that_cannot_pause_keeps_its_set_whole, snapshots_that_do_not_fit_pin_their_disk,
         a_moved_clone_still_shares_with_its_origin, another_disk_stands_in_for_a_failed_target,
         moved_bricks_keep_their_journals, space_that_is_trimmed_during_a_move_is_freed]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases(CASES), __doc__,
                 clinics.add_arguments)
