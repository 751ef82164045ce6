#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every frontend at once, with mixed sizes and all threads in use, while bricks are killed and the
graphs change. It is meant for a build with ThreadSanitizer, and any process's report fails it."""
import concurrent.futures
import functools
import glob
import os
import threading
import time
from pathlib import Path

import frontends
from frontends import MIB, MIXED

import harness  # isort: skip (frontends extends the path)
import shaping  # isort: skip

GRAPH_CHANGES = (("performance.write-behind", "off"), ("performance.read-ahead", "on"),
                 ("performance.write-behind", "on"), ("performance.read-ahead", "off"))


def sanitizer_preload(test):
    """fio is not instrumented, so it must load the runtime of a library that is."""
    library = harness.build_dir() + "/src/api/libgfapi.so.0"
    if "libtsan" not in test.run(["ldd", library]).text:
        return {}
    return {"LD_PRELOAD": test.run(["gcc", "-print-file-name=libtsan.so"]).text.strip(),
            "TSAN_OPTIONS": os.environ["TSAN_OPTIONS"] + ":ignore_noninstrumented_modules=1"}


def loads_of(site, plain, secure, dispersed):
    mounts = [site.pool.mount(one.name, on=site.client) for one in (plain, secure, dispersed)]
    guest = site.serve_image(plain, mounts[0]).guest()
    site.await_nfs(plain)
    return [*(functools.partial(site.through_mount, mount, MIXED, 8 * MIB) for mount in mounts),
            functools.partial(site.through_mount, mounts[0], MIXED, 8 * MIB, is_direct=False),
            functools.partial(site.through_libgfapi, plain, MIXED, 16 * MIB,
                              **sanitizer_preload(site.test)),
            functools.partial(frontends.through_guest, guest, MIXED),
            functools.partial(site.through_nfs, plain, MIXED, 4)]


def disturb(site, volumes, number):
    """Always the same server's bricks, so that the others stay current."""
    for volume in volumes:
        brick = volume.bricks[-1]
        site.test.await_true(functools.partial(brick.server.pids, brick.dir), "the brick runs",
                             frontends.LIMIT_S)
        site.pool[0].gluster("volume", "set", volume.name,
                             *GRAPH_CHANGES[number % len(GRAPH_CHANGES)])
        time.sleep(1)
        brick.kill()


def main(test):
    reports = test.fresh_dir("reports")
    os.chmod(reports, 0o777)
    os.environ |= {"TSAN_OPTIONS": f"exitcode=0:history_size=4:log_path={reports}/race",
                   "MORTAR_BUSY_LANES": "1"}
    with test.step("set up", frontends.LIMIT_S):
        site = frontends.Site(test)
        volumes = [site.pool.create("plain", "replica 3", frontends.NFS),
                   site.pool.create("tls", "replica 3", shaping.tls_options(test) | frontends.BULK),
                   site.pool.create("dispersed", "disperse 3 redundancy 1")]
        loads, is_over = loads_of(site, *volumes), threading.Event()

    def repeat(load):
        load()
        while not is_over.is_set():
            load()

    with test.step("faults under load", 4 * frontends.LIMIT_S), \
            concurrent.futures.ThreadPoolExecutor(len(loads)) as threads:
        running = [threads.submit(repeat, load) for load in loads]
        try:
            for number in range(test.number(len(GRAPH_CHANGES), 20)):
                disturb(site, volumes, number)
        finally:
            is_over.set()
        for load in running:
            test.check(not load.exception(), f"a load ends without an error: {load.exception()}")
    test.stop_all()
    for path in glob.glob(reports + "/*"):
        test.fail("a race\n" + Path(path).read_text(errors="replace")[:5000])


if __name__ == "__main__":
    harness.main(main, __doc__)
