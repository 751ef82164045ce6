#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster health` answers within a second for 60 bricks with a million entries to heal.

The entries are links in the bricks' indexes without files behind them. The heal daemons are busy
looking them up and removing them while the command is timed.
"""
import os
import statistics
import sys
import time
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness

SETS, ENTRIES, RUNS = 20, 1_100_000, 11


def fill_index(test, brick, count):
    index = os.open(brick.dir + "/.glusterfs/indices/xattrop", os.O_RDONLY)
    base = f"xattrop-{uuid.uuid4()}"
    os.close(os.open(base, os.O_CREAT, dir_fd=index))
    for _ in range(count):
        os.link(base, str(uuid.UUID(int=test.random.getrandbits(128), version=4)),
                src_dir_fd=index, dst_dir_fd=index)
    os.close(index)


def measure(test, clinic, what):
    times, starts, reports = [], [], []
    for _ in range(RUNS):
        began = time.monotonic()
        reports.append(clinic.report())
        times.append(time.monotonic() - began)
        began = time.monotonic()
        clinic.here.gluster("--version")
        starts.append(time.monotonic() - began)
    complete = sum(not report["incomplete"] for report in reports)
    pending = [report["volumes"][0]["heal"]["pending"] for report in reports]
    print(f"  {what}: median {statistics.median(times):.3f} s, at most {max(times):.3f} s; "
          f"{complete} of {RUNS} complete; {min(pending)} to {max(pending)} entries; "
          f"--version takes {statistics.median(starts):.3f} s; load {os.getloadavg()[0]:.0f}")
    test.timed(max(times) < 1, what + ": within a second")
    return max(pending)


def main(test):
    clinic = clinics.Clinic(test)
    with test.step("set up", limit=900):
        volume = clinic.create("v", f"{SETS} x replica 3", {"cluster.self-heal-daemon": "off"})
        clinic.here.gluster("volume", "stop", "v")
        for number in range(SETS):
            fill_index(test, volume.bricks[3 * number + number % 3], ENTRIES // SETS)
        clinic.here.gluster("volume", "start", "v")
        clinic.see("HEAL_PENDING", "degraded", text=f"{ENTRIES:,} entries")
    with test.step("measure", limit=300):
        measure(test, clinic, "heal disabled")
        clinic.here.gluster("volume", "heal", "v", "enable")
        test.timed(measure(test, clinic, "while healing") >= 1_000_000, "a million were left")
        clinic.pool[2].power_off()
        measure(test, clinic, "just after a server lost power")


if __name__ == "__main__":
    harness.main(main, __doc__)
