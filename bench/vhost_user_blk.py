#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""libblkio on the first server: gluster-vhost-user-blk, and qemu-storage-daemon on a mount,
relative to a local file. All use O_DIRECT and take turns. Run it with --fetch once to get
Debian 13's libblkio."""
import argparse
import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import qemu_table
import systems

import cluster  # isort: skip (systems extends the path)
import harness  # isort: skip

HERE = Path(__file__).resolve().parent
LIBBLKIO = Path("/var/cache/mortar/libblkio")
VOLUMES = {"single": ("distribute 1", {}), "virt": ("replica 3", {"group": "virt"})}
SETTLE_S = 10       # bricks grant no cache lease on a file that another client has just changed
ROWS = [(way, kib, depth) for way in ("read", "write")
        for kib, depth in ((4, 1), (4, 16), (128, 1), (128, 16))]


def fetch() -> None:
    """From this host's Debian mirror, without installing anything."""
    mirror = subprocess.check_output(["apt-get", "indextargets", "--format", "$(REPO_URI)",
                                      "Label: Debian"], text=True).split()[0]
    LIBBLKIO.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as work:
        Path(work, "sources.list").write_text(
            "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "
            f"{mirror} trixie main\n")
        apt = ["apt-get", "-qq", f"-oDir::Etc::SourceList={work}/sources.list",
               "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={work}", f"-oDir::Cache={work}",
               "-oAcquire::Languages=none", "-oAPT::Get::List-Cleanup=no"]
        subprocess.run([*apt, "update"], check=True)
        subprocess.run([*apt, "download", "libblkio1", "libblkio-dev"], cwd=work, check=True)
        for package in Path(work).glob("*.deb"):
            subprocess.run(["dpkg-deb", "-x", package, LIBBLKIO], check=True)


def build_load(test: Any) -> str:
    libraries, program = list(LIBBLKIO.glob("usr/lib/*/libblkio.so")), test.scratch + "/blkio_load"
    test.require(libraries, "libblkio is missing: run this program with --fetch")
    test.run(["cc", "-O2", f"-I{LIBBLKIO}/usr/include", f"{HERE}/blkio_load.c", str(libraries[0]),
              f"-Wl,-rpath,{libraries[0].parent}", "-o", program])
    return str(program)


def export(server: Any, stack: contextlib.ExitStack, socket: str, argv: list[str]) -> list[str]:
    """Returns libblkio's driver and path."""
    stack.callback(stack.enter_context(subprocess.Popen(server.prefix + argv)).terminate)
    server.test.await_true(lambda: os.path.exists(socket), argv[0] + " listens")
    return ["virtio-blk-vhost-user", socket]


def export_both(pool: Any, stack: contextlib.ExitStack, volume: str) -> list[list[str]]:
    """Each has its own image, because both lock it."""
    mount = pool.mount(volume, on=pool[0])
    stack.callback(mount.umount)
    for name in ("ours", "theirs"):
        qemu_table.write_image(pool.test, f"{mount.dir}/{name}")
    time.sleep(SETTLE_S)
    ours, theirs = (f"{pool.dir}/{volume}-{number}.sock" for number in range(2))
    return [
        export(pool[0], stack, ours, [
            harness.build_dir() + "/src/vhost/gluster-vhost-user-blk", "--log-level=WARNING",
            "--socket", ours, f"gluster://{pool[0].name}/{volume}/ours"]),
        export(pool[0], stack, theirs, [
            "qemu-storage-daemon", "--object", "iothread,id=io", "--blockdev",
            f"file,node-name=disk,filename={mount.dir}/theirs,cache.direct=on,aio=native",
            "--export", "vhost-user-blk,id=export,node-name=disk,writable=on,iothread=io,"
            f"addr.type=unix,addr.path={theirs}"])]


def show(test: Any, load: str, title: str, targets: list[list[str]]) -> None:
    print(f"\n| {title} | Local, requests/s | gluster-vhost-user-blk | qemu-storage-daemon |")
    print("|---|---|---|---|")
    for way, kib, depth in ROWS:
        words = [way, str(kib << 10), str(depth), str(test.args.seconds)]
        rounds = [[float(test.run([load, *target, *words], limit=systems.LIMIT_S).text)
                   for target in targets] for _ in range(test.args.rounds)]
        local = statistics.median(one[0] for one in rounds)
        ours, theirs = (statistics.median(one[column] / one[0] for one in rounds)
                        for column in (1, 2))
        print(f"| {way} {kib} KiB, depth {depth} | {local:.0f} | {ours:.2f} | {theirs:.2f} |",
              flush=True)


def story(test: Any) -> None:
    load, pool = build_load(test), cluster.Cluster(test)
    shutil.copytree(HERE.parent / "packaging/groups", pool[0].work + "/groups", dirs_exist_ok=True)
    local = ["io_uring", qemu_table.write_image(test, pool.dir + "/image")]
    for name in test.args.volume or VOLUMES:
        with test.step(name, 4 * systems.LIMIT_S), contextlib.ExitStack() as stack:
            pool.create(name, *VOLUMES[name])
            show(test, load, VOLUMES[name][0], [local, *export_both(pool, stack, name)])


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--volume", action="append", choices=VOLUMES)
    parser.add_argument("--seconds", type=float, default=1, help="length of each run")
    parser.add_argument("--rounds", type=int, default=3, help="the median is reported")


if sys.argv[1:] == ["--fetch"]:
    fetch()
else:
    harness.main(story, __doc__, add_arguments, leases=True)
