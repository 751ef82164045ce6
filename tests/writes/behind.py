#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""write-behind and read-ahead on real mounts and in libgfapi, with the client on another host."""
import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import re
import sys
from pathlib import Path

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name)
                for name in ("lib", "gfapi")]
import cluster  # noqa: E402
import glfs  # noqa: E402
import harness  # noqa: E402
import volumes  # noqa: E402

LIMIT_S, LINE = 600, b"x" * 99 + b"\n"


class Scene:
    def __init__(self, test):
        self.test = test
        self.pool, self.volume = cluster.from_arguments(test)
        self.mounts = [self.pool.mount("v") for _ in range(2)]
        self.api = glfs.Api(volumes.library("ours"))

    def path(self, name, mount=0):
        return Path(self.mounts[mount].dir, name)

    def set(self, key, value):
        reply = self.pool[0].gluster("volume", "set", "v", "performance." + key, value)
        self.test.check("no effect" not in reply, f"{key} acts: {reply}")

    def counter(self, name):
        return int(re.search(name + r"=(\d+)", self.mounts[0].statedump())[1])


def small_writes_are_merged_and_complete_after_close(scene):
    with open(scene.path("log"), "wb", buffering=0) as log:
        for count in range(1, 2001):
            log.write(LINE)
            if count % 500 == 0:
                scene.test.equal(next(one for one in os.scandir(scene.mounts[0].dir)
                                      if one.name == "log").stat().st_size,
                                 count * len(LINE), "the size in a listing")
    scene.test.check(scene.path("log", 1).read_bytes() == LINE * 2000, "another mount has it all")
    scene.test.check(scene.counter("requests_sent") < scene.counter("writes_held"),
                     "there are fewer requests than writes")


def no_append_is_lost_or_torn_while_the_option_changes(scene):
    # On replicas the two mounts take turns, and each handover costs a sync.
    count = scene.test.number(check=3000, soak=100000 if len(scene.volume.bricks) == 1 else 15000)
    lines = [[b"%d %06d %s\n" % (writer, number, b"." * (number % 200)) for number in range(count)]
             for writer in range(4)]

    def append(writer):
        with open(scene.path("shared", writer % 2), "ab", buffering=0) as log:
            for line in lines[writer]:
                log.write(line)

    with concurrent.futures.ThreadPoolExecutor(len(lines)) as threads:
        jobs = [threads.submit(append, writer) for writer in range(len(lines))]
        while True:
            scene.set("write-behind", "off")
            scene.set("write-behind", "on")
            if not concurrent.futures.wait(jobs, 0.5).not_done:
                break
        for job in jobs:
            job.result()
    found = scene.path("shared").read_bytes().splitlines(True)
    scene.test.check(sorted(found, key=lambda line: line[0]) == sum(lines, []),
                     "every line is there once, whole and in its writer's order")


def a_lock_hands_the_data_over(scene):
    with open(scene.path("locked"), "w+b", buffering=0) as one, \
            open(scene.path("locked", 1), "r+b", buffering=0) as other:
        for turn in range(scene.test.number(check=20, soak=1000)):
            fcntl.lockf(one, fcntl.LOCK_EX)
            for offset in range(0, 40, 8):
                os.pwrite(one.fileno(), b"%08d" % turn, offset)
            fcntl.lockf(one, fcntl.LOCK_UN)
            fcntl.lockf(other, fcntl.LOCK_EX)
            scene.test.equal(os.pread(other.fileno(), 40, 0), b"%08d" % turn * 5, "under the lock")
            fcntl.lockf(other, fcntl.LOCK_UN)


def a_lock_hands_the_size_over(scene):
    """The reader's mount is still reacting to the first write when it gets the lock."""
    short = 0
    for turn in range(scene.test.number(check=300, soak=5000)):
        with open(scene.path(f"grown{turn}"), "w+b", buffering=0) as one, \
                open(scene.path(f"grown{turn}", 1), "r+b", buffering=0) as other:
            fcntl.lockf(one, fcntl.LOCK_EX)
            for offset in range(0, 40, 8):
                os.pwrite(one.fileno(), b"12345678", offset)
            fcntl.lockf(one, fcntl.LOCK_UN)
            fcntl.lockf(other, fcntl.LOCK_EX)
            short += len(os.pread(other.fileno(), 40, 0)) != 40
    scene.test.equal(short, 0, "reads under the lock that ended early")


def a_time_that_is_set_after_writes_stays(scene):
    with open(scene.path("copy"), "wb", buffering=0) as file:
        for _ in range(10):
            file.write(LINE)
        os.utime(file.fileno(), (1, 1234567890))
    scene.test.equal(scene.path("copy", 1).stat().st_mtime, 1234567890, "mtime")


def a_mapping_sees_what_a_write_only_descriptor_writes(scene):
    with open(scene.path("mapped"), "wb", buffering=0) as writer:
        writer.write(bytes(4096))
        with open(scene.path("mapped"), "rb") as reader, \
                mmap.mmap(reader.fileno(), 4096, prot=mmap.PROT_READ) as memory:
            seen = [os.pwrite(writer.fileno(), b"%04d" % turn, 0) and int(memory[:4])
                    for turn in range(200)]
    scene.test.equal(seen, list(range(200)), "every write")


def a_failed_write_fails_close(scene):
    fd = os.open(scene.path("huge"), os.O_WRONLY | os.O_CREAT)
    os.write(fd, LINE)
    errors = [harness.errno_of(os.pwrite, fd, LINE, (1 << 63) - 4096),
              harness.errno_of(os.close, fd)]
    if errors == [0, 0] and scene.path("huge", 1).stat().st_size > len(LINE):
        scene.test.skip("the brick's file system has no limit on file size")
    else:
        scene.test.equal(sorted(errors), [0, errno.EFBIG], "errors of write and close")


def the_library_sees_its_own_writes(scene):
    api, test = scene.api, scene.test
    scene.set("read-ahead", "on")
    fs = api.connect("v", scene.pool[0].name)
    fd = api.creat(fs, "api", os.O_RDWR | os.O_APPEND, 0o644)
    for _ in range(100):
        api.put(fd, LINE)
    test.equal(api.lseek(fd, 0, os.SEEK_CUR), 100 * len(LINE), "the offset after appends")
    test.equal(api.stat_of(fs, "api").size, 100 * len(LINE), "the size by name")
    for _ in range(10):
        api.put(fd, LINE)
    api.close(api.creat(fs, "api", os.O_WRONLY | os.O_TRUNC, 0o644))
    test.equal(api.stat_of(fs, "api").size, 0, "no write overtakes a truncating create")

    data = test.random.randbytes(3 << 20)
    buffer = ctypes.create_string_buffer(1 << 16)
    for start in range(0, len(data), len(buffer)):
        buffer.raw = data[start:start + len(buffer)]
        api.write(fd, buffer, len(buffer), 0)
    api.lseek(fd, 0, os.SEEK_SET)
    test.check(b"".join(iter(lambda: api.get(fd, 10000), b"")) == data, "it reads what it wrote")
    for _ in range(10):
        api.put(fd, LINE)
    api.fini(fs)
    test.check(scene.path("api").read_bytes() == data + LINE * 10, "glfs_fini sends what is held")


def a_program_that_exits_without_closing_loses_nothing(scene):
    scene.set("write-behind-trickling-writes", "off")
    scene.test.run([sys.executable, "-c", f"""if True:
        import ctypes, glfs
        api = glfs.Api({volumes.library("ours")!r})
        fd = api.creat(api.connect("v", "{scene.pool[0].name}"), "left", {os.O_WRONLY}, 0o644)
        for _ in range(10):
            api.put(fd, {LINE!r})
        ctypes.CDLL(None).exit(0)"""], cwd=os.path.dirname(glfs.__file__))
    scene.test.equal(scene.path("left").stat().st_size, 10 * len(LINE), "the size")


def a_large_transfer_arrives_whole_and_ends_with_the_file(scene):
    api, test = scene.api, scene.test
    fs = api.connect("v", scene.pool[0].name)
    fd = api.creat(fs, "large", os.O_RDWR, 0o644)
    data, after = test.random.randbytes((9 << 20) + 12345), glfs.GlfsStat()
    test.equal(api.pwrite(fd, data, len(data), 7, 0, None, ctypes.byref(after)), len(data), "count")
    test.equal(after.size, 7 + len(data), "the size after the write")
    test.check(scene.path("large").read_bytes() == bytes(7) + data, "a mount reads it")
    for start, count in (0, len(data)), (1, 5 << 20), (8 << 20, 6 << 20), (len(data), 3 << 20):
        test.check(api.get(fd, count, 7 + start) == data[start:start + count],
                   f"{count} bytes at {start}")
    api.close(fd)
    api.fini(fs)


def a_small_file_costs_one_create_and_one_write(scene):
    directory = Path(scene.pool.mount("v", args=["--attribute-timeout=600"]).dir, "small")
    directory.mkdir()
    scene.pool[0].gluster("volume", "profile", "v", "start")
    for number in range(50):
        (directory / str(number)).write_bytes(LINE)
    profile = scene.pool[0].gluster("volume", "profile", "v", "info", "cumulative")
    scene.test.equal(sorted(set(re.findall(r"(\d+) +(CREATE|WRITE|FLUSH)$", profile, re.M))),
                     [("50", "CREATE"), ("50", "WRITE")], "requests on each brick")
    for number in range(50):
        (directory / str(number)).unlink()
    brick = scene.volume.bricks[0]
    fds = Path(f"/proc/{brick.server.pids(brick.dir)[0]}/fd")

    def holds_none():
        with contextlib.suppress(FileNotFoundError):
            return not any("/small/" in os.readlink(fd) for fd in fds.iterdir())

    scene.test.await_true(holds_none, "the brick frees the deleted files", 60)


def the_options_act(scene):
    for key, value in (("write-behind-window-size", "4MB"), ("aggregate-size", "1MB"),
                       ("flush-behind", "off"), ("strict-write-ordering", "on"),
                       ("write-behind-trickling-writes", "off"), ("read-ahead-page-count", "8"),
                       ("resync-failed-syncs-after-fsync", "on"), ("read-ahead", "on")):
        scene.set(key, value)
    wanted = {"window_size=4194304", "aggregate_size=1048576", "page_count=8"}
    scene.test.await_true(lambda: wanted <= set(scene.mounts[0].statedump().split()),
                          "the running mount has the new values", 60)


def story(test):
    scene = Scene(test)
    for case in (a_small_file_costs_one_create_and_one_write,
                 a_large_transfer_arrives_whole_and_ends_with_the_file,
                 small_writes_are_merged_and_complete_after_close, a_lock_hands_the_data_over,
                 a_lock_hands_the_size_over, a_time_that_is_set_after_writes_stays,
                 a_failed_write_fails_close,
                 a_mapping_sees_what_a_write_only_descriptor_writes,
                 no_append_is_lost_or_torn_while_the_option_changes,
                 the_library_sees_its_own_writes,
                 a_program_that_exits_without_closing_loses_nothing, the_options_act):
        with test.step(case.__name__, LIMIT_S):
            case(scene)


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "distribute 1"))
