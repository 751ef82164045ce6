#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""libgfapi beside that of GlusterFS 10.3, each with its own daemons and a brick on the same disk, over TCP on
one host: fio, what 1 MiB requests cost, qemu-img, glfs_fini. And beside nbdkit's file plug-in, which does nothing
but hand on a file, both from their host's page cache. Medians of the rounds' own ratios;
MORTAR_BENCH_SECONDS, MORTAR_BENCH_ROUNDS.

    genuine   default options: a write with O_DIRECT is answered before it is sent
    strict    genuine with performance.strict-o-direct: answered by the brick, as ours are
    bare      bare_pair.c: TCP and the disk, and nothing else"""
import functools
import os
import re
import resource
import statistics
import subprocess
import sys
import time

sys.path[:0] = [os.path.join(os.path.dirname(__file__), "..", "tests", name) for name in ("lib", "gfapi")]
import fio          # noqa: E402
import genuine      # noqa: E402
import glfs         # noqa: E402
import harness      # noqa: E402
import volumes      # noqa: E402

SECONDS = int(os.environ.get("MORTAR_BENCH_SECONDS", "1"))
ROUNDS = int(os.environ.get("MORTAR_BENCH_ROUNDS", "5"))
ADDRESSES = {"ours": harness.ADDRESS, "genuine": "10.77.0.3"}
VOLUMES = {"ours": "ours", "genuine": "genuine", "strict": "genuine"}   # and of which kind each is
FILE_MIB, NBD_PORT = 256, 10809
ROWS = [*(fio.Row(rw, bs, jobs) for bs, jobs in (("4k", 1), ("4k", 4), ("64k", 1))
          for rw in ("randread", "randwrite")),
        *(fio.Row(rw, "1m", 1, depth=4) for rw in ("read", "write"))]
CACHED = [fio.Row(row.rw, row.bs, row.jobs, direct=False, depth=row.depth) for row in ROWS]
QEMU_COUNT, QEMU_DEPTH = 20000, 16
INFO_S, FINI_S = 0.1, 0.05


def start(test):
    """(each volume's file for fio, each kind's brick process)"""
    folder, glusterd = volumes.start(test, "ours", "ours", harness.ADDRESS)
    bricks, places = {"ours": folder}, {}
    genuine.glusterd_start_at(test, ADDRESSES["genuine"])
    for name, is_strict in (("genuine", "off"), ("strict", "on")):
        bricks[name] = test.fresh_dir(name + "-bricks") + "/b"
        genuine.gluster(test, "volume", "create", name, "%s:%s" % (ADDRESSES["genuine"], bricks[name]),
                        "force")
        genuine.gluster(test, "volume", "set", name, "performance.strict-o-direct", is_strict)
        genuine.gluster(test, "volume", "start", name)
    pids = {"ours": glusterd.brick_pid("ours", folder),
            "genuine": next(pid for pid, words in genuine.brick_pids()
                            if bricks["genuine"] in words)}
    for name, kind in VOLUMES.items():
        mount = test.fresh_dir("mount-" + name)         # so that the brick knows the file
        test.run([harness.program_path(kind, "glusterfs"), "-s", ADDRESSES[kind], "--volfile-id=" + name,
                  mount], limit=120)
        fio.prepare(mount, FILE_MIB)
        test.run(["umount", mount])
        places[name] = fio.WithoutMount(bricks[name] + "/fio.data", ADDRESSES[kind], name,
                                        volumes.environment(kind)["LD_LIBRARY_PATH"])
        places[name].env["LD_PRELOAD"] = test.tool("fio-preload.so")
    return places, pids


def url(name):
    return "gluster://%s/%s/fio.data" % (ADDRESSES[VOLUMES[name]], name)


def export(path, port, *plugin):
    """By nbdkit, which ends with the test."""
    subprocess.run(["nbdkit", "-i", harness.ADDRESS, "-p", str(port), *plugin], check=True,
                   env={**os.environ, **volumes.environment()})
    return fio.Exported(path, "nbd://%s:%d/" % (harness.ADDRESS, port))


def bare_pairs(program, path, row, seconds):
    """One for each job."""
    argv = [program, path, row.rw.removeprefix("rand"), str(int(row.bs.rstrip("k")) << 10), str(seconds)]
    pairs = [subprocess.Popen(argv, stdout=subprocess.PIPE) for _ in range(row.jobs)]
    rate = sum(float(pair.communicate()[0]) for pair in pairs)
    return rate, row.jobs * 1e6 / rate


def settle(files, is_cached):
    """Nothing that an earlier load left is dirty, and all is in the page cache or nothing."""
    for file in files:
        with open(file.path, "rb", buffering=0) as data:
            os.fsync(data.fileno())
            os.posix_fadvise(data.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            while is_cached and data.read(1 << 20):
                pass


def cpu_seconds(pid):
    """Of a brick and of all programs that ended here."""
    with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as data:
        ticks = data.read().rsplit(")", 1)[1].split()[11:13]
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + used.ru_utime + used.ru_stime


def show_fio(test, places):
    shown = [("ours", "genuine"), ("ours", "strict"), ("ours", "bare")]
    settle([places[name] for name in (*VOLUMES, "local")], is_cached=False)
    print("\n%-32s%12s" % ("", "our IOPS") + "".join("%16s" % " / ".join(pair) for pair in shown))
    for row in ROWS:
        columns = ["strict"] * ("write" in row.rw) + ["ours", "genuine"] + ["bare"] * (not row.depth)
        table = fio.Table([row], columns)
        table.run(places, SECONDS, ROUNDS)
        ratios = ["%.2f" % table.ratio(row, *pair) if set(pair) <= set(table.columns) else "-"
                  for pair in shown]
        print("%-32s%12.0f%16s%16s%16s" % (row.name, table.iops(row, "ours"), *ratios), flush=True)


def show_cached(test, places):
    """Nobody's disk is asked: what is compared is the way. Our plug-in has both ways to go."""
    print("\n%-42s%14s%12s%20s" % ("", "nbdkit IOPS", "ours / nbd", "our plug-in / ours"))
    for row in CACHED:
        settle([places["ours"], places["nbd"]], is_cached=True)
        table = fio.Table([row], ["nbd", "ours", "plug-in"])
        table.run(places, SECONDS, ROUNDS)
        ratio = table.ratio(row, "ours", "nbd")
        print("%-42s%14.0f%12.2f%20.2f" % (row.name, table.iops(row, "nbd"), ratio,
                                           table.ratio(row, "plug-in", "ours")), flush=True)


def show_cpu(test, places, pids):
    """Seconds of processors for a GiB."""
    for row in ROWS[-2:]:
        used = {kind: [] for kind in harness.KINDS}
        for _ in range(ROUNDS):
            for kind, pid in pids.items():
                before = cpu_seconds(pid)
                rate, _ = fio.measure(places[kind], row, SECONDS)
                used[kind].append((cpu_seconds(pid) - before) / (rate * SECONDS / 1024))
        ratio = statistics.median(a / b for a, b in zip(used["ours"], used["genuine"]))
        print("%s: CPU seconds for a GiB, ours %.2f, genuine %.2f, ratio %.2f" % (
            row.name, *(statistics.median(used[kind]) for kind in harness.KINDS), ratio))


def qemu_seconds(test, places, name, write):
    said = test.run(["qemu-img", "bench", "-c", str(QEMU_COUNT), "-d", str(QEMU_DEPTH), "-s", "4096",
                     "-t", "none", "-f", "raw", *(["-w"] if write else []), url(name)],
                    env=places[name].env, limit=300).text
    return float(re.search(r"Run completed in ([\d.]+) seconds", said).group(1))


def show_qemu(test, places):
    for write, base in ((False, "genuine"), (True, "genuine"), (True, "strict")):
        ratio = statistics.median(qemu_seconds(test, places, base, write) /
                                  qemu_seconds(test, places, "ours", write) for _ in range(ROUNDS))
        said = "qemu-img bench, 4 KiB %s in order, depth %d: %.2f of %s" % (
            "writes" if write else "reads", QEMU_DEPTH, ratio, base)
        print(said, flush=True)


def seconds_of(function, *arguments, **more):
    began = time.monotonic()
    function(*arguments, **more)
    return time.monotonic() - began


def show_ends(test):
    """With their pauses."""
    def info_s(kind):
        return seconds_of(test.run, ["qemu-img", "info", url(kind)], env=volumes.environment(kind))

    api = glfs.Api(volumes.library("ours"))
    info = statistics.median(info_s("ours") for _ in range(ROUNDS))
    fini = statistics.median(seconds_of(api.fini, api.connect("ours", harness.ADDRESS))
                             for _ in range(ROUNDS))
    print("qemu-img info: %.0f ms, genuine %.0f ms; glfs_fini: %.1f ms"
          % (info * 1000, info_s("genuine") * 1000, fini * 1000))
    test.check(info < INFO_S, "qemu-img info takes %.3f s, %g are allowed" % (info, INFO_S))
    test.check(fini < FINI_S, "glfs_fini takes %.3f s, %g are allowed" % (fini, FINI_S))


def story(test):
    with test.step("volumes on each side", limit=600):
        places, pids = start(test)
        local = fio.prepare(test.fresh_dir("local"), FILE_MIB)
        places["local"] = fio.File(local)
        places["bare"] = functools.partial(bare_pairs, test.tool("bare_pair"), local)
        places["nbd"] = export(local, NBD_PORT, "file", local)
        places["plug-in"] = export(places["ours"].path, NBD_PORT + 1,
                                   harness.build_dir() + "/src/nbd/nbdkit-gluster-plugin.so", url("ours"))
    with test.step("on the disk", limit=ROUNDS * len(ROWS) * 6 * (SECONDS + 5)):
        show_fio(test, places)
        show_cpu(test, places, pids)
        show_qemu(test, places)
        show_ends(test)
    with test.step("in the page cache", limit=ROUNDS * len(ROWS) * 3 * (SECONDS + 5)):
        show_cached(test, places)
    print(flush=True)


harness.main(story, __doc__)
