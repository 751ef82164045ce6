#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The heal daemon brings a brick up to date after an outage, and reports what it does."""
import os
import re
import shutil
import signal
import struct
import sys
import threading
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
from healing import MIB, read, write  # noqa: E402

METRICS_PORT = 9713
RAW_SOCKETS_CAPABILITY = struct.pack("<5I", 0x2000001, 1 << 13, 0, 0, 0)


def metric(volume, name, label=""):
    total = 0
    for server in volume.pool.servers:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{server.address}:{METRICS_PORT}/metrics") as page:
            values = re.findall(rf"^mortar_{name}{{.*{label}}} (\d+)$", page.read().decode(), re.M)
        total += sum(map(int, values))
    return total


def every_kind_of_change_is_healed(test, volume):
    for index in range(len(volume.bricks)):
        root = f"{volume.dir}/tree{index}"
        healing.populate(root, test.random)
        with volume.outage(index):
            healing.change(root, test.random)
            os.setxattr(root + "/grown", "security.capability", RAW_SOCKETS_CAPABILITY)
            os.utime(root + "/to-file", (1000, 2000))
            expected = healing.snapshot(volume.bricks[index == 0])
        volume.check_healed(expected)
        times = {os.getxattr(f"{brick.dir}/tree{index}/to-file", "trusted.glusterfs.mdata")
                 for brick in volume.bricks[:2]}
        test.equal(len(times), 1, "the replicas have the same times")


def only_changed_pages_are_copied_and_holes_stay(test, volume):
    image = volume.dir + "/image"
    write(image, test.random.randbytes(12 * MIB))
    os.truncate(image, 40 * MIB)
    volume.await_healed()
    before = metric(volume, "heal_bytes_total")
    partial = metric(volume, "heal_partial_total", 'kind="data"')
    with volume.outage(1):
        for page in test.random.sample(range(1024, 10240), 40):
            write(image, test.random.randbytes(4096), page * 4096)
        test.run(["fallocate", "--punch-hole", "--length", str(4 * MIB), image])
        os.rename(image, volume.dir + "/tree0/image")
        expected = healing.snapshot(volume.bricks[0])
    volume.check_healed(expected)
    test.equal(metric(volume, "heal_bytes_total") - before, 40 * 4096, "bytes copied")
    if len(volume.bricks) > 2:
        test.check(metric(volume, "heal_partial_total", 'kind="data"') > partial,
                   "only the recorded ranges were compared")
    used = os.stat(volume.bricks[1].dir + "/tree0/image").st_blocks * 512
    test.check(used < 9 * MIB, f"the healed image is sparse: {used} bytes")
    os.unlink(volume.dir + "/tree0/image")


def pending_entries_are_reported_with_their_reason(test, volume):
    others = len(volume.bricks) - 1
    write(volume.dir + "/report", b"old")
    volume.await_healed()
    with volume.outage(1):
        write(volume.dir + "/report", b"new", 0)
        info = volume.command("heal", "info")
        test.equal(info.count("\n/report \nStatus: Connected\nNumber of entries: 1\n"), others,
                   info)
        test.check("is not connected\nNumber of entries: -\n" in info, "the brick is shown as down")
        test.equal(volume.command("heal", "info", "summary").count("pending: 1\n"), others,
                   "summary")
        test.equal(volume.command("heal", "statistics", "heal-count").count("entries: 1\n"), others,
                   "heal-count")
        test.equal(metric(volume, "heal_pending_entries"), others, "the metric")
        volume.command("heal")
        volume.await_true(lambda: "Stuck: /report - a brick of the replica set is not connected" in
                          volume.command("heal", "progress"), "the reason is given")
        volume.refuses("heal granular-entry-heal enable", "bricks could be down")
        volume.command("heal", "disable")
    volume.refuses("heal", "Self-heal-daemon is disabled")
    volume.await_daemon()
    test.equal(read(volume.bricks[1].dir + "/report"), b"old", "a disabled daemon heals nothing")
    volume.command("heal", "enable")
    volume.check_healed()
    volume.await_true(lambda: "entries healed: 1\n" in volume.command("heal", "statistics"),
                      "the crawl is in the statistics")


def a_file_is_healed_while_it_is_written(test, volume):
    model = bytearray(test.random.randbytes(16 * MIB))
    write(volume.dir + "/busy", model)
    with open(volume.dir + "/busy", "r+b", buffering=0) as file:
        def write_some(count):
            for _ in range(count):
                offset, data = test.random.randrange(15 * MIB), test.random.randbytes(9000)
                os.pwrite(file.fileno(), data, offset)
                model[offset:offset + len(data)] = data
            marks = [healing.xattrs_of(b.dir + "/busy", "trusted.afr.v-") for b in volume.bricks]
            return not any(any(value) for found in marks for value in found.values())

        for turn in range(test.number(1, 15)):
            with volume.outage(turn % len(volume.bricks)):
                write_some(300)
            volume.await_true(lambda: write_some(10), "the heal finishes under load")
    volume.check_healed()
    test.check(read(volume.bricks[0].dir + "/busy") == model, "every write is there")
    os.unlink(volume.dir + "/busy")


def a_full_heal_finds_unmarked_damage(test, volume):
    volume.await_healed()
    expected = healing.snapshot(volume.bricks[0])
    os.unlink(volume.bricks[0].dir + "/tree0/inner/file")
    os.truncate(volume.bricks[1].dir + "/tree0/left/file", 10)
    volume.command("heal", "full")
    volume.await_true(lambda: re.search(r"Ending time.*\n\nType of crawl: FULL",
                                        volume.command("heal", "statistics")), "the crawl ends")
    volume.check_healed(expected)


def an_emptied_brick_is_filled_and_empties_no_other(test, volume):
    expected = healing.snapshot(volume.bricks[0])
    with volume.outage(0):
        shutil.rmtree(volume.bricks[0].dir)
        os.mkdir(volume.bricks[0].dir)
    volume.await_true(lambda: os.path.exists(volume.bricks[0].dir + "/tree1/link"), "it is filled")
    volume.check_healed(expected)


def a_switch_waits_for_the_daemons(test, volume):
    """Otherwise a daemon could still heal after `disable` has returned."""
    pid, = volume.pool.servers[-1].pids("glustershd")
    for words in ("heal", "disable"), ("set", "cluster.self-heal-daemon", "on"):
        os.kill(pid, signal.SIGSTOP)
        began = time.monotonic()
        threading.Timer(1, os.kill, [pid, signal.SIGCONT]).start()
        volume.command(*words)
        test.check(time.monotonic() >= began + 1, f"{words[0]} returns after the daemon has run")


def glusterd_restarts_adopts_and_stops_the_daemon(test, volume):
    def shown():
        status = volume.command("status", "shd")
        return [int(pid) for pid in re.findall(r"Daemon on localhost +N/A +N/A +Y +(\d+)", status)]

    server, first = volume.pool[0], shown()
    test.equal(first, server.pids("glustershd"), "volume status shows the daemon")
    cluster.kill(first)
    volume.await_true(lambda: shown() not in ([], first), "a killed daemon is restarted")
    second = shown()
    server.glusterd.stop()
    server.start()
    volume.await_true(lambda: shown() == second, "the next glusterd adopts it")
    volume.stop()
    test.equal(server.pids("glustershd"), [], "it ends with the volume")


def main(test):
    with test.step("start", limit=120):
        pool = cluster.Cluster(test, servers=0)
        for number in range(1, test.args.servers + 1):
            pool.add_server(args=["--xlator-option=management.metrics-port="
                                  f"{cluster.NETWORK}{number}:{METRICS_PORT}"])
        for server in pool.servers[1:]:
            pool.probe(server)
        volume = healing.Replicas(pool, "v", test.args.volume)
    for case in (every_kind_of_change_is_healed, only_changed_pages_are_copied_and_holes_stay,
                 pending_entries_are_reported_with_their_reason,
                 a_file_is_healed_while_it_is_written, a_full_heal_finds_unmarked_damage,
                 an_emptied_brick_is_filled_and_empties_no_other, a_switch_waits_for_the_daemons,
                 glusterd_restarts_adopts_and_stops_the_daemon):
        with test.step(case.__name__, limit=400):
            case(test, volume)


harness.main(main, __doc__, lambda parser: cluster.add_arguments(parser, "replica 3"))
