#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the cache saves, what its options do, and what it must not grant or grow to."""
import errno
import fcntl
import mmap
import os
import pathlib
import re
import time
import uuid

import support
from support import harness

FILES = 200
FEW = FILES // 10       # requests that a whole pass may cost, for example after a lapse
MIB = 1 << 20
NO_EXPIRY_S = support.TERM_S / 4


def fill(volume, size=4096, count=FILES):
    writer = volume.pool.mount(volume.name)
    os.mkdir(writer.dir + "/d")
    for number in range(count):
        pathlib.Path(writer.dir, "d", str(number)).write_bytes(b"x" * size)
    writer.umount()


def requests(mount, work):
    """Requests that the work costs on each connection."""
    text = mount.statedump()
    before = support.counter(mount, "msgs_sent")
    work()
    return (support.counter(mount, "msgs_sent") - before) / text.count("\nmsgs_sent=")


def kernel_requests(mount, work):
    def total():
        section = mount.statedump().split("[xlator.mount.fuse.priv]")[1]
        return int(re.search(r"^requests=(\d+)$", section, re.M)[1])

    before = total()
    work()
    return total() - before


def check_cost(test, counter, mount, work, limit, what):
    """Leases and the kernel's entries expire during a slow pass, so its count says nothing on a
    busy machine. sim-cache asserts the requests to bricks on its own clock."""
    times = []

    def measured():
        times.append(time.monotonic())
        work()
        times.append(time.monotonic())

    count = counter(mount, measured)
    if test.is_timed or times[1] - times[0] < NO_EXPIRY_S:
        test.check(count < limit, f"{what}: {count} requests")
    else:
        test.skip(f"{what}: the pass took {times[1] - times[0]:.1f} s")


def read_all(mount, count=FILES):
    return lambda: [(mount.path / "d" / str(number)).read_bytes() for number in range(count)]


def stat_all(mount, prefix=""):
    return lambda: [(mount.path / "d" / f"{prefix}{number}").exists() for number in range(FILES)]


def cached_reads_need_no_request(test, volume):
    fill(volume)
    mount = volume.mount(args=["--direct-io-mode=enable"])
    cold = requests(mount, read_all(mount))
    test.check(cold <= FILES + FEW, f"a cold read takes one request: {cold} for {FILES}")
    for name, work in (("reads", read_all(mount)), ("missing names", stat_all(mount, "no")),
                       ("listings", lambda: [os.listdir(mount.path / "d") for _ in range(5)])):
        work()
        count = requests(mount, work)
        test.check(count <= FEW, f"cached {name} take no request: {count}")


def a_listing_answers_the_stats_that_follow(test, volume):
    writer = volume.mount()
    for number in range(FILES):
        (writer.path / str(number % FEW)).mkdir(exist_ok=True)
        (writer.path / str(number % FEW) / str(number)).write_bytes(b"x")
    writer.umount()
    mount = volume.mount()
    check_cost(test, requests, mount, lambda: test.run(["find", mount.dir, "-size", "+1"]),
               FILES / 2, f"{FILES} files in {FEW} directories")
    volume.mount().path.joinpath("0/0").write_bytes(b"longer")
    test.equal((mount.path / "0/0").stat().st_size, 6, "the size after another mount's write")


def a_listing_of_several_pages_leaves_the_kernel_nothing_to_ask(test, volume):
    fill(volume, size=0, count=3 * FILES)
    mount = volume.mount()
    check_cost(test, kernel_requests, mount, lambda: test.run(["find", mount.dir, "-size", "+1"]),
               FILES, "find needs no lookups")


def a_listing_of_new_files_brings_their_acls(test, volume):
    mount = volume.mount()
    (mount.path / "d").mkdir()
    for number in range(FILES):
        os.mknod(mount.path / "d" / str(number))
    check_cost(test, requests, mount, lambda: test.run(["ls", "-l", mount.dir + "/d"]), FEW,
               "ls -l on the mount that has made them")


def the_kernel_caches_no_missing_name(test, volume):
    """It could not forget one while a mkdir of its own has the directory's lock. Three mounts that
    make one directory would then miss each other's files for a second."""
    mount = volume.mount()
    count = kernel_requests(mount, lambda: [(mount.path / "often").exists() for _ in range(FILES)])
    test.check(count > FILES - FEW, f"each lookup reaches the mount: {count} requests")


def a_direct_read_of_a_locked_file_is_one_request(test, volume):
    """As QEMU reads a backing file."""
    fill(volume, size=MIB, count=1)
    mount = volume.mount()
    fd = os.open(mount.path / "d/0", os.O_RDONLY | os.O_DIRECT)
    volume.cleanup.callback(os.close, fd)
    fcntl.lockf(fd, fcntl.LOCK_SH, 1, 100)
    page = mmap.mmap(-1, 4096)
    count = requests(mount, lambda: [os.preadv(fd, [page], 4096 * at) for at in range(FILES)])
    test.check(count < 1.5 * FILES, f"{count} requests for {FILES} reads")


def libgfapi_without_caches_needs_no_check_for_each_read(test, volume):
    for cache in "stat-prefetch", "quick-read", "open-behind":
        volume.set("performance." + cache, "off")
    (volume.mount().path / "file").write_bytes(bytes(MIB))
    view = support.ApiView(volume, "")
    fd = view.api.open(view.fs, "/file", os.O_RDONLY)
    volume.server.gluster("volume", "profile", volume.name, "start")
    for _ in range(256):
        view.api.get(fd, 4096)
    view.api.close(fd)
    profile = volume.server.gluster("volume", "profile", volume.name, "info", "cumulative")
    checks, reads = (sum(map(int, re.findall(rf"(\d+) +{fop}$", profile, re.M)))
                     for fop in ("F?STAT", "READ"))
    test.check(checks < reads == 256, f"{checks} checks for {reads} reads")


def options_switch_the_caches(test, volume):
    fill(volume)
    args = ["--direct-io-mode=enable", "--entry-timeout=0", "--attribute-timeout=0"]

    def is_cached(make_work, **options):
        volume.server.gluster("volume", "reset", volume.name)
        for key, value in options.items():
            reply = volume.set("performance." + key.replace("_", "-"), value)
            test.check("no effect" not in reply, f"{key} acts: {reply}")
        mount = volume.mount(args=args)
        make_work(mount)()
        count = requests(mount, make_work(mount))
        mount.umount()
        return count < FILES / 2

    def missing(mount):
        return stat_all(mount, "no")

    test.check(is_cached(stat_all), "attributes are cached by default")
    for key, value in ("stat_prefetch", "off"), ("md_cache_timeout", "0"):
        test.check(not is_cached(stat_all, **{key: value}), f"and not with {key} {value}")
    test.check(is_cached(missing), "missing names are cached by default")
    test.check(not is_cached(missing, nl_cache="on", nl_cache_timeout="0"), "nl-cache-timeout")
    test.check(not is_cached(read_all, quick_read="off"), "data is not cached without quick-read")
    test.check(not is_cached(read_all, open_behind="off"), "opens are sent without open-behind")
    test.check(not is_cached(read_all, quick_read_cache_size="256KB"), "the size limits the cache")
    test.check(not is_cached(read_all, cache_lease="off"), "nothing is cached without leases")


def option_groups_act(test, volume):
    """Includes performance/readdir-ahead, through the group for Samba."""
    fill(volume)
    for group in "metadata-cache", "nl-cache", "samba", "db-workload":
        notes = re.findall(r"(performance\.\S+) has no effect", volume.set("group", group))
        test.equal([key for key in notes if re.search("cache|open|prefetch|quick|-ahead", key)], [],
                   f"caching options of {group} without effect")
        mount = volume.mount(args=["--direct-io-mode=enable"])
        test.equal(len(os.listdir(mount.path / "d")), FILES, "the listing")
        read_all(mount)()
        test.equal(requests(mount, read_all(mount)) < FILES / 2, group != "db-workload",
                   f"whether reads are cached after {group}")
        mount.umount()


def io_cache_keeps_large_files(test, volume):
    volume.set("performance.io-cache", "on")
    mount, writer = volume.mount(args=["--direct-io-mode=enable"]), volume.mount()
    data = bytearray(test.random.randbytes(3 * MIB + 5))
    (writer.path / "f").write_bytes(data)
    with open(mount.path / "f", "rb", 0) as file:
        def read_at_random():
            ranges = [(test.random.randrange(len(data)), test.random.randrange(1, 300000))
                      for _ in range(FILES)]
            test.check(all(os.pread(file.fileno(), size, start) == data[start:start + size]
                           for start, size in ranges), "the data is current")

        read_at_random()
        test.check(requests(mount, read_at_random) < FILES / 2, "the pages are cached")
        with open(writer.path / "f", "r+b") as changed:
            changed.write(b"new" * MIB)
        data[:3 * MIB] = b"new" * MIB
        read_at_random()


def cache_grants_nothing_that_the_brick_refuses(test, volume):
    mount, view = volume.mount(), support.ApiView(volume, "d")
    secret = mount.path / "d" / "f"
    secret.parent.mkdir()
    secret.write_bytes(b"secret")
    os.setxattr(secret, "user.key", b"value")

    def errors_of(uid):
        test.equal((view.read("f"), view.xattr("f", "user.key")), (b"secret", b"value"), "root")
        view.api.setfsuid(uid)
        view.api.setfsgid(uid)
        errors = [harness.errno_of(view.state, "f") if secret.parent.stat().st_mode & 1 else
                  harness.errno_of(view.api.stat_of, view.fs, "d/f"),
                  harness.errno_of(view.xattr, "f", "user.key")]
        view.api.setfsuid(0)
        view.api.setfsgid(0)
        return errors

    test.equal(errors_of(1000), [0, 0], "anybody may read")
    secret.chmod(0o600)
    test.equal(errors_of(1000), [errno.EACCES] * 2, "a private file")
    secret.chmod(0o644)
    secret.parent.chmod(0o700)
    test.equal(errors_of(1000), [errno.EACCES] * 2, "a private directory")
    secret.parent.chmod(0o755)
    test.run(["setfacl", "-m", "u:1000:-", volume.mount(args=["--acl"]).dir + "/d/f"])
    test.equal([errors_of(1000), errors_of(1001)], [[errno.EACCES] * 2, [0, 0]], "an ACL")


def expired_entries_are_freed(test, volume):
    volume.set("performance.md-cache-timeout", "1")
    volume.set("performance.qr-cache-timeout", "1")
    fill(volume)
    mount = volume.mount()
    read_all(mount)()
    full = support.counter(mount, "cache-bytes")

    def has_shrunk():
        os.statvfs(mount.dir)
        return support.counter(mount, "cache-bytes") < full / 10

    test.await_true(has_shrunk, f"the cache frees {full} bytes", support.LIMIT_S)


def peak_bytes(pid):
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024


def plant_files(mount, brick, count):
    """Directly on the brick, which is much faster than through a mount."""
    for number in range(count):
        if number % 1000 == 0:
            (mount.path / str(number)).mkdir()
            directory = f"{brick.dir}/{number}"
        path, gfid = f"{directory}/{number}", uuid.uuid4()
        handles = f"{brick.dir}/.glusterfs/{gfid.hex[:2]}/{gfid.hex[2:4]}"
        os.mknod(path)
        os.setxattr(path, "trusted.gfid", gfid.bytes)
        if not os.path.isdir(handles):
            os.makedirs(handles)
        os.link(path, f"{handles}/{gfid}")


def memory_stays_within_the_limit(test, volume):
    count, limit = test.number(5000, 1000000), test.number(1, 128) * MIB
    volume.set("performance.quick-read-cache-size", str(limit))
    volume.set("performance.md-cache-timeout", "600")     # so that only the size limits it
    plant_files(volume.mount(), volume.bricks[0], count)
    mount = volume.mount()
    found = test.run(["find", mount.dir, "-type", "f", "-size", "0", "-printf", "."], limit=3000)
    test.equal(len(found.output), count, "the files that are found")
    cached, peak = support.counter(mount, "cache-bytes"), peak_bytes(mount.pid)
    print(f"  the cache has {cached / MIB:.1f} MiB, the mount's peak is {peak / MIB:.1f} MiB")
    test.check(limit / 2 < cached <= limit, f"the cache is full and not over: {cached}")
    test.check(peak <= limit + 64 * MIB, f"the mount is within 64 MiB of it: {peak}")
    for brick in volume.bricks:
        peak = max(map(peak_bytes, brick.server.pids(brick.dir)))
        test.check(peak <= limit + 64 * MIB, f"and so is the brick: {peak}")


support.main([
    cached_reads_need_no_request,
    a_listing_answers_the_stats_that_follow,
    a_listing_of_several_pages_leaves_the_kernel_nothing_to_ask,
    a_listing_of_new_files_brings_their_acls,
    the_kernel_caches_no_missing_name,
    a_direct_read_of_a_locked_file_is_one_request,
    libgfapi_without_caches_needs_no_check_for_each_read,
    options_switch_the_caches,
    option_groups_act,
    io_cache_keeps_large_files,
    cache_grants_nothing_that_the_brick_refuses,
    expired_entries_are_freed,
    memory_stays_within_the_limit,
], __doc__)
