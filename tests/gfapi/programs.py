#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Debian's own programs, unmodified, with our libgfapi: qemu-img, qemu-io, qemu-nbd, fio.

    tests/gfapi/programs.py [--library ours|genuine] [--brick ours|genuine] [--only qemu|fio]
"""
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import idler
import selection
import volumes

LIMIT_S = 300
QUICK_S = 0.1           # on a machine with nothing else to do
REFUSED_S = 5


class Scene:
    def __init__(self, test):
        self.test, self.env = test, volumes.environment(test.args.library)
        self.brick, glusterd = volumes.start(test, test.args.brick, "test")
        self.socket = glusterd.socket if glusterd else "/run/glusterd.socket"
        self.home = test.fresh_dir("home")

    def url(self, path):
        return volumes.url("test", path)

    def run(self, *argv, ok=(0,), says=None):
        """The program's output; `says` has to be in it."""
        done = self.test.run([str(one) for one in argv], limit=LIMIT_S, ok=ok, cwd=self.home,
                             env=self.env)
        if says is not None:
            self.test.check(says in done.text, "%s says %r\n%s" % (" ".join(map(str, argv))[:150],
                                                                   says, done.text[-800:]))
        return done.text

    def io(self, image, *commands, options=("-f", "raw"), ok=(0,)):
        words = [word for command in commands for word in ("-c", command)]
        text = self.run("qemu-io", *options, *words, image, ok=ok)
        self.test.check("verification failed" not in text, "%s holds what was written\n%s"
                        % (image, text[-800:]))
        return text


# ---------------------------------------------------------------- qemu

def is_quick(scene, url):
    """Beside the same question about a local file, in turns: where that takes long, others have the
    machine."""
    local, times_s = scene.home + "/local", {}
    scene.run("qemu-img", "create", "-q", "-f", "raw", local, "64M")
    for image in [local, url] * 7:
        began = time.monotonic()
        scene.run("qemu-img", "info", "-f", "raw", image)
        times_s.setdefault(image, []).append(time.monotonic() - began)
    median_s, usual_s = (statistics.median(times_s[image]) for image in (url, local))
    print("  qemu-img info: %.0f ms, of a local file %.0f ms" % (median_s * 1000, usual_s * 1000))
    return median_s < max(QUICK_S, 4 * usual_s)


def images(scene):
    """Made, measured, converted there and back, compared."""
    url, run = scene.url, scene.run
    run("qemu-img", "create", "-f", "raw", url("q1"), "64M", says="size=67108864")
    said = run("qemu-img", "info", url("q1"), says="64 MiB (67108864 bytes)")
    scene.test.check("file format: raw" in said, "its format is found: " + said)
    if scene.test.args.library == "ours":
        scene.test.timed(any(is_quick(scene, url("q1")) for _ in range(3)), "qemu-img info is quick")
    source = scene.home + "/src"
    with open(source, "wb") as out:
        out.truncate(16 << 20)
        out.seek(2 << 20)
        out.write(os.urandom(3 << 20))
    run("qemu-img", "create", "-q", "-f", "raw", url("b"), "16M")
    run("qemu-img", "convert", "-n", "-f", "raw", "-O", "raw", source, url("b"))
    run("qemu-img", "compare", "-f", "raw", "-F", "raw", source, url("b"), says="identical")
    run("qemu-img", "convert", "-f", "raw", "-O", "raw", url("b"), "back")
    run("cmp", source, "back")
    run("cmp", source, scene.brick + "/b")


def extents(scene):
    url = scene.url("a")
    scene.run("qemu-img", "create", "-q", "-f", "raw", url, "1M")
    scene.io(url, "write -P 0xaa 512k 64k")
    said = scene.run("qemu-img", "map", "--output=json", "-f", "raw", url)
    found, _ = json.JSONDecoder().raw_decode(said, said.index("[{"))       # a log may be around it
    scene.test.equal([(one["start"], one["length"], one["zero"]) for one in found],
                     [(0, 524288, True), (524288, 65536, False), (589824, 458752, True)], "map")


def qcow2(scene):
    url, run = scene.url("t1"), scene.run
    run("qemu-img", "create", "-q", "-f", "qcow2", url, "128M")
    scene.io(url, "write -P 0x11 0 1M", "write -P 0x22 64M 1M", "read -P 0x11 0 1M", options=())
    said = run("qemu-img", "check", url, says="No errors were found")
    scene.test.check("32/2048 " in said, "clusters in use: " + said)
    run("qemu-img", "snapshot", "-c", "s1", url)
    said = run("qemu-img", "snapshot", "-l", url)
    scene.test.check(re.search(r"^1 +s1 ", said, re.M), "the snapshot is listed: " + said)
    for word in ("-a", "-d"):
        run("qemu-img", "snapshot", word, "s1", url)
    base, top = scene.url("c0"), scene.url("c1")
    run("qemu-img", "create", "-q", "-f", "raw", base, "32M")
    run("qemu-img", "create", "-q", "-f", "qcow2", "-b", base, "-F", "raw", top)
    scene.io(top, "write -P 3 1M 128k", options=())
    run("qemu-img", "commit", top, says="Image committed")
    scene.io(base, "read -P 3 1M 128k")


def sizes(scene):
    url, run = scene.url, scene.run
    run("qemu-img", "create", "-q", "-f", "raw", "-o", "preallocation=falloc", url("h2"), "8M")
    run("qemu-img", "info", "-f", "raw", url("h2"), says="disk size: 8 MiB")
    run("qemu-img", "create", "-q", "-f", "raw", "-o", "preallocation=full", url("q4"), "8M")
    scene.io(url("q4"), "read -P 0 0 8M")
    scene.io(url("h2"), "write -z 0 8M")
    run("qemu-img", "info", "-f", "raw", url("h2"), says="disk size: 8 MiB")
    run("qemu-img", "create", "-q", "-f", "qcow2", url("thin.qcow2"), "256M")
    scene.io(url("thin.qcow2"), "write -P 7 0 2M", options=("-f", "qcow2"))
    run("qemu-img", "convert", "-O", "raw", url("thin.qcow2"), url("thin"))
    scene.test.check(os.stat(scene.brick + "/thin").st_blocks * 512 < 8 << 20, "it stays thin")
    scene.io(url("thin"), "write -z 512 1M", "read -P 7 0 512", "read -P 0 512 1M",
             "read -P 7 1049088 512")
    run("qemu-img", "resize", "-f", "raw", url("h2"), "16M", says="Image resized")
    run("qemu-img", "resize", "-f", "raw", "--shrink", url("h2"), "4M", says="Image resized")
    run("qemu-img", "resize", "-f", "raw", "--preallocation=full", url("h2"), "12M",
        says="Image resized")
    scene.test.equal(os.path.getsize(scene.brick + "/h2"), 12 << 20, "size on the brick")
    run("qemu-img", "create", "-f", "raw", "-o", "preallocation=metadata", url("h4"), "1M", ok=(1,),
        says="Unsupported preallocation mode")
    run("qemu-img", "dd", "-f", "raw", "-O", "raw", "if=" + url("h2"), "of=" + url("h3"), "bs=1M",
        "count=4")
    run("qemu-img", "info", "-f", "raw", url("h3"), says="virtual size: 4 MiB")


def requests(scene):
    """Zeros, discards, vectors, without a cache; hundreds at once."""
    url, run = scene.url, scene.run
    run("qemu-img", "create", "-q", "-f", "raw", url("d1"), "4M")
    scene.io(url("d1"), "write -P 7 0 1M", "write -z 256k 64k", "discard 512k 64k",
             "read -P 0 256k 64k", "read -P 0 512k 64k", "read -P 7 0 256k", "flush")
    run("qemu-img", "create", "-q", "-f", "raw", url("t4"), "1M")
    text = scene.io(url("t4"), "write -P 1 0 512", "aio_write -P 2 4k 4k", "aio_write -P 3 8k 4k",
                    "aio_flush", "read -P 2 4k 4k", "read -P 3 8k 4k", "writev -P 7 64k 4k 8k 512",
                    "readv -P 7 64k 4k 8k 512", "truncate 2M", "length", "read 1M 4k",
                    options=("-f", "raw", "-t", "none"))
    scene.test.check("2 MiB" in text, "length")
    run("qemu-img", "bench", "-c", "2000", "-d", "16", "-s", "4096", "-w", "-t", "none", "-f", "raw",
        url("d1"), says="Run completed")
    run("qemu-img", "bench", "-c", "2000", "-d", "32", "-s", "4096", "-f", "raw", url("d1"),
        says="Run completed")
    run("qemu-img", "bench", "-c", "200", "-d", "16", "-s", "65536", "-w", "--flush-interval=50", "-f", "raw",
        url("q4"), says="Run completed")
    said = scene.io(url("t4"), "write 0 512", options=("-f", "raw", "-r"), ok=(1,))
    scene.test.check("Block node is read-only" in said, "an image that is opened to be read: " + said)


def names(scene):
    """Every way to say which image is meant."""
    host, info = harness.ADDRESS, ("qemu-img", "info", "-f", "raw")
    for url in ("gluster:///test/q1", "gluster+unix:///test/q1?socket=" + scene.socket,
                "gluster+tcp://%s:24007/test/q1" % host):
        scene.run(*info, url, says="64 MiB (67108864 bytes)")
    said = scene.run(*info, "gluster+rdma://%s/test/q1" % host, says="64 MiB (67108864 bytes)")
    scene.test.check("rdma feature is not supported, falling back to tcp" in said, "rdma is tcp: " + said)
    for url in (scene.url("q1?socket=/x"), "gluster+unix://h/v/x?socket=/y", "gluster://%s/test"
                % host):
        scene.run(*info, url, ok=(1,), says="invalid URI")


def a_disk_in_use(scene):
    """It grows under a machine; and a server hands it on."""
    url, run = scene.url("f1"), scene.run
    run("qemu-img", "create", "-q", "-f", "raw", url, "4M")
    commands = ["info block", "block_resize d0 8M", "qemu-io d0 \"write -P 9 7M 4k\"", "quit"]
    said = scene.test.run(["qemu-system-x86_64", "-M", "none", "-nodefaults", "-display", "none", "-S",
                           "-monitor", "stdio", "-drive",
                           "if=none,id=d0,format=raw,cache=none,file=" + url], env=scene.env,
                          input="\n".join(commands + [""]).encode(), limit=LIMIT_S).text
    scene.test.check("wrote 4096/4096" in said, "a write behind the old end: " + said)
    scene.test.equal(os.path.getsize(scene.brick + "/f1"), 8 << 20, "its size")
    door = scene.home + "/nbd"
    with subprocess.Popen(["qemu-nbd", "-t", "-f", "raw", "-k", door, url],
                          env={**os.environ, **scene.env}) as server:
        harness.wait_for(lambda: os.path.exists(door), LIMIT_S)
        scene.io("nbd+unix:///?socket=" + door, "write -P 5 1M 64k", "read -P 5 1M 64k")
        server.terminate()
        scene.test.equal(server.wait(LIMIT_S), 0, "qemu-nbd ends by itself")


def refusals(scene):
    run, host = scene.run, harness.ADDRESS
    for path in ("none", "nodir/x"):
        run("qemu-img", "info", scene.url(path), ok=(1,), says="No such file or directory")
    run("qemu-img", "info", "gluster://%s/novol/x" % host, ok=(1,),
        says="Gluster connection for volume novol, path x failed to connect")
    machine, began = idler.Idler(), time.monotonic()
    run("qemu-img", "info", "gluster://%s:1/test/q1" % host, ok=(1,),
        says="failed on host %s and port 1" % host)
    if scene.test.args.library == "ours":
        scene.test.in_time("a port where nobody listens", [time.monotonic() - began], REFUSED_S, machine)
    else:
        machine.excuse_s()
    run("qemu-img", "info", "gluster://%s/te.st/x" % host, ok=(1,), says="Invalid argument")
    servers = [{"type": "inet", "host": host, "port": port} for port in ("1", "24007")]
    log = scene.home + "/q.log"
    run("qemu-img", "info", "json:" + json.dumps({"driver": "raw", "file": {
        "driver": "gluster", "volume": "test", "path": "q1", "debug": 9, "logfile": log,
        "server": servers}}), says="64 MiB")
    scene.test.check(os.path.getsize(log) > 0, "the log has something to say")


# ---------------------------------------------------------------- fio

def fio(scene, name, engine, *more, **expected):
    return scene.run("fio", "--name=" + name, "--ioengine=" + engine, "--volume=test",
                     "--brick=" + harness.ADDRESS, "--filename=" + name, "--minimal", *more, **expected)


def fio_jobs(scene):
    fio(scene, "fio1", "gfapi", "--rw=write", "--bs=64k", "--size=2M", "--end_fsync=1")
    scene.test.equal(os.path.getsize(scene.brick + "/fio1"), 2 << 20, "size on the brick")
    fio(scene, "fio3", "gfapi", "--rw=randwrite", "--bs=8k", "--size=1M", "--verify=crc32c")
    fio(scene, "fio4", "gfapi_async", "--rw=randwrite", "--bs=4k", "--size=2M", "--iodepth=32",
        "--verify=crc32c")
    said = fio(scene, "fio5", "gfapi_async", "--rw=randrw", "--bs=4k", "--size=4M", "--iodepth=16",
               "--fsync=8", "--thread", "--numjobs=2", "--single-instance=1", "--group_reporting")
    scene.test.equal(len(re.findall("^3;fio-", said, re.M)), 1, "two jobs with one volume: lines of results")
    fio(scene, "fio8", "gfapi", "--rw=write", "--bs=64k", "--size=2M", "--fdatasync=4",
        "--unlink=1")
    scene.test.check(not os.path.exists(scene.brick + "/fio8"), "it is unlinked")
    fio(scene, "fio7", "gfapi", "--rw=read", "--bs=64k", "--size=1M")
    fio(scene, "fio6", "gfapi_async", "--rw=write", "--bs=1M", "--size=8M", "--iodepth=4",
        "--direct=1")
    fio(scene, "none", "gfapi", "--volume=none", "--rw=read", "--size=1M", ok=(1,),
        says="glfs_init failed. Is glusterd running on brick?")


# Name, program, how many of the functions `make check` runs (live.py has fio too), functions.
PARTS = [("qemu", "qemu-img", 1, [images, extents, qcow2, sizes, requests, names,
                              a_disk_in_use, refusals]),
         ("fio", "fio", 0, [fio_jobs])]


def story(test):
    with test.step("a volume", limit=120):
        scene = Scene(test)
    for name, program, few, parts in PARTS:
        if not test.args.only.takes(name):
            continue
        if not shutil.which(program):
            test.skip("no " + program)
            continue
        for part in parts[:test.number(few, len(parts))]:
            with test.step(part.__name__, limit=2 * LIMIT_S):
                part(scene)


def add_arguments(parser):
    parser.add_argument("--library", choices=harness.KINDS, default="ours")
    selection.add_argument(parser)


harness.main(story, __doc__, add_arguments)
