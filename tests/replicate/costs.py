#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What small files cost on replica 3: the memory of a mount, and the system calls of a real brick.

System calls depend on wake-ups and timers, so only a timed run counts them here. A check counts
them in the simulator (tests/sim/replicate/costs.c)."""
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster      # noqa: E402
import harness      # noqa: E402
import selection    # noqa: E402

LIMIT_S = 900
TIMES_DELAY_S = 1.2     # until a brick has stored the latest timestamps


def peak_mib(daemon):
    status = pathlib.Path(f"/proc/{daemon.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) / 1024


def content(number, size):
    return b"%8d" % number * (size // 8)


def write_within(test, pool, files, size, limit_mib):
    mount = pool.mount("v")
    directory = pathlib.Path(mount.dir, str(files))
    directory.mkdir()
    for number in range(files):
        (directory / str(number)).write_bytes(content(number, size))
    peak = peak_mib(mount)
    print(f"  {files} files of {size} bytes: {peak:.0f} MiB")
    test.check(peak <= limit_mib, f"the mount stays within {limit_mib} MiB")
    test.check(all((directory / str(number)).read_bytes() == content(number, size)
                   for number in range(0, files, files // 20)),
               "files read the same whether or not the cache has kept them")
    mount.umount()


def written_data_is_bounded(test, pool, _):
    write_within(test, pool, 1200, 65536, 75)


def many_small_files_fit_into_80_mib(test, pool, _):
    write_within(test, pool, 30000, 4096, 80)


def count_system_calls(test, brick, work):
    """With perf, because strace slows a brick so much that it batches less."""
    dirty = pathlib.Path(brick.dir, ".glusterfs/indices/dirty")
    with subprocess.Popen(["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p",
                           str(brick.server.pids(brick.dir)[0]), "--", "sh", "-c", "echo; cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as perf:
        if not perf.stdout.readline():
            return None
        work()
        test.await_true(lambda: all(name.startswith("dirty-") for name in os.listdir(dirty)),
                        "the marks are cleared")
        time.sleep(TIMES_DELAY_S)
        return int(perf.communicate()[1].split(",")[0])


def system_calls_stay_within_their_budgets(test, pool, volume):
    files, mount, other = 2000, pool.mount("v"), pool.mount("v")
    directory = pathlib.Path(mount.dir, "counted")
    directory.mkdir()
    os.listdir(other.dir)
    for name, budget, operation in (
            ("create", 56, lambda path: path.write_bytes(bytes(4096))),
            ("chmod", 24, lambda path: path.chmod(0o600)),
            ("rename", 22, lambda path: path.rename(f"{path}.new")),
            ("unlink", 18, lambda path: os.unlink(f"{path}.new"))):
        calls = count_system_calls(test, volume.bricks[0], lambda each=operation: [
            each(directory / str(number)) for number in range(files)])
        if calls is None:
            test.skip("perf cannot count system calls on this kernel")
            return
        print(f"  {name}: {calls / files:.1f} system calls")
        test.timed(files < calls <= budget * files, f"{name} takes at most {budget} system calls")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    image = f"{test.fresh_dir('disk')}/image"
    test.run(["truncate", "-s", "3G", image])
    test.run(["mkfs.xfs", image])
    test.run(["mount", image, pool[0].dir])
    volume = pool.create("v", "replica 3")
    for case in (written_data_is_bounded, many_small_files_fit_into_80_mib,
                 system_calls_stay_within_their_budgets):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, LIMIT_S):
                case(test, pool, volume)


if __name__ == "__main__":
    harness.main(story, __doc__, selection.add_argument)
