#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume du` on a tree and on ten times that: its costs, beside those of du on a mount. And as a
job: it is listed, yields, and ends with its command."""
import contextlib
import json
import os
import re
import signal
import subprocess
import time

import usage

import cluster
import harness
import selection

PADDING = 200000
FILES = 4               # in each directory
SMALL_MEMORY = 256 << 10


def grow(volume, first, end):
    for number in range(first, end):
        path = f"{volume.dir}/wide/directory-{number}"
        os.makedirs(path)
        for file in range(FILES):
            with open(f"{path}/{file}", "wb") as out:
                out.write(b"x" * (number * 7919 % 20011))


def figure(pids, file, pattern):
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/{file}", encoding="ascii") as text:
            total += sum(map(int, re.search(pattern, text.read()).groups()))
    return total


def measure(volume, name, work):
    """The CPU time is that of all servers, the mount and the command."""
    pids = [volume.mounts[-1].pid,
            *(pid for server in volume.pool.servers for pid in server.pids())]

    def sample():
        ticks = figure(pids, "stat", r"\) (?:\S+ ){11}(\d+) (\d+)")
        return (time.monotonic(), ticks / os.sysconf("SC_CLK_TCK") + sum(os.times()[2:4]),
                figure([1], "net/dev", r"eth0:\s*\d+\s+(\d+)") +
                figure([volume.pool[0].holder.pid], "net/dev", r"eth0:\s*\d+\s+(\d+)"))

    before = sample()
    result = work()
    wall_s, cpu_s, packets = (now - then for now, then in zip(sample(), before))
    print(f"# {name}: {wall_s:.2f} s, {cpu_s:.2f} CPU-s, {packets} packets received by the client "
          f"and the first server, load {os.getloadavg()[0]:.1f}", flush=True)
    return result, packets


def peak_growth_kib(volume, work):
    pids = [volume.pool[0].glusterd.pid, *(pid for brick in volume.bricks for pid in brick.pids())]
    for pid in pids:
        harness.write_text(f"/proc/{pid}/clear_refs", "5")
    before = [figure([pid], "status", r"VmHWM:\s*(\d+)") for pid in pids]
    result = work()
    return result, max(figure([pid], "status", r"VmHWM:\s*(\d+)") - then
                       for pid, then in zip(pids, before))


def costs_at(test, volume, size):
    volume.mounts[-1].umount()
    volume.mounts[-1].mount()
    small, growth = peak_growth_kib(volume, lambda: volume.du_within(SMALL_MEMORY, 100))
    report, packets = measure(volume, f"{size} directories, volume du", lambda: volume.du("/", 100))
    output, mount_packets = measure(volume, f"{size} directories, du on a mount",
                                    lambda: test.run(["du", "-B1", volume.dir], limit=600).text)
    sizes = {path[len(volume.dir):] or "/": int(size)
             for size, path in map(str.split, output.splitlines())}
    rows = [report, *report["directories"]]
    test.equal([row["bytes"] for row in rows], sorted(sizes.values(), reverse=True)[:101], "sizes")
    test.equal([row["bytes"] for row in rows], [sizes[row["path"]] for row in rows], "their paths")
    test.equal(usage.rows_of(small), usage.rows_of(report), "the same within little memory")
    test.check(10 * packets < mount_packets, "it takes a tenth of the packets at most")
    print(f"# {size} directories, within {SMALL_MEMORY >> 10} KiB: a process grew by {growth} KiB")
    test.check(growth < 2048, f"memory: {growth} KiB")
    return packets, len(json.dumps(report))


@contextlib.contextmanager
def running_command(test, volume, *words):
    with subprocess.Popen(volume.argv(*words), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as cli:
        try:
            test.await_true(volume.jobs, "`gluster jobs` lists it")
            yield cli
        finally:
            cli.kill()


def slow_down(volume, count):
    """Directories that only the bricks have make the walk long, at little cost."""
    for brick in volume.bricks:
        for number in range(count):
            os.makedirs(f"{brick.dir}/padding/{number % 100}/{number}")


def moves_disturb_no_neighbour(test, volume):
    """The directories that are being read leave their parent. The one after them must be found."""
    brick = volume.bricks[0].dir
    os.mkdir(brick + "/padding/last")
    with open(brick + "/padding/last/file", "wb") as file:
        file.write(b"x" * 4096)
    with running_command(test, volume, "/padding", "--json") as cli:
        for number in range(100):
            os.rename(f"{brick}/padding/{number}", f"{brick}/moved{number}")
        test.equal(json.load(cli.stdout)["files"], 1, "beside renames")


def as_a_job(test, pool):
    volume = usage.Volume(pool, "job", "distribute 2")
    slow_down(volume, PADDING)
    report, growth = peak_growth_kib(volume, lambda: measure(
        volume, f"{PADDING} empty directories", volume.du)[0])
    print(f"# a process grew by {growth} KiB")
    test.equal(report["bytes"], (PADDING + 102) * 4096, "their size")
    test.check(growth < 8192, f"memory: {growth} KiB")
    with running_command(test, volume) as cli:
        test.equal({job["unit"] for job in volume.jobs()}, {"entries"}, "its progress")
        cli.send_signal(signal.SIGINT)
        test.await_true(lambda: not volume.jobs(), "Ctrl-C ends the jobs", 5)
    with subprocess.Popen(["dd", "if=/dev/zero", f"of={volume.dir}/load", "bs=4k", "oflag=sync",
                           "status=none"]) as load, running_command(test, volume):
        try:
            test.await_true(lambda: any(job["state"] == "yielding" for job in volume.jobs()),
                            "it yields to a writer")
        finally:
            load.kill()
    test.await_true(lambda: not volume.jobs(), "a killed command ends the jobs", 5)
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(running_command(test, volume))
        test.await_true(lambda: len(volume.jobs()) == 8, "four commands run")
        volume.refuses("du", "too many of these commands")
    test.await_true(lambda: not volume.jobs(), "they end", 5)
    with running_command(test, volume) as cli:
        volume.bricks[1].kill()
        test.check(b"has stopped" in cli.stdout.read() and cli.wait(), "a brick's crash")
    volume.await_clients()
    with running_command(test, volume):
        pool[0].glusterd.kill9()
    pool[0].start()
    test.check(volume.jobs(), "the bricks have not noticed the crash of glusterd")
    test.await_true(lambda: not volume.jobs(), "abandoned jobs end", 45, pause_s=1)
    moves_disturb_no_neighbour(test, volume)


def costs(test, pool):
    volume, size = usage.Volume(pool, "v", "2 x replica 3"), test.args.directories
    grow(volume, 0, size)
    packets, reply_bytes = costs_at(test, volume, size)
    grow(volume, size, 10 * size)
    more_packets, more_bytes = costs_at(test, volume, 10 * size)
    test.check(more_packets < 10 * packets, "packets grow no faster than the tree")
    test.check(more_bytes < 1.1 * reply_bytes, "the reply does not grow")
    volume.stop()


def story(test):
    signal.signal(signal.SIGINT, signal.default_int_handler)    # a background shell ignores it
    pool = cluster.Cluster(test, 3)
    for case in costs, as_a_job:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=1800):
                case(test, pool)


def add_arguments(parser):
    parser.add_argument("--directories", type=int, default=500, help="of the smaller tree")
    selection.add_argument(parser)


harness.main(story, __doc__, add_arguments)
