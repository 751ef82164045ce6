#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Large payloads leave the lane in every frontend and on bricks, with their encryption, hashing and
erasure code. Lone requests stay on it, and so do small ones until it is busy."""
import concurrent.futures
import contextlib
import glob
import os
import queue
from pathlib import Path
from unittest import mock

import frontends
from frontends import LARGE, MIB, SMALL

import glfs  # isort: skip (frontends extends the path)
import harness  # isort: skip
import nfs  # isort: skip
import offloads  # isort: skip
import selection  # isort: skip
import shaping  # isort: skip
import volumes  # isort: skip

TOTAL, BUSY = 32 * MIB, {"MORTAR_BUSY_LANES": "1"}


def check_offloaded(test, pid, *kinds):
    test.equal(set(kinds) - offloads.kinds(pid), set(), "work that has stayed on the lane")


def brick_pid(volume):
    return volume.bricks[0].server.pids(volume.bricks[0].dir)[0]


def thread_names(pids):
    names = set()
    for path in (path for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/comm")):
        with contextlib.suppress(OSError):
            names.add(Path(path).read_text(encoding="ascii").strip())
    return names


def threads_of_libgfapi(site, volume, sizes, total, **env):
    names = set()
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        load = threads.submit(site.through_libgfapi, volume, sizes, total, **env)
        while concurrent.futures.wait([load], 0.02).not_done:
            names |= thread_names(site.client.pids("--name=load"))
        load.result()
    return names


def mount_and_bricks_offload_large_payloads(site):
    volume = site.pool.create("plain", "replica 3", {"network.remote-dio": "on"})
    mount = site.pool.mount("plain", on=site.client)
    site.through_mount(mount, LARGE, TOTAL)
    check_offloaded(site.test, mount.pid, "fuse-requests", "sends", "receives", "fuse-replies")
    check_offloaded(site.test, brick_pid(volume), "receives")
    sides = set().union(*(offloads.kinds(brick.server.pids(brick.dir)[0])
                          for brick in volume.bricks))
    site.test.check("sends" in sides, f"the brick that is read offloads its sends: {sides}")
    mount.umount()

    with mock.patch.dict(os.environ, BUSY):
        mount = site.pool.mount("plain", on=site.client)
    site.test.run(["dd", f"if={mount.dir}/mount-1", "of=/dev/null", "bs=512k", "iflag=direct"])
    site.test.run(["dd", "if=/dev/zero", f"of={mount.dir}/small", "bs=4k", "count=64",
                   "oflag=direct"])
    site.test.equal(offloads.kinds(mount.pid), set(), "what lone requests have offloaded")
    site.test.equal(thread_names([mount.pid]) & {"stream", "bytes", "lane"}, set(), "their threads")
    mount.umount()


def encryption_and_hashes_are_offloaded(site):
    volume = site.pool.create("tls", "replica 3", shaping.tls_options(site.test) | frontends.BULK)
    with mock.patch.dict(os.environ, BUSY):
        mount = site.pool.mount("tls", on=site.client)
    site.through_mount(mount, LARGE, TOTAL)
    for pid in mount.pid, brick_pid(volume):
        check_offloaded(site.test, pid, "sends", "receives", "hashes")
    counts = shaping.bulk_counts(site.pool, "tls")
    site.test.check(counts["whole-payloads"], f"busy bricks relay whole payloads: {counts}")
    mount.umount()


def erasure_code_is_offloaded(site):
    site.pool.create("dispersed", "disperse 3 redundancy 1")
    mount = site.pool.mount("dispersed", on=site.client)
    site.through_mount(mount, LARGE, TOTAL)
    check_offloaded(site.test, mount.pid, "codings", "sends", "receives")
    mount.umount()


def other_frontends_offload_large_payloads(site):
    volume = site.pool.create("others", "replica 3", frontends.NFS)
    site.test.equal({"stream", "bytes"} - threads_of_libgfapi(site, volume, LARGE, 2 * TOTAL),
                    set(), "threads that libgfapi lacks")
    daemon = site.serve_image(volume, site.pool.mount("others"))
    with daemon.guest() as guest:
        for _ in range(3):
            frontends.through_guest(guest, LARGE)
    site.test.equal({"stream", "bytes"} - thread_names([daemon.pid]), set(),
                    "threads that vhost-user lacks")
    site.await_nfs(volume)
    site.through_nfs(volume, LARGE, 8)
    check_offloaded(site.test, nfs.server_pid(site.pool[0]), "receives", "sends")


def small_requests_leave_a_busy_lane(site):
    volume = site.pool.create("busy", "replica 3")
    with mock.patch.dict(os.environ, BUSY):
        mount = site.pool.mount("busy", on=site.client)
        daemon = site.serve_image(volume, mount)
    site.test.equal(offloads.kinds(mount.pid), set(), "what lone requests have offloaded")
    site.through_mount(mount, SMALL, 2 * MIB)
    check_offloaded(site.test, mount.pid, "requests")
    site.test.check("lane" in threads_of_libgfapi(site, volume, SMALL, 8 * MIB, **BUSY),
                    "libgfapi adds a lane")
    with daemon.guest() as guest:
        site.test.await_true(lambda: frontends.through_guest(guest, SMALL) or
                             "lane" in thread_names([daemon.pid]), "vhost-user adds a lane")


def asynchronous_truncation_follows_earlier_writes(site):
    volume, answers = site.pool.create("ordered", "replica 3"), queue.Queue()
    callback = glfs.CALLBACK(lambda _fd, result, *_: answers.put(result))
    api, data, count = glfs.Api(volumes.library("ours")), os.urandom(MIB // 2), 32
    with mock.patch.dict(os.environ, BUSY):
        fs = api.connect(volume.name, "s1")
        fd = api.creat(fs, "file", os.O_RDWR, 0o644)
        for size in len(data), 4096, len(data):
            for index in range(count):
                api.pwrite_async(fd, data, size, index * size, 0, callback, None)
            api.ftruncate_async(fd, 0, callback, None)
            results = [answers.get(timeout=frontends.LIMIT_S) for _ in range(count + 1)]
            site.test.equal(sorted(results), [0] + [size] * count, "the results")
            site.test.equal(api.stat_of(fs, "file").size, 0, "the size after the truncation")
    api.close(fd)
    api.fini(fs)


CASES = [mount_and_bricks_offload_large_payloads, encryption_and_hashes_are_offloaded,
         erasure_code_is_offloaded, other_frontends_offload_large_payloads,
         small_requests_leave_a_busy_lane, asynchronous_truncation_follows_earlier_writes]


def main(test):
    if len(os.sched_getaffinity(0)) < 2:
        test.skip("one processor")
        return
    with mock.patch.dict(os.environ, BUSY):     # on a small machine, servers offload only then
        site = frontends.Site(test)
    for case in CASES:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), frontends.LIMIT_S):
                case(site)


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument)
