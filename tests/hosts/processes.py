#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What automounters, large pages and strict overcommit demand of a brick and a mount.

These cases imitate such hosts. debian12.py and arm64.py boot real ones."""
import os
import pathlib
import re
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
import harness
import selection

WRITABLE_BYTES_MAX = 256 << 20


def use(test, brick, mount):
    data = test.random.randbytes(3 << 20)
    pathlib.Path(mount.dir, "f").write_bytes(data)
    test.check(pathlib.Path(brick.dir, "f").read_bytes() == data, "the brick has the file")
    test.check(pathlib.Path(mount.dir, "f").read_bytes() == data, "the mount reads it")


def pages_may_have_64_kib(test):
    env = {"LD_PRELOAD": test.tool("like-large-pages.so")}
    brick = test.brick("ours", env=env)
    use(test, brick, test.mount("ours", brick, env=env))


def unused_memory_is_not_writable(test):
    """Under vm.overcommit_memory=2, all that is private and writable counts as used."""
    brick = test.brick("ours")
    mount = test.mount("ours", brick)
    use(test, brick, mount)
    for daemon in brick, mount:
        status = pathlib.Path(f"/proc/{daemon.pid}/status").read_text(encoding="utf-8")
        writable = int(re.search(r"VmData:\s+(\d+)", status)[1]) << 10
        test.check(writable < WRITABLE_BYTES_MAX, f"the {daemon.name} has {writable} bytes")


def mounting_stays_in_the_automounters_group(test):
    """Meanwhile, autofs blocks every other process that touches the mount point."""
    mount = harness.Mount(test, "ours", test.brick("ours"))
    volfile, trace = mount.home + "/client.vol", pathlib.Path(mount.home, "trace")
    harness.write_text(volfile, mount.text)

    def calls_of(*argv):
        test.run(["sh", "-c", 'exec "$@" >/dev/null 2>&1', "-", "strace", "-Dfqq", "-o", trace,
                  "-e", "trace=setsid,setpgid,mount,umount2", *argv])
        # strace also shows each call that is too new for it, by its number.
        return lambda: re.findall(r"(?m)^\d+ +(?!syscall_)(\w+)\(",
                                  trace.read_text(encoding="utf-8"))

    calls = calls_of(mount.program, "-f", volfile, "-l", mount.log, mount.dir)
    test.await_true(lambda: "setsid" in calls(), "the client starts its own session")
    test.equal(calls(), ["mount", "setsid"], "the order")
    trace.unlink()
    calls = calls_of("sh", TESTS + "/../scripts/umount.fuse.glusterfs", mount.dir)
    test.await_true(lambda: "umount2" in calls(), "the helper unmounts")
    test.equal(calls(), ["umount2"], "the helper's calls")


def story(test):
    for case in (pages_may_have_64_kib, unused_memory_is_not_writable,
                 mounting_stays_in_the_automounters_group):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=300):
                case(test)


if __name__ == "__main__":
    harness.main(story, __doc__, selection.add_argument)
