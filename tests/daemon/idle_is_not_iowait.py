#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Idle daemons do not count as waiting for I/O, with either way to wait for an io_uring."""
import os
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import healing

MOUNTS = 12     # the count is the whole machine's, so the idle daemons must stand out


def blocked():
    return int(re.search(rb"procs_blocked (\d+)", healing.read("/proc/stat"))[1])


def main(test):
    for way in ("default", "poll"):
        with test.step(way, 300):
            env, before = {"MORTAR_URING_WAIT": way}, blocked()
            brick = test.brick("ours", env=env)
            mounts = [test.mount("ours", brick, env=env) for _ in range(MOUNTS)]
            healing.write(mounts[0].dir + "/file", data := test.random.randbytes(3 << 20))
            test.check(healing.read(mounts[1].dir + "/file") == data, "the mounts work")
            test.await_true(lambda: blocked() < before + MOUNTS // 2, "few tasks are blocked", 30)
            test.stop_all()


harness.main(main, __doc__)
