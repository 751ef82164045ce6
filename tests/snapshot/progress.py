#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A slow snapshot reports progress, which is what keeps `gluster` waiting, and outlives it."""
import glob
import os
import re
import select
import signal
import subprocess
import time

import support

import cluster
import harness

FILES = 3000


def watch_slowed(site, brick, command, terminal):
    """Once it copies, the brick runs only in short slices. Returns what the terminal shows."""
    shown, (pid,) = "", site.here.pids(brick.dir)
    while command.poll() is None and " left" not in shown:
        os.kill(pid, signal.SIGSTOP)
        is_copying = any(glob.glob(slot + "/*/file*") for slot in site.copies())
        if select.select([terminal], [], [], 0.5 if is_copying else 0)[0]:
            shown += os.read(terminal, 4096).decode()
        os.kill(pid, signal.SIGCONT)
        time.sleep(0.002)
    return shown


def main(test):
    site = support.Site(test, 1)
    brick, = site.volume("v", "distribute 1").bricks
    root = site.pool.mount("v").dir
    for number in range(FILES):
        os.mknod(f"{root}/file{number}")
    terminal, device = os.openpty()
    with subprocess.Popen([*site.here.prefix, cluster.program("ours", "gluster"), "snapshot",
                           "create", "slow", "v", "no-timestamp"], stderr=device) as command:
        shown = watch_slowed(site, brick, command, terminal)
        command.kill()
    test.check(re.search(r"Copying the bricks: \d+%, about .* left", shown), repr(shown))
    test.await_true(lambda: "slow" in site.snapshot("list"), "it ends without its caller")
    test.equal(len(os.listdir(site.open("slow", "v").dir)), FILES, "its files")


if __name__ == "__main__":
    harness.main(main, __doc__)
