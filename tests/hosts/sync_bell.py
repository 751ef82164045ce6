#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""sync and syncfs reach an ordinary mount: after a hand-over or crash, and when things go wrong."""
import ctypes
import mmap
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading

sys.path[1:1] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
                 for name in ("lib", "handover")]
import clinic as clinics
import cluster
import harness
import moving
import power

KERNEL = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
# Its table of mounts fits into one buffer of stdio.
IN_A_SMALL_ROOT = """cd "$1"; mount --bind / root; mount -t proc proc root/proc
mount --bind /dev root/dev; mount -t tmpfs -o size=1m run root/run; mount --bind "$2" root/media
mount --bind /etc/hosts root/etc/hosts
chroot root /media/glusterfs -s s1 --volfile-id=v -l /run/log -p /run/pid /mnt
touch root/mnt/armed; cat root/run/pid; umount -i root/mnt"""


def syncfs_waits(test, clinic, mount):
    (mount.dir / "file").write_text("data")
    fd, results = os.open(mount.dir, os.O_RDONLY), []
    call = threading.Thread(target=lambda: results.append(ctypes.CDLL(None).syncfs(fd)))
    power.send_signal(clinic.here, signal.SIGSTOP)
    call.start()
    call.join(0.5)
    has_waited = not results
    power.send_signal(clinic.here, signal.SIGCONT)
    call.join()
    os.close(fd)
    test.equal(results, [0], "the result of syncfs")
    return has_waited


def holders(test, mount):
    return test.run(["pgrep", "-x", "fuse-sync", "-P", str(mount.processes()[0])],
                    ok=None).text.split()


def each_process_of_a_mount_is_reached(test, clinic):
    clinic.create("v", "distribute 1")
    mount = moving.Mount(clinic.pool)
    steps = [("at first", lambda: None), ("after a hand-over", mount.hand_over)]
    if "a crash will end" not in mount.log():
        steps.append(("after a crash", mount.crash))
    for count, (what, step) in enumerate(steps, 1):
        (mount.dir / "armed").touch()
        step()
        test.await_true(lambda: mount.log().count("syncfs waits for") == count, "the test " + what)
        if step == mount.crash:
            test.run(["sync", "-f", mount.dir], ok=(1,))  # for the change that was not synced
        test.check(syncfs_waits(test, clinic, mount), "syncfs waits " + what)
    cluster.kill(map(int, killed := holders(test, mount)))
    test.await_true(lambda: holders(test, mount) not in ([], killed), "a new holder")
    test.await_true(lambda: syncfs_waits(test, clinic, mount), "syncfs waits for it")
    test.equal([name for folder in (mount.dir, mount.dir / ".meta") for name in os.listdir(folder)
                if "sync" in name], [], "hidden names")
    (mount.dir / "armed").touch()
    test.run(["umount", "-i", mount.dir])
    test.await_true(lambda: not mount.processes(), "the process ends")
    clinic.delete("v")


def a_mount_that_has_left_its_path_syncs_by_the_clock(test, clinic):
    clinic.create("v", "distribute 1")
    mount = moving.Mount(clinic.pool)
    fd = os.open(mount.dir, os.O_RDONLY)
    test.run(["umount", "-il", mount.dir])
    clinic.see("SYNC_NOT_PASSED", "healthy", text=f"pid {mount.processes()[0]} on")
    os.close(fd)
    test.await_true(lambda: not mount.processes(), "the process ends")
    clinic.delete("v")


def an_unmount_ends_the_process_on_a_host_with_few_mounts(test, clinic):
    clinic.create("v", "distribute 1")
    home, program = test.fresh_dir("small"), harness.program_path("ours", "glusterfs")
    os.mkdir(home + "/root")
    pid = test.run(["unshare", "--mount", "sh", "-ec", IN_A_SMALL_ROOT, "sh", home,
                    os.path.dirname(os.path.realpath(program))]).text
    test.await_true(lambda: not os.path.exists(f"/proc/{int(pid)}/exe"), "the process ends")
    clinic.delete("v")


def sleeps_until_its_end(test, pid):
    """How often the process's first thread has slept."""
    last = {}

    def has_ended():
        try:
            with open(f"/proc/{pid}/status", encoding="utf-8") as status:
                last.update(line.split(":", 1) for line in status)
        except (FileNotFoundError, ProcessLookupError):
            return True
        return "zombie" in last["State"]

    test.await_true(has_ended, "the holder ends")
    return int(last.get("voluntary_ctxt_switches", 0))


def an_unmount_ends_a_running_arming(test, clinic):
    """While a file is open for writing, each syncfs arms a new bell."""
    def sync_until(fd, stop):
        while not stop.is_set():
            ctypes.CDLL(None).syncfs(fd)

    clinic.create("v", "distribute 1")
    for _ in range(10):
        mount, stop = moving.Mount(clinic.pool), threading.Event()
        holder, = holders(test, mount)
        with open(mount.dir / "file", "wb") as file:
            syncs = threading.Thread(target=sync_until, args=(file.fileno(), stop))
            syncs.start()
            test.run(["umount", "-il", mount.dir])
            stop.set()
            syncs.join()
        sleeps = sleeps_until_its_end(test, holder)
        test.require(sleeps < 100000, f"the holder has polled {sleeps} times")
        test.await_true(lambda gone=mount: not gone.processes(), "the process ends")
    clinic.delete("v")


def a_sync_writes_a_mapping_in_large_requests(test, clinic):
    def counter(name):
        return int(re.search(rf"^{name}=(\d+)$", mount.statedump(), re.M)[1])

    clinic.create("v", "distribute 1")
    mount, pages = clinic.pool.mount("v"), 8192
    with open(mount.dir + "/mapped", "w+b") as file:
        file.truncate(pages * mmap.PAGESIZE)
        with mmap.mmap(file.fileno(), 0) as memory:
            memory[0] = 1
            memory.flush()      # the file has a new mtime
            memory[:] = data = os.urandom(len(memory))
            test.equal(harness.syncfs(mount), 0, "the sync")
            test.check(counter("bytes_written") >= len(data), "it has written all pages")
            test.check(counter("requests") < pages // 2, "not one by one")
            before = counter("bytes_read")
            test.check(memory[:] == data and counter("bytes_read") == before, "they stay cached")
    clinic.delete("v", mount)


def other_mounts_make_the_holder_read_nothing(test, clinic):
    def bytes_read():
        with open(f"/proc/{holder}/io", encoding="utf-8") as counts:
            return int(counts.readline().split()[1])

    if KERNEL < (6, 8):
        test.skip("statmount needs Linux 6.8")
        return
    clinic.create("v", "distribute 1")
    mount, other = moving.Mount(clinic.pool), test.fresh_dir("other")
    holder, = holders(test, mount)
    before = bytes_read()
    for _ in range(10):
        test.run(["sh", "-ec", 'mount -t tmpfs -o size=1m other "$0"; umount "$0"', other])
    with open("/proc/self/mountinfo", "rb") as table:
        test.check(bytes_read() - before < len(table.read()), "it has not read the mount table")
    mount.umount()
    clinic.delete("v")


def a_synced_mount_is_not_asked_by_sync(test, clinic):
    """A frozen one could not answer. sync asks the file system that the holder serves."""
    def serves():
        return any(link.resolve().name == "fuse"
                   for link in pathlib.Path(f"/proc/{holder}/task").glob("*/fd/64"))

    def ends_after_a_sync():
        test.run(["sync", "-f", mount.dir])
        return harness.comes_true(lambda: not serves(), 3)

    if KERNEL < (6, 18):
        test.skip("fuseblk needs Linux 6.18")
        return
    clinic.create("v", "distribute 1")
    mount = moving.Mount(clinic.pool)
    holder, = holders(test, mount)
    for name in "first", "second":
        with open(mount.dir / name, "wb"):
            test.check(serves(), "a change brings it back")
        test.await_true(ends_after_a_sync, "the file system ends")
    mount.umount()
    clinic.delete("v")


def a_stopped_mount_does_not_block_sync(test, clinic):
    clinic.create("v", "distribute 1")
    mount = moving.Mount(clinic.pool)
    (mount.dir / "file").touch()
    os.kill(pid := mount.processes()[0], signal.SIGSTOP)
    with subprocess.Popen(["sync"]) as sync:
        try:
            test.await_true(lambda: sync.poll() == 0, "sync ends", 120)
            test.check("T" not in test.run(["ps", "-ostat=", str(pid)]).text, "it was continued")
        finally:
            os.kill(pid, signal.SIGCONT)
    mount.umount()
    clinic.delete("v")


def main(test):
    clinics.Clinic(test).run_cases([each_process_of_a_mount_is_reached,
                                    a_mount_that_has_left_its_path_syncs_by_the_clock,
                                    an_unmount_ends_the_process_on_a_host_with_few_mounts,
                                    an_unmount_ends_a_running_arming,
                                    a_sync_writes_a_mapping_in_large_requests,
                                    other_mounts_make_the_holder_read_nothing,
                                    a_synced_mount_is_not_asked_by_sync,
                                    a_stopped_mount_does_not_block_sync])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments, leases=True)
