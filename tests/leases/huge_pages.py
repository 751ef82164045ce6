#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Direct reads of 16 KiB on a leased descriptor use the arena's huge pages, and an idle mount or
brick gives those back."""
import mmap
import os
import pathlib
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing

ARENA_KIB_MIN, READ_BYTES, READS = 1 << 10, 16 << 10, 512


def huge_kib(pid):
    """What is resident of the mappings that ask for huge pages, even if they have got none."""
    smaps = pathlib.Path(f"/proc/{pid}/smaps").read_text(errors="replace")
    mappings = re.findall(r"^Size: +(\d+).*?^Rss: +(\d+).*?^VmFlags:(.*?)$", smaps, re.M | re.S)
    return sum(int(rss) for size, rss, flags in mappings
               if "hg" in flags.split() and int(size) >= ARENA_KIB_MIN)


def main(test):
    if not os.path.exists("/sys/kernel/mm/transparent_hugepage") or mmap.PAGESIZE > 4096:
        return test.skip("the kernel has no transparent huge pages of 2 MiB")
    pool = cluster.Cluster(test)
    volume = healing.Replicas(pool, "v", "replica 3")
    local = pool.mount("v", on=pool[1])
    volume.mounts.append(local)
    volume.await_clients()
    healing.write(local.dir + "/image", test.random.randbytes(READ_BYTES * READS))
    volume.await_healed()
    with open(os.open(local.dir + "/image", os.O_RDONLY | os.O_DIRECT), "rb", 0) as image:
        test.equal(huge_kib(local.process.pid), 0, "KiB of huge pages before direct reads")
        buffer = mmap.mmap(-1, READ_BYTES)
        for number in range(READS):
            os.preadv(image.fileno(), [buffer], number * READ_BYTES)
        test.check(huge_kib(local.process.pid) > 0, "the reads have used huge pages")
        for name, pid in ("mount", local.process.pid), ("brick", volume.bricks[1].pids()[0]):
            test.await_true(lambda pid=pid: huge_kib(pid) == 0, f"the idle {name} has none", 40)
    return None


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
