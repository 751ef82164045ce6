#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The volfiles of 2009 with their ib-sdp lines, over soft-RoCE in a virtual machine.

Runs tests/rdma/stream.c and checks the transport's counters. The soak adds fio with verification
and an idle connection. With --posix it runs the POSIX cases instead."""
import os
import re
import shlex
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path[:0] = [TESTS + "/lib", TESTS + "/interop"]
import common
import harness
import roce
import volfiles

MIB = 1 << 20
STREAM_CASES = 7
ENDS = {"client": "$(cat /run/client.pid)", "brick": "$(cat /run/brick.pid)"}
DIRECT_MIN_KIB = 64
POSIX_LIMIT_S = 3000


def over_ib_sdp(text):
    return volfiles.replaced(text, "option transport-type tcp\n#option transport-type ib-sdp",
                             "#option transport-type tcp\noption transport-type ib-sdp")


FILES = {
    "/etc/glusterfs/glusterfsd.vol": over_ib_sdp(volfiles.S4_SERVER),
    "/etc/glusterfs/glusterfs-client.vol":
        volfiles.replaced(over_ib_sdp(volfiles.S4_CLIENT), "192.168.2.99", harness.ADDRESS),
}


def stream_cases(test, host, is_soak):
    settings = "MORTAR_ROUNDS=soak" if is_soak else "ONLY_BACKEND=uring"
    text = host.run(f"{settings} rdma-stream {harness.ADDRESS}")
    test.equal(text.count("[       OK ]"), STREAM_CASES * (2 if is_soak else 1), "cases passed")


def transfer(test, host, kib, byte_count, command):
    """command writes and reads byte_count in all, in requests of kib."""
    before = {name: host.dump(pid) for name, pid in ENDS.items()}
    host.carries(f"{kib} KiB", byte_count, command)
    for name, pid in ENDS.items():
        after = host.dump(pid)
        direct, copied, inline = (after[key] - before[name][key] for key in (
            "rdma-direct-bytes", "rdma-copied-bytes", "rdma-inline-bytes"))
        registered = after["rdma-registered-bytes-max"]
        print(f"  {name}: direct {direct}, copied {copied}, inline {inline}, "
              f"registered at most {registered}")
        test.check(0 < registered <= 16 * MIB, f"{name}: at most 16 MiB are registered")
        if kib >= DIRECT_MIN_KIB:
            test.equal((direct, copied), (byte_count, 0), f"{name}, {kib} KiB: direct and copied")


def dd_cases(test, host):
    host.run("dd if=/dev/urandom of=/tmp/data bs=1M count=4")
    for kib in DIRECT_MIN_KIB, 4096:
        transfer(test, host, kib, 8 * MIB,
                 f"dd if=/tmp/data of=/mnt/{kib} bs={kib}k oflag=direct && "
                 f"dd if=/mnt/{kib} of=/tmp/back bs={kib}k iflag=direct && "
                 f"cmp /tmp/data /tmp/back && cmp /tmp/data /vol1/{kib}")


def fio_cases(test, host):
    fio = "fio --name=f --directory=/mnt --verify=crc32c --verify_fatal=1 --unlink=1 --minimal"
    for kib in (4 << shift for shift in range(12)):
        size = min(kib << 19, max(8 * MIB, kib << 11))
        transfer(test, host, kib, 2 * size, f"{fio} --rw=randwrite --bs={kib}k --size={size} "
                 "--direct=1 --ioengine=libaio --iodepth=8")
    host.carries("buffered, 4 KiB to 8 MiB", 32 * MIB,
                 f"{fio} --rw=write --bsrange=4k-8m --size=16m --numjobs=2 --end_fsync=1")


def posix_cases(test, host):
    packets = host.packets()
    words = [word for name in test.args.only for word in ("--only", name)]
    for name, reason in common.CASES_BEYOND_THE_WIRE:
        words += ["--skip", name]
        test.skip(f"{name}: {reason}")
    status, text = host.attempt("mkdir /disk/control; POSIX_CASES_ENTRIES=300 posix-cases "
                                f"--timeout 600 --control /disk/control {shlex.join(words)} /mnt",
                                POSIX_LIMIT_S)
    test.check(host.packets() > packets + 100, "the device counts their packets")
    print(text)
    totals = re.search(r"(\d+) passed, 0 failed", text)
    test.check(status == 0 and totals and int(totals[1]) >= (1 if test.args.only else 400),
               "the POSIX cases pass")


def idle_case(test, host):
    packets = host.packets()
    host.run("sleep 45")
    test.check(host.packets() > packets, "an idle connection is probed")
    host.run("cmp /tmp/data /mnt/4096")


def story(test):
    if not roce.can_run(test):
        return
    is_soak = test.rounds == "soak"
    programs = [roce.program("rdma-stream")] + ["fio"] * is_soak + [test.tool("posix-cases")]
    programs += ["true"]        # a POSIX case runs a renamed copy, which busybox does not allow
    all_cases = [posix_cases] if test.args.posix else [dd_cases] + [fio_cases, idle_case] * is_soak
    with roce.Host(test, programs, FILES) as host:
        if not test.args.posix:
            with test.step("the stream", roce.LIMIT_S):
                stream_cases(test, host, is_soak)
        with test.step("mount", roce.LIMIT_S):
            host.run("mkdir /vol1 /disk/vol1 && mount --bind /disk/vol1 /vol1")
            host.run("glusterfsd -f /etc/glusterfs/glusterfsd.vol -p /run/brick.pid")
            host.run("glusterfs --log-level=NORMAL --volfile=/etc/glusterfs/glusterfs-client.vol "
                     "--acl -p /run/client.pid /mnt")
        for cases in all_cases:
            with test.step(cases.__name__, POSIX_LIMIT_S):
                cases(test, host)
        with test.step("unmount", roce.LIMIT_S):
            test.equal(host.dump(ENDS["client"])["brick-transport"], "rdma", "the transport")
            host.run("umount /mnt")
            found, _ = harness.wait_for(
                lambda: host.dump(ENDS["brick"])["rdma-registered-bytes"] == 0, roce.LIMIT_S)
            test.check(found, "the brick has no memory registered any more")


def add_arguments(parser):
    parser.add_argument("--posix", action="store_true", help="run tests/posix on the mount")
    parser.add_argument("--only", action="append", default=[], help="a pattern for its cases")


harness.main(story, __doc__, add_arguments)
