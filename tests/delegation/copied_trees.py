#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With performance/delegation a mount fills new directories without waiting, and other clients
cannot tell. What it loses is reported."""
import contextlib
import errno
import itertools
import os
import pathlib
import re
import signal
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, HERE + "/../lib")
import clinic as clinics
import harness
import power
import trees

OPTION, MIB, LIMIT_S = "performance.directory-delegation", 1 << 20, 400
DIRECTORIES, FILES = 10, 150
UMOUNT_HELPER = HERE + "/../../scripts/umount.fuse.glusterfs"
NUMBERS = itertools.count()


class Site(clinics.Clinic):
    def __init__(self, test):
        super().__init__(test)
        self.disks = [power.Disk(server) for server in self.pool.servers]
        self.bricks = [disk.brick(f"b{number}") for number in range(test.args.sets)
                       for disk in self.disks]
        self.create("v", f"{test.args.sets} x replica 3", bricks=self.bricks)
        self.own, self.other = self.pool.mount("v"), self.pool.mount("v")
        for path in ("/projects/film", "/unrelated"):
            os.makedirs(self.own.dir + path)

    def brick_pids(self):
        return [pid for brick in self.bricks for pid in brick.server.pids(brick.dir)]

    def figures(self):
        path = pathlib.Path(self.own.dir, ".meta/graphs/active/v-delegation/private")
        with contextlib.suppress(OSError):
            return {key: int(n) for key, n in re.findall(r"(\w+) = (\d+)", path.read_text())}
        return {}

    def try_new_directory(self):
        """Returns its path from the root if it is delegated."""
        name, before = f"/projects/film/d{next(NUMBERS)}", self.figures().get("deferred", 0)
        os.makedirs(self.own.dir + name + "/probe")
        return self.figures().get("deferred", 0) > before and name

    def new_directory(self):
        due = time.monotonic() + LIMIT_S
        while not (name := self.try_new_directory()):
            if time.monotonic() > due:
                raise harness.Failed("no directory is delegated")
            time.sleep(0.2)
        return name

    @contextlib.contextmanager
    def queued(self, text="queued"):
        """Yields a directory whose file sub/f has not been sent, because the bricks are stopped."""
        def fill(path):
            os.mkdir(path + "/sub")
            harness.write_text(path + "/sub/f", text)

        while True:
            name = self.new_directory()
            top = os.open(self.own.dir + name, os.O_PATH)   # a path would need the bricks
            with stopped(self.brick_pids()):
                thread = threading.Thread(target=fill, args=[f"/proc/self/fd/{top}"])
                thread.start()
                thread.join(2)
                if not thread.is_alive():   # on a busy machine the grant may have expired
                    os.close(top)
                    yield name
                    return
            thread.join()
            os.close(top)


@contextlib.contextmanager
def stopped(pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    yield
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def sync(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def read(path):
    return pathlib.Path(path).read_text()


def create_exclusively(path):
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL))


def the_option_is_off_by_default(test, site):
    test.check("delegation" not in read(site.own.dir + "/.meta/graphs/active/volfile"),
               "the mount's graph is unchanged")
    test.run(["grep", "-r", "-e", "option.*-delegation", site.here.work + "/vols"], ok=(1,))
    for value, warns in ("on", True), ("off", False):
        said = site.here.gluster("volume", "set", "v", OPTION, value)
        test.equal("Warning: " in said and "already closed" in said, warns, f"{value}: {said}")


def copies_await_few_operations(test, site):
    source = test.fresh_dir("source")
    for number in range(FILES):
        os.makedirs(folder := f"{source}/{number % DIRECTORIES}", exist_ok=True)
        pathlib.Path(folder, f"f{number}").write_bytes(test.random.randbytes(number * 600))
        os.chown(f"{folder}/f{number}", number % 3, number % 5)
    os.symlink("0/f0", source + "/link")

    for command in ("cp -a $0 $1", "mkdir $1; tar cC $0 -H pax . | tar xC $1", "rsync -a $0/ $1"):
        name, before = site.new_directory() + "/copy", site.figures()
        test.run(["sh", "-ec", command, source, site.own.dir + name], limit=LIMIT_S)
        after = site.figures()
        test.equal(test.run(["rsync", "-anci", source + "/", site.other.dir + name]).text, "",
                   "differences through another mount")
        # A program that is kept off the CPU for some milliseconds finds its file already sent.
        awaited = sum(after[key] - before[key] for key in ("passed", "waits"))
        if test.args.idle:
            test.check(awaited <= 0.3 * FILES, f"{command} awaits {awaited} operations")


def the_bricks_store_what_was_answered(test, site):
    def facts(path):
        st = os.lstat(path)
        return (st.st_ino, st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, st.st_ctime_ns,
                os.path.isdir(path) or st.st_size)

    changes = [lambda path: None, lambda path: os.utime(path, (5, 6), follow_symlinks=False),
               lambda path: os.lchown(path, 3, 4), lambda path: os.lchown(path, 0, 0)]
    makers = [create_exclusively, lambda path: harness.write_text(path, "data"),
              lambda path: harness.write_text(path, "x" * 100000),
              lambda path: os.symlink("nowhere", path)]
    name, answered = site.new_directory(), {}
    os.chown(site.own.dir + name, 0, 9)
    os.chmod(site.own.dir + name, 0o2775)
    for number, (make, change, suffix) in enumerate(itertools.product(makers, changes, ["", "~"])):
        path = f"{site.own.dir}{name}/{number}"
        make(path + suffix)
        change(path + suffix)
        os.rename(path + suffix, path)
        answered[number] = facts(path)
    test.equal({number: facts(f"{site.other.dir}{name}/{number}") for number in answered}, answered,
               "the attributes through another mount")


def random_changes_look_alike_everywhere(test, site):
    for _ in range(test.number(1, 20)):
        name = site.new_directory()
        trees.fill(site.own.dir + name, test.random, 40)
        trees.change(site.own.dir + name, test.random, 20)
        test.equal(trees.differences(trees.snapshot(site.other.dir + name),
                                     trees.snapshot(site.own.dir + name)), [], "differences")
    test.equal(site.figures()["failures"], 0, "deferred changes that failed")


def a_user_is_refused_at_once(test, site):
    top = site.own.dir + site.new_directory()
    os.chown(top, 1000, 1000)
    test.run(["setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "sh", "-ec", """
        mkdir d; echo kept > d/f; exec 3< d/f; chmod 0 d/f; chmod 500 d
        if touch d/g || chown 0 d/f || chgrp 0 d || cat d/f; then exit 1; fi
        test $(cat <&3) = kept; sync ."""], cwd=top)
    test.equal(os.listdir(top + "/d"), ["f"], "the entries")


def other_clients_wait_for_the_queue(test, site):
    old = site.pool.mount("v", "genuine")
    for mount in (site.other, old):
        with site.queued() as name:
            pass
        test.equal(harness.errno_of(create_exclusively, mount.dir + name + "/sub/f"), errno.EEXIST,
                   "a second exclusive create")
        test.equal(read(mount.dir + name + "/sub/f"), "queued", "the data")
    old.umount()


def the_queue_is_bounded(test, site):
    def fill(path):
        os.mkdir(path + "/sub")
        for number in range(24):
            pathlib.Path(path, "sub", str(number)).write_bytes(bytes(MIB))

    def fills_up():
        path = site.own.dir + site.new_directory()
        top = os.open(path, os.O_PATH)
        thread = threading.Thread(target=fill, args=[f"/proc/self/fd/{top}"])
        with stopped(site.brick_pids()):
            thread.start()
            thread.join(1)
        thread.join()
        os.close(top)
        test.await_true(lambda: site.figures()["queued"] == 0, "it drains by itself", LIMIT_S)
        test.run(["rm", "-r", path])
        return site.figures()["queued_bytes_max"] > 15 * MIB

    test.await_true(fills_up, "the queue fills while the bricks are stopped", LIMIT_S)
    test.check(site.figures()["queued_bytes_max"] <= 16 * MIB, "it holds at most 16 MiB")


def fsync_and_umount_wait_for_the_queue(test, site):
    env = {"MORTAR_SBINDIR": os.path.dirname(harness.program_path("ours", "glusterfs"))}
    for finish in (lambda path: sync(path + "/sub/f"), sync,
                   lambda _: test.run(["umount", site.own.dir]),
                   lambda _: test.run([UMOUNT_HELPER, site.own.dir], env=env)):
        with site.queued() as name:
            pass
        finish(site.own.dir + name)
        copies = [brick.dir + name + "/sub/f" for brick in site.bricks]
        test.equal([read(one) for one in copies if os.path.exists(one)], ["queued"] * 3, "copies")
        if not harness.is_mount_point(site.own.dir):
            site.own.remount()


def a_snapshot_has_what_was_queued(test, site):
    with site.queued() as name:
        pass
    site.here.gluster("snapshot", "create", "copy", "v", "no-timestamp")
    site.here.gluster("snapshot", "activate", "copy")
    mount = site.pool.mount("/snaps/copy/v")
    test.equal(read(mount.dir + name + "/sub/f"), "queued", "the data")
    mount.umount()
    site.here.gluster("snapshot", "delete", "copy")


def a_stricter_option_waits_for_the_queue(test, site):
    with site.queued() as name:
        os.kill(site.own.pid, signal.SIGSTOP)
    threading.Timer(1, os.kill, [site.own.pid, signal.SIGCONT]).start()
    site.here.gluster("volume", "set", "v", "server.root-squash", "on")
    test.equal(read(site.other.dir + name + "/sub/f"), "queued", "the data")
    site.here.gluster("volume", "reset", "v", "server.root-squash")


def the_queue_survives_a_crash_of_all_bricks(test, site):
    with site.queued() as name:
        for brick in site.bricks:
            brick.kill()
    path = site.other.dir + name + "/sub/f"
    test.await_true(lambda: harness.errno_of(read, path) != errno.ENOTCONN, "the bricks return",
                    LIMIT_S)
    test.equal(read(path), "queued", "the data")
    sync(site.own.dir + name)


def fill_disk(disk, spare_bytes):
    """Undo it by truncation: XFS frees the blocks of a removed file only later."""
    free = os.statvfs(disk.dir)
    with open(disk.dir + "/filler", "wb", buffering=0) as file, contextlib.suppress(OSError):
        os.posix_fallocate(file.fileno(), 0, free.f_bavail * free.f_frsize - max(spare_bytes, MIB))
        file.seek(0, os.SEEK_END)
        while not spare_bytes:
            file.write(bytes(4096))


def the_queue_survives_disks_that_fill_at_once(test, site):
    text = "queued" * 100000
    with site.queued(text) as name:
        for disk in site.disks:
            fill_disk(disk, 0)
    sync(site.own.dir + name)
    test.check(read(site.other.dir + name + "/sub/f") == text, "the data has arrived")
    for disk in site.disks:
        os.truncate(disk.dir + "/filler", 0)


def full_disks_and_quota_refuse_at_once(test, site):
    for disk in site.disks:
        fill_disk(disk, 20 * MIB)
    test.check(not site.try_new_directory(), "a nearly full brick delegates nothing")
    for disk in site.disks:
        os.truncate(disk.dir + "/filler", 0)
    name = site.new_directory()
    site.here.gluster("volume", "quota", "v", "enable")
    site.here.gluster("volume", "quota", "v", "limit-objects", name, "2")
    site.see("DELEGATION_UNUSED", None, text="features.quota")
    test.await_true(lambda: not site.figures(), "the mount stops delegating", LIMIT_S)
    test.equal(harness.errno_of(create_exclusively, site.own.dir + name + "/f"), errno.EDQUOT,
               "a file beyond the limit")
    site.here.gluster("volume", "quota", "v", "disable")


def a_silent_holder_is_revoked_and_reports_its_loss(test, site):
    with contextlib.ExitStack() as stack:
        with site.queued() as name:
            stack.enter_context(stopped([site.own.pid]))
        began = time.monotonic()
        os.makedirs(site.other.dir + name + "/sub", exist_ok=True)
        test.timed(time.monotonic() < began + 10, "another client waits at most 10 s")
    test.await_true(lambda: site.figures().get("queued") == 0, "the holder gives up", LIMIT_S)
    test.equal(os.listdir(site.other.dir + name + "/sub"), [], "what its late requests made")
    sync(site.own.dir + "/unrelated")
    for path in (name, "/projects", "/"):
        test.equal([harness.errno_of(sync, site.own.dir + path) or 0 for _ in range(2)],
                   [errno.EIO, 0], "the next two syncs of " + path)
    test.check(site.own.has_logged(f"deferred changes to {name}/sub/f are lost"), "it is logged")
    site.see("DEFERRED_CHANGES_LOST", "degraded", text=name + "/")
    pid, = site.here.pids(site.bricks[0].dir)
    os.kill(pid, signal.SIGUSR2)
    page = f"{site.here.run_dir}/gluster/metrics/gmetrics.{pid}"
    test.await_true(lambda: os.path.exists(page) and "guards" in read(page), "the brick's metrics")
    for metric in ("grants", "recalls", "revocations", "failures"):
        test.check(re.search(f"delegation_{metric}_total [1-9]", read(page)), metric + " count")


def main(test):
    site = Site(test)
    the_option_is_off_by_default(test, site)
    site.here.gluster("volume", "set", "v", OPTION, "on")
    site.run_cases([copies_await_few_operations, the_bricks_store_what_was_answered,
                    random_changes_look_alike_everywhere, a_user_is_refused_at_once,
                    other_clients_wait_for_the_queue, the_queue_is_bounded,
                    fsync_and_umount_wait_for_the_queue, a_snapshot_has_what_was_queued,
                    a_stricter_option_waits_for_the_queue,
                    the_queue_survives_a_crash_of_all_bricks,
                    the_queue_survives_disks_that_fill_at_once, full_disks_and_quota_refuse_at_once,
                    a_silent_holder_is_revoked_and_reports_its_loss])


def add_arguments(parser):
    clinics.add_arguments(parser)
    parser.add_argument("--sets", type=int, default=1, help="of three replicas")
    parser.add_argument("--idle", action="store_true", help="nothing else runs: count the waits")


harness.main(main, __doc__, add_arguments)
