#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A leased writer, a passthrough mount, a TCP mount and a GlusterFS mount share one file."""
import concurrent.futures
import mmap
import os
import time

import support
from support import FILE_BYTES, needs_passthrough, read

CLOCK_TICK_S = 0.025


def all_mounts(volume):
    """GlusterFS would answer from its own caches for a second, whatever the brick does."""
    volume.command("set", "performance.md-cache-timeout", "0")
    for cache in ("quick-read", "write-behind", "open-behind"):
        volume.command("set", "performance." + cache, "off")
    return [volume.mount(), volume.remote,
            volume.mount("genuine", args=["--attribute-timeout=0", "--direct-io-mode=enable"])]


def mtime_of(mount):
    return os.stat(mount.dir + "/f").st_mtime_ns


def every_client_sees_every_write(test, volume):
    mounts, holder = all_mounts(volume), volume.holder().lease()
    content = "." * FILE_BYTES
    for turn in range(test.number(check=32, soak=800)):
        before, text = mtime_of(volume.remote), f"<{turn}>"
        offset = test.random.choice([len(content), test.random.randrange(FILE_BYTES)])
        content = content[:offset] + text + content[offset + len(text):]
        time.sleep(CLOCK_TICK_S)
        if turn % 4 == 3:
            holder.call("write", text, offset)
        else:
            with volume.open(mounts[turn % 4], os.O_RDWR) as file:
                os.pwrite(file.fileno(), text.encode(), offset)
        if test.random.random() < 0.3:
            holder.call("close")
            holder.lease()
        times = {mtime_of(mount) for mount in mounts}
        test.check(len(times) == 1 and min(times) > before, f"turn {turn}: one new mtime {times}")
        test.equal([read(mount.dir + "/f") == content for mount in mounts], [True] * 3, "content")
        test.equal(holder.call("read", len(text), offset), text, "the leased read")


def no_append_is_lost(test, volume):
    mounts, leased, appender = all_mounts(volume), volume.holder().lease(), volume.holder()
    volume.open(mounts[0], os.O_RDWR)       # keeps the file in passthrough
    appender.call("open", "f", os.O_WRONLY | os.O_APPEND)
    writers = [volume.open(mount, os.O_WRONLY | os.O_APPEND).write for mount in mounts]
    writers.append(lambda line: appender.call("write", line.decode()))
    count = test.number(check=200, soak=10000)
    lines = [[f"{writer}-{number:05}\n" for number in range(count)] for writer in range(4)]
    with concurrent.futures.ThreadPoolExecutor(len(writers)) as threads:
        jobs = [threads.submit(list, map(write, map(str.encode, own)))
                for write, own in zip(writers, lines)]
        while concurrent.futures.wait(jobs, 0.002).not_done:
            leased.call("write", "in place")
    test.equal(sorted(read(volume.backing)[FILE_BYTES:].splitlines(True)), sum(lines, []),
               "each line is there once")


def a_time_that_is_set_after_writes_stays(test, volume):
    with volume.open(volume.mount(), os.O_RDWR) as file:
        file.write(b"as cp -p does")
        os.utime(file.fileno(), ns=(1, 1234567890123456789))
    volume.expect(lambda: not volume.leases(), "the lease ends")
    volume.restart_brick()
    test.equal(mtime_of(volume.remote), 1234567890123456789, "mtime")


def mtime_survives_the_death_of_brick_and_holder(test, volume):
    holder = volume.holder().lease()
    before = mtime_of(volume.remote)
    os.fsync(volume.open(volume.remote, os.O_RDWR).fileno())
    time.sleep(CLOCK_TICK_S)
    holder.call("write", "unseen")
    support.cluster.kill([volume.brick_pid(), holder.pid])
    volume.command("start", "force")
    test.check(mtime_of(volume.remote) > before, "the write has changed mtime")
    volume.expect(lambda: not volume.leases(), "no lease is left")


@needs_passthrough
def stores_to_a_mapping_reach_other_clients(test, volume):
    mount = volume.mount()
    volume.open(mount, os.O_RDONLY)
    for flags in (os.O_RDWR | os.O_APPEND, os.O_RDWR):
        before = mtime_of(volume.remote)
        time.sleep(CLOCK_TICK_S)
        with volume.open(mount, flags) as file, mmap.mmap(file.fileno(), 4096) as memory:
            for text in ("one", "two"):     # the second store changes no time
                memory[:3] = text.encode()
                time.sleep(CLOCK_TICK_S)
                test.equal(read(volume.remote.dir + "/f", 3), text, "what another host reads")
        test.check(mtime_of(volume.remote) > before, "the stores have changed mtime")


def opens_of_all_kinds_can_overlap(test, volume):
    """The kernel fails an open with EIO if it mixes passthrough with the page cache."""
    path = volume.mount().dir + "/f"
    kinds = [os.O_RDONLY, os.O_RDWR, os.O_RDWR | os.O_APPEND, os.O_WRONLY | os.O_DIRECT,
             os.O_RDONLY | os.O_DIRECT]
    opens = test.random.choices(kinds, k=test.number(check=1000, soak=30000))
    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        errors = set(threads.map(
            lambda flags: support.harness.errno_of(lambda: os.close(os.open(path, flags))), opens))
    test.equal(errors, {0}, "errors")
    volume.expect(lambda: not volume.leases(), "no lease is left")


support.main([
    every_client_sees_every_write,
    no_append_is_lost,
    a_time_that_is_set_after_writes_stays,
    mtime_survives_the_death_of_brick_and_holder,
    stores_to_a_mapping_reach_other_clients,
    opens_of_all_kinds_can_overlap,
], __doc__)
