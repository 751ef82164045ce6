#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""mount(8), umount(8) and fstab with a real volume, and every way to name its server."""
import errno
import os
import re
import shutil
import signal
import socket
import stat
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[:0] = [TESTS + "/lib", TESTS + "/gfapi"]
import cluster
import glfs
import harness
import management
import volumes

HOST = harness.ADDRESS
LONG_NAME = "a" * 60 + ".storage.test"
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
HAS_FUSEBLK = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 18)


def install(test):
    """Into private views of /sbin, /etc and /dev/fuse."""
    sbin, device = os.path.realpath("/sbin"), "/run/fuse"
    for path in sbin, "/etc":
        test.run(["mount", "-t", "overlay", "private", path, "-o", f"lowerdir={path},"
                  f"upperdir={test.fresh_dir('upper')},workdir={test.fresh_dir('work')}"])
    for name in "mount.glusterfs", "mount.fuse.glusterfs":
        test.run(["install", TESTS + "/../scripts/mount.glusterfs", f"{sbin}/{name}"])
    test.run(["install", harness.program_path("ours", "glusterfs"), sbin + "/glusterfs"])
    harness.write_text("/etc/hosts", f"127.0.0.1 localhost\n{HOST} srv {LONG_NAME}\n")
    os.mknod(device, stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
    os.chmod(device, 0o666)
    test.run(["mount", "--bind", device, "/dev/fuse"])


def fstab(source, target, options="defaults"):
    harness.write_text("/etc/fstab", f"{source} {target} glusterfs {options} 0 0\n")


def mounted(test, target, column):
    return test.run(["findmnt", "-n", "-o", column, target], ok=None).text.strip()


def source_stays_as_typed(test, target, source, options="defaults"):
    fstab(source, target, options)
    for _ in range(2):
        test.run(["mount", "-a"])
    test.equal(mounted(test, target, "SOURCE"), source, "the mount table")
    os.makedirs(target + "/sub", exist_ok=True)
    test.run(["umount", source])


def fuseblk_keeps_the_source_and_netdev(test, target):
    """systemd orders a running mount by what libmount shows."""
    if not HAS_FUSEBLK:
        test.skip("fuseblk needs Linux 6.18")
        return
    os.makedirs("/run/mount", exist_ok=True)
    for source in "srv:/v", "srv:v", "srv:/v/sub":
        fstab(source, target, "_netdev,fuseblk")
        for _ in range(2):
            test.run(["mount", "-a"])
        shown = test.run(["findmnt", "--mtab", "-nro", "SOURCE,OPTIONS", target]).text.split()
        test.equal((shown[0], "_netdev" in shown[1].split(",")), (source, True), "the mount table")
        test.run(["umount", target])


def fuseblk_needs_no_node_of_its_device(test, target):
    """As in a container, whose /dev is a copy from its start."""
    if not HAS_FUSEBLK:
        test.skip("fuseblk needs Linux 6.18")
        return
    fstab("srv:/v", target, "fuseblk")
    copy = test.fresh_dir("dev")
    shown = test.run(["unshare", "-m", "sh", "-ec", f"""
        mount -t tmpfs -o size=1m dev {copy}
        cp -a /dev/null /dev/urandom /dev/fuse /dev/loop-control {copy}
        mount --bind {copy} /dev
        mount {target}
        findmnt -nro FSTYPE {target}
        umount {target}
        ls -A /dev"""]).text
    test.equal(shown.split(), ["fuseblk.glusterfs", "fuse", "loop-control", "null", "urandom"],
               "the mount's type, and the nodes afterwards")


def an_ending_mount_leaves_its_successor_alone(test, target):
    """The new mount gets the device number of the old one, whose process ends late."""
    fstab("srv:/v", target)
    test.run(["mount", target])
    former = process_of(test, target)
    os.kill(former, signal.SIGSTOP)
    test.run(["umount", "-ic", target])
    test.run(["mount", target])
    os.kill(former, signal.SIGCONT)
    test.await_true(lambda: not os.path.exists(f"/proc/{former}/fd/0"), "the former process ends")
    test.equal(mounted(test, target, "SOURCE"), "srv:/v", "the new mount")
    test.run(["umount", target])


def a_plain_umount_calls_the_helper(test, target):
    helper, called = "/sbin/umount.fuse.glusterfs", test.fresh_dir("helper") + "/called"
    harness.write_text(helper, f'#!/bin/sh\ntouch {called}\n'
                       f'exec sh {TESTS}/../scripts/umount.fuse.glusterfs "$@"\n')
    os.chmod(helper, 0o755)
    tag = "x-systemd.after=network.target"
    for options, most_left in (["rw"], 0), (["_netdev", tag], 0), ([tag], 1), ([tag], 1):
        test.run(["mount", "-t", "glusterfs", "-o", ",".join(options), "srv:/v", target])
        shown = test.run(["findmnt", "--mtab", "-nro", "OPTIONS", target]).text.strip().split(",")
        test.check(set(options) <= set(shown), f"{options} are among {shown}")
        test.run(["umount", target])
        test.equal(harness.errno_of(os.unlink, called), 0, f"the helper has run with {options}")
        with open("/run/mount/utab", encoding="utf-8") as utab:
            test.check(utab.read().count(target + " ") <= most_left, "no entries pile up")
    os.unlink(helper)


def the_callers_environment_changes_nothing(test, target):
    env = {"PATH": "/nowhere", "SHELLOPTS": "errexit:nounset", "BASH_FUNC_id%%": "() { exit 1; }",
           "BASH_FUNC_dirname%%": "() { echo /; }"}
    shell = ["/bin/bash", "--posix"]
    test.run([*shell, "/sbin/mount.glusterfs", "srv:/v", target], env=env)
    test.equal(test.run([*shell, "/sbin/mount.glusterfs", "srv:/v", target], env=env,
                        ok=None).status, 32, "it is mounted")
    test.equal(test.run([*shell, TESTS + "/../scripts/umount.fuse.glusterfs", target],
                        env=env).text, "", "the umount helper's output")
    test.equal(mounted(test, target, "SOURCE"), "", "the mount table")


def library_connects(test, transport, host):
    api = glfs.Api(volumes.library("ours"))
    fs = api.new("v")
    api.set_volfile_server(fs, transport, host, 0)
    test.equal(harness.errno_of(api.init, fs), 0, f"glfs_init with {transport} {host}")
    api.fini(fs)


def every_server_name_works(test, target, path):
    hosts = ["srv", HOST, LONG_NAME, "srv:24007"]
    hosts += ["::1", "[::1]", "[::1]:24007"] if has_ipv6() else []
    for host in hosts:
        source_stays_as_typed(test, target, host + ":/v")
        library_connects(test, "tcp", host)
    for source in "srv:v", "srv:/v/", "srv:v/sub", "srv:1,srv:/v":
        source_stays_as_typed(test, target, source)
    source_stays_as_typed(test, target, "srv:1:/v", "backupvolfile-server=" + hosts[-1])
    source_stays_as_typed(test, target, "srv:/v", "transport=socket")
    source_stays_as_typed(test, target, path + ":/v", "transport=unix")
    os.chdir(os.path.dirname(path))
    for name in path, os.path.basename(path):
        library_connects(test, "unix", name)


def remount_changes_the_flags(test, target):
    fstab("srv:v", target, "ro,lazytime,user,log-level=INFO")
    test.run(["mount", target])
    for _ in "with an fstab line", "without":
        for mode, expected in ("rw", 0), ("ro", errno.EROFS):
            test.run(["mount", "-o", "remount," + mode, target])
            test.equal(harness.errno_of(os.utime, target), expected, "a change when " + mode)
            flags = mounted(test, target, "OPTIONS").split(",")
            test.check({"lazytime", "nosuid"} <= set(flags), f"the other flags stay: {flags}")
        harness.write_text("/etc/fstab", "")
    test.run(["umount", target])


def remount_names_only_options_that_differ(test, target):
    fstab("srv:v", target, "acl,entry-timeout=2")
    test.run(["mount", target])
    test.equal(test.run(["mount", "-o", "remount,ro", target]).text, "", "the output")
    test.equal(test.run(["mount", "-o", "remount,entry-timeout=3", target]).text,
               "Note: mount option entry-timeout does not change in a remount\n", "the output")
    test.run(["umount", target])


def options_without_effect_say_so(test, target):
    fstab("srv:v", target,
          "strictatime,volfile-max-fetch-attempts=2,file-handle-limit=9,poll-usec=0")
    notes = test.run(["mount", target]).text.splitlines()
    test.equal([note.split(" has no effect")[0].split()[-1] for note in notes],
               ["fetch-attempts", "strictatime"], "the notes")
    test.run(["umount", target])


def process_of(test, target):
    return int(test.run(["pgrep", "-f", f"glusterfs .* {target}$"]).text)


def mount_replaces_a_dead_mount(test, target):
    fstab("srv:v", target, "acl")
    test.run(["mount", target])
    for words in [target], ["-o", "remount", target], ["-t", "glusterfs", "srv:v", target + "/"]:
        busy = os.open(target, os.O_PATH)
        cluster.kill_mounts([process_of(test, target)])
        test.await_true(lambda: harness.errno_of(os.statvfs, target) == errno.ENOTCONN, "it dies")
        test.run(["mount", "-t", "glusterfs", "srv:missing", target], ok=(1,))
        test.equal(harness.errno_of(os.listdir, target), errno.ENOTCONN, "after a failed mount")
        test.run(["mount", *words])
        test.equal((os.listdir(target), mounted(test, target, "SOURCE")), (["sub"], "srv:v"),
                   f"after mount {words[0]}")
        os.close(busy)
    test.run(["umount", target])


def it_detaches_no_mount_below_that(test, target):
    fstab("srv:v", target, "acl")
    test.run(["mount", target])
    pid = process_of(test, target)
    test.run(["mount", "-t", "tmpfs", "-o", "size=1m", "inner", target + "/sub"])
    cluster.kill_mounts([pid])
    test.await_true(lambda: harness.errno_of(os.statvfs, target) == errno.ENOTCONN, "it is dead")
    text = test.run(["mount", target], ok=(1,)).text
    test.check(target + "/sub is mounted below the dead mount" in text, text)
    test.check(f"inner {target}/sub " in test.run(["cat", "/proc/mounts"]).text, "it stays")
    test.run(["umount", "-l", target])


def the_oom_score_is_lowered_unless_it_was_chosen(test, target):
    """A file stands in for the score, because lowering it takes a capability."""
    score = test.fresh_dir("oom") + "/score"
    script = f'mount --bind {score} /proc/$$/oom_score_adj && exec glusterfs -f /missing "$@"'
    for before, args, after in ("0", [], "-900"), ("7", [], "7"), ("0", ["--oom-score-adj=0"], "0"):
        harness.write_text(score, before)
        test.run(["unshare", "-m", "sh", "-c", script, "sh", "-l/dev/null", *args, target], ok=(1,))
        test.equal(test.run(["cat", score]).text, after, f"the score after {before} and {args}")


def a_user_mounts_and_unmounts(test, target):
    if not shutil.which("fusermount3"):
        test.skip("no fusermount3")
        return
    os.chown(target, 65534, 65534)
    fstab("srv:v", target, "user,noauto")
    refusal = test.run([*NOBODY, "mount", target], ok=(1,)).text
    test.check("usermod -aG gluster nobody" in refusal, "the refusal's advice: " + refusal)
    test.run(["sh", "-ec", "groupadd -rf gluster && usermod -aG gluster nobody"])   # a private /etc
    test.run([*NOBODY, "mount", target])
    test.equal(test.run([*NOBODY, "ls", target]).text, "sub\n", "the volume's contents")
    test.run([*NOBODY, "umount", target])
    test.equal(mounted(test, target, "SOURCE"), "", "the mount table")


def has_ipv6():
    return socket.has_ipv6 and os.path.exists("/proc/net/if_inet6")


def story(test):
    harness.disown_orphans()
    install(test)
    glusterd = management.Glusterd(test)
    del glusterd.options["transport.socket.bind-address"]
    glusterd.start().ask("volume-create", volume="v", force=True,
                         bricks=[f"{HOST}:{test.fresh_dir('brick')}"])
    glusterd.ask("volume-start", volume="v")
    with test.step("every_server_name_works", limit=600):
        every_server_name_works(test, test.fresh_dir("target"), glusterd.socket)
    for case in (remount_changes_the_flags, options_without_effect_say_so,
                 remount_names_only_options_that_differ, mount_replaces_a_dead_mount,
                 it_detaches_no_mount_below_that, fuseblk_keeps_the_source_and_netdev,
                 fuseblk_needs_no_node_of_its_device, an_ending_mount_leaves_its_successor_alone,
                 a_plain_umount_calls_the_helper,
                 the_callers_environment_changes_nothing,
                 the_oom_score_is_lowered_unless_it_was_chosen, a_user_mounts_and_unmounts):
        with test.step(case.__name__, limit=300):
            case(test, test.fresh_dir("target"))


harness.main(story, __doc__)
